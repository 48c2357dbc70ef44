#include "topologies/families/random_graphs.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numbers>
#include <span>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "topologies/families/keys.h"
#include "topologies/families/random_pairs.h"

namespace consim::topologies {

description::Part<ErdosRenyi> ErdosRenyi::part() {
  using namespace description;
  return {"erdos_renyi", "G(n, p): each pair of nodes is joined independently with probability p",
          with_nodes<ErdosRenyi>()
              .add(&ErdosRenyi::probability, number({.least = 0, .most = 1}),
                   {.name = "probability",
                    .doc = "probability of an edge between two nodes",
                    .required = true})
              .add(&ErdosRenyi::seed, topologies::seed(), seed_key())
              .check([](ErdosRenyi& graph, const Given& given) {
                const double degree = graph.probability * static_cast<double>(graph.nodes - 1);
                return affordable(given, graph.nodes, static_cast<std::int64_t>(1.1 * degree));
              }),
          "erdos_renyi:n=100,probability=0.1,seed=7"};
}

FamilyFacts ErdosRenyi::facts() const { return {.nodes = nodes}; }

Graph make_graph(const ErdosRenyi& graph) {
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  const std::int64_t n = graph.nodes;
  std::vector<Edge> edges;
  // Pairs (i, j) with j < i are numbered row by row, and the selected ones arrive in order.
  std::int64_t i = 1, first_of_row = 0;
  for_each_chosen(random, n * (n - 1) / 2, graph.probability, [&](std::int64_t pair) {
    for (; pair >= first_of_row + i; ++i) first_of_row += i;
    edges.push_back({static_cast<NodeId>(pair - first_of_row), static_cast<NodeId>(i)});
  });
  return Graph::undirected(graph.nodes, edges);
}

namespace {

// Adjacency lists with d slots per node, filled in order.
class Neighbours {
 public:
  Neighbours(int nodes, int degree)
      : degree_(static_cast<std::size_t>(degree)),
        ends_(static_cast<std::size_t>(nodes) * degree_),
        count_(static_cast<std::size_t>(nodes)) {}

  bool fit(NodeId i, NodeId j) const {
    const std::span<const NodeId> row = of(i);
    return i != j && !std::ranges::contains(row, j);
  }
  void join(NodeId i, NodeId j) {
    add(i, j);
    add(j, i);
  }
  std::span<const NodeId> of(NodeId i) const {
    const auto row = static_cast<std::size_t>(i);
    return std::span(ends_).subspan(row * degree_, count_[row]);
  }

 private:
  void add(NodeId i, NodeId j) {
    const auto row = static_cast<std::size_t>(i);
    ends_[row * degree_ + count_[row]++] = j;
  }

