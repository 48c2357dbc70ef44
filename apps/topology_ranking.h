// `consim topology --cluster`: ranks graphs by their simulated time to consensus on the cluster of
// a scenario, and suggests on which hosts their nodes should run.
//
// The time is that of the training steps whose gossip reduces the consensus distance to a fraction
// (run/timing/gossip_time.h). An all-reduce, which needs one step, is the baseline.
#pragma once

#include <string>
#include <vector>

#include "topologies/report.h"

namespace consim::apps {

inline constexpr int kMaxRankedNodes = 1024;

struct RankingOptions {
  std::string scenario;                         ///< a file, an example or a result
  std::vector<topologies::TopologySpec> specs;  ///< empty: the scenario's graph and the usual ones
  topologies::AnalyzeOptions analyze;           ///< its fractions must include `fraction`
  double fraction = 0.1;
  int gossip_rounds = 1;
  bool json = false;
};

/// Throws InputError if a graph doesn't have the cluster's number of nodes.
void print_ranking(const RankingOptions& options);

}  // namespace consim::apps
