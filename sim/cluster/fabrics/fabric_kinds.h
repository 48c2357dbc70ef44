// The kinds of network fabric that can connect the nodes of a cluster.
//
//   Fabric fabric = make_fabric(FatTree{.hosts_per_switch = 16, .oversubscription = 2}, 64, link);
//
// The link from a host to its switch has the bandwidth HostLink::port. A message incurs
// HostLink::latency once, plus `hop_latency` for each link between switches.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "base/description/forward.h"
#include "base/large_variant.h"
#include "sim/cluster/fabrics/fabric.h"
#include "sim/cluster/fabrics/region_fabric.h"
#include "topologies/spec.h"

namespace consim::sim {

/// A single non-blocking switch.
struct StarFabric {
  bool operator==(const StarFabric&) const = default;
  static description::Part<StarFabric> part();
};

/// A two-level (leaf-spine) tree in which every leaf switch is linked to every spine switch. A
/// leaf's uplinks carry 1 / oversubscription of its hosts' total bandwidth.
struct FatTree {
  int hosts_per_switch = 16;
  double oversubscription = 1;
  base::Duration hop_latency{};
  bool operator==(const FatTree&) const = default;
  static description::Part<FatTree> part();
};

/// Fully connected groups of switches, with one link between each pair of groups. Source:
/// kim2008dragonfly.
struct Dragonfly {
  int hosts_per_switch = 4;
  int switches_per_group = 8;
  base::Duration hop_latency{};
  bool operator==(const Dragonfly&) const = default;
  static description::Part<Dragonfly> part();
};

/// Servers with eight V100 GPUs in an NVLink hybrid cube mesh, connected by one switch. Within a
/// server, nodes are numbered along a ring of double NVLink links. Pairs of GPUs share a PCIe
/// switch, and 1, 2 or 4 of these switches have a network port.
struct Dgx1 {
  static constexpr int kGpus = 8;
  int ports = 4;
  bool operator==(const Dgx1&) const = default;
  static description::Part<Dgx1> part();
};

/// A network without switches, such as a torus: hosts are linked directly and forward messages.
struct DirectFabric {
  topologies::TopologySpec graph;
  bool operator==(const DirectFabric&) const = default;
  static description::Part<DirectFabric> part();
};

/// A custom network from a graph file. Each edge is a link whose bandwidth, latency or both
/// override those of the HostLink. The hosts are the first vertices of degree 1 or, if there are
/// too few of those, simply the first vertices. All other vertices are switches.
///
/// The attributes may also be named `capacity` and `delay`, in any letter case, and the name may
/// give the unit, as in `latency (ms)`. A link may be listed in both directions, with the same
/// latency and a bandwidth for each.
struct FabricFile {
  std::string path;
  int vertices = 0;                     ///< this and the following are read from the file
  std::vector<Cable> cables = {};       ///< a bandwidth of 0 means HostLink::port
  bool has_latencies = true;            ///< if false, HostLink::latency applies once per message
  std::vector<std::string> notes = {};  ///< parts of the file that were ignored, merged or missing
  std::vector<std::string> names = {};  ///< of the vertices
  bool operator==(const FabricFile&) const = default;
  static description::Part<FabricFile> part();
};
/// Reads the file at `fabric.path`, and fills in the other members. Throws InputError.
void read_links(FabricFile& fabric);

/// An object store, through which all messages pass. A node uploads a message once, however many
/// nodes read it, and the downloads start when it is complete. The store itself has no limit.
struct StoreFabric {
  bool operator==(const StoreFabric&) const = default;
  static description::Part<StoreFabric> part();
};

using FabricConfig =
    base::LargeVariant<std::variant<StarFabric, FatTree, Dragonfly, Dgx1, DirectFabric, FabricFile,
                                    RegionFabric, StoreFabric>>;

/// Servers whose GPUs are joined by a switch, such as NVSwitch. Consecutive nodes fill a server,
/// which is one host of the fabric.
struct Servers {
  int gpus = 8;
  std::string link = "nvlink4";  ///< a built-in profile
  int ports = 1;                 ///< network ports, each with the bandwidth of the network's link
  bool operator==(const Servers&) const = default;
  static description::Fields<Servers> keys();
};

/// Latency and bandwidth of a host's network connection.
struct HostLink {
  base::Duration latency{};
  base::Bandwidth bandwidth{1e9};  ///< limit for a single message
  base::Bandwidth port{1e9};       ///< limit for all concurrent messages together
  base::Bytes window{};            ///< see Fabric
};

/// Returns the number of consecutive hosts per server or leaf switch, or 1 if hosts are not
/// grouped.
int hosts_together(const FabricConfig& config);

/// Returns the maximum bandwidth in the fabric's own matrix or file. Regions without hosts don't
/// count. Returns 0 if it has none, or if a file leaves some links to the HostLink.
base::Bandwidth max_own_bandwidth(const FabricConfig& config);
/// Multiplies the bandwidths in the fabric's own matrix or file.
void scale_own_bandwidths(FabricConfig& config, double factor);

/// Builds a fabric. Requires hosts >= 1. For a direct fabric, `hosts` must equal the number of
/// nodes in its graph; for a file, it must not exceed the number of vertices.
Fabric make_fabric(const FabricConfig& config, int hosts, const HostLink& link);

/// Caps the bandwidth of the hosts' ports. `ports` holds one value for all hosts, or one per host.
void limit_ports(Fabric& fabric, const std::vector<base::Bandwidth>& ports);

/// Caps the bandwidth at which the hosts send, with one value for all hosts or one per host.
void limit_uploads(Fabric& fabric, const std::vector<base::Bandwidth>& uploads);

/// Turns each host into a server. A message between two of its GPUs takes latency + m / bandwidth.
void add_gpus(Fabric& fabric, int gpus, base::Duration latency, base::Bandwidth bandwidth);

}  // namespace consim::sim

extern template class consim::base::LargeVariant<consim::sim::FabricConfig::Variant>;
