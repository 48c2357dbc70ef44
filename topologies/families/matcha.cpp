#include "topologies/families/matcha.h"

#include <fmt/format.h>

#include <Eigen/Core>
#include <Eigen/Eigenvalues>
#include <algorithm>
#include <boost/graph/adjacency_list.hpp>
#include <boost/graph/edge_coloring.hpp>
#include <boost/math/tools/minima.hpp>
#include <coin/ClpSimplex.hpp>
#include <numeric>

#include "base/check.h"
#include "base/random.h"
#include "topologies/families/circulant.h"
#include "topologies/families/keys.h"
#include "topologies/graph_structure.h"
#include "topologies/spec.h"

namespace consim::topologies {
namespace {

using Matchings = std::vector<std::vector<Edge>>;
using Solver = Eigen::SelfAdjointEigenSolver<Eigen::MatrixXd>;

void add_to_set(Matchings& sets, std::size_t set, const Edge& edge) {
  if (sets.size() <= set) sets.resize(set + 1);
  sets[set].push_back(edge);
}

Matchings first_free(const Graph& graph) {
  std::vector<std::vector<bool>> taken;  // indexed by matching, then by node
  Matchings sets;
  for (const Edge& edge : graph.edge_list()) {
    const auto from = static_cast<std::size_t>(edge.from), to = static_cast<std::size_t>(edge.to);
    std::size_t set = 0;
    while (set < taken.size() && (taken[set][from] || taken[set][to])) ++set;
    if (set == taken.size()) taken.emplace_back(static_cast<std::size_t>(graph.nodes()));
    taken[set][from] = taken[set][to] = true;
    add_to_set(sets, set, edge);
  }
  return sets;
}

Matchings by_misra_and_gries(const Graph& graph) {
  using Coloured = boost::adjacency_list<boost::vecS, boost::vecS, boost::undirectedS,
                                         boost::no_property, std::size_t>;
  Coloured copy(static_cast<std::size_t>(graph.nodes()));
  for (const Edge& edge : graph.edge_list()) boost::add_edge(edge.from, edge.to, 0, copy);
  boost::edge_coloring(copy, boost::get(boost::edge_bundle, copy));
  Matchings sets;
  for (const auto& edge : boost::make_iterator_range(boost::edges(copy)))
    add_to_set(sets, copy[edge],
               {static_cast<NodeId>(source(edge, copy)), static_cast<NodeId>(target(edge, copy))});
  return sets;
}

// Returns Σ_j weight_j L_j.
Eigen::MatrixXd sum_of_laplacians(int nodes, const Matchings& sets,
                                  const Eigen::VectorXd& weights) {
  Eigen::MatrixXd sum = Eigen::MatrixXd::Zero(nodes, nodes);
  for (std::size_t j = 0; j < sets.size(); ++j)
    for (const auto& [a, b] : sets[j]) {
      const double weight = weights(static_cast<Eigen::Index>(j));
      sum(a, a) += weight;
      sum(b, b) += weight;
      sum(a, b) -= weight;
      sum(b, a) -= weight;
    }
  return sum;
}

// Cuts come from the eigenvectors of L̄ whose eigenvalues are this close to λ₂. The eigenvectors of
// a repeated eigenvalue are averaged into one cut, which preserves the graph's symmetries.
constexpr double kNearLambda2 = 0.02, kSameEigenvalue = 1e-9;
constexpr std::size_t kMaxCutsAtOnce = 5;

// Returns vᵀL_j v for each j, averaged over the eigenvectors of each eigenvalue.
std::vector<Eigen::VectorXd> cuts_at(const Matchings& sets, const Solver& found) {
  const Eigen::VectorXd& values = found.eigenvalues();
  const auto within = [&](Eigen::Index k, Eigen::Index first, double distance) {
    return k + 1 < values.size() && values(k) <= values(first) * (1 + distance);
  };
  std::vector<Eigen::VectorXd> cuts;
  for (Eigen::Index first = 0, last = 0;
       within(first, 0, kNearLambda2) && cuts.size() < kMaxCutsAtOnce; first = last) {
    while (within(last, first, kSameEigenvalue)) ++last;
    const auto vectors = found.eigenvectors().middleCols(first, last - first);
    Eigen::VectorXd& cut = cuts.emplace_back(Eigen::VectorXd::Zero(std::ssize(sets)));
    for (std::size_t j = 0; j < sets.size(); ++j)
      for (const auto& [a, b] : sets[j])
        cut(static_cast<Eigen::Index>(j)) += (vectors.row(a) - vectors.row(b)).squaredNorm();
    cut /= static_cast<double>(last - first);
  }
  return cuts;
}

// Returns max Σ gain_j p_j subject to Σ p_j <= total and 0 <= p_j <= 1, by taking the largest
// gains.
double max_gain_within(Eigen::VectorXd gain, double total) {
  std::sort(gain.begin(), gain.end(), std::greater());
  double sum = 0;
  for (const double one : gain) {
    sum += std::min(1.0, total) * one;
    total = std::max(0.0, total - 1);
  }
  return sum;
}

// Maximizes t subject to t <= Σ gain_j p_j for each cut, Σ p_j <= total and 0 <= p_j <= 1.
class CutsProgram {
 public:
  CutsProgram(int matchings, double total) : count_(matchings), total_(total) {
    model_.setLogLevel(0);
    model_.scaling(0);  // with scaling, the solver may stop before the optimum
    model_.setOptimizationDirection(-1);
    model_.resize(0, count_ + 1);
    model_.setObjectiveCoefficient(count_, 1);
    for (int j = 0; j < count_; ++j) model_.setColumnBounds(j, 0, 1);
    add_row(Eigen::VectorXd::Ones(count_), 0, total);
  }
  void add(const Eigen::VectorXd& gain) {
    add_row(-gain, 1, 0);
    cuts_.push_back(gain);
  }
  /// Returns false if the solver fails.
  bool solve() { return model_.dual() == 0; }
  Eigen::VectorXd solution() const {
    return Eigen::Map<const Eigen::VectorXd>(model_.primalColumnSolution(), count_)
        .cwiseMax(0)
        .cwiseMin(1);
  }
  /// Returns a certified bound: the average of the cuts, weighted by the dual variables, is itself
  /// a cut.
  double proven_bound() const {
    Eigen::VectorXd mean = Eigen::VectorXd::Zero(count_);
    double sum = 0;
    for (std::size_t c = 0; c < cuts_.size(); ++c) {
      const double share = std::abs(model_.dualRowSolution()[c + 1]);
      mean += share * cuts_[c];
      sum += share;
    }
    return max_gain_within(mean / sum, total_);
  }

