#include "analysis/run_chart.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>

#include "analysis/result_table.h"
#include "analysis/statistics.h"
#include "base/c_locale.h"
#include "base/errors.h"
#include "base/option_names.h"

namespace consim::analysis {
namespace {

using Seeds = std::vector<const ChartRun*>;

// The titles of the columns whose names aren't plain English.
constexpr std::pair<std::string_view, std::string_view> kTitles[] = {
    {"bytes_received", "received traffic"},
    {"bytes_sent", "traffic"},
    {"communication_seconds", "communication time"},
    {"compute_seconds", "compute time"},
    {"distance", "distance from the averaged model"},
    {"end", "last step"},
    {"hessian_eigenvalue", "largest Hessian eigenvalue"},
    {"hessian_trace", "Hessian trace"},
    {"hessian_trace_error", "standard error of the Hessian trace"},
    {"host_seconds", "host time"},
    {"idle_seconds", "idle time"},
    {"local_gradient_norm", "gradient norm of the nodes"},
    {"local_test", "local metric"},
    {"local_test_accuracy_before_mixing", "test accuracy of the nodes before mixing"},
    {"local_test_accuracy_max", "highest test accuracy of the nodes"},
    {"local_test_accuracy_mean", "mean test accuracy of the nodes"},
    {"local_test_accuracy_min", "lowest test accuracy of the nodes"},
    {"local_test_accuracy_weighted", "weighted test accuracy of the nodes"},
    {"local_test_loss_max", "highest test loss of the nodes"},
    {"local_test_loss_mean", "mean test loss of the nodes"},
    {"local_test_loss_min", "lowest test loss of the nodes"},
    {"local_test_loss_weighted", "weighted test loss of the nodes"},
    {"local_test_max", "highest metric of the nodes"},
    {"local_test_mean", "mean metric of the nodes"},
    {"local_test_min", "lowest metric of the nodes"},
    {"local_test_weighted", "weighted metric of the nodes"},
    {"mean_model_gradient_norm", "gradient norm of the averaged model"},
    {"mean_rounds", "gossip rounds per step"},
    {"simulated_seconds", "simulated time"},
    {kTimeWithAverage, "simulated time with a final average"},
    {"start", "steps before the phase"},
    {"test", "test metric"},
    {"test_top5_accuracy", "top-5 test accuracy"},
    {"theta", "disagreement between neighbors"},
    {"train_accuracy", "training accuracy"},
    {"train_loss", "training loss"}};

// Gives a quantity or a goal its title as a name, unless it has a user's name.
template <class Value>
void add_title(Value& value, bool with_group) {
  for (const auto& [column, title] : kTitles) {
    if (column != value.column || !value.name.empty()) continue;
    value.name = title;
    if (with_group) value.name += " (" + value.group + ")";
    if (!value.which.empty()) value.name += " (" + value.which + ")";
  }
}

std::vector<std::string> titles_of(std::vector<Quantity> values) {
  for (Quantity& value : values) {
    const auto is_namesake = [&](const Quantity& other) {
      return other.column == value.column && other.group != value.group;
    };
    add_title(value, !value.group.empty() && std::ranges::any_of(values, is_namesake));
    if (Goal* goal = value.within ? std::get_if<Goal>(&*value.within) : nullptr)
      add_title(*goal, false);
  }
  std::vector<std::string> titles = labels_of(values);
  for (std::size_t i = 0; i < values.size(); ++i)
    if (values[i].column.ends_with("_seconds")) titles[i] += " [s]";
  return titles;
}

Axis axis_of(const Quantity& quantity, bool logarithmic) {
  return {.label = title_of(quantity), .logarithmic = logarithmic, .bytes = is_bytes(quantity)};
}

// The axis is numeric if all values are plain numbers. Otherwise it is categorical, in order of
// appearance, or sorted by value if they have units.
Axis axis_of(const KeyAxis& key, const std::vector<ChartRun>& runs) {
  Axis axis{.label = key.label.empty() ? key.key : key.label};
  for (const ChartRun& run : runs)
    if (!std::ranges::contains(axis.names, run.key)) axis.names.push_back(run.key);
  const auto is_number = [](const auto& name) {
    return base::parse_number<double>(name).has_value();
  };
  if (std::ranges::all_of(axis.names, is_number)) axis.names.clear();
  std::ranges::stable_sort(axis.names, {}, [&](const std::string& name) {
    return std::pair(!key.last.empty() && name == key.last, magnitude_of(name));
  });
  return axis;
}

class Builder {
 public:
  Builder(const ChartRequest& request, const Axis& x) : request_(request), x_(x) {}

