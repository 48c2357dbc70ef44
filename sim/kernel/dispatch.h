// The work of a sender before its message enters the network. It spends the overhead o, serializes
// the m bytes at the rate LinkModel::host_bandwidth and, with a StoreFabric, uploads them. A node
// does this for one message at a time, while it computes and while its earlier messages are under
// way:
//
//   ready = max(now, when its previous message was ready) + o + m/H + m/U
//
// A store gets only one upload of a message that has several receivers (Send::repeats).
//
//   if (Dispatch::is_needed(cluster)) Time ready = dispatch.ready({0, 1, size}, now, false);
#pragma once

#include <algorithm>
#include <vector>

#include "sim/cluster/idle_network.h"

namespace consim::sim {

class Dispatch {
 public:
  static bool is_needed(const Cluster& cluster) {
    return cluster.link.overhead.count() > 0 || cluster.link.host_bandwidth ||
           cluster.fabric.is_store;
  }

  /// Keeps a reference to the cluster.
  explicit Dispatch(const Cluster& cluster)
      : fabric_(cluster.fabric),
        overhead_(cluster.link.overhead),
        network_(cluster),
        free_at_(static_cast<std::size_t>(cluster.nodes), base::kStart) {}

  /// Returns the time for which the message occupies its sender.
  base::Duration work(const Transfer& message) {
    const base::Duration on_host = overhead_ + network_.host_time(message);
    if (!fabric_.is_store) return on_host;
    const Route& upload = *network_.route({message.from, message.from});
    return on_host + base::transfer_time(message.size, rate_of(fabric_, upload));
  }
  /// Returns the part of a wait for the sender that is due to bytes and not to overheads.
  base::Duration per_byte(const Transfer& message, base::Duration wait) {
    if (overhead_.count() == 0) return wait;
    const double overheads = base::seconds(overhead_) / base::seconds(work(message));
    return wait - std::min(wait, scaled(wait, overheads));
  }
  base::Time ready(const Transfer& message, base::Time now, bool repeats) {
    base::Time& free = free_at_[static_cast<std::size_t>(message.from)];
    if (repeats && fabric_.is_store) return std::max(now, free);
    const base::Duration time = work(message);
    if (time.count() == 0) return now;
    return free = std::min(std::max(now, free) + time, base::kEndOfTime);
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(free_at_);
    for (const base::Time free : free_at_)
      base::require_loaded(free >= base::kStart && free <= base::kEndOfTime,
                           "invalid time of a sender");
  }

 private:
  const Fabric& fabric_;
  base::Duration overhead_;
  IdleNetwork network_;
  std::vector<base::Time> free_at_;  ///< by node
};

}  // namespace consim::sim
