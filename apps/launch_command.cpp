#include <filesystem>
#include <memory>
#include <span>
#include <string_view>

#include "apps/command.h"
#include "apps/run_command.h"
#include "base/description/document.h"

namespace consim::apps {
namespace {

// Returns the overrides that put the script into the scenario.
std::vector<std::string> script_keys(std::span<const std::string> words) {
  const bool is_module = !words.empty() && words.front() == "-m";
  if (is_module) words = words.subspan(1);
  if (words.empty() || words.front().empty())
    reject_option("script", "missing", "expected: consim launch cluster.toml train.py ARGUMENTS");
  const std::string name =
      is_module ? words.front() : std::filesystem::absolute(words.front()).string();
  std::vector<std::string> keys = {(is_module ? "script.module=" : "script.path=") +
                                   description::print_value({name, {}})};
  description::Array arguments;
  for (const std::string& word : words.subspan(1)) arguments.push_back({word, {}});
  if (!arguments.empty())
    keys.push_back("script.arguments=" + description::print_value({arguments, {}}));
  return keys;
}

}  // namespace

std::vector<std::string> take_script_words(std::vector<char*>& words) {
  if (words.size() < 2 || std::string_view(words[1]) != "launch") return {};
  int positionals = 0;
  bool is_value = false;
  for (auto next = words.begin() + 2; next != words.end(); ++next) {
    const std::string_view word = *next;
    if (!is_value && (word == "-m" || (!word.starts_with('-') && ++positionals == 2))) {
      std::vector<std::string> taken(next, words.end());
      words.erase(next, words.end());
      return taken;
    }
    is_value = !is_value && (word == "--set" || word == "-o" || word == "--output");
  }
  return {};
}

Command launch_command(CLI::App& program, const std::vector<std::string>& script_words) {
  const auto options = std::make_shared<RunCommandOptions>();
  CLI::App* app =
      program.add_subcommand("launch", "Run a torch.distributed script on a simulated cluster");
  app->add_option("scenario", options->scenario,
                  "scenario file (TOML) with topology.nodes and the cluster")
      ->required();
  app->add_option("script")->description(
      "Python script, or -m MODULE; all later arguments are passed to it");
  app->add_option("--set", options->overrides, "override a key: --set topology.nodes=8")
      ->allow_extra_args(false)
      ->take_all();
  app->add_option("-o,--output", options->output, "result file (HDF5)");
  app->add_flag("--overwrite", options->overwrite, "replace an existing result file");
  app->add_flag("--json", options->json,
                "print the summary as one JSON object, after the script's output");
  app->add_flag("--quiet", options->quiet, "don't print notes and the summary");
  app->footer(
      "Use it in place of torchrun. It needs the Python package; see docs/launch.md.\n\n"
      "Example:\n"
      "  consim launch cluster.toml -o ddp.h5 train.py --lr 3e-4");
  return {app, [options, script_words] {
            for (const std::string& key : script_keys(script_words))
              options->overrides.push_back(key);
            return run_scenario(*options);
          }};
}

}  // namespace consim::apps
