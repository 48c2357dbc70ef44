
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numbers>

#include "base/check.h"
#include "base/errors.h"
#include "base/files.h"
#include "tests/topologies/random_graph.h"
#include "tests/topologies/read_table.h"
#include "topologies/families/exponential.h"
#include "topologies/families/ring.h"
#include "topologies/families/trees.h"
#include "topologies/files/mixing_file.h"
#include "topologies/graph_structure.h"
#include "topologies/mixing.h"
#include "topologies/optimal_weights.h"
#include "topologies/spec.h"
#include "topologies/spectrum.h"

namespace consim::topologies {
BOOST_AUTO_TEST_SUITE(mixing)
namespace {

namespace data = boost::unit_test::data;

constexpr double kRounding = 1e-15;

MixingRule any_rule() {
  return *rc::gen::element(MixingRule::kUniform, MixingRule::kMetropolis, MixingRule::kMaxDegree);
}

// A path of four: degrees 1, 2, 2, 1.
BOOST_AUTO_TEST_CASE(weights_follow_the_rules_definitions) {
  const Graph path = make_graph(Path{4});
  const MixingMatrix uniform = mix(path, MixingRule::kUniform);
  BOOST_TEST(uniform.weight(0, 0) == 0.5);
  BOOST_TEST(uniform.weight(0, 1) == 0.5);
  BOOST_TEST(uniform.weight(1, 0) == 1.0 / 3);
  const Graph star = make_graph(Star{5});
  const MixingMatrix metropolis = mix(star, MixingRule::kMetropolis);
  BOOST_TEST(metropolis.weight(0, 0) == 0.2);
  BOOST_TEST(metropolis.weight(0, 3) == 0.2);
  BOOST_TEST(metropolis.weight(3, 3) == 0.8);
  BOOST_TEST(metropolis.weight(2, 3) == 0);
  const Graph tailed_star = Graph::undirected(5, {{0, 1}, {0, 2}, {0, 3}, {3, 4}});
  const MixingMatrix largest = mix(tailed_star, MixingRule::kMaxDegree);
  BOOST_TEST(largest.weight(3, 4) == 0.25);
  BOOST_TEST(std::abs(largest.weight(4, 4) - 0.75) <= kRounding);
  BOOST_TEST(std::abs(largest.weight(3, 3) - 0.5) <= kRounding);
}

BOOST_AUTO_TEST_CASE(all_rules_give_the_same_bits_on_a_regular_graph) {
  const Graph graph = make_graph(Exponential{22, false});
  const MixingMatrix w = mix(graph, MixingRule::kMetropolis);
  BOOST_TEST((w == mix(graph, MixingRule::kUniform)));
  BOOST_TEST((w == mix(graph, MixingRule::kMaxDegree)));
}

BOOST_AUTO_TEST_CASE(rows_are_ascending_and_hold_the_own_weight) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_graph(20, false);
    const MixingMatrix w = mix(graph, any_rule());
    RC_ASSERT(w.nodes() == graph.nodes());
    RC_ASSERT(w.nonzeros() == graph.arcs() + graph.nodes());
    for (int i = 0; i < w.nodes(); ++i) {
      std::vector<NodeId> expected(graph.in_neighbours(i).begin(), graph.in_neighbours(i).end());
      expected.push_back(i);
      std::ranges::sort(expected);
      std::vector<NodeId> columns;
      for (const MixingWeight& entry : w.row(i)) columns.push_back(entry.column);
      RC_ASSERT(columns == expected);
    }
  }));
}

BOOST_AUTO_TEST_CASE(metropolis_and_max_degree_are_symmetric_and_doubly_stochastic_on_any_graph) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_connected_graph(40);
    const MixingRule rule = any_rule();
    const MixingCheck check = check_mixing(mix(graph, rule));
    RC_ASSERT(check.connected);
    RC_ASSERT(check.max_row_sum_error <= kRounding);
    RC_ASSERT(check.min_weight > 0);
    if (rule == MixingRule::kUniform) return;
    RC_ASSERT(check.max_asymmetry == 0);
    RC_ASSERT(check.max_column_sum_error <= kRounding);
    RC_ASSERT(warnings(check).empty());
  }));
}

BOOST_AUTO_TEST_CASE(a_matrix_is_connected_if_its_graph_is) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_graph(8, *rc::gen::arbitrary<bool>());
    const MixingRule rule = graph.directed() ? MixingRule::kUniform : any_rule();
    RC_ASSERT(check_mixing(mix(graph, rule)).connected == (component_count(graph) == 1));
  }));
}

