#include "run/assembly/memory_budget.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numbers>
#include <variant>

#include "base/errors.h"
#include "base/memory.h"
#include "base/quantity.h"

namespace consim::run {
namespace {

// Lower bounds on what a run of one step holds at its peak: the graph, W, the neighbor lists, the
// pending events and the result's header. They are a little below the smallest measured values,
// and tests/apps/test_memory.py compares them with real runs.
constexpr double kBytesPerNode = 390, kBytesPerArc = 72;
constexpr double kBytesPerTrainedNode = 1000;  // in addition, for its tasks and versions
constexpr double kBytesPerLaterRound = 64;     // per node, if the topology has a period
constexpr double kBytesPerOtherArc = 16;       // the header has only the first phase's topology

// Returns the mean out-degree in a round, or a little less. For random graphs it is the
// expectation.
// Long: a flat list of families.
double least_degree(const topologies::TopologySpec& spec) {
  namespace t = topologies;
  const t::Family& family = spec.family;
  const int count = t::nodes(spec);
  const double n = count, log = std::floor(std::log2(n));
  const auto is = [&]<class... F>(const F&...) {
    return (std::holds_alternative<F>(family) || ...);
  };
  if (is(t::Complete{})) return n - 1;
  if (is(t::Paley{})) return (n - 1) / 2;
  if (is(t::Hypercube{})) return log;
  if (is(t::Margulis{})) return std::max(0.0, 8 - 16 / std::sqrt(n));
  if (is(t::Path{}, t::Star{}, t::BinaryTree{}, t::BalancedTree{})) return 2 - 2 / n;
  if (is(t::OnePeerExponential{}, t::OnePeerHypercube{}, t::BipartiteExponential{})) return 1;
  if (const auto* g = std::get_if<t::Ring>(&family)) return std::min(g->neighbours, count - 1);
  if (const auto* g = std::get_if<t::Exponential>(&family)) return g->directed ? log : 2 * log - 1;
  if (const auto* g = std::get_if<t::RandomRegular>(&family)) return g->degree;
  if (const auto* g = std::get_if<t::Epidemic>(&family)) return g->degree;
  if (const auto* g = std::get_if<t::WattsStrogatz>(&family)) return g->neighbours;
  if (const auto* g = std::get_if<t::ErdosRenyi>(&family)) return g->probability * (n - 1);
  if (const auto* g = std::get_if<t::DeBruijn>(&family)) return g->symbols - 1;
  if (const auto* g = std::get_if<t::Kautz>(&family)) return g->degree;
  if (const auto* g = std::get_if<t::RingOfCliques>(&family)) return g->size - 1;
  if (const auto* g = std::get_if<t::Barbell>(&family)) return 2.0 * g->size * (g->size - 1) / n;
  if (const auto* g = std::get_if<t::BarabasiAlbert>(&family))
    return 2 * g->attachments * (1 - g->attachments / n);
  if (const auto* g = std::get_if<t::StochasticBlock>(&family))
    return g->within * (n / g->blocks - 1) + g->between * (n - n / g->blocks);
  if (const auto* g = std::get_if<t::EquiStatic>(&family))  // shifts may repeat
    return (n - 1) * -std::expm1((g->directed ? -1 : -2) * g->shifts / n);
  if (const auto* g = std::get_if<t::RandomGeometric>(&family)) {
    const double r = g->radius;  // the distribution of distances in the unit square
    return (n - 1) * r * r * (std::numbers::pi - 8 * r / 3 + r * r / 2);
  }
  if (const auto* g = std::get_if<t::GraphFile>(&family); g != nullptr && g->content)
    return static_cast<double>(g->content->graph.arcs()) / n;
  double sum = 0;
  if (const auto* g = std::get_if<t::Torus>(&family))
    for (const int side : g->sides) sum += 2 - 2.0 / side;
  if (const auto* g = std::get_if<t::Alternating>(&family))
    for (const t::TopologySpec& graph : g->graphs)
      sum += least_degree(graph) / static_cast<double>(g->graphs.size());
  return sum;
}

// Returns a lower bound on the bytes per node that a topology adds. A matrix from a file may leave
// out edges.
double graph_bytes(const topologies::TopologySpec& spec, bool is_first) {
  if (spec.mixing.rule == topologies::MixingRule::kFile) return 0;
  const auto rounds = static_cast<double>(std::max<std::int64_t>(1, facts(spec).period));
  const double arcs = rounds * least_degree(spec);
  return is_first ? arcs * kBytesPerArc + (rounds - 1) * kBytesPerLaterRound
                  : arcs * kBytesPerOtherArc;
}

// Returns whether this many further bytes exceed the budget. Sizes below that of the process are
// left to check_memory(), which reports the whole need.
bool exceeds_budget(const scenarios::Scenario& scenario, std::int64_t bytes,
                    std::int64_t resident) {
  const double share = scenario.run.memory ? kRejectedShare : 1;
  return bytes >= resident && static_cast<double>(bytes + resident) >
                                  share * static_cast<double>(memory_budget(scenario));
}

std::string budget_clause(const scenarios::Scenario& scenario) {
  return (scenario.run.memory ? "the budget is " : "this process may use ") +
         base::bytes_text(memory_budget(scenario), 3);
}

}  // namespace

std::int64_t memory_budget(const scenarios::Scenario& scenario) {
  return scenario.run.memory ? scenario.run.memory->count : base::usable_memory();
}

void check_workload_memory(const scenarios::Scenario& scenario, std::int64_t bytes) {
  if (!exceeds_budget(scenario, bytes, base::resident_bound())) return;
  const std::int64_t resident = base::resident_memory();
  if (!exceeds_budget(scenario, bytes, resident)) return;
  const bool is_quadratic = std::holds_alternative<models::QuadraticConfig>(scenario.workload);
  throw base::InputError(
      {.key = is_quadratic ? "workload.dimension" : "run.memory",
       .what = fmt::format("the run needs about {} for the data and libraries alone, and {}",
                           base::bytes_text(bytes + resident, 3), budget_clause(scenario)),
       .allowed = "use a smaller workload, or set a larger run.memory to try anyway"});
}

void check_node_memory(const scenarios::Scenario& scenario) {
  constexpr std::int64_t kNegligible = 1 << 24;  // measuring the process takes milliseconds
  const int count = topologies::nodes(scenario.topology);
  double graph = graph_bytes(scenario.topology, scenario.phase.empty());
  for (std::size_t i = 0; i < scenario.phase.size(); ++i) {
    const auto& own = scenario.phase[i].topology;
    graph = std::max(graph, graph_bytes(own ? *own : scenario.topology, i == 0));
  }
  const double node = kBytesPerNode + (scenario.run.timing_only ? 0 : kBytesPerTrainedNode);
  const auto bytes = static_cast<std::int64_t>(count * (node + graph));
  if (bytes < kNegligible || !exceeds_budget(scenario, bytes, base::resident_memory())) return;
  throw base::InputError(
      {.key = "topology",
       .what = fmt::format("the run needs at least {} of memory for its {} nodes and their edges, "
                           "besides the models, data and libraries, and {}",
                           base::bytes_text(bytes, 3), count, budget_clause(scenario)),
       .allowed = "use fewer nodes or a sparser graph, or set a larger run.memory to try anyway"});
}

}  // namespace consim::run
