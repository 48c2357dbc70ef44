#include "run/results/run_figure.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <set>

#include "analysis/aligned_text.h"
#include "analysis/new_file.h"
#include "analysis/run_chart.h"
#include "analysis/timeline.h"
#include "analysis/topology_facts.h"
#include "base/c_locale.h"
#include "base/description/overrides.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "run/assembly/phases.h"
#include "run/results/continued_runs.h"
#include "run/results/exports.h"
#include "run/results/grouping.h"
#include "run/results/labels.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

using Against = decltype(analysis::ChartRequest::against);

// Names a key in words: "phase.0.algorithm.control.fraction" is "control fraction in phase 0".
std::string key_label(const std::string& key) {
  const std::vector<std::string> parts = description::parts_of(key);
  const bool in_phase = parts.size() > 2 && parts[0] == "phase";
  const auto words = std::min<std::ptrdiff_t>(2, std::ssize(parts) - (in_phase ? 2 : 0));
  std::string label = base::joined(std::ranges::subrange(parts.end() - words, parts.end()), " ");
  std::ranges::replace(label, '_', ' ');
  return in_phase && parts[1] != "*" ? fmt::format("{} in phase {}", label, parts[1]) : label;
}

// A run without consensus control is the loosest, so it follows the largest target.
analysis::KeyAxis key_axis(const std::string& key) {
  const bool is_of_control = key.contains("algorithm.control.");
  return {key, key_label(key), is_of_control ? "no control" : ""};
}

bool is_progress(const std::string& text) {
  return std::ranges::count(analysis::kProgressColumns, text) > 0;
}

Against against_of(const std::string& text, const std::vector<ComparedRun>& runs) {
  const auto is_script = [](const ComparedRun& run) { return run.scenario.script.has_value(); };
  if (text.empty())
    return analysis::Progress{std::ranges::any_of(runs, is_script) ? "step" : "epoch"};
  if (is_progress(text)) return analysis::Progress{text};
  if (is_scenario_key(text, runs) || analysis::is_categorical_fact(compared_files(runs), text))
    return key_axis(text);
  try {
    return analysis::parse_quantity(text, compared_files(runs));
  } catch (const base::InputError& error) {
    reject_argument(
        "--against", fmt::format("found \"{}\"", text),
        "expected epoch, step, round, simulated_time or bytes_sent; a scenario key, such as "
        "topology.nodes; or a per-run metric, such as consensus_distance:max or topology.diameter",
        error.problems().front().suggestion);
  }
}

// Returns whether the phase that a key names has gossip, or else whether any phase has.
bool gossips_at(const std::string& key, const scenarios::Scenario& scenario) {
  for (std::size_t i = 0; i < scenario.phase.size(); ++i)
    if (key.starts_with(fmt::format("phase.{}.", i)))
      return sim::last_gossip(algorithm_of(scenario, i).rule).has_value();
  return uses_graph(scenario);
}

std::vector<analysis::ChartRun> chart_runs(const std::vector<ComparedRun>& runs,
                                           const Against& against) {
  const auto* axis = std::get_if<analysis::KeyAxis>(&against);
  const bool is_fact = axis != nullptr && !is_scenario_key(axis->key, runs);
  std::vector<analysis::ChartRun> result;
  for (const ComparedRun& run : runs) {
    analysis::ChartRun& one =
        result.emplace_back(analysis::ChartRun{&run.file, run.row, run.column});
    for (const auto& part : run.earlier) one.earlier.push_back(&part->file);
    if (axis != nullptr)
      one.key = is_fact ? analysis::fact_label(run.file, axis->key).value_or(scenarios::kNotGiven)
                        : scenarios::heading_of(run.scenario, axis->key);
    if (one.key == scenarios::kNotGiven && !axis->last.empty())
      one.key = gossips_at(axis->key, run.scenario) ? axis->last : "no gossip";
    one.config = config_of(run);
  }
  return result;
}

// Limits the number of panels, so that each has room for two axis ticks.
void require_room(const FigureRequest& options, const std::vector<ComparedRun>& runs) {
  constexpr std::size_t kMax = 3, kMaxWide = 6;
  std::set<std::string> columns;
  for (const ComparedRun& run : runs) columns.insert(run.column);
  if (columns.size() <= (options.wide ? kMaxWide : kMax)) return;
  reject_argument("--columns", fmt::format("{} has {} values", options.columns, columns.size()),
                  fmt::format("expected at most {} panels side by side, or {} with {}", kMax,
                              kMaxWide, option_name("--wide")));
}

