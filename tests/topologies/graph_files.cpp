#include "topologies/files/graph_file.h"

#include <boost/config.hpp>
#include <boost/test/unit_test.hpp>
#include <boost/throw_exception.hpp>
#include <cmath>
#include <sstream>
// Needs the headers above before it.
#include <boost/graph/metis.hpp>

#include "base/files.h"
#include "tests/topologies/random_graph.h"
#include "tests/topologies/read_table.h"
#include "topologies/spec.h"

namespace consim::topologies {
BOOST_AUTO_TEST_SUITE(graph_files)

namespace {

constexpr GraphFormat kFormats[] = {
    GraphFormat::kGraphMl, GraphFormat::kDot,   GraphFormat::kMetis,       GraphFormat::kEdgeList,
    GraphFormat::kGml,     GraphFormat::kPajek, GraphFormat::kMatrixMarket};

FileGraph parse(std::string_view text, GraphFormat format, bool directed = false) {
  return parse_graph(text, "g", format, directed);
}

// A triangle 0, 1, 2 with a tail 2 - 3, in the words of each format.
const std::string kGraphMl = R"(<?xml version="1.0" encoding="UTF-8"?>
<!-- <graph> in a comment --><graphml xmlns="http://graphml.graphdrawing.org/xmlns">
<key id="w" for="edge" attr.name="weight" attr.type="double"><default>0.25</default></key>
<key id="c" for="node" attr.name="colour" attr.type="string"/>
<graph id="G" edgedefault='undirected'>
<node id="x"><data key="c">a &gt; b</data></node><node id="b"/>
<node id="c"><desc><![CDATA[ <node id="e"/> ]]></desc></node> <node id="a"/>
<edge source="x" target="b"/><edge source="b" target="c"/>
<edge source="c" target="x"><data key="w"> 0.5 </data></edge>
<edge source="c" target="a"/></graph></graphml>)";
const std::string kDot = R"(strict GRAPH "my graph" {
# a comment
  graph [label="{ -- \" }"]; node [shape=circle]
  edge [weight=0.25] /* x -- y */
  n1 -- n2 -- n9
  subgraph cluster_a { n9 -- n1 [weight=0.5, label="a<b"]; rank=same }
  n10:port -- n9; n1 [colour=red] // n5
})";
const std::string kMetis =
    "% a graph\n4 4 011\n7 2 1 3 2\n1 1 1 3 1\n  3 1 2 2\t1 4 1\n% tail\n2 3 1\n";
const std::string kEdgeList =
    "# a graph\r\nFrom; To; Weight\r\n1;2;.25\r\n\r\n2;10;0.25\r\n10 ; 1; "
    "5e-1\r\n999999999999999999999999;10;0.25";

const std::vector<Edge> kTail = {{0, 1}, {0, 2}, {1, 2}, {2, 3}};
const std::vector<double> kTailWeights = {0.25, 0.5, 0.25, 0.25};

}  // namespace

BOOST_AUTO_TEST_CASE(each_format_is_read) {
  const FileGraph expected{Graph::undirected(4, kTail), kTailWeights, 0, 0};
  BOOST_TEST((parse(kGraphMl, GraphFormat::kGraphMl) == expected));
  BOOST_TEST((parse(kDot, GraphFormat::kDot) == expected));
  BOOST_TEST((parse(kEdgeList, GraphFormat::kEdgeList) == expected));
  const FileGraph metis = parse(kMetis, GraphFormat::kMetis);
  BOOST_TEST((metis.graph == expected.graph));
  BOOST_TEST(metis.weights.empty());
}

namespace {

bool has_both_directions(const Graph& graph) {
  std::vector<Edge> back;
  for (const Edge& edge : graph.edge_list()) back.push_back({edge.to, edge.from});
  return Graph::directed(graph.nodes(), back) == graph;
}

}  // namespace

BOOST_AUTO_TEST_CASE(what_is_written_is_read_back) {
  BOOST_TEST(rc::check([] {
    const bool directed = *rc::gen::arbitrary<bool>();
    const bool weighted = *rc::gen::arbitrary<bool>();
    const Graph graph = any_graph(30, directed);
    std::vector<double> weights;
    if (weighted)
      for (std::int64_t k = 0; k < graph.edges(); ++k)
        weights.push_back(std::ldexp(*rc::gen::inRange(-1'000'000, 1'000'000) / 777.0,
                                     *rc::gen::inRange(-80, 80)));
    for (const GraphFormat format : kFormats) {
      const bool metis = format == GraphFormat::kMetis;
      if (metis && directed) continue;
      // A symmetric matrix is that of an undirected graph.
      if (format == GraphFormat::kMatrixMarket && directed && has_both_directions(graph)) continue;
      const std::string text = graph_text(graph, weights, format);
      const FileGraph read = parse(text, format, directed);
      RC_ASSERT(read.graph == graph);
      RC_ASSERT(read.weights == (metis ? std::vector<double>{} : weights));
      RC_ASSERT(read.self_loops == 0 && read.duplicates == 0);
    }
  }));
}

