// Writes the HTML report of some results (analysis/report.h), with the answers of the consensus
// studies among them.
//
//   write_report({.results = {"results/"}, .output = "report.html"}, print);
#pragma once

#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

struct ReportRequest {
  std::vector<std::string> results;  ///< files or folders; at least one
  std::string output;
  std::vector<std::string> labels = {};  ///< "OLD=NEW"
  bool overwrite = false;
};

/// Notes on the runs are part of the page. `note` receives those on the files, such as a duplicate.
/// Throws InputError.
void write_report(const ReportRequest& request, const Notify& note);

}  // namespace consim::run
