
#include <Spectra/MatOp/SparseSymMatProd.h>
#include <Spectra/SymEigsSolver.h>

#include <Eigen/SparseCore>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numbers>

#include "tests/support/decompositions.h"
#include "tests/topologies/random_graph.h"
#include "topologies/contraction.h"
#include "topologies/dense.h"
#include "topologies/families/exponential.h"
#include "topologies/families/ring.h"
#include "topologies/families/trees.h"
#include "topologies/report.h"
#include "topologies/spec.h"
#include "topologies/spectrum.h"

namespace consim::topologies {
BOOST_AUTO_TEST_SUITE(spectra)
namespace {

namespace data = boost::unit_test::data;

constexpr double kTolerance = 1e-12;

double ring_gap(int n) { return 4.0 / 3 * std::pow(std::sin(std::numbers::pi / n), 2); }

// Relative error of the gap, not of 1 − λ₂: about 1e-10 without the refinement.
BOOST_AUTO_TEST_CASE(a_small_gap_has_twelve_right_digits) {
  const Spectrum ring = spectrum(mix(make_graph(Ring{1500}), MixingRule::kMetropolis));
  BOOST_TEST(std::abs(*ring.spectral_gap / ring_gap(1500) - 1) <= 1e-12);
  BOOST_TEST(*ring.residual <= 1e-14);
  const Spectrum path = spectrum(mix(make_graph(Path{750}), MixingRule::kMetropolis));
  BOOST_TEST(std::abs(*path.spectral_gap / ring_gap(1500) - 1) <= 1e-12);
}

// boyd2004fastest's example of 8 nodes with these weights: β given in the project's notes, six
// digits.
BOOST_AUTO_TEST_CASE(metropolis_on_the_published_graph_of_eight_nodes) {
  const Graph graph = Graph::undirected(8, {{0, 1},
                                            {1, 2},
                                            {2, 3},
                                            {0, 4},
                                            {1, 7},
                                            {1, 3},
                                            {4, 5},
                                            {4, 6},
                                            {2, 6},
                                            {3, 7},
                                            {5, 6},
                                            {6, 7},
                                            {1, 6}});
  const Spectrum found = spectrum(mix(graph, MixingRule::kMetropolis));
  BOOST_TEST(std::abs(*found.beta - 0.812555) <= 1e-6);
}

BOOST_AUTO_TEST_CASE(eigenvalues_of_any_graph_equal_those_of_an_independent_solver) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_connected_graph(24);
    const MixingMatrix w =
        mix(graph, *rc::gen::element(MixingRule::kMetropolis, MixingRule::kMaxDegree));
    const Spectrum found = spectrum(w);
    const Eigen::VectorXd expected = tests::eigenpairs(to_dense(w)).values;
    const auto n = static_cast<Eigen::Index>(w.nodes());
    RC_ASSERT(static_cast<Eigen::Index>(found.eigenvalues->values.size()) == n);
    for (Eigen::Index k = 0; k < n; ++k) {
      const std::complex<double> value = found.eigenvalues->values[static_cast<std::size_t>(k)];
      RC_ASSERT(std::abs(value - expected(n - 1 - k)) <= kTolerance);
      RC_ASSERT(std::abs(value.real()) <= 1);
    }
    RC_ASSERT(found.lambda_n.value() > -1);
    RC_ASSERT(found.beta.value() < 1);
  }));
}

BOOST_AUTO_TEST_CASE(renaming_nodes_keeps_the_spectrum) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_connected_graph(24);
    const Graph renamed = permuted(graph, any_order(graph.nodes()));
    const Spectrum a = spectrum(mix(graph, MixingRule::kMetropolis));
    const Spectrum b = spectrum(mix(renamed, MixingRule::kMetropolis));
    RC_ASSERT(std::abs(*a.beta - *b.beta) <= kTolerance);
    for (std::size_t k = 0; k < a.eigenvalues->values.size(); ++k)
      RC_ASSERT(std::abs(a.eigenvalues->values[k] - b.eigenvalues->values[k]) <= kTolerance);
  }));
}

