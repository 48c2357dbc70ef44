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

void add_device_option(CLI::App& app, std::string& device) {
  app.add_option("--device", device,
                 "device to train on: cpu, or a GPU such as cuda or cuda:1; auto uses all GPUs, or "
                 "the CPU if there is none")
      ->capture_default_str();
}

std::string device_of_process(const std::string& device, std::size_t number) {
  return device == "auto" ? fmt::format("auto:{}", number) : device;
}

}  // namespace consim::apps
