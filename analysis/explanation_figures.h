// SVG figures of an explanation: the traffic on the links, and the start of the run's timeline with
// the critical path marked.
//
//   const std::string svg = draw_links(explain(file));
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "analysis/explanation.h"

namespace consim::analysis {

/// The most ends of links, and the most nodes of a timeline, that a figure shows.
inline constexpr std::size_t kMaxDrawnEnds = 150;

/// Draws the links as a graph. A line's width grows with its utilization, and links with at least a
/// tenth of the critical path are marked. Returns "" if there are no links or too many ends.
std::string draw_links(const Explanation& explanation);

/// Draws a lane for each node, and one for collectives. Returns "" if there are no rows or too many
/// nodes.
std::string draw_critical_path(std::span<const results::TimelineRow> rows);

}  // namespace consim::analysis
