// A subcommand of `consim`: its options, declared on a CLI11 app, and the function that runs it.
//
// A subcommand prints its output to stdout and returns the exit code. It reports invalid input by
// throwing InputError; run_program() prints one problem per line to stderr and exits with code 2.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <string>
#include <vector>

namespace consim::apps {

/// The documented exit codes.
enum ExitCode : int { kDone = 0, kInternalError = 1, kWrongInput = 2, kEndedEarly = 3 };

/// `app` and `run` share the parsed options through a shared_ptr.
struct Command {
  CLI::App* app = nullptr;
  std::function<int()> run;
};

/// Throws InputError for an option. `what` describes the invalid value, `allowed` the valid ones.
[[noreturn]] void reject_option(const std::string& option, std::string what, std::string allowed,
                                std::string suggestion = "");

/// Adds an option that takes one argument, and may be given several times.
CLI::Option* add_repeated_option(CLI::App& app, const char* name, auto& values, const char* help) {
  return app.add_option(name, values, help)->allow_extra_args(false)->take_all();
}

/// Adds --device, which selects the host CPU or GPU that trains the models.
void add_device_option(CLI::App& app, std::string& device);
/// Adds --threads.
void add_threads_option(CLI::App& app, int& threads);
/// Adds --label, for the commands that compare results.
void add_label_option(CLI::App& app, std::vector<std::string>& names);

/// Adds --set and --only, which modify and select the points of a sweep.
void add_sweep_options(CLI::App& app, std::vector<std::string>& overrides,
                       std::vector<std::string>& only);

/// Returns the device for MPI rank `number` of a machine. With "auto", each rank starts on a
/// different GPU.
std::string device_of_process(const std::string& device, std::size_t number);

Command run_command(CLI::App& program);
/// Removes the script and its arguments from the words of `consim launch`, and returns them.
std::vector<std::string> take_script_words(std::vector<char*>& words);
Command launch_command(CLI::App& program, const std::vector<std::string>& script_words);
Command validate_command(CLI::App& program);
Command batch_command(CLI::App& program);
Command study_command(CLI::App& program);
Command compare_command(CLI::App& program);
Command estimate_command(CLI::App& program);
Command topology_command(CLI::App& program);
Command info_command(CLI::App& program);
Command explain_command(CLI::App& program);
Command profile_command(CLI::App& program);
Command benchmark_command(CLI::App& program);
Command calibrate_command(CLI::App& program);
Command diff_command(CLI::App& program);
Command watch_command(CLI::App& program);
Command table_command(CLI::App& program);
Command plot_command(CLI::App& program);
Command report_command(CLI::App& program);
Command evaluate_command(CLI::App& program);
Command repair_command(CLI::App& program);
Command trace_command(CLI::App& program);
Command export_command(CLI::App& program);
Command data_command(CLI::App& program);
Command list_command(CLI::App& program);
Command schema_command(CLI::App& program);
Command init_command(CLI::App& program);
Command completion_command(CLI::App& program);
/// Hidden subcommand that prints completions for the shell scripts.
Command complete_command(CLI::App& program);

}  // namespace consim::apps