  std::size_t degree_;
  std::vector<NodeId> ends_;
  std::vector<std::uint32_t> count_;
};

bool some_fit(const Neighbours& neighbours, const std::vector<NodeId>& left) {
  for (std::size_t a = 0; a < left.size(); ++a)
    for (std::size_t b = a + 1; b < left.size(); ++b)
      if (neighbours.fit(left[a], left[b])) return true;
  return false;
}

// Makes one attempt at pairing all stubs. Returns nullopt if the remaining ones can't be paired.
std::optional<Neighbours> pair_ends(int nodes, int degree, base::RandomStream& random) {
  Neighbours neighbours(nodes, degree);
  std::vector<NodeId> left;  // each node, once per free stub
  left.reserve(static_cast<std::size_t>(nodes) * static_cast<std::size_t>(degree));
  for (NodeId i = 0; i < nodes; ++i) left.insert(left.end(), static_cast<std::size_t>(degree), i);
  for (std::size_t misfits = 0; !left.empty();) {
    const std::size_t last = left.size() - 1;
    std::swap(left[random.below(last + 1)], left[last]);
    std::swap(left[random.below(last)], left[last - 1]);
    if (neighbours.fit(left[last - 1], left[last])) {
      neighbours.join(left[last - 1], left[last]);
      left.resize(last - 1);
      misfits = 0;
    } else if (++misfits > left.size()) {  // only happens when few stubs remain
      if (!some_fit(neighbours, left)) return std::nullopt;
      misfits = 0;
    }
  }
  return neighbours;
}

Graph complement(const Graph& graph) {
  std::vector<Edge> edges;
  for (NodeId i = 0; i < graph.nodes(); ++i)
    for (NodeId j = i + 1; j < graph.nodes(); ++j)
      if (!graph.has_edge(i, j)) edges.push_back({i, j});
  return Graph::undirected(graph.nodes(), edges);
}

}  // namespace

description::Part<RandomRegular> RandomRegular::part() {
  using namespace description;
  return {"random_regular", "a random graph in which all nodes have the same degree; an expander",
          regular_keys<RandomRegular>(), "random_regular:n=100,degree=4,seed=7"};
}

FamilyFacts RandomRegular::facts() const { return {.nodes = nodes}; }

Graph draw_regular(int nodes, int degree, base::RandomStream& random) {
  CONSIM_ASSERT(0 <= degree && degree < nodes && nodes % 2 * degree % 2 == 0, degree, nodes);
  if (2 * degree > nodes - 1 && degree > 0)
    return complement(draw_regular(nodes, nodes - 1 - degree, random));
  std::optional<Neighbours> neighbours;
  while (!neighbours) neighbours = pair_ends(nodes, degree, random);
  std::vector<Edge> edges;
  for (NodeId i = 0; i < nodes; ++i)
    for (const NodeId j : neighbours->of(i))
      if (i < j) edges.push_back({i, j});
  return Graph::undirected(nodes, edges);
}

Graph make_graph(const RandomRegular& graph) {
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  return draw_regular(graph.nodes, graph.degree, random);
}

namespace {

constexpr int kMaxBlocks = 10'000;

// Returns the first node of a block.
std::int64_t first_of(const StochasticBlock& graph, std::int64_t block) {
  const std::int64_t size = graph.nodes / graph.blocks, larger = graph.nodes % graph.blocks;
  return block * size + std::min(block, larger);
}

bool has_room(StochasticBlock& graph, const description::Given& given) {
  if (graph.blocks > graph.nodes)
    return given.refuse("blocks",
                        fmt::format("found {} with nodes = {}", graph.blocks, graph.nodes),
                        "expected at most as many blocks as nodes");
  const double n = graph.nodes;
  const double degree =
      graph.within * n / graph.blocks + graph.between * n * (1 - 1.0 / graph.blocks);
  return affordable(given, graph.nodes, static_cast<std::int64_t>(1.1 * degree));
}

}  // namespace

description::Part<StochasticBlock> StochasticBlock::part() {
  using namespace description;
  const Format<double> probability = number({.least = 0, .most = 1});
  return {
      "stochastic_block", "communities with many edges inside and few between them",
      with_nodes<StochasticBlock>()
          .add(&StochasticBlock::blocks, integer<int>(1, kMaxBlocks),
               {.name = "blocks", .doc = "number of equally sized communities", .required = true})
          .add(&StochasticBlock::within, probability,
               {.name = "within", .doc = "probability of an edge within a block", .required = true})
          .add(&StochasticBlock::between, probability,
               {.name = "between",
                .doc = "probability of an edge between two blocks",
                .required = true})
          .add(&StochasticBlock::seed, topologies::seed(), seed_key())
          .check(has_room),
      "stochastic_block:n=60,blocks=3,within=0.5,between=0.02,seed=7"};
}

FamilyFacts StochasticBlock::facts() const { return {.nodes = nodes}; }

Graph make_graph(const StochasticBlock& graph) {
  CONSIM_ASSERT(1 <= graph.blocks && graph.blocks <= graph.nodes, graph.blocks, graph.nodes);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  std::vector<Edge> edges;
  for (std::int64_t a = 0; a < graph.blocks; ++a) {
    const std::int64_t first = first_of(graph, a), size = first_of(graph, a + 1) - first;
    std::int64_t i = 1, first_of_row = 0;  // pairs (i, j), j < i, row by row
    for_each_chosen(random, size * (size - 1) / 2, graph.within, [&](std::int64_t pair) {
      for (; pair >= first_of_row + i; ++i) first_of_row += i;
      edges.push_back(
          {static_cast<NodeId>(first + pair - first_of_row), static_cast<NodeId>(first + i)});
    });
    for (std::int64_t b = a + 1; b < graph.blocks; ++b) {
      const std::int64_t other = first_of(graph, b), width = first_of(graph, b + 1) - other;
      for_each_chosen(random, size * width, graph.between, [&](std::int64_t pair) {
        edges.push_back(
            {static_cast<NodeId>(first + pair / width), static_cast<NodeId>(other + pair % width)});
      });
    }
  }
  return Graph::undirected(graph.nodes, edges);
}

namespace {

// Limits the degree, because an adjacency test scans k/2 edges of both nodes.
constexpr int kMaxNeighbors = 1000;

// The targets of each node's k/2 forward edges, initially i + 1, …, i + k/2.
class OwnEdges {
 public:
  OwnEdges(int nodes, int own)
      : own_(static_cast<std::size_t>(own)), to_(static_cast<std::size_t>(nodes) * own_) {
    for (NodeId i = 0; i < nodes; ++i)
      for (NodeId s = 1; s <= own; ++s) of(i)[static_cast<std::size_t>(s - 1)] = (i + s) % nodes;
  }
  std::span<NodeId> of(NodeId i) {
    return std::span(to_).subspan(static_cast<std::size_t>(i) * own_, own_);
  }
  bool joined(NodeId i, NodeId j) { return leads(i, j) || leads(j, i); }

