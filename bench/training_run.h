// Shared code of the training benchmarks: simulated runs and plain loops. Timing starts after one
// warm-up step, so it excludes building models and data.
#pragma once

#include <optional>
#include <vector>

#include "models/torch/torch_learner.h"
#include "sim/algorithms/list.h"
#include "sim/learning/swarm.h"
#include "tests/support/bare_loop/bare_loop.h"
#include "tests/support/dsgd_run.h"

namespace consim::bench {

struct RunSetting {
  int threads = 1;
  std::int64_t steps = 12;  ///< number of timed steps
  tests::Agreement agreement = {};
  sim::Gradients gradients = sim::Gradients::kRecorded;
  std::int64_t record_every = 10;
  std::optional<sim::RuleConfig> rule = {};  ///< default: D-SGD, configured by `agreement`
};

/// Returns the wall-clock seconds to train the learner's nodes on a ring, with jitter and momentum.
double seconds_of_run(const sim::Learner& learner, const RunSetting& setting);

struct LoopSetting {
  int threads = 1;          ///< concurrent loops, one model each
  std::int64_t steps = 12;  ///< number of timed steps per loop
};

/// Returns the wall-clock seconds of plain single-threaded training loops.
double seconds_of_loops(const models::NetworkLearnerConfig& config, const models::Dataset& data,
                        const LoopSetting& setting);

models::BareLoopOptions bare_options(std::vector<sim::NodeId> nodes, int threads);

}  // namespace consim::bench