 private:
  // gains · p + share · t <= most
  void add_row(const Eigen::VectorXd& gains, double share, double most) {
    std::vector<int> columns(static_cast<std::size_t>(count_) + 1);
    std::iota(columns.begin(), columns.end(), 0);
    std::vector<double> row(gains.begin(), gains.end());
    row.push_back(share);
    model_.addRow(count_ + 1, columns.data(), row.data(), -COIN_DBL_MAX, most);
  }

  int count_;
  double total_;
  std::vector<Eigen::VectorXd> cuts_;
  ClpSimplex model_;
};

constexpr double kConnectivityTolerance = 1e-4;  // relative
constexpr int kMaxIterates = 100;

// Each iterate is halfway between the best one so far and the LP solution, which is a vertex.
Eigen::VectorXd best_probabilities(const Graph& graph, double budget, MatchaPlan& plan) {
  const int count = static_cast<int>(plan.matchings.size());
  Eigen::VectorXd now = Eigen::VectorXd::Constant(count, budget), best = now;
  CutsProgram program(count, budget * count);
  double unit = 0;  // λ₂ of the first iterate; scales the LP's coefficients to about 1
  for (int k = 0; k < kMaxIterates; ++k) {
    Eigen::MatrixXd mean = sum_of_laplacians(graph.nodes(), plan.matchings, now);
    mean.array() += 2;  // moves the constant vector's eigenvalue to the top, 2n
    const Solver found(mean);
    const double lambda2 = found.eigenvalues()(0);
    if (k == 0) {
      unit = lambda2;
      plan.connectivity_bound = lambda2 / budget;  // with all matchings active
    }
    if (lambda2 > plan.connectivity) {
      plan.connectivity = lambda2;
      best = now;
    }
    for (const Eigen::VectorXd& cut : cuts_at(plan.matchings, found)) program.add(cut / unit);
    if (!program.solve()) break;
    plan.connectivity_bound = std::min(plan.connectivity_bound, program.proven_bound() * unit);
    if (plan.connectivity_bound <= plan.connectivity * (1 + kConnectivityTolerance)) break;
    now = (best + program.solution()) / 2;
  }
  return best;
}

// Finds the α that minimizes ρ, which is convex in α. ρ exceeds 1 for α > 2/λ₁(L̄), and therefore
// for α > 2/max L̄_ii.
void choose_alpha(int nodes, const Eigen::VectorXd& p, MatchaPlan& plan) {
  const Eigen::MatrixXd mean = sum_of_laplacians(nodes, plan.matchings, p);
  const Eigen::VectorXd variances = p.array() * (1 - p.array());
  const Eigen::MatrixXd square =
      mean * mean + 2 * sum_of_laplacians(nodes, plan.matchings, variances);
  Eigen::MatrixXd centering = Eigen::MatrixXd::Identity(nodes, nodes);
  centering.array() -= 1.0 / nodes;
  const auto rho = [&](double alpha) {
    const Eigen::MatrixXd left = centering - 2 * alpha * mean + alpha * alpha * square;
    return Solver(left, Eigen::EigenvaluesOnly).eigenvalues()(nodes - 1);
  };
  constexpr int kBits = 24;
  std::tie(plan.alpha, plan.rho) =
      boost::math::tools::brent_find_minima(rho, 0.0, 2 / mean.diagonal().maxCoeff(), kBits);
}

constexpr const char* kBaseGraph = "graph";

// Checks that a topology can serve as MATCHA's base graph.
bool is_usable(const TopologySpec& base, const description::Given& given) {
  const FamilyFacts known = facts(base);
  const std::string text = to_string(base);
  const auto refuse = [&](const std::string& what, const std::string& allowed) {
    return given.refuse(kBaseGraph, fmt::format("\"{}\" {}", text, what), "expected " + allowed);
  };
  if (known.directed) return refuse("is directed", "an undirected graph");
  if (known.period != 1 || text.contains(",budget="))
    return refuse("is a sequence of graphs", "one graph");
  if (base.mixing != default_mixing(known))
    return refuse("has a mixing rule", "a graph without one, because MATCHA sets the weights");
  if (has_comma_in_path(base)) return refuse("has a comma in its path", "a path without commas");
  if (known.nodes > kMaxMatchaNodes)
    return refuse(fmt::format("has {} nodes, so its eigenvalues would take too long", known.nodes),
                  fmt::format("at most {} nodes", kMaxMatchaNodes));
  const Graph graph = make_graph(base);
  if (graph.edges() > kMaxMatchaEdges)
    return refuse(fmt::format("has {} edges, so its matchings would take too long", graph.edges()),
                  fmt::format("at most {} edges", kMaxMatchaEdges));
  return component_count(graph) == 1 ||
         refuse("isn't connected: its nodes would never agree", "a connected graph");
}

bool read_base_graph(Matcha& matcha, const description::Given& given) {
  try {
    const TopologySpec base = parse_nested_spec(matcha.graph, given.at(kBaseGraph));
    MatchaPlan plan;
    plan.nodes = nodes(base);
    if (given.opens_files() || files_of(base).empty()) {
      if (!is_usable(base, given)) return false;
      plan = plan_matcha(make_graph(base), matcha.budget);
    }
    matcha.graph = to_string(base);
    matcha.plan = std::make_shared<const MatchaPlan>(std::move(plan));
    return true;
  } catch (const base::InputError& error) {
    for (const base::Problem& found : error.problems()) given.refuse(kBaseGraph, to_string(found));
    return false;
  }
}

std::string range_text(double least, double most) {
  const std::string low = fmt::format("{:.3f}", least), high = fmt::format("{:.3f}", most);
  return low == high ? low : low + " to " + high;
}

}  // namespace

Matchings matchings(const Graph& graph) {
  CONSIM_ASSERT(!graph.directed());
  Matchings simple = first_free(graph), bounded = by_misra_and_gries(graph);
  return simple.size() <= bounded.size() ? simple : bounded;
}

MatchaPlan plan_matcha(const Graph& graph, double budget) {
  CONSIM_ASSERT(component_count(graph) == 1 && 0 < budget && budget <= 1, budget);
  MatchaPlan plan;
  plan.nodes = graph.nodes();
  plan.matchings = matchings(graph);
  if (graph.nodes() == 1) return plan;
  const Eigen::VectorXd p = best_probabilities(graph, budget, plan);
  plan.probabilities.assign(p.begin(), p.end());
  choose_alpha(graph.nodes(), p, plan);
  return plan;
}

bool Matcha::operator==(const Matcha& other) const {
  if (graph != other.graph || budget != other.budget || seed != other.seed) return false;
  return plan == other.plan || (plan && other.plan && *plan == *other.plan);
}

description::Part<Matcha> Matcha::part() {
  using namespace description;
  Fields<Matcha> keys;
  keys.add(&Matcha::graph, any_text(),
           {.name = kBaseGraph,
            .doc = "the base graph, such as \"torus:n=16\"; must be undirected and connected",
            .required = true})
      .add(&Matcha::budget, number({.above = 0, .most = 1}),
           {.name = "budget",
            .doc = "communication budget: the expected fraction of the matchings that are active "
                   "in a round",
            .required = true})
      .add(&Matcha::seed, topologies::seed(), seed_key())
      .check(read_base_graph);
  return {"matcha",
          "MATCHA: random matchings of a base graph, within a communication budget; aperiodic",
          keys, "matcha:graph=torus:n=16,budget=0.5"};
}

FamilyFacts Matcha::facts() const {
  if (!plan) return {};
  FamilyFacts facts{.nodes = plan->nodes, .native = Native::kDefault};
  if (plan->matchings.empty()) return facts;
  const auto [least, most] = std::ranges::minmax(plan->probabilities);
  facts.note = fmt::format("MATCHA's matchings: {}, active with probability {}; alpha = {:.4g}",
                           plan->matchings.size(), range_text(least, most), plan->alpha);
  if (budget == 1) return facts;
  facts.period = 0;
  facts.mean_square_contraction = plan->rho;
  RoundTraffic& traffic = facts.traffic.emplace();
  for (std::size_t j = 0; j < plan->matchings.size(); ++j) {
    traffic.mean += 2 * plan->probabilities[j] * std::ssize(plan->matchings[j]) / plan->nodes;
    traffic.busiest += plan->probabilities[j];
  }
  return facts;
}

MixingMatrix native_weights(const Matcha& matcha, std::int64_t round) {
  CONSIM_ASSERT(matcha.plan != nullptr && 0 <= round && round >> 32 == 0, round);
  const MatchaPlan& plan = *matcha.plan;
  base::RandomStream random(matcha.seed.value_or(kDefaultSeed), base::Purpose::kTopology,
                            {.step = static_cast<std::uint64_t>(round)});
  std::vector<EdgeWeight> active;
  for (std::size_t j = 0; j < plan.matchings.size(); ++j)
    if (random.uniform() < plan.probabilities[j])
      for (const Edge& edge : plan.matchings[j]) active.push_back({edge.from, edge.to, plan.alpha});
  return symmetric_weights(plan.nodes, active);
}

}  // namespace consim::topologies