BOOST_AUTO_TEST_CASE(beta_is_the_largest_singular_value_off_the_average) {
  BOOST_TEST(rc::check([] {
    const int n = *rc::gen::inRange(1, 40);
    const MixingMatrix w = mix(make_graph(Exponential{n, true}), MixingRule::kUniform);
    const Eigen::MatrixXd deviation = to_dense(w).array() - 1.0 / n;
    const double expected = tests::singular_triples(deviation).values(0);
    RC_ASSERT(std::abs(*spectrum(w).beta - expected) <= kTolerance);
  }));
}

BOOST_AUTO_TEST_CASE(a_disconnected_graph_never_contracts) {
  const MixingMatrix w =
      mix(Graph::undirected(5, {{0, 1}, {2, 3}, {3, 4}}), MixingRule::kMetropolis);
  const Spectrum found = spectrum(w);
  BOOST_TEST(*found.lambda2 == 1);
  BOOST_TEST(*found.beta == 1);
  BOOST_TEST(*found.spectral_gap == 0);
  BOOST_TEST(*found.p == 0);
}

// Own weights of 0: eigenvalues 1 and −1, the average is overshot for ever.
BOOST_AUTO_TEST_CASE(two_nodes_that_swap_never_contract) {
  const MixingMatrix w({0, 2, 4}, {{0, 0.0}, {1, 1.0}, {0, 1.0}, {1, 0.0}});
  const Spectrum found = spectrum(w);
  BOOST_TEST(std::abs(*found.lambda2 + 1) <= kTolerance);
  BOOST_TEST(std::abs(*found.beta - 1) <= kTolerance);
}

BOOST_AUTO_TEST_CASE(weights_that_are_not_doubly_stochastic_have_no_gap) {
  const MixingMatrix w = mix(make_graph(Star{6}), MixingRule::kUniform);
  const Spectrum found = spectrum(w, {.eigenvalues = true});
  BOOST_TEST(!found.beta.has_value());
  BOOST_TEST(!found.spectral_gap.has_value());
  BOOST_TEST(!found.p.has_value());
  BOOST_TEST(!found.lambda2.has_value());
  // Row-stochastic: 1 is an eigenvalue, and the real parts descend from it.
  BOOST_TEST(std::abs(found.eigenvalues->values.front() - 1.0) <= kTolerance);
  // Differences of the five leaves keep half, the centre against them 1/6 − 1/2.
  BOOST_TEST(std::abs(spectrum(w).slem.value() - 0.5) <= kTolerance);
}

// W − J of a de Bruijn graph is nilpotent: rounding of ε moves its eigenvalues by ε^(1/length).
BOOST_AUTO_TEST_CASE(eigenvalues_that_rounding_moves_come_with_a_note) {
  const Spectrum found = spectrum(
      mixing_matrix(parse_topology_spec("de_bruijn:symbols=2,length=4")), {.eigenvalues = true});
  BOOST_TEST(found.note.starts_with("eigenvalues are only accurate to about "));
  const double stated =
      std::stod(found.note.substr(std::string("eigenvalues are only accurate to about ").size()));
  for (std::size_t k = 1; k < 16; ++k) BOOST_TEST(std::abs(found.eigenvalues->values[k]) <= stated);
  BOOST_TEST(spectrum(mixing_matrix(parse_topology_spec("exponential:n=12,directed=true")),
                      {.eigenvalues = true})
                 .note == "");
}

BOOST_AUTO_TEST_CASE(the_same_matrix_gives_the_same_bits) {
  const MixingMatrix w = mix(make_graph(Exponential{200, false}), MixingRule::kMetropolis);
  BOOST_TEST((*spectrum(w).eigenvalues == *spectrum(w).eigenvalues));
  BOOST_TEST(*spectrum(w).beta == *spectrum(w).beta);
}

