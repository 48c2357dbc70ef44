// Groups runs by the values of keys, and checks the keys and values that a comparison asks for.
//
//   std::vector<ComparedRun> runs = read_runs({"results/"}, {"name", "seed"}, print);
//   headings_of(runs, "topology.family");                       // "ring", "ring", "torus", "torus"
//
// A key is one of the scenarios. If none of them has it, it may be a stored property of the
// topology (analysis/topology_facts.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "base/errors.h"
#include "run/results/compared_runs.h"

namespace consim::run {

struct ComparedKeys {
  std::string rows;
  std::string columns;  ///< empty: none
};

/// Whether results that continue one another become one run (continued_runs.h).
enum class ResultParts : std::uint8_t { kSeparate, kJoined };

/// Reads the runs (compared_runs.h), assigns them to cells by the values of `keys`, and drops the
/// duplicates in each cell. Without a key for the rows, all runs share a cell.
std::vector<ComparedRun> read_runs(const std::vector<std::string>& given, const ComparedKeys& keys,
                                   const Notify& note, ResultParts parts = ResultParts::kSeparate,
                                   const std::optional<results::Groups>& groups = {});

/// Returns the results of all parts of the runs.
analysis::ResultFiles compared_files(const std::vector<ComparedRun>& runs);

/// Returns whether the scenario of any part of the runs has the key.
bool is_scenario_key(const std::string& key, const std::vector<ComparedRun>& runs);
inline bool is_of_start(const std::string& key) { return key.starts_with("workload.start_from"); }

/// Returns a scenario key's value, or its values in the parts of a joined run: "dsgd then
/// allreduce".
std::string joined_heading(const ComparedRun& run, const std::string& key);
/// Returns the key's value in each run, as a label.
std::vector<std::string> headings_of(const std::vector<ComparedRun>& runs, const std::string& key);
/// Returns a text for each run that is equal where the runs have the same place on the axis of this
/// key. The texts are empty if the key is.
std::vector<std::string> axis_values(const std::vector<ComparedRun>& runs, const std::string& key);

/// Returns the keys in which the runs or their parts differ, ignoring names, seeds and references
/// (whose paths contain a seed).
std::vector<std::string> different_keys(const std::vector<ComparedRun>& runs);

/// Warns if runs that are averaged differ in more than their seed. Runs are averaged if they share
/// a cell and, if `key` is given, its value.
void note_mixed_configs(const std::vector<ComparedRun>& runs, const std::string& key,
                        const Notify& note);

/// Spells an option of `consim table` or `plot` for the front end: "--by-phase" or "by_phase".
std::string option_name(std::string option);
/// Throws InputError for such an option.
[[noreturn]] void reject_argument(const std::string& option, std::string what, std::string allowed,
                                  std::string suggestion = "");

/// Returns whether a value of a table is a scenario key rather than a quantity. Throws InputError
/// if it is a misspelled key.
bool is_key_value(const std::string& value, const std::vector<ComparedRun>& runs);
/// Returns such a key's value in each run. A learning rate stands for its peak, without the
/// schedule.
std::vector<std::string> key_values(const std::vector<ComparedRun>& runs, const std::string& key);

/// Throws InputError for `option` if no run has the key.
void require_key(const std::string& option, const std::string& key,
                 const std::vector<ComparedRun>& runs);
/// Returns a problem, without a key, for each value that selects a row, or an entry such as a
/// layer, that no result has.
std::vector<base::Problem> missing_values(const std::vector<analysis::Quantity>& values,
                                          const std::vector<ComparedRun>& runs);
/// Throws the first of these problems for --value.
void require_values_exist(const std::vector<analysis::Quantity>& values,
                          const std::vector<ComparedRun>& runs);

/// Returns the default metric: the first of analysis::kScores (test metrics, then losses) that any
/// result has.
std::string default_metric(const std::vector<ComparedRun>& runs);

}  // namespace consim::run
