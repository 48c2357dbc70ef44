// Times a finished run again, without its data, its model or any training, on a changed cluster.
//
//   Retiming run(read_result("ring.h5"));
//   run.with({}).time - run.with({"cluster.network.latency=1ms"}).time;
//
// The times of steps and batches and the message sizes are those that the result has recorded.
// Consensus control repeats the recorded rounds, and a run that stopped early stops after the same
// step. The scenario's graph and fabric files are read again.
//
// Errors: InputError for a launched script or a custom algorithm, whose timing depends on their
// code, unless the caller has that algorithm, and if the scenario can no longer be read.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "run/assembly/assemble.h"
#include "run/assembly/dry_run.h"
#include "sim/algorithms/any_rule.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Returns the scenario's cluster with the step times and the message size that its result has
/// recorded. Throws InputError if these are missing.
sim::Cluster recorded_cluster(scenarios::Scenario scenario, const results::ResultFile& file);

/// Returns whether the scenario's timing depends on a script or on a custom algorithm.
bool needs_own_code(const scenarios::Scenario& scenario);

class Retiming {
 public:
  /// Requires a result with a critical path. `code` is the rule that the run's caller has passed
  /// (sim::GivenRule), or null.
  explicit Retiming(const results::ResultFile& file,
                    const std::shared_ptr<const sim::AnyRule>& code = nullptr);

  const scenarios::Scenario& scenario() const { return scenario_; }
  const Assembly& parts() const { return parts_; }
  const std::vector<PhaseParts>& phases() const { return parts_.phases; }
  const sim::Cluster& cluster() const { return parts_.machine.cluster; }
  /// Returns caveats, such as that rounds are taken from the result.
  const std::vector<std::string>& notes() const { return notes_; }
  /// Runs on the cluster of the scenario with these overrides, each `key=value`. They may change
  /// the network, the outages, the jitter, the step time and the stragglers. If step times remain
  /// modeled, other stragglers require one device for all nodes, and a node that wasn't a
  /// straggler.
  Retimed with(const std::vector<std::string>& overrides) const;

 private:
  void repeat_rounds(const results::ResultFile& file);

  std::string file_, text_;
  scenarios::Scenario scenario_;
  Assembly parts_;
  std::vector<std::int64_t> variable_bytes_;
  std::int64_t steps_;
  std::vector<std::string> notes_;
};

}  // namespace consim::run
