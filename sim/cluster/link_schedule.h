// Lets concurrent collectives share the network.
//
// A collective's own cost assumes an idle network (group_cost.h). It also occupies each link for
// bytes / bandwidth, and a link serves its collectives in the order in which they start. So a
// collective that runs alone is never delayed, and concurrent ones overlap only their latencies.
//
// LinkSchedule does this across groups. Collectives that are reserved together get the same end on
// a common link, as with fair sharing. So eight groups that each all-reduce one shard through a
// server's port take as long as one all-reduce of it all. A collective gets at least an equal share
// of a link, so a small one doesn't wait for a large one.
//
//   LinkSchedule links(cluster);
//   const LinkLoads loads = links.loads(subcluster(cluster, members), cost);
//   links.reserve(loads, start);
//   const Time end = std::max(start + cost.duration, links.end_of(loads, start));
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "sim/cluster/group_cost.h"

namespace consim::sim {

/// The time for which a collective occupies each channel (see Route). Without a fabric, these are
/// the two directions of each node's port.
using LinkLoads = std::map<int, base::Duration>;

class LinkSchedule {
 public:
  explicit LinkSchedule(const Cluster& cluster);

  /// Returns no loads with Sharing::kNone.
  LinkLoads loads(const Cluster& group, const GroupCost& cost);
  void reserve(const LinkLoads& loads, base::Time start);
  /// Returns when the channels have carried these loads, which must have been reserved.
  base::Time end_of(const LinkLoads& loads, base::Time start) const;

 private:
  struct Channel {
    base::Time free_at = base::kStart;
    std::vector<base::Time> ends = {};  ///< of the loads that it carries
    base::Time end_of(base::Duration load, base::Time start) const {
      return std::min(free_at, start + times(std::ssize(ends), load));
    }
  };

  std::optional<Routes> routes_;
  std::vector<Channel> channels_;
};

/// The collectives of one group, which start in order. A group of gloo has two threads, so two are
/// in flight and share its connections. Otherwise each waits for the previous one.
/// Source: ProcessGroupGloo.hpp in PyTorch.
class CollectiveQueue {
 public:
  explicit CollectiveQueue(AllReduce library = AllReduce::kRing)
      : has_two_threads_(library == AllReduce::kGloo) {}

  /// Returns when a collective starts that is ready at this time.
  base::Time start(base::Time ready) const {
    return std::max(ready, has_two_threads_ ? earlier_end_ : end_);
  }
  /// Returns the end of a collective that takes `alone`, and fills the connections for `busy`.
  base::Time add(base::Time start, base::Duration alone, base::Duration busy) {
    sent_ = std::min(std::max(sent_, start) + std::min(busy, alone), base::kEndOfTime);
    const base::Time end = std::max(std::min(start + alone, base::kEndOfTime), sent_);
    earlier_end_ = std::min(end_, end);
    end_ = std::max(end_, end);
    return end;
  }
  /// Makes the queue last at least until this time.
  void lasts_until(base::Time time) { end_ = std::max(end_, time); }
  /// Returns when all have ended.
  base::Time end() const { return end_; }

 private:
  bool has_two_threads_;
  base::Time earlier_end_ = base::kStart, end_ = base::kStart, sent_ = base::kStart;
};

}  // namespace consim::sim