BOOST_AUTO_TEST_CASE(metis_is_read_as_boost_reads_it) {
  BOOST_TEST(rc::check([] {
    const Graph graph = any_graph(20, false);
    const std::string text = graph_text(graph, {}, GraphFormat::kMetis);
    std::istringstream in(text);
    boost::graph::metis_reader reader(in);
    std::vector<Edge> arcs;
    for (auto edge = reader.begin(); edge != reader.end(); ++edge)
      arcs.push_back({static_cast<NodeId>((*edge).first), static_cast<NodeId>((*edge).second)});
    RC_ASSERT(Graph::directed(graph.nodes(), arcs).arcs() == graph.arcs());
    RC_ASSERT(Graph::undirected(graph.nodes(), arcs) == parse(text, GraphFormat::kMetis).graph);
  }));
}

BOOST_AUTO_TEST_CASE(self_loops_are_left_out_and_edges_given_twice_merged) {
  const FileGraph list = parse("a,b\nb,b\nb,a\na,b\n", GraphFormat::kEdgeList);
  BOOST_TEST((list == FileGraph{Graph::undirected(2, {{0, 1}}), {}, 1, 2}));
  const FileGraph arrows = parse("a,b\nb,b\nb,a\na,b\n", GraphFormat::kEdgeList, true);
  BOOST_TEST((arrows == FileGraph{Graph::directed(2, {{0, 1}, {1, 0}}), {}, 1, 1}));
  const FileGraph dot = parse("digraph { a -> b; b -> b; b -> a; a -> b }", GraphFormat::kDot);
  BOOST_TEST((dot == arrows));
  const FileGraph metis = parse("2 3\n2 2\n1 1 2\n", GraphFormat::kMetis);
  BOOST_TEST((metis == FileGraph{Graph::undirected(2, {{0, 1}}), {}, 1, 1}));
}

namespace {

// The same path 0 - 1 - 2 in each way that the formats' descriptions allow or programs write.
const struct {
  GraphFormat format;
  const char* text;
  bool has_weights = false;
} kPaths[] = {
    {GraphFormat::kDot, "graph { a -- { rank=same; b } -- c }"},
    {GraphFormat::kDot, "graph { { a c } -- b }"},
    {GraphFormat::kDot, "graph { subgraph x { a; c }; b -- subgraph x }"},
    {GraphFormat::kDot, "graph { subgraph cluster_0 { label=<<b>x</b>>; a -- b }; b -- c }"},
    {GraphFormat::kDot, "graph { \"a\\\r\n1\" -- \"a\\\n2\" -- a3; a1 }"},
    {GraphFormat::kDot, "graph { Bâle -- Genève -- Zürich }"},
    {GraphFormat::kDot, "strict graph \"g\" { \"a\" + \"1\":n:sw -- a2 -- a3; rankdir=LR }"},
    {GraphFormat::kDot, "graph { 1 -- \"2\" -- 3 [weight=.5 style=bold] }", true},
    {GraphFormat::kDot, "graph{edge[weight=2]{edge[weight=.5]a--b--c}}", true},
    {GraphFormat::kDot, "graph { \"node\" -- \"the \\\"p\\\"\" -- x }"},
    {GraphFormat::kGml,
     "Creator \"Y\"\nVersion 1\ngraph\n[\n  directed 0\n  # a path\n"
     "  node\n  [\n   id 5\n   label \"[5]\"\n   graphics [ x 1.0 y [ ] ]\n  ]\n"
     "  node [ id 3 ]\n  node [ id 9 ]\n"
     "  edge [ source 5 target 3 ]\n  edge [ source 3 target 9 ]\n]\n"},
    {GraphFormat::kGml,
     "graph [ edge [ source 1 target 2 weight 0.5 ] edge [ target 3 source 2 weight \"0.5\" ] "
     "node [ id 1 ] node [ id 2 ] node [ id 3 ] ]",
     true},
    {GraphFormat::kPajek, "*Vertices 3\r\n1 \"a\" 0.1 0.2\r\n*Edges\r\n1 2 c Blue\r\n2 3\r\n"},
    {GraphFormat::kPajek, "%\n*Network n\n*vertices 3\n*edges :1 \"x\"\n 1 2 0.5\n 3 2 .5 w 2\n",
     true},
    {GraphFormat::kPajek, "*Vertices 3\n*Edgeslist\n2 1 3\n*Partition p\n*Vertices 3\n1\n1\n2\n"},
    {GraphFormat::kPajek, "*Vertices 3\n*Edges\n1 2\n2 3\n*"},
    {GraphFormat::kPajek,
     "*Vertices 3\n1 \"node one\" 0.2 0.3 box ic Red fos 9\n2 b 0.1 0.2 ellipse\n*Arcs :1 \"r\"\n"
     "*Edges\n1 2 0.5 l \"7 m\"\n2 3 0.5 p Dots\n",
     true},
    {GraphFormat::kMatrixMarket,
     "%%MatrixMarket matrix coordinate pattern symmetric\n% SuiteSparse\n\n3 3 2\n2 1\n3 2\n"},
    {GraphFormat::kMatrixMarket,
     "%%matrixmarket MATRIX Coordinate real General\n3 3 4\n1 2 5e-1\n2 1 5e-1\n2 3 0.5\n3 2 "
     "0.5\n",
     true},
    {GraphFormat::kGraphMl,
     "<ns0:graphml xmlns:ns0=\"http://graphml.graphdrawing.org/xmlns\"><ns0:graph "
     "edgedefault=\"undirected\"><ns0:node id=\"a\"/><ns0:node id=\"b\"/><ns0:node id=\"c\"/>"
     "<ns0:edge source=\"a\" target=\"b\"/><ns0:edge source=\"b\" target=\"c\"/></ns0:graph>"
     "</ns0:graphml>"},
    {GraphFormat::kGraphMl,
     "<gexf><meta><creator>Gephi</creator></meta><graph defaultedgetype=\"undirected\">"
     "<attributes class=\"node\"/><nodes><node id=\"1\" label=\"a\"/><node id=\"0\"/><node "
     "id=\"2\"/></nodes><edges count=\"2\"><edge id=\"0\" source=\"1\" target=\"0\" "
     "weight=\"0.5\"/><edge id=\"1\" source=\"0\" target=\"2\" weight=\".5\"><attvalues/></edge>"
     "</edges></graph></gexf>",
     true},
    // Nodes within nodes, as gexf.net shows for groups.
    {GraphFormat::kGraphMl,
     "<gexf><graph defaultedgetype=\"undirected\"><nodes><node id=\"1\"><nodes><node id=\"2\"/>"
     "</nodes></node><node id=\"3\"/></nodes><edges><edge source=\"2\" target=\"1\"/>"
     "<edge source=\"2\" target=\"3\"/></edges></graph></gexf>"},
    // As GraphML's primer shows places at nodes and hints for parsers.
    {GraphFormat::kGraphMl,
     "<graphml><desc>x</desc><graph edgedefault=\"undirected\" parse.nodes=\"3\" "
     "parse.order=\"free\">"
     "<node id=\"a\"><port name=\"N\"><port name=\"node\"/></port></node><edge source=\"a\" "
     "sourceport=\"N\" target=\"b\" directed=\"false\"/><node id=\"b\"/><node id=\"c\"/><edge "
     "source=\"c\" target=\"b\"/></graph></graphml>"},
    {GraphFormat::kGraphMl,
     "<!DOCTYPE graphml><graphml><key id=\"weight\" "
     "for=\"all\"><default>.5</default></key><graph "
     "edgedefault=\"undirected\"><edge source=\"a\" target=\"b\"/><edge source=\"b\" "
     "target=\"c\"><data key=\"weight\"><![CDATA[0.5]]></data></edge><node id=\"a\"/><node "
     "id=\"b\"/><node id=\"c\"/></graph></graphml>",
     true},
};

}  // namespace

