#include "run/notes/idle_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <string_view>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "base/joined.h"
#include "run/assembly/network.h"
#include "run/assembly/overlap.h"

namespace consim::run {

using namespace scenarios;
namespace {

// Returns why a distribution always gives the factor 1, or "".
std::string why_constant(const sim::Distribution& spread) {
  if (spread == sim::Distribution(sim::LogNormal{0})) return "sigma is 0";
  if (spread == sim::Distribution(sim::ShiftedExponential{1})) return "shift is 1";
  if (spread == sim::Distribution(sim::Uniform{1, 1})) return "low and high are 1";
  const auto* transient = std::get_if<sim::Transient>(&spread);
  if (transient == nullptr) return "";
  if (transient->probability == 0) return "probability is 0";
  return transient->factor == 1 ? "factor is 1" : "";
}

// Returns whether a sparsifier rounds to all entries of tensors up to this size.
bool keeps_everything(const sim::Compression& by, std::int64_t size) {
  const auto keeps = [](double fraction, std::int64_t entries) {
    return std::max(1LL, std::llround(fraction * static_cast<double>(entries))) >= entries;
  };
  if (const auto* top = std::get_if<sim::TopK>(&by)) return keeps(top->fraction, size);
  if (const auto* random = std::get_if<sim::RandomK>(&by)) return keeps(random->fraction, size);
  const auto* chunked = std::get_if<sim::ChunkedTopK>(&by);
  return chunked != nullptr && !chunked->two_bits &&
         keeps(chunked->fraction, std::min(size, chunked->chunk));
}

class IdleValues {
 public:
  IdleValues(const Scenario& scenario, const Assembly& parts)
      : scenario_(scenario), parts_(parts), length_(parts.learning_rate.run) {
    check_stragglers();
    check_members();
    check_other_faults();
    check_network();
    check_switches();
    for (std::size_t i = 0; i < parts.phases.size(); ++i) check_algorithm(i);
    if (scenario.output.extendable) return;  // its length is provisional
    check_intervals();
    if (!scenario.run.timing_only && !parts.learning_rate.given) check_schedules();
  }

  const std::vector<base::Note>& notes() const { return notes_; }

 private:
  using Keys = std::vector<std::pair<std::string_view, bool>>;  // names, and whether they are idle

  void add(const std::string& table, const Keys& keys, const std::string& cause) {
    std::vector<std::string> names;
    for (const auto& [name, is_idle] : keys)
      if (is_idle) names.push_back(table + std::string(name));
    if (!names.empty()) add_note(base::joined(names, ", "), base::no_effect(names, cause));
  }

  void add_note(const std::string& key, const std::string& text) {
    notes_.emplace_back(text, base::NoteKind::kCaveat, key);
  }

  int node_count() const { return parts_.machine.cluster.nodes; }

  void check_stragglers() {
    const sim::Stragglers& stragglers = scenario_.cluster.stragglers;
    if (const auto* some = std::get_if<sim::Slowdown>(&stragglers))
      add("cluster.", {{"stragglers", some->fraction == 0 || some->factor == 1}},
          some->fraction == 0 ? "fraction is 0" : "factor is 1");
    const auto is_one = [](const auto& entry) { return entry.second == 1; };
    if (const auto* listed = std::get_if<sim::SlowNodes>(&stragglers))
      add("cluster.", {{"stragglers", std::ranges::all_of(listed->slow, is_one)}},
          "every factor in slow is 1");
  }

  void check_members() {
    const sim::MemberConfig& members = scenario_.cluster.members;
    const auto stays_throughout = [&](const sim::MembershipSpan& stay) {
      return stay.from == 0 && stay.until.value_or(length_.steps) == length_.steps;
    };
    if (const auto* listed = std::get_if<sim::GivenMembers>(&members))
      add("cluster.", {{"members", std::ranges::all_of(listed->list, stays_throughout)}},
          "no node in its list joins late or leaves early");
    const auto* random = std::get_if<sim::RandomMembers>(&members);
    if (random == nullptr) return;
    add("cluster.", {{"members", *random == sim::RandomMembers{} || length_.steps < 3}},
        length_.steps < 3 ? "random churn needs at least 3 steps" : "late and leaving are 0");
  }

