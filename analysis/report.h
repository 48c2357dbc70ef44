// Renders results as a self-contained HTML page that works offline.
//
//   Report report{.title = "ring", .series = {{.label = "", .seeds = {&result}}}};
//   std::string page = report_page(report);
//
// The page shows curves with a selectable x axis, each series' final metric against its cost and
// its spectral gap, a breakdown of node time, the critical paths, and the scenarios.
// analysis/report/page.js draws it.
//
// Text from result files is displayed, never interpreted as markup. Complexity: O(rows).
#pragma once

#include <string>
#include <vector>

#include "sim/results/reader.h"

namespace consim::analysis {

/// Runs that differ only in their seeds.
struct ReportSeries {
  std::string label;
  std::vector<const results::ResultFile*> seeds;
  std::vector<std::string> settings = {};  ///< one for each of Report::keys
};

/// The answer of a consensus study, which the page shows first.
struct ReportStudy {
  std::vector<std::string> sentences = {};
  std::vector<std::vector<std::string>> table = {};  ///< the header first
  std::string figure = {};                           ///< SVG; may be empty
};

struct Report {
  std::string title;
  std::vector<std::string> notes = {};
  std::vector<std::string> keys = {};  ///< keys in which the series differ
  std::vector<ReportSeries> series;
  std::vector<std::string> topologies = {};  ///< SVG figures
  std::vector<ReportStudy> studies = {};
};

std::string report_page(const Report& report);

}  // namespace consim::analysis
