// Summarizes each phase of a run in one row, with its configuration and its results.
//
//   for (const PhaseSummary& phase : phase_summaries(scenario, read_result("ring.h5")))
//     fmt::print("{}: {} on {}, {}\n", phase.row.phase, phase.row.algorithm, phase.topology,
//                phase.row.test_accuracy);
//
// A run writes /phases when it ends. Until then, the summary is derived from the recorded steps,
// and a phase's maxima, rounds and end reflect its last recorded step.
//
// The summary includes the target consensus distance if it is constant during the phase. If the
// target is a fraction of a reference run's maximum distance, it also includes Ξ_max = target /
// fraction. Such targets are read from the recorded steps, so for a phase without recorded steps
// only the running process knows them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::run {

struct PhaseSummary {
  results::PhaseRow row;
  double epochs = 0;                  ///< duration in epochs
  std::string topology;               ///< "torus:rows=4,cols=8"
  std::string control;                ///< "target 2.5", "fraction_of_max 0.5 by theta"; empty: none
  std::optional<double> target = {};  ///< target consensus distance, if constant
  std::optional<double> reference_distance = {};  ///< Ξ_max of the reference run

  std::int64_t steps() const { return row.end - row.start; }
};

/// The target of each phase; nullopt if it is unknown or not constant.
using PhaseTargets = std::vector<std::optional<double>>;

/// Returns each phase's target from its last recorded step.
PhaseTargets recorded_targets(const std::vector<results::StepRow>& steps, std::size_t phases);

std::vector<PhaseSummary> phase_summaries(const scenarios::Scenario& scenario,
                                          const std::vector<results::PhaseRow>& rows,
                                          double steps_per_epoch, const PhaseTargets& targets);
/// Summarizes the phases of a result file in O(rows).
std::vector<PhaseSummary> phase_summaries(const scenarios::Scenario& scenario,
                                          const results::ResultFile& file);

/// Returns the maximum consensus distance over all phases, or NaN if there is none.
double largest_distance(const std::vector<PhaseSummary>& phases);

}  // namespace consim::run
