// The interface between the engine and the simulated network. A model decides when a message
// arrives; the engine knows nothing else about links.
//
//   model          messages share                          see
//   separate       nothing                                 sim/cluster/fabrics/network.h
//   ports          the ports of their two nodes            sim/cluster/fabrics/network.h
//   fair ports     the same, but all at once               message_flows.h
//   client links   the links of the nodes' clients         sim/cluster/client_speeds.h
//   fabric         the links of their routes, fairly       message_flows.h
//   store          a fabric; their senders only upload     dispatch.h
//
// Three parts combine with any of them: the sender's work (dispatch.h), TCP's connections
// (sim/cluster/tcp.h), and a server whose clients have their own speeds (server_transfers.h).
//
//   const auto network = NetworkModel::of(cluster);
//   const auto [time, is_last_byte] = network->enter(message, {.begin = now});
//   if (!is_last_byte) network->carry(message_at_that_time);
//
// A new model is a class in network_model.cpp, and a line in NetworkModel::of.
#pragma once

#include <functional>
#include <limits>
#include <memory>
#include <optional>

#include "sim/cluster/server_transfers.h"
#include "sim/cluster/tcp.h"
#include "sim/kernel/dispatch.h"
#include "sim/kernel/event_queue.h"

namespace consim::sim {

class NetworkModel {
 public:
  /// The way of a message on an otherwise idle network.
  struct Path {
    base::Duration latency = {};
    base::Bandwidth rate = {};
    /// Bandwidths of the two ports, if it shares them with other messages.
    base::Bandwidth upload{std::numeric_limits<double>::infinity()}, download = upload;
    const Route* route = nullptr;  ///< null without a fabric; valid until the next call
  };
  struct Entry {
    base::Time begin = {};
    std::int64_t copies = 1;  ///< of which all but the last are lost
    bool is_prompt = false;   ///< whether no message that is sent later can begin earlier
  };
  struct Arrival {
    base::Time time = {};
    bool is_last_byte = true;  ///< otherwise it is the first, and `carry` continues from there
  };

  /// Keeps a reference to the cluster. In an algorithm's round, only the last arrival at a node
  /// matters. A program can react to each one, so its TCP connections share their ports fairly.
  static std::unique_ptr<NetworkModel> of(const Cluster& cluster, bool for_programs = false);
  NetworkModel(const NetworkModel&) = delete;
  NetworkModel& operator=(const NetworkModel&) = delete;
  virtual ~NetworkModel() = default;

  virtual Path path(const Event& message) = 0;
  /// Lets a message enter the network.
  virtual Arrival enter(const Event& message, const Entry& entry) = 0;
  /// Takes a message whose first byte has arrived at message.time, and returns the time of its
  /// last. If that depends on later messages, it returns nothing, and `next` delivers the message.
  virtual std::optional<base::Time> carry(const Event& message) = 0;
  bool has_undelivered() const { return has_undelivered_; }
  /// Moves the messages that arrive before any other event to the queue, and returns the time of
  /// the next event. Requires has_undelivered().
  virtual base::Time next(EventQueue&, base::Time now) { return now; }
  /// Applies `change` to every undelivered message, which must keep its nodes and size.
  virtual void change_undelivered(const std::function<void(Event&)>& /*change*/) {}

  /// Whether the message leaves its sender's port without regard to the receiver's.
  bool leaves_alone(const Event& message) const { return has_own_ports_ && !message.is_matched; }
  /// Returns when the last byte leaves of such a message, whose first has just arrived.
  base::Time departure_of(const Event& message) {
    return message.time - cluster_.link.latency + ports_.transmission(message.size());
  }
  /// Whether a sender is done once it has prepared a message, which the network then stores.
  bool stores_messages() const { return stores_messages_; }

  /// Returns the senders' work, or null if they have none.
  Dispatch* dispatch() { return dispatch_.get(); }
  TcpConnections& tcp() { return tcp_; }
  /// Returns null unless clients with their own speeds average through a server.
  ServerTransfers* server() { return server_.get(); }
  /// Returns the download from that server with which the node begins this step, if any.
  const ServerTransfer* download(NodeId node, std::uint32_t step) {
    const ServerTransfer* found = server_ ? &server_->download(node, step) : nullptr;
    return found != nullptr && found->exists() ? found : nullptr;
  }

  [[gnu::always_inline]] void prefetch(NodeId node) const { ports_.prefetch(node); }

  /// A checkpoint stores the ports before the engine's state, and the rest after it. Collectives
  /// stores the server.
  Network& ports() { return ports_; }
  template <class Archive>
  void persist(Archive& archive) {
    persist_own(archive);
    if (dispatch_)
      archive.since(cluster_.link.host_bandwidth || stores_messages_ ? 0 : 16, *dispatch_);
    archive.since(18, unbooked_, tcp_);
  }

 protected:
  explicit NetworkModel(const Cluster& cluster);
  virtual void persist_own(base::Saver&) {}
  virtual void persist_own(base::Loader&) {}

  const Cluster& cluster_;
  Network ports_;
  std::uint64_t unbooked_ = 0;  ///< expected messages that have entered, but have no ports yet
  bool has_undelivered_ = false, has_own_ports_ = false, stores_messages_ = false;

 private:
  std::unique_ptr<Dispatch> dispatch_;
  TcpConnections tcp_;
  std::unique_ptr<ServerTransfers> server_;
};

/// Returns the step in which a message was sent. A model for a newly sampled client comes from a
/// client of the previous step.
inline std::uint32_t step_of_sender(const Event& message) {
  return message.tag.step - (message.kind == EventKind::kClientModel ? 1 : 0);
}

}  // namespace consim::sim
