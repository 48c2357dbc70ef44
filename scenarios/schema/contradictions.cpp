#include "scenarios/schema/contradictions.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "base/errors.h"
#include "scenarios/config/scenario.h"

namespace consim::scenarios {

using namespace description;

namespace {

// Returns the last gossip exchange of each kind of step.
std::vector<sim::Exchange> controlled_exchanges(const sim::Rule& rule) {
  std::vector<sim::StepKind> kinds = {{false, false}, {false, true}, {true, false}, {true, true}};
  if (rule.schedule() != nullptr) kinds = sim::step_kinds(rule);
  std::vector<sim::Exchange> found;
  for (const sim::StepKind& kind : kinds) {
    std::vector<sim::Exchange> exchanges = rule.exchanges(kind);
    std::erase_if(exchanges, [](const sim::Exchange& one) { return one.exact; });
    if (!exchanges.empty()) found.push_back(exchanges.back());
  }
  return found;
}

// Checks algorithms and consensus control against each other, the optimizer, topology and workload.
class GossipContradictions : private Inspection {
 public:
  using Inspection::Inspection;

  void find() const {
    check_algorithms();
    check_critical();
    check_measured_steps();
  }

 private:
  void check_measured_steps() const {
    if (scenario_.run.measures_all_steps || !sound({"phase", "algorithm"})) return;
    bool needs_all = scenario_.run.estimates == Estimates::kAlways;
    for (std::size_t i = 0; i < phases_run(scenario_); ++i)
      needs_all |= control_of(scenario_, i).target().has_value();
    if (needs_all)
      add("run.measure",
          "is \"recorded\", but consensus control and run.estimates need the consensus distance of "
          "every step",
          "expected \"all\"");
  }

  void check_algorithms() const {
    check_algorithm("algorithm", scenario_.algorithm);
    for (std::size_t i = 0; i < scenario_.phase.size(); ++i)
      if (const auto& own = scenario_.phase[i].algorithm)
        check_algorithm(fmt::format("phase.{}.algorithm", i), *own);
  }

  void check_algorithm(const std::string& key, const AlgorithmConfig& algorithm) const {
    if (!sound({key, "topology"})) return;
    if (sim::is_asynchronous(sim::rule_of(algorithm.rule)->mixing())) check_asynchronous(algorithm);
    if (algorithm.quorum == 1 && algorithm.grace.count() > 0)
      add(key + ".grace", "has no effect if the average waits for all nodes",
          "expected a quorum below 1");
    if (sim::has_fixed_exchanges(algorithm.rule)) {
      if (algorithm != AlgorithmConfig{.rule = algorithm.rule,
                                       .quorum = algorithm.quorum,
                                       .grace = algorithm.grace,
                                       .round = algorithm.round})
        add(key,
            fmt::format("\"{}\" has a fixed communication pattern", sim::rule_name(algorithm.rule)),
            "remove gossip_rounds, control and mixing_scale");
      return;
    }
    if (algorithm.quorum < 1 && sim::last_gossip(algorithm.rule))
      add(key + ".quorum",
          fmt::format("is below 1, but \"{}\" uses gossip, which has no quorum",
                      sim::rule_name(algorithm.rule)),
          "expected 1, or an algorithm with only exact averages");
    check_control(key, algorithm);
    check_own_mixing(key, algorithm);
    check_scale(key + ".mixing_scale.from_epoch", algorithm.mixing_scale);
    if (algorithm.mixing_scale == sim::MixingScale{} && algorithm.gossip_rounds == 1) return;
    if (!sim::last_gossip(algorithm.rule))
      add(key, "the algorithm uses only exact averages",
          "remove gossip_rounds and mixing_scale, which apply only to gossip");
    else if (sim::extra_numbers(sim::rule_of(algorithm.rule)->mixing()) > 0 &&
             algorithm.mixing_scale != sim::MixingScale{})
      add(key + ".mixing_scale",
          fmt::format("is not supported by \"{}\"", sim::rule_name(algorithm.rule)),
          "expected 1, or another algorithm");
  }

  // The consensus step size and the predictions of control assume that nodes average with W.
  void check_own_mixing(const std::string& key, const AlgorithmConfig& algorithm) const {
    const sim::Mixing mixing = sim::rule_of(algorithm.rule)->mixing();
    if (!std::holds_alternative<sim::ByEdge>(mixing) &&
        !std::holds_alternative<sim::Aggregation>(mixing))
      return;
    const std::string what =
        fmt::format("needs an average by W, but \"{}\" combines its messages in another way",
                    sim::rule_name(algorithm.rule));
    if (algorithm.mixing_scale != sim::MixingScale{}) add(key + ".mixing_scale", what, "remove it");
    if (algorithm.control.target()) add(key + ".control", what, "remove it");
  }

