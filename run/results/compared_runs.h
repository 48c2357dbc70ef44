// Selects the runs that a table or figure compares, for the command and for Python alike.
//
//   std::vector<ComparedRun> runs = read_compared({"results/"}, print);
//   for (const std::string& note : drop_copies(runs)) print(note);
//
// Only the results are opened, never a file that their scenarios name (scenarios/loading/stored.h).
//
// Two results with the same scenario and seed are the same run, regardless of path and name, unless
// they were computed with different numerics. Of the duplicates in a cell, the complete (or
// diverged) one is kept; if all were interrupted, the one with the most steps.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::run {

struct ComparedRun {
  results::ResultFile file;
  scenarios::Scenario scenario;
  std::string row = {}, column = {};  ///< labels, which the caller sets
  bool at_border = false;             ///< a tuned value is at the edge of the search grid
  /// The results that this one continues, in order (continued_runs.h).
  std::vector<std::shared_ptr<const ComparedRun>> earlier = {};

  /// Identifies the run's table cell.
  std::string cell() const { return row + '\n' + column; }
  /// Returns the earlier parts and then this one.
  std::vector<const ComparedRun*> parts() const;
};

/// Returns the parts of all runs, each once.
std::vector<const ComparedRun*> all_parts(const std::vector<ComparedRun>& runs);

using Notify = std::function<void(const std::string&)>;

/// Reads the given result files and, in name order, those in the given folders. Pilot runs and
/// unreadable files in a folder are skipped with a note. Throws InputError with the problems of all
/// named files, and for a folder without results. Given `groups`, the files may lack all others.
std::vector<ComparedRun> read_compared(const std::vector<std::string>& given, const Notify& note,
                                       const std::optional<results::Groups>& groups = {});

/// Removes the duplicates in each cell, and returns a note for each. Throws InputError if two
/// finished results of the same run differ. O(runs · log(runs)).
std::vector<std::string> drop_copies(std::vector<ComparedRun>& runs);

/// Marks runs whose tuned value is at the edge of the search grid, according to the tuning record
/// in their folder (run/batch/tuning.h). Returns whether any run was marked.
bool mark_tuned_at_border(std::vector<ComparedRun>& runs, const Notify& note);
/// Returns a warning if any run is marked, and otherwise "".
std::string border_note(const std::vector<ComparedRun>& runs);

/// Returns a warning if the runs were computed with different numerics, and otherwise "".
std::string numerics_note(const std::vector<ComparedRun>& runs);

/// Returns a warning for each value whose budget of time or traffic leaves some run with only the
/// evaluation of its initial model, those of time_to_target.h, and one for a value of the topology
/// if that changes between rounds or phases. They follow those of the next two functions.
std::vector<std::string> budget_notes(const std::vector<ComparedRun>& runs,
                                      const std::vector<analysis::Quantity>& values);

/// Returns a warning for each budget in run.stop_when that the runs exceed so unequally that one
/// uses a tenth more than another, unless all `values` have a budget or target of their own.
std::vector<std::string> overshoot_notes(const std::vector<ComparedRun>& runs,
                                         const std::vector<analysis::Quantity>& values = {});

/// Returns the stored notes on starved or stale asynchronous runs (run/notes/starvation.h), each
/// kind once, with the names of the runs.
std::vector<std::string> asynchronous_notes(const std::vector<ComparedRun>& runs);

/// Returns whether the key distinguishes configurations. The seed, the name, references and output
/// keys don't.
bool is_config_key(const std::string& key);
/// Returns a text that is equal for runs that differ only in such keys, and have the same numerics.
std::string config_of(const ComparedRun& run);

/// Returns the given result files and those in the given folders, except the folders' pilot runs.
std::vector<std::filesystem::path> result_paths(const std::vector<std::string>& given);

}  // namespace consim::run
