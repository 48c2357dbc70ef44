#include "analysis/explanation_figures.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "analysis/graph_layout.h"
#include "analysis/svg.h"
#include "base/printable.h"
#include "base/quantity.h"

namespace consim::analysis {
namespace {

constexpr double kFigureWidth = 760;
constexpr std::string_view kCriticalInk = kColours[1], kPlainInk = "#9a9aa2";

// Returns where the ends of the links are drawn, within a margin for their labels.
std::map<std::string, Point> positions(const std::vector<NamedLink>& links, double height) {
  std::map<std::string, int> numbers;
  std::vector<topologies::Edge> edges;
  const auto number = [&](const std::string& end) {
    return numbers.try_emplace(end, static_cast<int>(numbers.size())).first->second;
  };
  for (const NamedLink& link : links)
    if (const int one = number(link.one), other = number(link.other); one != other)
      edges.push_back({one, other});
  if (numbers.empty() || numbers.size() > kMaxDrawnEnds) return {};
  const std::vector<Point> points =
      lay_out(topologies::Graph::undirected(static_cast<int>(numbers.size()), edges));
  std::map<std::string, Point> placed;
  for (const auto& [end, index] : numbers) {
    const Point at = points[static_cast<std::size_t>(index)];
    placed[end] = {70 + at.x * (kFigureWidth - 140), 60 + at.y * (height - 90)};
  }
  return placed;
}

void draw_end(Svg& svg, const std::string& name, Point at) {
  const bool is_hub = name.starts_with("region") || name.starts_with("switch") ||
                      name.starts_with("spine") || name.starts_with("store");
  svg.marker(at, is_hub ? 6 : 4, {is_hub ? Shape::kSquare : Shape::kCircle},
             is_hub ? kInk : kColours[0]);
  svg.text({at.x, at.y - 10}, base::printable(name),
           {.size = is_hub ? 12.0 : 9.0, .anchor = "middle", .bold = is_hub});
}

// Maps the times and the nodes of a timeline to coordinates. Collectives have node −1.
struct Lanes {
  static constexpr double kLeft = 84, kTop = 36;
  double end_ns = 1, height = 1;
  std::int64_t first = 0, last = 0;

  double x(std::int64_t ns) const {
    return kLeft + (kFigureWidth - kLeft - 24) * static_cast<double>(ns) / end_ns;
  }
  double y(std::int64_t node) const {
    return kTop + (static_cast<double>(node - first) + 0.5) * height;
  }
  double bottom() const { return y(last) + height / 2; }
};

void draw_lane_labels(Svg& svg, const Lanes& lanes) {
  const auto every = static_cast<std::int64_t>(std::ceil(12 / lanes.height));
  for (std::int64_t node = lanes.first; node <= lanes.last; node += every)
    svg.text({Lanes::kLeft - 6, lanes.y(node) + 4},
             node < 0 ? "collectives" : fmt::format("node {}", node),
             {.size = 10, .anchor = "end"});
  for (const Tick& tick : linear_ticks({0, lanes.end_ns / 1e9}, 8)) {
    const double x = lanes.x(std::llround(tick.at * 1e9));
    svg.line({x, Lanes::kTop}, {x, lanes.bottom() + 4}, {.stroke = "#e4e4e8"});
    svg.text({x, lanes.bottom() + 17}, tick.text, {.size = 11, .anchor = "middle"});
  }
  svg.text({kFigureWidth / 2, lanes.bottom() + 35}, "simulated time [s]", {.anchor = "middle"});
}

void draw_activity(Svg& svg, const Lanes& lanes, const results::TimelineRow& row) {
  const bool is_busy = row.kind == "compute" || row.kind == "collective";
  const bool is_message = row.kind == "message" && row.to >= 0;
  svg.line({lanes.x(row.start_ns), lanes.y(row.node)},
           {lanes.x(row.end_ns), lanes.y(is_message ? row.to : row.node)},
           {.stroke = row.critical != 0 ? kCriticalInk : kPlainInk,
            .width = is_busy             ? 0.7 * lanes.height
                     : row.critical != 0 ? 2
                                         : 0.7,
            .dashes = is_busy || is_message ? Dashes::kNone : Dashes::kShort});
}

}  // namespace

std::string draw_links(const Explanation& explanation) {
  constexpr double kHeight = 560;
  const std::map<std::string, Point> placed = positions(explanation.links, kHeight);
  if (placed.empty()) return "";
  std::map<std::int64_t, std::int64_t> critical_ns;
  for (const PathPart& part : explanation.parts) critical_ns[part.row.link] += part.row.duration_ns;
  const double most = std::max(explanation.links.front().row.utilization, 1e-12);
  Svg svg(kFigureWidth, kHeight);
  svg.text({12, 22},
           fmt::format(
               "Width: utilization, up to {:.3g} %. Orange: a tenth of the critical path or more.",
               100 * most),
           {});
  std::vector<std::pair<Point, std::string>> labels;
  for (const auto& [row, one, other] : explanation.links) {
    if (one == other) continue;
    const bool is_critical = critical_ns[row.link] >= explanation.total_ns / 10;
    const Point a = placed.at(one), b = placed.at(other);
    svg.line(a, b,
             {.stroke = is_critical ? kCriticalInk : kPlainInk,
              .width = 0.8 + 6 * row.utilization / most});
    if (is_critical || row.kind == "region-region" || explanation.links.size() <= 12)
      labels.emplace_back(
          Point{(a.x + b.x) / 2, (a.y + b.y) / 2 - 6},
          base::bytes_text(static_cast<double>(row.bytes) + static_cast<double>(row.bytes_back),
                           3));
  }
  for (const auto& [name, at] : placed) draw_end(svg, name, at);
  for (const auto& [at, text] : labels) svg.text(at, text, {.size = 11, .anchor = "middle"});
  return svg.finish();
}

std::string draw_critical_path(std::span<const results::TimelineRow> rows) {
  Lanes lanes;
  for (const results::TimelineRow& row : rows) {
    lanes.end_ns = std::max(lanes.end_ns, static_cast<double>(row.end_ns));
    if (row.node < 0) lanes.first = -1;
    lanes.last = std::max({lanes.last, row.node, row.to});
  }
  if (rows.empty() || lanes.last >= std::int64_t{kMaxDrawnEnds}) return "";
  lanes.height = std::clamp(420 / static_cast<double>(lanes.last - lanes.first + 1), 4.0, 22.0);
  Svg svg(kFigureWidth, lanes.bottom() + 46);
  svg.text({12, 22},
           "The start of the run. Bars: computing. Lines: messages that a node waited for. Orange: "
           "critical path.",
           {});
  draw_lane_labels(svg, lanes);
  for (const bool is_critical : {false, true})
    for (const results::TimelineRow& row : rows)
      if ((row.critical != 0) == is_critical) draw_activity(svg, lanes, row);
  return svg.finish();
}

}  // namespace consim::analysis
