#include "run/answers/criterion.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <utility>
#include <vector>

#include "analysis/aligned_text.h"
#include "analysis/run_chart.h"
#include "base/errors.h"
#include "base/joined.h"

namespace consim::run {
namespace {

Tolerance parse_tolerance(const CriterionOptions& options) {
  const std::string& text = options.tolerance;
  double value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  const std::string_view unit(end, text.data() + text.size());
  const bool is_percentage = unit == "%" || unit == " %";
  if (error != std::errc() || !(unit.empty() || is_percentage) || !std::isfinite(value) ||
      value <= 0)
    options.reject("tolerance", fmt::format("found \"{}\"", text),
                   "expected a positive number with a decimal point, such as 0.01, or a "
                   "percentage, such as 0.5%");
  return {is_percentage ? value / 100 : value, is_percentage};
}

analysis::Quantity metric_of(const CriterionOptions& options, const results::ResultFile* file) {
  if (file == nullptr)
    return analysis::parse_quantity(options.metric.empty() ? "train_loss" : options.metric);
  std::vector<std::string> names = {options.metric};
  if (options.metric.empty()) names = {analysis::kScores.begin(), analysis::kScores.end()};
  for (const std::string& name : names)
    if (auto metric = analysis::parse_quantity(name, {file}); quantity_of(*file, metric))
      return metric;
  options.reject("metric",
                 fmt::format("the baseline has no value of {}", base::joined(names, " or ")),
                 "repeat the call with another metric, which reuses the runs");
}

}  // namespace

void CriterionOptions::reject(const char* name, std::string what, std::string allowed) const {
  throw base::InputError(
      {.key = prefix + name, .what = std::move(what), .allowed = std::move(allowed)});
}

Tolerance check_criterion(const CriterionOptions& options, const scenarios::Scenario& scenario) {
  constexpr double kImplausible = 0.2;  // as a tolerance of accuracy, it was meant as points
  const Tolerance tolerance = parse_tolerance(options);
  const bool has_samples = std::holds_alternative<scenarios::NetworkWorkload>(scenario.workload);
  const std::string usual = has_samples ? "test_accuracy" : "train_loss";
  const std::string& name = options.metric.empty() ? usual : options.metric;
  const analysis::Quantity metric = analysis::parse_quantity(name);
  if (!has_samples &&
      (is_fraction(metric) || measure_of(metric).samples != results::Samples::kOther))
    options.reject("metric", "a quadratic objective has no " + name, "use train_loss instead");
  if (!options.goal.empty() && options.goal != "highest" && options.goal != "lowest")
    options.reject("goal", fmt::format("found \"{}\"", options.goal),
                   "expected \"highest\" or \"lowest\"");
  if (options.goal.empty() && better(metric) == analysis::Better::kNeither)
    options.reject(
        "goal", fmt::format("is needed, since consim can't tell whether more {} is better", name),
        "expected \"highest\" or \"lowest\"");
  if (is_fraction(metric) && !tolerance.is_percentage && tolerance.value >= kImplausible)
    options.reject(
        "tolerance",
        fmt::format("{} would be {:g} points of {}", tolerance.value, 100 * tolerance.value, name),
        fmt::format("write {}% if you mean points, or name another metric", tolerance.value));
  return tolerance;
}

void Criterion::set_tolerance(const Tolerance& given, double baseline) {
  const bool is_relative = given.is_percentage && !is_fraction(metric);
  tolerance = given.value * (is_relative ? std::abs(baseline) : 1);
}

Criterion criterion_of(const CriterionOptions& options, const results::ResultFile* example) {
  const analysis::Quantity metric = metric_of(options, example);
  return {metric, options.goal.empty() ? better(metric) == analysis::Better::kMore
                                       : options.goal == "highest"};
}

std::string metric_title(const Criterion& criterion) {
  std::string title = analysis::title_of(criterion.metric);
  if (criterion.samples == "validation" && label_of(criterion.metric).starts_with("test"))
    if (const std::size_t word = title.find("test"); word != std::string::npos)
      title.replace(word, 4, "validation");  // also in "top-5 test accuracy"
  return title;
}

std::string metric_name(const Criterion& criterion) {
  std::string name = label_of(criterion.metric);
  if (const std::size_t unit = name.find(" [%]"); unit != std::string::npos) name.erase(unit, 4);
  if (criterion.samples == "validation" && name.starts_with("test"))
    name.replace(0, 4, "validation");
  return name;
}

std::string metric_label(const Criterion& criterion) {
  return metric_name(criterion) + (is_fraction(criterion.metric) ? " [%]" : "");
}

std::string cell_text(double value, int digits) {
  if (!std::isfinite(value)) return "-";
  return std::abs(value) >= 1000 && std::abs(value) < 1e9 ? fmt::format("{:.0f}", value)
                                                          : fmt::format("{:.{}g}", value, digits);
}

std::string value_text(const Criterion& criterion, double value) {
  if (!is_fraction(criterion.metric) || !std::isfinite(value)) return cell_text(value, 4);
  return fmt::format("{:.2f}", 100 * value);
}

std::string difference_text(const Criterion& criterion, double difference, double margin) {
  if (!std::isfinite(difference)) return "-";
  const auto text = [&](double value) {
    return is_fraction(criterion.metric) ? value_text(criterion, value) : cell_text(value, 3);
  };
  return (difference < 0 ? "-" : "+") + text(std::abs(difference)) +
         (std::isfinite(margin) ? " ± " + text(margin) : "");
}

std::string tolerance_text(const Criterion& criterion) {
  if (!is_fraction(criterion.metric)) return fmt::format("{:.3g}", criterion.tolerance);
  return analysis::count_text(fmt::format("{:.3g}", 100 * criterion.tolerance), "point");
}

}  // namespace consim::run
