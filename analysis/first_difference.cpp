#include "analysis/first_difference.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sim/results/metric_columns.h"
#include "sim/results/schema.h"

namespace consim::analysis {
namespace {

using Differing = FirstDifference::Column;

bool equal(double a, double b) { return a == b || (std::isnan(a) && std::isnan(b)); }
bool equal(std::int64_t a, std::int64_t b) { return a == b; }
bool equal(const std::string& a, const std::string& b) { return a == b; }

// Formats with six digits. compare() falls back to full precision if that hides the difference.
template <class Value>
std::string short_text(const Value& value) {
  if constexpr (std::is_same_v<Value, double>) return fmt::format("{:.6g}", value);
  if constexpr (std::is_same_v<Value, std::int64_t>)
    if (value == results::kNotCounted) return "unknown";
  return fmt::format("{}", value);
}

template <class Value>
void compare(std::string_view name, const Value& a, const Value& b, std::vector<Differing>& found) {
  if (equal(a, b)) return;
  Differing differing{std::string(name), short_text(a), short_text(b)};
  if (differing.first == differing.second)
    differing = {std::string(name), fmt::format("{}", a), fmt::format("{}", b)};
  found.push_back(std::move(differing));
}

// For a vector column, reports only the first element that differs.
void compare(std::string_view name, const std::vector<double>& a, const std::vector<double>& b,
             std::vector<Differing>& found) {
  const auto [x, y] = std::ranges::mismatch(a, b, [](double p, double q) { return equal(p, q); });
  if (x == a.end() && y == b.end()) return;
  const auto text = [](auto at, auto end) { return at == end ? "none" : short_text(*at); };
  found.push_back({fmt::format("{}[{}]", name, x - a.begin()), text(x, a.end()), text(y, b.end())});
}

template <class Row>
void compare_columns(const Row& a, const Row& b, std::vector<Differing>& found) {
  for (const results::Column<Row>& column : results::kColumns<Row>)
    std::visit([&](auto member) { compare(column.name, a.*member, b.*member, found); },
               column.member);
  if constexpr (std::is_same_v<Row, results::StepRow>) {
    for (const auto& [name, value] : a.values) compare(name, value, b.value(name), found);
    for (const auto& [name, value] : b.values)
      if (std::ranges::count(a.values, name, &results::StepValue::name) == 0)
        compare(name, results::kNone, value, found);
  }
}

// Returns a function like compare_columns that matches metrics by name. A missing one is NaN.
auto metric_comparison(const results::ResultFile& first, const results::ResultFile& second) {
  std::vector<std::string> names = first.metrics;
  for (const std::string& name : second.metrics)
    if (!results::find_metric(first.metrics, name)) names.push_back(name);
  const auto columns_in = [&](const results::ResultFile& file) {
    auto columns = results::metric_columns(names, results::has_logged_metrics(first));
    for (results::MetricColumn& one : columns)
      one.index =
          results::find_metric(file.metrics, names[one.index]).value_or(file.metrics.size());
    return columns;
  };
  return
      [left = columns_in(first), right = columns_in(second)](
          const results::MetricRow& a, const results::MetricRow& b, std::vector<Differing>& found) {
        for (std::size_t k = 0; k < left.size(); ++k)
          compare(left[k].name, left[k].of(a), right[k].of(b), found);
      };
}

// Rows are matched on the first column: step, phase or node. Rows of one step are matched in order.
template <class Row, class Compare>
void compare_tables(const std::vector<Row>& a, const std::vector<Row>& b,
                    const Compare& compare_row, std::vector<FirstDifference>& all) {
  const results::Table<Row> table = results::table_of<Row>();
  const auto number = std::get<std::int64_t Row::*>(table.columns.front().member);
  FirstDifference found{std::string(table.group), 0, a.size(), b.size()};
  auto other = b.begin();
  for (const Row& row : a) {
    other = std::ranges::lower_bound(other, b.end(), row.*number, {}, number);
    if (other == b.end() || (*other).*number != row.*number) continue;
    compare_row(row, *other++, found.columns);
    if (!found.columns.empty()) {
      found.place = fmt::format("{} {}", table.columns.front().name, row.*number);
      break;
    }
    ++found.row;
  }
  if (found.row < std::max(a.size(), b.size())) all.push_back(std::move(found));
}

}  // namespace

std::vector<FirstDifference> first_differences(const results::ResultFile& first,
                                               const results::ResultFile& second) {
  std::vector<FirstDifference> all;
  results::for_each_table([&]<class Row>(std::vector<Row> results::ResultFile::* rows) {
    if constexpr (std::is_same_v<Row, results::MetricRow>)
      compare_tables(first.*rows, second.*rows, metric_comparison(first, second), all);
    else
      compare_tables(first.*rows, second.*rows, compare_columns<Row>, all);
  });
  return all;
}

}  // namespace consim::analysis
