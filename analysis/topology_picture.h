// Draws a topology: its graph next to the spectrum or contraction of its mixing matrix.
//
// The left panel shows the graph (graph_layout.h). In a time-varying topology, each edge is colored
// by the first round that uses it. For a fixed W, the right panel shows the eigenvalues: λ_k
// against k with ±β if they are real, otherwise in the unit circle. For a sequence it shows
// ‖W_{k−1} ⋯ W_0 − J‖₂ against the round k.
//
//   TopologyFigure figure{topology, report, {}};
//   std::string svg = draw(figure);   // a document of 1040 × 600
//
// If the report has no eigenvalues, the right panel says why. The layout dominates the running
// time.
#pragma once

#include <string>
#include <vector>

#include "topologies/report.h"
#include "topologies/spec.h"

namespace consim::analysis {

/// Size limits, beyond which a figure is unreadable.
inline constexpr int kMaxDrawnNodes = 2000;
inline constexpr int kMaxDrawnEdges = 20'000;

struct TopologyFigure {
  const topologies::Topology& topology;
  const topologies::TopologyReport& report;
  std::vector<double> contraction = {};  ///< for a sequence: after 1, 2, … rounds
};

/// Returns an SVG document. Throws InputError (key "plot") if the graph exceeds the size limits.
std::string draw(const TopologyFigure& figure);

}  // namespace consim::analysis