  void check_other_faults() {
    const ClusterConfig& cluster = scenario_.cluster;
    const std::string constant = why_constant(cluster.jitter);
    add("cluster.", {{"jitter", !constant.empty()}}, constant);
    add("cluster.", {{"outages", cluster.outages == sim::OutageConfig(sim::GivenOutages{})}},
        "its list is empty");
    const bool has_attack = !std::holds_alternative<sim::NoAttack>(cluster.attackers);
    add("cluster.",
        {{"attackers", has_attack && !scenario_.run.timing_only && !parts_.phases[0].is_attacked}},
        "fraction is 0");
  }

  void check_network() {
    const NetworkConfig& network = scenario_.cluster.network;
    const sim::Cluster& cluster = parts_.machine.cluster;
    const std::string table = "cluster.network.";
    if (network.has_links_to_server()) {
      if (!cluster.speeds)
        add(table, {{"port", network.port.has_value()}, {"upload", network.upload.has_value()}},
            "it isn't below the bandwidth");
    } else if (network.upload) {
      NetworkConfig symmetric = network;
      symmetric.upload.reset();
      sim::Cluster other{.nodes = cluster.nodes};
      connect(other, symmetric);
      const auto rates = [](const sim::Cable& one) {
        return std::pair(one.bandwidth, one.rate(true));
      };
      add(table,
          {{"upload",
            std::ranges::equal(cluster.fabric.cables, other.fabric.cables, {}, rates, rates)}},
          "it isn't below the bandwidth of any host's port");
    }
    add(table, {{"host_bandwidth", network.host_bandwidth && cluster.fabric.hosts == 1}},
        "no message leaves the server");
    add(table, {{"window", network.window > base::Bytes{} && !may_fill_window(cluster)}},
        "window / (2 × latency) exceeds the bandwidth of every route");
    if (network.bucket <= base::Bytes{}) return;
    const base::Bytes size = overlapped(parts_).largest();
    add(table, {{"bucket", size.count > 0 && size <= network.bucket}},
        fmt::format("the whole gradient of {} fits in one bucket", base::to_string(size)));
  }

  void check_switches() {
    const NetworkConfig& network = scenario_.cluster.network;
    const int hosts = host_count(network, node_count());
    const std::string table = "cluster.network.fabric.";
    const std::string cause = fmt::format("all {} hosts are on one switch", hosts);
    if (const auto* tree = std::get_if<sim::FatTree>(&network.fabric);
        tree != nullptr && hosts <= tree->hosts_per_switch)
      add(table,
          {{"oversubscription", tree->oversubscription > 1},
           {"hop_latency", tree->hop_latency.count() > 0}},
          cause);
    if (const auto* fly = std::get_if<sim::Dragonfly>(&network.fabric);
        fly != nullptr && hosts <= fly->hosts_per_switch)
      add(table, {{"hop_latency", fly->hop_latency.count() > 0}}, cause);
    if (const auto* dgx = std::get_if<sim::Dgx1>(&network.fabric))
      add(table, {{"ports", *dgx != sim::Dgx1{} && hosts <= sim::Dgx1::kGpus}},
          "all nodes are in one server");
  }

  void check_algorithm(std::size_t i) {
    const AlgorithmConfig& algorithm = parts_.phases[i].algorithm;
    const std::string table = algorithm_key(scenario_, i) + ".";
    check_quorum(table, {algorithm.quorum, algorithm.grace}, 1);
    if (const auto* own = std::get_if<sim::DecoupledDiLoCo::Config>(&algorithm.rule))
      check_quorum(table, {own->quorum, own->grace}, sim::DecoupledDiLoCo::Config{}.quorum);
    std::visit([&](const auto& rule) { check_rule_keys(table, rule); }, algorithm.rule);
    if (const auto& epoch = algorithm.mixing_scale.from_epoch;
        epoch && !scenario_.output.extendable)
      add(table, {{"mixing_scale", length_.step_of_epoch(*epoch) >= length_.steps}},
          fmt::format("from_epoch is reached after {} steps, and the run has {}",
                      length_.step_of_epoch(*epoch), length_.steps));
  }

