#include "sim/algorithms/rule.h"

#include <algorithm>
#include <cmath>

#include "base/description/format.h"
#include "base/random.h"
#include "base/shared_library.h"
#include "sim/algorithms/any_rule.h"
#include "topologies/spec.h"
#include "topologies/virtual_nodes.h"

namespace consim::sim {

description::Format<Order> order_format() {
  return description::choice<Order>({{"adapt_then_combine", Order::kAdaptThenCombine},
                                     {"combine_then_adapt", Order::kCombineThenAdapt},
                                     {"combine_then_compute", Order::kCombineThenCompute}});
}

namespace {

double drawn(const RuleStep& step, std::uint64_t node, std::uint32_t k) {
  base::RandomStream random(step.seed, base::Purpose::kRule, {node, step.number});
  for (std::uint32_t i = 0; i < k; ++i) random.uniform();
  return random.uniform();
}

}  // namespace

double RuleStep::random(std::uint32_t k) const {
  return drawn(*this, static_cast<std::uint64_t>(node), k);
}

double RuleStep::shared_random(std::uint32_t k) const {
  constexpr std::uint64_t kAll = 0xffffffffu;  // not a valid node index
  return drawn(*this, kAll, k);
}

std::uint32_t nodes_of(double fraction, std::size_t nodes) {
  const double part = std::ceil(fraction * static_cast<double>(nodes) - 1e-9);
  return static_cast<std::uint32_t>(std::max(1.0, part));
}

std::vector<StepKind> step_kinds(const Rule& rule) {
  if (const Schedule* schedule = rule.schedule()) {
    std::vector<StepKind> kinds;
    for (const auto& [kind, count] : schedule->counts) kinds.push_back(kind);
    return kinds;
  }
  if (rule.period() == 1) return {{.periodic = true}};
  return {{}, {.periodic = true}};
}

topologies::MixingSequence matrices_of(const Rule& rule, const topologies::Topology& topology) {
  const Mixing mixing = rule.mixing();
  const auto* fragments = std::get_if<ByPieces>(&mixing);
  const auto* epidemic = std::get_if<topologies::Epidemic>(&topology.spec.family);
  if (fragments == nullptr || !fragments->virtual_nodes || epidemic == nullptr)
    return topology.mixing;
  topologies::Epidemic graph = *epidemic;
  graph.nodes = topology.mixing.nodes();  // with churn, the spec may include absent nodes
  return topologies::on_virtual_nodes(graph, fragments->count);
}

std::optional<Refusal> check_no_momentum(const Optimizer& optimizer) {
  if (std::holds_alternative<GivenOptimizer>(optimizer))
    return Refusal{"a custom optimizer", "\"sgd\" with optimizer.momentum = 0"};
  if (states(optimizer).empty()) return {};
  return Refusal{"an optimizer that has a momentum of its own",
                 "\"sgd\" with optimizer.momentum = 0"};
}

std::optional<Refusal> check_fixed_w(const topologies::Topology& topology) {
  if (topology.mixing.fixed()) return {};
  return Refusal{"a W that changes from round to round", "a topology with one graph"};
}

std::optional<Refusal> check_doubly_stochastic(const topologies::Topology& topology) {
  if (topologies::check_mixing(topology).doubly_stochastic()) return {};
  return Refusal{"a W that isn't doubly stochastic", "another mixing, such as \"metropolis\""};
}

std::optional<Refusal> check_connected(const topologies::Topology& topology) {
  if (topologies::check_mixing(topology).connected) return {};
  return Refusal{"a graph in which some nodes can't reach others", "a strongly connected graph"};
}

std::optional<Refusal> check_uniform_w(const topologies::Topology& topology) {
  if (auto refusal = check_fixed_w(topology)) return refusal;
  const topologies::MixingMatrix& w = topology.mixing.at(0);
  const double equal = 1.0 / w.nodes();
  for (NodeId node = 0; node < w.nodes(); ++node)
    for (const topologies::MixingWeight& entry : w.row(node))
      if (std::ssize(w.row(node)) != w.nodes() || std::abs(entry.weight - equal) > 1e-12)
        return Refusal{"a W other than the mean of all nodes", "topology.family = \"complete\""};
  return {};
}

static_assert(std::string_view(kRuleInterface).starts_with(CONSIM_VERSION " "));

std::shared_ptr<const AnyRule> rule_in(const std::string& file) {
  const void* table = base::exported_table(file, {"consim_algorithm", kRuleInterface});
  return static_cast<const AlgorithmLibrary*>(table)->defaults();
}

}  // namespace consim::sim