BOOST_AUTO_TEST_CASE(a_path_is_a_path_in_all_ways_to_write_a_format) {
  const Graph path = Graph::undirected(3, {{0, 1}, {1, 2}});
  for (const auto& [format, text, has_weights] : kPaths) {
    const FileGraph read = parse(text, format);
    BOOST_TEST((read.graph == path), text);
    BOOST_TEST((read.weights == std::vector<double>(has_weights ? 2 : 0, 0.5)), text);
    BOOST_TEST(read.duplicates == 0, text);
  }
}

BOOST_AUTO_TEST_CASE(arrows_are_arrows_in_each_format) {
  const Graph arrows = Graph::directed(3, {{0, 1}, {1, 2}, {2, 1}});
  BOOST_TEST((parse("to,from\n2,1\n3,2\n2,3\n", GraphFormat::kEdgeList, true).graph == arrows));
  BOOST_TEST((parse("p sp 3 3\na 1 2 5\na 2 3 5\na 3 2 5\n", GraphFormat::kEdgeList, true).graph ==
              arrows));
  BOOST_TEST(
      (parse("<gexf><graph defaultedgetype=\"directed\"><nodes><node id=\"0\"/><node "
             "id=\"1\"/><node id=\"2\"/></nodes><edges><edge source=\"0\" target=\"1\"/><edge "
             "source=\"1\" target=\"2\"/><edge source=\"2\" target=\"1\"/></edges></graph></gexf>",
             GraphFormat::kGraphMl)
           .graph == arrows));
  BOOST_TEST(
      (parse("<gexf><graph defaultedgetype=\"directed\"><nodes><node id=\"0\"/><node id=\"1\"/>"
             "<node id=\"2\"/></nodes><edges><edge source=\"0\" target=\"1\"/><edge "
             "source=\"2\" target=\"1\" type=\"mutual\"/></edges></graph></gexf>",
             GraphFormat::kGraphMl)
           .graph == arrows));
  BOOST_TEST((parse("digraph { a -> b -> c; c -> b }", GraphFormat::kDot).graph == arrows));
  BOOST_TEST((parse("graph [ directed 1 node [ id 0 ] node [ id 1 ] node [ id 2 ] edge [ source 0 "
                    "target 1 ] edge [ source 1 target 2 ] edge [ source 2 target 1 ] ]",
                    GraphFormat::kGml)
                  .graph == arrows));
  BOOST_TEST(
      (parse("*Vertices 3\n*Arcs\n1 2\n*Edges\n2 3\n", GraphFormat::kPajek).graph == arrows));
  BOOST_TEST(
      (parse("*Vertices 3\n*Arcslist\n1 2\n2 3\n3 2\n", GraphFormat::kPajek).graph == arrows));
  BOOST_TEST(
      (parse("*Vertices 3\n*Matrix\n0 1 0\n0 0 1\n0 1 0\n", GraphFormat::kPajek).graph == arrows));
  BOOST_TEST((parse("%%MatrixMarket matrix coordinate pattern general\n3 3 3\n1 2\n2 3\n3 2\n",
                    GraphFormat::kMatrixMarket)
                  .graph == arrows));
}

