// Counts the bytes on each link of a fabric, and finds the link that is to blame for a delay.
//
//   latency    is divided among the links of the route, by their latencies
//   transfer   belongs to the slowest link of the route, or equally to several between switches
//   queueing   belongs to the route's shared link with the highest utilization over the run
//
// Everything else is a property of all links alike (kAllLinks): the latency of the link profile,
// the senders' overhead, a TCP window, or a bandwidth that a port shares with other links.
//
// A link has the number of its Cable. The two directions between two regions count as one link.
//
//   Links links(cluster);
//   links.add({0, 5, size});
//   for (const auto& [link, duration] : links.blame({Cause::kLatency, 0, 5, 40ms})) …
//
// Complexity: O(route length) per call; 16 bytes per link.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fabrics/delays.h"

namespace consim::sim {

inline constexpr int kAllLinks = -1;

/// One end of a link, by its kind (link_names.h) and its number among those of that kind.
struct LinkEnd {
  std::string_view kind;
  int number = 0;
  bool operator==(const LinkEnd&) const = default;
};

struct LinkUse {
  int link = 0;
  LinkEnd one, other;
  std::int64_t bytes = 0, bytes_back = 0;  ///< from `one` to `other`, and the reverse
  double busy_seconds = 0;  ///< bytes / bandwidth, in the direction where it is larger
};

/// Returns the cables of a link's two directions, which differ only between two regions.
std::array<int, 2> cables_of(const Fabric& fabric, int link);
std::pair<LinkEnd, LinkEnd> ends_of(const Fabric& fabric, int link);
/// Returns whether both ends of the cable are switches of the network.
bool is_between_switches(const Fabric& fabric, int cable);
/// A parameter server requires a network without a fabric. Its link follows the nodes' ports.
inline int server_link(const Cluster& cluster) { return cluster.nodes; }

class Links {
 public:
  /// Keeps a reference to the cluster. Without a fabric, it has no links.
  explicit Links(const Cluster& cluster);

  bool any() const { return routes_.has_value(); }
  /// Counts the bytes of a message. Requires any().
  void add(const Transfer& message);
  /// Like split_message (idle_network.h).
  std::array<Delay, 3> split(const Transfer& message, base::Duration total);
  /// Returns links and their shares of a message's delay, which add up to it.
  std::vector<std::pair<int, base::Duration>> blame(const Delay& delay);
  /// Returns the links that have carried any bytes, in order.
  std::vector<LinkUse> uses() const;

  template <class Archive>
  void persist(Archive& archive) {
    std::vector<Count> counts;
    for (std::size_t channel = 0; channel < bytes_.size(); ++channel)
      if (bytes_[channel] != 0) counts.push_back({channel, bytes_[channel]});
    archive(counts);
    for (const auto& [channel, bytes] : counts) {
      base::require_loaded(channel < bytes_.size(), "an unknown link");
      bytes_[channel] = bytes;
    }
  }

 private:
  struct Count {
    std::uint64_t channel = 0, bytes = 0;
  };

  const Route& route(base::NodeId from, base::NodeId to);
  int region_channel(base::NodeId from, base::NodeId to) const;
  std::vector<int> crossed(const Delay& delay);
  std::vector<std::pair<int, base::Duration>> blame_latency(const Delay& delay);
  std::vector<std::pair<int, base::Duration>> blame_transfer(const Delay& delay);
  int link_of(int channel) const { return std::ranges::min(cables_of(fabric_, channel / 2)); }
  const Cable& cable(int channel) const {
    return fabric_.cables[static_cast<std::size_t>(channel / 2)];
  }
  std::int64_t bytes(int channel) const;
  double busy_seconds(int channel) const;

  const Cluster& cluster_;
  const Fabric& fabric_;
  std::optional<Routes> routes_;
  std::vector<std::uint64_t> bytes_;  ///< by channel (Route)
};

}  // namespace consim::sim