BOOST_AUTO_TEST_CASE(an_eigenvector_satisfies_its_equation_and_is_orthogonal_to_the_average) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_connected_graph(24);
    RC_PRE(graph.nodes() > 1);
    const Eigen::MatrixXd w = to_dense(mix(graph, MixingRule::kMetropolis));
    const Eigen::VectorXd values = symmetric_eigenvalues(w);
    const double lambda2 = values(w.rows() - 2);
    const Eigen::VectorXd v = symmetric_eigenvector(w, lambda2, true);
    RC_ASSERT((w * v - lambda2 * v).norm() <= kTolerance);
    RC_ASSERT(std::abs(v.norm() - 1) <= kTolerance);
    RC_ASSERT(std::abs(v.sum()) <= kTolerance);
  }));
}

// The iterative methods against closed forms, dense eigenvalues and an independent solver.

// What the methods are asked for.
constexpr double kMethodTolerance = 1e-8;

const char* const kKnown[] = {"ring:n=51",
                              "ring:n=200,neighbours=6",
                              "ring:n=2000",
                              "path:n=300",
                              "path:n=1001",
                              "star:n=64",
                              "complete:n=30",
                              "torus:rows=7,cols=9",
                              "torus:rows=2,cols=40",
                              "torus:sides=5x6x7",
                              "torus:rows=30,cols=20,periodic=false,mixing=max_degree",
                              "hypercube:n=256",
                              "exponential:n=129",
                              "paley:n=101",
                              "ring:n=100,mixing=lazy_metropolis",
                              "equistatic:n=60,shifts=3"};

const char* const kIterative[] = {"shift_invert", "lanczos"};

Spectrum by(const MixingMatrix& w, SpectrumMethod method) {
  return spectrum(w, {.method = method, .fiedler = true});
}

// ‖Wv − λv‖ of the Fiedler vector, straight from its definition.
double fiedler_residual(const MixingMatrix& w, const Spectrum& found) {
  const std::vector<double> image = times(w, found.fiedler);
  double square = 0;
  for (std::size_t i = 0; i < image.size(); ++i)
    square += std::pow(image[i] - *found.lambda2 * found.fiedler[i], 2);
  return std::sqrt(square);
}

// Two computations of one gap, each within the tolerance of it. 1 − λ_n <= 2 is a Rayleigh
// quotient, never above the eigenvalue and below it by at most its residual, the tolerance times 1
// − λ_n: two of them differ by no more than that.
BOOST_DATA_TEST_CASE(renaming_nodes_keeps_what_the_iterative_methods_find, data::make(kIterative),
                     name) {
  const SpectrumMethod method = *parse_spectrum_method(name);
  BOOST_TEST(rc::check([method] {
    const Graph graph = any_connected_graph(200);
    const Spectrum a = by(mix(graph, MixingRule::kMetropolis), method);
    const Spectrum b =
        by(mix(permuted(graph, any_order(graph.nodes())), MixingRule::kMetropolis), method);
    RC_ASSERT(a.converged && b.converged);
    RC_ASSERT(std::abs(*a.spectral_gap - *b.spectral_gap) <=
              2 * kMethodTolerance * *a.spectral_gap);
    RC_ASSERT(std::abs(*a.lambda_n - *b.lambda_n) <= 2 * kMethodTolerance);
  }));
}

BOOST_DATA_TEST_CASE(every_method_finds_what_the_formula_says,
                     data::make(kKnown) * data::make(kIterative), spec, name) {
  const SpectrumMethod method = parse_spectrum_method(name).value();
  const Topology topology = make_topology(parse_topology_spec(spec));
  const MixingMatrix& w = topology.mixing.at(0);
  const std::optional<KnownEigenvalues> known = known_eigenvalues(topology);
  BOOST_TEST_REQUIRE(known.has_value());
  const Spectrum formula = spectrum(w, {.known = &*known});
  const Spectrum found = by(w, method);
  BOOST_TEST((formula.method == SpectrumMethod::kClosedForm));
  BOOST_TEST((found.method == method));
  BOOST_TEST(found.converged);
  BOOST_TEST(std::abs(*found.spectral_gap / *formula.spectral_gap - 1) <= kMethodTolerance);
  BOOST_TEST(std::abs(*found.lambda2 - *formula.lambda2) <= kMethodTolerance);
  BOOST_TEST(std::abs(*found.lambda_n - *formula.lambda_n) <= kMethodTolerance);
  // An eigenvector's error is the square root of its eigenvalue's.
  BOOST_TEST(fiedler_residual(w, found) <= 1e-3 * *found.spectral_gap + 1e-12);
  double sum = 0;
  for (const double x : found.fiedler) sum += x;
  BOOST_TEST(std::abs(sum) <= 1e-9 * std::sqrt(w.nodes()));
}

