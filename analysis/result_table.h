// Result tables. Each cell holds the mean ± standard deviation of its runs, typically over seeds.
//
//   mean = Σ x_k / m,   standard deviation = sqrt(Σ (x_k − mean)² / (m − 1)), from m >= 2 runs
//
// The rounding error of the mean is at most m ε/2 · Σ |x_k| / m, ε = 2⁻⁵², which could give equal
// values a deviation of up to √2 times that. A deviation of at most m ε · Σ |x_k| / m is therefore
// reported as 0.
//
// Incomplete runs are excluded from the mean and counted by status; a cell without runs is marked.
// Row and column labels keep their order of appearance, except that numeric labels come last,
// sorted by value.
//
//   ResultTable table = make_table("mixing", entries);
//   compare_rows(table, entries, "metropolis");           // differences to this row
//   fmt::print("{}", to_latex(table, styles));
//
// A difference is the mean difference over the m seeds that both cells share. Its p-value comes
// from a two-sided paired t-test, which assumes normally distributed differences.
//
//   d_k = x_k − b_k,   t = mean(d) / (deviation(d) / sqrt(m)),   p = P(|T| >= |t|), T ~ t(m − 1)
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "sim/results/reader.h"

namespace consim::analysis {

// Training curves aggregated over seeds: the mean, minimum and maximum at each step.
//
//   const std::vector<Quantity> columns = {parse_quantity("evaluations/epoch"),
//                                          parse_quantity("test_accuracy")};
//   SeedMeans means = seed_means({{&first}, {&second}}, columns, Alignment::kByStep);
//   means.columns[1].mean;                   // the accuracy after each evaluation
//
// Runs are aligned by step, using the steps that all of them have, as far as they go. After its
// end, a complete run counts with its last row, in time and steps too, and an incomplete one no
// longer counts. The last point is therefore the mean of the complete runs' last rows, as in a
// table, unless an incomplete run is the longest. With more than kMaxPoints rows, each point
// averages consecutive rows. A point is NaN if any run that counts lacks the value.
//
// Requires quantities with one row per step or evaluation. Complexity: O(rows · log(rows)).

struct SeedMeans {
  static constexpr std::size_t kMaxPoints = 400;
  struct Column {
    std::vector<double> mean, low, high;  ///< low, high: min and max over seeds
  };

  std::vector<Column> columns;         ///< one for each quantity
  std::size_t rows_a_point = 1;        ///< rows averaged per point
  std::set<std::string> caveats = {};  ///< sentences on runs that end before others
};

/// Collects the caveats of several curves.
class CurveNotes {
 public:
  void add(const std::string& label, const SeedMeans& means);
  /// Returns each caveat once, with the labels of its curves.
  std::vector<std::string> texts() const;

