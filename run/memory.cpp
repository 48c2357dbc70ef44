#include "run/memory.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <system_error>

#include "base/errors.h"
#include "base/memory.h"
#include "base/quantity.h"
#include "run/assembly/attack.h"
#include "run/assembly/federated.h"
#include "sim/algorithms/any_rule.h"
#include "sim/algorithms/async_gossip.h"
#include "sim/algorithms/gossip.h"
#include "sim/kernel/engine.h"

namespace consim::run {
namespace {

constexpr double kWarnedShare = 0.8;
constexpr std::int64_t kMaxRehearsedSteps = 200'000;  // over all nodes; about a second

// A model with one small matrix, and a gradient that differs between nodes.
class StandIn final : public sim::Learner {
 public:
  explicit StandIn(int nodes) : nodes_(nodes) {}
  const sim::ParameterLayout& layout() const override { return layout_; }
  int nodes() const override { return nodes_; }
  std::int64_t steps_per_epoch() const override { return 1; }
  std::int64_t batch_size() const override { return 1; }
  void initial_point(sim::NodeId, sim::Row x, sim::Row) const override {
    std::ranges::fill(x.as<float>(), 1.0F);
  }
  std::int64_t evaluation_parts(sim::Split) const override { return 0; }
  sim::StepWork work() const override { return {}; }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override {
    return std::make_unique<Worker>();
  }

 private:
  struct Worker final : sim::LearnerWorker {
    double loss_and_gradient(sim::BatchPlace place, sim::ConstRow, sim::Row, sim::Row g) override {
      std::ranges::fill(g.as<float>(), static_cast<float>(place.node + 1));
      return 0;
    }
    sim::Score evaluate(sim::Split, std::int64_t, sim::ConstRow, sim::ConstRow) override {
      return {};
    }
  };

