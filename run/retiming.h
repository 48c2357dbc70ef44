// Times a finished run again, without its data, its model or any training, on a cluster from which
// one cause of delay has been removed.
//
//   Retiming run(read_result("ring.h5"));
//   run.time(run.cluster()) - run.time(*without(run.cluster(), {Cause::kLatency, 7}));
//
// The step times and message sizes are those that the result has recorded. Consensus control
// repeats the recorded rounds, and a run that stopped early stops after the same step. The
// scenario's graph and fabric files are read again.
//
// Errors: InputError for a launched script or a custom algorithm, whose timing depends on their
// code, and if the scenario can no longer be read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "run/assemble.h"
#include "sim/cluster/delays.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Returns when each logical step ends without training, for at most `steps` steps. If these are
/// all of the algorithm's steps, the last entry is the end of the run instead.
std::vector<base::Time> step_ends(const sim::Cluster& cluster, sim::Algorithm& algorithm,
                                  const sim::MessageSizes& sizes, std::int64_t steps);

/// A cause of delay on one node (compute, outage), on one link (latency, transfer), or everywhere.
struct Remedy {
  static constexpr int kEverywhere = -1;
  sim::Cause cause = sim::Cause::kCompute;
  int place = kEverywhere;
  bool operator==(const Remedy&) const = default;
};

/// Returns the cluster without the cause, or nothing if it can't be removed by itself. One node
/// becomes as fast as the fastest, a latency becomes 0, and a bandwidth a million times higher.
std::optional<sim::Cluster> without(sim::Cluster cluster, const Remedy& remedy);

class Retiming {
 public:
  /// Requires a result with a critical path.
  explicit Retiming(const results::ResultFile& file);

  const sim::Cluster& cluster() const { return parts_.machine.cluster; }
  /// Returns caveats, such as that rounds are taken from the result.
  const std::vector<std::string>& notes() const { return notes_; }
  base::Duration time(const sim::Cluster& cluster) const;

 private:
  void repeat_rounds(const results::ResultFile& file);

  Assembly parts_;
  std::vector<std::int64_t> variable_bytes_;
  std::int64_t steps_;
  std::vector<std::string> notes_;
};

}  // namespace consim::run