  // Rejects measurements that need the gradients or mixing of all nodes in the same step.
  void check_asynchronous(const AlgorithmConfig& algorithm) const {
    const std::string what = fmt::format("is not supported by \"{}\", which is asynchronous",
                                         sim::rule_name(algorithm.rule));
    if (scenario_.run.estimates == Estimates::kAlways)
      add("run.estimates", what, "expected \"control\" or \"never\"");
    if (scenario_.run.evaluate_before_mixing)
      add("run.evaluate_before_mixing", what, "expected false");
  }

  // Checks that γ can decay from 1 along with the learning rate.
  void check_scale(const std::string& key, const sim::MixingScale& scale) const {
    const sim::LearningRate& rate = scenario_.optimizer.learning_rate;
    if (!scale.from_epoch || !sound({"optimizer.learning_rate"})) return;
    if (*scale.from_epoch < rate.warmup_epochs)
      add(key,
          fmt::format("{} is within the warm-up of {} epochs", *scale.from_epoch,
                      rate.warmup_epochs),
          "expected an epoch after the warm-up");
    else if (const auto step = step_of(*scale.from_epoch);
             step && *step < rate.warmup_steps.value_or(0))
      add(key,
          fmt::format("{} is within the warm-up of {} steps", *scale.from_epoch,
                      *rate.warmup_steps),
          "expected an epoch after the warm-up");
    else if (rate.peak == 0)
      add(key, "makes the mixing scale follow the learning rate, which is 0",
          "expected a learning rate above 0");
  }

  // Returns the first step of an epoch, or nullopt if it depends on a dataset that hasn't been
  // read.
  std::optional<std::int64_t> step_of(double epoch) const {
    if (!sound({"workload", "cluster.clients"})) return std::nullopt;
    const std::int64_t steps = steps_per_epoch(scenario_).value_or(0);
    if (steps <= 0) return std::nullopt;
    return sim::RunLength{.steps_per_epoch = static_cast<double>(steps)}.step_of_epoch(epoch);
  }

  void check_control(const std::string& key, const AlgorithmConfig& algorithm) const {
    const sim::Control& control = algorithm.control;
    if (control.none()) return;
    if (!sim::last_gossip(algorithm.rule)) {
      add(key + ".control", "the algorithm uses only exact averages",
          "remove the control, or use an algorithm with gossip");
      return;
    }
    if (const auto* budget = control.get<sim::RoundBudget>()) {
      if (budget->bytes.has_value() == budget->time.has_value())
        add(key + ".control",
            budget->bytes ? "the budget has both bytes and time"
                          : "the budget has neither bytes nor time",
            "set exactly one of the two");
      return;
    }
    if (const auto* schedule = control.get<sim::TargetSchedule>())
      check_schedule(key + ".control", *schedule);
    const bool adaptive = control.get<sim::AdaptiveTarget>() != nullptr;
    const bool critical = control.get<sim::CriticalTarget>() != nullptr;
    bool lacks_model = false, precedes_gradient = false;
    for (const sim::Exchange& one : controlled_exchanges(*sim::rule_of(algorithm.rule))) {
      lacks_model |= !one.variables.has(sim::kModel);
      precedes_gradient |= one.order != sim::Order::kAdaptThenCombine;
    }
    if (lacks_model)
      add(key + ".control", "repeats the last gossip exchange of a step, which doesn't include x",
          "expected exchanges whose last gossip includes x, or no control");
    if ((adaptive || critical) && precedes_gradient)
      add(key + ".control",
          fmt::format(
              "\"{}\" needs the step's gradient, but the algorithm gossips before it is known",
              adaptive ? "adaptive" : "critical"),
          "expected order = \"adapt_then_combine\", or another control");
    if (critical && (algorithm.round.local_epochs || rule_of(algorithm)->period() > 1))
      add(key + ".control", "\"critical\" can't be used with period > 1",
          "expected another control, or period = 1");
    if (scenario_.run.timing_only && sound({"run.timing_only"}))
      add(key + ".control", "a timing-only run has no consensus distance to control",
          "remove the control, or set run.timing_only = false");
    if (control.max_rounds < algorithm.gossip_rounds)
      add(key + ".control.max_rounds",
          fmt::format("{} is below gossip_rounds = {}", control.max_rounds,
                      algorithm.gossip_rounds),
          "expected at least gossip_rounds");
    if (every(control.estimator) > control.max_rounds)
      add(key + ".control.estimator.every",
          fmt::format("{} is above max_rounds = {}", every(control.estimator), control.max_rounds),
          "expected at most max_rounds");
  }

