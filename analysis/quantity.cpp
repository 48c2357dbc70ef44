#include "analysis/quantity.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <map>
#include <numeric>
#include <utility>

#include "analysis/topology_facts.h"
#include "base/c_locale.h"
#include "base/errors.h"
#include "base/joined.h"
#include "sim/results/metric_columns.h"
#include "sim/results/schema.h"

namespace consim::analysis {

namespace {

using results::ResultFile;

constexpr std::string_view kTotals[] = {"steps_done", "simulated_seconds", "host_seconds",
                                        "seed",       kSpectralGap,        kMixingTime};

struct NamedReduction {
  std::string_view name;
  Reduction how;
};
constexpr NamedReduction kReductions[] = {{"last", Reduction::kLast}, {"first", Reduction::kFirst},
                                          {"min", Reduction::kMin},   {"max", Reduction::kMax},
                                          {"mean", Reduction::kMean}, {"sum", Reduction::kSum}};

// Reductions across the values of a row. These are unordered, so first and last don't apply.
constexpr std::string_view kAcross[] = {"min", "max", "mean", "sum"};

constexpr const char* kAllowed =
    "expected a column of /steps, /evaluations, /phases or /nodes, or of /layers or "
    "/node_evaluations with [WHICH], or steps_done, simulated_seconds, host_seconds, seed, "
    "spectral_gap, mixing_time, or a property such as topology.diameter";

// Calls visit(table, rows) for each table that quantities can refer to.
template <class Visit>
void for_each_table(const ResultFile& file, const Visit& visit) {
  results::for_each_table([&]<class Row>(std::vector<Row> ResultFile::* rows) {
    visit(results::table_of<Row>(), file.*rows);
  });
}

template <class Row>
bool is_number(const results::Column<Row>& column) {
  return !std::holds_alternative<std::string Row::*>(column.member);
}

// Returns whether the column has several values per row.
template <class Row>
bool is_wide(const results::Column<Row>& column) {
  return std::holds_alternative<std::vector<double> Row::*>(column.member);
}

// Suggests a valid name, recognizing common aliases from other tools.
std::string nearest_quantity(std::string_view name) {
  constexpr std::pair<std::string_view, const char*> kOtherNames[] = {
      {"accuracy", "test_accuracy"},    {"val_accuracy", "test_accuracy"},
      {"acc", "test_accuracy"},         {"loss", "train_loss"},
      {"time", "simulated_time"},       {"traffic", "bytes_sent"},
      {"lr", "learning_rate"},          {"bleu", "test_bleu"},
      {"perplexity", "test_perplexity"}};
  for (const auto& [other, own] : kOtherNames)
    if (name == other) return own;
  return base::nearest(name, quantity_names());
}

bool is_total(std::string_view name) {
  return std::ranges::find(kTotals, name) != std::end(kTotals);
}

bool is_users_value(std::string_view name) {
  return name == kStepValue || name == kEvaluationValue;
}

// The group of a resolved column, and whether it has several values per row.
struct Found {
  std::string group;
  bool wide = false;
};

// Finds a column by name, preferring one whose shape matches `wide`. An empty group matches any
// but /clients, whose last row would pass for a summary.
std::optional<Found> find_column(std::string_view group, std::string_view name, bool wide) {
  std::optional<Found> found;
  if (name == kTimeWithAverage && (group.empty() || group == "evaluations"))
    found = {"evaluations"};
  if (name == kStepValue && (group.empty() || group == "steps")) found = {"steps", true};
  if (name == kEvaluationValue && (group.empty() || group == "evaluations"))
    found = {"evaluations", true};
  for_each_table(ResultFile{}, [&](const auto& table, const auto&) {
    if (group.empty() ? table.group == "clients" : table.group != group) return;
    for (const auto& column : table.columns) {
      if (column.name != name || !is_number(column)) continue;
      if (!found || (found->wide != wide && is_wide(column) == wide))
        found = Found{std::string(table.group), is_wide(column)};
    }
  });
  return found;
}

// Parses `after`, the suffix of `name` that should start with a colon.
void parse_reduction(std::string_view name, std::string_view after, Quantity& quantity) {
  const std::string_view text = after.starts_with(':') ? after.substr(1) : std::string_view();
  const auto* known = std::ranges::find(kReductions, text, &NamedReduction::name);
  if (known != std::end(kReductions)) {
    quantity.how = known->how;
    return;
  }
  quantity.how = Reduction::kRow;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), quantity.row);
  if (error == std::errc() && end == text.data() + text.size()) return;
  throw base::InputError(
      {.key = std::string(name.substr(0, 60)),
       .what = fmt::format("\"{}\" is not a valid reduction", after.substr(0, 60)),
       .allowed = "expected :last, :first, :min, :max, :mean, :sum, or :N, a row index from 0"});
}