BOOST_AUTO_TEST_CASE(a_stored_weight_of_zero_joins_nobody) {
  const MixingMatrix w({0, 2, 4}, {{0, 1}, {1, 0}, {0, 0}, {1, 1}});
  BOOST_TEST(check_mixing(w).symmetric());
  BOOST_TEST(!check_mixing(w).connected);
}

BOOST_AUTO_TEST_CASE(a_directed_regular_graph_is_doubly_stochastic_but_not_symmetric) {
  const MixingMatrix w = mix(make_graph(Exponential{12, true}), MixingRule::kUniform);
  const MixingCheck check = check_mixing(w);
  BOOST_TEST(check.doubly_stochastic());
  BOOST_TEST(!check.symmetric());
  // j sends to i: column j of row i is the arrow j -> i.
  BOOST_TEST(w.weight(1, 0) == 0.2);
  BOOST_TEST(w.weight(0, 1) == 0);
  BOOST_TEST((graph_of(w) == make_graph(Exponential{12, true})));
}

BOOST_AUTO_TEST_CASE(symmetric_rules_on_a_directed_graph_are_wrong_code) {
  const Graph graph = make_graph(Exponential{8, true});
  BOOST_CHECK_THROW(mix(graph, MixingRule::kMetropolis), base::LogicError);
  BOOST_CHECK_THROW(mix(graph, MixingRule::kMaxDegree), base::LogicError);
}

BOOST_AUTO_TEST_CASE(the_worst_entries_are_named) {
  // Row sums 1, 1.5, 1; column sums 1, 1, 1.5; the pair (1, 2) differs by 0.5.
  const MixingMatrix w({0, 1, 3, 4}, {{0, 1.0}, {1, 1.0}, {2, 0.5}, {2, 1.0}});
  const MixingCheck check = check_mixing(w);
  BOOST_TEST(check.max_row_sum_error == 0.5);
  BOOST_TEST(check.worst_row == 1);
  BOOST_TEST(check.max_column_sum_error == 0.5);
  BOOST_TEST(check.worst_column == 2);
  BOOST_TEST(check.max_asymmetry == 0.5);
  BOOST_TEST(!check.connected);
  BOOST_TEST(!check.row_stochastic());
  BOOST_TEST(
      warnings(check) ==
      "row sums differ from 1 by up to 0.5 (node 1): gossip changes the parameters of nodes that "
      "already agree; "
      "column sums differ from 1 by up to 0.5 (node 2): gossip doesn't preserve the average; "
      "W is disconnected: gossip alone reaches no consensus");
}

BOOST_AUTO_TEST_CASE(what_keeps_directed_graphs_from_agreeing_is_told) {
  const auto of = [](const Graph& graph) {
    return warnings(check_mixing(mix(graph, MixingRule::kUniform)));
  };
  const auto ends = [](const std::string& text, const std::string& end) {
    return text.ends_with(end);
  };
  // 0 reaches all; two sources, neither of which reaches the other.
  const Graph rooted = Graph::directed(3, {{0, 1}, {1, 2}, {2, 1}});
  const Graph apart = Graph::directed(3, {{0, 2}, {1, 2}});
  BOOST_TEST(is_rooted(rooted));
  BOOST_TEST(!is_rooted(apart));
  BOOST_TEST(!is_rooted(Graph::undirected(3, {{0, 1}})));
  BOOST_TEST(ends(of(rooted),
                  "; W isn't strongly connected: information from some nodes never "
                  "reaches the others"));
  BOOST_TEST(ends(of(apart), "; W is disconnected: gossip alone reaches no consensus"));
  const MixingMatrix negative({0, 2, 4}, {{0, 1.5}, {1, -0.5}, {0, -0.5}, {1, 1.5}});
  BOOST_TEST(warnings(check_mixing(negative)) == "node 0 gives weight -0.5 to node 1");
}

BOOST_AUTO_TEST_CASE(weights_that_are_not_numbers_are_never_stochastic) {
  const MixingMatrix w({0, 1, 2}, {{0, std::nan("")}, {1, 1.0}});
  const MixingCheck check = check_mixing(w);
  BOOST_TEST(!check.row_stochastic());
  BOOST_TEST(!check.doubly_stochastic());
  BOOST_TEST(!check.symmetric());
}

