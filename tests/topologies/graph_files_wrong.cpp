#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "base/errors.h"
#include "tests/topologies/random_graph.h"
#include "topologies/files/graph_file.h"

namespace consim::topologies {
BOOST_AUTO_TEST_SUITE(graph_files_wrong)

namespace {

namespace data = boost::unit_test::data;

#define NAMES "quote names that contain characters other than letters, digits and _"

struct Wrong {
  GraphFormat format;
  std::string text;
  std::string message;
};
std::ostream& operator<<(std::ostream& out, const Wrong& wrong) { return out << wrong.message; }

std::string repeated(const std::string& part, int times) {
  std::string text;
  for (int i = 0; i < times; ++i) text += part;
  return text;
}

// A GraphML file of one graph; its third line is the graph's content.
std::string graphml(const std::string& content, const std::string& keys = "") {
  return "<graphml>" + keys + "\n<graph edgedefault=\"undirected\">\n" + content +
         "\n</graph></graphml>";
}
const std::string kTwo = "<node id=\"a\"/><node id=\"b\"/>";
const std::string kWeightKey = "<key id=\"w\" for=\"edge\" attr.name=\"weight\"/>";
std::string weighted(const std::string& weight) {
  return kTwo + "<edge source=\"a\" target=\"b\"><data key=\"w\">" + weight + "</data></edge>";
}

const GraphFormat kXml = GraphFormat::kGraphMl, kDot = GraphFormat::kDot,
                  kMetis = GraphFormat::kMetis, kList = GraphFormat::kEdgeList,
                  kGml = GraphFormat::kGml, kPajek = GraphFormat::kPajek,
                  kMatrix = GraphFormat::kMatrixMarket;

const std::vector<Wrong> kWrong = {
    {kXml, "", "g:1:1: not XML: No document element found"},
    {kXml, "<graphml/>", "g:1:1: no <graph> within <graphml>"},
    {kXml, graphml(""), "g:4:19: no nodes; expected at least one node"},
    {kXml, std::string("<graphml>\0</graphml>", 20), "g:1:10: a null byte; text in UTF-8"},
    {kXml, graphml(kTwo).substr(0, 70), "g:3:27: not XML: Error parsing start element tag"},
    {kXml, graphml(kTwo).substr(0, 50), "g:3:8: not XML: Error parsing element attribute"},
    {kXml, graphml(kTwo + "</edge>"), "g:3:31: not XML: Start-end tags mismatch"},
    {kXml, graphml("<node>"), "g:4:3: not XML: Start-end tags mismatch"},
    {kXml, graphml("<node/>"), "g:3:1: <node> without id"},
    {kXml, graphml(kTwo + "<edge source=\"a\"/>"), "g:3:29: <edge> without target"},
    {kXml, graphml(kTwo + "\n<edge source=\"a\" target=\"c\"/>"),
     R"(g:4:1: an edge of node "c", which isn't declared)"},
    {kXml, graphml(kTwo + "<edge source=\"a\" target=\"b\"/>\n  <edge source=\"a\" target=\"c\"/>"),
     R"(g:4:3: an edge of node "c", which isn't declared)"},
    {kXml, graphml(kTwo + "<node id=\"a\"/>"), R"(g:3:29: a second node "a")"},
    {kXml, graphml(kTwo + "<edge source=\"a\" target=\"b\" directed=\"true\"/>"),
     "g:3:29: a directed edge in an undirected graph"},
    {kXml, graphml(kTwo + "<hyperedge/>"), "g:3:29: a hyperedge; edges of two nodes"},
    {kXml, graphml("<node id=\"a\"><graph edgedefault=\"directed\"/></node>"),
     "g:3:14: a graph within a node; one graph in a file"},
    {kXml, "<graphml><graph></graph></graphml>", "g:1:10: <graph> without edgedefault"},
    {kXml, "<graph edgedefault=\"directed\"></graph>",
     "g:1:1: <graph>; GraphML, which begins with <graphml>"},
    {kXml, graphml(weighted("nan"), kWeightKey), R"(g:3:29: weight "nan" isn't a finite number)"},
    {kXml, graphml(weighted("inf"), kWeightKey), R"(g:3:29: weight "inf" isn't a finite number)"},
    {kXml, graphml(weighted("0x1"), kWeightKey), R"(g:3:29: weight "0x1" isn't a finite number)"},
    {kXml, "<!-- \n" + graphml(kTwo), "g:5:18: not XML: Error parsing comment"},
    {kXml, graphml("<![CDATA[" + kTwo), "g:3:10: not XML: Error parsing CDATA section"},
    {kXml, graphml("<node id=\"a>"), "g:3:11: not XML: Error parsing element attribute"},
    {kXml, "<graphml>\n<graph edgedefault=\"Directed\"></graph></graphml>",
     R"(g:2:1: edgedefault="Directed"; directed or undirected)"},
    {kXml, graphml(kTwo + "<edge source=\"a\" target=\"b\" directed=\"1\"/>"),
     R"(g:3:29: directed="1"; true or false)"},
    {kXml, graphml(kTwo + "<node id=\"a\"/><edge source=\"a\" target=\"c\"/>"),
     R"(g:3:29: a second node "a")"},
    {kXml, graphml(weighted("1")), R"(g:3:57: data of key "w", which isn't declared)"},
    {kXml, "<?xml version=\"1.0\"?>\n<platform version=\"4.1\"/>",
     "g:2:1: <platform>; GraphML, which begins with <graphml>"},
    {kXml, graphml(kTwo + "\n\n<edge source=\"a\" target=\"b\" directed=\"maybe\"/>"),
     R"(g:5:1: directed="maybe"; true or false)"},
    {kDot, "", "g:1:1: the end of the file; expected graph or digraph"},
    {kDot, "graph {}", "g:1:9: no nodes; expected at least one node"},
    {kDot, "grph { a -- b }", R"(g:1:1: "grph"; expected graph or digraph)"},
    {kDot, "graph { a -- b", "g:1:15: the end of the file; expected }"},
    {kDot, "graph { a -- b [weight=0.5", "g:1:27: the end of the file; expected ]"},
    {kDot, "graph { a -- \"b }", R"(g:1:14: unterminated string; ")"},
    {kDot, "graph { a -- b /* }", "g:1:16: unterminated comment"},
    {kDot, "graph {\n a -- b\n b -> c }", R"(g:3:4: "->"; expected -- in a graph)"},
    {kDot, "digraph {\n a -- b }", R"(g:2:4: "--"; expected -> in a digraph)"},
    {kDot, "graph {\n a -- b [weight = = 1]\n}", R"(g:2:19: "="; expected a name)"},
    {kDot, "graph { a -- b } c",
     R"(g:1:18: "c"; expected the end of the file: one graph in a file)"},
    {kDot, "graph { a -- b; ! }", "g:1:17: a ! within a line; names in quotation marks"},
    {kDot, "graph {\n a -- b [weight=nan] }", R"(g:2:4: weight "nan" isn't a finite number)"},
    {kDot, "graph " + repeated("{", 100), "g:1:72: groups within 64 groups"},
    {kDot, "graph { \"a\" + b -- c }", "g:1:15: no string after +; \""},
    {kDot, "graph { a [label=<b] }", "g:1:18: unterminated HTML label; >"},
    {kDot, "graph { a -- b; graph { c } }", R"(g:1:23: "{"; expected [)"},
    {kDot, "graph { 10.0.0.1 -- 10.0.0.2 }",
     "g:1:9: \"10.0.0.1\" isn't a valid unquoted name; " NAMES},
    {kDot, "graph { 7bc1 -- 9d }", "g:1:9: \"7bc1\" isn't a valid unquoted name; " NAMES},
    {kDot, "graph { a.5 -- b }", "g:1:9: \"a.5\" isn't a valid unquoted name; " NAMES},
    {kDot, "graph { a -- b # x\n}", "g:1:16: a # within a line; comments that begin with //"},
    {kDot, "graph { a -- b [weight=\"\"] }", R"(g:1:11: weight "" isn't a finite number)"},
    {kMetis, "", "g:1:1: no first line; nodes and edges"},
    {kMetis, "% only\n", "g:2:1: no first line; nodes and edges"},
    {kMetis, "2\n", "g:1:2: number of edges missing"},
    {kMetis, "2 x\n", R"(g:1:3: "x" isn't an integer >= 0)"},
    {kMetis, "0 0\n", "g:1:1: 0 nodes; 1 to 16777216"},
    {kMetis, "99999999999999999999 1\n", R"(g:1:1: "99999999999999999999" isn't an integer >= 0)"},
    {kMetis, "16777217 1\n", "g:1:1: 16777217 nodes; 1 to 16777216"},
    {kMetis, "2 100000000\n", "g:1:3: 100000000 edges; up to 67108864"},
    {kMetis, "2 1 2\n", "g:1:5: format 2; digits 0 and 1, up to three"},
    {kMetis, "2 1 11 1000000000\n", "g:1:8: 1000000000 weights per node; 1 to 100"},
    {kMetis, "2 1 0 1 1\n2\n1\n", "g:1:9: more than four numbers"},
    {kMetis, "2 1\n2\n", "g:3:1: ends after 1 nodes of 2"},
    {kMetis, "2 1\n2\n1\n\n3\n", "g:5:1: more lines than 2 nodes"},
    {kMetis, "2 1\n3\n1\n", "g:2:1: node 3; 1 to 2"},
    {kMetis, "2 1\n0\n1\n", "g:2:1: node 0; 1 to 2"},
    {kMetis, "2 1\n2\n-1\n", R"(g:3:1: "-1" isn't an integer >= 0)"},
    {kMetis, "2 1\n2 a\n1\n", R"(g:2:3: "a" isn't an integer >= 0)"},
    {kMetis, "2 1\n2\n\n", "g:2:1: node 1 names 2, which doesn't name it"},
    {kMetis, "3 1\n2\n1 3\n2\n", "g:3:3: more than the 1 edges announced"},
    {kMetis, "2 1 1\n2 5\n1\n", "g:3:2: the edge's weight missing"},
    {kMetis, "2 1 10\n5 2\n\n", "g:3:1: a weight of the node missing"},
    {kMetis, "2 2\n2 2\n1\n", "g:2:1: node 1 names 2 2 times and is named by it 1 times"},
    {kList, "", "g:1:1: no nodes; expected at least one node"},
    {kList, "from,to\n", "g:2:1: no nodes; expected at least one node"},
    {kList, "a,b\nc,,\n", "g:2:3: an empty field; a node's name"},
    {kList, "a,b\n,c\n", "g:2:1: an empty field; a node's name"},
    {kList, "a,b,0.5\n a , c,NaN\n", R"(g:2:8: weight "NaN" isn't a finite number)"},
    {kList, "a b 0.5\na\tc  1e999\n", R"(g:2:6: weight "1e999" is out of range)"},
    {kList, "from,weight\n1,2\n2,3\n",
     "g:1:6: numbers instead of nodes; columns of two nodes and a weight"},
    {kList, "1,2\n2 3\n",
     "g:2:1: a space in the only field; expected fields separated by commas as in the other lines"},
    {kList, "1,2\n2,3\n2;3\n",
     "g:3:2: a ; in a field; expected fields separated by commas as in the other lines"},
    {kList, "1 2\r2 3\n", "g:1:4: a control character; lines that end in LF or CR LF"},
    {kList, "a b w\na c 1\n", R"(g:1:5: weight "w" isn't a finite number)"},
    {kList, "source,id,target\n1,2\n",
     "g:2:1: fields missing; expected one per column of the header"},
    {kList, "0,1,1,0\n1,0,1,0\n1,1,0\n",
     "g:1:1: lines of different lengths; expected from, to and a weight in each line; METIS files "
     "need the extension .graph"},
    {kList, "1 2 {}\n\n3 1\n4 {'weight': 2}\n",
     "g:4:3: attributes instead of a node; export it with networkx.write_edgelist or "
     "write_adjlist"},
    {kList, "(1, 2)\n(2, 3)\n",
     "g:2:1: an unmatched bracket in a field; quote such names, or write matrices with "
     "numpy.savetxt"},
    {kList, "[[0 1 1]\n [1 0 1]\n [1 1 0]]\n",
     "g:2:2: an unmatched bracket in a field; quote such names, or write matrices with "
     "numpy.savetxt"},
    {kList, "\"SUID\",\"name\",\"shared name\"\n\"52\",\"a (pp) b\",\"a (pp) b\"\n",
     "g:1:1: a Cytoscape edge table, which has no node columns; export the network as GraphML, or "
     "as SIF with the extension .txt"},
    {kGml, "", "g:1:1: no graph; graph [ … ]"},
    {kGml, "graph [ node [ id 1 ]", "g:1:22: unterminated list; ]"},
    {kGml, "graph [ node [ label [ x 1 ] ] ]", "g:1:9: a node without an id"},
    {kGml, "graph [\n node [ id 1 ]\n edge [ source 1 target 2 ] ]",
     "g:3:2: an edge of node 2, which isn't declared"},
    {kGml, "graph [ node [ id 1 ] node [ id 1 ] ]", "g:1:23: a second node 1"},
    {kGml, "graph [ node [ id 1 ] edge [ source 1 ] ]",
     "g:1:23: an edge without source and target"},
    {kGml, "graph [ node [ id ] ]", "g:1:19: id without a value"},
    {kGml, "graph [ label \"a ]", "g:1:15: unterminated string; \""},
    {kGml, "graph [ node [ id 1 ] ] ]", "g:1:25: a ] without its ["},
    {kPajek, "1 2\n", "g:2:1: no *Vertices"},
    {kPajek, "*Edges\n1 2\n", "g:1:1: *Edges before *Vertices"},
    {kPajek, "*Vertices 2\n*Edges\n1 3\n", "g:3:3: node 3; 1 to 2"},
    {kPajek, "*Vertices 2\n*Edges\n1\n", "g:3:2: a node missing"},
    {kPajek, "*Vertices 2\n*Matrix\n0 1\n", "g:4:1: 1 rows of 2"},
    {kPajek, "*Vertices 2\n*Matrix\n0 1\n1\n", "g:4:2: a row of 1 numbers; 2"},
    {kMatrix, "%%MatrixMarket matrix array real general\n2 2\n0\n1\n1\n0\n",
     "g:1:23: dense array format; expected the coordinate format, which scipy.io.mmwrite uses for "
     "sparse matrices"},
    {kMatrix, "%%MatrixMarket matrix coordinate complex general\n",
     "g:1:34: entries of type complex; real, integer or pattern"},
    {kMatrix, "%%MatrixMarket matrix coordinate real general\n2 3 1\n1 2 1\n",
     "g:2:3: the matrix must be square"},
    {kMatrix, "%%MatrixMarket matrix coordinate real general\n2 2 1\n1 2\n",
     "g:3:4: an entry without its value"},
    {kMatrix, "%%MatrixMarket matrix coordinate pattern general\n2 2 2\n1 2\n",
     "g:4:1: 1 entries, 2 announced"},
};

std::string message(const Wrong& wrong) {
  try {
    parse_graph(wrong.text, "g", wrong.format);
  } catch (const base::InputError& error) {
    return error.what();
  }
  return "";
}

}  // namespace

BOOST_DATA_TEST_CASE(a_wrong_file_is_told_by_line_and_column, data::make(kWrong), wrong) {
  BOOST_TEST(message(wrong) == wrong.message);
}

// A file of any graph, with some of its bytes put elsewhere, left out or replaced.
BOOST_AUTO_TEST_CASE(no_text_does_anything_but_give_a_graph_or_a_place) {
  BOOST_TEST(rc::check([] {
    const auto format = *rc::gen::element(kXml, kDot, kMetis, kList, kGml, kPajek, kMatrix);
    std::string text = graph_text(any_graph(6, false), {}, format);
    for (int k = *rc::gen::inRange(1, 5); k > 0; --k) {
      const auto at = *rc::gen::inRange<std::size_t>(0, text.size());
      const auto count = *rc::gen::inRange<std::size_t>(0, 20);
      const std::string part = text.substr(at, count);
      if (*rc::gen::arbitrary<bool>()) text.erase(at, count);
      text.insert(*rc::gen::inRange<std::size_t>(0, text.size() + 1), part);
      if (!text.empty())
        text[*rc::gen::inRange<std::size_t>(0, text.size())] =
            *rc::gen::element('<', '"', '\r', '-', '{', ' ', '1', '#');
    }
    try {
      RC_ASSERT(parse_graph(text, "g", format).graph.nodes() >= 1);
    } catch (const base::InputError& error) {
      RC_ASSERT(error.problems().front().line >= 1);
    }
  }));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::topologies
