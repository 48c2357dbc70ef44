// Labels the runs that a table or plot compares, and checks the options that refer to them.
//
//   std::vector<ComparedRun> runs = read_runs({"results/"}, {"name", "seed"});
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "apps/command.h"
#include "run/compare/compared_runs.h"

namespace consim::apps {

using run::ComparedRun;
using run::is_config_key;
using run::result_paths;

struct ComparedKeys {
  std::string rows;
  std::string columns;  ///< empty: none
};

/// Whether results that continue one another become one run (run/compare/continued_runs.h).
enum class Parts : std::uint8_t { kSeparate, kJoined };

/// Reads the runs (run/compare/compared_runs.h), assigns them to cells by the values of `keys`,
/// drops duplicates, and prints the notes.
std::vector<ComparedRun> read_runs(const std::vector<std::string>& given, const ComparedKeys& keys,
                                   Parts parts = Parts::kSeparate);

/// Calls run::mark_tuned_at_border(), and prints its notes.
bool mark_tuned_at_border(std::vector<ComparedRun>& runs);

/// Throws InputError if no scenario has the key.
void require_key(const std::string& option, const std::string& key,
                 const std::vector<ComparedRun>& runs);
/// Throws InputError if a value selects a row, or an entry such as a layer, that no result has.
void require_values_exist(const std::vector<analysis::Quantity>& values,
                          const std::vector<ComparedRun>& runs);
/// Warns if runs that are averaged differ in more than their seed. Runs are averaged if they share
/// a cell and, if `key` is given, its value.
void note_mixed_configs(const std::vector<ComparedRun>& runs, const std::string& key = "");
/// Returns the default metric: the first of analysis::kScores (test metrics, then losses) that any
/// result has.
std::string default_metric(const std::vector<ComparedRun>& runs);

// Short labels for curves and table rows, with just enough detail to distinguish the runs.
//
//   label_runs(runs, {});                            // "ring", "torus"
//   label_runs(runs, {.by = {"topology.nodes"}});    // "nodes=8", "nodes=16"
//
// Without `by`, labels use the parts of the run names that sweeps generate ("dsgd,family=ring"). If
// those are ambiguous, the keys in which the runs differ are added, then the numerics versions.
// Anything that the run's `column` or the x-axis key already shows is omitted.

/// Formats a key's value as a label. A word stands alone ("ring"); a number gets the last part of
/// its key ("nodes=16").
std::string with_key(const std::string& key, const std::string& value);
/// Formats a value as a column title. Like with_key(), but gives "no jitter" for "none", and "no
/// fraction" if the scenario doesn't set the key.
std::string column_title(const std::string& key, const std::string& value);

struct LabelKeys {
  std::vector<std::string> by = {};
  std::string axis = {};  ///< key on the x axis; empty if the axis isn't a key
  /// Figure labels use "no jitter" for "none" and put the algorithm first. Table rows don't,
  /// because commands and scripts refer to their labels.
  bool for_figure = false;
};

/// Sets `row` of each run. Complexity: O(keys² · runs).
void label_runs(std::vector<ComparedRun>& runs, const LabelKeys& keys);

/// Renames rows and columns by "OLD=NEW" pairs, and sorts the runs in the order of the pairs.
/// Throws InputError for --label if no row or column is named OLD.
void rename_runs(std::vector<ComparedRun>& runs, const std::vector<std::string>& names);
void add_label_option(CLI::App& app, std::vector<std::string>& names);

/// If all runs have the same name, warns about differences that their labels don't show.
void note_unlabeled_differences(const std::vector<ComparedRun>& runs);

/// Returns the keys in which the runs or their parts differ, ignoring names, seeds and references
/// (whose paths contain a seed).
std::vector<std::string> different_keys(const std::vector<ComparedRun>& runs);
/// Returns a minimal subset of different_keys() that distinguishes the runs.
std::vector<std::string> distinguishing_keys(const std::vector<ComparedRun>& runs);

}  // namespace consim::apps