 private:
  bool leads(NodeId i, NodeId j) { return std::ranges::find(of(i), j) != of(i).end(); }

  std::size_t own_;
  std::vector<NodeId> to_;
};

}  // namespace

description::Part<WattsStrogatz> WattsStrogatz::part() {
  using namespace description;
  return {"watts_strogatz", "small world: a ring of nearest neighbors, some edges rewired",
          with_nodes<WattsStrogatz>()
              .add(&WattsStrogatz::neighbours, integer<int>(2, kMaxNeighbors),
                   {.name = "neighbours",
                    .doc = "number of nearest neighbors on the ring before rewiring; must be even; "
                           "alias `neighbors`",
                    .required = true,
                    .alias = "neighbors"})
              .add(&WattsStrogatz::rewire, number({.least = 0, .most = 1}),
                   {.name = "rewire", .doc = "probability of rewiring each edge", .required = true})
              .add(&WattsStrogatz::seed, topologies::seed(), seed_key())
              .check([](WattsStrogatz& graph, const Given& given) {
                if (graph.neighbours % 2 != 0 || graph.neighbours >= graph.nodes)
                  return given.refuse(
                      "neighbours",
                      fmt::format("found {} with nodes = {}", graph.neighbours, graph.nodes),
                      "expected an even number below the number of nodes");
                return affordable(given, graph.nodes, graph.neighbours);
              }),
          "watts_strogatz:n=100,neighbours=6,rewire=0.1,seed=7"};
}

FamilyFacts WattsStrogatz::facts() const { return {.nodes = nodes}; }

Graph make_graph(const WattsStrogatz& graph) {
  const NodeId n = graph.nodes;
  CONSIM_ASSERT(2 <= graph.neighbours && graph.neighbours < n && graph.neighbours % 2 == 0,
                graph.neighbours, n);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  OwnEdges edges(n, graph.neighbours / 2);
  std::vector<NodeId> degree(static_cast<std::size_t>(n), graph.neighbours);
  for (std::size_t s = 0; s < static_cast<std::size_t>(graph.neighbours / 2); ++s)
    for (NodeId i = 0; i < n; ++i) {
      if (random.uniform() >= graph.rewire || degree[static_cast<std::size_t>(i)] == n - 1)
        continue;
      NodeId j = i;
      while (j == i || edges.joined(i, j))
        j = static_cast<NodeId>(random.below(static_cast<std::uint64_t>(n)));
      NodeId& end = edges.of(i)[s];
      --degree[static_cast<std::size_t>(end)];
      ++degree[static_cast<std::size_t>(j)];
      end = j;
    }
  std::vector<Edge> list;
  list.reserve(static_cast<std::size_t>(n) * static_cast<std::size_t>(graph.neighbours / 2));
  for (NodeId i = 0; i < n; ++i)
    for (const NodeId j : edges.of(i)) list.push_back({i, j});
  return Graph::undirected(n, list);
}

namespace {

// Limits m, because a new node scans its earlier choices for duplicates.
constexpr int kMaxAttachments = 1000;

}  // namespace

description::Part<BarabasiAlbert> BarabasiAlbert::part() {
  using namespace description;
  return {"barabasi_albert", "preferential attachment: some nodes are hubs",
          with_nodes<BarabasiAlbert>()
              .add(&BarabasiAlbert::attachments, integer<int>(1, kMaxAttachments),
                   {.name = "attachments",
                    .doc = "number of nodes that each new node connects to",
                    .required = true})
              .add(&BarabasiAlbert::seed, topologies::seed(), seed_key())
              .check([](BarabasiAlbert& graph, const Given& given) {
                if (graph.attachments >= graph.nodes)
                  return given.refuse(
                      "attachments",
                      fmt::format("found {} with nodes = {}", graph.attachments, graph.nodes),
                      "expected fewer attachments than nodes");
                return affordable(given, graph.nodes, 2 * graph.attachments);
              }),
          "barabasi_albert:n=100,attachments=3,seed=7"};
}

FamilyFacts BarabasiAlbert::facts() const { return {.nodes = nodes}; }

Graph make_graph(const BarabasiAlbert& graph) {
  const NodeId n = graph.nodes, m = graph.attachments;
  CONSIM_ASSERT(1 <= m && m < n, m, n);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  std::vector<Edge> edges;
  std::vector<NodeId> ends;  // each node, repeated as often as its degree
  ends.reserve(2 * static_cast<std::size_t>(m) * static_cast<std::size_t>(n - m));
  edges.reserve(ends.capacity() / 2);
  const auto join = [&](NodeId i, NodeId j) {
    edges.push_back({i, j});
    ends.push_back(i);
    ends.push_back(j);
  };
  for (NodeId i = 1; i <= m; ++i) join(0, i);
  std::vector<NodeId> chosen;
  for (NodeId i = m + 1; i < n; ++i) {
    chosen.clear();
    while (static_cast<NodeId>(chosen.size()) < m) {
      const NodeId j = ends[random.below(ends.size())];
      if (!std::ranges::contains(chosen, j)) chosen.push_back(j);
    }
    for (const NodeId j : chosen) join(j, i);
  }
  return Graph::undirected(n, edges);
}

namespace {

struct Place {
  NodeId node = 0;
  double x = 0, y = 0;
};

// Returns the distance in the unit interval, with periodic boundaries if `wrap`.
double apart(double a, double b, bool wrap) {
  const double distance = std::abs(a - b);
  return wrap ? std::min(distance, 1 - distance) : distance;
}

// Buckets points into square cells with sides of at least the radius, at most about one per point.
class Cells {
 public:
  Cells(std::span<const Place> places, double radius) : places_(places.size()) {
    const double most = std::sqrt(static_cast<double>(places.size())) + 1;
    side_ = std::max(1, static_cast<int>(std::min(most, std::floor(1 / std::max(radius, 1e-9)))));
    start_.assign(static_cast<std::size_t>(side_) * static_cast<std::size_t>(side_) + 1, 0);
    for (const Place& place : places) ++start_[cell(place) + 1];
    for (std::size_t i = 1; i < start_.size(); ++i) start_[i] += start_[i - 1];
    std::vector<std::size_t> next(start_.begin(), start_.end() - 1);
    for (const Place& place : places) places_[next[cell(place)]++] = place;
  }
  int side() const { return side_; }
  std::span<const Place> at(int row, int column) const {
    const std::size_t first = start_[index(row, column)];
    return std::span(places_).subspan(first, start_[index(row, column) + 1] - first);
  }

