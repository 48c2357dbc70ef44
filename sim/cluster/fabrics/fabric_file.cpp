#include "sim/cluster/fabrics/fabric_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>
#include <vector>

#include "base/errors.h"
#include "base/file_kinds.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/cluster/fabrics/link_units.h"
#include "topologies/files/graph_file.h"
#include "topologies/graph_structure.h"

namespace consim::sim {
namespace {

using topologies::FileGraph;

std::optional<double> parse_link_latency(std::string_view text) {
  const auto found = base::parse_duration(text);
  return found ? std::optional(static_cast<double>(found->count())) : std::nullopt;
}

std::optional<double> parse_link_bandwidth(std::string_view text) {
  const auto found = base::parse_bandwidth(text);
  if (!found || found->bytes_per_second <= 0) return std::nullopt;
  return found->bytes_per_second;
}

[[noreturn]] void reject_links(const std::string& path, std::string what, std::string allowed) {
  base::refuse_known_file(path, "a graph file with the bandwidth or latency of each link");
  throw base::InputError(
      base::Problem{.file = path, .what = std::move(what), .allowed = std::move(allowed)});
}

// Reads the links with the direction that the file gives them, and lists all attributes as unread.
FileGraph survey_links(const std::string& path) {
  const auto any = [](std::string_view) { return std::optional(0.0); };
  FileGraph file = topologies::read_graph_file(path, true, {"no attribute", any, ""});
  if (file.duplicates > 0)
    reject_links(path, "several links connect the same two vertices",
                 "expected each link once, or once per direction in a table or a directed graph; "
                 "replace parallel links by one with their total bandwidth");
  return file;
}

// Returns the attribute that holds a property, or "". Its name takes precedence over its synonym.
std::string header_of(const LinkColumn& column, const FileGraph& survey, const std::string& path) {
  for (const std::string_view word : {column.name, column.synonym}) {
    std::string found;
    for (const std::string& header : survey.unread) {
      if (!column.is_called(word, header)) continue;
      if (!found.empty())
        reject_links(path,
                     fmt::format(R"(both "{}" and "{}" give the {})", found, header, column.name),
                     "expected one of them");
      found = header;
    }
    if (!found.empty()) return found;
  }
  return "";
}

// Returns a header with a unit, in a spelling that all file formats allow.
std::string with_unit(const LinkColumn& column, const std::string& header) {
  return header + (&column == &kLatencyColumn ? "_ms" : "_mbps");
}

// Only the bandwidth may differ between the two directions of a link.
FileGraph read_link_column(const LinkColumn& column, const std::string& header,
                           FabricFile& fabric) {
  const std::string unit = column.unit_in(header);
  std::string note = note_on_unit(unit);
  const auto parse = [&](std::string_view text) {
    const std::optional<double> value = column.value_of(text, unit);
    if (value && note.empty()) note = note_on_unit(unit_of_value(text));
    return value;
  };
  topologies::EdgeNumber number{header, parse, std::string(column.allowed)};
  if (unit.empty()) number.allowed += ", or a unit in the name, as in " + with_unit(column, header);
  FileGraph file =
      &column == &kBandwidthColumn
          ? topologies::read_graph_file(fabric.path, true, number)
          : topologies::read_graph_file(fabric.path, {.directed = false, .number = number});
  if (!note.empty()) fabric.notes.push_back(note);
  return file;
}

// Returns whether any value of a column is valid.
bool is_readable(const LinkColumn& column, const std::string& header, const std::string& path) {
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

LinkValues given_values(const LinkColumn& column, const FileGraph& file, FabricFile& fabric) {
  const std::vector<topologies::Edge> edges = file.graph.edge_list();
  LinkValues values;
  for (std::size_t k = 0; k < edges.size(); ++k)
    if (!std::isnan(file.weights[k])) values.emplace_hint(values.end(), edges[k], file.weights[k]);
  for (const topologies::Edge& edge : edges)
    if (!values.contains(edge) && values.contains({edge.to, edge.from}))
      reject_links(
          fabric.path,
          fmt::format("a link is listed in both directions, but only one has a {}", column.name),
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
LinkValues link_values(const LinkColumn& column, FileGraph& survey, FabricFile& fabric) {
  const std::string header = header_of(column, survey, fabric.path);
  // The third column of three may have any name if its values have a unit.
  if (header.empty() && survey.unread.size() != 1) return {};
  // A synonym may mean something else, like the capacities of a flow problem. It then stays unread.
  if (lowercase_name(header) == column.synonym && !is_readable(column, header, fabric.path)) {
    fabric.notes.push_back(fmt::format(
        R"("{}" isn't read as the {}, for which it needs a unit in its values or name, as in {})",
        header, column.name, with_unit(column, header)));
    return {};
  }
  const std::string name = header.empty() ? std::string(column.name) : header;
  const FileGraph file = read_link_column(column, name, fabric);
  if (file.weights.empty()) return {};
  const std::string read = header.empty() ? survey.unread.front() : header;
  std::erase(survey.unread, read);
  fabric.has_other_headers |= name != column.name;
  if (header.empty())
    fabric.notes.push_back(
        fmt::format("\"{}\" is read as the {} in each direction", read, column.name));
  return given_values(column, file, fabric);
}

// If a synonym was all that the file had, reading it shows what is wrong with its values.
[[noreturn]] void reject_without_values(const FileGraph& survey, FabricFile& fabric) {
  for (const LinkColumn* column : {&kBandwidthColumn, &kLatencyColumn})
    if (const std::string header = header_of(*column, survey, fabric.path); !header.empty())
      read_link_column(*column, header, fabric);
  reject_links(fabric.path, "no edge has a bandwidth or a latency",
               "expected attributes or column headers with these names, and values with a unit; "
               "for a matrix, use kind = \"regions\"");
}

// Formats without names count their vertices from 1, but the rows of a plain matrix count from 0.
std::vector<std::string> vertex_names(const FileGraph& file) {
  std::vector<std::string> names = file.names;
  const int first = file.format == topologies::GraphFormat::kEdgeList ? 0 : 1;
  for (auto vertex = std::ssize(names); vertex < file.graph.nodes(); ++vertex)
    names.push_back(std::to_string(first + vertex));
  return names;
}

}  // namespace

const LinkColumn kLatencyColumn{"latency", "delay", "expected a duration, such as 5 us",
                                parse_link_latency};
const LinkColumn kBandwidthColumn{"bandwidth", "capacity",
                                  "expected a bandwidth, such as 10 Gbit/s", parse_link_bandwidth};

std::string lowercase_name(std::string_view name) {
  std::string lower(name);
  for (char& c : lower)
    if ('A' <= c && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::optional<double> LinkColumn::value_of(std::string_view text, std::string_view unit) const {
  const std::string_view own = unit_of_value(text);
  const std::string_view number = text.substr(0, text.find_first_not_of("0123456789+-.,eE "));
  if (!own.empty()) unit = own;
  const std::optional<double> value = parse(fmt::format("{} {}", number, unit));
  return value ? value : parse(fmt::format("{} {}", number, usual_unit(unit)));
}

std::string LinkColumn::unit_in(std::string_view header) const {
  header = header.substr(0, header.find_last_not_of(" )]") + 1);
  const std::size_t before = header.find_last_of(" _([");
  std::string unit(header.substr(before == std::string_view::npos ? 0 : before + 1));
  if (unit == "gbps") unit = "Gbps";
  if (unit == "mbps") unit = "Mbps";
  // In "latency_min", the suffix means the minimum.
  return lowercase_name(unit) != "min" && value_of("1", unit) ? unit : "";
}

bool LinkColumn::is_called(std::string_view word, std::string_view header) const {
  const std::string lower = lowercase_name(header), unit = lowercase_name(unit_in(header));
  if (unit.empty() || !lower.starts_with(word)) return lower == word;
  std::string rest = lower.substr(word.size());
  std::erase_if(
      rest, [](char c) { return std::string_view(" _()[]").find(c) != std::string_view::npos; });
  return rest == unit || rest == "in" + unit;
}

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
  fabric.names = vertex_names(links);
  fabric.connected = topologies::component_count(links.graph) == 1;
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
