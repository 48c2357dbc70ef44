// The scenario schema, with one function per table. To add a key, add a member to the struct in
// scenario.h and an entry to the table's function.
#pragma once

#include <cstdint>

#include "base/description/format.h"
#include "base/description/overrides.h"
#include "base/description/report.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/load.h"

namespace consim::scenarios {

inline constexpr std::int64_t kMaxEpochs = 1'000'000'000;

description::Format<ClusterConfig> cluster_format();
description::Format<WorkloadConfig> workload_format();
description::Format<OptimizerConfig> optimizer_format();
description::Format<AlgorithmConfig> algorithm_format();
description::Format<std::vector<Phase>> phases_format();
description::Format<RunConfig> run_format();
/// Adds the table [params], which is written only if it has entries.
description::Format<Scenario> with_params(const description::Format<Scenario>& others);
/// Extends the format of scenarios to those with [script], which have only some of the other keys.
description::Format<Scenario> with_scripts(const description::Format<Scenario>& training);
const description::Format<Scenario>& scenario_format();

// Resolution of keys that depend on others: epochs or steps, a link profile or explicit latency and
// bandwidth, the end of the last phase, and the contents of profile files.

/// Replaces the paths of profile files with their contents. The files must have been validated.
void resolve_profiles(ClusterConfig& cluster);

/// Resolves mutually exclusive keys: `epochs` or `steps`, `link` or `latency` and `bandwidth`,
/// `until` or `until_epoch`. An override of one alternative replaces the other one in the file. By
/// default, the last phase ends with the run.
void resolve_alternatives(Scenario& scenario, const description::Value& root);

// Conversion of a parsed document, with all overrides applied, to a Scenario.

/// Throws one InputError with the problems already in `report` and those found here.
Scenario read_scenario(const description::Value& root, const Origin& origin,
                       description::Report& report);
/// Returns a note for each key that has no effect because others replace it.
std::vector<std::string> notes_on_document(const description::Value& root);

}  // namespace consim::scenarios