  void check_quorum(const std::string& table, std::pair<double, base::Duration> quorum,
                    double usual) {
    const auto [fraction, grace] = quorum;
    const auto all = static_cast<std::size_t>(node_count());
    if (sim::nodes_of(fraction, all) < all) return;
    add(table, {{"quorum", fraction < 1 && fraction != usual}, {"grace", grace.count() > 0}},
        fmt::format("a quorum of {} waits for all {} nodes", fraction, all));
  }

  template <class Config>
  void check_rule_keys(const std::string& table, const Config& rule) {
    if constexpr (requires { keeps_everything(rule.compression, 1); })
      add(table, {{"compression", keeps_everything(rule.compression, largest_tensor())}},
          "its fraction rounds to all entries of every tensor");
    if constexpr (std::is_same_v<Config, sim::StreamingDiLoCo::Config>)
      add(table, {{"local_weight", rule.delay == 0 && rule.kept != Config{}.kept}}, "delay is 0");
    if constexpr (std::is_same_v<Config, sim::DiLoCo::Config>)
      add(table, {{"outer_nesterov", !rule.outer_nesterov && rule.outer_momentum == 0}},
          "outer_momentum is 0");
    if constexpr (std::is_same_v<Config, sim::EventTriggered::Config>)
      add(table, {{"per_learning_rate", rule.per_learning_rate && rule.threshold == 0}},
          "threshold is 0");
  }

  // A run without a model sends one tensor of float32.
  std::int64_t largest_tensor() const {
    if (!parts_.machine.learner) return parts_.machine.cluster.message_size.count / 4;
    std::int64_t size = 0;
    for (const sim::ParameterBlock& block : parts_.machine.learner->layout().blocks)
      size = std::max(size, block.size);
    return size;
  }

  void check_intervals() {
    const RunConfig& run = scenario_.run;
    const auto check = [&](const char* key, std::int64_t steps, const char* outcome) {
      if (steps > length_.steps)
        add_note(fmt::format("run.{}", key),
                 fmt::format("run.{} gives an interval of {} steps, but the run has {}, so {}", key,
                             steps, length_.steps, outcome));
    };
    check("record_every_steps", run.record_every_steps, "only its last step is recorded");
    check(run.checkpoint_every_steps ? "checkpoint_every_steps" : "checkpoint_every_epochs",
          parts_.checkpoint_every, "only the timed checkpoints are saved");
    if (!run.timing_only && (run.evaluate_every_steps || run.evaluate_every_epochs > 1))
      check(run.evaluate_every_rounds  ? "evaluate_every_rounds"
            : run.evaluate_every_steps ? "evaluate_every_steps"
                                       : "evaluate_every_epochs",
            parts_.plan.evaluate_every, "only the initial and the final model are evaluated");
  }

  void check_schedules() {
    for (std::size_t i = 0; i < parts_.phases.size(); ++i)
      if (i < scenario_.phase.size() && scenario_.phase[i].optimizer &&
          scenario_.phase[i].optimizer->learning_rate)
        check_schedule(fmt::format("phase.{}.optimizer.learning_rate.", i),
                       *scenario_.phase[i].optimizer->learning_rate);
      else
        check_schedule("optimizer.learning_rate.", scenario_.optimizer.learning_rate);
  }