BOOST_AUTO_TEST_CASE(the_product_with_a_vector_averages_neighbours) {
  const MixingMatrix w = mix(make_graph(Ring{4}), MixingRule::kMetropolis);
  const std::vector<double> x = {3, 6, 9, 12};
  const std::vector<double> expected = {7, 6, 9, 8};
  const std::vector<double> mixed = times(w, x);
  for (std::size_t i = 0; i < 4; ++i) BOOST_TEST(std::abs(mixed[i] - expected[i]) <= 1e-14);
  BOOST_CHECK_THROW(times(w, std::vector<double>(3)), base::LogicError);
}

BOOST_AUTO_TEST_CASE(a_rule_has_one_name_and_a_lazy_version) {
  for (const MixingRuleInfo& rule : mixing_rules()) {
    const std::string name(rule.name);
    BOOST_TEST((parse_mixing(name) == Mixing{rule.rule}));
    BOOST_TEST((parse_mixing("lazy_" + name) == Mixing{rule.rule, true}));
    BOOST_TEST(to_string(Mixing{rule.rule}) == name);
    BOOST_TEST(to_string(Mixing{rule.rule, true}) == "lazy_" + name);
  }
  BOOST_TEST((parse_mixing("lazy") == Mixing{MixingRule::kMetropolis, true}));
  BOOST_TEST((parse_mixing("w.csv") == Mixing{MixingRule::kFile, false, "w.csv"}));
  for (const char* wrong : {"", "Metropolis", "metropolis ", "lazy_", "lazy_lazy_uniform", "file"})
    BOOST_TEST(!parse_mixing(wrong).has_value());
}

// λ(lazy) = (1 + λ)/2, entry by entry (I + W)/2 exactly: halves and their sums with 1/2 round once.
BOOST_AUTO_TEST_CASE(a_lazy_matrix_is_halfway_to_the_identity) {
  BOOST_TEST(rc::check([] {
    const MixingMatrix w = mix(any_graph(12, false), MixingRule::kMetropolis);
    const MixingMatrix half = lazy(w);
    for (int i = 0; i < w.nodes(); ++i)
      for (int j = 0; j < w.nodes(); ++j)
        RC_ASSERT(half.weight(i, j) == 0.5 * w.weight(i, j) + (i == j ? 0.5 : 0.0));
  }));
}

BOOST_AUTO_TEST_CASE(column_stochastic_weights_keep_the_sum_on_any_directed_graph) {
  BOOST_TEST(rc::check([] {
    const MixingMatrix w = mix(any_graph(12, true), MixingRule::kColumnStochastic);
    RC_ASSERT(check_mixing(w).max_column_sum_error <= 1e-14);  // rounding of 12 terms
  }));
}

struct Wrong {
  const char* text;
  const char* message;
};
std::ostream& operator<<(std::ostream& out, const Wrong& wrong) { return out << wrong.message; }

#define ALLOWED "expected 2 lines of 2 numbers, or a table with the header row,column,weight"

const Wrong kWrong[] = {
    {"", "w.csv:1:1: found no weights; " ALLOWED},
    {" \n\t\n", "w.csv:3:1: found no weights; " ALLOWED},
    {"1,0\n0,x\n", "w.csv:2:3: found \"x\"; expected a finite number"},
    {"1,0\n0,nan\n", "w.csv:2:3: found \"nan\"; expected a finite number"},
    {"1,0\n0,inf\n", "w.csv:2:3: found \"inf\"; expected a finite number"},
    {"1,0\n0,1e999\n", "w.csv:2:3: found \"1e999\"; expected a finite number"},
    {"1,\n0,1\n", "w.csv:1:3: found \"\"; expected a finite number"},
    {"1,0\n1,0,0\n", "w.csv:2:5: found 3 numbers; " ALLOWED},
    {"1\n0,1\n", "w.csv:1:1: found 1 numbers; " ALLOWED},
    {"1,0\n", "w.csv:2:1: the file ends after 1 of 2 lines; " ALLOWED},
    {"1,0\n0,1\n0,0\n", "w.csv:3:1: found more than 2 lines; " ALLOWED},
    {"row,column,weight\n0,2,1\n",
     "w.csv:2:3: found node 2 in a graph of 2 nodes; expected 0 to 1"},
    {"row,column,weight\n-1,0,1\n",
     "w.csv:2:1: found node -1 in a graph of 2 nodes; expected 0 to 1"},
    {"row,column,weight\n99999999999999999999,0,1\n",
     "w.csv:2:1: found \"99999999999999999999\"; expected a node index"},
    {"row,column,weight\n0.5,0,1\n", "w.csv:2:1: found \"0.5\"; expected a node index"},
    {"row,column,weight\n0\n", "w.csv:2:1: found 1 fields; expected 3, as in the header"},
    {"row,column,weight\n0,0\n", "w.csv:2:1: found 2 fields; expected 3, as in the header"},
    {"row,column,weight\n0,0,1,2\n", "w.csv:2:1: found 4 fields; expected 3, as in the header"},
    {"row,column,weight\n0,0,1\n0,0,1\n",
     "w.csv: row 0, column 0 is given twice; expected each entry once"},
};

