// The runs that a table or a plot compares: each once, however often its file is given.
//
//   std::vector<ComparedRun> runs = read_runs({"results/"}, {"name", "seed"});
//
// Two results of the same scenario and seed are the same run, wherever they lie and whatever its
// name is, unless their programs calculate differently. Of those that share a cell one counts: the
// complete (or diverged) one, among interrupted ones the one that got farthest.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "apps/command.h"
#include "scenarios/scenario.h"
#include "sim/results/reader.h"

namespace consim::apps {

struct ComparedKeys {
  std::string rows;
  std::string columns;  ///< empty: none
};

struct ComparedRun {
  results::ResultFile file;
  scenarios::Scenario scenario;
  std::string row, column;  ///< values of the keys
  bool at_border = false;   ///< a value that trial runs chose for it is the least or greatest tried

  /// The same for runs that share one.
  std::string cell() const { return row + '\n' + column; }
};

/// Reads result files, and those in folders, by name; a folder's pilots are of other runs and left
/// out. Tells what was left out. Throws InputError with the problems of all files, for a folder
/// without results, and where two results of one run that has ended differ. Of a folder, files that
/// can't be read are left out.
std::vector<ComparedRun> read_runs(const std::vector<std::string>& given, const ComparedKeys& keys);

/// Whether runs with other values of the key are other things to compare: not if they differ in
/// their seed, name or output alone.
bool is_telling(const std::string& key);

/// The result files that are given, and those in folders; without pilots in folders.
std::vector<std::filesystem::path> result_paths(const std::vector<std::string>& given);

/// Marks the runs whose folder tells that of them (run/batch/tuning.h); returns whether there are
/// any.
bool mark_tuned_at_border(std::vector<ComparedRun>& runs);

/// Throws InputError if no scenario has the key.
void require_key(const std::string& option, const std::string& key,
                 const std::vector<ComparedRun>& runs);
/// Throws InputError for a part of rows, such as a layer, or for a row that no result has.
void require_there(const std::vector<analysis::Quantity>& values,
                   const std::vector<ComparedRun>& runs);
/// Tells in what runs that are averaged differ, beside their seed: those of the same cell and, if
/// there is one, the same value of another key.
void note_mixtures(const std::vector<ComparedRun>& runs, const std::string& key = "");
/// What to compare if nothing is asked for: the first that a result has of its score on test
/// samples, and of its loss.
std::string usual_value(const std::vector<ComparedRun>& runs);

// Short names for the curves of a plot: what tells runs apart, and no more.
//
//   label_runs(runs, {});                            // "ring", "torus"
//   label_runs(runs, {.by = {"topology.nodes"}});    // "nodes=8", "nodes=16"
//
// Without keys, the parts of the runs' names are taken, as sweeps write them ("dsgd,family=ring").
// Where these aren't enough, the keys in which the runs differ follow, then the versions of the
// calculations. What is told already, also by the runs' `column` or the key of the x axis, is left
// out.

/// "ring" says enough, "16" needs the end of its key: "nodes=16".
std::string with_key(const std::string& key, const std::string& value);
/// The same for the headings of columns: "no jitter" for "none", and "no fraction" where the
/// scenario doesn't give it.
std::string column_title(const std::string& key, const std::string& value);

struct LabelKeys {
  std::vector<std::string> by = {};
  std::string axis = {};  ///< empty: the axis is no key
  /// Says "no jitter" for "none", and names the algorithm first. Rows of tables don't: commands and
  /// scripts use their labels.
  bool in_picture = false;
};

/// Sets `row` of each run. Complexity: O(keys² · runs).
void label_runs(std::vector<ComparedRun>& runs, const LabelKeys& keys);

/// Other names for rows and columns, "OLD=NEW" each. Runs come in the order of the names then.
/// Throws InputError, for --label, if nothing is called OLD.
void rename_runs(std::vector<ComparedRun>& runs, const std::vector<std::string>& names);
void add_label_option(CLI::App& app, std::vector<std::string>& names);

/// Tells in what runs of one name also differ, beside what their labels say.
void note_untold(const std::vector<ComparedRun>& runs);

/// The keys in which the runs differ, without those that follow from others, seeds and names.
std::vector<std::string> telling_keys(const std::vector<ComparedRun>& runs);

}  // namespace consim::apps