BOOST_AUTO_TEST_CASE(a_first_line_that_names_the_columns_is_no_edge) {
  const Graph path = Graph::undirected(3, {{0, 1}, {1, 2}});
  for (const char* header : {"from,to", "Source,Target", "src,dst", "u,v", "node1,node2",
                             "id_1,id_2", "sender,receiver", "from,to,w"}) {
    const std::string weight = std::string_view(header).ends_with(",w") ? ",0.5" : "";
    const FileGraph list = parse(std::string(header) + "\n1,2" + weight + "\n2,3" + weight + "\n",
                                 GraphFormat::kEdgeList);
    BOOST_TEST((list.graph == path), header);
    BOOST_TEST(list.remark == "");
  }
  // u and v are nodes here.
  BOOST_TEST((parse("u,v\nv,w\n", GraphFormat::kEdgeList).graph == path));
  const FileGraph strange = parse("first,second\na,b\nb,c\n", GraphFormat::kEdgeList);
  BOOST_TEST(strange.graph.nodes() == 5);
  BOOST_TEST(strange.remark ==
             "the first line, first to second, is read as an edge, but neither node appears again");
}

BOOST_AUTO_TEST_CASE(a_list_of_edges_is_what_networkx_writes) {
  const FileGraph list = parse("# networkx\n0 1 {}\n1 2 {}\n", GraphFormat::kEdgeList);
  BOOST_TEST((list.graph == Graph::undirected(3, {{0, 1}, {1, 2}})));
  BOOST_TEST(list.weights.empty());
  const FileGraph weighted =
      parse("0 1 {'weight': 0.25}\n1 2 {'weight': 0.5}\n", GraphFormat::kEdgeList);
  BOOST_TEST((weighted.weights == std::vector{0.25, 0.5}));
  BOOST_TEST(parse("Boston\tSt. Louis\n", GraphFormat::kEdgeList).graph.nodes() == 2);
}

