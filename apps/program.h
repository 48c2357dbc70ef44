// The `consim` command as a function, called by both apps/main.cpp and the Python package.
//
//   char* words[] = {name, run, scenario};     // "consim", "run", "ring.toml"
//   return run_program(3, words);              // returns the exit code
//
// Never throws: errors are printed and reflected in the exit code.
#pragma once

#include <string>
#include <vector>

namespace consim::apps {

int run_program(int argc, char** argv);

/// The command line that starts another `consim` process.
struct OwnProgram {
  std::string file = "/proc/self/exe";
  std::vector<std::string> words = {"consim"};  ///< arguments before the subcommand
  /// Loads PyTorch once and forks, which saves each run that trains a model seconds. Returns as
  /// fork(2) does; −1 declines. May be null.
  int (*fork_with_pytorch)() = nullptr;
  /// Runs `consim benchmark` and returns whether its checks pass. Null in the native build.
  bool (*benchmark)(const std::string& device, int nodes, int steps) = nullptr;
};

/// Returns the command with which a batch starts its runs. Set it before run_program() if `consim`
/// isn't a standalone executable.
OwnProgram& own_program();

}  // namespace consim::apps