  int nodes_;
  sim::ParameterLayout layout_{.dimension = 64, .blocks = {{"weight", {8, 8}, 0, 64}}};
};

struct MeasureEachStep final : sim::Observer {
  explicit MeasureEachStep(sim::Swarm& measured) : swarm(measured) {}
  bool on_step_end(const sim::StepEnd& end) override {
    swarm.measure(end.step);
    return false;
  }
  sim::Swarm& swarm;
};

// Returns rounds of one length, in which all nodes are members, as they are in a rehearsal.
std::shared_ptr<const sim::Rounds> among_all(const sim::Rounds& rounds, int nodes,
                                             std::int64_t length) {
  sim::Rounds::Config config = rounds.config();
  config.spans = {{.length = length}};
  config.members = sim::Members(nodes);
  return std::make_shared<sim::Rounds>(std::move(config));
}

// Returns the number of steps within which a phase has had each kind of step twice, plus one.
std::int64_t steps_of_all_kinds(const sim::Rule& rule, const Assembly& parts, std::size_t index) {
  std::int64_t steps = 2 * std::int64_t{rule.period()} + 1;
  std::map<sim::StepKind, std::int64_t> seen;
  const std::int64_t start = parts.phases[index].start;
  for (std::int64_t step = start; rule.schedule() != nullptr && step < parts.end_of(index); ++step)
    if (++seen[rule.schedule()->at(step)] <= 2) steps = std::max(steps, step - start + 2);
  return steps;
}

// A rehearsal has its own steps, so a rule with a schedule is asked about these.
std::unique_ptr<sim::Algorithm> rehearsed_gossip(scenarios::AlgorithmConfig algorithm,
                                                 const topologies::MixingSequence& mixing,
                                                 const sim::Gossip::Config& config,
                                                 sim::Variables& variables) {
  if (const auto rule = rule_of(algorithm); rule->schedule() != nullptr) {
    auto& code = std::get<sim::GivenRule::Config>(algorithm.rule).code;
    code = code->scheduled(0, config.steps.end, [&](std::uint32_t step) {
      return sim::Gossip::step_of(config, sim::Gossip::kind_of(config.steps, rule->period(), step),
                                  0, step);
    });
  }
  return std::make_unique<sim::Gossip>(make_rule(algorithm, variables), mixing, config);
}

// Returns the peak number of rows in the first steps of a phase, with one worker.
std::int64_t rows_of_phase(const scenarios::Scenario& scenario, const Assembly& parts,
                           std::size_t index, bool saves_memory) {
  const PhaseParts& phase = parts.phases[index];
  sim::Cluster cluster = parts.machine.cluster;
  cluster.stays.clear();
  const sim::OptimizerChange* change = sim::in_force(parts.optimizer_changes, phase.start);
  sim::Swarm::Config config;
  config.optimizer = change != nullptr ? change->optimizer : parts.optimizer;
  config.attack = scenario.cluster.attackers;
  config.attackers = sim::attackers(config.attack, clients(scenario), scenario.seed);
  config.storage.saves_memory = saves_memory;
  config.calls_functions = false;
  config.in_lock_step = attacks_in_lock_step(scenario);
  if (parts.clients_take_turns) config.client = [](sim::NodeId node, std::int64_t) { return node; };
  sim::declare_states(config.variables, config.optimizer, {});
  auto rule = scenarios::make_rule(phase.algorithm, config.variables);
  if (std::holds_alternative<sim::ByEvents>(rule->mixing()))  // its events may depend on values
    return cluster.nodes * (static_cast<std::int64_t>(config.variables.size()) -
                            std::ssize(config.variables.counts()) + 1);  // one message
  config.plan.steps =
      std::min({parts.end_of(index) - phase.start, steps_of_all_kinds(*rule, parts, index),
                std::max<std::int64_t>(2, kMaxRehearsedSteps / cluster.nodes)});
  const auto steps = static_cast<std::uint32_t>(config.plan.steps);
  const auto turns = among_all(*parts.rounds, cluster.nodes, rule->period());
  sim::Agreement rounds = agreement(phase, parts.learning_rate, cluster.seed);
  if (std::holds_alternative<sim::ConsensusControl>(rounds.by)) rounds.by = sim::FixedRounds{2};
  const topologies::MixingSequence mixing = sim::matrices_of(*rule, *phase.topology);
  std::unique_ptr<sim::Algorithm> algorithm;
  if (sim::is_asynchronous(rule->mixing()))
    algorithm = std::make_unique<sim::AsyncGossip>(std::move(rule), mixing,
                                                   sim::AsyncGossip::Config{.steps = steps});
  else
    algorithm = rehearsed_gossip(
        phase.algorithm, mixing,
        {.steps = {0, steps}, .agreement = rounds, .seed = cluster.seed, .rounds = turns},
        config.variables);
  const StandIn learner(cluster.nodes);
  sim::Swarm swarm(learner, config);
  MeasureEachStep observer(swarm);
  sim::Engine engine(cluster, {.algorithm = *algorithm,
                               .swarm = &swarm,
                               .observer = observer,
                               .sizes = message_sizes(parts, config.variables)});
  engine.start();
  engine.run();
  return static_cast<std::int64_t>(swarm.pool_rows());
}

// Each activation is written and read about eight times in a step, and each parameter three times.
std::int64_t activation_bytes(const scenarios::Scenario& scenario, const sim::StepWork& work,
                              std::int64_t row) {
  const auto* network = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  if (network == nullptr) return 0;
  double bytes = 0;
  for (const sim::OperatorWork& one : work.operators)
    if (one.layer != sim::kOptimizerLayer) bytes += one.bytes;
  const std::int64_t micro =
      std::min(network->micro_batch_size.value_or(network->batch_size), network->batch_size);
  const std::int64_t passes = (network->batch_size + micro - 1) / micro;
  return std::max<std::int64_t>(0, static_cast<std::int64_t>(bytes) / passes - 3 * row) / 8;
}

std::int64_t row_bytes(const sim::ParameterLayout& layout) {
  return layout.dimension * static_cast<std::int64_t>(sim::size_of(layout.scalar));
}

MemoryNeed need_with(const scenarios::Scenario& scenario, const Assembly& parts, int threads,
                     bool counts_rows) {
  MemoryNeed need{.resident = counts_rows ? base::resident_memory() : base::resident_bound()};
  if (scenario.run.timing_only) return need;
  const sim::Learner& learner = *parts.machine.learner;
  const sim::ParameterLayout& layout = learner.layout();
  const std::int64_t row = row_bytes(layout), mean = 8 * layout.dimension, n = learner.nodes();
  const std::int64_t workers = learner.workers_for(threads), busy = std::min(workers, n);
  const bool saves_memory = scenario.run.scratch || sim::is_large(layout, learner.nodes());
  std::int64_t rows = counts_rows ? 0 : 3 * n * std::int64_t{sim::Variables::kMaxVariables};
  for (std::size_t phase = 0; counts_rows && phase < parts.phases.size(); ++phase)
    rows = std::max(rows, rows_of_phase(scenario, parts, phase, saves_memory) + busy - 1);
  need.scratch = scenario.run.scratch ? rows * row : 0;
  need.nodes = (scenario.run.scratch ? std::min(rows, 4 * busy) : rows) * row +
               n * layout.buffers * static_cast<std::int64_t>(sim::size_of(layout.scalar));
  if (const sim::CustomOptimizer* custom = learner.custom_optimizer())
    need.nodes += n * custom->state_bytes() + busy * row;  // with a copy of each gradient
  need.nodes += client_state_bytes(scenario, parts) + learner.model_bytes(learner.nodes());
  need.workers = learner.worker_rows(static_cast<int>(workers)) * row +
                 busy * activation_bytes(scenario, parts.machine.work, row);
  const std::int64_t gradient_sample = learner.gradient_parts() > 0 ? (workers + 1) * row : 0;
  need.metrics = (saves_memory ? 2 : 7) * mean + gradient_sample;
  return need;
}

void require_scratch(const std::string& folder, std::int64_t bytes) {
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  const auto room =
      static_cast<std::int64_t>(error ? 0 : std::filesystem::space(folder, error).available);
  if (!error && room >= bytes) return;
  throw base::InputError(
      {.key = "run.scratch",
       .what = fmt::format("{} {}", folder,
                           error ? "can't be used: " + error.message()
                                 : "has " + base::bytes_text(room, 3) + " free"),
       .allowed = fmt::format("expected a folder with room for {}", base::bytes_text(bytes, 3))});
}

void require_addresses(const MemoryNeed& need) {
  if (need.in_ram() - need.nodes + need.scratch <= base::address_limit()) return;
  throw base::InputError(
      {.key = "run.scratch",
       .what = fmt::format("its file of {} counts towards `ulimit -v`, which is {}",
                           base::bytes_text(need.scratch, 3),
                           base::bytes_text(base::address_limit(), 3)),
       .allowed = "raise that limit, or limit the memory with a cgroup instead"});
}

}  // namespace

MemoryNeed memory_need(const scenarios::Scenario& scenario, const Assembly& parts, int threads) {
  return need_with(scenario, parts, threads, true);
}

// Most runs fit whatever their algorithm is, so their rows aren't counted.
std::string check_memory(const scenarios::Scenario& scenario, const Assembly& parts, int threads) {
  if (scenario.run.timing_only) return "";
  const std::int64_t budget = memory_budget(scenario);
  const auto exceeds = [&](const MemoryNeed& need, double share) {
    return static_cast<double>(need.in_ram()) > share * static_cast<double>(budget);
  };
  if (!scenario.run.scratch && !exceeds(need_with(scenario, parts, threads, false), kWarnedShare))
    return "";
  const MemoryNeed need = memory_need(scenario, parts, threads);
  if (scenario.run.scratch) require_scratch(*scenario.run.scratch, need.scratch);
  if (scenario.run.scratch) require_addresses(need);
  if (!exceeds(need, kWarnedShare)) return "";
  const std::string what = fmt::format(
      "the run needs about {} ({} for the nodes, {} for the workers, {} for metrics, {} for the "
      "data and libraries), and {} {}",
      base::bytes_text(need.in_ram(), 3), base::bytes_text(need.nodes, 3),
      base::bytes_text(need.workers, 3), base::bytes_text(need.metrics, 3),
      base::bytes_text(need.resident, 3),
      scenario.run.memory ? "the budget is" : "this process may use", base::bytes_text(budget, 3));
  if (!exceeds(need, kRejectedShare)) return "run.memory: " + what;
  std::string advice = "use fewer nodes or threads, ";
  if (!scenario.run.scratch && need.in_ram() - need.nodes < budget &&
      need.in_ram() < base::address_limit())
    advice += "keep the nodes on disk with run.scratch, ";
  if (need.resident > budget) advice = "this process holds more than that already; free memory, ";
  throw base::InputError({.key = "run.memory",
                          .what = what,
                          .allowed = advice + "or set a larger run.memory to try anyway"});
}

}  // namespace consim::run
