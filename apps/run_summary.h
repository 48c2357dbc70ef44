// Run summaries as text and JSON, and loading of the scenario argument of `consim run`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "apps/terminal/print.h"
#include "base/errors.h"
#include "run/execute.h"
#include "run/inputs/phase_summary.h"
#include "run/with_pilots.h"
#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::apps {

// Phase summaries as text and JSON, shared by `consim run` and `consim info`.
//
//   describe(phases)
//   // phase 0            500 steps (10 epochs) of dsgd on ring:n=16, fraction_of_max 0.5 (≤ 2.5 of
//   //                    Xi_max 5): largest distance 2.5, 3.2 rounds a step, 12.3 MB sent, 0.61 s

/// Returns one line per phase, omitting unknown values. Empty for a single phase without consensus
/// control.
std::string describe(const std::vector<run::PhaseSummary>& phases);
/// Describes the step that could not reach its target distance; null if there is none.
Json to_json(const results::Unreached& unreached);
/// Returns a list of phases. Unknown values are null.
Json to_json(const std::vector<run::PhaseSummary>& phases);

/// Returns the scenario stored in a result file, or nothing if this version cannot parse it.
std::optional<scenarios::Scenario> scenario_of(const results::ResultFile& file);
/// Returns a line with the last value of each custom or logged metric.
std::string metric_lines(const results::ResultFile& file);
/// Returns the planned number of steps, or 0 if the file doesn't determine it, as with
/// run.end_after_phase.
std::int64_t steps_planned(const results::ResultFile& file, const scenarios::Scenario& scenario);
/// Describes the run in one line, without a newline: "ring-16: dsgd on ring:n=16, resnet8 (78,042
/// parameters), seed 1".
std::string run_headline(const results::ResultFile& file, const scenarios::Scenario& scenario);

/// Returns an evaluation's metrics, keyed by column name.
Json scores(const results::EvaluationRow& row);
std::string describe(const run::RunSummary& summary);
Json to_json(const run::RunSummary& summary);
Json to_json(const run::Outcome& outcome);

/// Calls run::load_any(), and prints its notes unless `quiet`.
scenarios::Scenario load_any(const std::string& file, const std::vector<std::string>& overrides,
                             bool quiet = false);

/// Adds the source location to problems that name only a scenario key.
std::vector<base::Problem> located_in_scenario(const std::vector<base::Problem>& problems,
                                               const std::string& file,
                                               const std::vector<std::string>& overrides);

}  // namespace consim::apps
