// What TCP costs a library that sends over it: headers, a send buffer and slow start.
//
// Headers leave 1448 of the 1514 bytes of an Ethernet frame for data, and the send buffer limits a
// connection to kTcpWindow bytes per round trip. Both are part of a Cluster's rates.
//
// Slow start depends on the past, so each directed connection has a congestion window w, which is
// at first w₀ = 10 · 1448 bytes. It doubles in each round trip T until it fills the path, whose
// rate is R. A burst of m bytes therefore stalls for
//
//   k·T − w·(2^k − 1)/R,     k = max(0, ⌈min(log₂(R·T/w), log₂(m/w + 1) − 1)⌉),
//
// and is then an ordinary transfer. Connections that share a port fill it together, so R is the
// connection's share when it starts. The burst then adds its size to w, up to about 2m and up to
// 1.5·R·T. While the connection is idle, Linux halves w for each timeout of T + 200 ms, down to w₀.
//
//   TcpConnections tcp(cluster);
//   const Duration stall = tcp.send(tcp.between(0, 1, step), arrival_of_first_byte, burst);
//   tcp.end(tcp.between(0, 1, step), arrival_of_last_byte);
//
// Source: RFC 5681, RFC 6928, and tcp_cwnd_restart in Linux. The factor 1.5 and kTcpWindow are
// fitted (docs/validation.md). Packet loss in full queues isn't modeled. Complexity:
// O(log c) per burst and O(c) per new connection, where the sender has c warm ones, and 88 bytes
// per node with up to two connections.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/cluster.h"

namespace consim::sim {

inline constexpr double kTcpPayload = 1448.0 / 1514;  ///< share of a line rate that is data
/// Bytes per round trip that Linux's default send buffer of 4 MiB allows.
inline constexpr base::Bytes kTcpWindow{3'100'000};

class TcpConnections {
 public:
  /// A connection. Its ends are nodes, or Cluster::nodes for the server.
  struct Id {
    base::NodeId from = 0, to = 0;
    std::uint32_t clients = 0;  ///< tells apart the connections of `from`
  };

  /// Keeps a reference to the cluster. Without Cluster::slow_start, `any` is false, and no
  /// burst may be sent.
  explicit TcpConnections(const Cluster& cluster)
      : cluster_(cluster),
        hosts_(cluster.slow_start == SlowStart::kNever
                   ? 0
                   : static_cast<std::size_t>(cluster.nodes) + 1) {}

  bool any() const { return !hosts_.empty(); }
  /// Returns the connection between the clients that two nodes run in this step.
  Id between(base::NodeId from, base::NodeId to, std::int64_t step) const {
    if (!cluster_.client) return {from, to, static_cast<std::uint32_t>(to)};
    return {from, to, client(to, step) + client(from, step) * 0x9e3779b1u};
  }
  /// Starts a burst whose first byte would arrive at `head`, and returns how long it stalls.
  [[gnu::always_inline]] base::Duration send(const Id& id, base::Time head, const Burst& burst) {
    Connection* found = find(id);
    Connection& one = found != nullptr ? *found : open(id, head, burst);
    if (one.in_flight++ == 0) {
      ++at(id.from).sending, ++at(id.to).receiving;
      if (head - one.time > kTimeoutMargin / 2) cool(one, head - one.time, burst);
      one.time = head;
    }
    if (one.window < 2 * static_cast<double>(burst.size.count) - kSegment &&
        one.window < kCeiling * burst.bytes_per_round_trip())
      grow(one, id, head, burst);
    return std::max(one.time, head) - head;
  }
  /// Sends the stream of a collective among `nodes`, which would last for `time`, and returns the
  /// delay by slow start, if any. A server's average uses both directions, one after the other.
  std::optional<Delay> send(const Stream& stream, std::span<const base::NodeId> nodes,
                            std::int64_t step, base::Interval time);
  /// Returns the rate of a burst in flight, which shares its ports equally with other connections.
  base::Bandwidth share(const Id& id, const Burst& burst) {
    return {std::min({burst.rate.bytes_per_second,
                      burst.upload.bytes_per_second / std::max(1u, at(id.from).sending),
                      burst.download.bytes_per_second / std::max(1u, at(id.to).receiving)})};
  }
  /// Reports that the last byte of a burst arrives at `time`. Ignores an unknown connection.
  void end(const Id& id, base::Time time) {
    Connection* found = find(id);
    if (found == nullptr || found->in_flight == 0) return;
    if (--found->in_flight > 0) return;
    --at(id.from).sending, --at(id.to).receiving;
    found->time = time;
  }
  [[gnu::always_inline]] void prefetch(base::NodeId node) const {
    const auto* host = reinterpret_cast<const char*>(hosts_.data() + node);
    __builtin_prefetch(host);
    __builtin_prefetch(host + sizeof(Host) - 1);
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(hosts_);
  }

 private:
  static constexpr double kSegment = 1448, kInitialWindow = 10 * kSegment, kCeiling = 1.5;
  static constexpr base::Duration kTimeoutMargin{200'000'000};

  struct Connection {  // no padding, since it is saved as bytes
    std::uint32_t clients = 0, in_flight = 0;
    double window = kInitialWindow;
    base::Time time = {};  ///< the end of its stall, or of its last burst if none is in flight
    void check_loaded() const {
      base::require_loaded(window >= kInitialWindow && window < 1e300 && time >= base::kStart &&
                               time <= base::kEndOfTime + 3 * base::kMaxModeledDuration,
                           "invalid TCP connection");
    }
  };
  /// Large runs can't afford a cache miss for each message, so two connections aren't on the heap.
  struct Host {
    std::uint32_t sending = 0, receiving = 0;  ///< numbers of connections with bursts in flight
    std::uint32_t count = 0;                   ///< of its outgoing connections, up to two
    std::array<Connection, 2> first = {};
    std::vector<Connection> more = {};  ///< by `clients`
    template <class Archive>
    void persist(Archive& archive) {
      archive(sending, receiving, count, first[0], first[1], more);
      base::require_loaded(count <= first.size(), "invalid TCP connection");
    }
  };

  Host& at(base::NodeId node) { return hosts_[static_cast<std::size_t>(node)]; }
  std::uint32_t client(base::NodeId node, std::int64_t step) const {
    return static_cast<std::uint32_t>(node == cluster_.nodes ? -1 : cluster_.client(node, step));
  }
  /// The server's connections are kept by its clients, so that each list stays short.
  Host& owner(const Id& id) { return at(id.from == cluster_.nodes ? id.to : id.from); }
  Connection* find(const Id& id) {
    Host& host = owner(id);
    const std::uint32_t place = host.first[0].clients == id.clients ? 0 : 1;
    if (place < host.count && host.first[place].clients == id.clients) return &host.first[place];
    const auto found = std::ranges::lower_bound(host.more, id.clients, {}, &Connection::clients);
    return found != host.more.end() && found->clients == id.clients ? &*found : nullptr;
  }
  Connection& open(const Id& id, base::Time now, const Burst& burst);
  void cool(Connection& one, base::Duration idle, const Burst& burst) const;
  void grow(Connection& one, const Id& id, base::Time head, const Burst& burst);

  const Cluster& cluster_;
  std::vector<Host> hosts_;
};

/// Returns the delay by slow start of a stream among all nodes, whose connection has been idle for
/// this long after a busy time. Without `idle`, the connection is new.
base::Duration slow_start_of(const Cluster& cluster, const Stream& stream,
                             std::optional<base::Duration> idle = {});

}  // namespace consim::sim