// Reports caveats that the figure doesn't show.
void note_caveats(const std::vector<ComparedRun>& runs, const analysis::RunChart& made,
                  const Notify& note) {
  std::vector<std::string> open;
  for (const ComparedRun& run : runs)
    if (!run.file.summary.is_complete())
      open.push_back(
          fmt::format("{} ({})", run.file.summary.path.string(), status_text(run.file.summary)));
  if (!open.empty())
    note(fmt::format("{} of {} {} complete, such as {}", open.size(),
                     analysis::count_text(runs.size(), "run"),
                     open.size() == 1 ? "isn't" : "aren't", open.front()));
  std::ranges::for_each(made.notes, note);
  if (const auto omitted = omitted_labels(made.chart); !omitted.empty())
    note(fmt::format("the legend has no room for {} curves (try {}): {}", omitted.size(),
                     base::spelled({"--wide, --columns or a shorter --label",
                                    "wide=True, columns= or shorter labels"}),
                     base::joined(omitted, "; ")));
  if (const std::size_t every = names_per_label(made.chart); every > 1)
    note(fmt::format("the x axis has room for only one in {} of its {} labels; use {}", every,
                     made.chart.x.names.size(),
                     base::spelled({"--wide or fewer --columns", "wide=True or fewer columns"})));
  if (made.rows_a_point > 1)
    note(fmt::format("each point is the mean of {} rows", made.rows_a_point));
  if (!made.left_out.empty())
    note(fmt::format("the logarithmic axis omits non-positive values of {}",
                     base::joined(made.left_out, "; ")));
  if (made.without > 0)
    note(fmt::format("{} complete {} no such value and {} left out", made.without,
                     made.without == 1 ? "run has" : "runs have",
                     made.without == 1 ? "is" : "are"));
}

double width_of(const FigureRequest& options) {
  return options.wide || options.by_phase ? analysis::Chart::kPageWidth
                                          : analysis::Chart::kColumnWidth;
}

analysis::Range shown_range(const FigureRequest& options) {
  if (options.shown.empty()) return analysis::ChartRequest{}.shown;
  if (options.values.size() > 1)
    reject_argument("--ylim", "can't be used with several values",
                    base::spelled({"expected one --value", "expected one value"}));
  const auto read = [](std::string_view part) {
    part.remove_prefix(std::min(part.find_first_not_of(" +"), part.size()));
    return base::parse_number<double>(part);
  };
  const std::string_view text = options.shown;
  if (const std::size_t colon = text.find(':'); colon != std::string::npos) {
    const auto low = read(text.substr(0, colon)), high = read(text.substr(colon + 1));
    if (low && high && *low < *high) return {*low, *high};
  }
  reject_argument(
      "--ylim", fmt::format("found \"{}\"", options.shown),
      "expected the minimum and maximum y, such as " + base::spelled({"80:95", "(80, 95)"}));
}

std::int64_t last_step(const analysis::Timeline& timeline) {
  std::int64_t last = 0;
  for (const auto& activities : timeline.nodes)
    for (const analysis::Activity& activity : activities) last = std::max(last, activity.step);
  return last;
}

analysis::Period period_of(const FigureRequest& options, const analysis::Timeline& timeline) {
  std::int64_t first = 0, last = 0;
  char end = 0;
  // NOLINTNEXTLINE(cert-err34-c): the return value is checked
  const bool good = std::sscanf(options.timeline.c_str(), "%ld:%ld%c", &first, &last, &end) == 2;
  const analysis::Period period = good ? steps_of(timeline, first, last) : analysis::Period{};
  if (period.begin < period.end) return period;
  reject_argument(
      "--timeline", fmt::format("found \"{}\"", options.timeline),
      fmt::format("expected the first and the last step to draw, from 0 to {}, such as {}",
                  last_step(timeline), base::spelled({"0:3", "(0, 3)"})));
}

std::string written(std::string svg, const FigureRequest& options) {
  if (!options.output.empty()) write_figure(options.output, svg, options.overwrite);
  return svg;
}

