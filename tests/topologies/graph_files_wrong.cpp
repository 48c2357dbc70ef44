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
    {kXml, "", "g:1:1: found invalid XML: No document element found"},
    {kXml, "<graphml/>", "g:1:1: found no <graph> within <graphml>; expected one graph per file"},
    {kXml, graphml(""), "g:4:19: found no nodes; expected at least one node"},
    {kXml, std::string("<graphml>\0</graphml>", 20),
     "g:1:10: found a null byte; expected text in UTF-8"},
    {kXml, graphml(kTwo).substr(0, 70),
     "g:3:27: found invalid XML: Error parsing start element tag"},
    {kXml, graphml(kTwo).substr(0, 50),
     "g:3:8: found invalid XML: Error parsing element attribute"},
    {kXml, graphml(kTwo + "</edge>"), "g:3:31: found invalid XML: Start-end tags mismatch"},
    {kXml, graphml("<node>"), "g:4:3: found invalid XML: Start-end tags mismatch"},
    {kXml, graphml("<node/>"), "g:3:1: found <node> without id; add this attribute"},
    {kXml, graphml(kTwo + "<edge source=\"a\"/>"),
     "g:3:29: found <edge> without target; add this attribute"},
    {kXml, graphml(kTwo + "\n<edge source=\"a\" target=\"c\"/>"),
     R"(g:4:1: found an edge of node "c", which isn't declared; add a <node> with this id)"},
    {kXml, graphml(kTwo + "<edge source=\"a\" target=\"b\"/>\n  <edge source=\"a\" target=\"c\"/>"),
     R"(g:4:3: found an edge of node "c", which isn't declared; add a <node> with this id)"},
    {kXml, graphml(kTwo + "<node id=\"a\"/>"),
     R"(g:3:29: found a second node "a"; expected distinct ids)"},
    {kXml, graphml(kTwo + "<edge source=\"a\" target=\"b\" directed=\"true\"/>"),
     "g:3:29: found a directed edge in an undirected graph; expected edges of one kind"},
    {kXml, graphml(kTwo + "<hyperedge/>"),
     "g:3:29: found a hyperedge; expected edges between two nodes"},
    {kXml, graphml("<node id=\"a\"><graph edgedefault=\"directed\"/></node>"),
     "g:3:14: found a graph within a node; expected one graph per file"},
    {kXml, "<graphml><graph></graph></graphml>",
     "g:1:10: found <graph> without edgedefault; add this attribute"},
    {kXml, "<graph edgedefault=\"directed\"></graph>",
     "g:1:1: found <graph>; expected GraphML, which begins with <graphml>"},
    {kXml, graphml(weighted("nan"), kWeightKey),
     R"(g:3:29: found the weight "nan"; expected a finite number)"},
    {kXml, graphml(weighted("inf"), kWeightKey),
     R"(g:3:29: found the weight "inf"; expected a finite number)"},
    {kXml, graphml(weighted("0x1"), kWeightKey),
     R"(g:3:29: found the weight "0x1"; expected a finite number)"},
    {kXml, "<!-- \n" + graphml(kTwo), "g:5:18: found invalid XML: Error parsing comment"},
    {kXml, graphml("<![CDATA[" + kTwo), "g:3:10: found invalid XML: Error parsing CDATA section"},
    {kXml, graphml("<node id=\"a>"), "g:3:11: found invalid XML: Error parsing element attribute"},
    {kXml, "<graphml>\n<graph edgedefault=\"Directed\"></graph></graphml>",
     R"(g:2:1: found edgedefault="Directed"; expected directed or undirected)"},
    {kXml, graphml(kTwo + "<edge source=\"a\" target=\"b\" directed=\"1\"/>"),
     R"(g:3:29: found directed="1"; expected true or false)"},
    {kXml, graphml(kTwo + "<node id=\"a\"/><edge source=\"a\" target=\"c\"/>"),
     R"(g:3:29: found a second node "a"; expected distinct ids)"},
    {kXml, graphml(weighted("1")),
     R"(g:3:57: found data of key "w", which isn't declared; add a <key> with this id)"},
    {kXml, "<?xml version=\"1.0\"?>\n<platform version=\"4.1\"/>",
     "g:2:1: found <platform>; expected GraphML, which begins with <graphml>"},
    {kXml, graphml(kTwo + "\n\n<edge source=\"a\" target=\"b\" directed=\"maybe\"/>"),
     R"(g:5:1: found directed="maybe"; expected true or false)"},
    {kDot, "", "g:1:1: found the end of the file; expected graph or digraph"},
    {kDot, "graph {}", "g:1:9: found no nodes; expected at least one node"},
    {kDot, "grph { a -- b }", R"(g:1:1: found "grph"; expected graph or digraph)"},
    {kDot, "graph { a -- b", "g:1:15: found the end of the file; expected }"},
    {kDot, "graph { a -- b [weight=0.5", "g:1:27: found the end of the file; expected ]"},
    {kDot, "graph { a -- \"b }",
     R"(g:1:14: found an unterminated string; expected a closing quote)"},
    {kDot, "graph { a -- b /* }", "g:1:16: found an unterminated comment; expected a closing */"},
    {kDot, "graph {\n a -- b\n b -> c }", R"(g:3:4: found "->"; expected -- in a graph)"},
    {kDot, "digraph {\n a -- b }", R"(g:2:4: found "--"; expected -> in a digraph)"},
    {kDot, "graph {\n a -- b [weight = = 1]\n}", R"(g:2:19: found "="; expected a name)"},
    {kDot, "graph { a -- b } c",
     R"(g:1:18: found "c"; expected the end of the file after the first graph)"},
    {kDot, "graph { a -- b; ! }", "g:1:17: found a ! within a line; quote names that contain it"},
    {kDot, "graph {\n a -- b [weight=nan] }",
     R"(g:2:4: found the weight "nan"; expected a finite number)"},
    {kDot, "graph " + repeated("{", 100),
     "g:1:72: found subgraphs that are nested too deeply; expected at most 64 levels"},
    {kDot, "graph { \"a\" + b -- c }", "g:1:15: found no string after +; expected a quoted string"},
    {kDot, "graph { a [label=<b] }",
     "g:1:18: found an unterminated HTML label; expected a closing >"},
    {kDot, "graph { a -- b; graph { c } }", R"(g:1:23: found "{"; expected [)"},
    {kDot, "graph { 10.0.0.1 -- 10.0.0.2 }",
     "g:1:9: found the invalid unquoted name \"10.0.0.1\"; " NAMES},
    {kDot, "graph { 7bc1 -- 9d }", "g:1:9: found the invalid unquoted name \"7bc1\"; " NAMES},
    {kDot, "graph { a.5 -- b }", "g:1:9: found the invalid unquoted name \"a.5\"; " NAMES},
    {kDot, "graph { a -- b # x\n}", "g:1:16: found a # within a line; begin such comments with //"},
    {kDot, "graph { a -- b [weight=\"\"] }",
     R"(g:1:11: found the weight ""; expected a finite number)"},
    {kMetis, "", "g:1:1: found no header; expected a line with the numbers of nodes and edges"},
    {kMetis, "% only\n",
     "g:2:1: found no header; expected a line with the numbers of nodes and edges"},
    {kMetis, "2\n", "g:1:2: found the end of the line; expected the number of edges"},
    {kMetis, "2 x\n", R"(g:1:3: found "x"; expected an integer >= 0)"},
    {kMetis, "0 0\n", "g:1:1: found 0 nodes; expected 1 to 16777216"},
    {kMetis, "99999999999999999999 1\n",
     R"(g:1:1: found "99999999999999999999"; expected an integer >= 0)"},
    {kMetis, "16777217 1\n", "g:1:1: found 16777217 nodes; expected 1 to 16777216"},
    {kMetis, "2 100000000\n", "g:1:3: found 100000000 edges; expected at most 67108864"},
    {kMetis, "2 1 2\n", "g:1:5: found the format code 2; expected up to three digits, each 0 or 1"},
    {kMetis, "2 1 11 1000000000\n", "g:1:8: found 1000000000 weights per node; expected 1 to 100"},
    {kMetis, "2 1 0 1 1\n2\n1\n",
     "g:1:9: found a fifth number in the header; expected at most four"},
    {kMetis, "2 1\n2\n",
     "g:3:1: found the end of the file after 1 of 2 nodes; expected one line per node"},
    {kMetis, "2 1\n2\n1\n\n3\n",
     "g:5:1: found too many lines; expected one for each of the 2 nodes"},
    {kMetis, "2 1\n3\n1\n", "g:2:1: found node 3; expected 1 to 2"},
    {kMetis, "2 1\n0\n1\n", "g:2:1: found node 0; expected 1 to 2"},
    {kMetis, "2 1\n2\n-1\n", R"(g:3:1: found "-1"; expected an integer >= 0)"},
    {kMetis, "2 1\n2 a\n1\n", R"(g:2:3: found "a"; expected an integer >= 0)"},
    {kMetis, "2 1\n2\n\n",
     "g:2:1: found an edge from node 1 to node 2, but none back; expected each edge in the lines "
     "of both nodes"},
    {kMetis, "3 1\n2\n1 3\n2\n", "g:3:3: found too many edges; expected 1, as the header declares"},
    {kMetis, "2 1 1\n2 5\n1\n", "g:3:2: found the end of the line; expected the edge's weight"},
    {kMetis, "2 1 10\n5 2\n\n", "g:3:1: found the end of the line; expected a weight of the node"},
    {kMetis, "2 2\n2 2\n1\n",
     "g:2:1: found 2 edges from node 1 to node 2, but 1 back; expected each edge in the lines of "
     "both nodes"},
    {kList, "", "g:1:1: found no nodes; expected at least one node"},
    {kList, "from,to\n", "g:2:1: found no nodes; expected at least one node"},
    {kList, "a,b\nc,,\n", "g:2:3: found an empty field; expected a node's name"},
    {kList, "a,b\n,c\n", "g:2:1: found an empty field; expected a node's name"},
    {kList, "a,b,0.5\n a , c,NaN\n", R"(g:2:8: found the weight "NaN"; expected a finite number)"},
    {kList, "a b 0.5\na\tc  1e999\n",
     R"(g:2:6: found the weight "1e999"; expected a number in the range of float64)"},
    {kList, "from,weight\n1,2\n2,3\n",
     "g:1:6: found numbers instead of nodes; expected columns of two nodes and a weight"},
    {kList, "1,2\n2 3\n",
     "g:2:1: found a space in the only field; expected fields separated by commas as in the other "
     "lines"},
    {kList, "1,2\n2,3\n2;3\n",
     "g:3:2: found a ; in a field; expected fields separated by commas as in the other lines"},
    {kList, "1 2\r2 3\n",
     "g:1:4: found a control character; expected lines that end in LF or CR LF"},
    {kList, "a b w\na c 1\n", R"(g:1:5: found the weight "w"; expected a finite number)"},
    {kList, "source,id,target\n1,2\n",
     "g:2:1: found too few fields; expected one per column of the header"},
    {kList, "0,1,1,0\n1,0,1,0\n1,1,0\n",
     "g:1:1: found lines of different lengths; expected from, to and a weight in each line; METIS "
     "files "
     "need the extension .graph"},
    {kList, "1 2 {}\n\n3 1\n4 {'weight': 2}\n",
     "g:4:3: found attributes instead of a node; export it with networkx.write_edgelist or "
     "write_adjlist"},
    {kList, "(1, 2)\n(2, 3)\n",
     "g:2:1: found an unmatched bracket in a field; quote such names, or write matrices with "
     "numpy.savetxt"},
    {kList, "[[0 1 1]\n [1 0 1]\n [1 1 0]]\n",
     "g:2:2: found an unmatched bracket in a field; quote such names, or write matrices with "
     "numpy.savetxt"},
    {kList, "\"SUID\",\"name\",\"shared name\"\n\"52\",\"a (pp) b\",\"a (pp) b\"\n",
     "g:1:1: found a Cytoscape edge table, which has no node columns; export the network as "
     "GraphML, or "
     "as SIF with the extension .txt"},
    {kGml, "", "g:1:1: found no graph; expected graph [ … ]"},
    {kGml, "graph [ node [ id 1 ]", "g:1:22: found an unterminated list; expected a closing ]"},
    {kGml, "graph [ node [ label [ x 1 ] ] ]",
     "g:1:9: found a node without an id; expected node [ id … ]"},
    {kGml, "graph [\n node [ id 1 ]\n edge [ source 1 target 2 ] ]",
     "g:3:2: found an edge of node 2, which isn't declared; add a node with this id"},
    {kGml, "graph [ node [ id 1 ] node [ id 1 ] ]",
     "g:1:23: found a second node 1; expected distinct ids"},
    {kGml, "graph [ node [ id 1 ] edge [ source 1 ] ]",
     "g:1:23: found an edge without both of its ends; expected edge [ source … target … ]"},
    {kGml, "graph [ node [ id ] ]",
     "g:1:19: found the key id without a value; expected a number, a string or a list after it"},
    {kGml, "graph [ label \"a ]", "g:1:15: found an unterminated string; expected a closing quote"},
    {kGml, "graph [ node [ id 1 ] ] ]",
     "g:1:25: found a ] without its [; expected balanced brackets"},
    {kPajek, "1 2\n", "g:2:1: found no *Vertices; expected a line such as *Vertices 8"},
    {kPajek, "*Edges\n1 2\n", "g:1:1: found *Edges before *Vertices; expected *Vertices first"},
    {kPajek, "*Vertices 2\n*Edges\n1 3\n", "g:3:3: found node 3; expected 1 to 2"},
    {kPajek, "*Vertices 2\n*Edges\n1\n", "g:3:2: found the end of the line; expected a node"},
    {kPajek, "*Vertices 2\n*Matrix\n0 1\n",
     "g:4:1: found 1 of 2 matrix rows; expected one row per vertex"},
    {kPajek, "*Vertices 2\n*Matrix\n0 1\n1\n", "g:4:2: found a row of 1 numbers; expected 2"},
    {kMatrix, "%%MatrixMarket matrix array real general\n2 2\n0\n1\n1\n0\n",
     "g:1:23: found the dense array format; expected the coordinate format, which scipy.io.mmwrite "
     "uses for sparse matrices"},
    {kMatrix, "%%MatrixMarket matrix coordinate complex general\n",
     "g:1:34: found entries of type complex; expected real, integer or pattern"},
    {kMatrix, "%%MatrixMarket matrix coordinate real general\n2 3 1\n1 2 1\n",
     "g:2:3: found different numbers of rows and columns; expected a square matrix"},
    {kMatrix, "%%MatrixMarket matrix coordinate real general\n2 2 1\n1 2\n",
     "g:3:4: found an entry without its value; expected a row, a column and a value"},
    {kMatrix, "%%MatrixMarket matrix coordinate pattern general\n2 2 2\n1 2\n",
     "g:4:1: found 1 entries; expected 2, as the header declares"},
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
