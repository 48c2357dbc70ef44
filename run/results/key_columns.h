// Describes runs by columns of keys, as a DataFrame does, instead of by one label (labels.h).
//
//   const std::vector<KeyColumn> columns = group_columns(runs);  // family: ring, ring, star
//   group_by(columns, runs, print);                              // 0, 0, 2
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

/// A scenario key, with its value in each run.
struct KeyColumn {
  std::string key;
  std::vector<std::string> values = {};
};

/// Returns the keys in which the runs differ, except for names, outputs, and keys that others
/// imply.
std::vector<KeyColumn> varied_columns(const std::vector<ComparedRun>& runs);
/// Returns the keys that separate the groups of seeds, and "numerics" if those differ.
std::vector<KeyColumn> group_columns(const std::vector<ComparedRun>& runs);

/// Returns for each run the index of the first run with the same values. Also labels the runs, and
/// warns if a group has several labels, since no column shows the names.
std::vector<std::size_t> group_by(const std::vector<KeyColumn>& columns,
                                  std::vector<ComparedRun>& runs, const Notify& note);

}  // namespace consim::run
