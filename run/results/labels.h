// Short labels for curves and table rows, with just enough detail to distinguish the runs.
//
//   label_runs(runs, {});                            // "ring", "torus"
//   label_runs(runs, {.by = {"topology.nodes"}});    // "nodes=8", "nodes=16"
//
// Without `by`, labels use the parts of the run names that sweeps generate ("dsgd,family=ring"). If
// those are ambiguous, the keys in which the runs differ are added, then the numerics versions.
// Anything that the run's `column` or the x-axis key already shows is omitted. Among several arms,
// each keeps its name, even if a tuned value or its own axis would distinguish it.
#pragma once

#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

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
/// Labels the rows of a table, none of which stays empty.
void label_table_rows(std::vector<ComparedRun>& runs);

/// Renames rows and columns by "OLD=NEW" pairs, and sorts the runs in the order of the pairs.
/// Throws InputError for --label if no row or column is named OLD.
void rename_runs(std::vector<ComparedRun>& runs, const std::vector<std::string>& names);

/// If all runs have the same name, warns about differences that their labels don't show.
void note_unlabeled_differences(const std::vector<ComparedRun>& runs, const Notify& note);

/// Returns a minimal subset of different_keys() that distinguishes the runs.
std::vector<std::string> distinguishing_keys(const std::vector<ComparedRun>& runs);

}  // namespace consim::run
