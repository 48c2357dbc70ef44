// Evaluates the averaged model that a result has stored (output.models), without training it.
//
//   const auto [step, values] = evaluate_stored_model("ring.h5", {.sharpness = true});
//
// By default, the model keeps its stored buffers, and the samples are those of the run. So
// losses and accuracies repeat those of the averaged model in the run's last evaluation
// (sim/learning/evaluation.h). Of the run's inputs, only the dataset and a TorchScript model are
// opened.
//
// Errors: InputError if the result has no neural network, if the model was passed from Python and
// isn't passed again, or if one of those inputs is missing or has changed since the run.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "run/assembly/machine.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// The number of training samples for the Hessian, if neither the run nor the caller has set one.
inline constexpr std::int64_t kSharpnessSamples = 1000;

struct EvaluationOptions {
  bool sharpness = false;
  /// Maximum numbers of samples. Each defaults to the run's.
  std::optional<std::int64_t> train_samples = {}, test_samples = {}, gradient_samples = {};
  int threads = 1;
  std::string device = "cpu";
  /// Receives one-sentence notes for the user. It is told of a model's code before that is loaded.
  std::function<void(const std::string&)> note = [](const std::string&) {};
  /// Replaces the stored batch-norm statistics by those of the evaluated training samples.
  bool recompute_batch_norm = false;
  /// Set if the caller has a custom model and its data. Prepares them as for a run of the stored
  /// scenario, and returns the number of training samples.
  std::function<std::int64_t(const scenarios::Scenario& stored)> custom_samples = {};
  /// Replaces make_task(), for a caller that has its own PyTorch.
  std::function<Task(const scenarios::Scenario&)> make_task = {};
};

struct StoredScores {
  std::int64_t step = 0;  ///< after which the model was stored
  /// The scores by their columns in /evaluations, NaN if they weren't measured, and then the custom
  /// metrics.
  std::vector<std::pair<std::string, double>> values = {};
};

StoredScores evaluate_stored_model(const std::string& result, const EvaluationOptions& options);

}  // namespace consim::run
