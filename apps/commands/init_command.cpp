#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <sstream>

#include "analysis/new_file.h"
#include "apps/command.h"
#include "apps/notebook.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/timing/probe.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/key_docs.h"

namespace consim::apps {
namespace {

namespace fs = std::filesystem;

std::string template_text(const std::string& name) {
  for (const base::EmbeddedText& one : scenarios::embedded_examples())
    if (one.name == name) return std::string(one.text);
  const std::vector<std::string> names = scenarios::example_names();
  reject_option("--like", fmt::format("found \"{}\"", name),
                fmt::format("expected {}", base::joined(names, ", ")), base::nearest(name, names));
}

void replace_all(std::string& text, const std::string& from, const std::string& to) {
  for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size())
    text.replace(at, from.size(), to);
}

// Returns the full key that a line assigns: "steps = 10" under "[run]" gives "run.steps".
std::string key_in(const std::string& line, const std::string& table) {
  const std::size_t end = line.find(" = ");
  if (end == std::string::npos || line.find_first_of("#{[ ") < end) return "";
  return table.empty() ? line.substr(0, end) : table + "." + line.substr(0, end);
}

// Returns `text` as TOML comments, with line breaks between words.
std::string comment_lines(const std::string& text) {
  constexpr std::size_t kWidth = 118;
  const std::size_t end = text.size() > kWidth ? text.rfind(' ', kWidth) : std::string::npos;
  if (end == std::string::npos) return "# " + text + '\n';
  return "# " + text.substr(0, end) + '\n' + comment_lines(text.substr(end + 1));
}

// Inserts each key's description as a comment above it.
std::string explained(const std::string& text) {
  std::istringstream lines(text);
  std::string result, table;
  for (std::string line; std::getline(lines, line); result += line + '\n') {
    if (line.starts_with('[')) table = line.substr(1, line.find(']') - 1);
    const auto& keys = scenarios::scenario_keys();
    const auto key = std::ranges::find(keys, key_in(line, table), &scenarios::ScenarioKey::path);
    // Omit the list of choices, which `consim list` shows.
    if (key != keys.end()) result += comment_lines(key->doc.substr(0, key->doc.find("; `")));
  }
  return result;
}

/// A file to write. A sweep template yields two: the sweep and its base scenario.
struct NewFile {
  fs::path path;
  std::string text;
};

std::vector<NewFile> files_of(const std::string& name, const fs::path& path) {
  std::string text = template_text(name);
  const std::string own = path.stem().string();
  replace_all(text, "\"../results/" + name + ".h5", "\"results/" + own + ".h5");
  replace_all(text, "name = \"" + name + "\"\n", "name = \"" + own + "\"\n");
  constexpr std::string_view kBase = "base = \"";
  const std::size_t base = text.find(kBase);
  if (base == std::string::npos) return {{path, explained(text)}};
  const std::size_t begin = base + kBase.size();
  const std::string base_name = text.substr(begin, text.find('"', begin) - begin);
  const std::string new_name = path.stem().string() + "-base";
  replace_all(text, "\"" + base_name + "\"", "\"" + new_name + ".toml\"");
  std::vector<NewFile> files = files_of(base_name, path.parent_path() / (new_name + ".toml"));
  files.insert(files.begin(), {path, text});
  return files;
}

void require_new(const fs::path& file) {
  if (fs::exists(file))
    base::refuse_file(file.string(), "already exists", "choose another name or folder");
}

int write_embedded(const fs::path& file, const base::EmbeddedText& source, const char* what) {
  require_new(file);
  analysis::write_file(file.string(), std::string(source.text), false);
  print_line(fmt::format("{}  {}", file.string(), what));
  return kDone;
}

int init(const std::string& path, const std::string& name) {
  const fs::path file = path.empty() ? fs::path(name + ".toml") : fs::path(path);
  if (file.extension() == ".ipynb")
    return write_embedded(file, embedded_notebooks().front(),
                          "a notebook that introduces the Python package");
  if (file.extension() == ".py")
    return write_embedded(file, run::embedded_probe().front(),
                          "a program that measures a real cluster under torchrun");
  const std::vector<NewFile> files = files_of(name, file);
  for (const NewFile& one : files) require_new(one.path);
  for (const NewFile& one : files) analysis::write_file(one.path.string(), one.text, false);
  const bool is_sweep = files.size() > 1;
  print_line(fmt::format("{}  {}", file.string(),
                         is_sweep ? "a sweep, with its base scenario next to it" : "a scenario"));
  print_line(is_sweep ? fmt::format("to run it: consim batch {} --output-dir results/{}",
                                    file.string(), file.stem().string())
                      : fmt::format("to run it: consim run {}", file.string()));
  return kDone;
}

}  // namespace

Command init_command(CLI::App& program) {
  struct Options {
    std::string path, name = "quickstart";
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app = program.add_subcommand("init", "Write a commented starter scenario");
  app->add_option("file", options->path,
                  "file to write (default: NAME.toml, with NAME from --like)");
  app->add_option(
         "--like", options->name,
         fmt::format("example to copy: {}", base::joined(scenarios::example_names(), ", ")))
      ->capture_default_str();
  app->footer(
      "Examples:\n  consim init mine.toml\n  consim init --like topology-study    # a sweep\n"
      "  consim init first-steps.ipynb        # a notebook for the Python package\n"
      "  consim init probe.py                 # a program that measures a real cluster");
  return {app, [options] { return init(options->path, options->name); }};
}

}  // namespace consim::apps
