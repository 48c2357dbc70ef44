#include "run/compare/built_in.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "run/answers/answer_files.h"
#include "run/assembly/federated.h"
#include "run/assembly/phases.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

using scenarios::AlgorithmConfig;
using scenarios::Scenario;
using Values = std::vector<double>;

constexpr double kNegligible = 0.05;  // of the compute time
constexpr int kMostSparseNodes = 64;  // since each node reads the messages of all others
constexpr int kFewestRounds = 10;     // at the start of tuning, and of DDP with accumulation

Scenario with_algorithm(Scenario scenario, const AlgorithmConfig& algorithm) {
  scenario.algorithm = algorithm;
  for (scenarios::Phase& phase : scenario.phase) phase.algorithm.reset();
  scenario.optimizer.clip_after_average.reset();
  return scenario;
}

// The first phase is the scenario's own, or else ends at its first decay.
Scenario after_ddp(Scenario scenario) {
  const std::vector<double>& decays = scenario.optimizer.learning_rate.decay_at;
  if (scenario.phase.size() < 2) {
    scenario.phase.resize(1);
    scenario.phase.push_back(scenario.phase.front());
    scenario.phase[0].until = decays.empty() ? 0.5 : decays.front();
    scenario.phase[1].until = 1.0;
    for (scenarios::Phase& phase : scenario.phase) phase.until_epoch.reset();
  }
  scenario.phase[0].algorithm = AlgorithmConfig{.rule = sim::Centralized::Config{}};
  return scenario;
}

/// A hyperparameter, and its candidates as numbers.
struct Grid {
  Hyperparameter named;
  Values values;
};

// Tuning starts from the last value that is at most `start`.
Grid grid(const char* name, Values values, double start, bool affects_time = true) {
  Hyperparameter named{.name = name, .candidates = {}, .affects_time = affects_time};
  for (const double value : values) {
    if (value <= start) named.first = named.candidates.size();
    named.candidates.push_back(fmt::format("{}", value));
  }
  return {std::move(named), std::move(values)};
}

// Returns the powers of two from `least` until `cost`, in steps, is negligible when divided by one.
Values doublings(double least, double cost, double most) {
  Values values = {least};
  while (cost > kNegligible * values.back() && 2 * values.back() <= most)
    values.push_back(2 * values.back());
  return values;
}

// `make` receives a value of each grid. No arm's name has spaces, as those of the variants do.
Method tuned_over(const char* name, const char* title, const std::vector<Grid>& grids,
                  const std::function<Scenario(const Values&)>& make) {
  Method method{.name = name, .title = title, .variants = {}, .is_built_in = true};
  std::size_t count = 1;
  for (const Grid& one : grids) {
    method.tuned.push_back(one.named);
    count *= one.values.size();
  }
  for (std::size_t variant = 0; variant < count; ++variant) {
    std::string label = name;
    Values values;
    for (std::size_t h = 0; h < grids.size(); ++h)
      label +=
          fmt::format(" {}", values.emplace_back(grids[h].values[method.candidate(variant, h)]));
    method.variants.push_back({label, make(values)});
  }
  return method;
}

// A step of k mini-batches takes k times as long. Its samples must fit into a shard from which
// validation samples are held out.
void add_accumulation(Method& ddp, const GivenLength& given, const Overheads& overheads) {
  const Variant plain = ddp.variants.front();
  if (!std::holds_alternative<scenarios::NetworkWorkload>(plain.scenario.workload) ||
      plain.scenario.cluster.has_client_steps())
    return;
  const double most =
      std::min(0.75 * given.steps_per_epoch, static_cast<double>(given.steps) / kFewestRounds);
  const Grid counts = grid("accumulation", doublings(1, overheads.waiting, most), 1);
  ddp.tuned = {counts.named};
  for (const double count : counts.values) {
    const auto k = static_cast<std::int64_t>(count);
    if (k == 1) continue;
    Variant& variant = ddp.variants.emplace_back(plain);
    variant.name += fmt::format(" {}", k);
    variant.accumulation = k;
    auto& workload = std::get<scenarios::NetworkWorkload>(variant.scenario.workload);
    workload.micro_batch_size =
        std::min(workload.batch_size, workload.micro_batch_size.value_or(workload.batch_size));
    workload.batch_size *= k;
    if (auto& time = variant.scenario.cluster.step_time)
      for (base::Duration& nominal : time->nominal) nominal *= k;
  }
}

