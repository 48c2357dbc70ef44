// A fabric is the physical network of a cluster: hosts, switches and the links between them.
//
// The fabric carries the messages, whereas the gossip topology determines who sends to whom. Hosts
// are the vertices 0 … hosts − 1, followed by the switches.
//
//   Fabric star{.hosts = 2, .switches = 1, .cables = {{0, 2, rate}, {1, 2, rate}}};
//
// Source for the throughput limit of a TCP window: padhye1998modeling.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/quantity.h"
#include "base/time.h"

namespace consim::sim {

/// A physical link. It is full duplex, so its two directions share nothing.
struct Cable {
  int one = 0, other = 0;  ///< the two vertices that it connects
  base::Bandwidth bandwidth{1e9};
  base::Duration latency{};
  /// Whether it is a network port; messages crossing it are subject to the fabric's limits.
  bool port = false;
  base::Bandwidth back{0};  ///< from `other` to `one`; 0 means the same as `bandwidth`
  bool operator==(const Cable&) const = default;

  base::Bandwidth rate(bool is_reversed) const {
    return is_reversed && back.bytes_per_second > 0 ? back : bandwidth;
  }
};

struct Fabric {
  int hosts = 0;
  int switches = 0;
  std::vector<Cable> cables = {};
  // The following apply once to each message that crosses a network port.
  base::Duration latency{};  ///< in addition to the latencies of its links
  /// Maximum rate of a single message.
  base::Bandwidth limit{std::numeric_limits<double>::infinity()};
  /// Maximum unacknowledged bytes in flight, like a TCP window. It limits a message's rate to
  /// window / (2 · route latency). 0 means unlimited.
  base::Bytes window{};
  /// Region of each host, or empty. With r regions, link h is the port of host h, and a message
  /// from region i to region j crosses link hosts + i · r + j between the two ports.
  std::vector<int> region_of = {};
  int regions = 0;
  /// Whether messages share the link between two regions. Otherwise it limits each by itself.
  bool regions_share = false;
  /// If above 1, each host is a server with this many GPUs, and messages go from GPU to GPU. The
  /// last hosts · gpus links then connect the GPUs to the switches inside their servers.
  int gpus = 1;
  /// Whether the hosts communicate through a store, to which link h connects host h. The route from
  /// a host to itself is then its upload, and any other route is the receiver's download.
  bool is_store = false;
  // The following only name the links (link_names.h).
  /// The vertices from this one on are spines, the switches that join all leaves or servers.
  int first_spine = std::numeric_limits<int>::max();
  std::vector<int> in_file = {};        ///< each vertex's index in its graph file, if there is one
  std::vector<std::string> names = {};  ///< of the regions or of the file's vertices, if any
  bool operator==(const Fabric&) const = default;

  int vertices() const { return hosts + switches; }
};

/// Returns the bandwidth of one direction of a link (see Route).
inline base::Bandwidth bandwidth_of(const Fabric& fabric, int channel) {
  return fabric.cables[static_cast<std::size_t>(channel / 2)].rate(channel % 2 == 1);
}

// Routing of messages through a fabric.
//
// A route has the fewest links, and among those the lowest latency. A network port counts as two
// links, so that traffic within a server stays inside it. Ties are broken at each switch by a hash
// of both hosts, as in equal-cost multipath routing (ECMP). A host forwards other hosts' messages
// only if there is no other path, as in a torus.
//
//   Routes routes(fabric);
//   for (int channel : routes.between({0, 5}).channels) …   // one direction of link channel / 2
//
// Complexity: O(vertices + links · log) for the first message to a host, O(route length) for each
// new pair of hosts, and O(1) afterwards. Memory: 8 bytes per vertex and receiving host, plus at
// most about 200 MB of cached routes. Hosts whose only link leads to the same switch count as one.

struct HostPair {
  int from = 0, to = 0;
  bool operator==(const HostPair&) const = default;
};

struct Route {
  std::vector<int> channels;  ///< 2k: link k from `one` to `other`; 2k + 1: the reverse
  base::Duration latency{};
  /// Maximum rate of a message, in bytes/s.
  double limit = std::numeric_limits<double>::infinity();
  bool crosses_port = false;  ///< false within a server
};

/// Returns the rate of a message that is alone on the route; infinite within a host.
base::Bandwidth rate_of(const Fabric& fabric, const Route& route);

class Routes {
 public:
  /// Requires that all links connect vertices of the fabric.
  explicit Routes(Fabric fabric);
  Routes(Routes&&) noexcept;
  ~Routes();
  const Fabric& fabric() const { return fabric_; }

  /// Returns the route between two connected hosts, which is empty from a host to itself. The
  /// reference is valid until the next call.
  const Route& between(HostPair hosts);
  bool are_joined(HostPair hosts);

 private:
  using Cost = std::int64_t;
  struct Channel {
    int to = 0;
    int number = 0;
  };
  struct Search;  ///< shortest-path search toward a host

  const std::vector<Cost>& costs_to(int vertex);
  const Cable& cable_of(const Channel& channel) const {
    return fabric_.cables[static_cast<std::size_t>(channel.number / 2)];
  }
  Cost cost_of(const Channel& channel) const;
  Route within_server(HostPair gpus) const;
  Route through_store(HostPair hosts) const;
  Route walk(HostPair hosts);
  Route across_regions(HostPair hosts) const;
  void apply_port_limits(Route& route) const;

  Fabric fabric_;
  std::vector<std::vector<Channel>> channels_;  ///< outgoing channels, by vertex
  std::unique_ptr<const Search> search_;
  std::vector<std::vector<Cost>> costs_;  ///< by target, then by vertex; empty if not needed yet
  std::unordered_map<std::uint64_t, Route> routes_;
};

}  // namespace consim::sim
