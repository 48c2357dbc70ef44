#include "analysis/result_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/math/distributions/students_t.hpp>
#include <cmath>
#include <functional>
#include <iterator>
#include <limits>
#include <map>

#include "analysis/statistics.h"
#include "base/c_locale.h"
#include "base/joined.h"
#include "base/quantity.h"
#include "base/text_table.h"
#include "base/time.h"
#include "sim/results/schema.h"

namespace consim::analysis {

namespace {

/// One value per quantity, by step and repetition: a script may log several rows in a step.
using Rows = std::map<std::pair<std::int64_t, std::size_t>, std::vector<double>>;

// Returns the rows for the steps at which every quantity was recorded.
Rows rows_of(const results::ResultFile& file, const std::vector<Quantity>& quantities) {
  Rows rows;
  for (std::size_t k = 0; k < quantities.size(); ++k) {
    const Course course = course_of(file, quantities[k]);
    for (std::size_t i = 0, first = 0; i < course.steps.size(); ++i) {
      if (course.steps[i] != course.steps[first]) first = i;
      std::vector<double>& row = rows[{course.steps[i], i - first}];
      if (row.size() == k) row.push_back(course.values[i]);
    }
  }
  std::erase_if(rows, [&](const auto& row) { return row.second.size() < quantities.size(); });
  return rows;
}

// Returns what a result adds to a cumulative quantity of the results that continue it, or else 0.
double carried_over(const results::ResultFile& file, const Quantity& quantity) {
  const std::string column =
      quantity.column == kTimeWithAverage ? "simulated_time" : quantity.column;
  if (column != "step" && column != "epoch" && column != "round" && column != "simulated_time" &&
      column != "bytes_sent")
    return 0;
  const auto last = [&](const char* group) {
    return quantity_of(file, {.group = group, .column = column}).value_or(0);
  };
  return std::max(last("steps"), last("evaluations"));
}

/// The rows of a run in several parts, by their place in a part, or all as of part 0.
using RunRows = std::map<std::pair<std::size_t, Rows::key_type>, std::vector<double>>;

// Concatenates the rows. Where two parts have evaluated the same model, the earlier one counts.
RunRows rows_of_parts(const ResultFiles& parts, const std::vector<Quantity>& quantities,
                      Alignment alignment) {
  RunRows all;
  std::vector<double> offsets(quantities.size());
  std::int64_t steps = 0;
  bool has_last_step = false;
  for (std::size_t part = 0; part < parts.size(); ++part) {
    Rows rows = rows_of(*parts[part], quantities);
    if (has_last_step) rows.erase(Rows::key_type(0, 0));
    has_last_step = rows.contains({parts[part]->summary.totals.steps_done, 0});
    for (auto& [place, row] : rows) {
      std::ranges::transform(row, offsets, row.begin(), std::plus());
      if (alignment == Alignment::kByPart)
        all[{part, place}] = std::move(row);
      else
        all[{0, {steps + place.first, place.second}}] = std::move(row);
    }
    steps += parts[part]->summary.totals.steps_done;
    for (std::size_t k = 0; k < quantities.size(); ++k)
      offsets[k] += carried_over(*parts[part], quantities[k]);
  }
  return all;
}

constexpr const char* kHeldSeeds =
    "the runs of a curve have different lengths: after its end, a run counts with its last values, "
    "so the curve ends at the mean of their ends";
constexpr const char* kDroppedSeeds =
    "a curve continues without the runs that are incomplete or have no values, so its later points "
    "average fewer runs";
constexpr const char* kCutCurve =
    "a curve ends early, since only some of its runs have a finite value from there on";

/// The row of each run at one step; null if the run no longer counts.
using SeedRows = std::vector<const std::vector<double>*>;

std::vector<SeedRows> points_of(const std::vector<RunRows>& runs,
                                const std::vector<ResultFiles>& seeds,
                                std::set<std::string>& caveats) {
  std::set<RunRows::key_type> places;
  for (const RunRows& run : runs)
    for (const auto& row : run) places.insert(row.first);
  std::vector<SeedRows> points;
  for (const RunRows::key_type& place : places) {
    const auto skips = [&](const RunRows& run) {
      const auto next = run.lower_bound(place);
      return next != run.end() && next->first != place && next->first.first == place.first;
    };
    if (std::ranges::any_of(runs, skips)) continue;
    SeedRows& point = points.emplace_back();
    for (std::size_t i = 0; i < runs.size(); ++i) {
      const auto next = runs[i].upper_bound(place);
      const auto* last = next == runs[i].begin() ? nullptr : &*std::prev(next);
      const bool has_ended = last == nullptr || last->first != place;
      if (has_ended && next == runs[i].end() && !seeds[i].back()->summary.is_complete())
        last = nullptr;
      if (has_ended) caveats.insert(last == nullptr ? kDroppedSeeds : kHeldSeeds);
      point.push_back(last == nullptr ? nullptr : &last->second);
    }
  }
  return points;
}

// Returns the mean of a quantity over these points, for each run that counts in any of them.
// It ignores NaN.
std::vector<double> values_of(std::span<const SeedRows> points, std::size_t quantity) {
  std::map<std::size_t, std::vector<double>> runs;
  for (const SeedRows& point : points)
    for (std::size_t i = 0; i < point.size(); ++i)
      if (point[i] != nullptr) runs[i].push_back((*point[i])[quantity]);
  std::vector<double> values;
  for (auto& [run, own] : runs) {
    std::erase_if(own, [](double value) { return std::isnan(value); });
    values.push_back(mean_of(own));
  }
  return values;
}

void add(const std::vector<double>& values, SeedMeans::Column& column) {
  const bool all = std::ranges::none_of(values, [](double value) { return std::isnan(value); });
  const auto [mean, low, high] = spread_of(values);
  column.mean.push_back(all ? mean : results::kNone);
  column.low.push_back(all ? low : results::kNone);
  column.high.push_back(all ? high : results::kNone);
}

}  // namespace

SeedMeans seed_means(const std::vector<ResultFiles>& seeds, const std::vector<Quantity>& quantities,
                     Alignment alignment) {
  std::vector<RunRows> runs;
  for (const ResultFiles& seed : seeds) runs.push_back(rows_of_parts(seed, quantities, alignment));
  SeedMeans means{.columns = std::vector<SeedMeans::Column>(quantities.size())};
  const std::vector<SeedRows> points = points_of(runs, seeds, means.caveats);
  const std::size_t count = points.size();
  means.rows_a_point =
      std::max<std::size_t>(1, (count + SeedMeans::kMaxPoints - 1) / SeedMeans::kMaxPoints);
  const auto is_finite = [](double value) { return std::isfinite(value); };
  for (std::size_t k = 0; k < quantities.size(); ++k) {
    bool is_cut = false;
    for (std::size_t begin = 0; begin < count; begin += means.rows_a_point) {
      const std::vector<double> values = values_of(
          std::span(points).subspan(begin, std::min(means.rows_a_point, count - begin)), k);
      add(values, means.columns[k]);
      if (std::ranges::any_of(values, is_finite)) is_cut = !is_finite(means.columns[k].mean.back());
    }
    if (is_cut) means.caveats.insert(kCutCurve);
  }
  return means;
}

void CurveNotes::add(const std::string& label, const SeedMeans& means) {
  for (const std::string& caveat : means.caveats) labels_[caveat].insert(label);
}

std::vector<std::string> CurveNotes::texts() const {
  std::vector<std::string> notes;
  for (const auto& [caveat, labels] : labels_) {
    const std::string list = base::joined(labels, "; ");
    notes.push_back(list.empty() ? caveat : fmt::format("{} ({})", caveat, list));
  }
  return notes;
}

std::optional<double> magnitude_of(const std::string& label) {
  if (const auto number = base::parse_number<double>(label)) return number;
  if (const auto rate = base::parse_bandwidth(label)) return rate->bytes_per_second;
  if (const auto size = base::parse_bytes(label)) return static_cast<double>(size->count);
  if (const auto time = base::parse_duration(label)) return base::seconds(*time);
  return std::nullopt;
}

namespace {

// Returns the distinct labels: non-numeric ones in order of appearance, then numeric ones by value.
std::vector<std::string> labels(std::span<const TableEntry> entries, std::string TableEntry::* of) {
  std::vector<std::string> found;
  for (const TableEntry& entry : entries)
    if (!std::ranges::contains(found, entry.*of)) found.push_back(entry.*of);
  std::ranges::stable_sort(found, {}, magnitude_of);
  return found;
}

// Returns the sample standard deviation, or 0 if it is within the mean's rounding error
// (result_table.h).
double deviation_from(double mean, const std::vector<double>& values) {
  if (!std::isfinite(mean)) return std::numeric_limits<double>::quiet_NaN();
  double sizes = 0;
  for (const double value : values) sizes += std::abs(value);
  const double deviation = deviation_of(values);
  return deviation <= std::numeric_limits<double>::epsilon() * sizes ? 0 : deviation;
}

TableCell cell_of(std::span<const TableEntry> entries, const std::string& row,
                  const std::string& column) {
  TableCell cell;
  std::vector<double> values;
  std::vector<std::string> texts;
  for (const TableEntry& entry : entries) {
    if (entry.row != row || entry.column != column) continue;
    cell.marked |= entry.marked;
    if (!entry.text.empty() && std::ranges::count(texts, entry.text) == 0)
      texts.push_back(entry.text);
    if (!entry.outcome.empty()) {
      auto found = std::ranges::find(cell.ended, entry.outcome, &TableCell::Ended::outcome);
      if (found == cell.ended.end()) found = cell.ended.insert(found, {entry.outcome, 0});
      ++found->runs;
    } else if (entry.value) {
      values.push_back(*entry.value);
    } else {
      ++(entry.text.empty() ? cell.without : cell.runs);
    }
  }
  cell.runs += std::ssize(values);
  cell.text = base::joined(texts, " / ");
  if (values.empty()) return cell;
  cell.mean = mean_of(values);
  if (values.size() >= 2) cell.deviation = deviation_from(*cell.mean, values);
  return cell;
}

/// The values of a cell, grouped by seed.
using BySeed = std::map<std::uint64_t, std::vector<double>>;

BySeed by_seed(std::span<const TableEntry> entries, const std::string& row,
               const std::string& column) {
  BySeed all;
  for (const TableEntry& entry : entries)
    if (entry.row == row && entry.column == column && entry.outcome.empty() && entry.value)
      all[entry.seed].push_back(*entry.value);
  return all;
}

// Runs that share a seed, such as those on several topologies, are averaged. A seed is skipped if
// the baseline has a different number of runs for it, which means that some failed.
std::optional<PairedDifference> paired_difference(const BySeed& runs, const BySeed& baseline) {
  std::vector<double> differences;
  for (const auto& [seed, values] : runs)
    if (const auto other = baseline.find(seed);
        other != baseline.end() && other->second.size() == values.size())
      differences.push_back(mean_of(values) - mean_of(other->second));
  if (differences.empty()) return std::nullopt;
  PairedDifference found{mean_of(differences), std::ssize(differences)};
  if (found.seeds < 2 || !std::isfinite(found.mean)) return found;
  const double deviation = deviation_from(found.mean, differences);
  if (deviation == 0) return found;  // the t statistic is undefined
  const auto seeds = static_cast<double>(found.seeds);
  const boost::math::students_t distribution(seeds - 1);
  const double t = std::abs(found.mean) / (deviation / std::sqrt(seeds));
  found.p = 2 * boost::math::cdf(boost::math::complement(distribution, t));
  return found;
}

}  // namespace

void compare_rows(ResultTable& table, std::span<const TableEntry> entries,
                  const std::string& baseline) {
  table.baseline = baseline;
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    const std::string& column = table.columns[i];
    const BySeed others = by_seed(entries, baseline, column);
    for (ResultTable::Row& row : table.rows)
      if (row.label != baseline)
        row.cells[i].difference = paired_difference(by_seed(entries, row.label, column), others);
  }
}