BOOST_AUTO_TEST_CASE(every_method_finds_the_same_on_any_graph) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_graph(40, false);
    const MixingRule rule = *rc::gen::element(MixingRule::kMetropolis, MixingRule::kMaxDegree,
                                              MixingRule::kBestConstant);
    const MixingMatrix w = mix(graph, rule);
    const Spectrum dense = spectrum(w, {.method = SpectrumMethod::kDense});
    const Spectrum lanczos = spectrum(w, {.method = SpectrumMethod::kLanczos});
    RC_ASSERT(lanczos.converged);
    RC_ASSERT(std::abs(*dense.spectral_gap - *lanczos.spectral_gap) <= kMethodTolerance);
    RC_ASSERT(std::abs(*dense.lambda_n - *lanczos.lambda_n) <= kMethodTolerance);
    if (component_count(graph) > 1) RC_ASSERT(*lanczos.spectral_gap <= 0);
  }));
}

BOOST_AUTO_TEST_CASE(an_independent_solver_finds_the_same_on_large_random_graphs) {
  for (const char* spec :
       {"random_regular:n=3000,degree=4,seed=2", "barabasi_albert:n=3000,attachments=3,seed=2",
        "watts_strogatz:n=3000,neighbours=6,rewire=0.3,seed=2"}) {
    const MixingMatrix w = mixing_matrix(parse_topology_spec(spec));
    Eigen::SparseMatrix<double> sparse(w.nodes(), w.nodes());
    std::vector<Eigen::Triplet<double>> entries;
    for (int i = 0; i < w.nodes(); ++i)
      for (const MixingWeight& entry : w.row(i))
        entries.emplace_back(i, entry.column, entry.weight);
    sparse.setFromTriplets(entries.begin(), entries.end());
    Spectra::SparseSymMatProd<double> product(sparse);
    Spectra::SymEigsSolver<Spectra::SparseSymMatProd<double>> solver(product, 4, 60);
    solver.init();
    solver.compute(Spectra::SortRule::BothEnds, 2000, 1e-11);
    BOOST_TEST_REQUIRE((solver.info() == Spectra::CompInfo::Successful));
    const Eigen::VectorXd expected = solver.eigenvalues();  // descending: 1, λ₂, …, λ_n
    const Spectrum found = spectrum(w);
    BOOST_TEST_CONTEXT(spec) {
      BOOST_TEST((found.method == SpectrumMethod::kLanczos));
      BOOST_TEST(std::abs(*found.lambda2 - expected(1)) <= kMethodTolerance);
      BOOST_TEST(std::abs(*found.lambda_n - expected(3)) <= kMethodTolerance);
    }
  }
}

BOOST_AUTO_TEST_CASE(the_bits_are_the_same_for_any_number_of_threads) {
  const MixingMatrix w = mixing_matrix(parse_topology_spec("torus:rows=250,cols=250"));
  const auto run = [&](int threads) {
    return spectrum(w, {.method = SpectrumMethod::kLanczos,
                        .fiedler = true,
                        .tolerance = 1e-3,
                        .threads = threads});
  };
  const Spectrum one = run(1);
  for (const int threads : {2, 3}) {
    const Spectrum more = run(threads);
    BOOST_TEST(*one.lambda2 == *more.lambda2);
    BOOST_TEST(*one.lambda_n == *more.lambda_n);
    BOOST_TEST((one.fiedler == more.fiedler));
  }
}

