#include <fmt/format.h>

#include <memory>
#include <utility>

#include "analysis/aligned_text.h"
#include "apps/command.h"
#include "apps/one_network.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/printable.h"
#include "run/timing/step_profile.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::apps {
namespace {

using Cells = std::vector<std::string>;

Cells cells_of(const sim::LayerTime& layer, double all_seconds) {
  const sim::OperatorWork& work = layer.work;
  return {base::printable(work.layer),
          fmt::format("{:.3g}", work.flops / 1e9),
          fmt::format("{:.3g}", work.bytes / 1e6),
          work.bytes > 0 ? fmt::format("{:.3g}", work.flops / work.bytes) : "",
          fmt::format("{}", work.kernels),
          fmt::format("{:.3f}", 1e3 * layer.seconds),
          fmt::format("{:.1f}", all_seconds > 0 ? 100 * layer.seconds / all_seconds : 0),
          run::limit_name(layer.limit)};
}

sim::LayerTime sum_of(const std::vector<sim::LayerTime>& layers) {
  sim::LayerTime all{.work = {.layer = "all"}};
  for (const sim::LayerTime& layer : layers) {
    all.work.add(layer.work);
    all.seconds += layer.seconds;
  }
  return all;
}

void print_profile(const run::StepProfile& step) {
  const std::vector<sim::LayerTime>& layers = step.layers;
  const sim::LayerTime all = sum_of(layers);
  std::vector<Cells> lines = {{"layer", "GFLOP", "MB", "FLOP/B", "kernels", "ms", "%", "limit"}};
  for (const sim::LayerTime& layer : layers) lines.push_back(cells_of(layer, all.seconds));
  lines.push_back(cells_of(all, all.seconds));
  lines.back().back() = "";
  print_text(analysis::aligned(lines));

  const sim::StepParts parts = step.parts;
  print_line("");
  print_line(
      fmt::format("device  {:.2f} ms  {}", 1e3 * parts.device, base::printable(step.device)));
  print_line(
      fmt::format("host    {:.2f} ms  to call {} operators", 1e3 * parts.host, all.work.calls));
  print_line(fmt::format(
      "step    {:.2f} ms  {:.0f} samples/s in batches of {}; the {} is the bottleneck",
      1e3 * parts.longer(), step.samples_per_second(), step.batch_size, step.bottleneck()));
}

struct ProfileOptions {
  std::string scenario, model, device;
  int batch_size = 0;           ///< 0: the scenario's, or 32
  int pixels = 0, classes = 0;  ///< image size and class count; 0: the model's default
  std::vector<std::string> overrides;
};

scenarios::Scenario profiled(const ProfileOptions& options) {
  if (options.scenario.empty() == options.model.empty())
    reject_option("scenario",
                  options.model.empty() ? "none is given" : "it is given together with --model",
                  "expected a scenario file or --model");
  if (!options.model.empty()) {
    const SingleModel network{.model = options.model,
                              .device = options.device.empty() ? kDefaultDevice : options.device,
                              .batch_size = options.batch_size > 0 ? options.batch_size : 32,
                              .pixels = options.pixels,
                              .classes = options.classes,
                              .overrides = options.overrides};
    scenarios::Scenario scenario = scenario_for(network);
    note_image_shape(network);
    return scenario;
  }
  for (const auto& [name, value] :
       {std::pair{"--pixels", options.pixels}, std::pair{"--classes", options.classes}})
    if (value > 0)
      reject_option(name, "can't be used with a scenario",
                    "use it with --model, or change the scenario's dataset with --set");
  std::vector<std::string> overrides = options.overrides;
  if (!options.device.empty()) {
    sim::load_device(options.device);  // else a wrong name would be reported as that of a --set
    overrides.push_back("cluster.device=" + options.device);
  }
  if (options.batch_size > 0)
    overrides.push_back(fmt::format("workload.batch_size={}", options.batch_size));
  return load_any(options.scenario, overrides);
}

int profile(const ProfileOptions& options) {
  const scenarios::Scenario scenario = profiled(options);
  try {
    const run::StepProfile step = run::profile_step(scenario);
    print_profile(step);
    print_notes(step.notes);
    return kDone;
  } catch (const base::InputError& error) {
    if (!options.model.empty()) rethrow_for_options(error);
    throw base::InputError(
        located_in_scenario(error.problems(), options.scenario, options.overrides));
  }
}

}  // namespace

Command profile_command(CLI::App& program) {
  const auto options = std::make_shared<ProfileOptions>();
  CLI::App* app = program.add_subcommand(
      "profile", "Show the per-layer work, time and bottleneck of a training step");
  app->add_option("scenario", options->scenario, "scenario file, or result file");
  app->add_option("--model", options->model,
                  "profile this model on RGB images, without a scenario");
  app->add_option("--device", options->device, "device profile");
  app->add_option("--batch", options->batch_size, "per-node batch size")
      ->check(CLI::Range(1, 1'000'000));
  app->add_option("--pixels", options->pixels,
                  "with --model: height and width of the images (default: 224 for resnet18 to "
                  "resnet152, else 32)")
      ->check(CLI::Range(4, 512));
  app->add_option("--classes", options->classes,
                  "with --model: number of classes (default: 1000 or 10)")
      ->check(CLI::Range(2, 1000));
  add_repeated_option(*app, "--set", options->overrides,
                      "override a key: --set optimizer.foreach=false");
  app->footer(
      "The last column shows what bounds a layer's time on the device: floating-point operations,\n"
      "memory traffic or the minimum kernel duration. The host dispatches operators concurrently,\n"
      "and the slower of host and device determines the step time.\n\n"
      "Examples:\n"
      "  consim profile quickstart\n"
      "  consim profile --model resnet20 --batch 64 --device v100-sxm2-16gb");
  return {app, [options] { return profile(*options); }};
}

}  // namespace consim::apps
