#include "analysis/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <cmath>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>

#include "analysis/explanation_figures.h"
#include "analysis/quantity.h"
#include "analysis/report/report_parts.h"
#include "analysis/result_table.h"
#include "analysis/run_chart.h"
#include "analysis/statistics.h"
#include "analysis/svg.h"
#include "base/c_locale.h"

namespace consim::analysis {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::array kAxes = {"epoch", "step", "simulated_time", "bytes_sent"};

struct Shown {
  const char* rows;
  const char* column;
};
// The metrics to plot, in page order.
constexpr std::array kShown = {Shown{"evaluations", "test_accuracy"},
                               Shown{"evaluations", "test_bleu"},
                               Shown{"evaluations", "test_loss"},
                               Shown{"evaluations", "train_loss"},
                               Shown{"steps", "consensus_distance"},
                               Shown{"evaluations", "local_test_accuracy_mean"},
                               Shown{"evaluations", "hessian_eigenvalue"},
                               Shown{"steps", "gradient_norm"},
                               Shown{"steps", "gossip_rounds"},
                               Shown{"steps", "learning_rate"}};

Quantity quantity(const Shown& shown) { return {.group = shown.rows, .column = shown.column}; }

// Rounds to nine digits, which halves the size of the page.
Json number(double value) {
  if (!std::isfinite(value)) return nullptr;
  return base::rounded(value, 9);
}

Json list(const std::vector<double>& values, double scale = 1) {
  Json result = Json::array();
  for (const double value : values) result.push_back(number(scale * value));
  return result;
}

// Returns the key of a quantity's curve in the page's data.
std::string curve_key(const Quantity& value) {
  return value.name.empty() ? value.column : "metrics/" + value.name;
}

// Adds the curves of one table: "steps", "evaluations" or "metrics".
void add_rows(const ReportSeries& series, const std::string& rows,
              const std::vector<Quantity>& metrics, Json& out, CurveNotes& notes) {
  std::vector<Quantity> quantities;
  for (const char* axis : kAxes)
    quantities.push_back({.group = rows == "steps" ? "steps" : "evaluations", .column = axis});
  if (rows == "metrics") quantities.insert(quantities.end(), metrics.begin(), metrics.end());
  if (rows == "metrics" && metrics.empty()) return;
  for (const Shown& shown : kShown)
    if (shown.rows == rows) quantities.push_back(quantity(shown));
  if (rows == "steps" && !out["values"].contains("train_loss"))  // as in a launched script
    quantities.push_back({.group = rows, .column = "train_loss"});
  std::vector<ResultFiles> seeds;
  for (const results::ResultFile* seed : series.seeds) seeds.push_back({seed});
  const SeedMeans means = seed_means(seeds, quantities, Alignment::kByStep);
  notes.add(series.label, means);
  for (std::size_t k = 0; k < kAxes.size(); ++k)
    out["axes"][rows][kAxes[k]] = list(means.columns[k].mean);
  for (std::size_t k = kAxes.size(); k < quantities.size(); ++k) {
    const auto& [mean, low, high] = means.columns[k];
    if (std::ranges::none_of(mean, [](double value) { return std::isfinite(value); })) continue;
    const double scale = shown_factor(quantities[k]);
    Json& value = out["values"][curve_key(quantities[k])];
    value["rows"] = rows;
    value["mean"] = list(mean, scale);
    if (low == high) continue;
    value["low"] = list(low, scale);
    value["high"] = list(high, scale);
  }
  out["rows_a_point"] = std::max(out.value("rows_a_point", std::size_t{1}), means.rows_a_point);
}

// Returns whether the metric changes during any series; otherwise it needs no figure.
bool varies(const Json& data, const std::string& column) {
  return std::ranges::any_of(data["series"], [&](const Json& series) {
    if (!series["values"].contains(column)) return false;
    const Json& mean = series["values"][column]["mean"];
    std::vector<double> numbers;
    for (const Json& value : mean)
      if (value.is_number()) numbers.push_back(value.get<double>());
    return numbers.size() > 1 && std::ranges::min(numbers) < std::ranges::max(numbers);
  });
}

// Returns the mean, minimum and maximum over the complete runs that have the value, or null.
Json spread_at_end(const ReportSeries& series, const Quantity& value) {
  std::vector<double> values;
  for (const results::ResultFile* seed : series.seeds)
    if (const auto one = quantity_of(*seed, value); one && seed->summary.is_complete())
      values.push_back(shown_factor(value) * *one);
  if (values.empty()) return nullptr;
  const auto [mean, low, high] = spread_of(values);
  return list({mean, low, high});
}

// Returns whether the series have several graphs that differ in this value.
bool graphs_differ_in(const Report& report, const char* name) {
  std::set<double> values;
  std::set<std::string> graphs;
  for (const ReportSeries& series : report.series) {
    const results::ResultFile& file = *series.seeds.front();
    const std::optional<double> value = quantity_of(file, {.column = name});
    const results::Attribute* spec = find(file.topology.attributes, "spec");
    if (!value || spec == nullptr || !std::holds_alternative<std::string>(spec->value)) continue;
    values.insert(*value);
    graphs.insert(std::get<std::string>(spec->value));
  }
  return values.size() > 1 && graphs.size() > 1;
}

// Returns the main metric, or nothing if no run has one.
std::optional<Quantity> score_of(const Report& report) {
  for (const char* name : kScores)
    for (const ReportSeries& series : report.series)
      for (const results::ResultFile* seed : series.seeds)
        if (quantity_of(*seed, parse_quantity(name))) return parse_quantity(name);
  return {};
}

// Returns the fractions of a node's time spent computing, communicating and idle.
std::array<double, 3> parts_of(const results::NodeRow& node) {
  const double all = node.compute_seconds + node.communication_seconds + node.idle_seconds;
  if (all <= 0) return {0, 0, 1};
  return {node.compute_seconds / all, node.communication_seconds / all, node.idle_seconds / all};
}

void add_times(const ReportSeries& series, Json& out) {
  std::array<double, 3> mean = {};
  double count = 0;
  out["nodes"] = out["node_names"] = Json::array();
  for (const results::ResultFile* seed : series.seeds)
    for (const results::NodeRow& node : seed->nodes) {
      const std::array<double, 3> parts = parts_of(node);
      for (std::size_t k = 0; k < parts.size(); ++k) mean[k] += parts[k];
      ++count;
      if (seed != series.seeds.front()) continue;
      out["nodes"].push_back({number(parts[0]), number(parts[1]), number(parts[2])});
      out["node_names"].push_back(fmt::format("node {}", node.node));
    }
  if (count > 0)
    out["time"] = {number(mean[0] / count), number(mean[1] / count), number(mean[2] / count)};
}

// Adds the final values that the scatter plots show.
void add_final_values(const ReportSeries& series, const std::optional<Quantity>& score, Json& out) {
  Json& end = out["end"];
  end["score"] = score ? spread_at_end(series, *score) : Json();
  end["simulated_time"] = spread_at_end(series, parse_quantity("simulated_seconds"));
  end["bytes_sent"] = spread_at_end(series, parse_quantity("steps/bytes_sent"));
  for (const char* name : {"generalization_gap", kSpectralGap, kMixingTime})
    end[name] = spread_at_end(series, parse_quantity(name));
  end["distances"] = Json::array();
  for (std::size_t i = 0; i < series.seeds.front()->phases.size(); ++i)
    end["distances"].push_back(spread_at_end(series, distance_in_phase(i)));
}

// Explains the first seed of each series. Only the first few get figures, to keep the page small.
Json explanations(const Report& report) {
  constexpr std::size_t kMaxDrawn = 8, kParts = 6;
  Json all = Json::array();
  for (const ReportSeries& series : report.series) {
    const results::ResultFile& file = *series.seeds.front();
    if (!missing_for_explanation(file).empty()) continue;
    const Explanation found = explain(file);
    Json& one = all.emplace_back(Json{{"label", series.label},
                                      {"causes", causes_text(found)},
                                      {"parts", part_cells(found, kParts)}});
    if (all.size() > kMaxDrawn) continue;
    one["timeline"] = draw_critical_path(file.timing.timeline);
    one["links"] = draw_links(found);
  }
  return all;
}

struct Column {
  std::string title;
  Quantity value;
};

// Shortens a key to its last part if that is unambiguous.
std::string heading_of(const std::string& key, const std::vector<std::string>& keys) {
  const std::string last = key.substr(key.rfind('.') + 1);
  const auto has_same_suffix = [&](const std::string& other) {
    return other == last || other.ends_with("." + last);
  };
  return std::ranges::count_if(keys, has_same_suffix) == 1 ? last : key;
}

Json table_of(const Report& report, const std::vector<Column>& columns) {
  std::vector<TableEntry> entries;
  for (const ReportSeries& series : report.series)
    for (const Column& column : columns)
      for (const results::ResultFile* seed : series.seeds)
        entries.push_back({series.label, column.title, quantity_of(*seed, column.value),
                           outcome_of(seed->summary)});
  std::vector<NumberStyle> styles;
  for (const Column& column : columns) styles.push_back(style_of(column.value));
  std::vector<std::vector<std::string>> lines = to_cells(make_table("", entries), styles);
  for (const std::string& key : report.keys) lines.front().push_back(heading_of(key, report.keys));
  for (std::size_t i = 1; i < lines.size(); ++i) {
    const auto series = std::ranges::find(report.series, lines[i].front(), &ReportSeries::label);
    if (series != report.series.end())
      lines[i].insert(lines[i].end(), series->settings.begin(), series->settings.end());
  }
  return lines;
}

std::vector<Quantity> own_metrics(const Report& report) {
  ResultFiles files;
  for (const ReportSeries& series : report.series)
    files.insert(files.end(), series.seeds.begin(), series.seeds.end());
  return metric_quantities(files);
}

// Gives each of the user's metrics a column and, if it varies, a figure.
void add_metrics(const std::vector<Quantity>& metrics, Json& data, std::vector<Column>& columns) {
  for (const Quantity& metric : metrics) {
    // The table merges columns with equal titles, and sorts those that are numbers.
    std::string title = metric.name;
    while (magnitude_of(title) || std::ranges::count(columns, title, &Column::title) > 0)
      title += " (logged)";
    columns.push_back({title, metric});
    if (varies(data, curve_key(metric)))
      data["figures"].push_back(
          {{"name", curve_key(metric)}, {"title", title}, {"percent", false}});
  }
}

Json axis_titles() {
  Json titles;
  for (const char* name : kAxes) titles[name] = title_of({.column = name});
  for (const char* name : {kSpectralGap, kMixingTime}) titles[name] = title_of({.column = name});
  return titles;
}

Json data_of(const Report& report) {
  Json data{{"title", report.title}, {"notes", report.notes},   {"topologies", report.topologies},
            {"colours", kColours},   {"series", Json::array()}, {"figures", Json::array()}};
  const std::vector<Quantity> metrics = own_metrics(report);
  const std::optional<Quantity> score = score_of(report);
  std::size_t together = 1;
  CurveNotes notes;
  for (const ReportSeries& series : report.series) {
    Json& one =
        data["series"].emplace_back(Json{{"label", series.label}, {"values", Json::object()}});
    for (const char* rows : {"evaluations", "steps", "metrics"})
      add_rows(series, rows, metrics, one, notes);
    together = std::max(together, one["rows_a_point"].get<std::size_t>());
    add_times(series, one);
    add_final_values(series, score, one);
    one["scenario"] = series.seeds.front()->scenario;
  }
  std::vector<Column> columns;
  for (const Shown& shown : kShown) {
    const auto has = [&](const Json& series) { return series["values"].contains(shown.column); };
    if (std::ranges::none_of(data["series"], has)) continue;
    const Quantity value = quantity(shown);
    if (varies(data, shown.column))
      data["figures"].push_back(
          {{"name", shown.column}, {"title", title_of(value)}, {"percent", is_fraction(value)}});
    const Json& first = *std::ranges::find_if(data["series"], has);
    const auto rows = first["values"][shown.column]["rows"].get<std::string>();
    if (columns.size() < 3)
      columns.push_back({label_of(value), {.group = rows, .column = shown.column}});
  }
  if (score)
    data["score"] = {{"name", score->column},
                     {"title", title_of(*score)},
                     {"percent", is_fraction(*score)},
                     {"rises", better(*score) == Better::kMore}};
  columns.push_back({"simulated seconds", {.column = "simulated_seconds"}});
  columns.push_back({"bytes sent", {.group = "steps", .column = "bytes_sent"}});
  data["graph_axes"] = data["studies"] = Json::array();
  for (const char* name : {kSpectralGap, kMixingTime})
    if (graphs_differ_in(report, name)) {
      columns.push_back({label_of({.column = name}), {.column = name}});
      data["graph_axes"].push_back(name);
    }
  data["titles"] = axis_titles();
  for (const auto& [sentences, table, figure] : report.studies)
    data["studies"].push_back({{"sentences", sentences}, {"table", table}, {"figure", figure}});
  add_metrics(metrics, data, columns);
  data["table"] = table_of(report, columns);
  data["explanations"] = explanations(report);
  for (const std::string& note : notes.texts()) data["notes"].push_back(note);
  if (together > 1)
    data["notes"].push_back(fmt::format(
        "Long curves are downsampled: each point is the mean of up to {} rows.", together));
  const results::RootAttributes& made = report.series.front().seeds.front()->summary.attributes;
  data["footer"] = fmt::format("Results of consim {}, {}", made.consim_version, made.created);
  return data;
}

// Serializes the data with "<" escaped, so that it cannot close its script element.
std::string for_script(const Json& data) {
  return boost::replace_all_copy(data.dump(-1, ' ', true, Json::error_handler_t::replace), "<",
                                 "\\u003c");
}

}  // namespace

std::string report_page(const Report& report) {
  const ReportParts parts = report_parts();
  std::string page(parts.html);
  boost::replace_first(page, "@js@", parts.script);
  boost::replace_first(page, "@scales@", parts.scales);
  boost::replace_first(page, "@data@", for_script(data_of(report)));
  boost::replace_first(page, "@css@", parts.css);
  return page;
}

}  // namespace consim::analysis