std::string problem(const auto& f) {
  try {
    f();
  } catch (const base::InputError& error) {
    return error.what();
  }
  return {};
}

BOOST_DATA_TEST_CASE(a_wrong_file_is_told_by_line_and_column, data::make(kWrong), wrong) {
  BOOST_TEST(problem([&] { parse_mixing_matrix(wrong.text, "w.csv", 2); }) == wrong.message);
}

BOOST_AUTO_TEST_CASE(a_table_and_triplets_give_the_same_matrix) {
  const MixingMatrix expected({0, 2, 4, 6},
                              {{0, 0.75}, {1, 0.25}, {1, 0.0}, {2, 1.0}, {0, -0.5}, {2, 1.5}});
  BOOST_TEST((parse_mixing_matrix("0.75,0.25,0\n0, 0 ,1\r\n-0.5,0,1.5", "w.csv", 3) == expected));
  BOOST_TEST((parse_mixing_matrix("\xEF\xBB\xBFrow, column, weight\n2,0,-5e-1\n0,0,.75\n0,1,0.25\n"
                                  "1,2,1\n2,2,1.5\n\n",
                                  "w.csv", 3) == expected));
}

// As Excel writes it in Germany, with a separator at the ends, by pandas with and without an index,
// by R.
BOOST_AUTO_TEST_CASE(a_table_of_another_program_is_the_same_matrix) {
  const MixingMatrix expected({0, 2, 4}, {{0, 0.75}, {1, 0.25}, {0, 0.5}, {1, 0.5}});
  for (const char* text :
       {"0,75;0,25\n0,5;0,5\n", "0.75,0.25,\n0.5,0.5,\n", "0.75\t0.25\n0.5 0.5\n",
        ",0,1\n0,0.75,0.25\n1,0.5,0.5\n", "\t0\t1\n0\t0.75\t0.25\n1\t0.5\t0.5\n",
        "0,1\n0.75,0.25\n0.5,0.5\n", "\"a\",\"b\"\n0.75,0.25\n0.5,0.5\n",
        "\"V1\" \"V2\"\n\"1\" 0.75 0.25\n\"2\" 0.5 0.5\n", "0,0.75,0.25\n1,0.5,0.5\n",
        "node,0,1\na,0.75,0.25\nb,0.5,0.5\n",
        ",Row,Column,Weight\n0,0,0,0.75\n1,0,1,0.25\n2,1,0,0.5\n3,1,1,0.5\n",
        "%%MatrixMarket matrix coordinate real general\n%\n2 2 4\n1 1 .75\n1 2 .25\n2 1 .5\n2 2 "
        ".5\n"})
    BOOST_TEST((parse_mixing_matrix(text, "w.csv", 2) == expected), text);
}

// 1/3 as a 32-bit float is off by 1e-8; and a directed ring with weights of its own.
BOOST_AUTO_TEST_CASE(weights_that_were_rounded_sum_to_1_again) {
  const MixingMatrix third =
      mix(Graph::undirected(3, {{0, 1}, {0, 2}, {1, 2}}), MixingRule::kUniform);
  const std::string row = "0.33333334,0.33333334,0.33333334\n";
  const auto exact = with_exact_sums(parse_mixing_matrix(row + row + row, "w.csv", 3));
  BOOST_REQUIRE(exact.has_value());
  BOOST_TEST(check_mixing(*exact).doubly_stochastic());
  // A few roundings of 1/3.
  BOOST_TEST(std::abs(exact->weight(0, 1) - third.weight(0, 1)) < 1e-15);
  const auto ring = with_exact_sums(
      parse_mixing_matrix("0.3,0,0.7000001\n0.7000001,0.3,0\n0,0.7,0.3\n", "w.csv", 3));
  BOOST_TEST((ring && check_mixing(*ring).doubly_stochastic()));
  BOOST_TEST(!with_exact_sums(third).has_value());
  BOOST_TEST(!with_exact_sums(parse_mixing_matrix("0.5,0.4\n0.5,0.5\n", "w.csv", 2)).has_value());
}

