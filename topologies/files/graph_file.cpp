#include "topologies/files/graph_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <filesystem>
#include <utility>

#include "base/check.h"
#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/files.h"
#include "base/joined.h"
#include "base/names.h"
#include "topologies/files/graph_source.h"
#include "topologies/files/mixing_file.h"
#include "topologies/mixing.h"

namespace consim::topologies {
namespace {

// Larger files are rejected before they are read.
constexpr std::size_t kMaxGraphBytes = std::size_t{256} << 20;
constexpr std::string_view kGraphFile = "a graph file, such as GraphML or a CSV edge list";

struct Extension {
  std::string_view text;
  GraphFormat format;
  Separator separator = Separator::kComma;  // for writing edge lists
};
constexpr Extension kExtensions[] = {
    {".graphml", GraphFormat::kGraphMl},
    {".xml", GraphFormat::kGraphMl},
    {".dot", GraphFormat::kDot},
    {".gv", GraphFormat::kDot},
    {".gml", GraphFormat::kGml},
    {".net", GraphFormat::kPajek},
    {".mtx", GraphFormat::kMatrixMarket},
    {".metis", GraphFormat::kMetis},
    {".graph", GraphFormat::kMetis},
    {".csv", GraphFormat::kEdgeList},
    {".tsv", GraphFormat::kEdgeList, Separator::kTab},
    {".txt", GraphFormat::kEdgeList},
    {".edgelist", GraphFormat::kEdgeList, Separator::kBlank},
    {".edges", GraphFormat::kEdgeList, Separator::kBlank},
    {".ncol", GraphFormat::kEdgeList, Separator::kBlank},
};

const Extension* extension_of(const std::string& path) {
  const std::string extension = std::filesystem::path(path).extension().string();
  const auto* found = std::ranges::find_if(
      kExtensions, [&](const Extension& known) { return is_word(extension, known.text); });
  return found == std::end(kExtensions) ? nullptr : found;
}

// Prefixes that identify a format and never start a table. Some tools save such files as .txt.
constexpr struct {
  std::string_view text;
  GraphFormat format;
} kBeginnings[] = {{"%%MatrixMarket", GraphFormat::kMatrixMarket},
                   {"*Vertices", GraphFormat::kPajek},
                   {"*Network", GraphFormat::kPajek},
                   {"<?xml", GraphFormat::kGraphMl},
                   {"<graphml", GraphFormat::kGraphMl},
                   {"<gexf", GraphFormat::kGraphMl},
                   {"graph {", GraphFormat::kDot},
                   {"digraph {", GraphFormat::kDot},
                   {"graph [", GraphFormat::kGml}};

std::optional<GraphFormat> format_by_beginning(std::string_view text) {
  text = base::without_bom(text);
  for (const auto& [beginning, format] : kBeginnings)
    if (is_word(text.substr(0, beginning.size()), base::lowercase(beginning))) return format;
  return is_dimacs(text) ? std::optional(GraphFormat::kEdgeList) : std::nullopt;
}

SourceGraph read(const GraphSource& source, GraphFormat format) {
  switch (format) {
    case GraphFormat::kGraphMl:
      return read_graphml(source);
    case GraphFormat::kDot:
      return read_dot(source);
    case GraphFormat::kMetis:
      return read_metis(source);
    case GraphFormat::kGml:
      return read_gml(source);
    case GraphFormat::kPajek:
      return read_pajek(source);
    case GraphFormat::kMatrixMarket:
      return read_matrix_market(source);
    case GraphFormat::kEdgeList:
      break;
  }
  return is_dimacs(source.text) ? read_dimacs(source) : read_edge_list(source);
}

void check_size(const GraphSource& source, const SourceGraph& graph) {
  if (graph.nodes == 0) source.refuse(source.text.size(), "no nodes", "expected at least one node");
  if (graph.nodes > kMaxNodes)
    source.refuse(source.text.size(), fmt::format("{} nodes", graph.nodes),
                  fmt::format("expected at most {}", kMaxNodes));
  const auto arcs = static_cast<std::int64_t>(graph.edges.size()) * (graph.directed ? 1 : 2);
  if (arcs > kMaxArcs)
    source.refuse(source.text.size(), fmt::format("{} edges", graph.edges.size()),
                  fmt::format("expected at most {}", graph.directed ? kMaxArcs : kMaxArcs / 2));
}

void leave_out(std::string& remark, const std::string& reason) {
  remark +=
      fmt::format("{}the weights are ignored, because {}", remark.empty() ? "" : ", ", reason);
}

// Returns whether the edges are weighted. If only some are, the weights are ignored and `remark`
// says so.
bool is_weighted(const GraphSource& source, std::span<const SourceEdge> edges,
                 std::string& remark) {
  const auto has = [](const SourceEdge& edge) { return !std::isnan(edge.weight); };
  const auto with = std::ranges::find_if(edges, has);
  if (with == edges.end()) return false;
  const auto without = std::ranges::find_if_not(edges, has);
  if (without == edges.end() || source.number.parse) return true;
  leave_out(remark, fmt::format("{} has none", source.line_text(without->offset)));
  return false;
}

// Returns whether the self-loops are push-sum self-weights, which make the columns of W sum to 1
// but not the rows. If the rows sum to 1, the default self-weights are the same anyway.
bool loops_complete_columns(const SourceGraph& read) {
  std::vector<double> rows(static_cast<std::size_t>(read.nodes)), columns(rows);
  bool has_loops = false;
  for (const auto& [edge, weight, offset] : read.edges) {
    rows[static_cast<std::size_t>(edge.to)] += weight;
    columns[static_cast<std::size_t>(edge.from)] += weight;
    has_loops |= edge.from == edge.to;
  }
  const auto is_one = [](double sum) { return std::abs(sum - 1) < kRoundedSums; };
  return has_loops && std::ranges::all_of(columns, is_one) && !std::ranges::all_of(rows, is_one);
}

// Sorts and deduplicates the edges, with from < to if the graph is undirected.
FileGraph assemble(const GraphSource& source, SourceGraph read) {
  check_size(source, read);
  FileGraph result;
  result.remark = std::move(read.remark);
  result.names = std::move(read.names);
  std::vector<SourceEdge>& edges = read.edges;
  bool weighted = is_weighted(source, edges, result.remark);
  result.columns_sum_to_one = weighted && read.directed && loops_complete_columns(read);
  const auto loops =
      std::erase_if(edges, [](const SourceEdge& edge) { return edge.edge.from == edge.edge.to; });
  if (!result.columns_sum_to_one) result.self_loops = static_cast<std::int64_t>(loops);
  if (!read.directed)
    for (SourceEdge& edge : edges)
      if (edge.edge.from > edge.edge.to) std::swap(edge.edge.from, edge.edge.to);
  if (!std::ranges::is_sorted(edges, {}, &SourceEdge::edge))  // as most programs write them
    std::ranges::stable_sort(edges, {}, &SourceEdge::edge);
  std::vector<Edge> kept;
  kept.reserve(edges.size());
  for (std::size_t k = 0; k < edges.size(); ++k) {
    if (k > 0 && edges[k].edge == edges[k - 1].edge) {
      ++result.duplicates;
      result.duplicate = edges[k].edge;
      const bool both_lack = std::isnan(edges[k].weight) && std::isnan(edges[k - 1].weight);
      if (weighted && !both_lack && edges[k].weight != edges[k - 1].weight) {
        if (source.number.parse)
          source.refuse(edges[k].offset,
                        fmt::format("a {} that differs from that of the same edge in {}",
                                    source.number.name, source.line_text(edges[k - 1].offset)),
                        "expected the same value in both directions");
        const std::string what =
            fmt::format("an edge has the {} {}, but {} in {}", source.number.name, edges[k].weight,
                        edges[k - 1].weight, source.line_text(edges[k - 1].offset));
        leave_out(result.remark, what);
        result.weights.clear();
        weighted = false;
      }
      continue;
    }
    kept.push_back(edges[k].edge);
    if (weighted) result.weights.push_back(edges[k].weight);
  }
  if (read.is_matrix && !read.directed) result.duplicates = 0;
  const int nodes = static_cast<int>(read.nodes);
  result.graph = read.directed ? Graph::directed(nodes, kept) : Graph::undirected(nodes, kept);
  return result;
}

FileGraph parse(GraphSource source, GraphFormat format) {
  source.text = base::without_bom(source.text);
  if (const std::size_t zero = source.text.find('\0'); zero != std::string_view::npos)
    source.refuse(zero, "a null byte", "expected text in UTF-8");
  SeenContent seen;
  source.seen = &seen;
  FileGraph graph = assemble(source, read(source, format));
  if (!graph.weights.empty()) std::erase(seen.attributes, source.number.name);
  graph.unread = std::move(seen.attributes);
  graph.skipped = std::move(seen.skipped);
  graph.format = format;
  return graph;
}

void record_once(std::vector<std::string>& list, std::string_view text) {
  constexpr std::size_t kMaxRecorded = 1000;
  if (!text.empty() && list.size() < kMaxRecorded && !std::ranges::contains(list, text))
    list.emplace_back(text);
}

// A name split into its stem and numeric suffix.
struct Name {
  std::string_view stem, digits, all;
  explicit Name(std::string_view name) : all(name) {
    const std::size_t last = name.find_last_not_of("0123456789");
    stem = name.substr(0, last == std::string_view::npos ? 0 : last + 1);
    digits = name.substr(stem.size());
    digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
  }
  auto key() const { return std::tuple(stem, digits.size(), digits, all); }
};

}  // namespace

void GraphSource::refuse(std::size_t offset, std::string what, std::string_view allowed) const {
  base::refuse_at(name, text, offset, "found " + std::move(what), allowed);
}

void GraphSource::saw(std::string_view attribute) const {
  if (seen != nullptr) record_once(seen->attributes, attribute);
}

void GraphSource::skip(std::string_view what) const {
  if (seen != nullptr) record_once(seen->skipped, what);
}

std::string reading_note(const FileGraph& file) {
  const auto counted = [](std::int64_t count, const char* one, const char* more) {
    return fmt::format("{} {}", count, count == 1 ? one : more);
  };
  std::vector<std::string> parts, ignored = file.skipped;
  if (file.self_loops > 0)
    parts.push_back(counted(file.self_loops, "self-loop dropped", "self-loops dropped"));
  if (file.duplicates > 0)
    parts.push_back(counted(file.duplicates, "duplicate edge merged", "duplicate edges merged"));
  if (!file.remark.empty()) parts.push_back(file.remark);
  if (const std::string note = base::similar_names_note(file.names, "nodes"); !note.empty())
    parts.push_back(note);
  constexpr std::size_t kMaxListed = 20;
  for (std::size_t i = 0; i < std::min(file.unread.size(), kMaxListed); ++i)
    ignored.push_back(fmt::format("\"{}\"", file.unread[i].substr(0, 60)));
  if (file.unread.size() > kMaxListed) ignored.emplace_back("…");
  if (!ignored.empty()) parts.push_back(fmt::format("not read: {}", base::joined(ignored, ", ")));
  return parts.empty() ? "" : "in the file: " + base::joined(parts, ", ");
}

bool is_adjacency_list(const std::string& path) {
  return is_word(std::filesystem::path(path).extension().string(), ".adjlist");
}

std::string GraphSource::line_text(std::size_t offset) const {
  return fmt::format("line {}", base::place_in(text, offset).line);
}

double GraphSource::weight(std::string_view part, std::size_t offset) const {
  constexpr std::string_view kSpaces = " \t\r\n";
  std::string_view digits = part;
  digits.remove_prefix(std::min(digits.find_first_not_of(kSpaces), digits.size()));
  digits = digits.substr(0, digits.find_last_not_of(kSpaces) + 1);
  if (number.parse) {
    if (const std::optional<double> found = number.parse(digits)) return *found;
    refuse(offset, fmt::format("the {} \"{}\"", number.name, part.substr(0, 60)), number.allowed);
  }
  if (digits.starts_with('+') && !digits.starts_with("+-")) digits.remove_prefix(1);
  double value = 0;
  const char* last = digits.data() + digits.size();
  const auto [end, error] = std::from_chars(digits.data(), last, value);
  if (error == std::errc::result_out_of_range && end == last)
    refuse(offset, fmt::format("the weight \"{:.60}\"", part),
           "expected a number in the range of float64");
  if (error != std::errc() || end != last || !std::isfinite(value))
    refuse(offset, fmt::format("the weight \"{:.60}\"", part), "expected a finite number");
  return value;
}

std::vector<Edge> sorted_ends(std::span<const SourceEdge> edges, bool reversed) {
  std::vector<Edge> ends;
  ends.reserve(edges.size());
  for (const auto& [edge, weight, offset] : edges)
    ends.push_back(reversed ? Edge{edge.to, edge.from} : edge);
  std::ranges::sort(ends);
  return ends;
}

bool go_both_ways(std::span<const SourceEdge> edges) {
  std::vector<Edge> there = sorted_ends(edges, false), back = sorted_ends(edges, true);
  for (std::vector<Edge>* ends : {&there, &back})
    ends->erase(std::ranges::unique(*ends).begin(), ends->end());
  return there == back;
}

void number_by_name(SourceGraph& graph, std::span<const std::string_view> names) {
  const std::vector<NodeId> order = order_by_name(names);
  for (SourceEdge& edge : graph.edges)
    edge.edge = {order[static_cast<std::size_t>(edge.edge.from)],
                 order[static_cast<std::size_t>(edge.edge.to)]};
  graph.nodes = std::ssize(names);
  graph.names.resize(names.size());
  for (std::size_t i = 0; i < names.size(); ++i)
    graph.names[static_cast<std::size_t>(order[i])] = names[i];
}

std::vector<NodeId> order_by_name(std::span<const std::string_view> names) {
  std::vector<Name> keys;
  for (const std::string_view name : names) keys.emplace_back(name);
  std::vector<NodeId> sorted(names.size());
  for (std::size_t i = 0; i < sorted.size(); ++i) sorted[i] = static_cast<NodeId>(i);
  std::ranges::sort(sorted, {}, [&](NodeId i) { return keys[static_cast<std::size_t>(i)].key(); });
  std::vector<NodeId> order(names.size());
  for (std::size_t place = 0; place < sorted.size(); ++place)
    order[static_cast<std::size_t>(sorted[place])] = static_cast<NodeId>(place);
  return order;
}

std::optional<GraphFormat> graph_format(const std::string& path) {
  const Extension* known = extension_of(path);
  return known == nullptr ? std::nullopt : std::optional(known->format);
}

Separator edge_list_separator(const std::string& path) {
  const Extension* known = extension_of(path);
  return known == nullptr ? Separator::kComma : known->separator;
}

std::string graph_extensions() {
  std::vector<std::string_view> names;
  for (const Extension& extension : kExtensions) names.push_back(extension.text);
  return base::joined(names, ", ");
}

FileGraph read_graph_file(const std::string& path, const GraphReading& reading) {
  std::optional<GraphFormat> format = graph_format(path);
  if (is_adjacency_list(path)) format = GraphFormat::kEdgeList;
  try {
    const std::string text = base::read_table_file(path, kMaxGraphBytes);
    if (!format || *format == GraphFormat::kEdgeList)
      if (const auto found = format_by_beginning(text)) format = found;
    // These formats could pass for edge lists.
    if (!format || *format == GraphFormat::kEdgeList) {
      using Kinds = base::FileKinds;
      base::refuse_signature(text, path, kGraphFile, Kinds::kGraph);
      base::refuse_known_file(path, kGraphFile, Kinds::kStandIn | Kinds::kMarkup);
    }
    if (!format)
      base::refuse_file(path, "has an unknown file extension for a graph",
                        "expected one of " + graph_extensions() + ", .adjlist");
    return parse({text, path, reading.directed, reading.number}, *format);
  } catch (const base::InputError&) {
    base::refuse_known_file(path, kGraphFile);
    throw;
  }
}

FileGraph read_graph_file(const std::string& path, bool directed, const EdgeNumber& number) {
  const bool is_list = graph_format(path) == GraphFormat::kEdgeList || is_adjacency_list(path);
  return read_graph_file(path, {is_list && directed ? std::optional(true) : std::nullopt, number});
}

FileGraph parse_graph(std::string_view text, const std::string& name, GraphFormat format,
                      bool directed) {
  const bool is_list = format == GraphFormat::kEdgeList;
  return parse({text, name, is_list ? std::optional(directed) : std::nullopt, {}}, format);
}

std::string graph_text(const Graph& graph, std::span<const double> weights, GraphFormat format,
                       Separator separator) {
  CONSIM_ASSERT(weights.empty() || std::ssize(weights) == graph.edges(), weights.size());
  switch (format) {
    case GraphFormat::kGraphMl:
      return graphml_text(graph, weights);
    case GraphFormat::kDot:
      return dot_text(graph, weights);
    case GraphFormat::kMetis:
      return metis_text(graph);
    case GraphFormat::kGml:
      return gml_text(graph, weights);
    case GraphFormat::kPajek:
      return pajek_text(graph, weights);
    case GraphFormat::kMatrixMarket:
      return matrix_market_text(graph, weights);
    case GraphFormat::kEdgeList:
      break;
  }
  return edge_list_text(graph, weights, static_cast<char>(separator));
}

std::vector<double> weights_for_file(const Graph& graph, const MixingMatrix& w) {
  if (!check_mixing(w).row_stochastic()) return {};
  std::vector<double> weights;
  weights.reserve(static_cast<std::size_t>(graph.edges()));
  for (const Edge& edge : graph.edge_list()) {
    weights.push_back(w.weight(edge.to, edge.from));
    if (!graph.directed() && w.weight(edge.from, edge.to) != weights.back()) return {};
  }
  return weights;
}

}  // namespace consim::topologies
