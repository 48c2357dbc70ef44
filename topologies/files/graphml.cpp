// Reader and writer for GraphML, using pugixml. Source: the GraphML primer,
// graphml.graphdrawing.org.
//
// The reader also accepts Gephi's GEXF, which has the same elements but wraps nodes and edges in
// lists, and stores weights as edge attributes. Source: the GEXF 1.3 primer, gexf.net.
#include <fmt/format.h>

#include <pugixml.hpp>
#include <unordered_set>

#include "topologies/files/graph_source.h"
#include "topologies/files/node_names.h"

namespace consim::topologies {
namespace {

class GraphmlReader {
 public:
  explicit GraphmlReader(const GraphSource& source) : source_(source) {}

  SourceGraph read() {
    const pugi::xml_parse_result result = document_.load_buffer(
        source_.text.data(), source_.text.size(), pugi::parse_default, pugi::encoding_utf8);
    if (!result)
      source_.refuse(static_cast<std::size_t>(result.offset),
                     fmt::format("invalid XML: {}", result.description()));
    const pugi::xml_node root = document_.document_element();
    if (name_of(root) != "graphml" && name_of(root) != "gexf")
      source_.refuse(place_of(root), fmt::format("<{}>", name_of(root).substr(0, 60)),
                     "expected GraphML, which begins with <graphml>");
    pugi::xml_node graph;
    for (const pugi::xml_node element : root) {
      if (name_of(element) == "key") read_key(element);
      if (name_of(element) != "graph") continue;
      if (graph) source_.refuse(place_of(element), "a second graph", "expected one graph per file");
      graph = element;
    }
    if (!graph)
      source_.refuse(place_of(root), fmt::format("no <graph> within <{}>", name_of(root)),
                     "expected one graph per file");
    read_graph(graph);
    return std::move(graph_);
  }

 private:
  // Returns an element's name without the namespace prefix that some tools write.
  static std::string_view name_of(pugi::xml_node element) {
    const std::string_view name = element.name();
    return name.substr(name.rfind(':') + 1);
  }

  std::size_t place_of(pugi::xml_node element) const {
    return static_cast<std::size_t>(std::max<std::ptrdiff_t>(element.offset_debug() - 1, 0));
  }

  std::string_view required(pugi::xml_node element, const char* name) const {
    const pugi::xml_attribute attribute = element.attribute(name);
    if (!attribute)
      source_.refuse(place_of(element), fmt::format("<{}> without {}", name_of(element), name),
                     "add this attribute");
    return attribute.value();
  }

  // Registers a key, and remembers it if it is the requested edge attribute.
  void read_key(pugi::xml_node key) {
    const std::string_view id = required(key, "id"), of = key.attribute("for").value();
    keys_.insert(id);
    const std::string_view name = key.attribute("attr.name").as_string(key.attribute("id").value());
    if (of != "edge" && of != "all" && !of.empty())
      return source_.skip("the attributes of nodes and graphs");
    if (name != source_.number.name) return source_.saw(name);
    number_key_ = id;
    for (const pugi::xml_node child : key)
      if (name_of(child) == "default") default_ = child.text().get();
  }

  void read_graph(pugi::xml_node graph) {
    graph_.directed = source_.directed ? *source_.directed : is_directed(graph);
    // Read nodes first, because they may be declared after their edges.
    each(graph, "node", [&](pugi::xml_node node) { read_node(node); });
    graph_.nodes = std::ssize(nodes_.names());
    graph_.names.assign(nodes_.names().begin(), nodes_.names().end());
    each(graph, "edge", [&](pugi::xml_node edge) { read_edge(edge); });
    each(graph, "hyperedge", [&](pugi::xml_node edge) {
      source_.refuse(place_of(edge), "a hyperedge", "expected edges between two nodes");
    });
  }

  // Visits the graph's elements with a given name, including those in GEXF's lists, which can be
  // nested inside group nodes. This is iterative because the nesting depth is unbounded.
  template <class Use>
  static void each(pugi::xml_node graph, std::string_view name, const Use& use) {
    const bool may_have_groups = name_of(graph.parent()) == "gexf";
    const auto has_others = [&](std::string_view element) {
      return element == "nodes" || element == "edges" || (may_have_groups && element == "node");
    };
    for (pugi::xml_node element = graph.first_child(); element;) {
      if (name_of(element) == name) use(element);
      if (element.first_child() && has_others(name_of(element))) {
        element = element.first_child();
        continue;
      }
      while (element != graph && !element.next_sibling()) element = element.parent();
      element = element == graph ? pugi::xml_node() : element.next_sibling();
    }
  }