 private:
  std::size_t index(int row, int column) const {
    return static_cast<std::size_t>(row) * static_cast<std::size_t>(side_) +
           static_cast<std::size_t>(column);
  }
  std::size_t cell(const Place& place) const {
    const auto along = [&](double x) { return std::min(side_ - 1, static_cast<int>(x * side_)); };
    return index(along(place.y), along(place.x));
  }

  int side_ = 1;
  std::vector<std::size_t> start_;
  std::vector<Place> places_;
};

// Returns a cell and its adjacent cells along one axis, without duplicates.
std::vector<int> beside(int cell, int side, bool wrap) {
  std::vector<int> cells;
  for (int step = -1; step <= 1; ++step) {
    const int next = wrap ? (cell + step + side) % side : cell + step;
    if (0 <= next && next < side && !std::ranges::contains(cells, next)) cells.push_back(next);
  }
  return cells;
}

}  // namespace

description::Part<RandomGeometric> RandomGeometric::part() {
  using namespace description;
  return {
      "random_geometric", "random points in the unit square, joined if they are within a radius",
      with_nodes<RandomGeometric>()
          .add(&RandomGeometric::radius, number({.least = 0, .most = 1}),
               {.name = "radius",
                .doc = "nodes are joined if their distance in the unit square is at most this",
                .required = true})
          .add(&RandomGeometric::wrap, flag(),
               {.name = "wrap", .doc = "measure distances with periodic boundaries, as on a torus"})
          .add(&RandomGeometric::seed, topologies::seed(), seed_key())
          .check([](RandomGeometric& graph, const Given& given) {
            const double disc = std::numbers::pi * graph.radius * graph.radius;
            const double degree = static_cast<double>(graph.nodes - 1) * std::min(1.0, disc);
            return affordable(given, graph.nodes, static_cast<std::int64_t>(1.1 * degree));
          }),
      "random_geometric:n=100,radius=0.2,seed=7"};
}

FamilyFacts RandomGeometric::facts() const { return {.nodes = nodes}; }

Graph make_graph(const RandomGeometric& graph) {
  CONSIM_ASSERT(graph.nodes >= 1 && 0 <= graph.radius && graph.radius <= 1, graph.radius);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology);
  std::vector<Place> places(static_cast<std::size_t>(graph.nodes));
  for (NodeId i = 0; i < graph.nodes; ++i) {
    const double x = random.uniform();
    places[static_cast<std::size_t>(i)] = {i, x, random.uniform()};
  }
  std::vector<Edge> edges;
  const auto join_near = [&](std::span<const Place> here, std::span<const Place> there) {
    for (const Place& a : here)
      for (const Place& b : there) {
        const double x = apart(a.x, b.x, graph.wrap), y = apart(a.y, b.y, graph.wrap);
        if (a.node < b.node && x * x + y * y <= graph.radius * graph.radius)
          edges.push_back({a.node, b.node});
      }
  };
  const Cells cells(places, graph.radius);
  for (int row = 0; row < cells.side(); ++row)
    for (int column = 0; column < cells.side(); ++column)
      for (const int other_row : beside(row, cells.side(), graph.wrap))
        for (const int other_column : beside(column, cells.side(), graph.wrap))
          join_near(cells.at(row, column), cells.at(other_row, other_column));
  return Graph::undirected(graph.nodes, edges);
}

}  // namespace consim::topologies
