
#include <algorithm>
#include <map>
#include <memory>

#include "analysis/quantity.h"
#include "apps/command.h"
#include "apps/terminal/print.h"
#include "base/description/tagged.h"
#include "scenarios/loading/key_docs.h"
#include "sim/cluster/nodes/profiles.h"
#include "topologies/spec.h"

namespace consim::apps {
namespace {

using Words = std::vector<std::string>;

// The shell passes all words up to the cursor, and falls back to file names if there are no
// candidates. Bash treats the text before the last = or : as a separate word.
constexpr const char* kBash = R"(_consim() {
  local line=${COMP_LINE:0:COMP_POINT} words answer prefix
  read -ra words <<< "$line"
  [[ $line == *' ' ]] && words+=("")
  answer=$(consim complete -- "${words[@]:1}" 2>/dev/null)
  prefix=${words[-1]}
  prefix=${prefix%"${prefix##*[=:]}"}
  COMPREPLY=()
  while read -r word; do
    [[ -n $word ]] && COMPREPLY+=("${word#"$prefix"}")
  done <<< "$answer"
  [[ ${#COMPREPLY[@]} == 1 && ${COMPREPLY[0]} == *[=:] ]] && compopt -o nospace
}
complete -o default -F _consim consim
)";
constexpr const char* kZsh = R"(_consim() {
  local -a answers
  answers=("${(@f)$(consim complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)}")
  answers=(${answers:#})
  (( $#answers )) || { _files; return }
  compadd -S '' -- ${(M)answers:#*[=:]}
  compadd -- ${answers:#*[=:]}
}
compdef _consim consim
)";
constexpr const char* kFish =
    "complete -c consim -a '(consim complete -- (commandline -opc)[2..] (commandline -ct) "
    "2>/dev/null)'\n";

Words subcommands(const CLI::App& program) {
  Words names;
  for (const CLI::App* command : program.get_subcommands({}))
    if (!command->get_group().empty()) names.push_back(command->get_name());
  return names;
}

Words options_of(const CLI::App& command) {
  Words names;
  for (const CLI::Option* option : command.get_options())
    if (!option->get_group().empty())
      for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  return names;
}

Words keys(const std::string& after) {
  Words names;
  for (const scenarios::ScenarioKey& key : scenarios::scenario_keys())
    names.push_back(key.path + after);
  return names;
}

// Returns key=value for each quoted choice in the key's description, such as `"ring" or "torus"`.
Words choices(const std::string& key) {
  Words values;
  for (const scenarios::ScenarioKey& known : scenarios::scenario_keys()) {
    if (known.path != key || !known.allowed.starts_with('"')) continue;
    std::size_t begin = 0;
    while ((begin = known.allowed.find('"', begin)) != std::string::npos) {
      const std::size_t end = known.allowed.find('"', begin + 1);
      values.push_back(key + "=" + known.allowed.substr(begin + 1, end - begin - 1));
      begin = end + 1;
    }
  }
  return values;
}

Words families() {
  Words names;
  description::for_each_part<topologies::Family>(
      [&](const auto& family) { names.push_back(family.name + ":"); });
  return names;
}

Words values_of(const std::string& option, const std::string& word) {
  const std::size_t equals = word.find('=');
  if (option == "--set")
    return equals == std::string::npos ? keys("=") : choices(word.substr(0, equals));
  for (const char* takes_key : {"--rows", "--columns", "--by", "--against"})
    if (option == takes_key) return keys("");
  if (option == "--value") return analysis::quantity_names();
  if (option == "--device") return sim::device_names();
  if (option == "--link") return sim::link_names();
  return {};
}

Words candidates(const CLI::App& program, const Words& words) {
  if (words.size() < 2) return subcommands(program);
  const std::string &command = words.front(), &last = words.back();
  const auto commands = program.get_subcommands({});
  const auto app = std::ranges::find(commands, command, &CLI::App::get_name);
  if (app == commands.end()) return {};
  if (last.starts_with('-')) return options_of(**app);
  Words values = values_of(words[words.size() - 2], last);
  if (!values.empty()) return values;
  if (command == "topology") return families();
  if (command == "completion") return {"bash", "zsh", "fish"};
  return {};
}

int complete(const CLI::App& program, const Words& words) {
  const std::string begin = words.empty() ? "" : words.back();
  Words all = candidates(program, words);
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  for (const std::string& word : all)
    if (word.starts_with(begin)) print_line(word);
  return kDone;
}

}  // namespace

Command complete_command(CLI::App& program) {
  const auto words = std::make_shared<Words>();
  CLI::App* app =
      program.add_subcommand("complete", "Print completions of the last word, for shells");
  app->add_option("words", *words);
  return {app, [words, &program] { return complete(program, *words); }};
}

Command completion_command(CLI::App& program) {
  static const std::map<std::string, std::string> kScripts = {
      {"bash", kBash}, {"zsh", kZsh}, {"fish", kFish}};
  const auto shell = std::make_shared<std::string>();
  CLI::App* app = program.add_subcommand(
      "completion", "Print a shell completion script for subcommands, keys and names");
  app->add_option("shell", *shell, "bash, zsh or fish")->required()->check(CLI::IsMember(kScripts));
  app->footer(
      "For bash, add this line to ~/.bashrc:\n  source <(consim completion bash)\n"
      "For zsh, add this line to ~/.zshrc, after compinit:\n  source <(consim completion zsh)\nFor "
      "fish, run:\n"
      "  consim completion fish > ~/.config/fish/completions/consim.fish");
  return {app, [shell] {
            print_text(kScripts.at(*shell));
            return int{kDone};
          }};
}

}  // namespace consim::apps
