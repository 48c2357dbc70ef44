// Loads scenarios. Defaults are applied first, then the file, then overrides. Validation is strict
// and reports all problems at once.
//
// Guarantees: the result has all defaults filled in and no conflicting keys. Its paths are
// absolute; relative paths in the file are resolved against the file's directory. The profiles,
// graphs, fabrics and models that it names are read, and its libraries are loaded. Datasets and the
// output path aren't checked.
//
// Errors (InputError): unknown keys, missing required keys, wrong types, units or ranges, and
// conflicting keys. Each is reported as `file:line:column: key: problem; allowed values; did you
// mean "x"?`, sorted by position. Only the first syntax error is reported. A file that exceeds
// 1 MiB or has a key of more than 100 components is rejected without further checks.
//
// An override has the form `key=value`. The key is a dotted path with indices for lists
// (`cluster.device.0`), and the value is TOML or a bare word. Overrides replace the file's values,
// and later ones win. Errors in the first override are located as `--set[1]:1:column`.
//
// Here and in sweep.h, the name of a built-in example (examples.h) can stand for a file.
//
// `notes` receives a line for each key that has no effect because another one replaces it.
//
//   Scenario s = load_scenario("ring.toml", {"topology.nodes=8", "run.steps=10"});
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/errors.h"
#include "scenarios/config/scenario.h"

namespace consim::scenarios {

/// Loads a scenario file. `name` defaults to the file name without its extension.
Scenario load_scenario(const std::filesystem::path& file,
                       const std::vector<std::string>& overrides = {},
                       std::vector<std::string>* notes = nullptr);

/// The origin of a scenario that is passed as text.
struct Origin {
  std::string file = "scenario";  ///< used in messages and as the default `name`
  /// Base directory of relative paths; empty for the working directory.
  std::filesystem::path directory = {};
};

/// Parses a scenario from text. To look at a result's scenario, use stored.h instead.
Scenario parse_scenario(std::string_view text, const Origin& origin,
                        const std::vector<std::string>& overrides = {},
                        std::vector<std::string>* notes = nullptr);

/// Adds the source location (in the file or an override) to problems that name only a key, such as
/// those found while a run is assembled. Other problems are returned unchanged.
std::vector<base::Problem> locate(const std::vector<base::Problem>& problems,
                                  const std::filesystem::path& file,
                                  const std::vector<std::string>& overrides = {});

// Guesses from the top-level keys whether a TOML file is a scenario or a sweep, so that a command
// can give a hint when it receives the wrong kind.
//
//   file_kind("sweep.toml") == FileKind::kSweep

enum class FileKind : std::uint8_t {
  kScenario,  ///< has `topology` or `workload`, and no `base`
  kSweep,     ///< has `base`, and neither `topology` nor `workload`
  kUnknown,
};

/// Returns kUnknown also if the file is unreadable, can be read only once (a pipe), or isn't TOML.
FileKind file_kind(const std::filesystem::path& file);

// Serializing and comparing scenarios. Only to_toml sees secrets (schema/secrets.h).
//
//   parse_scenario(to_toml(s), {}) == s                 // for every valid s
//   value_of(s, "topology.nodes")  ->  "16"
//   differences(a, b)  ->  {{"topology.nodes", "16", "32"}}

/// Returns the resolved scenario as TOML, with all defaults and in the key order of
/// docs/scenario.md. Unset optional keys appear as comments. Equal scenarios give identical bytes.
std::string to_toml(const Scenario& scenario);

inline constexpr const char* kNotGiven = "(not given)";

/// Returns the value of `key` as TOML, with strings unquoted and tables in braces, or kNotGiven if
/// the key is absent or unset. `key` is a dotted path with indices for lists
/// (`phase.0.algorithm.kind`). The index `*` selects all elements that
/// have a value and lists them in order: "0.5" or "0.5, 0.5".
std::string value_of(const Scenario& scenario, const std::string& key);
/// Like value_of(), but formatted as a label. A table is reduced to its strings and numbers, as in
/// `dirichlet, alpha=0.1`. Entries after the first are omitted if they have their default value.
std::string heading_of(const Scenario& scenario, const std::string& key);

/// Returns the dotted paths of all leaf keys, in the order of docs/scenario.md.
std::vector<std::string> keys_of(const Scenario& scenario);

struct Difference {
  std::string key;            ///< "run.steps"
  std::string first, second;  ///< values as TOML; "(not given)"
  auto operator<=>(const Difference&) const = default;
};

/// Returns the keys in which two scenarios differ, in the order of docs/scenario.md; empty if they
/// describe the same run. File locations are ignored: output.path, workload.data_dir, and the
/// directory of a reference run if it is the output directory.
std::vector<Difference> differences(const Scenario& a, const Scenario& b);
/// Returns that function for a fixed `a`, which is faster for many `b`.
std::function<std::vector<Difference>(const Scenario&)> differences_from(const Scenario& a);

/// Returns a canonical text of everything that `differences` compares. Two scenarios have equal
/// texts if they have no differences.
std::string run_text(const Scenario& scenario);

/// Returns the label that `given` means: `given` itself, unless `labels` has it only after an arm's
/// name ("local, period=4" for "period=4").
std::string matching_label(const std::string& given, const std::vector<std::string>& labels);

}  // namespace consim::scenarios
