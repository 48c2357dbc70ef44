// Selects a value from a result file by name, for tables and plots.
//
//   [GROUP/]COLUMN["["WHICH"]"][:HOW][@BUDGET]
//
// GROUP is steps, evaluations, phases, nodes, layers, node_evaluations or metrics. Without it, the
// name refers to the first of evaluations, steps and phases that has the column, or to a run total:
// steps_done, simulated_seconds, host_seconds or seed. HOW is last (the default), first, min, max,
// mean, sum, or a zero-based row index (phases/mean_rounds:0). NaN rows are ignored.
//
// Columns of layers and node_evaluations have several values per row, and WHICH selects among them:
// a layer name (layers/consensus_distance[fc.weight]), a zero-based layer or node index
// (node_evaluations/distance[3]), or min, max, mean or sum, ignoring NaN. For example,
// distance[max]:mean is the distance of the farthest node, averaged over evaluations. In
// metrics, WHICH is the name of a custom metric: test[f1].
//
// Given the results, a custom or logged metric can also be written by its own name, whatever
// characters that has, or as in Result.evaluations: f1, test_f1, val/loss:min, step@acc@1>=0.9. The
// longest name that fits is used. A built-in name keeps its meaning if a result has a value for it.
//
// A value that the steps of a custom model report is step_value[NAME], which counts as a column of
// steps. Given the results, its own name works too, unless a custom metric has it.
//
// A BUDGET of simulated time or bytes, such as "60 s" or "2 GB", keeps only the rows up to that
// point: test_accuracy@60s is the accuracy at the last evaluation in the first 60 seconds. BUDGET
// can also be a target: simulated_time@test_accuracy>=80% is the time to that accuracy, and has no
// value if the run never reached it.
//
// simulated_time_with_average counts as a column of evaluations. It adds the time of one exact
// average of the models (ClusterRecord::average_ns), unless the nodes already agree up to rounding.
//
// spectral_gap and mixing_time describe the topology of the first phase as `consim topology` does,
// and may have the prefix "topology.". The mixing time is the number of gossip rounds that shrink
// any consensus distance to a tenth. A time-varying topology has its long-run gap per round. Both
// are 1 for all-reduce, and another run that never gossips has neither. Given the results,
// each other number that they store about that topology is a run total too, such as
// topology.diameter, with or without the prefix.
//
//   const Quantity accuracy = parse_quantity("test_accuracy");
//   std::optional<double> value = quantity_of(read_result("ring.h5"), accuracy);
//
// Throws InputError for an unknown name, and suggests the closest one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/quantity.h"
#include "base/time.h"
#include "sim/results/reader.h"

namespace consim::analysis {

inline constexpr const char* kTimeWithAverage = "simulated_time_with_average";

inline constexpr const char* kStepValue = "step_value";
inline constexpr const char* kEvaluationValue = "evaluation_value";

inline constexpr const char* kSpectralGap = "spectral_gap";
inline constexpr const char* kMixingTime = "mixing_time";
/// Begins the `column` of each other property of the topology.
inline constexpr std::string_view kTopologyPrefix = "topology.";

enum class Reduction : std::uint8_t { kLast, kFirst, kMin, kMax, kMean, kSum, kRow };

/// A budget that ends at the first row in which a column reaches a target value.
struct Goal {
  std::string group, column;
  bool rises = true;  ///< true: column >= value; false: column <= value
  double value = 0;
  std::string which = {};  ///< the name of a custom metric
  std::string name = {};   ///< replaces `column` and `which` in labels
  bool operator==(const Goal&) const = default;
};

/// A limit on simulated time or on the total bytes sent by all nodes, or a target.
using Budget = std::variant<base::Duration, base::Bytes, Goal>;

struct Quantity {
  std::string group = {};  ///< empty: a run total
  std::string column = {};
  Reduction how = Reduction::kLast;
  std::size_t row = 0;     ///< row index, for kRow
  std::string which = {};  ///< WHICH; empty for scalar columns
  std::optional<Budget> within = {};
  std::string name = {};  ///< replaces `column` and `which` in labels
  bool operator==(const Quantity&) const = default;
};

Quantity parse_quantity(std::string_view text);
/// Returns all names that parse_quantity() accepts, without HOW and BUDGET.
std::vector<std::string> quantity_names();

/// Returns the groups that results::read_groups must read for these quantities, custom metrics or
/// keys, or nothing if they may need any.
std::optional<results::Groups> groups_of(const std::vector<std::string>& texts);

using ResultFiles = std::vector<const results::ResultFile*>;
/// These two also accept the names of the results' custom and logged metrics, and of the
/// properties of their topologies.
Quantity parse_quantity(std::string_view text, const ResultFiles& files);
std::vector<Quantity> parse_quantities(const std::vector<std::string>& texts,
                                       const ResultFiles& files);
/// Returns the results' custom and logged metrics, each once: the value of the averaged model, or
/// the mean over a script's ranks.
std::vector<Quantity> metric_quantities(const ResultFiles& files);

/// Returns the layer names or node indices that WHICH can select in this file. Empty if the file
/// has none, and for scalar columns.
std::vector<std::string> parts_of_rows(const results::ResultFile& file, const Quantity& quantity);
/// Returns whether the file has the entry that WHICH selects. True if there is no WHICH.
bool has_part(const results::ResultFile& file, const Quantity& quantity);

/// Returns the number of rows in the quantity's table; 0 for a run total.
std::size_t rows_of(const results::ResultFile& file, const Quantity& quantity);

/// A quantity's value in each row (NaN if missing) and the row's step. `steps` is empty for phases
/// and nodes. Run totals have no rows.
struct Course {
  std::vector<std::int64_t> steps = {};
  std::vector<double> values = {};
};
Course course_of(const results::ResultFile& file, const Quantity& quantity);

/// Returns whether the quantity is a fraction, which is displayed in percent.
bool is_fraction(const Quantity& quantity);
inline double shown_factor(const Quantity& quantity) { return is_fraction(quantity) ? 100 : 1; }
bool is_bytes(const Quantity& quantity);
inline bool is_of_topology(const Quantity& quantity) {
  return quantity.column == kSpectralGap || quantity.column == kMixingTime ||
         quantity.column.starts_with(kTopologyPrefix);
}

/// Returns what the quantity's column declares, with the samples of any goal. Custom values
/// declare nothing.
results::Measure measure_of(const Quantity& quantity);
using results::Better;
Better better(const Quantity& quantity);

/// Returns a display label, such as "test accuracy [%]" or "largest consensus distance".
std::string label_of(const Quantity& quantity);
/// Returns display labels, adding the group where two would be equal: "train loss (steps)".
std::vector<std::string> labels_of(const std::vector<Quantity>& quantities);

/// Candidates for a run's main metric, in order of preference.
inline constexpr std::array kScores = {"test_accuracy", "test_bleu", "test_loss", "train_loss"};

/// Returns the label under which a table counts an incomplete run; "" if it is complete.
std::string outcome_of(const results::ResultSummary& summary);

/// Returns the value, or nothing if no selected row has one. O(rows · values per row).
std::optional<double> quantity_of(const results::ResultFile& file, const Quantity& quantity);

}  // namespace consim::analysis