// Returns NaN if there are no values other than NaN.
double reduced(std::vector<double> values, Reduction how) {
  std::erase_if(values, [](double value) { return std::isnan(value); });
  if (values.empty()) return results::kNone;
  const double sum = std::accumulate(values.begin(), values.end(), 0.0);
  switch (how) {
    case Reduction::kFirst:
      return values.front();
    case Reduction::kMin:
      return std::ranges::min(values);
    case Reduction::kMax:
      return std::ranges::max(values);
    case Reduction::kMean:
      return sum / static_cast<double>(values.size());
    case Reduction::kSum:
      return sum;
    default:
      return values.back();
  }
}

std::optional<double> value_of_rows(std::vector<double> values, const Quantity& quantity) {
  double value = results::kNone;
  if (quantity.how != Reduction::kRow)
    value = reduced(std::move(values), quantity.how);
  else if (quantity.row < values.size())
    value = values[quantity.row];
  return std::isnan(value) ? std::nullopt : std::optional(value);
}

double topology_value(const ResultFile& file, std::string_view name) {
  if (name.starts_with(kTopologyPrefix)) return fact_number(file, name);
  const auto all_phases = [&](const auto& holds) {
    return !file.phases.empty() && std::ranges::all_of(file.phases, holds);
  };
  if (all_phases([](const auto& phase) { return phase.algorithm == "allreduce"; })) return 1;
  if (all_phases([](const auto& phase) { return phase.mean_rounds == 0; })) return results::kNone;
  if (name != kSpectralGap) return fact_number(file, "topology.rounds_to_agreement_0.1");
  const double gap = fact_number(file, "topology.spectral_gap");
  return std::isnan(gap) ? 1 - fact_number(file, "topology.contraction_per_round") : gap;
}

double total(const ResultFile& file, std::string_view name) {
  const results::Totals& totals = file.summary.totals;
  if (name == "steps_done") return static_cast<double>(totals.steps_done);
  if (name == "simulated_seconds") return totals.simulated_seconds;
  if (name == "host_seconds") return totals.host_seconds;
  return static_cast<double>(file.summary.attributes.seed);
}

// Returns the index in a row that `which` selects by name or number, if any.
std::optional<std::size_t> place_of(const std::string& which,
                                    const std::vector<std::string>& parts) {
  const auto named = std::ranges::find(parts, which);
  if (named != parts.end()) return static_cast<std::size_t>(named - parts.begin());
  const auto place = base::parse_number<std::size_t>(which);
  return place && *place < parts.size() ? place : std::nullopt;
}

std::optional<std::size_t> place_in(const ResultFile& file, const Quantity& quantity) {
  if (quantity.group == "metrics")
    if (const auto place = results::find_metric(file.metrics, quantity.which)) return place;
  return place_of(quantity.which, parts_of_rows(file, quantity));
}

double part_of_row(const std::vector<double>& row, const Quantity& quantity,
                   std::optional<std::size_t> place) {
  if (place) return *place < row.size() ? row[*place] : results::kNone;
  if (quantity.group == "metrics") return results::kNone;  // "mean" may be another run's metric
  const std::string& which = quantity.which;
  const auto* how = std::ranges::find(kReductions, which, &NamedReduction::name);
  const bool known =
      how != std::end(kReductions) && std::ranges::find(kAcross, which) != std::end(kAcross);
  return known ? reduced(row, how->how) : results::kNone;
}

template <class Row>
double number_in(const results::Column<Row>& column, const Row& row, const Quantity& quantity,
                 std::optional<std::size_t> place) {
  if (const auto* real = std::get_if<double Row::*>(&column.member)) return row.**real;
  if (const auto* wide = std::get_if<std::vector<double> Row::*>(&column.member))
    return part_of_row(row.**wide, quantity, place);
  const std::int64_t whole = row.*std::get<std::int64_t Row::*>(column.member);
  return whole == results::kNotCounted ? results::kNone : static_cast<double>(whole);
}

