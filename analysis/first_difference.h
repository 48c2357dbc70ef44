// Finds where two results start to differ: the first differing row of each table. Rows are matched
// by step, phase or node; one result may have more rows than the other.
//
//   const ResultFile a = read_result("a.h5"), b = read_result("b.h5");
//   for (const FirstDifference& found : first_differences(a, b))
//     fmt::print("{}: {}\n", found.group, found.place);
//
// Values are compared exactly, and NaN equals NaN. Between results of different versions, a value
// that one of them may not have recorded is no difference. Complexity: O(r log r) for r rows.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "sim/results/reader.h"

namespace consim::analysis {

struct FirstDifference {
  std::string group;                  ///< "steps"
  std::size_t row = 0;                ///< number of equal rows before it
  std::size_t first = 0, second = 0;  ///< row count of each result
  struct Column {
    std::string name;           ///< "train_loss", "distance[3]"
    std::string first, second;  ///< values
  };
  std::vector<Column> columns = {};  ///< empty if all common rows are equal
  std::string place = {};            ///< "step 60"; empty without columns
};

/// Compares evaluations, steps, phases, nodes, layers and node_evaluations. Equal tables yield no
/// entry.
std::vector<FirstDifference> first_differences(const results::ResultFile& first,
                                               const results::ResultFile& second);

}  // namespace consim::analysis
