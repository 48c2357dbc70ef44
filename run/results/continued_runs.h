// Joins results that continue one another, so that a training in several parts is one curve.
//
//   std::vector<ComparedRun> runs = read_compared({"first.h5", "second.h5"}, print);
//   join_continued(runs);       // one run: second.h5, with first.h5 as its earlier part
//
// A result continues another one if it has the same dataset, and its `workload.start_from` has that
// file's name, loads all layers, and has read the very model that the file stores
// (run/inputs/input_files.h). So files may have moved, and a file that was overwritten with another
// model is never joined. Several results may continue the same one, which then begins each of their
// curves.
//
// Complexity: reads the stored model of each result that another one may continue.
#pragma once

#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

/// Lists the runs that each run continues in its `earlier`, and removes them from `runs`. A run
/// stays if another seed of its configuration isn't continued, so that their mean has all seeds.
/// Runs whose earlier parts differ only in their seeds get the same `start_from`, so they count as
/// seeds of one configuration. Returns notes on what was joined, and on what wasn't although the
/// names match.
std::vector<std::string> join_continued(std::vector<ComparedRun>& runs);

/// Removes each run that is also an earlier part of another run in its cell.
void drop_parts_counted_twice(std::vector<ComparedRun>& runs);

}  // namespace consim::run