// The nodes agree if none is farther from their mean than a few roundings of float32.
Course times_with_average(const ResultFile& file) {
  constexpr double kRounding = 1e-6;
  const double average = file.cluster.average_ns < 0
                             ? results::kNone
                             : static_cast<double>(file.cluster.average_ns) / 1e9;
  Course course = course_of(file, {.group = "evaluations", .column = "simulated_time"});
  for (std::size_t i = 0; i < course.values.size(); ++i) {
    const auto next =
        std::ranges::lower_bound(file.steps, course.steps[i], {}, &results::StepRow::step);
    const bool agree = next != file.steps.end() && i < file.node_evaluations.size() &&
                       reduced(file.node_evaluations[i].distance, Reduction::kMax) <=
                           kRounding * next->parameter_norm;
    course.values[i] += agree ? 0 * average : average;
  }
  return course;
}

// Returns the first step at which the goal is reached, or -1.
std::int64_t step_of_goal(const ResultFile& file, const Goal& goal) {
  const Course course =
      course_of(file, {.group = goal.group, .column = goal.column, .which = goal.which});
  for (std::size_t i = 0; i < course.steps.size(); ++i)
    if (goal.rises ? course.values[i] >= goal.value : course.values[i] <= goal.value)
      return course.steps[i];
  return -1;
}

// Returns the last recorded or evaluated step within the budget.
std::int64_t last_step_within(const ResultFile& file, const Budget& budget) {
  if (const auto* goal = std::get_if<Goal>(&budget)) return step_of_goal(file, *goal);
  std::int64_t last = 0;
  const auto look_at = [&](const auto& row) {
    const auto* time = std::get_if<base::Duration>(&budget);
    const bool is_within = time ? row.simulated_time <= base::seconds(*time)
                                : row.bytes_sent != results::kNotCounted &&
                                      row.bytes_sent <= std::get<base::Bytes>(budget).count;
    if (is_within) last = std::max(last, row.step);
  };
  for (const results::StepRow& row : file.steps) look_at(row);
  for (const results::EvaluationRow& row : file.evaluations) look_at(row);
  return last;
}

struct Text {
  std::string_view group, column, which, how;
  bool has_group = false, has_which = false, has_how = false;
};

// Splits a name into its parts, without validation. Layer names may contain colons and slashes.
Text split(std::string_view text) {
  Text parts;
  const std::size_t open = text.find('[');
  const std::size_t close = text.rfind(']');
  std::string_view name = text.substr(0, std::min(open, text.find(':')));
  std::string_view rest = text.substr(name.size());
  if (open == name.size() && close != std::string_view::npos) {
    parts.which = text.substr(open + 1, close - open - 1);
    parts.has_which = true;
    rest = text.substr(close + 1);
  }
  parts.has_how = !rest.empty();
  parts.how = rest;
  const std::size_t slash = name.find('/');
  parts.has_group = slash != std::string_view::npos;
  if (parts.has_group) parts.group = name.substr(0, slash);
  parts.column = parts.has_group ? name.substr(slash + 1) : name;
  if (parts.column == "topology.spectral_gap") parts.column = kSpectralGap;
  if (parts.column == "topology.mixing_time") parts.column = kMixingTime;
  if (parts.column == "logged") parts.column = "test";  // a script's values are custom metrics
  return parts;
}

[[noreturn]] void refuse(std::string_view text, std::string what, std::string allowed,
                         std::string suggestion = "") {
  throw base::InputError({.key = std::string(text.substr(0, 60)),
                          .what = std::move(what),
                          .allowed = std::move(allowed),
                          .suggestion = std::move(suggestion)});
}

