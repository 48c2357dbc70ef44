// Each node's activity over time, reconstructed from the events of a traced run.
//
//   const Timeline timeline = timeline_of(read_result("ring.h5"));
//   for (const Activity& activity : timeline.nodes[3]) …     // in order, without gaps
//
//   compute       a local step, even if communication overlaps it
//   collective    an all-reduce or another collective operation
//   transfer      a message to or from the node is in flight
//   wait          none of the above
//   away          the node is offline; overrides all other activities
//
// The cause of a wait is the node that ends it: the sender of the arriving message or, before a
// collective, the last node to join. Complexity: O(events · log(events)).
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "sim/results/reader.h"

namespace consim::analysis {

enum class ActivityKind : std::uint8_t { kCompute, kCollective, kTransfer, kWait, kAway };

/// "compute", "collective", "transfer", "wait", "away"
const char* to_string(ActivityKind doing);

struct Activity {
  ActivityKind doing = ActivityKind::kWait;
  std::int64_t begin = 0, end = 0;        ///< ns
  std::int64_t step = 0;                  ///< set for compute and collective
  std::int64_t cause = results::kNoNode;  ///< node that ended a transfer or a wait; or none
  std::int64_t caused_at = 0;             ///< ns: when the cause sent its message or joined
  bool operator==(const Activity&) const = default;
};

struct Timeline {
  std::vector<std::vector<Activity>> nodes;  ///< per node; all extend to the run's last event
};

/// Requires that the result has events.
Timeline timeline_of(const results::ResultFile& file);

// A Gantt chart of the timeline: one bar per node over simulated time.
//
//   const Timeline timeline = timeline_of(read_result("ring.h5"));
//   std::string svg = draw(timeline, steps_of(timeline, 0, 3), Chart::kPageWidth);

struct Period {
  std::int64_t begin = 0, end = 0;  ///< ns
};

/// Returns the period from the earliest start of local step `first` to the latest end of step
/// `last`. It is empty if no node ran these steps.
Period steps_of(const Timeline& timeline, std::int64_t first, std::int64_t last);

/// Returns an SVG document `width` points wide. Requires a nonempty period.
std::string draw(const Timeline& timeline, const Period& period, double width);

// The timeline of a traced run in the Trace Event Format, which Perfetto (ui.perfetto.dev) and
// chrome://tracing open.
//
//   write_trace(read_result("ring.h5"), file);
//
// Each node has a track of its activities, with arrows from the cause of each wait to its end.
// Messages have one track per sender. Times are simulated.
//
// Requires that the result has events. Complexity: O(events · log(events)); writes about 300 bytes
// per event.

void write_trace(const results::ResultFile& file, std::ostream& out);

}  // namespace consim::analysis