ResultTable make_table(const std::string& corner, std::span<const TableEntry> entries) {
  ResultTable table{corner, labels(entries, &TableEntry::column), {}};
  for (const std::string& row : labels(entries, &TableEntry::row)) {
    table.rows.push_back({row, {}});
    for (const std::string& column : table.columns)
      table.rows.back().cells.push_back(cell_of(entries, row, column));
  }
  return table;
}

namespace {

void add_value(double value, std::string& line) {
  if (std::isnan(value)) return;
  fmt::memory_buffer digits;
  fmt::format_to(fmt::appender(digits), "{}", value);
  line.append(digits.data(), digits.size());
}
void add_value(std::int64_t value, std::string& line) { line += fmt::format_int(value).c_str(); }
void add_value(const std::string& value, std::string& line) { line += base::csv_field(value); }
void add_value(const std::vector<double>& values, std::string& line) {
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (i > 0) line += ',';
    add_value(values[i], line);
  }
}

// Returns whether an optional integer column has no value in this row.
template <class Row>
bool is_absent(const results::Column<Row>& column, const Row& row) {
  const auto* whole = std::get_if<std::int64_t Row::*>(&column.member);
  return whole != nullptr && column.presence != results::Presence::kAlways &&
         row.**whole == results::kNotCounted;
}