namespace {

// All have the ring 1 - 2 - 3 - 4 - 1, with a weight of 0.5 at each edge or without weights.
const struct {
  const char* text;
  bool has_weights = false;
} kRings[] = {
    {"source;target;weight\n1;2;0,5\n2;3;0,5\n3;4;0,5\n4;1;0,5\n", true},  // Excel, German
    {"weight,to,id,from\n.5,1,a,2\n.5,2,b,3\n.5,3,c,4\n.5,4,d,1\n", true},
    {",source,target\n0,1,2\n1,2,3\n2,3,4\n3,4,1\n"},
    {",u,v,weight\n0,1,2,0.5\n1,2,3,0.5\n2,3,4,0.5\n3,4,1,0.5\n", true},        // pandas
    {"u,v,key,weight\n1,2,0,0.5\n2,3,0,0.5\n3,4,0,0.5\n4,1,0,0.5\n", true},     // pandas
    {"\"from\",\"to\"\n\"1\",\"2\"\n\"2\",\"3\"\n\"3\",\"4\"\n\"4\",\"1\"\n"},  // R
    {"Source,Target,Type,Id,Label,Weight\n1,2,Undirected,0,,0.5\n2,3,Undirected,1,,0.5\n"
     "3,4,Undirected,2,,0.5\n4,1,Undirected,3,,0.5\n",
     true},  // Gephi
    {"Links of 2021\n\nfrom;to\n1;2\n2;3\n3;4\n4;1\n"},
    {"4\n1 0\n0 1\n1 2\n2 3\n3 0\n"},  // the number of nodes, and edges in both directions
    {"4 4\n1 2\n2 3\n3 4\n1 4\n"},
    {"1 2 4\n2 3\n3 4\n4\n"},  // networkx: nodes with their neighbours
    {"0,1,0,1\n1,0,1,0\n0,1,0,1\n1,0,1,0\n"},
    {"0 0.5 0 0.5\n0.5 0 0.5 0\n0 0.5 0 0.5\n0.5 0 0.5 0\n", true},
    {"0 0.5 0 0.5\n0.5 0.2 0.5 0\n0 0.5 0 0.5\n0.5 0 0.5 1\n", true},
    {"source,target,type\n1,2,Undirected\n2,3,Undirected\n3,4,Undirected\n4,1,Undirected\n"},
    {"source\ttarget\tlabel\tweight\n1\t2\t\t0.5\n2\t3\t\t0.5\n3\t4\t\t0.5\n4\t1\t\t0.5\n", true},
    {"1 2 0.5 2019\n2 3 0.5 2020\n3 4 0.5 2020\n4 1 0.5 2021\n", true},  // KONECT
    {"\tsource\ttarget\n0\t1\t2\n1\t2\t3\n2\t3\t4\n3\t4\t1\n"},          // pandas, tabs
    {"  source  target\n0  1  2\n1  2  3\n2  3  4\n3  4  1\n"},
    {"\"from\" \"to\"\n\"1\" 1 2\n\"2\" 2 3\n\"3\" 3 4\n\"4\" 4 1\n"},  // R
    {"\"from\" \"to\" \"kind\"\n\"1\" 1 2 \"a\"\n\"2\" 2 3 \"b\"\n\"3\" 3 4 \"a\"\n\"4\" 4 1 "
     "\"b\"\n"},
    {"source,target\n1.0,2\n2.0,3\n3.0,4\n4.0,1\n"},  // once with gaps
    {"1 2 # the first\n2 3\n3 4\n4 1\n"},
    {"Network\n1 2\n2 3\n3 4\n4 1\n"},
    {"Table 3: links\nnode a,node b\n1,2\n2,3\n3,4\n4,1\n"},
    {"from,to,weight\n1,2,\"0,5\"\n2,3,\"0,5\"\n3,4,\"0,5\"\n4,1,\"0,5\"\n", true},
    {"sep=;\nLinks 2026;;\nfrom;to;weight\n1;2;0,5\n2;3;0,5\n3;4;0,5\n4;1;0,5\n", true},
    {"1,1,0,1\n1,1,1,0\n0,1,1,1\n1,0,1,1\n"},  // each node is its own neighbour
    {"0,7,0,7\n7,0,7,0\n0,7,0,7\n7,0,7,0\n", true},
    {",1,2,3,4\n1,0,1,0,1\n2,1,0,1,0\n3,0,1,0,1\n4,1,0,1,0\n"},  // DataFrame.to_csv
    {"0,1,2,3\n0,1,0,1\n1,0,1,0\n0,1,0,1\n1,0,1,0\n"},           // with index=False
    {"1 2 3 4\n1 0 1 0 1\n2 1 0 1 0\n3 0 1 0 1\n4 1 0 1 0\n"},   // write.table
    {"a,b,c,d\n0,1,0,1\n1,0,1,0\n0,1,0,1\n1,0,1,0\n"},
    {"v1,v2,v3,v4\n0,1,0,1\n1,0,1,0\n0,1,0,1\n1,0,1,0\n"},
    {"\"V1\" \"V2\" \"V3\" \"V4\"\n\"1\" 0 1 0 1\n\"2\" 1 0 1 0\n\"3\" 0 1 0 1\n\"4\" 1 0 1 0\n"},
    {"\"\",\"V1\",\"V2\"\n\"1\",1,2\n\"2\",2,3\n\"3\",3,4\n\"4\",4,1\n"},  // R: get.edgelist
    {"edge_id,node_from,node_to\n7,n1,n2\n8,n2,n3\n9,n3,n4\n10,n4,n1\n"},
    {"start_time,FromNodeId,ToNodeId,end_time\n1,a,b,2\n2,b,c,3\n3,c,d,4\n4,d,a,5\n"},
    {"# FromNodeId\tToNodeId\n1\t2\n2\t3\n3\t4\n4\t1\n"},     // SNAP
    {"% sym unweighted\n% 4 4 4\n1 2 \n2 3 \n3 4 \n4 1 \n"},  // KONECT
    {"1: 2 4\n2: 1 3\n3: 2 4\n4: 1 3\n"},
    {"1: 2, 4\n2: 1, 3\n3: 4\n4:\n"},
    {"1 -> 2\n2 -> 3\n3 -> 4\n4 -> 1\n"},
    {"a\tpp\tb\nb\tpp\tc\nc\tpp\td\nd\tpp\ta\n"},  // Cytoscape
    {"a pp b d\nb pp c\nc pp d\n"},
    {"a,,b,0.5\nb,,c,0.5\nc,,d,0.5\nd,,a,0.5\n", true},
    {"1,2\r2,3\r3,4\r4,1\r"},  // Excel for the Macintosh
    {"source,target,label\n1,2,\"a\nb\"\n2,3,\n3,4,\n4,1,\n"},
    {"```\n1 2\n2 3\n3 4\n4 1\n```\n"},
    {"p edge 4 4\nc a ring\ne 1 2\ne 2 3\ne 3 4\ne 4 1\n"},  // DIMACS
    {"c\np sp 4 8\na 1 2 1\na 2 1 1\na 2 3 1\na 3 2 1\na 3 4 1\na 4 3 1\na 1 4 1\na 4 1 1\n", true},
    {"1 2\t0.5\n2 3\t0.5\n3 4\t0.5\n4 1\t0.5\n", true},
    {"1 2 {'weight': 0.5, 'colour': 'red'}\n2 3 {'colour': 'red', 'weight': 0.5}\n"
     "3 4 {'weight': 0.5}\n4 1 {'weight': 0.5}\n",
     true},
};

}  // namespace

