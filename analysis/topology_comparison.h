// A text table that compares topologies by communication cost and speed of consensus.
//
// Columns: topology, nodes, degree, gap (1 − contraction per round), p, n_W at the first γ, bytes
// sent per node and step, and seconds per gossip round; then the rounds, seconds and bytes per node
// needed to reduce the consensus distance to `fraction`. Rows are sorted by that time, with unknown
// times last. An all-reduce over the same number of nodes, which reaches consensus in one round, is
// included as a baseline.
//
//   fmt::print("{}", comparison_table(reports, {.cost = cost, .fraction = 0.1}));
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "base/time.h"
#include "sim/cluster/fabrics/network.h"
#include "topologies/report.h"

namespace consim::sim {
struct Cluster;
}

namespace consim::analysis {

// The cost of gossip on a topology: bytes and seconds per round, and until consensus.
//
// Nodes are assumed identical; sim/cluster/network_cost.h defines the cost of a round. The rounds
// needed to reduce the consensus distance to a fraction f are the report's rounds_to_agreement[f].
// For non-periodic sequences they are the smallest k with contraction_per_round^k <= f, which holds
// in mean square. With training, each step is a local step followed by gossip rounds, which gives
// ⌈rounds / rounds_per_step⌉ steps.
//
//   GossipCost cost{.link = link, .message = {1'089'896}};
//   Agreement tenfold = agreement(report, cost, 0.1);
//   tenfold.seconds;

struct GossipCost {
  sim::LinkModel link;
  base::Bytes message{};
  base::Duration local_step{};       ///< 0: gossip only
  std::int64_t rounds_per_step = 1;  ///< gossip rounds after each local step
  /// A cluster with that link if messages pay NCCL's costs (sim/cluster/nccl_sends.h), or null.
  std::shared_ptr<const sim::Cluster> nccl = {};
};

/// Returns the mean number of bytes that a node sends per round.
double bytes_per_round(const topologies::TopologyReport& report, const GossipCost& cost);
double round_seconds(const topologies::TopologyReport& report, const GossipCost& cost);

struct Agreement {
  std::int64_t rounds = 0;
  std::int64_t steps = 0;  ///< training steps
  double seconds = 0;      ///< duration, including any local steps
  double bytes = 0;        ///< mean bytes sent per node in that time
};

/// Returns the cost of reaching `fraction`, or nothing if it is unknown or never reached. Requires
/// 0 < fraction < 1.
std::optional<Agreement> agreement(const topologies::TopologyReport& report, const GossipCost& cost,
                                   double fraction);

/// The cost of one exact average of all nodes' parameters.
struct AllReduceCost {
  std::int64_t nodes = 1;
  double seconds = 0;
  double bytes = 0;             ///< sent per node
  std::string collective = {};  ///< name of the algorithm
};

struct ComparisonOptions {
  GossipCost cost;
  double fraction = 0.1;                       ///< must be among the reports' fractions
  std::vector<AllReduceCost> all_reduce = {};  ///< extra baseline rows
};

/// Returns the indices of the reports in table order.
std::vector<std::size_t> comparison_order(std::span<const topologies::TopologyReport> reports,
                                          const ComparisonOptions& options);

/// Returns a header, one line per report and any notes, each ending in a newline.
std::string comparison_table(std::span<const topologies::TopologyReport> reports,
                             const ComparisonOptions& options);

/// Returns the cost line of a single topology's description: "  time           …".
std::string describe_cost(const topologies::TopologyReport& report, const GossipCost& cost,
                          double fraction);

}  // namespace consim::analysis
