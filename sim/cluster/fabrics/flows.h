// Models messages as flows that share the links of a fabric with max-min fairness.
//
// The rates of all flows increase together until a link is saturated in one direction. The flows on
// it keep their rate while the others continue to increase (progressive filling,
// bertsekas1992data). A flow can thus get faster only at the expense of one that is no faster.
// Rates are recomputed whenever a flow begins or ends.
//
//   Flows flows(fabric);
//   flows.begin(now, {0, 5}, size);          // bytes arrive from now on
//   Time end = flows.next_end();             // after all simultaneous flows have begun
//   for (Flows::Id id : flows.end_next()) …  // the flows that finish at that time
//
// A flow that is alone on its route takes exactly m/B. Its end time is rounded to the nearest
// nanosecond whenever its rate changes.
//
// Complexity: a change costs O(f·h·log c), where f flows of h hops each, on c links, are connected
// to it directly or indirectly through shared links. Simultaneous changes are processed together.
#pragma once

#include <cstdint>
#include <vector>

#include "base/archive.h"
#include "base/node.h"
#include "sim/cluster/fabrics/fabric.h"

namespace consim::sim {

class Flows {
 public:
  using Id = std::uint32_t;  ///< reused after the flow has ended

  /// Requires finite bandwidths.
  explicit Flows(const Fabric& fabric);

  const Route& route(HostPair hosts) { return routes_.between(hosts); }

  /// Starts a flow. `now` must not precede an earlier change.
  Id begin(base::Time now, HostPair hosts, base::Bytes size);
  bool any() const { return under_way_ > 0; }
  std::vector<Id> under_way() const;
  /// Returns the time of the last change.
  base::Time now() const { return now_; }
  /// Returns when the next flow ends, assuming that none begins earlier; at least kEndOfTime if
  /// that is beyond the clock's range. Requires any().
  base::Time next_end();
  /// Ends all flows that finish at next_end() and returns their IDs, valid until the next call.
  const std::vector<Id>& end_next();

  template <class Archive>
  void persist(Archive& archive) {
    archive(flows_, changed_, now_);
    if constexpr (Archive::kLoading) rebuild();
  }

 private:
  struct Flow {
    double left = 0;  ///< bytes remaining at time `since`
    double rate = 0;  ///< bytes/s from `since` on
    base::Time since{}, end{};
    std::int32_t from = kNoHost, to = 0;
    void check_loaded() const;
  };
  struct Hop {
    std::uint32_t channel = 0, place = 0;  ///< `place` is the index in the channel's flows
  };
  struct FlowHop {
    Id flow = 0;
    std::uint32_t hop = 0;
  };
  struct Channel {
    double capacity = 0;  ///< bytes/s
    std::vector<FlowHop> flows;
    double left = 0;         ///< unallocated capacity, during progressive filling
    std::uint32_t open = 0;  ///< number of flows without a rate yet
    std::uint64_t seen = 0;  ///< the last search that visited this channel
  };
  struct Share {
    double limit = 0;
    double rate = -1;  ///< the new rate; negative until it is assigned
    std::uint64_t seen = 0;
  };
  struct Level {  ///< the rate at which a channel saturates or a flow hits its limit
    double rate = 0;
    std::uint32_t place = 0;  ///< channel index, or number of channels + flow ID
    bool operator>(const Level& other) const {
      return rate != other.rate ? rate > other.rate : place > other.place;
    }
  };
  struct End {
    base::Time time{};
    Id flow = 0;
    bool operator>(const End& other) const {
      return time != other.time ? time > other.time : flow > other.flow;
    }
  };
  static constexpr std::int32_t kNoHost = -1;

  void enter(Id id);
  void leave(Id id);
  void settle();
  void search();
  void visit(std::uint32_t channel);
  void fill();
  void fix(Id id, double rate);
  void change_rate(Id id, double rate);
  void rebuild_ends();
  void rebuild();

  Routes routes_;
  std::vector<Channel> channels_;
  std::vector<Flow> flows_;  ///< by Id; from == kNoHost if free
  base::Time now_ = base::kStart;
  std::vector<std::uint32_t> changed_;  ///< channels whose flows changed at now_

  std::size_t under_way_ = 0;
  std::vector<Id> free_;
  std::vector<std::vector<Hop>> hops_;  ///< by Id
  std::vector<Share> shares_;           ///< by Id
  std::vector<End> ends_;  ///< a heap; an entry is stale if its flow's end time has changed
  std::uint64_t searches_ = 0;
  std::vector<std::uint32_t> found_channels_;
  std::vector<Id> found_flows_, ended_;
  std::vector<Level> levels_;
};

}  // namespace consim::sim