 private:
  std::map<std::string, std::set<std::string>> labels_;
};

/// Which rows of runs in several parts are averaged.
enum class Alignment : std::uint8_t {
  kByStep,  ///< those at the same step since the start of the first part
  kByPart,  ///< those at the same step of the same part, for seeds whose parts may stop early
};

/// Averages the runs, each of which consists of one or more results in training order. The step,
/// epoch, simulated time and traffic of each part count on from the end of the previous one.
SeedMeans seed_means(const std::vector<ResultFiles>& seeds, const std::vector<Quantity>& quantities,
                     Alignment alignment);

/// One value from one run.
struct TableEntry {
  std::string row, column;
  std::optional<double> value;  ///< empty if the run lacks the value
  std::string outcome = {};     ///< status of an incomplete run: "diverged"
  bool marked = false;          ///< marks its cell with a star
  std::uint64_t seed = 0;       ///< pairs runs across rows
  std::string text = {};        ///< replaces `value` for a setting, which isn't averaged
};

/// A cell's value minus the baseline's.
struct PairedDifference {
  double mean = 0;
  std::int64_t seeds = 0;        ///< number of shared seeds; at least one
  std::optional<double> p = {};  ///< empty below two seeds, or if all differences are equal
  bool operator==(const PairedDifference&) const = default;
};

struct TableCell {
  std::int64_t runs = 0;                 ///< number of runs in the mean
  std::optional<double> mean = {};       ///< empty without runs
  std::optional<double> deviation = {};  ///< empty below two runs
  std::int64_t without = 0;              ///< complete runs that lack the value
  bool marked = false;                   ///< true if any entry is marked
  struct Ended {
    std::string outcome;
    std::int64_t runs = 0;
    bool operator==(const Ended&) const = default;
  };
  std::vector<Ended> ended = {};  ///< incomplete runs by status, in order of appearance
  std::optional<PairedDifference> difference = {};
  std::string text = {};  ///< the entries' distinct texts, such as "0.1 / 0.2"
  bool operator==(const TableCell&) const = default;
};

struct ResultTable {
  std::string corner;                ///< header of the label column
  std::vector<std::string> columns;  ///< labels
  struct Row {
    std::string label;
    std::vector<TableCell> cells;  ///< one per column
  };
  std::vector<Row> rows;
  std::string baseline = {};  ///< label of the row that the others are compared with
  std::string shown = {};     ///< metric name, if the columns don't show it
};

/// Returns a label's sort key: its numeric value with any unit applied, so that "200 Mbit/s" sorts
/// before "1 Gbit/s". Non-numeric labels have none and sort first.
std::optional<double> magnitude_of(const std::string& label);

ResultTable make_table(const std::string& corner, std::span<const TableEntry> entries);

/// Adds each row's difference from the baseline row. The table must have been made from `entries`
/// and contain that row.
void compare_rows(ResultTable& table, std::span<const TableEntry> entries,
                  const std::string& baseline);

/// Number format of a column. Fractions such as accuracies are shown as percentages.
struct NumberStyle {
  int digits = 4;        ///< significant digits
  bool percent = false;  ///< multiplied by 100, with two decimals
  bool bytes = false;    ///< as "1.217 GB"
  Better better = Better::kNeither;
};

NumberStyle style_of(const Quantity& quantity);

/// One style per column; the last also applies to any remaining columns. Must not be empty.
using Styles = std::span<const NumberStyle>;

/// Returns rows of formatted cells, header first: "64.60 ± 0.52 (2)" with the run count in
/// parentheses, or "-" without runs.
std::vector<std::vector<std::string>> to_cells(const ResultTable& table, Styles styles);
/// Formats the table as aligned text. Incomplete runs appear as "64.60 (1, 1 diverged)", and
/// baseline comparisons as "64.60 ± 0.52 (2), +1.20, p = 0.03".
std::string to_text(const ResultTable& table, Styles styles);
/// Formats the table as Markdown, with each column's best value in bold. If all cells have the same
/// run count, the caption states it once instead.
std::string to_markdown(const ResultTable& table, Styles styles);
/// Like to_markdown(), as a captioned booktabs `table`: `$\mathbf{64.60} \pm 0.52$`.
std::string to_latex(const ResultTable& table, Styles styles);
/// Writes one line per cell at full precision:
/// row,column,mean,standard_deviation,runs,missing,ended, plus difference,seeds,p with a baseline.
/// A cell's text takes the place of its mean.
std::string to_csv(const ResultTable& table);

// CSV export of a result's tables, whole or in chunks.
//
//   for (const CsvTable& table : csv_tables(read_result("ring.h5")))
//     write(table.name + ".csv", table.names + table.rows);           // steps.csv, nodes.csv, …
//
// The first line is the header. A column with several values per row expands into one column each,
// such as `distance[3]`. Numbers round-trip exactly, and missing values are left empty. Complexity:
// O(values).

struct CsvTable {
  std::string name;   ///< "steps"
  std::string names;  ///< the header line
  std::string rows;   ///< one line per row
};

/// Returns the result's nonempty tables.
std::vector<CsvTable> csv_tables(const results::ResultFile& file);

}  // namespace consim::analysis
