#include <rapidcheck.h>

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <ostream>

#include "base/description/tagged.h"
#include "tests/topologies/read_table.h"
#include "topologies/spec.h"

namespace consim::topologies {
BOOST_AUTO_TEST_SUITE(spec)
namespace {

namespace data = boost::unit_test::data;
using description::keywords;

BOOST_AUTO_TEST_CASE(the_command_line_form_gives_family_sizes_and_mixing) {
  BOOST_TEST(
      (parse_topology_spec("ring:n=32") == TopologySpec{Ring{32}, {MixingRule::kMetropolis}}));
  BOOST_TEST((parse_topology_spec("star:nodes=5,mixing=uniform") ==
              TopologySpec{Star{5}, {MixingRule::kUniform}}));
  BOOST_TEST((parse_topology_spec("torus:rows=4,cols=8").family == Family(Torus{{4, 8}})));
  BOOST_TEST((parse_topology_spec("hypercube:n=64").family == Family(Hypercube{6})));
  BOOST_TEST((parse_topology_spec("path:mixing=max_degree,n=3") ==
              TopologySpec{Path{3}, {MixingRule::kMaxDegree}}));
}

BOOST_AUTO_TEST_CASE(a_table_of_keys_gives_the_same_spec) {
  BOOST_TEST((read_table(keywords(
                  {{"nodes", std::int64_t{32}}, {"family", "ring"}, {"mixing", "metropolis"}})) ==
              parse_topology_spec("ring:n=32")));
  BOOST_TEST(
      (read_table(keywords({{"family", "exponential"}, {"n", std::int64_t{9}}, {"directed", true}}))
           .family == Family(Exponential{9, true})));
}

BOOST_AUTO_TEST_CASE(a_directed_graph_takes_uniform_weights_by_default) {
  BOOST_TEST(
      (parse_topology_spec("exponential:n=8,directed=true").mixing.rule == MixingRule::kUniform));
  BOOST_TEST((parse_topology_spec("exponential:n=8,directed=false").mixing.rule ==
              MixingRule::kMetropolis));
  BOOST_TEST((parse_topology_spec("exponential:n=8").family == Family(Exponential{8, false})));
}

BOOST_AUTO_TEST_CASE(a_torus_takes_sides_or_one_side_or_the_most_even_ones) {
  BOOST_TEST((parse_topology_spec("torus:n=32").family == Family(Torus{{4, 8}})));
  BOOST_TEST((parse_topology_spec("torus:n=36").family == Family(Torus{{6, 6}})));
  BOOST_TEST((parse_topology_spec("torus:n=32,rows=2").family == Family(Torus{{2, 16}})));
  BOOST_TEST((parse_topology_spec("torus:n=32,cols=2").family == Family(Torus{{16, 2}})));
  BOOST_TEST((parse_topology_spec("torus:n=32,rows=8,cols=4").family == Family(Torus{{8, 4}})));
  BOOST_TEST((parse_topology_spec("torus:rows=1,n=7").family == Family(Torus{{1, 7}})));
}

BOOST_AUTO_TEST_CASE(a_torus_takes_sides_of_any_dimension_and_may_be_a_grid) {
  BOOST_TEST((parse_topology_spec("torus:sides=4x8").family == Family(Torus{{4, 8}})));
  BOOST_TEST((parse_topology_spec("torus:sides=2x3x4,n=24").family == Family(Torus{{2, 3, 4}})));
  BOOST_TEST(
      (parse_topology_spec("torus:sides=5,periodic=false").family == Family(Torus{{5}, false})));
  BOOST_TEST(
      (parse_topology_spec("torus:n=12,periodic=false").family == Family(Torus{{3, 4}, false})));
}

BOOST_AUTO_TEST_CASE(an_override_replaces_the_option_of_its_key) {
  const TopologyOption uniform{"mixing", "uniform"};
  BOOST_TEST((parse_topology_spec("star:n=4", {&uniform, 1}).mixing.rule == MixingRule::kUniform));
  BOOST_TEST((parse_topology_spec("star:n=4,mixing=max_degree", {&uniform, 1}).mixing.rule ==
              MixingRule::kUniform));
}

BOOST_AUTO_TEST_CASE(the_text_of_a_spec_is_its_shortest_form) {
  BOOST_TEST(to_string(parse_topology_spec("ring:n=32,mixing=metropolis")) == "ring:nodes=32");
  BOOST_TEST(to_string(parse_topology_spec("torus:n=32")) == "torus:nodes=32,rows=4,cols=8");
  BOOST_TEST(to_string(parse_topology_spec("exponential:n=8,directed=true")) ==
             "exponential:nodes=8,directed=true");
  BOOST_TEST(to_string(parse_topology_spec("star:n=8,mixing=uniform")) ==
             "star:nodes=8,mixing=uniform");
  BOOST_TEST(to_string(parse_topology_spec("torus:sides=2x2x2,periodic=false")) ==
             "torus:nodes=8,sides=2x2x2,periodic=false");
  BOOST_TEST(to_string(parse_topology_spec("erdos_renyi:n=8,probability=1e-1,seed=run")) ==
             "erdos_renyi:nodes=8,probability=0.1");
}

BOOST_AUTO_TEST_CASE(a_random_graph_takes_the_seed_of_the_run_unless_it_has_one) {
  for (const auto& [text, expected] : std::initializer_list<std::pair<const char*, const char*>>{
           {"ring:n=8", "ring:n=8"},
           {"equidyn:n=8", "equidyn:n=8,seed=5"},
           {"equidyn:n=8,seed=1", "equidyn:n=8,seed=1"},
           {"matcha:graph=random_regular:n=8,degree=4,budget=0.5",
            "matcha:graph=random_regular:n=8,degree=4,seed=5,budget=0.5,seed=5"},
           {"alternating:graphs=equidyn:n=8+equidyn:n=8,seed=2",
            "alternating:seed=5,graphs=equidyn:n=8,seed=5+equidyn:n=8,seed=2"},
           {"alternating:seed=1,graphs=equidyn:n=8",
            "alternating:seed=1,graphs=equidyn:n=8,seed=1"}})
    BOOST_TEST((with_seed(parse_topology_spec(text), 5) == parse_topology_spec(expected)), text);
}

BOOST_DATA_TEST_CASE(text_and_table_give_the_spec_back,
                     data::make({"ring:n=1",
                                 "path:n=7,mixing=uniform",
                                 "star:n=3,mixing=max_degree",
                                 "complete:n=100",
                                 "torus:rows=2,cols=9",
                                 "hypercube:n=1024",
                                 "exponential:n=33",
                                 "exponential:n=33,directed=true",
                                 "ring:n=9,neighbours=4,mixing=lazy",
                                 "torus:sides=4x1x3",
                                 "torus:sides=7,periodic=false",
                                 "torus:n=12,periodic=false",
                                 "balanced_tree:branching=3,height=2",
                                 "binary_tree:n=10",
                                 "random_regular:n=10,degree=3,seed=9223372036854775807",
                                 "erdos_renyi:n=10,probability=1e-300,seed=0",
                                 "erdos_renyi:n=10,probability=0.1",
                                 "watts_strogatz:n=10,neighbours=4,rewire=0.3333333333333333",
                                 "barabasi_albert:n=10,attachments=2,seed=2",
                                 "random_geometric:n=10,radius=0.25,wrap=true",
                                 "random_geometric:n=10,radius=1,mixing=lazy_max_degree",
                                 "stochastic_block:n=10,blocks=3,within=1,between=0.05",
                                 "ring_of_cliques:cliques=3,size=4",
                                 "barbell:size=3",
                                 "barbell:size=3,path=2",
                                 "alternating:graphs=ring:n=4,neighbours=2+torus:sides=2x2",
                                 "matcha:graph=torus:rows=2,cols=3,budget=0.3,seed=5,mixing=lazy",
                                 "matcha:budget=1,graph=path:n=5",
                                 "alternating:graphs=matcha:graph=ring:n=4,budget=0.5+star:n=4"}),
                     text) {
  const TopologySpec spec = parse_topology_spec(text);
  BOOST_TEST((parse_topology_spec(to_string(spec)) == spec));
  BOOST_TEST(
      (read_table(*topology_format().write(spec).template get<description::Table>()) == spec));
}

BOOST_DATA_TEST_CASE(a_topology_has_the_graph_and_the_matrices_of_its_rounds,
                     data::make({"ring:n=6,mixing=lazy", "star:n=5,mixing=uniform",
                                 "random_regular:n=10,degree=3", "exponential:n=9,directed=true",
                                 "equistatic:n=9,shifts=2", "base:n=5",
                                 "alternating:graphs=ring:n=4+star:n=4"}),
                     text) {
  const TopologySpec spec = parse_topology_spec(text);
  const Topology topology = make_topology(spec);
  BOOST_TEST(topology.mixing.period() == facts(spec).period);
  for (std::int64_t round = 0; round < 5; ++round)
    BOOST_TEST((topology.mixing.at(round) == mixing_matrix(spec, round)));
  if (topology.mixing.fixed()) BOOST_TEST((topology.graph == make_graph(spec)));
}

struct Wrong {
  const char* spec;
  const char* message;  // after "<spec>: "
};

std::ostream& operator<<(std::ostream& out, const Wrong& wrong) {
  return out << '"' << wrong.spec << '"';
}

// Stands for the names of all families.
#define FAMILIES "expected {families}"
#define SIDES "integers separated by x, such as 4x4x4; product up to 16777216"
#define SYNTAX "expected family:key=value,…, such as torus:rows=4,cols=8"

const Wrong kWrong[] = {
    {":", "the spec names no family; " SYNTAX},
    {"g.csv", "family: found \"g.csv\"; " FAMILIES "; did you mean \"file:path=g.csv\"?"},
    {":n=3", "the spec names no family; " SYNTAX},
    {"ring", "nodes: missing; expected an integer from 1 to 16777216"},
    {"ring:", "\"\" has no value; " SYNTAX},
    {"ring:n", "\"n\" has no value; " SYNTAX},
    {"ring:n=", "\"n=\" has no value; " SYNTAX},
    {"ring:=3", "\"=3\" has no key; " SYNTAX},
    {"ring:n=3,", "\"\" has no value; " SYNTAX},
    {"ring:n=0", "nodes: found 0; expected an integer from 1 to 16777216"},
    {"ring:n=-5", "nodes: found -5; expected an integer from 1 to 16777216"},
    {"ring:n=16777217", "nodes: found 16777217; expected an integer from 1 to 16777216"},
    {"ring:n=99999999999999999999", "nodes: found 1e+20; expected an integer from 1 to 16777216"},
    {"ring:n=1e6", "nodes: found 1000000.0; expected an integer from 1 to 16777216"},
    {"ring:n=4.0", "nodes: found 4.0; expected an integer from 1 to 16777216"},
    {"ring:n=4 5", "nodes: found \"4 5\"; expected an integer from 1 to 16777216"},
    {"ring:n=+4", "nodes: found \"+4\"; expected an integer from 1 to 16777216"},
    {"ring:n=4,rows=2",
     "rows: unknown key with family = \"ring\"; expected one of family, nodes, neighbours, mixing; "
     "rows goes with family = \"torus\""},
    {"rng:n=4", "family: found \"rng\"; " FAMILIES "; did you mean \"ring\"?"},
    {"RING : n = 4", "family: found \"RING\"; " FAMILIES "; did you mean \"ring\"?"},
    {"torus:n=31",
     "nodes: 31 is prime, so these nodes can't form a torus; expected a product such as 4 × 8; for "
     "a ring, set rows = 1"},
    {"torus:n=2",
     "nodes: 2 is prime, so these nodes can't form a torus; expected a product such as 4 × 8; for "
     "a ring, set rows = 1"},
    {"torus:rows=4,cols=9,n=32",
     "nodes: rows × cols = 4 × 9 = 36, not 32; rows × cols must equal nodes"},
    {"torus:rows=5,n=32", "rows: 5 doesn't divide nodes = 32; rows × cols must equal nodes"},
    {"torus:cols=5,n=32", "cols: 5 doesn't divide nodes = 32; rows × cols must equal nodes"},
    {"torus:rows=4", "nodes: missing; expected the number of nodes, such as nodes = 32"},
    {"torus:rows=0,cols=4", "rows: found 0; expected an integer from 1 to 16777216"},
    {"torus:rows=16000000,cols=16000000",
     "rows: 16000000 × 16000000 = 256000000000000 nodes are too many; expected at most 16777216"},
    {"torus:sides=4x4,rows=4",
     "rows: given together with sides; use either sides, or rows and cols"},
    {"torus:sides=2x3,n=7",
     "nodes: the sides' product is 6, not 7; remove this key, or change the sides"},
    {"torus:sides=4x0", "sides: found \"4x0\"; expected " SIDES},
    {"torus:sides=x4", "sides: found \"x4\"; expected " SIDES},
    {"torus:sides=4x", "sides: found \"4x\"; expected " SIDES},
    {"torus:sides=5000x5000", "sides: found \"5000x5000\"; expected " SIDES},
    {"torus:sides=3x3x3x3x3x3x3x3x3x3x3x3x3x3x3",
     "sides: 14348907 nodes with 30 neighbors each are too many to store; nodes × neighbors must "
     "be at most 134217728"},
    {"torus:n=4,periodic=no", "periodic: found \"no\"; expected true or false"},
    {"hypercube:n=3", "nodes: 3 isn't a power of two; use a nearby one, 2 or 4"},
    {"hypercube:n=8388608",
     "nodes: 8388608 nodes with 23 neighbors each are too many to store; nodes × neighbors must be "
     "at most 134217728"},
    {"complete:n=11587",
     "nodes: 11587 nodes with 11586 neighbors each are too many to store; nodes × neighbors must "
     "be at most 134217728"},
    {"exponential:n=4,directed=yes", "directed: found \"yes\"; expected true or false"},
    {"exponential:n=4,directed=true,mixing=metropolis",
     "mixing: metropolis weights need an undirected graph; expected uniform, column_stochastic, "
     "with or without the prefix lazy_, or a CSV or .npy file"},
    {"ring:n=9,neighbours=3", "neighbours: 3 is odd; expected an even number, half on each side"},
    {"ring:n=9,neighbours=0", "neighbours: found 0; expected an integer from 2 to 16777216"},
    {"balanced_tree:height=2", "branching: missing; expected an integer from 1 to 16777216"},
    {"balanced_tree:branching=2,height=24",
     "height: the graph would have too many nodes; expected at most 16777216"},
    {"random_regular:n=4,degree=4",
     "degree: found 4 with nodes = 4; expected a degree below the number of nodes"},
    {"random_regular:n=1,degree=1",
     "degree: found 1 with nodes = 1; expected a degree below the number of nodes"},
    {"random_regular:n=5,degree=3",
     "degree: found 5 nodes of degree 3; nodes · degree must be even"},
    {"random_regular:n=4,degree=2,seed=-1", "seed: found -1; expected an integer >= 0, or \"run\""},
    {"erdos_renyi:n=4", "probability: missing; expected a number in [0, 1]"},
    {"erdos_renyi:n=4,probability=1.5", "probability: found 1.5; expected a number in [0, 1]"},
    {"erdos_renyi:n=4,probability=nan", "probability: found nan; expected a number in [0, 1]"},
    {"watts_strogatz:n=4,neighbours=3,rewire=0",
     "neighbours: found 3 with nodes = 4; expected an even number below the number of nodes"},
    {"watts_strogatz:n=2,neighbours=2,rewire=0",
     "neighbours: found 2 with nodes = 2; expected an even number below the number of nodes"},
    {"watts_strogatz:n=9000,neighbours=1002,rewire=0",
     "neighbours: found 1002; expected an integer from 2 to 1000"},
    {"barabasi_albert:n=1,attachments=1",
     "attachments: found 1 with nodes = 1; expected fewer attachments than nodes"},
    {"barabasi_albert:n=9,attachments=0",
     "attachments: found 0; expected an integer from 1 to 1000"},
    {"random_geometric:n=4,radius=2", "radius: found 2; expected a number in [0, 1]"},
    {"stochastic_block:n=4,blocks=5,within=1,between=0",
     "blocks: found 5 with nodes = 4; expected at most as many blocks as nodes"},
    {"ring_of_cliques:cliques=5000,size=5000",
     "cliques: 5000 × 5000 nodes are too many; expected at most 16777216"},
    {"ring_of_cliques:cliques=1,size=16000",
     "size: 16000 nodes with 16001 neighbors each are too many to store; nodes × neighbors must be "
     "at most 134217728"},
    {"barbell:size=0", "size: found 0; expected an integer from 1 to 8388608"},
    {"barbell:size=8388608,path=1",
     "size: the graph would have too many nodes; expected at most 16777216"},
    {"ring:n=4,mixing=metroplis",
     "mixing: unknown mixing rule \"metroplis\"; expected uniform, metropolis, max_degree, "
     "best_constant, fastest, column_stochastic, native, with or without the prefix lazy_, or a "
     "CSV or .npy file; did you "
     "mean \"metropolis\"?"},
    {"ring:n=4,mixing=native",
     "mixing: the graph has no native weights; expected uniform, metropolis, max_degree, "
     "best_constant, fastest, column_stochastic, with or without the prefix lazy_, or a CSV or "
     ".npy file"},
    {"alternating:n=4,graphs=ring:n=4",
     "n: unknown key with family = \"alternating\"; expected one of family, graphs, seed, mixing"},
    {"alternating:graphs=ring:n=4+star:n=5",
     "graphs: found graphs of 4 and 5 nodes; expected the same number of nodes in all graphs"},
    {"alternating:graphs=", "\"graphs=\" has no value; " SYNTAX},
    {"matcha:graph=ring:n=8", "budget: missing; expected a number in (0, 1]"},
    {"matcha:graph=ring:n=8,budget=0", "budget: found 0; expected a number in (0, 1]"},
    {"matcha:graph=ring:n=0,budget=1",
     "graph: ring:n=0: nodes: found 0; expected an integer from 1 to 16777216"},
    {"matcha:graph=exponential:n=8,directed=true,budget=1",
     "graph: \"exponential:nodes=8,directed=true\" is directed; expected an undirected graph"},
    {"matcha:graph=random_matching:n=8,budget=1",
     "graph: \"random_matching:nodes=8\" is a sequence of graphs; expected one graph"},
    {"matcha:graph=ring:n=8,mixing=uniform,budget=1",
     "graph: \"ring:nodes=8,mixing=uniform\" has a mixing rule; expected a graph without one, "
     "because MATCHA sets the weights"},
    {"matcha:graph=ring:n=257,budget=1",
     "graph: \"ring:nodes=257\" has 257 nodes, so its eigenvalues would take too long; expected at "
     "most 256 nodes"},
    {"matcha:graph=complete:n=100,budget=1",
     "graph: \"complete:nodes=100\" has 4950 edges, so its matchings would take too long; expected "
     "at most 4000 edges"},
    {"matcha:graph=random_regular:n=8,degree=1,budget=1",
     "graph: \"random_regular:nodes=8,degree=1\" isn't connected: its nodes would never agree; "
     "expected a connected graph"},
    {"ring:n=4,n=4", "n: given twice"},
    {"ring:n=4,nodes=4", "nodes: given twice; \"n\" is another name for \"nodes\""},
    {"ring:n=4,family=star", "family: given twice"},
};

std::string with_families(std::string text) {
  std::vector<std::string> all;
  description::for_each_part<Family>([&](const auto& family) { all.push_back(family.name); });
  const std::string names = description::one_of_text(all);
  const std::string placeholder = "{families}";
  if (const std::size_t at = text.find(placeholder); at != std::string::npos)
    text.replace(at, placeholder.size(), names);
  return text;
}

// What parses has a text that gives it back, and a graph.
void parses_or_reports(const std::string& text) {
  try {
    const TopologySpec spec = parse_topology_spec(text);
    RC_ASSERT(parse_topology_spec(to_string(spec)) == spec);
    if (nodes(spec) <= 1000) RC_ASSERT(make_graph(spec).nodes() == nodes(spec));
  } catch (const base::InputError& error) {
    RC_ASSERT(!error.problems().empty());
  }
}

BOOST_DATA_TEST_CASE(a_wrong_spec_is_told_with_what_is_allowed, data::make(kWrong), wrong) {
  try {
    parse_topology_spec(wrong.spec);
    BOOST_ERROR("accepted");
  } catch (const base::InputError& error) {
    BOOST_TEST(std::string(error.what()) ==
               with_families(std::string(wrong.spec) + ": " + wrong.message));
  }
}

BOOST_AUTO_TEST_CASE(an_empty_spec_is_told) {
  BOOST_CHECK_EXCEPTION(parse_topology_spec(""), base::InputError,
                        [](const base::InputError& error) {
                          return std::string(error.what()) == "the spec names no family; " SYNTAX;
                        });
  BOOST_CHECK_THROW(parse_topology_spec(std::string(5000, 'x')), base::InputError);
}

BOOST_AUTO_TEST_CASE(all_problems_come_at_once_in_the_order_of_the_text) {
  BOOST_CHECK_EXCEPTION(parse_topology_spec("torus:rowz=4,mixing=unform,rows=x,cols=0"),
                        base::InputError, [](const base::InputError& error) {
                          std::string keys;
                          for (const base::Problem& problem : error.problems())
                            keys += problem.key + " ";
                          return keys == "rowz mixing rows cols ";
                        });
}

// Texts of pieces that mean something here and there.
BOOST_AUTO_TEST_CASE(no_text_does_anything_but_parse_or_report) {
  BOOST_TEST(rc::check([] {
    const auto piece = rc::gen::element<std::string>(
        "ring", "torus", "hypercube", "exponential", ":", ",", "=", "n", "rows", "cols", "sides",
        "x", "4", "-1", "0", "mixing", "uniform", "directed", "true", "\n", "é");
    std::string text;
    for (const std::string& part : *rc::gen::container<std::vector<std::string>>(piece))
      text += part;
    parses_or_reports(text);
  }));
}

// Texts of the right form: a family, some of its keys.
BOOST_AUTO_TEST_CASE(no_values_of_a_familys_keys_do_anything_but_parse_or_report) {
  std::vector<std::pair<std::string, std::vector<description::Key>>> families;
  description::for_each_part<Family>(
      [&](const auto& part) { families.emplace_back(part.name, part.keys.keys()); });
  BOOST_TEST(rc::check([&] {
    const auto& [family, keys] = families[*rc::gen::inRange<std::size_t>(0, families.size())];
    std::string text = family;
    for (const description::Key& key : keys)
      if (*rc::gen::inRange(0, 8) > 0)
        text += (text == family ? ':' : ',') + key.name + '=' +
                *rc::gen::weightedElement<std::string>({{9, "1"},
                                                        {9, "2"},
                                                        {9, "4"},
                                                        {5, "3"},
                                                        {5, "8"},
                                                        {4, "0"},
                                                        {4, "true"},
                                                        {2, "2x3x1"},
                                                        {2, "0.5"},
                                                        {1, "16777216"},
                                                        {1, "-1"},
                                                        {1, "x"}});
    parses_or_reports(text);
  }));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::topologies