  void check_schedule(const std::string& table, const sim::LearningRate& rate) {
    const auto steps = static_cast<double>(length_.steps);
    const double warmup = rate.warmup_steps ? static_cast<double>(*rate.warmup_steps)
                                            : rate.warmup_epochs * length_.steps_per_epoch;
    const char* const key = rate.warmup_steps ? "warmup_steps" : "warmup_epochs";
    const bool is_stepwise = rate.schedule == sim::Decay::kSteps;
    if (warmup >= steps && rate.warmup_from != rate.peak)
      return add_note(table + "warmup",
                      fmt::format("{}{} gives a warm-up of {:.0f} steps, but the run has {}, so "
                                  "the learning rate never reaches its peak{}",
                                  table, key, std::ceil(warmup), length_.steps,
                                  !rate.decay_at.empty()
                                      ? " and decay_at never applies"
                                      : (is_stepwise ? "" : " and the schedule never begins")));
    add(table,
        {{key,
          is_stepwise && rate.decay_at.empty() && warmup > 0 && rate.warmup_from == rate.peak}},
        "warmup_from equals peak");
    add(table, {{"schedule", rate.has_end() && rate.end == rate.peak && rate.peak > 0}},
        "end equals peak");
    add(table,
        {{"schedule",
          rate.schedule == sim::Decay::kWarmupStableDecay && rate.decay_fraction * steps <= 1}},
        fmt::format("a decay_fraction of {} of {} steps leaves no step with a lower rate",
                    rate.decay_fraction, length_.steps));
    check_milestones(table, rate);
  }

  void check_milestones(const std::string& table, const sim::LearningRate& rate) {
    const std::vector<double>& at = rate.decay_at;
    const bool ends_phases = std::ranges::any_of(scenario_.phase, [](const Phase& phase) {
      return phase.until && std::holds_alternative<LearningRateDecay>(*phase.until);
    });
    if (rate.decay_factor == 1)
      return add(table, {{"decay_at", !at.empty() && !ends_phases}}, "decay_factor is 1");
    for (std::size_t k = 0; k < at.size(); ++k) {
      const std::int64_t step = length_.step_at(at[k]);
      if (step >= length_.steps)
        add(table, {{fmt::format("decay_at.{}", k), true}},
            fmt::format("{} of {} steps rounds up to the end of the run", at[k], length_.steps));
      else if (k > 0 && step == length_.step_at(at[k - 1]))
        notes_.push_back(fmt::format(
            "{}decay_at has {} and {}, which both round up to step {}, so the two decays coincide",
            table, at[k - 1], at[k], step));
    }
  }

  const Scenario& scenario_;
  const Assembly& parts_;
  sim::RunLength length_;
  std::vector<base::Note> notes_;
};

}  // namespace

std::vector<base::Note> idle_values(const Scenario& scenario, const Assembly& parts) {
  return IdleValues(scenario, parts).notes();
}

std::string missed_outages_note(const Scenario& scenario, base::Time end) {
  const sim::OutageConfig& config = scenario.cluster.outages;
  if (std::holds_alternative<sim::NoOutages>(config) || scenario.output.extendable ||
      phases_run(scenario) < scenario.phase.size())
    return "";
  const base::Duration length = end - base::kStart;
  const std::string cause =
      fmt::format("the run ended after {:.4g} s of simulated time, before ", base::seconds(length));
  if (const auto* listed = std::get_if<sim::GivenOutages>(&config)) {
    constexpr std::size_t kMaxListed = 5;
    std::vector<std::string> keys;
    std::size_t missed = 0;
    for (std::size_t i = 0; i < listed->list.size(); ++i)
      if (listed->list[i].from > length && ++missed <= kMaxListed)
        keys.push_back(fmt::format("cluster.outages.list.{}", i));
    if (missed > kMaxListed) keys.back() += fmt::format(" and {} more", missed - kMaxListed);
    return keys.empty() ? ""
                        : base::no_effect(keys, cause + (missed > 1 ? "they begin" : "it begins"));
  }
  const int count = topologies::nodes(scenario.topology);
  sim::Outages outages(config, count, scenario.seed);
  for (base::NodeId node = 0; node < count; ++node)
    if (outages.end_of(node, base::kStart, length) != end) return "";
  return base::no_effect({"cluster.outages"}, cause + "any node went offline");
}

}  // namespace consim::run
