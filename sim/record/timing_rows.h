// Turns the critical path of a run, and the traffic on its links, into rows of the result file.
//
//   const auto path = path_to_record(cluster, is_traced);
//   Engine engine(cluster, {.algorithm = …, .observer = …, .path = path.get()});
//   …
//   closing.timing = timing_rows(path.get(), engine, cluster);
#pragma once

#include <memory>

#include "sim/kernel/critical_path.h"
#include "sim/kernel/engine.h"
#include "sim/results/timing_rows.h"

namespace consim::record {

constexpr bool has_timing_rows(int nodes, bool is_traced) {
  return nodes <= results::kMaxExplainedNodes || is_traced;
}

/// Returns null unless has_timing_rows(). The path keeps a reference to the cluster.
std::unique_ptr<sim::CriticalPath> path_to_record(const sim::Cluster& cluster, bool is_traced);

/// Ends the path. Returns no rows if it is null or incomplete.
results::TimingRows timing_rows(sim::CriticalPath* path, const sim::Engine& engine,
                                const sim::Cluster& cluster);

}  // namespace consim::record