  void check_critical() const {
    if (!sound({"phase", "algorithm", "optimizer", "topology", "workload"})) return;
    std::set<std::string> reported;
    for (std::size_t i = 0; i < phases_run(scenario_); ++i) {
      if (control_of(scenario_, i).get<sim::CriticalTarget>() == nullptr) continue;
      const std::string key = algorithm_key(scenario_, i) + ".control", what = without_estimate(i);
      if (what.empty() || !reported.insert(key).second) continue;
      add(key, "\"critical\" can't be used " + what, "expected another control");
    }
  }

  std::string without_estimate(std::size_t phase) const {
    if (nodes() == 1) return "with one node, whose consensus distance is always 0";
    OptimizerConfig own = scenario_.optimizer;
    if (!scenario_.phase.empty()) own = optimizer_of(scenario_.phase[phase], own);
    if (std::isnan(sim::reach(own.rule, 1)))
      return "with an optimizer that rescales gradients, for which the critical consensus distance "
             "isn't defined";
    const sim::LearningRate& rate = own.learning_rate;
    if (rate.peak == 0 && (rate.warmup_from == 0 || !rate.has_warmup()))
      return "with a learning rate of 0, since smoothness can't be estimated without updates";
    const auto* q = std::get_if<models::QuadraticConfig>(&scenario_.workload);
    const bool flat = q && std::ranges::count(q->curvature, 0) == std::ssize(q->curvature);
    return flat ? "with curvature = 0, since the critical distance is infinite" : "";
  }

  void check_schedule(const std::string& key, const sim::TargetSchedule& schedule) const {
    const std::vector<double>& epochs = schedule.epochs;
    if (epochs.size() != schedule.distances.size() || epochs.empty())
      add(key + ".distances",
          fmt::format("found {} distances for {} epochs", schedule.distances.size(), epochs.size()),
          "expected one for each epoch, and at least one");
    if (std::ranges::adjacent_find(epochs, std::ranges::greater_equal{}) != epochs.end())
      add(key + ".epochs", "the epochs are not ascending",
          "expected each epoch above the one before");
  }
};

class Contradictions : private Inspection {
 public:
  using Inspection::Inspection;

  void find() const {
    check_optimizer();
    check_run();
    check_steps();
    check_phases();
    check_end_phase();
    if (const auto* quadratic = std::get_if<models::QuadraticConfig>(&scenario_.workload))
      check_curvature(*quadratic);
    if (const auto* network = std::get_if<NetworkWorkload>(&scenario_.workload))
      check_samples(*network);
  }

 private:
  void check_optimizer() const {
    const OptimizerConfig& optimizer = scenario_.optimizer;
    check_schedule("optimizer.learning_rate", optimizer.learning_rate);
    if (sound({"optimizer"})) check_nesterov("optimizer.nesterov", optimizer.rule);
  }

  void check_nesterov(const std::string& key, const sim::Optimizer& optimizer) const {
    const auto* sgd = std::get_if<sim::Sgd>(&optimizer);
    if (sgd == nullptr || !sgd->nesterov) return;
    if (sgd->momentum == 0) add(key, "is true, but momentum is 0", "expected momentum > 0");
    if (sgd->dampening != 0) add(key, "is true, but dampening isn't 0", "expected dampening = 0");
  }

  // Rejects the keys `stem`_epochs and `stem`_steps together.
  void check_unit(const std::string& stem, bool has_both) const {
    if (has_both && sound({stem + "_epochs", stem + "_steps"}))
      add(stem + "_steps", fmt::format("can't be combined with {}_epochs", stem),
          "remove one of the two");
  }

