#include "topologies/families/graph_file.h"

#include <fmt/format.h>

#include <functional>

#include "base/check.h"
#include "topologies/families/circulant.h"
#include "topologies/families/keys.h"

namespace consim::topologies {
namespace {

bool read_content(GraphFile& file, const description::Given& given) {
  if (const description::Value* arrows = given.find("directed"))
    file.directed = *arrows->get<bool>();
  if (file.directed == true && graph_format(file.path) == GraphFormat::kMetis)
    return given.refuse("directed", "METIS graphs are undirected",
                        "remove this key, or use another format");
  if (!given.opens_files()) {
    file.stored_nodes = static_cast<int>(number_of(given, "nodes").value_or(0));
    return true;
  }
  try {
    file.content =
        std::make_shared<const FileGraph>(read_graph_file(file.path, {.directed = file.directed}));
  } catch (const base::InputError& error) {
    for (const base::Problem& found : error.problems()) given.refuse("path", to_string(found));
    return false;
  }
  file.note = reading_note(*file.content);
  const int nodes = file.content->graph.nodes();
  const std::optional<std::int64_t> expected = number_of(given, "nodes");
  return !expected || *expected == nodes ||
         given.refuse("nodes", fmt::format("the file has {} nodes, not {}", nodes, *expected),
                      "remove this key to use the file's number");
}

}  // namespace

bool GraphFile::operator==(const GraphFile& other) const {
  if (path != other.path) return false;
  if (content == other.content) return true;
  return content && other.content && *content == *other.content;
}

description::Part<GraphFile> GraphFile::part() {
  using namespace description;
  const auto nodes = [](const GraphFile& file) { return std::optional(file.facts().nodes); };
  // Edge lists are undirected by default, so `directed = false` isn't written for them.
  const auto arrows = [](const GraphFile& file) {
    const bool is_usual =
        file.directed == false && file.content && file.content->format == GraphFormat::kEdgeList;
    return is_usual ? std::nullopt : file.directed;
  };
  Fields<GraphFile> keys;
  keys.add(&GraphFile::path, description::path("the path of a file"),
           {.name = "path",
            .doc = "path of the graph file: " + graph_extensions() + ", .adjlist; alias `file`",
            .required = true,
            .alias = "file"})
      .add(std::identity(), derived<GraphFile, int>(node_count(), nodes),
           nodes_key("from the file; a different value is an error"))
      .add(std::identity(), derived<GraphFile, bool>(flag(), arrows),
           {.name = "directed",
            .doc = "whether edges are directed; overrides the file",
            .default_text = "from the file; `false` for edge lists"})
      .check(read_content);
  return {"file", "a graph file: GraphML, GML, DOT, Pajek, METIS, Matrix Market or an edge list",
          keys, "file:path=g.graphml"};
}

FamilyFacts GraphFile::facts() const {
  FamilyFacts facts;
  facts.nodes = stored_nodes;
  if (!content) return facts;
  facts.nodes = content->graph.nodes();
  facts.directed = content->graph.directed();
  facts.native = content->weights.empty() ? Native::kNone : Native::kAllowed;
  facts.note = note ? *note : reading_note(*content);
  return facts;
}

Graph make_graph(const GraphFile& file) {
  CONSIM_ASSERT(file.content != nullptr, file.path);
  return file.content->graph;
}

MixingMatrix native_weights(const GraphFile& file, std::int64_t) {
  CONSIM_ASSERT(file.content != nullptr, file.path);
  const FileGraph& content = *file.content;
  CONSIM_ASSERT(std::ssize(content.weights) == content.graph.edges(), file.path);
  std::vector<EdgeWeight> edges;
  edges.reserve(content.weights.size());
  for (const Edge& edge : content.graph.edge_list())
    edges.push_back({edge.to, edge.from, content.weights[edges.size()]});
  const int nodes = content.graph.nodes();
  if (!content.graph.directed()) return symmetric_weights(nodes, edges);
  return content.columns_sum_to_one ? column_stochastic_weights(nodes, edges)
                                    : directed_weights(nodes, edges);
}

}  // namespace consim::topologies
