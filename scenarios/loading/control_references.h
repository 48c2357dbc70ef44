// Reference runs for consensus control: the result files from which a scenario's target consensus
// distances are derived.
//
//   for (const ControlReference& r : control_references(scenario))
//     if (!r.is_pilot()) read_result(r.path);
//
// With `fraction_of_max` control, the target of phase k is a fraction of Ξ_max, the maximum
// consensus distance in phase k of a reference run. The reference must be identical up to the end
// of that phase, except that the phase has no control. It may differ in anything that doesn't
// affect Ξ until then: its name, later phases, logging, evaluation, estimates and file locations.
#pragma once

#include <cstddef>
#include <filesystem>
#include <string>
#include <vector>

#include "scenarios/config/scenario.h"
#include "scenarios/loading/load.h"

namespace consim::scenarios {

struct ControlReference {
  std::size_t phase = 0;
  std::string key;   ///< "phase.0.algorithm.control.reference"
  std::string path;  ///< absolute path with {seed} substituted, or "pilot" or "arm:NAME"

  bool is_pilot() const { return path == sim::FractionOfMax::kPilot; }
  bool is_arm() const { return path.starts_with(sim::FractionOfMax::kArm); }
};

/// Returns the references of all phases that are run. A fraction of 0 needs no reference.
std::vector<ControlReference> control_references(const Scenario& scenario);

/// Turns off consensus control in a phase, or in the whole run if the scenario has no phases.
void turn_off_control(Scenario& scenario, std::size_t phase);

/// Returns the relevant keys in which `reference` differs from `scenario`, with the reference's
/// value first. `phase` must exist in `scenario`. If the reference lacks it, the only difference
/// returned is the "number of phases".
std::vector<Difference> differences_up_to(std::size_t phase, const Scenario& reference,
                                          const Scenario& scenario);

/// Returns the reasons why `reference` can't be the reference run for `phase`: differing keys, as
/// in "its seed is 2, not 1" (only the first few), or that it ends before the phase. Doesn't check
/// whether the reference's own control affects the phase.
std::vector<std::string> misfits(std::size_t phase, const Scenario& reference,
                                 const Scenario& scenario);

// Pilot runs: reference runs that are generated automatically to measure Ξ_max
// (`reference = "pilot"`).
//
//   for (const Pilot& pilot : pilots(scenario, "ring.h5"))    // ring.pilot-0.h5, …
//     run(pilot.scenario, pilot.output);
//
// The pilot of phase k is the scenario under another name, with control turned off in phase k and
// ending after that phase. Earlier phases are unchanged and use the targets from their own pilots,
// so pilots must run in phase order.
//
// A pilot is equivalent to a manually prepared reference run: the targets and all results are
// bitwise identical.

struct Pilot {
  ControlReference reference;  ///< the reference that it provides; the pilot ends with that phase
  Scenario scenario;
  std::filesystem::path output;
};

/// Returns the path of a pilot's result: `dir/ring.h5` -> `dir/ring.pilot-0.h5`. Only the extension
/// `.h5` is stripped: `dir/ring-0.5` -> `dir/ring-0.5.pilot-0.h5`. A pilot shares the earlier
/// pilots of its main run: `ring.pilot-1.h5` -> `ring.pilot-0.h5`.
std::filesystem::path pilot_path(const std::filesystem::path& output, std::size_t phase);
/// Returns whether the file name has the form of a pilot's result.
bool is_pilot_path(const std::filesystem::path& file);
/// Returns whether the pilot's main run has a result file. Requires is_pilot_path(pilot).
bool has_run(const std::filesystem::path& pilot);
/// Returns the result file from which the run with this `output` reads its target.
std::filesystem::path file_of(const ControlReference& reference,
                              const std::filesystem::path& output);
/// Returns the advice that an error message gives about a conflicting pilot file.
std::string advice_to_remove(const std::filesystem::path& pilot);

/// Returns the scenario's pilots in phase order; empty if it needs none.
std::vector<Pilot> pilots(const Scenario& scenario, const std::filesystem::path& output);

}  // namespace consim::scenarios