BOOST_AUTO_TEST_CASE(a_ring_is_a_ring_whatever_program_has_written_it) {
  const Graph ring = Graph::undirected(4, {{0, 1}, {1, 2}, {2, 3}, {0, 3}});
  for (const auto& [text, has_weights] : kRings) {
    const FileGraph read = parse(text, GraphFormat::kEdgeList);
    BOOST_TEST((read.graph == ring), text);
    const double weight = std::string_view(text).starts_with("0,7") ? 7 : text[0] == 'c' ? 1 : 0.5;
    BOOST_TEST((read.weights == std::vector<double>(has_weights ? 4 : 0, weight)), text);
  }
}

BOOST_AUTO_TEST_CASE(files_that_name_other_nodes_are_told) {
  const base::TemporaryFolder folder;
  const auto note = [&](const char* first, const char* second) {
    const std::string a = folder.write("a.csv", first).string(),
                      b = folder.write("b.csv", second).string();
    return facts(parse_topology_spec("alternating:graphs=file:path=" + a + "+file:path=" + b)).note;
  };
  BOOST_TEST(note("0,1\n2,3\n", "1,2\n0,3\n") == "");
  BOOST_TEST(note("0,1\n2,3\n", "a,b\nb,c\nc,d\n") == "");
  BOOST_TEST(note("0,1\n2,3\n", "2,3\n4,5\n").find("has different nodes than") !=
             std::string::npos);
}

BOOST_AUTO_TEST_CASE(what_may_be_meant_otherwise_is_told) {
  const struct {
    const char* text;
    const char* remark;
  } files[] = {
      {"3\n0 1\n1 2\n", "the first line is read as a node; it could also be a header with counts"},
      {"5 4\n1 2\n1 3\n1 4\n1 5\n",
       "the first line is read as an edge; it could also be a header with counts"},
      {"0 1 2\n1 2 0\n2 0 1\n",
       "the third fields are read as weights, but they also name nodes, as in an adjacency list"},
      {"1 2 0.5\n2 3\n", "the weights are ignored, because line 2 has none"},
      {"1,2,\n2,3,0.5\n", "the weights are ignored, because line 1 has none"},
      {"1 2 0.5\n2 1 1\n",
       "the weights are ignored, because an edge has the weight 1, but 0.5 in line 1"},
      {"1-2\n2-3\n",
       "no line has two names separated by spaces, tabs, commas or semicolons, so there are no "
       "edges"},
  };
  for (const auto& [text, remark] : files)
    BOOST_TEST(parse(text, GraphFormat::kEdgeList).remark == remark);
}

BOOST_AUTO_TEST_CASE(weights_that_some_edges_lack_are_left_out_in_each_format) {
  const std::pair<GraphFormat, const char*> files[] = {
      {GraphFormat::kDot, "graph {\na -- b [weight=2]\nb -- c }"},
      {GraphFormat::kGml,
       "graph [ node [ id 0 ] node [ id 1 ] node [ id 2 ]\nedge [ source 0 target 1 weight 2 ]\n"
       "edge [ source 1 target 2 ] ]"},
      {GraphFormat::kPajek, "*Vertices 3\n*Edges 1 2 2\n2 3\n1 2 2\n"},
      {GraphFormat::kGraphMl,
       "<graphml><key id=\"w\" for=\"edge\" attr.name=\"weight\"/><graph "
       "edgedefault=\"undirected\">"
       "<node id=\"a\"/><node id=\"b\"/><node id=\"c\"/>\n<edge source=\"a\" target=\"b\"><data "
       "key=\"w\">2</data></edge>\n<edge source=\"b\" target=\"c\"/></graph></graphml>"}};
  for (const auto& [format, text] : files) {
    const FileGraph read = parse(text, format);
    BOOST_TEST((read.graph == Graph::undirected(3, {{0, 1}, {1, 2}})), text);
    BOOST_TEST(read.weights.empty(), text);
    BOOST_TEST(read.remark == "the weights are ignored, because line 3 has none", text);
  }
}

BOOST_AUTO_TEST_CASE(a_strict_graph_counts_what_it_holds_twice) {
  const FileGraph strict =
      parse("strict graph { a -- b; a -- b; a -- a; b -- c }", GraphFormat::kDot);
  BOOST_TEST((strict == FileGraph{Graph::undirected(3, {{0, 1}, {1, 2}}), {}, 1, 1}));
}

// Nodes keep their names even if they have attributes of the names that the reader uses.
BOOST_AUTO_TEST_CASE(a_dot_nodes_attributes_do_not_rename_it) {
  const FileGraph dot = parse("graph { a -- b; b -- c; a [node_id=c] }", GraphFormat::kDot);
  BOOST_TEST((dot.graph == Graph::undirected(3, {{0, 1}, {1, 2}})));
}

BOOST_AUTO_TEST_CASE(names_are_ordered_by_the_numbers_at_their_ends) {
  // The path 7 - 08 - 9 - 10 - 11, then two of other stems.
  const FileGraph list =
      parse("10 9\n9 08\n7 08\n11\t10\nb2 a10\n a10  a9 \n", GraphFormat::kEdgeList);
  BOOST_TEST(
      (list.graph == Graph::undirected(8, {{0, 1}, {1, 2}, {2, 3}, {3, 4}, {5, 6}, {6, 7}})));
}