  void check_schedule(const std::string& key, const sim::LearningRate& rate) const {
    if (!sound({key})) return;
    check_unit(key + ".warmup", rate.warmup_steps && rate.warmup_epochs > 0);
    const std::vector<double>& at = rate.decay_at;
    if (std::ranges::adjacent_find(at, std::ranges::greater_equal{}) != at.end())
      add(key + ".decay_at", "the fractions are not ascending",
          "expected each fraction above the one before");
    if (!at.empty() && rate.schedule != sim::Decay::kSteps)
      add(key + ".decay_at", "the selected schedule doesn't use this key",
          "expected schedule = \"steps\"");
    if (rate.end != 0 && !rate.has_end())
      add(key + ".end", "the selected schedule doesn't use this key",
          "expected schedule = \"cosine\", \"linear\" or \"wsd\"");
    if (rate.decay_fraction != sim::LearningRate{}.decay_fraction &&
        rate.schedule != sim::Decay::kWarmupStableDecay)
      add(key + ".decay_fraction", "the selected schedule doesn't use this key",
          "expected schedule = \"wsd\"");
  }

  void check_phase_optimizer(const std::string& key, const Phase& phase) const {
    if (!phase.optimizer || !sound({"optimizer", key})) return;
    const PhaseOptimizer& own = *phase.optimizer;
    if (own.learning_rate) check_schedule(key + ".learning_rate", *own.learning_rate);
    const sim::Optimizer all = optimizer_of(phase, scenario_.optimizer).rule;
    const auto* sgd = std::get_if<sim::Sgd>(&all);
    if (sgd == nullptr && (own.momentum || own.nesterov))
      add(key + (own.momentum ? ".momentum" : ".nesterov"),
          "only the optimizer \"sgd\" uses this key",
          "remove it; with other optimizers, a phase can change only the weight decay and the "
          "learning rate");
    if (own.nesterov)
      check_nesterov(key + ".nesterov", all);
    else if (own.momentum && sgd != nullptr && sgd->nesterov && sgd->momentum == 0)
      add(key + ".momentum", "is 0, but nesterov is true in [optimizer]",
          "set nesterov = false in this phase as well");
  }

  void check_run() const {
    const RunConfig& run = scenario_.run;
    if (run.epochs && run.steps && sound({"run.epochs", "run.steps"}))
      add("run.steps", "can't be combined with run.epochs", "remove one of the two");
    check_unit("run.evaluate_every", run.evaluate_every_steps && run.evaluate_every_epochs > 0);
    check_unit("run.checkpoint_every",
               run.checkpoint_every_steps && run.checkpoint_every_epochs > 0);
    if (run.batch_norm_statistics == BatchNormStatistics::kRecompute &&
        run.train_samples_evaluated < 2 &&
        sound({"run.batch_norm_statistics", "run.train_samples_evaluated"}))
      add("run.batch_norm_statistics",
          fmt::format("is \"recompute\", but run.train_samples_evaluated is {}",
                      run.train_samples_evaluated),
          "expected run.train_samples_evaluated >= 2");
    if (run.timing_only && run.stop_when.needs_evaluations() && sound({"run.stop_when"}))
      add("run.stop_when", "can't be combined with run.timing_only, which evaluates nothing",
          "remove one of the two, or stop only on simulated_time or bytes_sent");
    if (run.timing_only && scenario_.output.models != StoredModels::kNone && sound({"output"}))
      add("output.models", "can't be combined with run.timing_only, which trains no model",
          "remove one of the two");
    check_stop(run);
    const bool exact = std::holds_alternative<models::QuadraticConfig>(scenario_.workload);
    if (run.sharpness && run.gradient_samples == 0 && !exact && sound({"run.gradient_samples"}))
      add("run.sharpness", "is true, but there are no samples to measure it on",
          "expected run.gradient_samples >= 1");
    if (run.evaluate_before_mixing && run.evaluate_local_models == sim::LocalModels::kNever)
      add("run.evaluate_before_mixing", "is true, but evaluate_local_models is \"never\"",
          "expected evaluate_local_models = \"end\" or \"always\"");
  }

  // Rejects early-stopping conditions that no evaluation can meet.
  void check_stop(const RunConfig& run) const {
    if (run.stop_when == sim::StopWhen{} || !sound({"run.stop_when", "workload"})) return;
    if (run.stop_when.needs_evaluations() && run.evaluate_every_epochs == 0 &&
        !run.evaluate_every_steps &&
        sound({"run.evaluate_every_epochs", "run.evaluate_every_steps"}))
      add("run.stop_when", "can't stop the run early, since only its end is evaluated",
          "expected run.evaluate_every_epochs >= 1, or run.evaluate_every_steps");
    if (const auto steps = run.stop_when.steps;
        steps && !run.timing_only && sound({"run.evaluate_every_steps"}) &&
        (!run.evaluate_every_steps || *steps % *run.evaluate_every_steps != 0))
      add("run.stop_when.steps", fmt::format("found {}, where the run isn't evaluated", *steps),
          "expected a multiple of run.evaluate_every_steps");
    const bool has_bound = run.stop_when.at_least || run.stop_when.at_most;
    if (run.stop_when.metric.has_value() != has_bound)
      add("run.stop_when",
          has_bound ? "has a bound without a metric" : "has a metric without a bound",
          "expected metric together with at_least or at_most");
    const bool tests = run.stop_when.test_accuracy || run.stop_when.test_loss;
    if (tests && std::holds_alternative<models::QuadraticConfig>(scenario_.workload))
      add("run.stop_when", "a quadratic objective has no test samples", "use train_loss instead");
  }

