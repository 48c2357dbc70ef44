// Presents the answer of a study as sentences, a table, a figure and JSON.
//
//   for (const std::string& sentence : summary_of(answer, design)) print(sentence);
//   print(analysis::aligned(table_of(answer)));
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "analysis/chart.h"
#include "run/study/answer.h"

namespace consim::run {

/// Returns the answer in a few sentences: the baseline's problems first, then the baseline, each
/// phase, the recommendation with its confirmation, its cost, and the all-reduce that this assumes.
std::vector<std::string> summary_of(const StudyAnswer& answer, const StudyDesign& design);
/// Returns the sentences that limit the answer, such as that it was chosen on the test set.
std::vector<std::string> caveats_of(const StudyAnswer& answer, const StudyDesign& design);
/// Returns whether all-reduce takes at most 1 % longer than the recommended schedule, or than every
/// arm if that has no gossip. Returns nothing if there are no times to compare.
std::optional<bool> is_all_reduce_as_fast(const StudyAnswer& answer);

/// Returns the header and a row for each arm.
std::vector<std::vector<std::string>> table_of(const StudyAnswer& answer);

/// Returns a panel for each phase, with the metric against the consensus distance. An error bar is
/// the interval of the verdict, and the band is the baseline ± the tolerance. DDP is a horizontal
/// line if it has an arm. Returns nothing if no arm has a value.
std::optional<analysis::Chart> figure_of(const StudyAnswer& answer);

/// Returns the object that docs/json.md describes.
std::string json_of(const StudyAnswer& answer, const StudyDesign& design);

/// Returns "1/4" for 0.25, and "0.3" for 0.3.
std::string fraction_text(double fraction);

}  // namespace consim::run
