#include "run/assembly/batch_times.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "models/model_learner.h"
#include "sim/algorithms/list.h"

namespace consim::run {
namespace {

// Some steps are always read, so that a repeated batch doesn't make its node a straggler.
constexpr std::int64_t kMaxReadBatches = 1 << 16, kMaxCountedShapes = 1 << 10, kMinReadSteps = 16;

class BatchTimer {
 public:
  BatchTimer(const scenarios::Scenario& scenario, const Assembly& parts)
      : machine_(parts.machine), servers_(servers(scenario)) {
    for (std::size_t i = 0; i < (parts.clients_take_turns ? 1 : scenario.cluster.device.size());
         ++i)
      devices_.push_back(device_of(scenario, i));
    nominal_ = times_of(machine_.work);
  }

  /// Returns the number of samples of a client in a step. Servers have none.
  std::int64_t samples(base::NodeId client, std::int64_t step) const {
    if (std::ranges::binary_search(servers_, client)) return 0;
    return machine_.batches->samples().samples_in({shard(client), step});
  }
  /// Reads a batch, and returns the key of its shape. Requires samples(client, step) > 0.
  std::int64_t read(base::NodeId client, std::int64_t step) {
    const auto [shape, count] = machine_.batches->read_batch({shard(client), step});
    if (times_.contains(shape)) return shape;
    sim::StepWork work = count();
    work.operators.append_range(std::span(machine_.work.operators).last(machine_.update_operators));
    times_[shape] = times_of(work);
    return shape;
  }
  double factor(std::int64_t shape, base::NodeId client) const {
    const std::size_t device = devices_.size() == 1 ? 0 : static_cast<std::size_t>(client);
    return times_.at(shape)[device] / nominal_[device];
  }
  std::int64_t shapes() const { return std::ssize(times_); }

 private:
  base::NodeId shard(base::NodeId client) const {
    return client - static_cast<int>(std::ranges::lower_bound(servers_, client) - servers_.begin());
  }
  std::vector<double> times_of(const sim::StepWork& work) const {
    std::vector<double> times;
    for (const NamedDevice& device : devices_)
      times.push_back(std::max(1.0, static_cast<double>(modelled_step(device, work).count())));
    return times;
  }

  const Machine& machine_;
  std::vector<int> servers_;
  std::vector<NamedDevice> devices_;
  std::vector<double> nominal_;                        ///< ns, by device
  std::map<std::int64_t, std::vector<double>> times_;  ///< ns, by shape and device
};

// Returns the first step in which a client has its last batch of an epoch.
std::int64_t last_batch(const std::vector<std::int64_t>& batches, base::NodeId client) {
  return batches.empty() ? 0 : batches[static_cast<std::size_t>(client)] - 1;
}

void time_short_batches(BatchTimer& timer, Assembly& parts) {
  Machine& machine = parts.machine;
  std::map<std::int64_t, std::vector<base::NodeId>> clients_by_size;
  for (base::NodeId client = 0; client < parts.clients; ++client)
    if (const std::int64_t size = timer.samples(client, last_batch(machine.client_batches, client));
        0 < size && size < machine.work.samples)
      clients_by_size[size].push_back(client);
  if (clients_by_size.empty()) return;
  machine.batches->rehearse([&] {
    machine.batch_factors.last.assign(static_cast<std::size_t>(parts.clients), 1);
    for (const auto& [size, clients] : clients_by_size) {
      const auto shape = timer.read(clients[0], last_batch(machine.client_batches, clients[0]));
      for (const base::NodeId client : clients)
        machine.batch_factors.last[static_cast<std::size_t>(client)] = timer.factor(shape, client);
    }
  });
}

// A fast asynchronous node takes more steps than the run has. The factor 2 is a margin.
std::int64_t most_local_steps(const Assembly& parts) {
  if (!sim::is_asynchronous(rule_of(parts.phases.front().algorithm)->mixing()))
    return parts.plan.steps;
  const sim::Cluster& cluster = parts.machine.cluster;
  const auto [shortest, longest] = std::ranges::minmax(cluster.step_time);
  const std::int64_t lead = 2 * longest / std::max(shortest, base::Duration{1});
  return parts.plan.steps * std::min<std::int64_t>(lead, cluster.nodes);
}

void time_all_batches(BatchTimer& timer, Assembly& parts) {
  Machine& machine = parts.machine;
  std::vector<double>& factors = machine.batch_factors.all;
  const std::int64_t steps = most_local_steps(parts), epoch = machine.steps_per_epoch;
  for (std::int64_t step = 0, batches = 0; step < steps; ++step) {
    if (timer.shapes() == 1 && batches >= std::max(kMinReadSteps, epoch * parts.clients)) break;
    if ((batches >= kMaxReadBatches || timer.shapes() >= kMaxCountedShapes) &&
        step >= kMinReadSteps && (machine.client_batches.empty() || step % epoch == 0)) {
      if (timer.shapes() > 1)
        machine.batch_note = fmt::format(
            "only the batches of the first {} steps were timed, which have {} shapes; later steps "
            "repeat their compute times",
            step, timer.shapes());
      break;
    }
    for (base::NodeId node = 0; node < machine.cluster.nodes; ++node) {
      const base::NodeId client = parts.rounds->client(node, step);
      const bool trains = timer.samples(client, step) > 0;
      factors.push_back(trains ? timer.factor(timer.read(client, step), client) : 1);
      batches += trains ? 1 : 0;
    }
  }
  if (std::ranges::count(factors, 1.0) == std::ssize(factors)) factors = {};
}

}  // namespace

Assembly with_batch_times(const scenarios::Scenario& scenario, Assembly parts) {
  const models::ModelLearner* batches = parts.machine.batches;
  if (batches == nullptr || scenario.cluster.step_time || scenario.cluster.has_client_steps())
    return parts;
  BatchTimer timer(scenario, parts);
  if (batches->has_varying_shapes())
    batches->rehearse([&] { time_all_batches(timer, parts); });
  else
    time_short_batches(timer, parts);
  apply_batch_factors(parts);
  return parts;
}

void apply_batch_factors(Assembly& parts) {
  Machine& machine = parts.machine;
  if (machine.batch_factors == results::BatchFactors{}) return;
  const auto factors = std::make_shared<const results::BatchFactors>(machine.batch_factors);
  machine.cluster.batch_factor = [factors, rounds = parts.rounds, nodes = machine.cluster.nodes](
                                     base::NodeId node, std::int64_t step) {
    if (const std::vector<double>& all = factors->all; !all.empty())
      return all[static_cast<std::size_t>(step * nodes + node) % all.size()];
    const sim::Rounds::Config& config = rounds->config();
    const base::NodeId client = rounds->client(node, step);
    const bool is_last = config.batches.empty() ||
                         step % config.steps_per_epoch == last_batch(config.batches, client);
    return is_last ? factors->last[static_cast<std::size_t>(client)] : 1;
  };
}

}  // namespace consim::run