BOOST_AUTO_TEST_CASE(any_matrix_written_as_text_is_read_back) {
  BOOST_TEST(rc::check([] {
    const MixingMatrix w = mix(any_graph(12, true), MixingRule::kUniform);
    std::string text = "row,column,weight\n";
    char number[40];
    for (int i = 0; i < w.nodes(); ++i)
      for (const MixingWeight& entry : w.row(i)) {
        std::snprintf(number, sizeof number, "%d,%d,%.17g\n", i, entry.column, entry.weight);
        text += number;
      }
    RC_ASSERT(parse_mixing_matrix(text, "w.csv", w.nodes()) == w);
  }));
}

BOOST_AUTO_TEST_CASE(no_text_does_anything_but_parse_or_report) {
  BOOST_TEST(rc::check([] {
    const auto piece = rc::gen::element<std::string>("0", "1", "0.5", ",", "\n", "-", "e", "nan",
                                                     "row,column,weight\n", " ", "\r", "\xff");
    std::string text;
    for (const std::string& part : *rc::gen::container<std::vector<std::string>>(piece))
      text += part;
    const int nodes = *rc::gen::inRange(1, 4);
    try {
      RC_ASSERT(parse_mixing_matrix(text, "w.csv", nodes).nodes() == nodes);
    } catch (const base::InputError& error) {
      RC_ASSERT(error.problems().front().file == "w.csv");
    }
  }));
}

BOOST_AUTO_TEST_CASE(a_topology_takes_its_weights_from_a_file) {
  const base::TemporaryFolder folder;
  const std::string path =
      folder.write("w.csv", "0.5,0.5,0\n0.5,0.25,0.25\n0,0.25,0.75\n").string();
  const Topology topology = make_topology(parse_topology_spec("path:n=3,mixing=" + path));
  BOOST_TEST(topology.mixing.at(0).weight(1, 2) == 0.25);
  BOOST_TEST(check_mixing(topology).doubly_stochastic());
  BOOST_TEST(to_string(topology.spec) == "path:nodes=3,mixing=" + path);
  // Relative to the folder that a scenario lies in.
  const auto table =
      description::keywords({{"family", "path"}, {"n", std::int64_t{3}}, {"mixing", "./w.csv"}});
  const std::string parent = std::filesystem::path(path).parent_path().string();
  BOOST_TEST(read_table(table, parent).mixing.file == path);
}

BOOST_AUTO_TEST_CASE(a_file_that_does_not_fit_is_wrong_input) {
  const base::TemporaryFolder folder;
  const std::string path = folder.write("w.csv", "0,0,1\n0,1,0\n1,0,0\n").string();
  const auto refusal = [](const std::string& spec) {
    return problem([&] { make_topology(parse_topology_spec(spec)); });
  };
  BOOST_TEST(refusal("path:n=3,mixing=" + path) ==
             path +
                 ": row 0, column 2: found the weight 1 between nodes that aren't neighbors; "
                 "expected nonzero weights only on the diagonal and on edges");
  BOOST_TEST(refusal("path:n=4,mixing=" + path) ==
             path +
                 ":1:5: found 3 numbers; expected 4 lines of 4 numbers, or a table with the header "
                 "row,column,weight");
  BOOST_TEST(refusal("path:n=2,mixing=/nowhere/w.csv") ==
             "/nowhere/w.csv: can't be read: No such file or directory");
  BOOST_TEST(refusal("one_peer_exponential:n=8,mixing=" + path) ==
             "one_peer_exponential:n=8,mixing=" + path +
                 ": mixing: a time-varying topology can't use a single matrix; expected uniform, "
                 "column_stochastic, with or without the prefix lazy_");
}

constexpr double kWeightRounding = 1e-14;
// The eigensolver's error in the proven bound, and the sums that make it.
constexpr double kProof = 1e-12;

