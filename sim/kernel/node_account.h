// Per-node accounting of simulated time and of bytes sent and received.
//
// At any time a node is computing, communicating or idle. It is communicating if it is not
// computing and a collective, or a message to or from it, is in flight. Time spent offline
// (sim/cluster/nodes/disturbances.h) during a step counts as idle. A message to an offline node
// stays in flight until the node is back.
//
// The start time of a communication period is subtracted from the running total and its end time is
// added, so the total is updated only when the activity changes.
//
//   account.begin_traffic(now);  account.begin_compute(now);  account.end_compute(later);
//   account.totals(later);        // compute = later − now, communication and idle 0 since now
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time.h"
#include "sim/kernel/event.h"

namespace consim::sim {

/// Compute, communication and idle time add up to the time simulated so far.
struct NodeTotals {
  base::Duration compute{};
  base::Duration communication{};  ///< not computing, with a message to or from the node in flight
  base::Duration idle{};
  std::int64_t bytes_sent = 0;
  std::int64_t bytes_received = 0;
  std::uint32_t steps = 0;
};

struct alignas(64) NodeAccount {  // one cache line
  base::Duration compute{};       ///< total over the finished steps
  base::Duration communication{};
  base::Time step_began{};
  base::Duration interrupted{};  ///< time spent offline in the current step
  std::int64_t bytes_sent = 0;
  std::int64_t bytes_received = 0;
  std::uint32_t steps = 0;
  std::uint32_t sequence = 0;   ///< number of events caused by this node, modulo 2^32
  std::uint32_t under_way = 0;  ///< messages and collectives in flight
  std::uint32_t computing = 0;  ///< 0 or 1

  void begin_compute(base::Time now, base::Duration away = {}) {
    if (under_way > 0) communication += now - base::kStart;
    step_began = now;
    interrupted = away;
    computing = 1;
  }
  void end_compute(base::Time now) {
    compute += computed(now);
    computing = 0;
    if (under_way > 0) communication -= now - base::kStart;
  }
  void begin_traffic(base::Time now) {
    if (under_way++ == 0 && !computing) communication -= now - base::kStart;
  }
  void end_traffic(base::Time now) {
    if (--under_way == 0 && !computing) communication += now - base::kStart;
  }
  NodeTotals totals(base::Time now) const {
    const base::Duration elapsed = now - base::kStart;
    NodeTotals sum{compute, communication, {}, bytes_sent, bytes_received, steps};
    if (computing)
      sum.compute += computed(now);
    else if (under_way > 0)
      sum.communication += elapsed;
    sum.idle = elapsed - sum.compute - sum.communication;
    return sum;
  }
  /// Returns the compute time so far in the current step. While the step is running, its offline
  /// time is assumed to come first.
  base::Duration computed(base::Time now) const {
    return std::max(base::Duration{}, now - step_began - interrupted);
  }
};

// Observes the activity of each node, to record a trace of the run.
//
// The engine reports local steps and collectives when they begin. It reports each message twice:
// when it is sent and when it arrives.

class ActivityObserver {
 public:
  virtual ~ActivityObserver() = default;

  virtual void computes(NodeId node, std::uint32_t step, base::Interval time) = 0;
  /// A message in flight is identified by its source and sequence number.
  virtual void sends(const Event& message, base::Time begin) = 0;
  virtual void receives(const Event& message) = 0;
  /// Reports one node's participation in a collective.
  virtual void joins(const Event& end, base::Interval time, base::Bytes sent) = 0;
};

}  // namespace consim::sim
