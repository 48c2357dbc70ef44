// Gives single links of a fabric, or groups of them, another latency or bandwidth.
//
//   [cluster.network]
//   links = [{ link = "eu - us", bandwidth = "2 Gbit/s" }, { link = "all", latency = "0 s" }]
//
// A link has the name that `consim explain` shows (link_names.h), or its number (links.h), which
// depends on the number of hosts. A change applies to both of its directions, and later changes
// override earlier ones. A change of "all" links also replaces what the link profile charges per
// message: its latency, or its limit on the rate of one message.
//
// Routes are found afterwards, so a link whose latency falls may attract more messages.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "base/quantity.h"
#include "base/time.h"

namespace consim::sim {

struct Fabric;

struct LinkChange {
  static constexpr int kAll = -1, kBetweenSwitches = -2, kInServers = -3;

  int link = kAll;  ///< the number of a link, or one of the groups above
  std::optional<base::Duration> latency = {};
  std::optional<base::Bandwidth> bandwidth = {};
  std::optional<std::string> name = {};  ///< chooses the link instead of `link`
  bool operator==(const LinkChange&) const = default;
  static description::Fields<LinkChange> keys();
};

/// Applies the changes in order. Throws InputError if the fabric has no such link, or if a latency
/// is given for a link that has none of its own. `hosts` is Cluster::hosts.
void change_links(Fabric& fabric, const std::vector<LinkChange>& changes,
                  const std::vector<int>& hosts = {});

/// Returns the bandwidth of a parameter server's link after the changes. Throws InputError if they
/// concern anything else, since a network with a server has no fabric.
base::Bandwidth changed_server_link(base::Bandwidth bandwidth,
                                    const std::vector<LinkChange>& changes);

}  // namespace consim::sim
