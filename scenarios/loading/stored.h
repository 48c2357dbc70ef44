// Reads the scenario that a result or a checkpoint has stored, without opening any file.
//
//   const Scenario scenario = stored_scenario(file.scenario, "ring.h5");
//   value_of(scenario, "topology.nodes");
//
// Such a scenario describes a run: it can be printed and compared. It can't be run, since it lacks
// the contents of its graphs, fabrics, models and libraries. Its keys aren't checked against each
// other, so a rule that a later version adds doesn't lock out an earlier result.
//
// Defaults change, so stored.cpp has a table of the former ones. It fills in what an earlier
// version's text lacks, and lets that version's runs resume from a file that relied on them.
// Renamed keys and values get today's names (renames.h).
//
// Errors: InputError if the text has keys or values that this version doesn't know.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/description/format.h"
#include "scenarios/config/scenario.h"

namespace consim::scenarios {

using description::StoredPaths;

/// `file` names the result in messages.
Scenario stored_scenario(std::string_view text, const std::string& file,
                         const StoredPaths& paths = {});

/// Returns whether the text of `stored` has a former name, or lacks a key whose default has
/// changed.
bool needs_migration(std::string_view text, Scenario stored);

/// Returns `scenario` with the defaults of this numerics version for the keys that it doesn't give.
Scenario with_former_defaults(Scenario scenario, std::int64_t numerics_version);
/// Returns `scenario` with the stored value of each key that it doesn't give, if that value was the
/// default of the build that began the stored run. That build had this numerics version.
Scenario with_former_defaults(const Scenario& scenario, const Scenario& stored,
                              std::int64_t numerics_version);
/// Prepares `stored` for a comparison with `current`, whose values it takes where a build with this
/// numerics version stored the same run differently.
void adopt_current(Scenario& stored, const Scenario& current, std::int64_t numerics_version);

/// Returns the values of all keys that are paths, of inputs and outputs alike.
std::vector<std::string> paths_in(const Scenario& scenario);
/// Returns the libraries of the scenario's algorithm and of all its phases.
std::vector<std::string> libraries_in(const Scenario& scenario);
/// Describes the code that running the scenario executes, such as "the script /work/train.py".
std::vector<std::string> code_in(const Scenario& scenario);

/// Replaces the paths of hardware profiles, which early versions stored, by the files' contents.
/// Keeps the paths if a file can't be read.
void read_profile_files(Scenario& scenario);

}  // namespace consim::scenarios
