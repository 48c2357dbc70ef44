#include "scenarios/loading/examples.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/description/document.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/joined.h"

namespace consim::scenarios {
namespace {

namespace fs = std::filesystem;

// In the source tree, results/ is a sibling of scenarios/. Embedded examples look for it in the
// working directory instead.
std::string text_of(const base::EmbeddedText& example) {
  constexpr std::string_view kInSourceTree = "\"../results/", kEmbedded = "\"results/";
  std::string text(example.text);
  if (const std::size_t at = text.find(kInSourceTree); at != std::string::npos)
    text.replace(at, kInSourceTree.size(), kEmbedded);
  return text;
}

// A directory may be named like an example, for instance the one that holds its results.
bool is_file(const fs::path& path) {
  std::error_code absent;
  const fs::file_status status = fs::status(path, absent);
  return fs::exists(status) && !fs::is_directory(status);
}

[[noreturn]] void reject_missing(const fs::path& name, const base::InputError& error) {
  const std::vector<std::string> names = example_names();
  base::Problem problem = error.problems().front();
  problem.allowed =
      fmt::format("expected a file, or one of the examples {}", base::joined(names, ", "));
  problem.suggestion = base::nearest(name.stem().string(), names);
  throw base::InputError(problem);
}

}  // namespace

std::vector<std::string> example_names() {
  std::vector<std::string> names;
  for (const base::EmbeddedText& example : embedded_examples()) names.emplace_back(example.name);
  return names;
}

NamedText named_text(const fs::path& name, const fs::path& folder) {
  fs::path file = folder / name;
  const auto examples = embedded_examples();
  const auto example = std::ranges::find(examples, name.string(), &base::EmbeddedText::name);
  if (example != examples.end() && !is_file(file)) {
    const fs::path changed = file.string() + ".toml";
    if (!is_file(changed)) return {file, text_of(*example)};
    file = changed;
  }
  try {
    return {file, base::read_text_file(file, description::kMaxDocumentBytes)};
  } catch (const base::InputError& error) {
    std::error_code ignored;
    if (name.has_parent_path() || fs::exists(file, ignored)) throw;
    reject_missing(name, error);
  }
}

}  // namespace consim::scenarios