Graph published() {
  return Graph::undirected(8, {{0, 1},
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
}

// boyd2004fastest's example of 8 nodes: values of the project's notes, six digits.
BOOST_AUTO_TEST_CASE(the_published_optimum_comes_with_its_proof) {
  const FastestMixing fastest = fastest_mixing(published());
  BOOST_TEST(fastest.converged);
  BOOST_TEST(std::abs(fastest.beta - 0.680961) <= 1e-5);
  BOOST_TEST(fastest.lower_bound <= 0.680961 + 1e-6);
  BOOST_TEST(fastest.beta - fastest.lower_bound <= 1e-6);
  BOOST_TEST(std::abs(*spectrum(best_constant_weights(published())).beta - 0.711858) <= 1e-6);
}

BOOST_AUTO_TEST_CASE(closed_forms_of_the_fastest_weights) {
  for (const int n : {2, 3, 4, 5, 8, 13}) {
    const double path = n == 2 ? 0 : std::cos(std::numbers::pi / n);
    BOOST_TEST(std::abs(fastest_mixing(make_graph(Path{n})).beta - path) <= 2e-6);
  }
  for (const int n : {4, 6, 8, 20}) {
    const double s = std::pow(std::sin(std::numbers::pi / n), 2);
    BOOST_TEST(std::abs(fastest_mixing(make_graph(Ring{n})).beta - (1 - s) / (1 + s)) <= 2e-6);
  }
  for (const int n : {4, 5, 9})
    BOOST_TEST(std::abs(fastest_mixing(make_graph(Star{n})).beta - (n - 2.0) / (n - 1)) <= 2e-6);
}

BOOST_AUTO_TEST_CASE(one_node_and_a_disconnected_graph_have_answers) {
  const FastestMixing alone = fastest_mixing(Graph::undirected(1, {}));
  BOOST_TEST(alone.converged);
  BOOST_TEST(alone.beta == 0);
  BOOST_TEST(alone.weights.weight(0, 0) == 1);
  const FastestMixing apart = fastest_mixing(Graph::undirected(4, {{0, 1}, {2, 3}}));
  BOOST_TEST(std::abs(apart.beta - 1) <= kProof);
  BOOST_TEST(std::abs(apart.lower_bound - 1) <= 1e-6);
  BOOST_TEST(best_constant_weights(Graph::undirected(1, {})).weight(0, 0) == 1);
  BOOST_TEST(std::abs(best_constant_weights(make_graph(Path{2})).weight(0, 1) - 0.5) <=
             kWeightRounding);
}

BOOST_AUTO_TEST_CASE(no_rule_and_no_other_weights_beat_the_bound) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_connected_graph(10);
    if (graph.nodes() < 2) return;
    const FastestMixing fastest = fastest_mixing(graph, {.tolerance = 1e-4});
    const MixingCheck check = check_mixing(fastest.weights);
    RC_ASSERT(check.max_row_sum_error <= kWeightRounding);
    RC_ASSERT(check.max_asymmetry == 0);
    RC_ASSERT(check.min_weight >= -kWeightRounding);
    RC_ASSERT(std::abs(*spectrum(fastest.weights).beta - fastest.beta) <= kProof);
    RC_ASSERT(fastest.lower_bound <= fastest.beta + kProof);
    for (const MixingRule rule : {MixingRule::kMetropolis, MixingRule::kMaxDegree})
      RC_ASSERT(*spectrum(mix(graph, rule)).beta >= fastest.lower_bound - kProof);
  }));
}

// β is smallest among all constant weights: a larger or smaller one is worse.
BOOST_AUTO_TEST_CASE(no_other_constant_weight_is_better) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_connected_graph(12);
    if (graph.nodes() < 3) return;
    const Edge edge = graph.edge_list().front();
    const MixingMatrix w = best_constant_weights(graph);
    const double best = w.weight(edge.from, edge.to), beta = *spectrum(w).beta;
    for (const double factor : {0.9, 0.99, 1.01, 1.1}) {
      std::vector<std::int64_t> start = {0};
      std::vector<MixingWeight> entries;
      for (int i = 0; i < w.nodes(); ++i) {
        for (MixingWeight entry : w.row(i)) {
          entry.weight *= factor;
          if (entry.column == i) entry.weight = 1 - factor * best * graph.in_degree(i);
          entries.push_back(entry);
        }
        start.push_back(static_cast<std::int64_t>(entries.size()));
      }
      RC_ASSERT(*spectrum(MixingMatrix(start, entries)).beta >= beta - kProof);
    }
  }));
}

BOOST_AUTO_TEST_CASE(a_graph_that_is_too_large_is_refused) {
  BOOST_CHECK_EXCEPTION(fastest_mixing(make_graph(Ring{501})), base::InputError,
                        [](const base::InputError& error) {
                          return std::string(error.what()) ==
                                 "mixing: the fastest weights would take too long to compute for "
                                 "501 nodes and 501 edges; expected at most 500 nodes and 4000 "
                                 "edges; use best_constant for larger graphs";
                        });
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::topologies
