#include <fmt/format.h>

#include <cmath>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "base/cores.h"
#include "run/stored_model.h"

namespace consim::apps {
namespace {

struct EvaluateOptions {
  std::string result;
  run::EvaluationOptions evaluation = {
      .threads = base::usable_cores(), .device = "auto", .note = print_one_note};
  bool json = false;
};

int evaluate_result(const EvaluateOptions& options) {
  const auto [step, values] = run::evaluate_stored_model(options.result, options.evaluation);
  if (options.json) {
    Json object = {{"result", options.result}, {"step", step}};
    for (const auto& [name, value] : values) object[name] = value;
    print_json(object);
    return kDone;
  }
  print_line(fmt::format("{}: averaged model of step {}", options.result, step));
  for (const auto& [name, value] : values)
    if (std::isfinite(value)) print_line(fmt::format("{:<25} {:.6g}", name, value));
  return kDone;
}

}  // namespace

Command evaluate_command(CLI::App& program) {
  const auto options = std::make_shared<EvaluateOptions>();
  run::EvaluationOptions& evaluation = options->evaluation;
  CLI::App* app = program.add_subcommand(
      "evaluate", "Measure the loss, accuracy and sharpness of a result's averaged model");
  app->add_option("result", options->result, "result file with a trained model")->required();
  app->add_flag("--sharpness", evaluation.sharpness,
                "also measure the largest eigenvalue and the trace of the Hessian");
  app->add_flag("--recompute-batch-norm", evaluation.recompute_batch_norm,
                "use the batch-norm statistics of the training samples instead of the stored ones");
  const auto add_limit = [&](const char* name, std::optional<std::int64_t>& limit,
                             const std::string& help) {
    app->add_option(name, limit, "maximum number of " + help)->check(CLI::Range(1, 100'000'000));
  };
  add_limit("--train-samples", evaluation.train_samples, "training samples (default: the run's)");
  add_limit("--test-samples", evaluation.test_samples, "test samples (default: the run's)");
  add_limit("--gradient-samples", evaluation.gradient_samples,
            fmt::format("training samples for the gradient and the Hessian (default: the run's, or "
                        "else {} with --sharpness)",
                        run::kSharpnessSamples));
  add_threads_option(*app, evaluation.threads);
  add_device_option(*app, evaluation.device);
  app->add_flag("--json", options->json, "print the scores as one JSON object");
  app->footer(
      "The run's dataset must be available. Accuracies are printed as fractions.\n\n"
      "Example:\n"
      "  consim evaluate first.h5 --sharpness");
  return {app, [options] { return evaluate_result(*options); }};
}

}  // namespace consim::apps