Grid bits_for(const Overheads& overheads) {
  const bool gains = overheads.transfer > std::max(overheads.latency / 4, kNegligible);
  return grid("bits", gains ? Values{8, 32} : Values{32}, 8);
}

Scenario with_bits(const Scenario& base, const sim::RuleConfig& rule, double bits) {
  AlgorithmConfig algorithm{rule};
  if (bits == 8) algorithm.round.averaging.compression = sim::Int8{};
  return with_algorithm(base, algorithm);
}

Scenario on_graph(Scenario scenario, const char* family) {
  scenario.topology =
      topologies::parse_topology_spec(fmt::format("{}:n={}", family, nodes(scenario.topology)));
  for (scenarios::Phase& phase : scenario.phase) phase.topology.reset();
  return scenario;
}

// Returns DiLoCo and its relatives.
std::vector<Method> with_outer_steps(const Scenario& base, const Grid& periods, double steps,
                                     const Overheads& overheads) {
  const Grid bits = bits_for(overheads);
  const Grid rates = grid("outer_learning_rate", {0.4, 0.7, 1, 1.5}, 1, false);
  const Grid momenta = grid("outer_momentum", {0, 0.3, 0.5, 0.7, 0.9}, 0.5, false);
  // Each fragment pays the whole latency, and no period is faster than one that hides its average.
  const double parts = overheads.latency > overheads.transfer ? 2 : 4;
  const Grid fragments = grid("fragments", {parts}, parts);
  const double fragment = overheads.latency + overheads.transfer / parts;
  const Grid streamed = grid("period", doublings(1, kNegligible * fragment, steps / (2 * parts)),
                             steps / (kFewestRounds * parts));
  const auto diloco = [&](const Values& at) {
    return with_bits(base, sim::DiLoCo::Config{static_cast<int>(at[0]), at[1], at[2]}, at[3]);
  };
  const auto streaming = [&](const Values& at) {
    const auto period = static_cast<int>(at[0]);
    return with_bits(
        base, sim::StreamingDiLoCo::Config{period, at[1], at[2], static_cast<int>(at[4]), period},
        at[3]);
  };
  const auto sparse = [&](const Values& at) {
    const sim::SparseLoCo::Config rule{.period = static_cast<int>(at[0]),
                                       .outer_learning_rate = at[1],
                                       .compression = sim::ChunkedTopK{at[2]}};
    return on_graph(with_algorithm(base, {rule}), "complete");
  };
  // An entry that few nodes send has their whole error feedback, so the outer rates are lower.
  const Grid lower = grid("outer_learning_rate", {0.1, 0.2, 0.4, 0.7, 1}, 0.4, false);
  const Grid fractions = grid("fraction", {0.02, 0.08, 0.32}, 0.08);
  return {tuned_over("diloco", "DiLoCo", {periods, rates, momenta, bits}, diloco),
          tuned_over("streaming-diloco", "Streaming DiLoCo",
                     {streamed, rates, momenta, bits, fragments}, streaming),
          tuned_over("sparseloco", "SparseLoCo", {periods, lower, fractions}, sparse)};
}

