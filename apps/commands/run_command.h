// The part of `consim run` that `consim launch` shares.
#pragma once

#include <string>
#include <vector>

#include "base/cores.h"

namespace consim::apps {

struct RunCommandOptions {
  std::string scenario;
  std::vector<std::string> overrides;
  std::string output;
  int threads = base::usable_cores();
  std::string device = "auto";
  double until = 1;
  bool resume = false;
  bool overwrite = false;
  bool json = false;
  bool quiet = false;
  std::vector<std::size_t> keep_phases;
  std::string branch_from;
  int batch_parent = 0;  ///< pid of the parent batch; 0: none
};

/// Loads and executes the scenario, prints the summary, and returns the exit code.
int run_scenario(RunCommandOptions options);

}  // namespace consim::apps