// Parses a goal such as "test_accuracy>=80%". Returns nothing if there is no >= or <=.
std::optional<Goal> parse_goal(std::string_view text) {
  const std::size_t sign = text.find_last_of("<>");
  if (sign == std::string_view::npos || text.substr(sign + 1, 1) != "=") return {};
  const std::string_view name = text.substr(0, sign), number = text.substr(sign + 2);
  double value = 0;
  const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), value);
  const std::string_view rest = number.substr(static_cast<std::size_t>(end - number.data()));
  const Text parts = split(name);
  const auto found = find_column(parts.group, parts.column, parts.has_which);
  const bool is_metric =
      found && (found->group == "metrics" || is_users_value(parts.column)) && !parts.which.empty();
  const bool is_scalar = found && !found->wide && !parts.has_which &&
                         (found->group == "steps" || found->group == "evaluations");
  if (error != std::errc() || (!rest.empty() && rest != "%") || parts.has_how ||
      !(is_metric || is_scalar))
    refuse(text, "is not a valid target",
           "expected a column of /steps or /evaluations, >= or <=, and a number, such "
           "as test_accuracy>=80% or train_loss<=0.5",
           found ? "" : nearest_quantity(name));
  Goal goal{found->group, std::string(parts.column), text[sign] == '>',
            rest.empty() ? value : value / 100, std::string(parts.which)};
  if (goal.value > 1 && is_fraction({.column = goal.column}))
    refuse(text, "is more than 100 %",
           "expected a fraction up to 1, or a percentage, such as >=80%");
  return goal;
}

// Returns the position of the last "@" outside brackets, or npos.
std::size_t budget_sign(std::string_view text) {
  int depth = 0;
  for (std::size_t i = text.size(); i-- > 0;) {
    if (text[i] == '@' && depth <= 0) return i;
    if (text[i] == ']') ++depth;
    if (text[i] == '[') --depth;
  }
  return std::string_view::npos;
}

// Parses the budget and removes it from the end of `text`.
std::optional<Budget> parse_budget(std::string_view& text) {
  const std::size_t at = budget_sign(text);
  if (at == std::string_view::npos) return {};
  const std::string_view budget = text.substr(at + 1),
                         whole = std::exchange(text, text.substr(0, at));
  if (const auto time = base::parse_duration(budget)) return *time;
  if (const auto bytes = base::parse_bytes(budget)) return *bytes;
  if (const auto goal = parse_goal(budget)) return *goal;
  refuse(whole, fmt::format("\"{}\" is not a time, byte count or target", budget.substr(0, 60)),
         "expected a simulated time, the bytes sent or a target, such as @60s, @2GB or "
         "@test_accuracy>=80%");
}

void require_which(std::string_view text, const Text& parts, bool wide) {
  const std::string_view name = text.substr(0, text.find_first_of("[:"));
  if (wide && parts.which.empty())
    refuse(text, "has several values per row",
           fmt::format("expected {}[WHICH], where WHICH is a layer or metric name, a layer or node "
                       "index from 0, or {}",
                       name, base::joined(kAcross, ", ")));
  if (!wide && parts.has_which)
    refuse(text, "has one value per row, so [WHICH] doesn't apply",
           fmt::format("use {}, or {}:HOW to choose a row", name, name));
}

}  // namespace

std::vector<std::string> quantity_names() {
  std::vector<std::string> names(std::begin(kTotals), std::end(kTotals));
  names.emplace_back(kTimeWithAverage);
  for_each_table(ResultFile{}, [&](const auto& table, const auto&) {
    for (const auto& column : table.columns)
      if (is_number(column)) {
        names.emplace_back(column.name);
        names.push_back(fmt::format("{}/{}", table.group, column.name));
      }
  });
  return names;
}

Quantity parse_quantity(std::string_view text) {
  const std::string_view whole = text;
  const std::optional<Budget> within = parse_budget(text);
  const Text parts = split(text);
  Quantity quantity{.group = {}, .column = std::string(parts.column), .within = within};
  const bool total_of_run = !parts.has_group && is_total(parts.column);
  bool wide = false;
  if (!total_of_run) {
    const auto found = parts.has_group && parts.group.empty()
                           ? std::nullopt
                           : find_column(parts.group, parts.column, parts.has_which);
    if (!found) {
      const std::string_view name = text.substr(0, text.find_first_of("[:"));
      refuse(name, "unknown metric", kAllowed, nearest_quantity(name));
    }
    quantity.group = found->group;
    wide = found->wide;
  }
  require_which(text, parts, wide);
  quantity.which = parts.which;
  if (parts.has_how) parse_reduction(text, parts.how, quantity);
  const std::string_view group = quantity.group;
  if (within && (group.empty() || group == "phases" || group == "nodes" || group == "clients"))
    refuse(whole, "is a total of the whole run, so a budget doesn't apply",
           "expected a column of /steps, /evaluations, /layers or /node_evaluations before @");
  return quantity;
}

