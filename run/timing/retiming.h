// Times a finished run again, without its data, its model or any training, on a cluster from which
// one cause of delay has been removed.
//
//   Retiming run(read_result("ring.h5"));
//   run.time(run.cluster()) - run.time(*without(run.cluster(), {Remedy::kLatency, 7}));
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

#include "run/assembly/assemble.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Returns when each logical step ends without training, for at most `steps` steps. If these are
/// all of the algorithm's steps, the last entry is the end of the run instead.
std::vector<base::Time> step_ends(const sim::Cluster& cluster, sim::Algorithm& algorithm,
                                  const sim::MessageSizes& sizes, std::int64_t steps);

/// Returns the scenario's cluster with the step times and the message size that its result has
/// recorded. Throws InputError if these are missing.
sim::Cluster recorded_cluster(scenarios::Scenario scenario, const results::ResultFile& file);

/// Something to remove from a cluster, and where.
struct Remedy {
  enum Kind : std::uint8_t {
    kCompute,
    kStraggling,  ///< nodes become as fast as the fastest
    kJitter,
    kLatency,
    kBandwidthLimit,  ///< bandwidths become a million times higher
    kLoss,
    kOutages
  };
  static constexpr int kEverywhere = -1, kBetweenSwitches = -2;

  Kind kind = kCompute;
  /// A node for kStraggling and kOutages, and a link for kLatency and kBandwidthLimit.
  int place = kEverywhere;
  bool operator==(const Remedy&) const = default;
};

/// Returns the changed cluster, or nothing if it has no such thing that can be removed by itself.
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
