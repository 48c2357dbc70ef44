// The facts about a PyTorch model and its data that the engine needs for one run. Python fills them
// in once, in python/consim/_task/model_info.py.
//
//   const auto info = nb::cast<ModelInfo>(training.attr("describe")());
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/ndarray.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace consim::python {

namespace nb = nanobind;

struct ModelInfo {
  template <class T>
  using Array = nb::ndarray<nb::numpy, const T, nb::ndim<1>, nb::c_contig, nb::device::cpu>;
  using Shapes = std::vector<std::pair<std::string, std::vector<std::int64_t>>>;
  using Aliases = std::vector<std::pair<std::string, std::string>>;

  // The model.
  Shapes parameters, buffers;
  Aliases aliases;  ///< further names of tied tensors
  Array<float> initial_buffers;
  bool translates = false;  ///< evaluations of a built-in model measure BLEU
  std::vector<std::string> metric_names;

  // The caller's data. The engine knows these facts about its own.
  std::int64_t train_samples = 0, test_samples = 0;
  Array<std::int32_t> labels;         ///< of the training samples; empty if there are no classes
  Array<std::int64_t> node_samples;   ///< sizes of the nodes' training sets; empty if not given
  Array<std::int64_t> local_samples;  ///< sizes of the nodes' test sets; empty if not given
  std::vector<std::int64_t> input_shape;
  std::int64_t outputs = 0;
  bool is_text = false;
  std::vector<double> input_mean, input_deviation;

  // The execution.
  std::string device, library;  ///< `library` is the version of PyTorch
  std::string numerics;         ///< the choices that affect rounding
  bool in_processes = false;
  int most_workers = 1;
  bool reads_in_order = false;
  bool maps_rows = false;         ///< workers map the engine's rows instead of copying them
  bool moves_gradients = false;   ///< a worker holds the gradient of one parameter at a time
  std::int64_t output_bytes = 0;  ///< size of the model's outputs for one sample

  // The rounds.
  std::vector<int> buffer_owners;  ///< the sim::StateOwner of each of `buffers`
  bool has_round_hooks = false;
  std::int64_t buffer_bytes = 0;  ///< size of the registered buffers, without other state
};

/// Binds ModelInfo, and the Rounds that Python gets in return.
void bind_model_info(nb::module_& module);

}  // namespace consim::python
