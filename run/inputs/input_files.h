// Detects that a file which a scenario reads has changed since a result was computed from it.
//
//   attributes.input_files = input_fingerprints(scenario);         // when the run starts
//   if (changed_inputs(attributes.input_files, scenario).empty()) …   // the result can be reused
//
// Data, TorchScript models, partitions, graphs, mixing matrices, fabrics and rule libraries count
// by their bytes. Results count by what a run takes from them, so repeating the run that made them
// changes nothing: `start_from` by its tensors, and a reference run by its Ξ_max. Pilots have
// fingerprints of their own, and hardware profiles are part of the resolved scenario. No scenario
// names the modules that a launched script imports, so their lines have their paths, relative to
// the script. One outside the script's folder may not move with it, and is listed by both paths.
//
// A file is compared only if it has a fingerprint on both sides. So a result stays usable if its
// inputs have been deleted, if a dataset's archive has been unpacked, if a library has been rebuilt
// for another version of consim, or if the result has no fingerprints.
//
// Complexity: a process reads each file once, unless it was modified recently or since then.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include <map>
#include "scenarios/config/scenario.h"
#include "scenarios/loading/load.h"

namespace consim::run {

/// Returns a line "HASH KEY" or "HASH KEY/NAME" for each readable input file.
std::string input_fingerprints(const scenarios::Scenario& scenario);
/// Returns the lines of input_fingerprints() for the rule libraries of the first `phases` phases.
std::string library_fingerprints(const scenarios::Scenario& scenario, std::size_t phases);
/// Returns the lines for a module that the scenario's script has imported, given its absolute path.
std::string import_fingerprints(const scenarios::Scenario& scenario, const std::string& path);
/// Returns the fingerprint of a result as a `start_from`, or "" if it has no readable model.
std::string model_fingerprint(const std::string& result);

/// Returns the fingerprint that `stored` has for each path in the scenario. Opens no file.
std::map<std::string, std::string> fingerprints_by_path(const std::string& stored,
                                                        const scenarios::Scenario& scenario);

/// Returns a difference for each file whose fingerprint isn't the stored one:
///   {"workload.file", "another version of /data/d.npz", "the current one"}
std::vector<scenarios::Difference> changed_inputs(const std::string& stored,
                                                  const scenarios::Scenario& scenario);

}  // namespace consim::run