  Curve over_training(const Seeds& seeds, const Quantity& value) {
    std::vector<ResultFiles> parts;
    for (const ChartRun* seed : seeds) parts.emplace_back(seed->earlier).push_back(seed->file);
    const Quantity x{.group = value.group == "steps" ? "steps" : "evaluations",
                     .column = std::get<Progress>(request_.against).column};
    const bool has_one_config = std::ranges::all_of(
        seeds, [&](const ChartRun* seed) { return seed->config == seeds.front()->config; });
    const SeedMeans means =
        seed_means(parts, {x, value}, has_one_config ? Alignment::kByPart : Alignment::kByStep);
    rows_a_point = std::max(rows_a_point, means.rows_a_point);
    notes.add(seeds.front()->label, means);
    const SeedMeans::Column& y = means.columns[1];
    const double factor = shown_factor(value);
    Curve curve;
    for (std::size_t i = 0; i < y.mean.size(); ++i)
      add(curve, means.columns[0].mean[i],
          {factor * y.mean[i], factor * y.low[i], factor * y.high[i]});
    return curve;
  }

  Curve by_key(const Seeds& seeds, const Quantity& value) {
    std::map<double, std::vector<double>> values;
    for (const ChartRun* seed : seeds) {
      if (!seed->file->summary.is_complete()) continue;
      const auto name = std::ranges::find(x_.names, seed->key) - x_.names.begin();
      const double x =
          x_.names.empty() ? *base::parse_number<double>(seed->key) : static_cast<double>(name);
      if (const auto y = quantity_of(*seed->file, value))
        values[x].push_back(shown_factor(value) * *y);
      else
        ++without;
    }
    Curve curve;
    for (const auto& [x, y] : values) add(curve, x, spread_of(y));
    return curve;
  }

  Curve scattered(const Seeds& seeds, const Quantity& value) {
    const Quantity against = seeds.front()->against.value_or(std::get<Quantity>(request_.against));
    struct Values {
      std::string config;
      std::vector<double> x = {}, y = {};
    };
    std::vector<Values> points;
    for (const ChartRun* seed : seeds) {
      if (!seed->file->summary.is_complete()) continue;
      const auto x = quantity_of(*seed->file, against), y = quantity_of(*seed->file, value);
      without += x && y ? 0 : 1;
      if (!x || !y) continue;
      auto point = std::ranges::find(points, seed->config, &Values::config);
      if (point == points.end() || seed->config.empty())
        point = points.insert(points.end(), {seed->config});
      point->x.push_back(shown_factor(against) * *x);
      point->y.push_back(shown_factor(value) * *y);
    }
    if (!seeds.front()->config.empty()) {
      std::ranges::stable_sort(points, {}, [](const Values& one) { return spread_of(one.x).mean; });
      joins_points |= points.size() > 1;
    }
    Curve curve;
    for (const Values& point : points)
      add_with_range(curve, spread_of(point.x), spread_of(point.y));
    if (curve.left == curve.right) curve.left = curve.right = {};
    return curve;
  }

  Curve curve_of(const Seeds& seeds, const Quantity& value, const Axis& y) {
    y_ = &y;
    is_cut_ = false;
    Curve curve = std::holds_alternative<Progress>(request_.against)  ? over_training(seeds, value)
                  : std::holds_alternative<KeyAxis>(request_.against) ? by_key(seeds, value)
                                                                      : scattered(seeds, value);
    curve.label = seeds.front()->label;
    if (is_cut_ && !std::ranges::contains(left_out, curve.label)) left_out.push_back(curve.label);
    if (curve.low == curve.high) curve.low = curve.high = {};
    return curve;
  }

  std::size_t rows_a_point = 1;
  std::vector<std::string> left_out = {};
  std::size_t without = 0;
  CurveNotes notes;
  bool joins_points = false;  ///< whether a label of a scatter plot has several configurations

 private:
  void add_with_range(Curve& curve, const Spread& x, const Spread& y) {
    add(curve, x_.logarithmic && x.low <= 0 ? x.low : x.mean, y);
    curve.left.resize(curve.x.size(), x.low);
    curve.right.resize(curve.x.size(), x.high);
  }
  void add(Curve& curve, double x, const Spread& y) {
    if (!std::isfinite(x) || !std::isfinite(y.mean)) return;
    if ((x_.logarithmic && x <= 0) || (y_->logarithmic && y.low <= 0)) {
      is_cut_ = true;
      return;
    }
    const auto [low, high] = request_.shown;
    if (y.mean < low || y.mean > high) return;
    curve.x.push_back(x);
    curve.y.push_back(y.mean);
    curve.low.push_back(std::max(y.low, low));
    curve.high.push_back(std::min(y.high, high));
  }

