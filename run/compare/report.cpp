#include "run/compare/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <nlohmann/json.hpp>
#include <utility>

#include "analysis/latex_text.h"
#include "analysis/statistics.h"
#include "base/c_locale.h"
#include "base/joined.h"
#include "base/quantity.h"

namespace consim::run {
namespace {

using Object = nlohmann::ordered_json;

constexpr std::array kStatusNames = {"winner",
                                     "tie",
                                     "behind",
                                     "not shown",
                                     "misses the target",
                                     "ruled out",
                                     "diverges",
                                     "exceeds the budget"};
constexpr int kMaxDecimals = 7;

const char* status_name(const MethodAnswer& row) {
  return kStatusNames.at(static_cast<std::size_t>(row.status));
}

/// Formats the numbers of one column.
struct Decimals {
  int count = 0;

  /// Gives the smallest positive value this many significant digits.
  static Decimals of(const std::vector<double>& values, int digits) {
    Decimals found;
    for (const double value : values)
      if (value > 0 && std::isfinite(value))
        found.count =
            std::max(found.count, digits - 1 - static_cast<int>(std::floor(std::log10(value))));
    return found;
  }
  std::string operator()(double value) const {
    if (!std::isfinite(value)) return "-";
    return count > kMaxDecimals || std::abs(value) >= 1e9 ? fmt::format("{:.2e}", value)
                                                          : fmt::format("{:.{}f}", value, count);
  }
};

std::vector<double> numbers_of(const ComparisonAnswer& answer, const auto& number) {
  std::vector<double> values;
  for (const MethodAnswer& row : answer.methods) values.push_back(number(row));
  return values;
}

// Returns the fewest decimals that show four digits of every rate.
Decimals of_rates(const std::vector<double>& rates) {
  Decimals found = Decimals::of(rates, 4);
  while (found.count > 0 && std::ranges::all_of(rates, [&](double rate) {
           return std::isnan(rate) || fmt::format("{:.{}f}", rate, found.count).ends_with('0');
         }))
    --found.count;
  return found;
}

// Returns the unit of the smallest positive value, and its bytes.
std::pair<const char*, double> unit_of_bytes(const std::vector<double>& values) {
  constexpr std::array kUnits = {"B", "kB", "MB", "GB", "TB"};
  double least = INFINITY;
  for (const double value : values) least = value > 0 ? std::min(least, value) : least;
  const double power =
      std::isinf(least) ? 0 : std::clamp(std::floor(std::log10(least) / 3), 0.0, 4.0);
  return {kUnits.at(static_cast<std::size_t>(power)), std::pow(1e3, power)};
}

double rate_of(const MethodAnswer& row) { return row.measured ? row.setting.rate : results::kNone; }
bool has_steps(const MethodAnswer& row) {
  return row.measured || row.status == MethodStatus::kRuledOut;
}

std::string steps_text(const MethodAnswer& row) {
  if (!has_steps(row)) return "-";
  return row.steps() == row.setting.steps()
             ? std::to_string(row.steps())
             : fmt::format("{} of {}", row.steps(), row.setting.steps());
}

std::string latex_cell(const std::string& cell) {
  if (cell == "-") return "--";
  return cell.starts_with('-') ? "$-$" + analysis::latex_escaped(cell.substr(1))
                               : analysis::latex_escaped(cell);
}

// "test accuracy [%]" becomes "Test" above "accuracy (%)".
std::string latex_heading(std::string text) {
  if (text[0] >= 'a' && text[0] <= 'z') text[0] = static_cast<char>(text[0] - 'a' + 'A');
  if (text.ends_with(']')) text.replace(text.rfind('['), 1, "(").back() = ')';
  const std::size_t space = text.find(' ');
  if (space == std::string::npos) return latex_cell(text);
  return fmt::format("\\shortstack[r]{{{}\\\\{}}}", latex_cell(text.substr(0, space)),
                     latex_cell(text.substr(space + 1)));
}

// Returns what a row's second line says: its outcome if it has no confirmed run, and its settings.
std::string details_of(const MethodAnswer& row) {
  std::string text = row.status == MethodStatus::kNotShown ? "not shown to reach the target"
                     : row.status == MethodStatus::kRuledOut
                         ? "not trained, since this shortest run is too slow"
                     : row.is_confirmed() ? ""
                                          : status_name(row);
  if (!row.measured) return text;
  text += fmt::format("{}learning rate {:g}", text.empty() ? "" : "; ", row.setting.rate);
  return row.method().tuned.empty() ? text : text + ", " + tuned_text(row.setting);
}

Object tuned_json(const MethodAnswer& row) {
  const base::CLocale locale;
  Object values = Object::object();
  for (std::size_t h = 0; row.measured && h < row.method().tuned.size(); ++h) {
    const Hyperparameter& one = row.method().tuned[h];
    const std::string& text = one.candidates[row.method().candidate(row.setting.index, h)];
    values[one.name] = Object::accept(text) ? Object::parse(text) : Object(text);
  }
  return values;
}

// NaN becomes null when it is written.
Object method_json(const ComparisonFindings& found, const MethodAnswer& row) {
  return {{"name", row.method().name},
          {"result", status_name(row)},
          {"learning_rate", rate_of(row)},
          {"rate_at_edge", is_rate_at_edge(found.design, row)},
          {"tuned", tuned_json(row)},
          {"steps", has_steps(row) ? Object(row.steps()) : Object()},
          {"schedule_steps", has_steps(row) ? Object(row.setting.steps()) : Object()},
          {"value", row.value},
          {"values", row.measured ? row.measured->at(row.stop) : std::vector<double>()},
          {"difference", row.difference},
          {"low", row.difference - row.margin},
          {"high", row.difference + row.margin},
          {"seconds", row.is_confirmed() ? row.cost.seconds : results::kNone},
          {"run_seconds", row.cost.seconds},
          {"speedup", found.speedup(row)},
          {"bytes_sent", row.cost.bytes},
          {"attempts", row.attempts}};
}

}  // namespace

bool is_rate_at_edge(const ComparisonDesign& design, const MethodAnswer& row) {
  const std::vector<double> rates = design.rates_of(row.method());
  return rates.size() > 1 && (rate_of(row) == rates.front() || rate_of(row) == rates.back());
}

std::vector<Lines> table_of(const ComparisonFindings& found) {
  const ComparisonAnswer& answer = found.answer;
  const double factor = shown_factor(answer.metric);
  const auto [unit, bytes] =
      unit_of_bytes(numbers_of(answer, [](auto& row) { return row.cost.bytes; }));
  const Decimals rates = of_rates(numbers_of(answer, rate_of)),
                 values = is_fraction(answer.metric)
                              ? Decimals{2}
                              : Decimals::of({answer.tolerance, answer.reference.value / 10}, 2),
                 seconds = Decimals::of(
                     numbers_of(answer, [](auto& row) { return row.cost.seconds; }), 3),
                 traffic = Decimals::of(
                     numbers_of(answer, [&](auto& row) { return row.cost.bytes / bytes; }), 2);
  std::vector<Lines> rows = {{"method", "learning rate", "steps", "seeds", metric_label(answer),
                              "difference", "time [s]", "speedup",
                              fmt::format("traffic [{}]", unit), "result"}};
  for (const MethodAnswer& row : answer.methods) {
    const bool has_difference = row.measured && (row.difference != 0 || row.margin != 0);
    rows.push_back({row.method().name, rates(rate_of(row)), steps_text(row),
                    row.measured ? std::to_string(row.measured->values.size()) : "-",
                    values(factor * row.value),
                    has_difference ? fmt::format("{}{} ± {}", row.difference < 0 ? '-' : '+',
                                                 values(factor * std::abs(row.difference)),
                                                 values(factor * row.margin))
                                   : "-",
                    seconds(row.cost.seconds), Decimals{2}(found.speedup(row)),
                    traffic(row.cost.bytes / bytes), status_name(row)});
  }
  if (found.design.has_budget())
    for (Lines& cells : rows) cells.erase(cells.begin() + 7);
  return rows;
}

// The names in first place are bold. A second line replaces the columns of the rate and the result.
std::string latex_of(const ComparisonFindings& found) {
  std::vector<Lines> rows = table_of(found);
  const std::size_t count = rows.front().size() - 2;
  std::string text =
      "\\begingroup\\footnotesize\\setlength{\\tabcolsep}{2pt}%\n\\begin{tabular}{@{}l" +
      std::string(count - 1, 'r') + "@{}}\n\\toprule\n";
  for (std::size_t i = 0; i < rows.size(); ++i) {
    Lines& cells = rows[i];
    cells.pop_back();
    cells.erase(cells.begin() + 1);
    if (i > 0) cells.front() = found.answer.methods[i - 1].method().title;
    for (std::string& cell : cells) cell = i == 0 ? latex_heading(cell) : latex_cell(cell);
    if (i > 0 && is_first(found.answer.methods[i - 1]))
      cells.front() = fmt::format("\\textbf{{{}}}", cells.front());
    text += base::joined(cells, " & ") + " \\\\\n";
    text += i == 0 ? "\\midrule\n"
                   : fmt::format(
                         "\\multicolumn{{{}}}{{@{{\\quad}}p{{0.9\\linewidth}}@{{}}}}{{"
                         "\\scriptsize\\raggedright {}}} \\\\\n",
                         count, analysis::latex_escaped(details_of(found.answer.methods[i - 1])));
  }
  return text + "\\bottomrule\n\\end{tabular}%\n\\endgroup\n";
}

analysis::Chart figure_of(const ComparisonFindings& found) {
  const ComparisonAnswer& answer = found.answer;
  const double factor = shown_factor(answer.metric), middle = answer.reference.value;
  analysis::Chart chart{
      .x = {"simulated time [s]"}, .y = {{metric_title(answer)}}, .columns = {""}};
  chart.curves.emplace_back();
  for (const MethodAnswer& row : answer.methods) {
    if (!row.measured) continue;
    analysis::Curve& curve = chart.curves[0].emplace_back(
        analysis::Curve{chart.labels.emplace_back(row.method().title)});
    for (std::size_t i = 0; i <= row.stop; ++i) {
      const analysis::Spread spread = analysis::spread_of(row.measured->at(i));
      if (!std::isfinite(spread.mean)) continue;
      curve.x.push_back(row.measured->costs[i].seconds);
      curve.y.push_back(factor * spread.mean);
      curve.low.push_back(factor * spread.low);
      curve.high.push_back(factor * spread.high);
    }
  }
  if (found.design.has_budget()) return chart;
  chart.guides = {{.band = {{factor * (middle - answer.tolerance), factor * middle,
                             factor * (middle + answer.tolerance)}}}};
  chart.band_label = "baseline ± tolerance";
  return chart;
}

std::string json_of(const ComparisonFindings& found) {
  const ComparisonAnswer& answer = found.answer;
  const MethodAnswer& best = found.best();
  std::size_t most_seeds = 0;
  for (const MethodAnswer& row : answer.methods)
    most_seeds = std::max(most_seeds, row.measured ? row.measured->values.size() : 0);
  Object methods = Object::array();
  for (const MethodAnswer& row : answer.methods) methods.push_back(method_json(found, row));
  const Object all = {
      {"summary", summary_of(found)},
      {"caveats", caveats_of(found)},
      {"metric", metric_name(answer)},
      {"goal", answer.is_highest_best ? "highest" : "lowest"},
      {"tolerance", answer.tolerance},
      {"baseline", answer.reference.method().name},
      {"reference", answer.reference.value},
      {"winner", best.status == MethodStatus::kWinner ? Object(best.method().name) : Object()},
      {"recommended", best.method().name},
      {"seconds", best.measured->first_seconds[best.stop]},
      {"all_reduce", found.trials.collective()},
      {"seeds", found.design.search_seeds()},
      {"fresh_seeds",
       seeds_from(found.design.fresh_seeds().front(), static_cast<std::int64_t>(most_seeds))},
      {"trainings", found.trials.effort().first},
      {"full_runs", found.trials.effort().second},
      {"methods", methods},
      {"table", table_of(found)}};
  return all.dump(2, ' ', true, Object::error_handler_t::replace) + "\n";
}

}  // namespace consim::run
