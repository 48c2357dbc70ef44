#include "apps/one_network.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "apps/terminal/print.h"
#include "base/errors.h"
#include "scenarios/loading/load.h"

namespace consim::apps {
namespace {

// Size and class count of three-channel images. The defaults are CIFAR-10's.
struct ImageShape {
  int pixels = 32;  // height and width
  int classes = 10;
};

// Returns ImageNet's shape if the name contains resnet18, 34, 50, 101 or 152, otherwise CIFAR-10's.
ImageShape default_image_shape(std::string_view model) {
  constexpr std::string_view kForImageNet[] = {"resnet18", "resnet34", "resnet50", "resnet101",
                                               "resnet152"};
  const auto is_in_name = [&](std::string_view name) {
    const std::size_t at = model.find(name);
    if (at == std::string_view::npos) return false;
    const std::string_view rest = model.substr(at + name.size());
    return rest.empty() || rest.front() < '0' || rest.front() > '9';
  };
  return std::ranges::any_of(kForImageNet, is_in_name) ? ImageShape{.pixels = 224, .classes = 1000}
                                                       : ImageShape();
}

ImageShape image_shape_of(const SingleModel& network) {
  const ImageShape usual = default_image_shape(network.model);
  return {.pixels = network.pixels > 0 ? network.pixels : usual.pixels,
          .classes = network.classes > 0 ? network.classes : usual.classes};
}

}  // namespace

void rethrow_for_options(const base::InputError& error) {
  constexpr std::pair<const char*, const char*> kOptions[] = {{"workload.model", "--model"},
                                                              {"cluster.device", "--device"}};
  std::vector<base::Problem> problems = error.problems();
  for (base::Problem& problem : problems)
    for (const auto& [key, option] : kOptions)
      if (problem.key == key)
        problem = {.key = option,
                   .what = problem.what,
                   .allowed = problem.allowed,
                   .suggestion = problem.suggestion};
  throw base::InputError(std::move(problems));
}

void note_image_shape(const SingleModel& network) {
  const ImageShape images = image_shape_of(network);
  if (network.pixels == 0 || network.classes == 0)
    print_note(fmt::format(
        "consim: {} is built for images of {} × {} pixels with {} classes; change this with "
        "--pixels and --classes",
        network.model, images.pixels, images.pixels, images.classes));
}

scenarios::Scenario scenario_for(const SingleModel& network) {
  const ImageShape images = image_shape_of(network);
  const std::string text = fmt::format(
      "[topology]\nfamily = \"ring\"\nnodes = 1\n[workload]\ndataset = \"synthetic_images\"\n"
      "train_samples = {0}\ntest_samples = 1\nchannels = 3\nheight = {1}\nwidth = {1}\n"
      "classes = {2}\nbatch_size = {0}\n[run]\nsteps = 1\n",
      network.batch_size, images.pixels, images.classes);
  std::vector<std::string> overrides = network.overrides;
  overrides.push_back("workload.model=" + network.model);
  overrides.push_back("cluster.device=" + network.device);
  try {
    std::vector<std::string> notes;
    scenarios::Scenario scenario = scenarios::parse_scenario(text, {}, overrides, &notes);
    print_notes(notes);
    return scenario;
  } catch (const base::InputError& error) {
    rethrow_for_options(error);
  }
}

run::Machine machine_for(const scenarios::Scenario& scenario) {
  scenarios::Scenario timed = scenario;
  timed.run.timing_only = true;  // so that the work is counted without activations
  try {
    return run::make_machine(timed, run::make_task(timed));
  } catch (const base::InputError& error) {
    rethrow_for_options(error);
  }
}

}  // namespace consim::apps
