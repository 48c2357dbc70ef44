#include "topologies/families/equitopo.h"

#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "topologies/families/circulant.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

namespace {

std::vector<int> drawn_shifts(const EquiStatic& graph) {
  CONSIM_ASSERT(graph.nodes >= 1 && graph.shifts >= 1, graph.nodes, graph.shifts);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  std::vector<int> drawn;
  for (int i = 0; i < graph.shifts && graph.nodes > 1; ++i)
    drawn.push_back(1 +
                    static_cast<int>(random.below(static_cast<std::uint64_t>(graph.nodes - 1))));
  return drawn;
}

}  // namespace

description::Part<EquiStatic> EquiStatic::part() {
  using namespace description;
  return {
      "equistatic", "EquiTopo: static random shifts, with a spectral gap independent of n",
      with_nodes<EquiStatic>()
          .add(&EquiStatic::shifts, integer<int>(1, kMaxNodes),
               {.name = "shifts",
                .doc = "number of shifts M: a node sends M messages per round, or 2M if the graph "
                       "is undirected",
                .required = true})
          .add(&EquiStatic::directed, flag(),
               {.name = "directed", .doc = "use each shift in one direction only (D-EquiStatic)"})
          .add(&EquiStatic::seed, topologies::seed(), seed_key())
          .check([](EquiStatic& graph, const Given& given) {
            return affordable(given, graph.nodes, 2 * std::int64_t{graph.shifts});
          }),
      "equistatic:n=32,shifts=4,seed=7"};
}

FamilyFacts EquiStatic::facts() const {
  return {.nodes = nodes,
          .directed = directed,
          .symmetry = Symmetry::kVertexTransitive,
          .native = Native::kDefault};
}

MixingMatrix native_weights(const EquiStatic& graph, std::int64_t) {
  const double n = graph.nodes;
  std::vector<ShiftWeight> weights;
  const double share = (n - 1) / (n * graph.shifts);
  for (const int a : drawn_shifts(graph)) {
    weights.push_back({a, graph.directed ? share : share / 2});
    if (!graph.directed) weights.push_back({graph.nodes - a, share / 2});
  }
  return circulant_weights(graph.nodes, std::move(weights));
}

std::vector<std::complex<double>> native_eigenvalues(const EquiStatic& graph) {
  std::vector<std::complex<double>> values =
      circulant_laplacian_eigenvalues(graph.nodes, drawn_shifts(graph));
  const double n = graph.nodes;
  for (std::complex<double>& value : values) {
    value *= (n - 1) / (n * graph.shifts);
    if (!graph.directed) value = value.real();
  }
  return values;
}

namespace {

constexpr double kEta = 0.5;

// Returns the weight that a node gives to its peer.
double share(int nodes) { return kEta * (nodes - 1) / nodes; }

std::vector<EdgeWeight> pairs(int nodes, int shift, int start) {
  std::vector<EdgeWeight> paired;
  std::vector<bool> taken(static_cast<std::size_t>(nodes));
  for (int k = 0; k < nodes; ++k) {
    const int i = (start + k) % nodes, j = (i + shift) % nodes;
    if (taken[static_cast<std::size_t>(i)] || taken[static_cast<std::size_t>(j)]) continue;
    taken[static_cast<std::size_t>(i)] = taken[static_cast<std::size_t>(j)] = true;
    paired.push_back({i, j, share(nodes)});
  }
  return paired;
}

}  // namespace

description::Part<EquiDyn> EquiDyn::part() {
  using namespace description;
  return {"equidyn", "EquiTopo: one random shift per round, shared by all nodes; aperiodic",
          with_nodes<EquiDyn>()
              .add(&EquiDyn::directed, flag(),
                   {.name = "directed",
                    .doc = "true for directed shifts (OD-EquiDyn), false for undirected pairs "
                           "(OU-EquiDyn)"})
              .add(&EquiDyn::seed, topologies::seed(), seed_key()),
          "equidyn:n=32,seed=7"};
}

FamilyFacts EquiDyn::facts() const {
  FamilyFacts facts{.nodes = nodes,
                    .directed = directed,
                    .period = nodes == 1 ? 1 : 0,
                    .native = Native::kDefault};
  if (!directed || nodes == 1) return facts;
  const double s = share(nodes), c = 1 - s;
  facts.mean_square_contraction = c * c + s * s - 2 * c * s / (nodes - 1);
  return facts;
}

MixingMatrix native_weights(const EquiDyn& graph, std::int64_t round) {
  CONSIM_ASSERT(graph.nodes >= 1 && 0 <= round && round >> 32 == 0, graph.nodes, round);
  if (graph.nodes == 1) return circulant_weights(1, {});
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology,
                            {.step = static_cast<std::uint64_t>(round)});
  const auto n = static_cast<std::uint64_t>(graph.nodes);
  const int shift = 1 + static_cast<int>(random.below(n - 1));
  if (graph.directed) return circulant_weights(graph.nodes, {{shift, share(graph.nodes)}});
  const int start = static_cast<int>(random.below(n));
  return symmetric_weights(graph.nodes, pairs(graph.nodes, shift, start));
}

}  // namespace consim::topologies
