#include "apps/command.h"

#include <fmt/format.h>

#include <utility>

#include "base/errors.h"

namespace consim::apps {

void reject_option(const std::string& key, std::string what, std::string allowed,
                   std::string suggestion) {
  throw base::InputError(base::Problem{.key = key,
                                       .what = std::move(what),
                                       .allowed = std::move(allowed),
                                       .suggestion = std::move(suggestion)});
}

void add_threads_option(CLI::App& app, int& threads) {
  app.add_option("--threads", threads,
                 "number of threads (default: number of cores); it doesn't change the results")
      ->check(CLI::Range(1, 1024));
}

void add_device_option(CLI::App& app, std::string& device) {
  app.add_option("--device", device,
                 "device to compute on: cpu, or a GPU such as cuda or cuda:1; auto uses the GPUs "
                 "(docs/gpu.md), or the CPU if there is none")
      ->capture_default_str();
}

void add_label_option(CLI::App& app, std::vector<std::string>& names) {
  add_repeated_option(
      app, "--label", names,
      "rename a row, curve or column: --label 'dsgd=D-SGD'; repeatable, and also sets "
      "their order");
}

void add_sweep_options(CLI::App& app, std::vector<std::string>& overrides,
                       std::vector<std::string>& only) {
  add_repeated_option(
      app, "--set", overrides,
      "override a key in all points, such as --set run.epochs=1 (not a sweep axis)");
  add_repeated_option(app, "--only", only,
                      "select the points whose names contain these parts, and their dependencies: "
                      "--only controlled,seed=1; repeatable");
}

std::string device_of_process(const std::string& device, std::size_t number) {
  return device == "auto" ? fmt::format("auto:{}", number) : device;
}

}  // namespace consim::apps