BOOST_AUTO_TEST_CASE(a_topology_is_made_from_a_file) {
  const base::TemporaryFolder folder;
  const std::string path = folder.write("tail.GraphML", kGraphMl).string();
  const TopologySpec spec = parse_topology_spec("file:path=" + path);
  BOOST_TEST((make_graph(spec) == Graph::undirected(4, kTail)));
  BOOST_TEST(to_string(spec) == "file:path=" + path + ",nodes=4");
  BOOST_TEST(to_string(spec.mixing) == "metropolis");
  const Topology native = make_topology(parse_topology_spec("file:mixing=native,file=" + path));
  BOOST_TEST(check_mixing(native).doubly_stochastic());
  BOOST_TEST(native.mixing.at(0).weight(2, 0) == 0.5);
  BOOST_TEST(native.mixing.at(0).weight(2, 2) == 0);
  const std::string parent = std::filesystem::path(path).parent_path().string();
  BOOST_TEST((read_table(description::keywords({{"file", "tail.GraphML"}}), parent) == spec));
  BOOST_TEST((parse_topology_spec(to_string(spec)) == spec));
  BOOST_CHECK_EXCEPTION(
      parse_topology_spec("file:n=5,path=" + path), base::InputError,
      [&](const base::InputError& error) {
        return error.what() ==
               "file:n=5,path=" + path +
                   ": nodes: the file has 4 nodes, not 5; remove this key to use the file's number";
      });
  // The file isn't looked at again; another content is another topology.
  folder.write("tail.GraphML",
               "<graphml><graph edgedefault=\"directed\"><node id=\"0\"/></graph></graphml>");
  BOOST_TEST(make_graph(spec).nodes() == 4);
  BOOST_TEST((parse_topology_spec("file:path=" + path) != spec));
  BOOST_TEST(is_directed(parse_topology_spec("file:path=" + path)));
}

BOOST_AUTO_TEST_CASE(a_text_that_begins_like_another_format_is_read_as_that) {
  const base::TemporaryFolder folder;
  const Graph path = Graph::undirected(3, {{0, 1}, {1, 2}});
  for (const char* text : {"%%MatrixMarket matrix coordinate pattern symmetric\n3 3 2\n2 1\n3 2\n",
                           "*vertices 3\n*edges\n1 2\n2 3\n", "graph { a -- b -- c }",
                           "graph [ node [ id 0 ] node [ id 1 ] node [ id 2 ] edge [ source 0 "
                           "target 1 ] edge [ source "
                           "1 target 2 ] ]"})
    for (const char* name : {"g.txt", "g"})
      BOOST_TEST((read_graph_file(folder.write(name, text).string()).graph == path), text);
}

BOOST_AUTO_TEST_CASE(a_text_may_be_utf_16) {
  const base::TemporaryFolder folder;
  const Graph path = Graph::undirected(3, {{0, 1}, {1, 2}});
  for (const bool low_first : {true, false}) {
    std::string text;
    for (const char16_t c : u"\uFEFFBâle\t𝄞\r\n𝄞\tc\r\n") {
      if (c == 0) break;
      const char low = static_cast<char>(c & 0xFF), high = static_cast<char>(c >> 8);
      text += low_first ? std::string{low, high} : std::string{high, low};
    }
    const FileGraph read = read_graph_file(folder.write("g.txt", text).string());
    BOOST_TEST(read.graph.edges() == 2);
    BOOST_TEST((read.names == std::vector<std::string>{"Bâle", "c", "𝄞"}));
  }
}

BOOST_AUTO_TEST_CASE(what_is_no_graph_in_a_known_format_is_named) {
  const base::TemporaryFolder folder;
  const std::pair<std::string, const char*> files[] = {
      {"\x93NUMPY\x01", "a CSV edge list; load it with numpy.load and convert it"},
      {"PK\x03\x04", "is a zip archive; expected a graph file"},
      {"{\"nodes\": []}", "is a node-link graph in JSON; expected a graph file, such as GraphML"},
      {"DL n=3 format=edgelist1\n",
       "is a UCINET graph; expected a graph file, such as GraphML or a CSV edge list; export it "
       "from UCINET as Pajek"}};
  for (const auto& [text, says] : files)
    for (const char* name : {"g.txt", "g.old"})
      BOOST_CHECK_EXCEPTION(read_graph_file(folder.write(name, text).string()), base::InputError,
                            [&](const base::InputError& error) {
                              return std::string(error.what()).find(says) != std::string::npos;
                            });
}

// A second or two. A reader whose time grows with the square of the size would take hours.
BOOST_AUTO_TEST_CASE(a_large_ring_is_read_in_each_format) {
  const Graph ring = make_graph(parse_topology_spec("ring:n=200000"));
  for (const GraphFormat format : kFormats)
    BOOST_TEST((parse(graph_text(ring, {}, format), format).graph == ring));
}