  bool is_directed(pugi::xml_node graph) const {
    if (name_of(graph.parent()) == "gexf")
      return std::string_view(graph.attribute("defaultedgetype").value()) == "directed";
    const std::string_view arrows = required(graph, "edgedefault");
    if (arrows != "directed" && arrows != "undirected")
      source_.refuse(place_of(graph), fmt::format("edgedefault=\"{}\"", arrows.substr(0, 60)),
                     "expected directed or undirected");
    return arrows == "directed";
  }

  void read_node(pugi::xml_node element) {
    const std::string_view id = required(element, "id");
    if (nodes_.contains(id))
      source_.refuse(place_of(element), fmt::format("a second node \"{:.60}\"", id),
                     "expected distinct ids");
    nodes_.add(id);
    for (const pugi::xml_node child : element)
      if (name_of(child) == "graph")
        source_.refuse(place_of(child), "a graph within a node", "expected one graph per file");
  }

  void read_edge(pugi::xml_node element) {
    SourceEdge edge{.edge = {end_of(element, "source"), end_of(element, "target")},
                    .offset = place_of(element)};
    check_direction(element);
    const char* number = element.attribute(source_.number.name.c_str()).as_string(default_);
    for (const pugi::xml_attribute attribute : element.attributes())
      if (const std::string_view name = attribute.name(); name != "id" && name != "source" &&
                                                          name != "target" && name != "directed" &&
                                                          name != "type")
        source_.saw(name);
    for (const pugi::xml_node data : element) {
      if (name_of(data) == "attvalues" && data.first_child()) source_.skip("the edges' attvalues");
      if (name_of(data) != "data") continue;
      const std::string_view key = required(data, "key");
      if (!keys_.contains(key))
        source_.refuse(place_of(data),
                       fmt::format("data of key \"{}\", which isn't declared", key.substr(0, 60)),
                       "add a <key> with this id");
      if (key != number_key_) continue;
      number = data.text().get();
      source_.saw(source_.number.name);  // a key that is only declared leaves nothing unread
    }
    if (number != nullptr) edge.weight = source_.weight(number, edge.offset);
    graph_.edges.push_back(edge);
    if (!graph_.directed || std::string_view(element.attribute("type").value()) != "mutual") return;
    std::swap(edge.edge.from, edge.edge.to);  // a mutual GEXF edge goes both ways
    graph_.edges.push_back(edge);
  }

  NodeId end_of(pugi::xml_node edge, const char* end) const {
    const std::string_view id = required(edge, end);
    const std::optional<NodeId> node = nodes_.find(id);
    if (!node)
      source_.refuse(place_of(edge),
                     fmt::format("an edge of node \"{}\", which isn't declared", id.substr(0, 60)),
                     "add a <node> with this id");
    return *node;
  }

  // Rejects an edge whose directedness differs from the graph's, unless the user overrides it.
  void check_direction(pugi::xml_node edge) const {
    const pugi::xml_attribute own = edge.attribute("directed");
    const std::string_view value = own.value();
    if (own && value != "true" && value != "false")
      source_.refuse(place_of(edge), fmt::format("directed=\"{}\"", value.substr(0, 60)),
                     "expected true or false");
    const std::string_view type = edge.attribute("type").value();  // GEXF
    const bool is_other = graph_.directed ? value == "false" || type == "undirected"
                                          : value == "true" || type == "directed";
    if (is_other && !source_.directed)
      source_.refuse(place_of(edge),
                     graph_.directed ? "an undirected edge in a directed graph"
                                     : "a directed edge in an undirected graph",
                     "expected edges of one kind");
  }

  const GraphSource& source_;
  pugi::xml_document document_;
  // Node IDs. The strings are owned by the document.
  NodeNames nodes_;
  std::unordered_set<std::string_view> keys_;
  std::string_view number_key_;
  const char* default_ = nullptr;  // default weight
  SourceGraph graph_;
};

}  // namespace

SourceGraph read_graphml(const GraphSource& source) { return GraphmlReader(source).read(); }

std::string graphml_text(const Graph& graph, std::span<const double> weights) {
  std::string text =
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
      "<graphml xmlns=\"http://graphml.graphdrawing.org/xmlns\">\n";
  if (!weights.empty())
    text += "  <key id=\"weight\" for=\"edge\" attr.name=\"weight\" attr.type=\"double\"/>\n";
  text +=
      fmt::format("  <graph edgedefault=\"{}\">\n", graph.directed() ? "directed" : "undirected");
  for (NodeId i = 0; i < graph.nodes(); ++i) text += fmt::format("    <node id=\"n{}\"/>\n", i);
  std::size_t k = 0;
  for (const Edge& edge : graph.edge_list()) {
    text += fmt::format("    <edge source=\"n{}\" target=\"n{}\"", edge.from, edge.to);
    text += weights.empty() ? "/>\n"
                            : fmt::format("><data key=\"weight\">{}</data></edge>\n", weights[k++]);
  }
  return text + "  </graph>\n</graphml>\n";
}

}  // namespace consim::topologies
