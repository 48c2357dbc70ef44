// The link model, which determines when a message arrives.
//
// It is an α-β model, for m bytes, latency α and bandwidth B. The engine charges the sender's
// overhead o beforehand (sim/kernel/dispatch.h), and passes LinkModel::wire. With another link,
// deliver_directly and depart add o.
//
//   Sharing::kNone   delivered at now + α + m/B; there is no contention between messages.
//   Sharing::kNic    each node has one full-duplex port, which a message occupies for m/B in each
//                    of its two nodes. Between idle nodes it takes α + m/B.
//   Sharing::kFlows  concurrent messages share the links of a fabric (flows.h).
//
// With kNic, messages whose receivers expect them get a schedule without collisions. One exists for
// every graph, by König's theorem on edge colorings: if the busiest port has δ messages, a round
// takes α + δm/B. So the two ports serve their messages independently, each in the order of
// starting, and a message arrives when both have served it.
//
// Other messages have no common schedule. They leave one after another, and the receiver's port
// serves them in the order in which their first bytes (heads) arrive.
//
// A message that is retransmitted after loss takes the latency and m/B once per copy. Without a
// schedule, only the last copy occupies the receiver's port.
//
// m/B is rounded once, to the nearest nanosecond.
//
//   Network network({.latency = α, .bandwidth = B, .sharing = Sharing::kNic}, n);
//   Time end = network.carry({i, j}, now, size);  // kNic, with a schedule
//   Time head = network.depart(i, now, size);     // without one: the head arrives;
//   Time last = network.arrive(j, head, size);    // at that time: when the last byte arrives
//   network.deliver_directly(now, size);          // kNone
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "base/node.h"
#include "base/quantity.h"
#include "base/time.h"

namespace consim::sim {

enum class Sharing : std::uint8_t { kNone, kNic, kFlows };

/// Returns the rate at which a window of unacknowledged bytes allows sending; 0 is no limit.
inline base::Bandwidth window_rate(base::Bytes window, base::Duration latency) {
  if (window.count == 0 || latency.count() == 0) return {std::numeric_limits<double>::infinity()};
  return {static_cast<double>(window.count) / (2 * base::seconds(latency))};
}

struct LinkModel {
  base::Duration latency{};
  base::Bandwidth bandwidth{1e9};
  base::Duration overhead{};  ///< the sender's CPU time for each message, one at a time
  Sharing sharing = Sharing::kNone;
  /// Rate at which a sender serializes and copies its messages, one at a time, before they leave.
  std::optional<base::Bandwidth> host_bandwidth = {};
  base::Bytes window = {};  ///< as Fabric::window; a message that it slows down frees the ports

  /// Returns the rate of a single message.
  base::Bandwidth rate() const { return std::min(bandwidth, window_rate(window, latency)); }
  /// Returns the link without the sender's work.
  LinkModel wire() const { return {latency, bandwidth, {}, sharing}; }
  base::Duration host_time(base::Bytes size) const {
    return host_bandwidth ? base::transfer_time(size, *host_bandwidth) : base::Duration{};
  }
};

/// Returns count · duration, capped at kMaxModeledDuration. Requires count >= 1 and a duration
/// within that cap.
inline base::Duration times(std::int64_t count, base::Duration duration) {
  std::int64_t product = 0;
  if (__builtin_mul_overflow(count, duration.count(), &product)) return base::kMaxModeledDuration;
  return std::min(base::Duration{product}, base::kMaxModeledDuration);
}

class Network {
 public:
  Network(const LinkModel& link, int nodes);

  /// For kNone: returns the arrival time of a message sent now. Requires copies >= 1, as does
  /// depart.
  base::Time deliver_directly(base::Time now, base::Bytes size, std::int64_t copies = 1) {
    return now + link_.overhead + times(copies, link_.latency) + times(copies, transmission(size));
  }
  /// For kNic: occupies both ports, and returns the arrival time of the last byte. Calls must be in
  /// the order of `now`.
  base::Time carry(std::pair<base::NodeId, base::NodeId> nodes, base::Time now, base::Bytes size,
                   std::int64_t copies = 1) {
    const base::Duration busy = times(copies, transmission(size));
    return carry(nodes, now, {link_.latency, busy, busy});
  }
  /// The latency of a message, and the times for which it occupies its two ports.
  struct Passage {
    base::Duration latency, sending, receiving;
  };
  base::Time carry(std::pair<base::NodeId, base::NodeId> nodes, base::Time now,
                   const Passage& way) {
    base::Time& out = ports_[static_cast<std::size_t>(nodes.first)].egress_free;
    base::Time& in = ports_[static_cast<std::size_t>(nodes.second)].ingress_free;
    out = std::max(now, out) + way.sending;
    in = std::max(now + way.latency, in) + way.receiving;
    return std::max(out + way.latency, in);
  }
  /// For kNic: occupies the sender's port, and returns when the last copy's head reaches the
  /// receiver.
  base::Time depart(base::NodeId sender, base::Time now, base::Bytes size,
                    std::int64_t copies = 1) {
    base::Time& free = ports_[static_cast<std::size_t>(sender)].egress_free;
    free = std::max(now, free) + link_.overhead + times(copies, transmission(size));
    return free - transmission(size) + times(copies, link_.latency);
  }
  /// For kNic: occupies the receiver's port with a message whose head has just arrived, and returns
  /// the arrival time of its last byte.
  base::Time arrive(base::NodeId receiver, base::Time now, base::Bytes size) {
    base::Time& free = ports_[static_cast<std::size_t>(receiver)].ingress_free;
    free = std::max(now, free) + transmission(size);
    return free;
  }
  /// Returns m/B.
  base::Duration transmission(base::Bytes size) {
    if (size != known_size_) {
      known_size_ = size;
      known_transmission_ = base::transfer_time(size, link_.bandwidth);
    }
    return known_transmission_;
  }
  /// Prefetches a node's port into the CPU cache.
  void prefetch(base::NodeId node) const {
    __builtin_prefetch(ports_.data() + node);  // harmless without ports: a prefetch cannot fault
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(ports_);
  }

 private:
  struct Port {
    base::Time egress_free = base::kStart;
    base::Time ingress_free = base::kStart;
    void check_loaded() const {
      for (const base::Time free : {egress_free, ingress_free})
        base::require_loaded(
            free >= base::kStart && free <= base::kEndOfTime + 3 * base::kMaxModeledDuration,
            "invalid time of a network port");
    }
  };

  LinkModel link_;
  std::vector<Port> ports_;     ///< by node; empty with kNone
  base::Bytes known_size_{-1};  ///< cached, since most messages have the same size
  base::Duration known_transmission_{};
};

}  // namespace consim::sim
