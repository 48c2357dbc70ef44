// Reads the links of a fabric from a graph file.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>
#include <vector>

#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/joined.h"
#include "base/table.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "topologies/files/graph_file.h"
#include "topologies/graph_structure.h"

namespace consim::sim {
namespace {

using base::ColumnKind;
using base::kBandwidthColumn;
using base::kLatencyColumn;
using topologies::FileGraph;

[[noreturn]] void reject_links(const std::string& path, std::string what, std::string allowed) {
  base::refuse_known_file(path, "a graph file with the bandwidth or latency of each link");
  base::refuse_file(path, std::move(what), std::move(allowed));
}

// Formats without names count their vertices from 1, but the rows of a plain matrix count from 0.
std::string vertex_name(const FileGraph& file, int vertex) {
  if (vertex < std::ssize(file.names)) return file.names[static_cast<std::size_t>(vertex)];
  return std::to_string(vertex + (file.format == topologies::GraphFormat::kEdgeList ? 0 : 1));
}

std::string ends_of_link(const FileGraph& file, topologies::Edge edge) {
  return fmt::format(R"("{:.60}" and "{:.60}")", vertex_name(file, edge.from),
                     vertex_name(file, edge.to));
}

// Reads the links with the direction that the file gives them, and lists all attributes as unread.
FileGraph survey_links(const std::string& path) {
  const auto any = [](std::string_view) { return std::optional(0.0); };
  FileGraph file = topologies::read_graph_file(path, true, {"no attribute", any, ""});
  if (file.duplicates > 0)
    reject_links(path, "several links connect " + ends_of_link(file, file.duplicate),
                 "expected each link once, or once per direction in a table or a directed graph; "
                 "replace parallel links by one with their total bandwidth");
  return file;
}

// Returns the attribute that holds a property, or "". Its name takes precedence over its synonym.
std::string header_of(const ColumnKind& column, const FileGraph& survey, const std::string& path) {
  const auto rank = [&](std::string_view header) {
    const base::Heading heading = column.heading(header);
    return heading.match(column.synonym) == 2 ? 3 : 2 * heading.match(column.name);
  };
  const auto found = base::best_column(survey.unread, rank, column.name, path);
  return found ? survey.unread[*found] : "";
}

// Only the bandwidth may differ between the two directions of a link.
FileGraph read_link_column(const ColumnKind& column, const std::string& header,
                           FabricFile& fabric) {
  std::string note;
  const std::string unit = column.heading(header).unit;
  const auto parse = [&](std::string_view text) { return column.value_of(text, unit, &note); };
  const topologies::EdgeNumber number{header, parse, column.expected(header)};
  FileGraph file =
      &column == &kBandwidthColumn
          ? topologies::read_graph_file(fabric.path, true, number)
          : topologies::read_graph_file(fabric.path, {.directed = false, .number = number});
  if (!note.empty()) fabric.notes.push_back(note);
  return file;
}

// Returns whether any value of a column is valid.
bool is_readable(const ColumnKind& column, const std::string& header, const std::string& path) {
  bool found = false;
  const auto look = [&](std::string_view text) {
    found |= column.value_of(text, "").has_value();
    return std::optional(0.0);
  };
  topologies::read_graph_file(path, true, {header, look, ""});
  return found;
}

using LinkValues = std::map<topologies::Edge, double>;

// Returns the value of this direction, or else that of the opposite one, or else 0.
double value_along(const LinkValues& values, topologies::Edge edge) {
  for (const topologies::Edge& way : {edge, {edge.to, edge.from}})
    if (const auto found = values.find(way); found != values.end()) return found->second;
  return 0;
}

LinkValues given_values(const ColumnKind& column, const FileGraph& file, FabricFile& fabric) {
  const std::vector<topologies::Edge> edges = file.graph.edge_list();
  LinkValues values;
  for (std::size_t k = 0; k < edges.size(); ++k)
    if (!std::isnan(file.weights[k])) values.emplace_hint(values.end(), edges[k], file.weights[k]);
  for (const topologies::Edge& edge : edges)
    if (!values.contains(edge) && values.contains({edge.to, edge.from}))
      reject_links(
          fabric.path,
          fmt::format("the link between {} is listed in both directions, but only one has a {}",
                      ends_of_link(file, edge), column.name),
          "expected a value for each direction");
  std::map<topologies::Edge, bool> is_missing;
  for (const auto& [from, to] : edges)
    is_missing[{std::min(from, to), std::max(from, to)}] = !values.contains({from, to});
  if (const auto missing = std::ranges::count(is_missing | std::views::values, true))
    fabric.notes.push_back(fmt::format("the {} is missing for {} of {} links, which get {}",
                                       column.name, missing, is_missing.size(),
                                       &column == &kLatencyColumn ? "0" : "that of a port"));
  return values;
}

// Returns a property of the links that have it. Removes the attribute from `survey.unread`.
LinkValues link_values(const ColumnKind& column, FileGraph& survey, FabricFile& fabric) {
  const std::string header = header_of(column, survey, fabric.path);
  // The third column of three may have any name if its values have a unit.
  if (header.empty() && survey.unread.size() != 1) return {};
  // A synonym may mean something else, like the capacities of a flow problem. It then stays unread.
  if (base::lowercase(header) == column.synonym && !is_readable(column, header, fabric.path)) {
    fabric.notes.push_back(fmt::format(
        R"("{}" isn't read as the {}, for which it needs a unit in its values or name, as in {}{})",
        header, column.name, header, column.suffix));
    return {};
  }
  const std::string name = header.empty() ? std::string(column.name) : header;
  const FileGraph file = read_link_column(column, name, fabric);
  if (file.weights.empty()) return {};
  const std::string read = header.empty() ? survey.unread.front() : header;
  std::erase(survey.unread, read);
  if (header.empty())
    fabric.notes.push_back(
        fmt::format("\"{}\" is read as the {} in each direction", read, column.name));
  return given_values(column, file, fabric);
}

// If a synonym was all that the file had, reading it shows what is wrong with its values.
[[noreturn]] void reject_without_values(const FileGraph& survey, FabricFile& fabric) {
  for (const ColumnKind* column : {&kBandwidthColumn, &kLatencyColumn})
    if (const std::string header = header_of(*column, survey, fabric.path); !header.empty())
      read_link_column(*column, header, fabric);
  reject_links(
      fabric.path,
      "no edge has a bandwidth or a latency" +
          base::joined(survey.unread | std::views::take(20), "", "; \"{:.60}\" is neither"),
      "expected attributes or column headers with these names, and values with a unit; "
      "for a matrix, use kind = \"regions\"");
}

void require_connected(const FileGraph& file, const std::string& path) {
  const std::vector<int> hops = topologies::distances(file.graph, 0);
  const auto other = static_cast<int>(std::ranges::find(hops, -1) - hops.begin());
  if (other == file.graph.nodes()) return;
  reject_links(
      path,
      "the graph is not connected: there is no path between " + ends_of_link(file, {0, other}),
      "expected a path between any two vertices; check the spelling of their neighbors");
}

}  // namespace

void read_links(FabricFile& fabric) {
  FileGraph survey = survey_links(fabric.path);
  fabric.notes.clear();
  const LinkValues speeds = link_values(kBandwidthColumn, survey, fabric);
  const LinkValues delays = link_values(kLatencyColumn, survey, fabric);
  if (speeds.empty() && delays.empty()) reject_without_values(survey, fabric);
  const auto any = [](std::string_view) { return std::optional(0.0); };
  const FileGraph links = topologies::read_graph_file(
      fabric.path, {.directed = false, .number = {"no attribute", any, ""}});
  if (std::string note = topologies::reading_note(survey); !note.empty())
    fabric.notes.push_back(std::move(note));
  fabric.has_latencies = !delays.empty();
  fabric.vertices = links.graph.nodes();
  fabric.names.clear();
  for (int vertex = 0; vertex < fabric.vertices; ++vertex)
    fabric.names.push_back(vertex_name(links, vertex));
  require_connected(links, fabric.path);
  fabric.cables.clear();
  for (const topologies::Edge& edge : links.graph.edge_list()) {
    const double forth = value_along(speeds, edge),
                 back = value_along(speeds, {edge.to, edge.from});
    fabric.cables.push_back({.one = edge.from,
                             .other = edge.to,
                             .bandwidth = {forth},
                             .latency = base::Duration{std::llround(value_along(delays, edge))},
                             .back = {back == forth ? 0 : back}});
  }
  if (links.duplicates > 0 && std::ranges::all_of(fabric.cables, [](const Cable& one) {
        return one.rate(true) == one.bandwidth;
      }))
    fabric.notes.emplace_back("a link that is listed in both directions is one full-duplex link");
  else if (const auto once = std::ssize(fabric.cables) - links.duplicates;
           links.duplicates > 0 && once > 0)
    fabric.notes.push_back(
        fmt::format("the opposite direction is missing for {} of {} links, which get the same "
                    "bandwidth in both",
                    once, fabric.cables.size()));
}

}  // namespace consim::sim