  const ChartRequest& request_;
  const Axis& x_;
  const Axis* y_ = nullptr;
  bool is_cut_ = false;
};

Axis x_axis(const std::vector<ChartRun>& runs, const ChartRequest& request) {
  Axis axis;
  if (const auto* progress = std::get_if<Progress>(&request.against))
    axis = axis_of(Quantity{.group = "steps", .column = progress->column}, false);
  else if (const auto* quantity = std::get_if<Quantity>(&request.against))
    axis = axis_of(*quantity, false);
  else
    axis = axis_of(std::get<KeyAxis>(request.against), runs);
  axis.logarithmic = request.log_x && axis.names.empty();
  return axis;
}

// Groups a column's runs by label, in order of appearance.
std::vector<Seeds> seeds_in(const std::vector<ChartRun>& runs, const std::string& column) {
  std::vector<Seeds> all;
  for (const ChartRun& run : runs) {
    if (run.column != column) continue;
    const auto same = [&](const Seeds& seeds) { return seeds.front()->label == run.label; };
    auto found = std::ranges::find_if(all, same);
    if (found == all.end()) found = all.insert(all.end(), Seeds());
    found->push_back(&run);
  }
  return all;
}

void require_curve(const Quantity& value) {
  const bool has_rows = !value.group.empty() && value.group != "phases" && value.group != "nodes";
  if (has_rows && value.how == Reduction::kLast && !value.within) return;
  throw base::InputError(
      {.key = label_of(value),
       .what = "is a single value per run, not a curve",
       .allowed = "use " + base::spelled({"--against", "against="}) +
                  " with a key, such as topology.nodes, or with another metric"});
}

[[noreturn]] void refuse(const Quantity& value) {
  const bool has_goal = value.within && std::holds_alternative<Goal>(*value.within);
  throw base::InputError({.key = label_of(value),
                          .what = has_goal ? "no complete run reached this target"
                                           : "these results have no values of it to plot",
                          .allowed = has_goal
                                         ? "choose another target"
                                         : base::spelled({"choose another --value or --against",
                                                          "choose another value or against="}) +
                                               "; `consim info --all` shows what a result has"});
}

}  // namespace

std::string title_of(const Quantity& quantity) { return titles_of({quantity}).front(); }

RunChart chart_of(const std::vector<ChartRun>& runs, const ChartRequest& request) {
  Chart chart{.x = x_axis(runs, request), .width = request.width};
  Builder builder(request, chart.x);
  chart.lines = !std::holds_alternative<Quantity>(request.against) && chart.x.names.empty();
  for (const ChartRun& run : runs) {
    if (!std::ranges::contains(chart.columns, run.column)) chart.columns.push_back(run.column);
    if (!std::ranges::contains(chart.labels, run.label)) chart.labels.push_back(run.label);
  }
  const std::vector<std::string> labels = titles_of(request.values);
  for (const Quantity& value : request.values) {
    if (std::holds_alternative<Progress>(request.against)) require_curve(value);
    chart.y.push_back(axis_of(value, request.log_y && !is_fraction(value)));
    chart.y.back().label = labels[chart.y.size() - 1];
    bool any = false;
    for (const std::string& column : chart.columns) {
      std::vector<Curve>& curves = chart.curves.emplace_back();
      for (const Seeds& seeds : seeds_in(runs, column))
        if (Curve curve = builder.curve_of(seeds, value, chart.y.back()); !curve.x.empty())
          curves.push_back(std::move(curve));
      any |= !curves.empty();
    }
    if (!any) refuse(value);
  }
  if (builder.joins_points) chart.lines = chart.error_bars = true;
  return {std::move(chart), builder.rows_a_point, builder.left_out, builder.without,
          builder.notes.texts()};
}

Quantity distance_in_phase(std::size_t phase) {
  return parse_quantity("phases/max_consensus_distance:" + std::to_string(phase));
}

RunChart chart_by_phase(const std::vector<ChartRun>& runs, ChartRequest request) {
  std::vector<ChartRun> points;
  for (const ChartRun& run : runs)
    for (std::size_t i = 0; i < run.file->phases.size(); ++i)
      points.push_back({run.file, run.label, "phase " + std::to_string(i), "", distance_in_phase(i),
                        run.config});
  request.against = distance_in_phase(0);
  RunChart made = chart_of(points, request);
  made.chart.x.label = "maximum consensus distance";
  return made;
}

}  // namespace consim::analysis
