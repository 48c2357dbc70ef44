#include "topologies/families/circulant.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "base/check.h"
#include "topologies/dense.h"

namespace consim::topologies {

Graph circulant_graph(int nodes, std::span<const int> offsets, bool directed) {
  std::vector<Edge> edges;
  edges.reserve(static_cast<std::size_t>(nodes) * offsets.size());
  for (NodeId i = 0; i < nodes; ++i)
    for (const int s : offsets) {
      const auto j = static_cast<NodeId>((static_cast<std::int64_t>(i) + s) % nodes);
      if (directed || i < j) edges.push_back({i, j});
    }
  return directed ? Graph::directed(nodes, edges) : Graph::undirected(nodes, edges);
}

std::vector<std::complex<double>> circulant_laplacian_eigenvalues(int nodes,
                                                                  std::span<const int> offsets) {
  // 1 − ω^m = 2 sin²(πm/n) − i sin(2πm/n), for m = ks mod n.
  const auto n = static_cast<std::size_t>(nodes);
  std::vector<std::complex<double>> steps(n);
  for (std::size_t m = 0; 2 * m <= n; ++m) {
    const double angle = std::numbers::pi * static_cast<double>(m) / nodes;
    steps[m] = {2 * std::sin(angle) * std::sin(angle), -2 * std::sin(angle) * std::cos(angle)};
    if (m > 0) steps[n - m] = std::conj(steps[m]);
  }
  std::vector<std::complex<double>> values(n);
  for (const int s : offsets) {
    CONSIM_ASSERT(0 < s && s < nodes, s, nodes);
    std::size_t m = 0;
    for (std::size_t k = 0; k < n; ++k, m = (m + static_cast<std::size_t>(s)) % n)
      values[k] += steps[m];
  }
  return values;
}

std::vector<int> with_negatives(int nodes, std::vector<int> offsets) {
  const std::size_t count = offsets.size();
  for (std::size_t i = 0; i < count; ++i) offsets.push_back(nodes - offsets[i]);
  std::ranges::sort(offsets);
  const auto repeated = std::ranges::unique(offsets);
  offsets.erase(repeated.begin(), repeated.end());
  return offsets;
}

MixingMatrix circulant_weights(int nodes, std::vector<ShiftWeight> weights) {
  std::ranges::sort(weights, {}, &ShiftWeight::shift);
  CompensatedSum own;
  own.add(1);
  std::vector<ShiftWeight> merged;
  for (const ShiftWeight& weight : weights) {
    CONSIM_ASSERT(0 < weight.shift && weight.shift < nodes, weight.shift, nodes);
    own.add(-weight.weight);
    if (!merged.empty() && merged.back().shift == weight.shift)
      merged.back().weight += weight.weight;
    else
      merged.push_back(weight);
  }
  merged.push_back({0, own.value()});
  std::vector<std::int64_t> row_start = {0};
  std::vector<MixingWeight> entries;
  for (int i = 0; i < nodes; ++i) {
    const auto first = static_cast<std::ptrdiff_t>(entries.size());
    for (const ShiftWeight& weight : merged)
      entries.push_back({(i - weight.shift + nodes) % nodes, weight.weight});
    std::ranges::sort(entries.begin() + first, entries.end(), {}, &MixingWeight::column);
    row_start.push_back(static_cast<std::int64_t>(entries.size()));
  }
  return {std::move(row_start), std::move(entries)};
}

namespace {

enum class WeightKind : std::uint8_t { kSymmetric, kRows, kColumns };  // which sums are 1

MixingMatrix edge_weights(int nodes, std::span<const EdgeWeight> edges, WeightKind kind) {
  const bool symmetric = kind == WeightKind::kSymmetric;
  const auto n = static_cast<std::size_t>(nodes);
  std::vector<std::int64_t> row_start(n + 1);
  for (std::size_t i = 0; i < n; ++i) row_start[i + 1] = 1;  // the self-weight
  for (const EdgeWeight& edge : edges) {
    CONSIM_ASSERT(
        edge.i != edge.j && 0 <= edge.i && edge.i < nodes && 0 <= edge.j && edge.j < nodes, edge.i,
        edge.j, nodes);
    ++row_start[static_cast<std::size_t>(edge.i) + 1];
    if (symmetric) ++row_start[static_cast<std::size_t>(edge.j) + 1];
  }
  for (std::size_t i = 0; i < n; ++i) row_start[i + 1] += row_start[i];
  std::vector<MixingWeight> entries(static_cast<std::size_t>(row_start[n]));
  std::vector<std::int64_t> next(row_start.begin(), row_start.end() - 1);
  std::vector<CompensatedSum> own(n);
  const auto store = [&](base::NodeId i, base::NodeId j, double weight) {
    entries[static_cast<std::size_t>(next[static_cast<std::size_t>(i)]++)] = {j, weight};
    own[static_cast<std::size_t>(kind == WeightKind::kColumns ? j : i)].add(-weight);
  };
  for (const EdgeWeight& edge : edges) {
    store(edge.i, edge.j, edge.weight);
    if (symmetric) store(edge.j, edge.i, edge.weight);
  }
  for (std::size_t i = 0; i < n; ++i) {
    own[i].add(1);
    entries[static_cast<std::size_t>(next[i])] = {static_cast<base::NodeId>(i), own[i].value()};
    std::ranges::sort(entries.begin() + row_start[i], entries.begin() + row_start[i + 1], {},
                      &MixingWeight::column);
  }
  return {std::move(row_start), std::move(entries)};
}

}  // namespace

MixingMatrix symmetric_weights(int nodes, std::span<const EdgeWeight> edges) {
  return edge_weights(nodes, edges, WeightKind::kSymmetric);
}

MixingMatrix directed_weights(int nodes, std::span<const EdgeWeight> edges) {
  return edge_weights(nodes, edges, WeightKind::kRows);
}

MixingMatrix column_stochastic_weights(int nodes, std::span<const EdgeWeight> edges) {
  return edge_weights(nodes, edges, WeightKind::kColumns);
}

}  // namespace consim::topologies