std::string draw_timeline(const FigureRequest& options) {
  if (options.results.size() > 1)
    reject_argument("--timeline", "can't be used with several results", "expected one result");
  const analysis::Timeline timeline = analysis::timeline_of(read_traced(options.results.front()));
  return written(draw(timeline, period_of(options, timeline), width_of(options)), options);
}

// Final values belong to single results, so only curves over the training are joined.
ResultParts plotted_parts(const FigureRequest& options) {
  const bool has_curves = options.against.empty() || is_progress(options.against);
  return has_curves && !options.by_phase && !options.separate ? ResultParts::kJoined
                                                              : ResultParts::kSeparate;
}

void check_request(const FigureRequest& options) {
  if (!options.output.empty()) require_figure_name(option_name("--output"), options.output);
  if (!options.script.empty() && !options.script.ends_with(".py"))
    reject_argument("--script", fmt::format("found \"{}\"", options.script),
                    "expected a name that ends in .py");
  if (!std::set<std::string>{"", "x", "y", "xy"}.contains(options.logarithmic))
    reject_argument("--log", fmt::format("found \"{}\"", options.logarithmic),
                    "expected x, y or xy");
  const bool has_axes = !options.against.empty() || !options.columns.empty();
  if (options.by_phase && has_axes)
    reject_argument("--by-phase", "sets the x axis and the columns itself",
                    "expected neither of them");
  const bool has_curves = has_axes || options.by_phase || options.separate ||
                          !options.values.empty() || !options.by.empty() ||
                          !options.labels.empty() ||
                          !(options.logarithmic + options.script + options.shown).empty();
  if (!options.timeline.empty() && has_curves)
    reject_argument("--timeline", "can't be used with values or the options of curves",
                    "expected only the output and its width");
}

}  // namespace

std::string plot_results(const FigureRequest& options, const Notify& note) {
  check_request(options);
  if (!options.timeline.empty()) return draw_timeline(options);
  std::vector<ComparedRun> runs =
      read_runs(options.results, {"seed", options.columns}, note, plotted_parts(options));
  if (!options.columns.empty()) require_key("--columns", options.columns, runs);
  for (const std::string& key : options.by) require_key("--by", key, runs);
  std::vector<analysis::Quantity> values =
      analysis::parse_quantities(options.values, compared_files(runs));
  if (values.empty())
    values = {
        analysis::parse_quantity(options.by_phase ? "generalization_gap" : default_metric(runs))};
  require_values_exist(values, runs);
  const Against against = against_of(options.against, runs);
  const auto* x_value = std::get_if<analysis::Quantity>(&against);
  std::vector<analysis::Quantity> all = values;
  if (x_value != nullptr) all.push_back(*x_value);
  std::ranges::for_each(budget_notes(runs, all), note);
  require_room(options, runs);
  const auto* axis = std::get_if<analysis::KeyAxis>(&against);
  label_runs(runs,
             {.by = options.by, .axis = axis == nullptr ? "" : axis->key, .for_figure = true});
  if (!options.columns.empty())
    for (ComparedRun& one : runs) one.column = column_title(options.columns, one.column);
  rename_runs(runs, options.labels);
  drop_parts_counted_twice(runs);
  const bool averages_only_seeds = options.by_phase || x_value != nullptr;
  if (!averages_only_seeds) note_mixed_configs(runs, axis == nullptr ? "" : axis->key, note);
  const analysis::ChartRequest request{.values = values,
                                       .against = against,
                                       .log_x = options.logarithmic.contains('x'),
                                       .log_y = options.logarithmic.contains('y'),
                                       .width = width_of(options),
                                       .shown = shown_range(options)};
  const std::vector<analysis::ChartRun> drawn = chart_runs(runs, against);
  const analysis::RunChart made =
      options.by_phase ? chart_by_phase(drawn, request) : chart_of(drawn, request);
  std::string svg = written(draw(made.chart), options);
  const std::string saved =
      options.output.empty()
          ? std::filesystem::path(options.script).replace_extension("pdf").string()
          : options.output;
  if (!options.script.empty())
    analysis::write_file(options.script, matplotlib_script(made.chart, saved), options.overwrite);
  note_caveats(runs, made, note);
  return svg;
}

}  // namespace consim::run