std::optional<results::Groups> groups_of(const std::vector<std::string>& texts) {
  results::Groups groups;
  for (const std::string& text : texts) {
    if (text.empty()) continue;
    if (text.contains('@') || text.contains(kTimeWithAverage)) return std::nullopt;
    Quantity quantity{.column = std::string(kTopologyPrefix)};  // as another name may be
    base::AllProblems().of([&] { quantity = parse_quantity(text); });
    groups.insert(quantity.group);
    if (is_of_topology(quantity)) groups.insert({"topology", "phases"});
    if (quantity.column == "bytes_sent") groups.insert("steps");
  }
  return groups;
}

std::vector<std::string> parts_of_rows(const ResultFile& file, const Quantity& quantity) {
  std::vector<std::string> parts;
  if (quantity.which.empty()) return parts;
  if (quantity.group == "metrics" || quantity.group == "clients") return file.metrics;
  if (quantity.column == kStepValue) return file.value_names;
  if (quantity.column == kEvaluationValue) return file.evaluation_value_names;
  if (quantity.group == "layers")
    for (const results::LayerRecord& layer : file.layers) parts.push_back(layer.name);
  else if (!file.node_evaluations.empty())
    for (std::size_t i = 0; i < file.node_evaluations.front().distance.size(); ++i)
      parts.push_back(std::to_string(i));
  return parts;
}

bool has_part(const ResultFile& file, const Quantity& quantity) {
  if (quantity.which.empty()) return true;
  const std::vector<std::string> parts = parts_of_rows(file, quantity);
  if (is_users_value(quantity.column)) return std::ranges::count(parts, quantity.which) > 0;
  return place_in(file, quantity) ||
         (!parts.empty() && quantity.group != "metrics" &&
          std::ranges::find(kAcross, quantity.which) != std::end(kAcross));
}

std::size_t rows_of(const ResultFile& file, const Quantity& quantity) {
  std::size_t count = 0;
  for_each_table(file, [&](const auto& table, const auto& rows) {
    if (table.group == quantity.group) count = rows.size();
  });
  return count;
}

Course course_of(const ResultFile& file, const Quantity& quantity) {
  if (quantity.column == kTimeWithAverage) return times_with_average(file);
  Course course;
  const auto values_in = [&](const auto& rows) {
    for (const auto& row : rows) {
      course.steps.push_back(row.step);
      course.values.push_back(row.value(quantity.which));
    }
    return course;
  };
  if (quantity.column == kStepValue) return values_in(file.steps);
  if (quantity.column == kEvaluationValue) return values_in(file.evaluations);
  const std::optional<std::size_t> place = place_in(file, quantity);
  for_each_table(file, [&](const auto& table, const auto& rows) {
    if (table.group != quantity.group) return;
    for (const auto& column : table.columns) {
      if (column.name != quantity.column) continue;
      for (const auto& row : rows) {
        course.values.push_back(number_in(column, row, quantity, place));
        if constexpr (requires { row.step; }) course.steps.push_back(row.step);
      }
    }
  });
  // Use /steps if no evaluation has the traffic, as in a timing-only run.
  const bool nowhere = std::ranges::all_of(course.values, [](double x) { return std::isnan(x); });
  if (nowhere && quantity.group == "evaluations" && quantity.column == "bytes_sent")
    return course_of(file, {.group = "steps", .column = quantity.column});
  return course;
}

std::string outcome_of(const results::ResultSummary& summary) {
  return summary.is_complete() ? "" : status_text(summary);
}

std::optional<double> quantity_of(const ResultFile& file, const Quantity& quantity) {
  if (is_of_topology(quantity)) return value_of_rows({topology_value(file, quantity.column)}, {});
  if (quantity.group.empty()) return total(file, quantity.column);
  Course course = course_of(file, quantity);
  if (quantity.within) {
    const std::int64_t last = last_step_within(file, *quantity.within);
    const auto end = std::ranges::upper_bound(course.steps, last);
    course.values.resize(static_cast<std::size_t>(end - course.steps.begin()));
  }
  return value_of_rows(std::move(course.values), quantity);
}

