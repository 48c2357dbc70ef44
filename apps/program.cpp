#include "apps/program.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <exception>
#include <new>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/printable.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/key_docs.h"

namespace consim::apps {
namespace {

constexpr const char* kDescription =
    "Simulates decentralized deep learning: real training on a simulated cluster.";
constexpr const char* kFooter =
    "To get started:\n"
    "  consim init mine.toml\n"
    "  consim run mine.toml -o mine.h5\n"
    "  consim plot mine.h5 -o accuracy.pdf\n\n"
    "See consim SUBCOMMAND --help for options and examples.\n\n"
    "Exit codes: 0 success; 1 internal error; 2 invalid usage, scenario or input file; 3 the run\n"
    "ended early, and its result file says why; 128 + signal: stopped by a signal.";

// Rejects empty arguments, which would otherwise be mistaken for omitted options.
void require_words(const CLI::App& app) {
  std::vector<base::Problem> problems;
  for (const CLI::Option* option : app.get_options())
    for (const std::string& word : option->results())
      if (word.empty())
        problems.push_back({.key = option->get_name(),
                            .what = "found \"\"",
                            .allowed = "expected a non-empty value: " + option->get_description()});
  if (!problems.empty()) throw base::InputError(std::move(problems));
}

int dispatch(const std::vector<Command>& commands) {
  for (const Command& command : commands)
    if (command.app->parsed()) {
      const bool is_hidden = command.app->get_group().empty();  // shells may complete an empty word
      if (!is_hidden) require_words(*command.app);
      return command.run();
    }
  return kDone;
}

void require_one_of(const std::vector<std::string>& names, const std::string& word,
                    const char* problem) {
  if (std::ranges::contains(names, word)) return;
  throw base::InputError({.key = word,
                          .what = problem,
                          .allowed = fmt::format("expected {}", base::joined(names, ", ")),
                          .suggestion = base::nearest(word, names)});
}

std::vector<std::string> option_names(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group().empty()) continue;
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
    for (const std::string& name : option->get_snames()) names.push_back("-" + name);
  }
  return names;
}

// Suggests a subcommand for a bare file argument: run for a scenario, info for a result, else "".
std::string command_for(const std::string& file) {
  const std::vector<std::string> examples = scenarios::example_names();
  if (file.ends_with(".toml") || std::ranges::contains(examples, file)) return "run";
  return file.ends_with(".h5") ? "info" : "";
}

// Rejects an unknown subcommand by name; CLI11 would only say that a subcommand is required.
void require_known(const CLI::App& program, const std::string& word) {
  std::vector<std::string> names;
  for (const CLI::App* command : program.get_subcommands({})) names.push_back(command->get_name());
  if (word.starts_with('-')) return require_one_of(option_names(program), word, "no such option");
  if (const std::string command = command_for(word); !command.empty())
    throw base::InputError({.key = word,
                            .what = "no such subcommand",
                            .allowed = "expected a subcommand before the file",
                            .suggestion = fmt::format("consim {} {}", command, word)});
  require_one_of(names, word, "no such subcommand");
}

// Rejects an unknown option by name; CLI11 would list all unparsed arguments in reverse order.
void require_known_options(const CLI::App& program, std::span<char*> words) {
  const auto commands = program.get_subcommands();
  if (commands.empty()) return;
  for (const char* word : words) {
    const std::string option = std::string(word).substr(0, std::string_view(word).find('='));
    if (!option.starts_with("--") || option.size() == 2) continue;
    const std::vector<std::string> names = option_names(*commands[0]);
    const std::string key = scenarios::intended_key(option.substr(2));
    if (!std::ranges::contains(names, option) && !key.empty() &&
        std::ranges::contains(names, "--set"))
      throw base::InputError({.key = option,
                              .what = "no such option",
                              .allowed = "use --set to change a key of the scenario",
                              .suggestion = fmt::format("--set {}=VALUE", key)});
    require_one_of(names, option, "no such option");
  }
}

