// Compares results in a table, for `consim table` and `consim.table`.
//
//   const TableRequest request{.results = {"results/"}, .baseline = "ring", .format = "latex"};
//   fmt::print("{}", formatted(tabulate(request, print), request.format));
//
// Errors: InputError.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "analysis/result_table.h"
#include "run/results/compared_runs.h"

namespace consim::run {

inline constexpr std::array kTableFormats = {"text", "csv", "markdown", "latex"};

/// The options of `consim table`. An empty text or list selects the default.
struct TableRequest {
  std::vector<std::string> results;  ///< files or folders; at least one
  std::string rows = {}, columns = {};
  std::vector<std::string> values = {};  ///< quantities or scenario keys
  std::string baseline = {};
  std::string format = "text";  ///< decides the titles; "csv" keeps the values' names as given
  std::vector<std::string> labels = {};  ///< "OLD=NEW"
};

struct RunTable {
  analysis::ResultTable table;
  std::vector<analysis::NumberStyle> styles;  ///< one for each value
};

RunTable tabulate(TableRequest options, const Notify& note);
/// Requires one of kTableFormats.
std::string formatted(const RunTable& made, const std::string& format);

}  // namespace consim::run
