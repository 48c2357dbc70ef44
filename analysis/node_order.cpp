#include "analysis/node_order.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace consim::analysis {
namespace {

using HostOrder = std::vector<int>;

constexpr int kMaxPasses = 20;
constexpr double kMaxSwapWork = 2e8;  // edges that all passes together may visit

// Ignores the differences that come from rounding.
bool is_cheaper(double cost, double than) { return cost < than * (1 - 1e-9); }

HostOrder round_trip(HostOrder hosts, const Eigen::MatrixXd& costs) {
  const auto cost = [&](int a, int b) { return costs(a, b) + costs(b, a); };
  for (auto at = hosts.begin(); at + 1 < hosts.end(); ++at)
    std::iter_swap(at + 1, std::ranges::min_element(at + 1, hosts.end(), {}, [&](int host) {
                     return std::pair(cost(*at, host), host);
                   }));
  bool has_improved = true;
  for (int pass = 0; pass < kMaxPasses && std::exchange(has_improved, false); ++pass)
    for (auto first = hosts.begin() + 1; first < hosts.end(); ++first)
      for (auto last = first + 1; last < hosts.end(); ++last) {
        const int before = first[-1], after = last + 1 == hosts.end() ? hosts.front() : last[1];
        if (!is_cheaper(cost(before, *last) + cost(*first, after),
                        cost(before, *first) + cost(*last, after)))
          continue;
        std::reverse(first, last + 1);
        has_improved = true;
      }
  return hosts;
}

struct Assignment {
  const topologies::Graph& graph;
  const Eigen::MatrixXd& costs;
  HostOrder hosts;

  int& host(int node) { return hosts[static_cast<std::size_t>(node)]; }
  // Returns the cost of the node's edges, except those to `other`.
  double cost_at(int node, int other = -1) {
    double sum = 0;
    for (const int to : graph.out_neighbours(node))
      if (to != other) sum += costs(host(node), host(to));
    for (const int from : graph.in_neighbours(node))
      if (from != other) sum += costs(host(from), host(node));
    return sum;
  }
  double total() {
    double sum = 0;
    for (int node = 0; node < graph.nodes(); ++node) sum += cost_at(node);
    return sum / 2;
  }
  bool swap_if_cheaper(int a, int b) {
    const double before = cost_at(a) + cost_at(b, a);
    std::swap(host(a), host(b));
    if (is_cheaper(cost_at(a) + cost_at(b, a), before)) return true;
    std::swap(host(a), host(b));
    return false;
  }
  void improve() {
    const double work = 4.0 * graph.nodes() * static_cast<double>(graph.arcs());
    bool has_improved = true;
    for (int pass = 1;
         pass <= kMaxPasses && pass * work <= kMaxSwapWork && std::exchange(has_improved, false);
         ++pass)
      for (int a = 0; a < graph.nodes(); ++a)
        for (int b = 0; b < a; ++b) has_improved |= swap_if_cheaper(a, b);
  }
};

}  // namespace

std::vector<int> suggest_order(const topologies::Graph& graph, const Eigen::MatrixXd& costs) {
  HostOrder identity(static_cast<std::size_t>(graph.nodes()));
  std::iota(identity.begin(), identity.end(), 0);
  Assignment given{graph, costs, identity};
  Assignment grouped = given;
  grouped.hosts = round_trip(identity, costs);
  given.improve();
  grouped.improve();
  return is_cheaper(grouped.total(), given.total()) ? grouped.hosts : given.hosts;
}

}  // namespace consim::analysis
