#include "topologies/virtual_nodes.h"

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace consim::topologies {
namespace {

// Virtual node k of node j has the number k·n + j.
MixingMatrix matrix_of_fragment(const Graph& virtual_graph, int nodes, int fragment) {
  std::vector<std::map<NodeId, double>> copies(static_cast<std::size_t>(nodes));
  for (NodeId from = 0; from < nodes; ++from) {
    ++copies[static_cast<std::size_t>(from)][from];
    for (const NodeId to : virtual_graph.out_neighbours(fragment * nodes + from))
      ++copies[static_cast<std::size_t>(to % nodes)][from];
  }
  std::vector<std::int64_t> row_start = {0};
  std::vector<MixingWeight> entries;
  for (const auto& row : copies) {
    double total = 0;
    for (const auto& [from, count] : row) total += count;
    for (const auto& [from, count] : row) entries.push_back({from, count / total});
    row_start.push_back(std::ssize(entries));
  }
  return {std::move(row_start), std::move(entries)};
}

struct LastVirtualGraph {
  std::mutex mutex;
  std::int64_t step = 0;
  std::optional<Graph> graph;
};

}  // namespace

MixingSequence on_virtual_nodes(const Epidemic& graph, int fragments) {
  const Epidemic all{graph.nodes * fragments, graph.degree, graph.seed};
  return {graph.nodes, [=, last = std::make_shared<LastVirtualGraph>()](std::int64_t round) {
            const std::lock_guard lock(last->mutex);
            const std::int64_t step = round / fragments;
            if (!last->graph || last->step != step) last->graph = round_graph(all, step);
            last->step = step;
            return matrix_of_fragment(*last->graph, graph.nodes,
                                      static_cast<int>(round % fragments));
          }};
}

}  // namespace consim::topologies
