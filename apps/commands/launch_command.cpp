#include <algorithm>
#include <array>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "apps/command.h"
#include "apps/commands/run_command.h"
#include "base/description/document.h"

namespace consim::apps {
namespace {

// The flags of torchrun that have no counterpart of the same name, and what to do instead.
struct ReplacedFlag {
  std::string_view name, advice;
};
constexpr std::string_view kNoRendezvous = "remove it: consim starts and connects all ranks itself";
constexpr std::string_view kNoRestarts =
    "remove it: ranks aren't restarted; cluster.outages pauses them";
constexpr std::string_view kOneOutput =
    "remove it: all ranks print to this command's output, which you can redirect";
constexpr auto kReplacedFlags = std::to_array<ReplacedFlag>(
    {{"node-rank", "remove it: one command runs all servers; give their number with --nnodes"},
     {"master-addr", kNoRendezvous},
     {"master-port", kNoRendezvous},
     {"local-addr", kNoRendezvous},
     {"rdzv-backend", kNoRendezvous},
     {"rdzv-endpoint", kNoRendezvous},
     {"rdzv-id", kNoRendezvous},
     {"rdzv-conf", kNoRendezvous},
     {"start-method", kNoRendezvous},
     {"role", kNoRendezvous},
     {"max-restarts", kNoRestarts},
     {"monitor-interval", kNoRestarts},
     {"log-dir", kOneOutput},
     {"redirects", kOneOutput},
     {"tee", kOneOutput},
     {"local-ranks-filter", kOneOutput}});

// Returns both spellings that torchrun accepts, such as "--rdzv-id,--rdzv_id".
std::string spellings(std::string_view name) {
  std::string underscored(name);
  std::ranges::replace(underscored, '-', '_');
  return "--" + std::string(name) + (underscored == name ? "" : ",--" + underscored);
}

bool takes_value(std::string word) {
  std::ranges::replace(word, '_', '-');
  return word == "--set" || word == "-o" || word == "--output" || word == "--nnodes" ||
         word == "--nproc-per-node" || std::ranges::any_of(kReplacedFlags, [&](const auto& flag) {
           return word == "--" + std::string(flag.name);
         });
}

struct Servers {
  std::optional<int> count, ranks;  // --nnodes and --nproc-per-node
};

void add_torchrun_flags(CLI::App& app, Servers& servers) {
  app.add_option(spellings("nproc-per-node"), servers.ranks,
                 "ranks per server; sets script.ranks_per_server and topology.nodes")
      ->check(CLI::Range(1, 1024));
  app.add_option("--nnodes", servers.count, "servers; as with torchrun, both default to 1")
      ->check(CLI::Range(1, 1024));
  app.add_flag("--standalone")->group("");  // which a simulated job always is
  for (const ReplacedFlag& flag : kReplacedFlags) app.add_option(spellings(flag.name))->group("");
}

// Returns the overrides for the flags of torchrun.
std::vector<std::string> torchrun_keys(const CLI::App& app, const Servers& servers) {
  for (const ReplacedFlag& flag : kReplacedFlags)
    if (const std::string name = "--" + std::string(flag.name); app.count(name) > 0)
      reject_option(name, "is a flag of torchrun that consim doesn't use",
                    std::string(flag.advice));
  if (!servers.count && !servers.ranks) return {};
  const int ranks = servers.ranks.value_or(1);
  return {"topology.nodes=" + std::to_string(servers.count.value_or(1) * ranks),
          "script.ranks_per_server=" + std::to_string(ranks)};
}

// Returns the overrides that put the script into the scenario.
std::vector<std::string> script_keys(std::span<const std::string> words) {
  const bool is_module = !words.empty() && words.front() == "-m";
  if (is_module) words = words.subspan(1);
  if (words.empty() || words.front().empty())
    reject_option(
        "script", "is missing",
        "pass it after the scenario, as in consim launch cluster.toml train.py ARGUMENTS");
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
    is_value = !is_value && takes_value(std::string(word));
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
      "Python script, or -m MODULE; it gets all later arguments, with {rank} replaced");
  add_repeated_option(*app, "--set", options->overrides, "override a key: --set topology.nodes=8");
  app->add_option("-o,--output", options->output, "result file (HDF5)");
  app->add_flag("--overwrite", options->overwrite, "replace an existing result file");
  app->add_flag("--json", options->json,
                "print the summary as one JSON object, after the script's output");
  app->add_flag("--quiet", options->quiet, "don't print notes and the summary");
  const auto servers = std::make_shared<Servers>();
  add_torchrun_flags(*app, *servers);
  app->footer(
      "Use it in place of torchrun. It needs the Python package; see docs/launch.md.\n\n"
      "Example:\n"
      "  consim launch cluster.toml -o ddp.h5 train.py --lr 3e-4");
  return {app, [app, options, servers, script_words] {
            const std::vector<std::string> layout = torchrun_keys(*app, *servers);
            options->overrides.insert(options->overrides.begin(), layout.begin(), layout.end());
            for (const std::string& key : script_keys(script_words))
              options->overrides.push_back(key);
            return run_scenario(*options);
          }};
}

}  // namespace consim::apps
