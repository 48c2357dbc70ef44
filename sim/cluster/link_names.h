// The names of a fabric's links, which `consim explain` shows and `cluster.network.links` accepts.
//
// A link is named by its two ends. Unlike its number, the name doesn't depend on how many hosts
// there are, because each kind of end is counted by itself:
//
//   host 3, gpu 3   a host of the fabric, and a GPU in a server
//   switch 1        the switch of a star, a leaf of a fat tree, or one in a dragonfly or a DGX-1
//   spine 0         an upper switch of a fat tree, or the switch between DGX-1 servers
//   region eu       by its name, or by its number if the matrices have no names
//   vertex a        as its graph file calls it, since the hosts decide which vertices are switches
//   store 0
//
//   link_name(fabric, 14);                // "region eu – region asia"
//   links_named(fabric, {}, "Asia-EU");   // {14}
//
// Complexity: O(links + names) to find a name.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sim/cluster/links.h"

namespace consim::sim {

/// Returns the name of an end. `names` are those of the regions or vertices, if they have any.
std::string end_name(const LinkEnd& end, const std::vector<std::string>& names);
std::string link_name(const std::string& one_end, const std::string& other_end,
                      std::string_view dash = "–");
std::string link_name(const Fabric& fabric, int link, std::string_view dash = "–");

/// Returns the links that a text may mean, in order. Its ends may be in either order and in any
/// letter case, with a dash, a comma, "and" or a space between them, and without the words "region"
/// and "vertex". A single end means all of its links. "node 3" is the host that `hosts`
/// (Cluster::hosts) gives it.
std::vector<int> links_named(const Fabric& fabric, const std::vector<int>& hosts,
                             std::string_view text);

/// Returns whether a text names the link of a parameter server, "parameter server – switch 0".
bool names_server_link(std::string_view text);

}  // namespace consim::sim
