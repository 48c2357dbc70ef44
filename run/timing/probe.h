// Turns what probe.py has measured on real machines into a [cluster] table, and checks that table.
//
//   const ProbedCluster found = probed_cluster("probe.json");
//   found.toml;            // "[cluster.network]\ncollective = \"gloo\"\nlatency = …"
//   found.differences;     // (simulated − measured) / measured, for each of found.checks
//
// Latencies and throughputs are copied: as one number each if they agree to 25 %, and else as a
// fabric with a region for each rank. The probe's all-reduces and gossip steps have no part in
// these values. They only choose how TCP treats an idle connection, and then show how well the
// table predicts. Errors: InputError for any other file.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/embedded_text.h"
#include "run/timing/measured_steps.h"

namespace consim::run {

struct ProbedCluster {
  std::string toml;
  MeasuredSteps checks;
  std::vector<double> differences;
};

ProbedCluster probed_cluster(const std::string& file);

/// Returns probe.py.
std::span<const base::EmbeddedText> embedded_probe();

}  // namespace consim::run
