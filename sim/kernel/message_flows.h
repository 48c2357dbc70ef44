// Tracks messages in flight through a fabric: their first byte has arrived, but not their last.
//
// The arrival time of the last byte is not known in advance, because other flows may start or
// finish in the meantime. A message therefore enters the event queue only once no other event can
// precede it.
//
// Messages between the same pair of nodes are serialized, as on one TCP connection: each starts
// when the last byte of the previous one has arrived. Messages of other pairs share the links with
// it. While a lost message waits for retransmission, later ones overtake it.
//
//   MessageFlows flows(cluster, cluster.fabric);
//   flows.latency(event);                 // time to the first byte, without loss
//   flows.begin(event);                   // starts the flow at event.time
//   Time next = flows.next(queue, now);   // time of the earliest event, including arrivals
#pragma once

#include <functional>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/cluster/fabrics/flows.h"
#include "sim/kernel/event_queue.h"

namespace consim::sim {

class MessageFlows {
 public:
  /// Keeps a reference to `cluster`.
  MessageFlows(const Cluster& cluster, const Fabric& fabric)
      : cluster_(cluster), flows_(fabric), connections_(static_cast<std::size_t>(cluster.nodes)) {}

  /// Returns the message's route, which is valid until the next call.
  const Route& route(const Event& message) { return flows_.route(hosts_of(message)); }
  base::Duration latency(const Event& message) { return route(message).latency; }
  void begin(const Event& message);
  bool any() const { return flows_.any(); }
  /// Returns the time of the next event, or at least kEndOfTime if that is beyond the clock's
  /// range. Messages that arrive by then are moved to the queue. Requires any().
  base::Time next(EventQueue& queue, base::Time now);
  /// Applies `change` to every message, which must keep its nodes and size.
  void change_all(const std::function<void(Event&)>& change);

  template <class Archive>
  void persist(Archive& archive) {
    std::vector<Event> waiting;
    if constexpr (!Archive::kLoading) waiting = all_waiting();
    archive(flows_, messages_, waiting);
    if constexpr (Archive::kLoading) connect(waiting);
  }

 private:
  HostPair hosts_of(const Event& message) const {
    return {host_of(cluster_, message.source), host_of(cluster_, message.target)};
  }

  /// A connection between two nodes. It exists while a message is in flight on it.
  struct Connection {
    NodeId to = 0;
    std::vector<Event> waiting;  ///< messages queued behind the one in flight, in order
  };

  void flow(const Event& message);
  std::vector<Connection>& connections_from(const Event& message) {
    return connections_[static_cast<std::size_t>(message.source)];
  }
  void close(const Event& received);
  std::vector<Event> all_waiting() const;
  void connect(const std::vector<Event>& waiting);

  const Cluster& cluster_;
  Flows flows_;
  std::vector<Event> messages_;                       ///< by Flows::Id
  std::vector<std::vector<Connection>> connections_;  ///< by source
  std::vector<Event> following_;                      ///< scratch
};

}  // namespace consim::sim