  void check_curvature(const models::QuadraticConfig& quadratic) const {
    const auto length = static_cast<std::int64_t>(quadratic.curvature.size());
    if (!sound({"workload.curvature", "workload.dimension"})) return;
    if (length != 1 && length != quadratic.dimension)
      add("workload.curvature",
          fmt::format("found a list of {} for {} dimensions", length, quadratic.dimension),
          "expected one for each dimension, or a single value for all");
  }

  std::string owners() const {
    return fmt::format("{} {}", shard_count(), shard_count() > nodes() ? "clients" : "nodes");
  }

  void check_samples(const NetworkWorkload& network) const {
    const auto* synthetic = std::get_if<models::SyntheticImages>(&network.dataset);
    if (synthetic != nullptr && !scenario_.run.timing_only) check_size(*synthetic);
    const std::optional<std::int64_t> samples = train_samples(network);
    if (!samples || !sound({"workload.batch_size", "workload.train_samples",
                            "workload.validation_samples", "topology", "cluster.clients"}))
      return;
    if (*samples <= 0)
      return add("workload.validation_samples",
                 fmt::format("holds out {} of {} training samples", network.validation_samples,
                             *samples + network.validation_samples),
                 "expected fewer, so that some remain for training");
    const std::int64_t shard = *samples / shard_count();
    if (shard > 0 && sound({"workload.partition"})) check_partition(network.partition, *samples);
    if (network.batch_size <= shard) return;
    // A DataLoader may yet replace the default.
    if (std::holds_alternative<models::GivenNetwork>(network.model) &&
        !given("workload.batch_size"))
      return;
    if (std::holds_alternative<models::PartitionFile>(network.partition) ||
        std::holds_alternative<models::GivenPartition>(network.partition))
      return;
    add("workload.batch_size",
        fmt::format("{} is more than a node's shard of {} samples ({} over {})", network.batch_size,
                    shard, *samples, owners()),
        "expected at most the shard size");
  }

  void check_partition(const models::PartitionKind& partition, std::int64_t samples) const {
    const std::int64_t shard = samples / shard_count();
    const auto* shards = std::get_if<models::Shards>(&partition);
    const auto* by_label = std::get_if<models::ByLabel>(&partition);
    const std::string pieces = "workload.partition.shards_per_node";
    if (shards != nullptr && shard % shards->shards_per_node != 0)
      add(pieces,
          fmt::format("{}{} doesn't divide a node's {} samples ({} over {})",
                      shards->shards_per_node, given(pieces) ? "" : ", the default,", shard,
                      samples, owners()),
          fmt::format("expected a divisor of {}, such as {}, or another train_samples", shard,
                      base::divisors_near(shard, shards->shards_per_node)));
    if (by_label != nullptr && by_label->classes_per_node > shard)
      add("workload.partition.classes_per_node",
          fmt::format("{} classes are more than a node's {} samples", by_label->classes_per_node,
                      shard),
          fmt::format("expected at most {}", shard));
  }

  void check_size(const models::SyntheticImages& images) const {
    const std::int64_t bytes = images.pixels();
    const std::int64_t samples = images.train_samples + images.test_samples;
    if (samples > models::kMaxSyntheticBytes / bytes && sound({"workload"}))
      add("workload.train_samples",
          fmt::format("{} images of {} bytes are too much synthetic data", samples, bytes),
          fmt::format("expected at most {} bytes in all", models::kMaxSyntheticBytes));
  }

  void check_steps() const {
    const std::optional<std::int64_t>& epochs = scenario_.run.epochs;
    if (!epochs || !sound({"run.epochs", "run.steps", "workload", "topology"})) return;
    const auto steps = steps_per_epoch(scenario_).value_or(0);
    if (steps > 0 && *epochs > kMaxSteps / steps)
      add(length_key(scenario_.run),
          fmt::format("{} epochs of {} steps are too long", *epochs, steps),
          fmt::format("expected at most {} steps", kMaxSteps));
  }

