// Static analysis of a topology. The report is the output of `consim topology`, and is stored as
// the attributes of /topology in a result file.
//
// A field is empty if it doesn't apply (β of a matrix that isn't doubly stochastic, eigenvalues of
// a sequence) or is too expensive at this size; `note` gives the reason. Field names and meanings
// are a stable interface: add fields, but never rename them.
//
// For a periodic sequence, structural fields (edges, connected, bipartite, degrees, diameter)
// describe the union of the graphs in one period, row and column sum errors are the worst over its
// rounds, and period_contraction and rounds_to are measured from the start of a period. For an
// aperiodic sequence, structure and sums describe the first round, and p, if known for the family,
// holds in expectation:
//
//   E‖WX − X̄‖² = (1 − p) ‖X − X̄‖²
//
//   TopologyReport report = analyze(parse_topology_spec("ring:n=32"), {.eigenvalues = true});
//   fmt::print("{}", describe(report));
//   for_each_field(report, [](std::string_view name, const auto& value) { … });
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "topologies/spec.h"
#include "topologies/spectrum.h"

namespace consim::topologies {

/// An entry of a small map whose keys are numbers formatted as strings: {"0.9", 3.2}.
template <class T>
struct Keyed {
  std::string key;
  std::optional<T> value;
  bool operator==(const Keyed&) const = default;
};

struct TopologyReport {
  std::string spec;  ///< canonical: parses back to the same topology
  std::string family;
  std::int64_t nodes = 0;
  std::int64_t edges = 0;  ///< directed edges, if the graph is directed
  bool directed = false;
  bool connected = false;  ///< strongly, if directed
  bool bipartite = false;  ///< directions ignored
  std::int64_t degree_min = 0;
  std::int64_t degree_max = 0;
  std::optional<std::int64_t> diameter;  ///< hops
  std::string mixing;
  bool symmetric = false;
  bool row_stochastic = false;
  bool doubly_stochastic = false;
  double max_row_sum_error = 0;
  double max_column_sum_error = 0;
  std::optional<double> lambda2;
  std::optional<double> lambda_n;
  std::optional<double> beta;
  std::optional<double> spectral_gap;
  std::optional<double> p;
  std::optional<std::string> method;
  std::optional<double> residual;
  std::vector<Keyed<double>> effective_neighbours;  ///< by γ
  std::vector<Keyed<std::int64_t>> rounds_to;       ///< by fraction: 0.5, 0.1, 0.01
  std::int64_t period = 1;  ///< rounds after which W repeats; 1 if static, 0 if aperiodic
  std::optional<double> period_contraction;  ///< ‖W_period ⋯ W_1 − J‖₂; β if the period is 1
  std::optional<Eigenvalues> eigenvalues;    ///< if requested
  std::optional<std::string> note;           ///< warnings about W, and why fields are empty
  std::vector<Keyed<double>> effective_neighbours_error;  ///< standard errors; 0 if exact
  std::optional<std::int64_t> iterations;                 ///< for iterative methods
  bool converged = true;                                  ///< if false, the spectrum is an estimate
  double messages_per_round = 0;  ///< sent per node, averaged over nodes and rounds
  double busiest_per_round = 0;   ///< sent or received by the busiest node, averaged over rounds
  /// Asymptotic contraction factor per round: β, or slem if β is undefined;
  /// period_contraction^(1/period) for periodic sequences; √(1 − p) for aperiodic ones.
  std::optional<double> contraction_per_round;
  std::optional<double> beta_lower_bound;             ///< for `fastest`; see optimal_weights.h
  std::optional<std::int64_t> bisection;              ///< upper bound on the bisection width
  std::optional<std::vector<double>> fiedler_vector;  ///< if requested
  /// Second largest eigenvalue modulus of W, if its rows or columns sum to 1: the asymptotic
  /// contraction factor per round. It equals β if W is normal; otherwise it is empty above 1024
  /// nodes.
  std::optional<double> slem;
  /// For each fraction f, the smallest k with ‖(I − J) W^k‖₂ <= f. Equal to rounds_to if W is
  /// doubly stochastic. A W that is only row-stochastic also reaches consensus, but on a weighted
  /// average instead of the uniform one that rounds_to measures.
  std::vector<Keyed<std::int64_t>> rounds_to_agreement;
  /// Minimum and maximum weight of a node in the consensus value, in units of 1/n: n times the
  /// extreme entries of the stationary distribution. Both are 1 if W is doubly stochastic.
  std::optional<double> node_share_min;
  std::optional<double> node_share_max;
};

struct AnalyzeOptions {
  bool eigenvalues = false;
  /// Whether to compute the Fiedler vector (the eigenvector of λ₂) and the bisection estimate.
  bool fiedler = false;
  /// Decay factors γ for the effective number of neighbors. Each must be in [0, 1), or InputError
  /// is thrown.
  std::vector<double> gammas = {0.9};
  /// Target fractions for `rounds_to`. Each must be in (0, 1), or InputError is thrown.
  std::vector<double> fractions = {0.5, 0.1, 0.01};
  SpectrumMethod method = SpectrumMethod::kAuto;
  std::optional<double> tolerance = {};  ///< relative error of the gap; in (0, 1), else InputError
  DenseLimits limits = {};
  /// Above this number of nodes, the spectrum is reported only if it has a closed form.
  int spectrum_up_to = static_cast<int>(kMaxNodes);
  int threads = 2;
};

/// Analyzes a topology. The structure takes O(n + E); see spectrum.h and contraction.h for the
/// rest. Results are bitwise identical for any number of threads. Throws InputError for invalid
/// options, including a method that doesn't apply. Time-varying topologies accept only kAuto.
TopologyReport analyze(const TopologySpec& spec, const AnalyzeOptions& options = {});
TopologyReport analyze(const Topology& topology, const AnalyzeOptions& options = {});

/// Formats the report as human-readable text that ends with a newline.
std::string describe(const TopologyReport& report);

/// Calls visitor(std::string_view name, const T& value) for every field, in a stable order. T is
/// one of std::string, std::int64_t, bool, double, std::optional of one of them,
/// std::optional<Eigenvalues>, std::optional<std::vector<double>>, std::vector<Keyed<double>>,
/// std::vector<Keyed<std::int64_t>>.
template <class Visitor>
void for_each_field(const TopologyReport& report, Visitor&& visitor) {
  visitor("spec", report.spec);
  visitor("family", report.family);
  visitor("nodes", report.nodes);
  visitor("edges", report.edges);
  visitor("directed", report.directed);
  visitor("connected", report.connected);
  visitor("bipartite", report.bipartite);
  visitor("degree_min", report.degree_min);
  visitor("degree_max", report.degree_max);
  visitor("diameter", report.diameter);
  visitor("mixing", report.mixing);
  visitor("symmetric", report.symmetric);
  visitor("row_stochastic", report.row_stochastic);
  visitor("doubly_stochastic", report.doubly_stochastic);
  visitor("max_row_sum_error", report.max_row_sum_error);
  visitor("max_column_sum_error", report.max_column_sum_error);
  visitor("lambda2", report.lambda2);
  visitor("lambda_n", report.lambda_n);
  visitor("beta", report.beta);
  visitor("spectral_gap", report.spectral_gap);
  visitor("p", report.p);
  visitor("method", report.method);
  visitor("residual", report.residual);
  visitor("effective_neighbours", report.effective_neighbours);
  visitor("rounds_to", report.rounds_to);
  visitor("period", report.period);
  visitor("period_contraction", report.period_contraction);
  visitor("eigenvalues", report.eigenvalues);
  visitor("note", report.note);
  visitor("effective_neighbours_error", report.effective_neighbours_error);
  visitor("iterations", report.iterations);
  visitor("converged", report.converged);
  visitor("messages_per_round", report.messages_per_round);
  visitor("busiest_per_round", report.busiest_per_round);
  visitor("contraction_per_round", report.contraction_per_round);
  visitor("beta_lower_bound", report.beta_lower_bound);
  visitor("bisection", report.bisection);
  visitor("fiedler_vector", report.fiedler_vector);
  visitor("slem", report.slem);
  visitor("rounds_to_agreement", report.rounds_to_agreement);
  visitor("node_share_min", report.node_share_min);
  visitor("node_share_max", report.node_share_max);
}

// Closed-form eigenvalues of I − W, derived from the spectrum of the family's graph.
//
// If all off-diagonal weights of W equal w, then I − W = w (D − A), so its eigenvalues are w times
// those of the graph Laplacian D − A, which many families have in closed form. This covers
// metropolis, max_degree, uniform and lazy weights on regular graphs, and rules with equal weights
// on paths and stars. Families with native weights may provide the eigenvalues directly.
//
//   if (auto known = known_eigenvalues(make_topology(parse_topology_spec("ring:n=1000000"))))
//     spectrum(w, {.known = &*known});      // no eigensolver needed
//
// A family provides them with a free function next to its make_graph: laplacian_eigenvalues(family)
// or native_eigenvalues(family). It returns all n eigenvalues of a normal matrix in any order,
// computed without cancellation.

/// Returns nullopt if no formula applies or the topology is time-varying. O(n + nonzeros), plus the
/// cost of the formula.
std::optional<KnownEigenvalues> known_eigenvalues(const Topology& topology);

}  // namespace consim::topologies
