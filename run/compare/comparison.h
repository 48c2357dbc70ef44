// Compares methods, and presents the answer as sentences, a table, a figure and JSON. `consim
// compare` and Python's consim.compare share this code; they differ only in how they execute a
// sweep.
//
//   const ComparisonDesign design = design_comparison(load_methods({.file = "a.toml"}), {});
//   fmt::print("{}", compare_methods(design, "results", {execute, [] { return 8; }}).text);
//
// A comparison has no state besides the results of its trials (stored_trials.h). It therefore
// resumes, moves and runs on several machines as a sweep does. Each call replaces these files in
// its folder:
//
//   comparison.json, comparison.tex, comparison.svg    the answer, its table and its figure
//   recommended.toml                                   the best method, tuned, until the target
//
// Errors: those of search.h, and InputError if a file of these names wasn't written by a
// comparison.
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "run/compare/design.h"
#include "run/compare/search.h"
#include "run/compare/stored_trials.h"

namespace consim::run {

struct ComparisonReport {
  std::string text;         ///< the sentences, the table and the caveats, for a terminal
  std::string json;         ///< the object that docs/json.md describes
  std::string export_line;  ///< the command that exports the recommendation, or why none can
};

/// What the command or Python does for a comparison.
struct ComparisonHost {
  ExecuteTrials execute;
  std::function<int()> jobs;  ///< returns the number of runs that `execute` could start at once
  SearchProgress progress = {};
};

ComparisonReport compare_methods(const ComparisonDesign& given, const std::filesystem::path& folder,
                                 const ComparisonHost& host);

}  // namespace consim::run