  void check_phases() const {
    double before = 0;
    for (std::size_t i = 0; i < scenario_.phase.size(); ++i) {
      const Phase& phase = scenario_.phase[i];
      const std::string key = fmt::format("phase.{}", i);
      if (phase.topology && sound({key + ".topology"}))
        check_nodes(key + ".topology", *phase.topology);
      check_phase_optimizer(key + ".optimizer", phase);
      if (!sound({key + ".until", key + ".until_epoch"})) continue;
      if (phase.until && phase.until_epoch)
        add(key + ".until_epoch", "can't be combined with until", "remove one of the two");
      else if (!phase.until && !phase.until_epoch)
        add(key, "has no end", "expected until or until_epoch in each phase but the last");
      else if (check_decay(key + ".until", phase))
        if (const std::optional<double> end = end_of(i); end && check_end(i, before)) before = *end;
    }
  }

  void check_end_phase() const {
    const std::optional<std::int64_t>& end = scenario_.run.end_after_phase;
    const std::int64_t phases = std::max<std::int64_t>(1, std::ssize(scenario_.phase));
    if (!end || *end < phases || !sound({"run.end_after_phase"})) return;
    if (scenario_.phase.empty() && !sound({"phase"})) return;  // the phases failed to parse
    add("run.end_after_phase", fmt::format("there is no phase {}", *end),
        phases == 1 ? "expected 0, the only one" : fmt::format("expected 0 to {}", phases - 1));
  }

  bool check_decay(const std::string& key, const Phase& phase) const {
    const sim::LearningRate& rate = scenario_.optimizer.learning_rate;
    if (!phase.until || fraction_of(*phase.until, rate)) return true;
    if (!sound({"optimizer.learning_rate"})) return false;
    const std::size_t decays = rate.decay_at.size();
    add(key,
        fmt::format(
            "there is no such decay, since optimizer.learning_rate.decay_at has {} fraction{}",
            decays, decays == 1 ? "" : "s"),
        decays == 0   ? "expected a fraction of training"
        : decays == 1 ? "expected \"lr_decay:1\""
                      : fmt::format("expected \"lr_decay:1\" to \"lr_decay:{}\"", decays));
    return false;
  }

  void check_nodes(const std::string& key, const topologies::TopologySpec& topology) const {
    if (topologies::nodes(topology) == nodes() || !sound({"topology"})) return;
    add(key + ".nodes",
        fmt::format("the phase has {} nodes, but [topology] has {}", topologies::nodes(topology),
                    nodes()),
        "expected the same number of nodes in all phases");
  }

  // Returns the end of the phase as a fraction of the run, or nullopt if it depends on a dataset
  // that hasn't been read, or on the period of a Python rule.
  std::optional<double> end_of(std::size_t i) const {
    if (!scenario_.phase[i].until && !sound({"run", "workload", "topology"})) return std::nullopt;
    const bool is_given =
        std::holds_alternative<sim::GivenRule::Config>(algorithm_of(scenario_, 0).rule);
    if (!scenario_.phase[i].until && scenario_.run.rounds && is_given) return std::nullopt;
    return end_fraction(scenario_, i);
  }

  bool check_end(std::size_t i, double before) const {
    const Phase& phase = scenario_.phase[i];
    const double end = *end_of(i);
    const bool last = i + 1 == scenario_.phase.size();
    const std::string key = fmt::format("phase.{}.{}", i, phase.until ? "until" : "until_epoch");
    if (end > 1 || (last && end < 1))
      add(key, fmt::format("the phase ends at {:.6g} of the run", end),
          last ? "expected the last phase to end with the run" : "expected an end within the run");
    else if (end <= before)
      add(key,
          fmt::format("the phase ends at {:.6g} of the run, and the previous phase at {:.6g}", end,
                      before),
          "expected each phase to end after the previous one");
    return before < end && end <= 1;
  }
};

}  // namespace

void require_consistent_algorithms(const Scenario& scenario) {
  Report report({""});
  const Value root{Table{}, kNoText};
  GossipContradictions(scenario, root, report).find();
  if (!servers(scenario).empty()) find_cluster_contradictions(scenario, root, report);
  report.throw_if_any();
}

void find_contradictions(const Scenario& scenario, const Value& root, Report& report) {
  find_cluster_contradictions(scenario, root, report);
  if (scenario.script) return;
  GossipContradictions(scenario, root, report).find();
  Contradictions(scenario, root, report).find();
}

}  // namespace consim::scenarios