// Display properties of a quantity: its label, its unit, and whether higher is better.

namespace {

std::string in_words(const Quantity& quantity, bool with_group) {
  constexpr std::array kHow = {"", "first ", "smallest ", "largest ", "mean ", "sum of ", ""};
  const auto* time = quantity.within ? std::get_if<base::Duration>(&*quantity.within) : nullptr;
  const auto* bytes = quantity.within ? std::get_if<base::Bytes>(&*quantity.within) : nullptr;
  std::string words = quantity.column;
  if (with_group && !quantity.group.empty()) words += fmt::format(" ({})", quantity.group);
  std::ranges::replace(words, '_', ' ');
  if (words.starts_with(kTopologyPrefix)) words[kTopologyPrefix.size() - 1] = ' ';
  if (words.starts_with("max "))
    words.replace(0, 4, quantity.how == Reduction::kMax ? "" : "maximum ");
  if (const std::size_t bleu = words.find("bleu"); bleu != std::string::npos)
    words.replace(bleu, 4, "BLEU");
  if (!quantity.which.empty()) words += fmt::format(" ({})", quantity.which);
  if (!quantity.name.empty()) words = quantity.name;
  if (quantity.how == Reduction::kRow)
    words += fmt::format(" in {} {}", quantity.group == "phases" ? "phase" : "row", quantity.row);
  if (time != nullptr) words += " after " + base::to_string(*time);
  if (bytes != nullptr) words += " after " + base::to_string(*bytes);
  return kHow[static_cast<std::size_t>(quantity.how)] + words;
}

std::string label(const Quantity& quantity, bool with_group) {
  std::string label = in_words(quantity, with_group);
  if (quantity.column.starts_with("simulated_time")) label += " [s]";
  if (quantity.column == kMixingTime) label += " [rounds]";
  if (is_fraction(quantity)) label += " [%]";
  const auto* goal = quantity.within ? std::get_if<Goal>(&*quantity.within) : nullptr;
  if (goal == nullptr) return label;
  const Quantity reached{
      .group = goal->group, .column = goal->column, .which = goal->which, .name = goal->name};
  return fmt::format("{} until {} {} {:g}{}", label, in_words(reached, with_group),
                     goal->rises ? "≥" : "≤", shown_factor(reached) * goal->value,
                     is_fraction(reached) ? " %" : "");
}

}  // namespace

// Columns of the same name declare the same in all tables.
results::Measure measure_of(const Quantity& quantity) {
  static const auto kDeclared = [] {
    std::map<std::string_view, results::Measure> all = {{kTimeWithAverage, results::kSeconds},
                                                        {"simulated_seconds", results::kSeconds},
                                                        {"host_seconds", results::kSeconds}};
    for_each_table(ResultFile{}, [&](const auto& table, const auto&) {
      for (const auto& column : table.columns) all.emplace(column.name, column.measure);
    });
    return all;
  }();
  const auto found = kDeclared.find(quantity.column);
  results::Measure measure = found == kDeclared.end() ? results::Measure{} : found->second;
  if (const auto* goal = quantity.within ? std::get_if<Goal>(&*quantity.within) : nullptr)
    measure.samples = std::max(measure.samples, measure_of({.column = goal->column}).samples);
  return measure;
}

bool is_fraction(const Quantity& quantity) {
  return measure_of(quantity).score == results::Score::kFraction;
}
bool is_bytes(const Quantity& quantity) { return measure_of(quantity).units == "B"; }
Better better(const Quantity& quantity) { return measure_of(quantity).better; }

std::string label_of(const Quantity& quantity) { return label(quantity, false); }

std::vector<std::string> labels_of(const std::vector<Quantity>& quantities) {
  std::vector<std::string> labels;
  for (const Quantity& quantity : quantities) {
    const auto has_same_label = [&](const Quantity& other) {
      return label_of(other) == label_of(quantity);
    };
    labels.push_back(label(quantity, std::ranges::count_if(quantities, has_same_label) > 1));
  }
  return labels;
}

}  // namespace consim::analysis
