#include <memory>
#include <string>

#include "apps/command.h"
#include "apps/program.h"

namespace consim::apps {

Command benchmark_command(CLI::App& program) {
  struct BenchmarkOptions {
    std::string device = "auto";
    int nodes = 32, steps = 10;
  };
  const auto options = std::make_shared<BenchmarkOptions>();
  CLI::App* app = program.add_subcommand(
      "benchmark", "Check training on a device, and compare its speed with plain PyTorch");
  app->add_option("--device", options->device, "auto (the default), cpu, cuda or cuda:N");
  app->add_option("--nodes", options->nodes, "nodes of the timed runs (default: 32)")
      ->check(CLI::Range(3, 1024));
  app->add_option("--steps", options->steps, "timed steps of ResNet-20 (default: 10)")
      ->check(CLI::Range(1, 10000));
  app->footer(
      "It needs the Python package; see docs/gpu.md.\n\n"
      "Example:\n"
      "  consim benchmark --device cuda");
  return {app, [options] {
            if (own_program().benchmark == nullptr)
              reject_option(
                  "benchmark", "needs the Python package",
                  "install it with pip, as docs/install.md describes, and use its consim command");
            const auto& [device, nodes, steps] = *options;
            return int{own_program().benchmark(device, nodes, steps) ? kDone : kInternalError};
          }};
}

}  // namespace consim::apps
