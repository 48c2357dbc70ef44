// Reads reference runs. A target for consensus control can be a fraction of a reference run's
// maximum consensus distance Ξ_max.
//
//   const auto runs = read_references(scenario, "a.h5");
//   if (runs[0]) target = fraction * runs[0]->max_distance;
//
// A reference is rejected if it is missing, incomplete or timing-only, has another seed, ended
// before the end of the phase, or differs in a relevant key up to that point
// (scenarios/loading/control_references.h). It is also rejected if consensus control changed its
// number of gossip rounds in this phase.
#pragma once

#include <filesystem>
#include <optional>
#include <vector>

#include "base/errors.h"
#include "scenarios/loading/control_references.h"

namespace consim::run {

struct ReferenceRun {
  std::filesystem::path file;
  double max_distance = 0;  ///< Ξ_max
  /// The target of each earlier phase, if the recorded steps have one.
  std::vector<std::optional<double>> targets = {};
};

/// Reads and validates one reference. Throws InputError at the reference's key, with one problem
/// per differing key. `output` is the main run's result path, from which pilot paths are derived.
ReferenceRun read_reference(const scenarios::Scenario& scenario,
                            const scenarios::ControlReference& reference,
                            const std::filesystem::path& output);

/// Reads all references of a scenario, indexed by phase, and reports all problems at once. Also
/// rejects a reference whose target in an earlier phase differs from what that phase's reference
/// gives now, which can happen if the latter was rerun by a build that rounds differently. Without
/// `output`, pilots and sweep arms are skipped, because they haven't been run yet.
std::vector<std::optional<ReferenceRun>> read_references(
    const scenarios::Scenario& scenario, const std::optional<std::filesystem::path>& output);

/// Returns whether the run in `file` is complete. Throws InputError if it can't serve as the
/// reference, even once complete. Doesn't support "arm:NAME" references.
bool is_complete(const scenarios::Scenario& scenario, const scenarios::ControlReference& reference,
                 const std::filesystem::path& file);

/// Throws InputError if a future run of the scenario `other` couldn't serve as the reference.
void require_fit(const scenarios::Scenario& scenario, const scenarios::ControlReference& reference,
                 const scenarios::Scenario& other);

}  // namespace consim::run