BOOST_AUTO_TEST_CASE(lists_may_lie_as_deep_within_each_other_as_a_file_is_long) {
  std::string text = "<gexf><graph defaultedgetype=\"undirected\">";
  for (int depth = 0; depth < 300'000; ++depth) text += "<nodes>";
  text += "<node id=\"a\"/>";
  for (int depth = 0; depth < 300'000; ++depth) text += "</nodes>";
  BOOST_TEST(parse(text + "</graph></gexf>", GraphFormat::kGraphMl).graph.nodes() == 1);
}

// Drawing programs call all graphs directed.
BOOST_AUTO_TEST_CASE(directed_overrides_what_a_file_says) {
  const base::TemporaryFolder folder;
  const std::string path = folder.write("g.dot", "digraph { a -> b -> c }").string();
  BOOST_TEST(is_directed(parse_topology_spec("file:path=" + path)));
  const TopologySpec spec = parse_topology_spec("file:directed=false,path=" + path);
  BOOST_TEST((make_graph(spec) == Graph::undirected(3, {{0, 1}, {1, 2}})));
  BOOST_TEST((parse_topology_spec(to_string(spec)) == spec));
  const std::string drawn =
      folder
          .write(
              "g.graphml",
              "<graphml><key for=\"edge\" id=\"d1\" yfiles.type=\"edgegraphics\"/><graph "
              "edgedefault=\"directed\"><node id=\"n0\"/><node id=\"n1\"/><node id=\"n2\"/><edge "
              "source=\"n1\" target=\"n0\"><data key=\"d1\"><y:Arrows "
              "source=\"none\"/></data></edge>"
              "<edge source=\"n1\" target=\"n2\"/></graph></graphml>")
          .string();
  BOOST_TEST((read_graph_file(drawn, {.directed = false}).graph == make_graph(spec)));
  // Arrows in both directions, though a symmetric matrix is stored by one triangle.
  const std::string matrix =
      folder.write("g.mtx", "%%MatrixMarket matrix coordinate pattern symmetric\n2 2 1\n2 1\n")
          .string();
  BOOST_TEST(
      (read_graph_file(matrix, {.directed = true}).graph == Graph::directed(2, {{0, 1}, {1, 0}})));
  // Edges beside arcs aren't given twice.
  const std::string pajek =
      folder.write("g.net", "*Vertices 3\n*Arcs\n1 2\n*Edges\n2 3\n").string();
  BOOST_TEST((read_graph_file(pajek, {.directed = false}) ==
              FileGraph{Graph::undirected(3, {{0, 1}, {1, 2}}), {}}));
}

BOOST_AUTO_TEST_CASE(a_column_with_the_name_of_the_number_has_it) {
  const base::TemporaryFolder folder;
  const std::string path = folder.write("g.csv", "from,to,cost\n1,2,5 EUR\n2,3,7 EUR\n").string();
  const auto euros = [](std::string_view text) {
    return text.ends_with(" EUR") ? std::optional<double>(text[0] - '0') : std::nullopt;
  };
  const auto none = [](std::string_view) { return std::optional<double>(); };
  BOOST_TEST((read_graph_file(path, {.number = {"cost", euros}}).weights == std::vector{5.0, 7.0}));
  BOOST_TEST(read_graph_file(path, {.number = {"length", none}}).weights.empty());
}

// W = [[.5, 0, .25], [.5, .5, .5], [0, .5, .25]], as push-sum needs it.
BOOST_AUTO_TEST_CASE(self_loops_are_own_weights_if_columns_sum_to_one) {
  const base::TemporaryFolder folder;
  const std::string path =
      folder.write("g.csv", "0,0,.5\n0,1,.5\n1,1,.5\n1,2,.5\n2,2,.25\n2,0,.25\n2,1,.5\n").string();
  const Topology topology =
      make_topology(parse_topology_spec("file:directed=true,mixing=native,path=" + path));
  const MixingMatrix expected(
      {0, 2, 5, 7}, {{0, 0.5}, {2, 0.25}, {0, 0.5}, {1, 0.5}, {2, 0.5}, {1, 0.5}, {2, 0.25}});
  BOOST_TEST((topology.mixing.at(0) == expected));
}

BOOST_AUTO_TEST_CASE(the_weights_of_arrows_are_what_their_heads_take) {
  const base::TemporaryFolder folder;
  const std::string path = folder.write("g.csv", "a,b,0.25\nb,c,0.5\nc,a,1\n").string();
  const Topology topology =
      make_topology(parse_topology_spec("file:directed=true,mixing=native,path=" + path));
  const MixingMatrix expected({0, 2, 4, 6},
                              {{0, 0}, {2, 1}, {0, 0.25}, {1, 0.75}, {1, 0.5}, {2, 0.5}});
  BOOST_TEST((topology.mixing.at(0) == expected));
  BOOST_TEST((weights_for_file(topology.graph, expected) == std::vector{0.25, 0.5, 1.0}));
}

BOOST_AUTO_TEST_CASE(a_file_holds_weights_only_where_they_say_w) {
  const auto held = [](const char* text) {
    const Topology topology = make_topology(parse_topology_spec(text));
    return !weights_for_file(topology.graph, topology.mixing.at(0)).empty();
  };
  BOOST_TEST(held("ring:n=5"));
  BOOST_TEST(held("star:n=5,mixing=lazy_metropolis"));
  BOOST_TEST(held("de_bruijn:symbols=2,length=3"));
  BOOST_TEST(!held("star:n=5,mixing=uniform"));            // w_ij != w_ji
  BOOST_TEST(!held("star:n=5,mixing=column_stochastic"));  // rows don't sum to 1
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::topologies
