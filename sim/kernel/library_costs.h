// What a communication library and TCP add to a message's time on the network.
//
//   NCCL   needs time to start, and has a rate for each channel (sim/cluster/nccl_sends.h)
//   gloo   sends only when it has the receiver's notice, α after the receive was posted
//   TCP    stalls in slow start (sim/cluster/tcp.h), and moves one window per round trip
//
// Rates that are below the network's become limits of the connection (connections.h).
//
//   LibraryCosts library(cluster, tcp);
//   library.posts_receive(message.target, now);
//   const auto [start, stall] = library.send(message, path, {.ready = now, .by = library.own()});
//   if (!library.delays(arrived)) library.has_arrived(arrived);
#pragma once

#include <algorithm>
#include <optional>
#include <tuple>
#include <vector>

#include "sim/cluster/nccl_sends.h"
#include "sim/cluster/network_cost.h"
#include "sim/kernel/connections.h"
#include "sim/kernel/network_model.h"

namespace consim::sim {

class LibraryCosts {
 public:
  struct Call {
    base::Time ready = {};
    SendLibrary by = {};
    bool is_bucket = false;
  };
  /// The delays before a message enters the network.
  struct Start {
    base::Duration start = {}, stall = {};
  };

  /// Keeps references to both.
  LibraryCosts(const Cluster& cluster, TcpConnections& tcp)
      : cluster_(cluster),
        tcp_(tcp),
        own_{sends_with_nccl(cluster) ? cluster.nodes : 0,
             cluster.all_reduce == AllReduce::kGloo && !cluster.fabric.is_store},
        posted_(own_.is_gloo || cluster.all_reduce == AllReduce::kBackend
                    ? static_cast<std::size_t>(cluster.nodes)
                    : 0) {}

  /// Returns the library that the cluster names.
  SendLibrary own() const { return own_; }
  /// Returns the library of a message whose caller names one.
  SendLibrary instead_of(SendLibrary callers) const {
    return callers.nccl_ranks > 0 || cluster_.all_reduce == AllReduce::kBackend ? callers : own_;
  }
  /// Sets the time at which the node's notices leave for the next messages to it.
  void posts_receive(NodeId node, base::Time time) {
    if (!posted_.empty()) posted_[static_cast<std::size_t>(node)] = time;
  }
  /// Returns NCCL's start time, and the rate of the message on an otherwise idle network.
  [[gnu::always_inline]] SendCost cost(const Event& message, const NetworkModel::Path& path,
                                       SendLibrary by) {
    SendCost cost{.rate = path.rate};
    if (path.route == nullptr && cluster_.link.window.count > 0)
      cost.rate = std::min(cost.rate, window(path.latency));
    if (by.nccl_ranks == 0) {
      if (path.route != nullptr && path.route->crosses_port)  // one port (fabric_of_sends)
        cost.rate = std::min(cost.rate, cluster_.fabric.limit);
      return cost;
    }
    const auto& [size, ranks, nccl] = last_send_;
    if (path.route != nullptr || size != message.size() || ranks != by.nccl_ranks)
      last_send_ = {message.size(), by.nccl_ranks,
                    nccl_send_cost(cluster_, path.route, message.size(), by.nccl_ranks)};
    return {nccl.start, std::min(cost.rate, nccl.rate)};
  }
  [[gnu::always_inline]] Start send(const Event& message, const NetworkModel::Path& path,
                                    const Call& call) {
    const auto [start, rate] = cost(message, path, call.by);
    const bool awaits_notice = call.by.is_gloo && message.is_matched;
    Start delays{start};
    if (awaits_notice)
      delays.start = std::max(
          posted_[static_cast<std::size_t>(message.target)] + path.latency - call.ready, {});
    if (is_over_tcp(path))
      // gloo announces a send at once, which ends the connection's idleness.
      delays.stall = tcp_.send(connection_of(message), call.ready + path.latency,
                               burst_of(message, path, rate));
    if (call.is_bucket || rate < path.rate) [[unlikely]] {
      // The notice of a bucket follows the previous one.
      const base::Duration own = awaits_notice && call.is_bucket ? path.latency : delays.start;
      connections_.add(message,
                       {call.ready + delays.start + delays.stall - own, own + path.latency, rate,
                        call.is_bucket, rate < path.rate ? Cause::kTransfer : Cause::kQueueing});
    }
    return delays;
  }
  /// Returns how long gloo transmits until the rest of the message fits into the socket's buffer,
  /// which ends its send. Linux sizes that for two round trips. Returns nothing without TCP.
  std::optional<base::Duration> time_to_buffer(const Event& message, const NetworkModel::Path& path,
                                               SendLibrary by) {
    if (!by.is_gloo || !is_over_tcp(path)) return {};
    const base::Bandwidth rate =
        tcp_.share(connection_of(message), burst_of(message, path, cost(message, path, by).rate));
    return std::max(base::transfer_time(message.size(), rate) - 4 * path.latency, {});
  }
  /// Returns when a message arrives that the network has delivered, if its connection is slower.
  std::optional<Connections::Limit> delays(const Event& message) {
    return connections_.any() ? connections_.delays(message) : std::nullopt;
  }
  void has_arrived(const Event& message) {
    if (tcp_.any()) tcp_.end(connection_of(message), message.time);
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive(connections_);
  }
  /// A checkpoint stores these apart from the rest, since they are younger.
  template <class Archive>
  void persist_notices(Archive& archive) {
    const std::size_t nodes = posted_.size();
    archive.since(18, posted_);
    const auto is_time = [](base::Time one) {
      return one >= base::kStart && one < base::kEndOfTime;
    };
    base::require_loaded(posted_.size() == nodes && std::ranges::all_of(posted_, is_time),
                         "invalid times of receives");
  }

 private:
  static Burst burst_of(const Event& message, const NetworkModel::Path& path,
                        base::Bandwidth rate) {
    return {message.size(), rate, 2 * path.latency, 1, path.upload, path.download};
  }
  bool is_over_tcp(const NetworkModel::Path& path) const {
    return tcp_.any() && (path.route == nullptr || path.route->crosses_port);
  }
  TcpConnections::Id connection_of(const Event& message) const {
    return tcp_.between(message.source, message.target, message.tag.step);
  }
  base::Bandwidth window(base::Duration latency) {
    if (latency != last_window_.first)
      last_window_ = {latency, window_rate(cluster_.link.window, latency)};
    return last_window_.second;
  }

  const Cluster& cluster_;
  TcpConnections& tcp_;
  SendLibrary own_;
  std::vector<base::Time> posted_;  ///< by node; empty unless gloo may send
  Connections connections_;
  // Without a fabric, most messages have the same costs.
  std::tuple<base::Bytes, int, SendCost> last_send_ = {};
  std::pair<base::Duration, base::Bandwidth> last_window_{-1, {}};
};

}  // namespace consim::sim
