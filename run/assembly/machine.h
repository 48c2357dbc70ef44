// Builds a run's learner (model and data) and simulated cluster: everything that doesn't depend on
// the run's length or phases.
//
//   const Machine machine = make_machine(scenario, make_task(scenario, "cpu"));
//   machine.cluster.step_time.front();
//   machine.cluster.message_size;       // defaults to the size of the parameters
//
// To use a custom learner, call make_machine(scenario, {.learner = std::move(mine)}).
//
// make_task() reads the dataset, and make_machine() counts the work of a training step. A
// timing-only scenario gets no learner if it sets step_time and message_size and its epoch length
// is known without reading files. If it needs a learner and uses synthetic images, only one
// mini-batch is generated.
//
// Errors: InputError, with the scenario's keys, for problems that show only when the data are
// loaded: a batch larger than a shard, missing files, or a step that takes too long.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/errors.h"
#include "models/model_learner.h"
#include "models/network_learner.h"
#include "scenarios/config/scenario.h"
#include "sim/cluster/cluster.h"
#include "sim/learning/learner/learner.h"
#include "sim/results/header.h"

namespace consim::run {

/// A learner and information about its dataset.
struct Task {
  /// Null in a timing-only run with explicit times and sizes.
  std::unique_ptr<sim::Learner> learner = {};
  std::string note = {};                     ///< warning if the data may be misinterpreted
  std::optional<std::string> data_dir = {};  ///< directory that the data were read from
  /// Only one synthetic mini-batch was generated, which suffices to count the work.
  bool has_one_batch = false;
};

using MakeNetworkLearner = std::function<std::unique_ptr<sim::Learner>(
    const models::NetworkLearnerConfig& config, models::Dataset data)>;
/// Loads the data and builds the learner. `device` is the training device
/// (models/torch/compute_device.h), or empty if nothing will be trained. `make_learner` builds the
/// learner of a neural-network workload, and defaults to the one in models/module_file.h.
Task make_task(const scenarios::Scenario& scenario, const std::string& device = "",
               const MakeNetworkLearner& make_learner = {});

/// The learner together with the simulated cluster that it runs on.
struct Machine {
  std::unique_ptr<sim::Learner> learner = {};  ///< may be null in a timing-only run
  std::string data_note = {};                  ///< Task::note
  std::optional<std::string> data_dir = {};
  bool has_one_batch = false;  ///< Task::has_one_batch
  std::int64_t steps_per_epoch = 1;
  sim::StepWork work = {};  ///< work of one training step; empty without a learner
  sim::Cluster cluster = {};
  std::vector<std::int64_t> client_batches = {};  ///< see sim::Learner::batches_per_epoch
  // For batch_times.h:
  const models::ModelLearner* batches = nullptr;  ///< within `learner`; null if it has no samples
  std::size_t update_operators = 0;               ///< the optimizer's, which come last in `work`
  results::BatchFactors batch_factors = {};
  std::string batch_note = {};  ///< says so if not all batches were timed
};

Machine make_machine(const scenarios::Scenario& scenario, Task task);
/// Builds the simulated cluster. `message` is the message size to use if the scenario sets none.
sim::Cluster make_cluster(const scenarios::Scenario& scenario, const sim::StepWork& work,
                          base::Bytes message);

struct NamedDevice {
  std::string name;
  sim::Device profile;
};
/// Returns entry `place` of cluster.device, which has one entry per node or one for all nodes,
/// with the precision of the run.
NamedDevice device_of(const scenarios::Scenario& scenario, std::size_t place = 0);
/// Returns the time of the work on a device. Throws InputError if it is too long.
base::Duration modelled_step(const NamedDevice& named, const sim::StepWork& work);

models::NetworkLearnerConfig network_learner_config(const scenarios::Scenario& scenario,
                                                    const scenarios::NetworkWorkload& workload);
/// Prefixes the problems' keys with "workload.". Problems that name a file are unchanged.
std::vector<base::Problem> with_workload_keys(std::vector<base::Problem> problems);

/// Throws InputError for `key` if the activity `what` takes more than 1000 h of simulated time. The
/// limit keeps sums of durations from silently overflowing the clock.
void require_short(double seconds, const std::string& key, const std::string& what);

/// Returns the Byzantine nodes or clients, ascending. Random ones are drawn among those with data.
std::vector<base::NodeId> byzantine_nodes(const scenarios::Scenario& scenario);

}  // namespace consim::run