// Returns the column's CSV header: one name per element for a vector column.
template <class Row>
std::string names_of(const results::Column<Row>& column, const Row& row,
                     const results::ResultFile& file) {
  const auto* wide = std::get_if<std::vector<double> Row::*>(&column.member);
  if (wide == nullptr) return std::string(column.name);
  std::string names;
  for (std::size_t i = 0; i < (row.**wide).size(); ++i) {
    std::string part = fmt::format("{}", i);
    if (std::is_same_v<Row, results::LayerRow> && i < file.layers.size())
      part = file.layers[i].name;
    if ((std::is_same_v<Row, results::MetricRow> || std::is_same_v<Row, results::ClientRow>) &&
        i < file.metrics.size())
      part = file.metrics[i];
    names += (i > 0 ? "," : "") + base::csv_field(fmt::format("{}[{}]", column.name, part));
  }
  return names;
}

// Appends a table as CSV, omitting vector columns that have no elements.
template <class Row>
void add_table(const std::vector<Row>& rows, const results::ResultFile& file,
               std::vector<CsvTable>& tables) {
  if (rows.empty()) return;
  const results::Table<Row> table = results::table_of<Row>();
  std::vector<results::Column<Row>> columns;
  CsvTable& csv = tables.emplace_back(CsvTable{std::string(table.group), {}, {}});
  for (const results::Column<Row>& column : table.columns) {
    const std::string names = names_of(column, rows.front(), file);
    if (names.empty()) continue;
    csv.names += (columns.empty() ? "" : ",") + names;
    columns.push_back(column);
  }
  constexpr bool kHasValues = requires(Row row) { row.values; };
  if constexpr (kHasValues)
    for (const std::string& name : file.names_of_values(rows.front()))
      csv.names += ',' + base::csv_field(name);
  csv.names += '\n';
  for (const Row& row : rows) {
    for (std::size_t i = 0; i < columns.size(); ++i) {
      if (i > 0) csv.rows += ',';
      if (!is_absent(columns[i], row))
        std::visit([&](auto member) { add_value(row.*member, csv.rows); }, columns[i].member);
    }
    if constexpr (kHasValues)
      for (const std::string& name : file.names_of_values(row))
        add_value(row.value(name), csv.rows += ',');
    csv.rows += '\n';
  }
}

}  // namespace

std::vector<CsvTable> csv_tables(const results::ResultFile& file) {
  std::vector<CsvTable> tables;
  results::for_each_table([&](auto rows) { add_table(file.*rows, file, tables); });
  add_table(file.events, file, tables);
  add_table(file.timing.links, file, tables);
  add_table(file.timing.critical_path, file, tables);
  add_table(file.timing.timeline, file, tables);
  return tables;
}

}  // namespace consim::analysis