// Escapes the message, because it may quote file names that the shell expanded from "*".
std::string error_text(const CLI::App* program, const CLI::Error& error) {
  const auto commands = program->get_subcommands();
  const std::string command = commands.empty() ? "" : commands.front()->get_name() + " ";
  return fmt::format("{}; see consim {}--help\n", base::printable(error.what()), command);
}

/// A titled group of subcommands, in the order of the help text.
struct Group {
  const char* title;
  std::vector<Command> commands;
};

std::vector<Command> all_commands(CLI::App& program, const std::vector<std::string>& script_words) {
  const std::vector<Group> groups = {
      {"Run",
       {init_command(program), run_command(program), launch_command(program, script_words),
        batch_command(program), compare_command(program), study_command(program),
        watch_command(program), validate_command(program), estimate_command(program)}},
      {"Analyze results",
       {info_command(program), explain_command(program), plot_command(program),
        report_command(program), table_command(program), diff_command(program),
        trace_command(program), evaluate_command(program), export_command(program)}},
      {"Inspect and calibrate",
       {topology_command(program), profile_command(program), calibrate_command(program),
        benchmark_command(program), list_command(program), data_command(program)}},
      {"Set up and repair",
       {completion_command(program), schema_command(program), repair_command(program)}},
      {"", {complete_command(program)}}};  // hidden
  std::vector<Command> commands;
  for (const Group& group : groups)
    for (const Command& command : group.commands) {
      command.app->group(group.title);
      commands.push_back(command);
    }
  return commands;
}

// Stops newer versions of CLI11 from rewrapping the examples.
void keep_lines(auto& formatter) {
  if constexpr (requires { formatter.enable_footer_formatting(false); })
    formatter.enable_footer_formatting(false);
}

// "consim help run" is "consim run --help".
std::vector<char*> words_of(int argc, char** argv) {
  static char help[] = "--help";
  std::vector<char*> words(argv, argv + argc);
  if (words.size() < 2 || std::string_view(words[1]) != "help") return words;
  words.erase(words.begin() + 1);
  words.push_back(help);
  return words;
}

int run_command_line(int argc, char** argv) {
  std::vector<char*> words = words_of(argc, argv);
  CLI::App program(kDescription, "consim");
  program.footer(kFooter);
  keep_lines(*program.get_formatter());
  program.set_version_flag("--version", std::string("consim ") + CONSIM_VERSION);
  program.require_subcommand(1);
  program.failure_message(error_text);
  const std::vector<Command> commands = all_commands(program, take_script_words(words));
  try {
    if (words.size() > 1) require_known(program, words[1]);
    program.parse(static_cast<int>(words.size()), words.data());
  } catch (const CLI::ExtrasError& error) {
    require_known_options(program, std::span(words).subspan(2));
    return program.exit(error) == 0 ? kDone : kWrongInput;
  } catch (const CLI::ParseError& error) {
    return program.exit(error) == 0 ? kDone : kWrongInput;
  }
  return dispatch(commands);
}

}  // namespace

int run_program(int argc, char** argv) {
  // At the file size limit, make writes fail instead of killing the process.
  std::signal(SIGXFSZ, SIG_IGN);
  try {
    const int code = run_command_line(argc, argv);
    if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
    print_note(fmt::format("consim: the output couldn't be written: {}", std::strerror(errno)));
    return kInternalError;
  } catch (const base::InputError& error) {
    for (const auto& problem : error.problems()) print_note(to_string(problem));
    return kWrongInput;
  } catch (const std::bad_alloc&) {
    print_note(
        "consim: there is not enough memory; close other programs, or use fewer nodes, threads or "
        "jobs");
    return kInternalError;
  } catch (const std::exception& error) {
    print_note(fmt::format("consim: internal error: {}", error.what()));
    return kInternalError;
  }
}

OwnProgram& own_program() {
  static OwnProgram program;
  return program;
}

}  // namespace consim::apps