BOOST_AUTO_TEST_CASE(too_few_iterations_are_an_outcome) {
  const MixingMatrix w = mixing_matrix(parse_topology_spec("ring:n=3000"));
  const Spectrum found = spectrum(w, {.method = SpectrumMethod::kLanczos, .most_iterations = 3});
  BOOST_TEST(!found.converged);
  BOOST_TEST(found.iterations.value() == 3);
  BOOST_TEST(found.note.starts_with("the eigenvalues have not converged in 3 iterations"));
  BOOST_TEST(found.spectral_gap.has_value());
}

BOOST_AUTO_TEST_CASE(a_large_directed_matrix_contracts_by_its_singular_value) {
  const Topology topology = make_topology(parse_topology_spec("exponential:n=1500,directed=true"));
  const MixingMatrix& w = topology.mixing.at(0);
  const std::optional<KnownEigenvalues> known = known_eigenvalues(topology);
  const Spectrum formula = spectrum(w, {.known = &*known});
  const Spectrum found = spectrum(w);
  BOOST_TEST((found.method == SpectrumMethod::kLanczos));
  BOOST_TEST(std::abs(*found.beta - *formula.beta) <= kMethodTolerance);
}

BOOST_AUTO_TEST_CASE(a_method_that_does_not_apply_is_wrong_input) {
  const auto refusal = [](const std::string& spec, SpectrumMethod method) {
    try {
      spectrum(mixing_matrix(parse_topology_spec(spec)), {.method = method});
    } catch (const base::InputError& error) {
      return std::string(error.what());
    }
    return std::string();
  };
  BOOST_TEST(refusal("karate", SpectrumMethod::kClosedForm) ==
             "method: closed_form isn't available for this graph and these weights; use auto, "
             "dense, shift_invert or lanczos");
  BOOST_TEST(refusal("exponential:n=8,directed=true", SpectrumMethod::kShiftInvert) ==
             "method: shift_invert needs a symmetric W; use auto, dense or lanczos");
  BOOST_TEST(refusal("ring:n=9000", SpectrumMethod::kDense) ==
             "method: dense isn't available for 9000 nodes; use auto, or at most 8192 nodes");
}

// 16 vectors of random signs: the error is the estimate's own, from their spread.
BOOST_AUTO_TEST_CASE(the_effective_number_of_neighbours_is_estimated_within_its_error) {
  for (const char* spec : {"torus:rows=20,cols=30", "ring:n=700", "exponential:n=600"})
    for (const double gamma : {0.0, 0.5, 0.9, 0.99}) {
      const Topology topology = make_topology(parse_topology_spec(spec));
      const MixingMatrix& w = topology.mixing.at(0);
      const double exact = *effective_neighbours(*known_eigenvalues(topology), gamma);
      for (const bool symmetric : {true, false}) {
        const Estimate found =
            estimate_effective_neighbours(w, gamma, {.symmetric = symmetric, .probes = 16});
        BOOST_TEST_CONTEXT(spec << " at " << gamma) {
          BOOST_TEST(found.standard_error > 0);
          BOOST_TEST(found.standard_error <= 0.1 * exact);
          BOOST_TEST(std::abs(found.value - exact) <= 4 * found.standard_error);
        }
      }
    }
}

// Two sets of nodes that only talk across, without own weights: λ_n = −1, and β = 1.
BOOST_AUTO_TEST_CASE(negative_weights_that_drive_nodes_apart_have_a_negative_gap) {
  const MixingMatrix w({0, 2, 4}, {{0, 1.5}, {1, -0.5}, {0, -0.5}, {1, 1.5}});
  const Spectrum found = spectrum(w);
  BOOST_TEST(std::abs(*found.lambda2 - 2) <= 1e-12);
  BOOST_TEST(std::abs(*found.beta - 2) <= 1e-12);
  BOOST_TEST(std::abs(*found.spectral_gap + 1) <= 1e-12);
  BOOST_TEST(!rounds_by_gap(*found.spectral_gap, 0.5).has_value());
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::topologies
