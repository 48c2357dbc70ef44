// Presents the answer of a comparison as sentences, a table, a figure and JSON.
//
//   const Lines libraries = with_other_libraries(design, trials, answer);
//   const ComparisonFindings found{design, trials, answer, libraries};
//   answer_text(summary_of(found), table_of(found), caveats_of(found));
#pragma once

#include <string>
#include <vector>

#include "analysis/chart.h"
#include "run/answers/answer_files.h"
#include "run/compare/search.h"
#include "run/compare/stored_trials.h"

namespace consim::run {

struct ComparisonFindings {
  const ComparisonDesign& design;
  const ComparisonTrials& trials;
  const ComparisonAnswer& answer;
  Lines libraries;  ///< from with_other_libraries()

  const MethodAnswer& best() const { return answer.methods.front(); }
  /// Returns the baseline's time to the target over the row's; NaN on a budget, or without one.
  double speedup(const MethodAnswer& row) const {
    return row.is_confirmed() && !design.has_budget()
               ? answer.baseline().cost.seconds / row.cost.seconds
               : results::kNone;
  }
};

inline bool is_first(const MethodAnswer& row) { return row.status <= MethodStatus::kTie; }
/// Returns whether its rate is the first or the last of several.
bool is_rate_at_edge(const ComparisonDesign& design, const MethodAnswer& row);

/// Times the confirmed runs with gloo and with an ideal all-reduce. Returns a sentence for each of
/// the two with which another run would clearly be faster than the recommended one.
Lines with_other_libraries(const ComparisonDesign& design, ComparisonTrials& trials,
                           const ComparisonAnswer& answer);

Lines summary_of(const ComparisonFindings& found);
Lines caveats_of(const ComparisonFindings& found);
/// Returns the headings and a row for each method. The numbers of a column have equal decimals.
std::vector<Lines> table_of(const ComparisonFindings& found);
/// Returns a tabular that fits the text of an article. It needs the package booktabs.
std::string latex_of(const ComparisonFindings& found);
/// Returns each measured run's mean until it ends, with a band from the seeds' minimum to maximum.
analysis::Chart figure_of(const ComparisonFindings& found);
std::string json_of(const ComparisonFindings& found);

}  // namespace consim::run