std::vector<Method> default_methods(const Scenario& base, const GivenLength& given,
                                    const Overheads& overheads) {
  const auto steps = static_cast<double>(given.steps);
  const double cost = std::max(overheads.waiting, overheads.latency + overheads.transfer);
  const Grid periods = grid("period", doublings(2, cost, steps / 2), steps / kFewestRounds);
  const auto local = [&](const Values& at) {
    const sim::LocalSgd::Config rule{.period = static_cast<int>(at[0]), .exact = true};
    return with_bits(base, rule, at[1]);
  };
  const auto gossip = [&](const Values&) {
    return on_graph(with_algorithm(base, {sim::Dsgd::Config{sim::Order::kCombineThenAdapt}}),
                    "one_peer_exponential");
  };
  std::vector<Method> all = with_outer_steps(base, periods, steps, overheads);
  all.push_back(tuned_over("local", "Local SGD", {periods, bits_for(overheads)}, local));
  all.push_back(tuned_over("ddp-then-local", "Post-local SGD", {periods, bits_for(overheads)},
                           [&](const Values& at) { return after_ddp(local(at)); }));
  all.push_back(tuned_over("gossip", "Gossip", {}, gossip));
  if (std::holds_alternative<sim::Centralized::Config>(base.algorithm.rule) && base.phase.empty())
    return all;
  std::string own = sim::rule_name(base.algorithm.rule);
  if (!base.phase.empty() || std::ranges::contains(all, own, &Method::name)) own = "scenario";
  all.push_back({own, own, {{own, base}}});
  return all;
}

// Throws InputError for what a built-in method's timing-only runs wouldn't reveal.
void check_trainable(const Scenario& scenario) {
  check_gossip(read_keys(all_keys(scenario)));
  if (separates_clients(scenario)) require_no_inherited_variables("algorithm", scenario.algorithm);
  if (std::holds_alternative<sim::SparseLoCo::Config>(scenario.algorithm.rule) &&
      nodes(scenario.topology) > kMostSparseNodes)
    throw base::InputError(
        base::Problem{.key = "topology.nodes",
                      .what = fmt::format("above {}, it is slow to simulate, so it must be an arm",
                                          kMostSparseNodes)});
}

void note_other_problem(const Method& method, const Method& baseline,
                        std::vector<std::string>& notes) {
  std::vector<std::string> keys;
  for (const scenarios::Difference& one : differences(baseline.scenario(), method.scenario()))
    if (one.key.starts_with("workload.") || one.key.starts_with("cluster.") ||
        one.key == "topology.nodes")
      keys.push_back(one.key);
  if (!keys.empty())
    notes.push_back(
        fmt::format("{} has another workload or cluster than the baseline: it differs in {}",
                    method.name, listed(keys)));
}

}  // namespace

Method plain_ddp(const Scenario& base) {
  return tuned_over(kDdpName, "DDP", {}, [&](const Values&) {
    return with_algorithm(base, {sim::Centralized::Config{}});
  });
}

ComparisonDesign with_all_methods(ComparisonDesign design, const GivenLength& given,
                                  const Overheads& overheads) {
  std::vector<Method>& methods = design.methods;
  if (const auto ddp = std::ranges::find(methods, true, &Method::is_built_in);
      ddp != methods.end()) {
    if (!design.options.has_fixed_schedule)
      add_accumulation(*ddp, given, overheads);
    else
      design.notes.emplace_back(
          "ddp wasn't tried with accumulation, since scheduler= has no context from which to read "
          "its steps");
  }
  std::vector<Method> defaults;
  if (design.options.defaults) defaults = default_methods(design.base, given, overheads);
  for (Method& method : defaults) try {
      if (std::ranges::contains(methods, method.name, &Method::name)) continue;
      check_method(method.name, method.scenario(), design.base);
      if (method.is_built_in) check_trainable(method.scenario());
      examine(method);
      methods.push_back(std::move(method));
    } catch (const base::InputError& error) {
      const base::Problem& problem = error.problems().front();
      design.notes.push_back(
          fmt::format("{} wasn't tried ({}: {})", method.name, problem.key, problem.what));
    }
  for (const Method& method : methods) note_other_problem(method, methods.front(), design.notes);
  return design;
}

}  // namespace consim::run
