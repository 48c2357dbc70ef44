#include "run/assembly/machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/joined.h"
#include "models/module_file.h"
#include "models/quadratic.h"
#include "run/assembly/memory_budget.h"
#include "run/assembly/network.h"
#include "run/assembly/outer_layers.h"
#include "scenarios/config/scenario.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/nodes/profiles.h"
#include "sim/learning/learner/custom_optimizer.h"
#include "sim/results/reader.h"

namespace consim::run {

using namespace scenarios;
namespace {

constexpr base::Duration kLongestActivity = std::chrono::hours{1000};

// An unreadable start_from file is reported as an error in the scenario, not as missing data.
models::Start read_start(const models::StartFrom& from) {
  try {
    return {from, results::read_model(from.file).tensors};
  } catch (const base::InputError& error) {
    throw base::InputError({.key = "start_from", .what = to_string(error.problems().front())});
  }
}

Task quadratic_task(const Scenario& scenario, models::QuadraticConfig config,
                    const std::string& device) {
  if (!device.empty() && device != "auto" && !device.starts_with("auto:") && device != "cpu")
    throw base::InputError({.file = "--device " + device,
                            .what = "quadratic objectives run only on the CPU",
                            .allowed = "expected auto or cpu"});
  config.seed = scenario.seed;
  config.nodes = shards(scenario);
  return {.learner = std::make_unique<models::Quadratic>(std::move(config))};
}

// Timing depends on the size of the images and not on their content, so one mini-batch suffices.
// That may not hold for a TorchScript model, which can run arbitrary code.
bool needs_one_batch(const Scenario& scenario, const NetworkWorkload& workload) {
  return scenario.run.timing_only && passes(scenario) == models::Passes::kContinuous &&
         std::holds_alternative<models::SyntheticImages>(workload.dataset) &&
         std::holds_alternative<models::Iid>(workload.partition) &&
         !std::holds_alternative<models::TorchScript>(workload.model);
}

void keep_one_batch(models::NetworkLearnerConfig& config) {
  auto& images = std::get<models::SyntheticImages>(config.dataset);
  images.train_samples = std::max<std::int64_t>(2, config.batch_size);
  images.test_samples = 1;
  config.nodes = 1;
  config.validation_samples = 0;
}

// Returns the size of the data that the workload generates: images, or curvatures and minima.
std::int64_t generated_bytes(const Scenario& scenario) {
  if (const auto* quadratic = std::get_if<models::QuadraticConfig>(&scenario.workload))
    return 8 * quadratic->dimension * (2 + (quadratic->heterogeneity > 0 ? clients(scenario) : 0));
  const auto& workload = std::get<NetworkWorkload>(scenario.workload);
  const auto* images = std::get_if<models::SyntheticImages>(&workload.dataset);
  if (images == nullptr || needs_one_batch(scenario, workload)) return 0;
  return (images->train_samples + images->test_samples) * images->pixels();
}

Task network_task(const Scenario& scenario, const NetworkWorkload& workload,
                  const std::string& device, const MakeNetworkLearner& make_learner) {
  models::NetworkLearnerConfig config = network_learner_config(scenario, workload);
  config.device = device;
  const bool has_one_batch = needs_one_batch(scenario, workload);
  if (has_one_batch) keep_one_batch(config);
  models::Dataset data = models::load(config);
  std::string note = data.has_classes() ? "" : models::note_on(config, data);
  return {.learner = make_learner ? make_learner(config, std::move(data))
                                  : models::make_network_learner(config, std::move(data)),
          .note = std::move(note),
          .data_dir = models::data_place(workload.dataset),
          .has_one_batch = has_one_batch};
}

// Returns the step time of each node, or with client sampling of each client.
std::vector<base::Duration> slowed_down(std::vector<base::Duration> times,
                                        const Scenario& scenario) {
  const int n = has_slow_clients(scenario) ? clients(scenario) : nodes(scenario.topology);
  times.resize(static_cast<std::size_t>(n), times.front());
  const bool given = std::holds_alternative<sim::SlowNodes>(scenario.cluster.stragglers);
  const std::string key = given ? "cluster.stragglers.slow" : "cluster.stragglers.factor";
  const std::vector<int> idle = given ? std::vector<int>() : servers(scenario);  // are never drawn
  std::vector<double> factors = sim::straggler_factors(
      scenario.cluster.stragglers, n - static_cast<int>(idle.size()), scenario.seed);
  for (const int server : idle) factors.insert(factors.begin() + server, 1);
  for (std::size_t i = 0; i < times.size(); ++i) {
    if (factors[i] == 1) continue;
    const double seconds = base::seconds(times[i]) * factors[i];
    require_short(seconds, key, "a step of a straggler");
    times[i] = base::round_seconds(seconds);
  }
  return times;
}

std::vector<base::Duration> step_times(const Scenario& scenario, const sim::StepWork& work) {
  const ClusterConfig& cluster = scenario.cluster;
  std::vector<base::Duration> times;
  if (cluster.step_time)
    times = cluster.step_time->nominal;
  else
    for (std::size_t i = 0; i < cluster.device.size(); ++i)
      times.push_back(modelled_step(device_of(scenario, i), work));
  if (std::holds_alternative<sim::NoStragglers>(cluster.stragglers) || has_slow_clients(scenario))
    return times;
  return slowed_down(std::move(times), scenario);
}

sim::Precision simulated(models::Precision precision) {
  if (precision == models::Precision::kFloat32) return sim::Precision::kFloat32;
  return precision == models::Precision::kTf32 ? sim::Precision::kTf32 : sim::Precision::kMixed;
}

double share_of_last_micro_batch(const WorkloadConfig& workload) {
  const auto* network = std::get_if<NetworkWorkload>(&workload);
  if (network == nullptr || !network->micro_batch_size) return 1;
  const std::int64_t last = (network->batch_size - 1) % *network->micro_batch_size + 1;
  return static_cast<double>(last) / static_cast<double>(network->batch_size);
}

std::vector<base::NodeId> byzantine_shards(const Scenario& scenario) {
  const std::vector<int> idle = servers(scenario);
  std::vector<base::NodeId> shards;
  for (const int node : byzantine_nodes(scenario)) {
    const auto next = std::ranges::lower_bound(idle, node);
    if (next != idle.end() && *next == node)
      throw base::InputError(
          {.key = "cluster.attackers",
           .what = "node " + std::to_string(node) + " is a server, which has no labels to flip",
           .allowed = "list workers in cluster.attackers.nodes"});
    shards.push_back(node - static_cast<int>(next - idle.begin()));
  }
  return shards;
}

// Throws InputError if the scenario refers to an optimizer or a metric that the caller hasn't
// passed.
void require_custom_parts(const Scenario& scenario, const sim::Learner& learner) {
  if (std::holds_alternative<sim::GivenOptimizer>(scenario.optimizer.rule) &&
      learner.custom_optimizer() == nullptr)
    throw base::InputError({.key = "optimizer.kind",
                            .what = "this optimizer was passed from Python",
                            .allowed = "start the run from Python: consim.run(…, optimizer=…)"});
  const std::vector<std::string> names = learner.metric_names();
  const std::optional<std::string>& metric = scenario.run.stop_when.metric;
  if (metric && std::ranges::count(names, *metric) == 0)
    throw base::InputError(
        {.key = "run.stop_when.metric",
         .what = fmt::format("\"{}\" isn't a custom metric", *metric),
         .allowed = names.empty() ? "pass it in Python: consim.run(…, metrics=…)"
                                  : fmt::format("expected one of {}", base::joined(names, ", "))});
}

}  // namespace

std::vector<base::NodeId> byzantine_nodes(const Scenario& scenario) {
  const sim::Attack& attack = scenario.cluster.attackers;
  std::vector<base::NodeId> found = sim::attackers(attack, shards(scenario), scenario.seed);
  const auto is_listed = [](const auto& kind) {
    if constexpr (requires { kind.nodes; }) return !kind.nodes.empty();
    return false;
  };
  if (!std::visit(is_listed, attack))
    for (const int server : servers(scenario))
      for (base::NodeId& node : found) node += node >= server ? 1 : 0;
  return found;
}

models::NetworkLearnerConfig network_learner_config(const Scenario& scenario,
                                                    const NetworkWorkload& workload) {
  models::NetworkLearnerConfig config;
  config.seed = scenario.seed;
  config.nodes = shards(scenario);
  config.batch_size = workload.batch_size;
  if (workload.micro_batch_size.value_or(workload.batch_size) < workload.batch_size)
    config.micro_batch_size = workload.micro_batch_size;
  config.threads_per_gradient = workload.threads_per_gradient;
  config.precision = workload.precision;
  config.is_timing_only = scenario.run.timing_only;
  config.dataset = workload.dataset;
  config.network = workload.model;
  config.loss = workload.loss;
  if (workload.start_from) config.start = read_start(*workload.start_from);
  config.partition = workload.partition;
  config.passes = passes(scenario);
  // With client sampling, each client keeps its shard for the whole run.
  if (auto* iid = std::get_if<models::Iid>(&config.partition); iid && scenario.cluster.clients)
    iid->reshuffled = false;
  config.validation_samples = workload.validation_samples;
  config.train_samples_evaluated = scenario.run.train_samples_evaluated;
  if (std::holds_alternative<models::TextFile>(workload.dataset))
    config.test_samples_evaluated = kTextsEvaluated;
  if (const auto given = scenario.run.test_samples_evaluated)
    config.test_samples_evaluated = *given;
  config.evaluation_part = scenario.run.evaluation_batch_size.value_or(config.evaluation_part);
  config.is_evaluation_part_given = scenario.run.evaluation_batch_size.has_value();
  config.local_samples = scenario.run.local_samples;
  config.gradient_samples = scenario.run.gradient_samples;
  config.translations = scenario.run.translations;
  config.recompute_statistics = recomputes_statistics(scenario);
  if (std::holds_alternative<sim::FlippedLabels>(scenario.cluster.attackers))
    config.flipped_labels = byzantine_shards(scenario);
  if (workload.augment) config.augmentation = models::Augmentation{};
  return config;
}

std::vector<base::Problem> with_workload_keys(std::vector<base::Problem> problems) {
  for (base::Problem& problem : problems)
    if (problem.key == "evaluation_part") {  // the schema's range rules out other causes
      problem.key = "run.evaluation_batch_size";
      problem.allowed = "expected at least 2, since batch-norm statistics are recomputed";
    } else if (problem.file.empty() && !problem.key.empty()) {
      problem.key = "workload." + problem.key;
    }
  return problems;
}

void require_short(double seconds, const std::string& key, const std::string& what) {
  if (seconds <= base::seconds(kLongestActivity)) return;
  throw base::InputError(base::Problem{
      .key = key,
      .what = fmt::format("{} takes {:.4g} h", what, seconds / 3600),
      .allowed = fmt::format("expected at most {}", base::to_string(kLongestActivity))});
}

NamedDevice device_of(const Scenario& scenario, std::size_t place) {
  const DeviceChoice& choice = scenario.cluster.device[place];
  const auto* name = std::get_if<std::string>(&choice);
  NamedDevice device{"", name != nullptr ? sim::load_device(*name) : std::get<sim::Device>(choice)};
  device.name = name != nullptr ? *name : device.profile.description;
  // The operators of a script have their own precision.
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  if (scenario.cluster.precision) {
    device.profile.precision = *scenario.cluster.precision;
  } else if (workload != nullptr && !scenario.script) {
    const sim::Precision trained = simulated(workload->precision);
    if (device.profile.supports(trained)) device.profile.precision = trained;
    device.profile.cudnn_tf32 = true;
  }
  return device;
}

base::Duration modelled_step(const NamedDevice& named, const sim::StepWork& work) {
  const auto& [name, device] = named;
  require_short(step_parts(device, work).longer(), "cluster.device",
                fmt::format("a modeled step on \"{}\"", name));
  return sim::step_time(device, work);
}

Task make_task(const Scenario& scenario, const std::string& device,
               const MakeNetworkLearner& make_learner) {
  if (!needs_learner(scenario)) return {};
  check_workload_memory(scenario, generated_bytes(scenario));
  try {
    if (const auto* quadratic = std::get_if<models::QuadraticConfig>(&scenario.workload))
      return quadratic_task(scenario, *quadratic, device);
    return network_task(scenario, std::get<NetworkWorkload>(scenario.workload), device,
                        make_learner);
  } catch (const base::InputError& error) {
    throw base::InputError(with_workload_keys(error.problems()));
  } catch (const std::bad_alloc&) {
    throw base::InputError(
        {.key = "workload",
         .what = "there is not enough memory for its data and model",
         .allowed = "use a smaller dataset or model, or give this process more memory"});
  }
}

sim::Cluster make_cluster(const Scenario& scenario, const sim::StepWork& work,
                          base::Bytes message) {
  sim::Cluster cluster;
  cluster.nodes = nodes(scenario.topology);
  cluster.servers = static_cast<int>(servers(scenario).size());
  cluster.seed = scenario.seed;
  cluster.message_size = scenario.cluster.message_size.value_or(message);
  cluster.speeds = client_speeds(scenario);
  const bool of_clients = scenario.cluster.has_client_steps();
  cluster.step_time = of_clients ? cluster.speeds->step_time : step_times(scenario, work);
  if (of_clients) cluster.step_time.resize(static_cast<std::size_t>(cluster.nodes));
  if (has_slow_clients(scenario))
    cluster.client_step_time = slowed_down(cluster.step_time, scenario);
  const std::optional<StepTimeConfig>& given = scenario.cluster.step_time;
  const bool spread = !of_clients && given && !std::holds_alternative<sim::Constant>(given->spread);
  cluster.jitter = spread ? given->spread : scenario.cluster.jitter;
  cluster.outages = scenario.cluster.outages;
  cluster.last_micro_batch = share_of_last_micro_batch(scenario.workload);
  connect(cluster, scenario.cluster.network);
  return cluster;
}

Machine make_machine(const Scenario& scenario, Task task) {
  if (scenario.script)
    throw base::InputError({.key = "script",
                            .what = "the work of a script is known only when it runs",
                            .allowed = "run it for a few steps with consim launch"});
  if (!task.learner) {
    CONSIM_ASSERT(!needs_learner(scenario), scenario.name);
    sim::Cluster cluster = make_cluster(scenario, {}, {});
    return {.steps_per_epoch = *steps_per_epoch(scenario), .cluster = std::move(cluster)};
  }
  const sim::ParameterLayout& layout = task.learner->layout();
  sim::StepWork work = task.learner->work();
  const std::size_t gradient_operators = work.operators.size();
  require_custom_parts(scenario, *task.learner);
  const sim::CustomOptimizer* custom = task.learner->custom_optimizer();
  const bool foreach = scenario.optimizer.foreach;
  for (sim::OperatorWork& one :
       custom ? custom->work(foreach)
              : optimizer_work(layout,
                               with_outer_layers(costliest_optimizer(scenario), task.learner.get()),
                               foreach))
    work.operators.push_back(std::move(one));
  const auto size = static_cast<std::int64_t>(sim::size_of(layout.scalar));
  sim::Cluster cluster = make_cluster(scenario, work, {layout.dimension * size});
  const auto* of_samples = dynamic_cast<const models::ModelLearner*>(task.learner.get());
  if (!scenario.cluster.message_size) {  // otherwise the scenario describes another model
    for (const sim::ParameterBlock& block : layout.blocks)
      cluster.tensors.push_back({block.size * size});
    cluster.buffer_size = {of_samples != nullptr ? of_samples->buffer_bytes() : 0};
  }
  const std::int64_t steps =
      task.has_one_batch ? *steps_per_epoch(scenario) : task.learner->steps_per_epoch();
  std::vector<std::int64_t> batches = task.learner->batches_per_epoch();
  const std::size_t update_operators = work.operators.size() - gradient_operators;
  return {.learner = std::move(task.learner),
          .data_note = std::move(task.note),
          .data_dir = std::move(task.data_dir),
          .has_one_batch = task.has_one_batch,
          .steps_per_epoch = steps,
          .work = std::move(work),
          .cluster = std::move(cluster),
          .client_batches = std::move(batches),
          .batches = of_samples,
          .update_operators = update_operators};
}

}  // namespace consim::run
