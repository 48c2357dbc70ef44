#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>

#include "analysis/aligned_text.h"
#include "analysis/run_chart.h"
#include "analysis/timeline.h"
#include "analysis/topology_facts.h"
#include "apps/command.h"
#include "apps/label_option.h"
#include "apps/terminal/print.h"
#include "apps/write_file.h"
#include "base/description/overrides.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/assembly/phases.h"
#include "run/compare/continued_runs.h"
#include "run/compare/exports.h"
#include "run/compare/grouping.h"
#include "run/compare/labels.h"
#include "scenarios/loading/load.h"

namespace consim::apps {
namespace {

struct PlotOptions {
  std::vector<std::string> results;
  std::string output;
  std::vector<std::string> values;
  std::string against;
  std::vector<std::string> by;
  std::string columns;
  std::vector<std::string> labels;
  std::string logarithmic;
  std::string shown;  ///< y-axis range; empty: automatic
  std::string script;
  std::string timeline;  ///< steps; empty: no timeline
  bool by_phase = false;
  bool separate = false;
  bool wide = false;
  bool overwrite = false;
};

using run::ComparedRun;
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
  const bool is_of_control = key.find("algorithm.control.") != std::string::npos;
  return {key, key_label(key), is_of_control ? "no control" : ""};
}

std::optional<analysis::Progress> progress_of(const std::string& text) {
  using enum analysis::Progress;
  if (text == "epoch") return kEpoch;
  if (text == "step") return kStep;
  if (text == "round") return kRound;
  if (text == "simulated_time") return kTime;
  if (text == "bytes_sent") return kBytes;
  return {};
}

Against against_of(const std::string& text, const std::vector<ComparedRun>& runs) {
  using enum analysis::Progress;
  const auto is_script = [](const ComparedRun& run) { return run.scenario.script.has_value(); };
  if (text.empty()) return std::ranges::any_of(runs, is_script) ? kStep : kEpoch;
  if (const auto progress = progress_of(text)) return *progress;
  if (is_scenario_key(text, runs) || analysis::is_categorical_fact(compared_files(runs), text))
    return key_axis(text);
  try {
    return analysis::parse_quantity(text, compared_files(runs));
  } catch (const base::InputError& error) {
    reject_option(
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
  return run::uses_graph(scenario);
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
void require_room(const PlotOptions& options, const std::vector<ComparedRun>& runs) {
  constexpr std::size_t kMax = 3, kMaxWide = 6;
  std::set<std::string> columns;
  for (const ComparedRun& run : runs) columns.insert(run.column);
  if (columns.size() <= (options.wide ? kMaxWide : kMax)) return;
  reject_option(
      "--columns", fmt::format("{} has {} values", options.columns, columns.size()),
      fmt::format("expected at most {} panels side by side, or {} with --wide", kMax, kMaxWide));
}

// Prints caveats that the figure doesn't show.
void note(const std::vector<ComparedRun>& runs, const analysis::RunChart& made) {
  std::vector<std::string> open;
  for (const ComparedRun& run : runs)
    if (!analysis::outcome_of(run.file.summary).empty())
      open.push_back(fmt::format("{} ({})", run.file.summary.path.string(),
                                 analysis::outcome_of(run.file.summary)));
  if (!open.empty())
    print_note(fmt::format("consim: {} of {} {} complete, such as {}", open.size(),
                           analysis::count_text(runs.size(), "run"),
                           open.size() == 1 ? "isn't" : "aren't", open.front()));
  if (const auto omitted = omitted_labels(made.chart); !omitted.empty())
    print_note(
        fmt::format("consim: the legend has no room for {} curves (try --wide, --columns or a "
                    "shorter --label): {}",
                    omitted.size(), base::joined(omitted, "; ")));
  if (const std::size_t every = names_per_label(made.chart); every > 1)
    print_note(
        fmt::format("consim: the x axis has room for only one in {} of its {} labels; use --wide "
                    "or fewer --columns",
                    every, made.chart.x.names.size()));
  if (made.rows_a_point > 1)
    print_note(fmt::format("consim: each point is the mean of {} rows", made.rows_a_point));
  if (!made.left_out.empty())
    print_note(fmt::format("consim: the logarithmic axis omits non-positive values of {}",
                           base::joined(made.left_out, "; ")));
  if (made.without > 0)
    print_note(fmt::format("consim: {} complete {} no such value and {} left out", made.without,
                           made.without == 1 ? "run has" : "runs have",
                           made.without == 1 ? "is" : "are"));
}

double width_of(const PlotOptions& options) {
  return options.wide || options.by_phase ? analysis::Chart::kPageWidth
                                          : analysis::Chart::kColumnWidth;
}

analysis::Range shown_range(const PlotOptions& options) {
  if (options.shown.empty()) return analysis::ChartRequest{}.shown;
  if (options.values.size() > 1)
    reject_option("--ylim", "can't be used with several values", "expected one --value");
  analysis::Range range;
  char end = 0;
  // NOLINTNEXTLINE(cert-err34-c): the return value is checked
  const int found = std::sscanf(options.shown.c_str(), "%lf:%lf%c", &range.low, &range.high, &end);
  if (found == 2 && range.low < range.high) return range;
  reject_option("--ylim", fmt::format("found \"{}\"", options.shown),
                "expected the minimum and maximum y, such as 80:95");
}

std::int64_t last_step(const analysis::Timeline& timeline) {
  std::int64_t last = 0;
  for (const auto& activities : timeline.nodes)
    for (const analysis::Activity& activity : activities) last = std::max(last, activity.step);
  return last;
}

analysis::Period period_of(const PlotOptions& options, const analysis::Timeline& timeline) {
  std::int64_t first = 0, last = 0;
  char end = 0;
  // NOLINTNEXTLINE(cert-err34-c): the return value is checked
  const bool good = std::sscanf(options.timeline.c_str(), "%ld:%ld%c", &first, &last, &end) == 2;
  const analysis::Period period = good ? steps_of(timeline, first, last) : analysis::Period{};
  if (period.begin < period.end) return period;
  reject_option(
      "--timeline", fmt::format("found \"{}\"", options.timeline),
      fmt::format("expected the first and the last step to draw, from 0 to {}, such as 0:3",
                  last_step(timeline)));
}

int draw_timeline(const PlotOptions& options) {
  if (options.results.size() > 1)
    reject_option("--timeline", "can't be used with several results", "expected one result");
  const analysis::Timeline timeline =
      analysis::timeline_of(run::read_traced(options.results.front()));
  write_figure(options.output, draw(timeline, period_of(options, timeline), width_of(options)),
               options.overwrite);
  return kDone;
}

// Final values belong to single results, so only curves over the training are joined.
run::ResultParts plotted_parts(const PlotOptions& options) {
  const bool has_curves = options.against.empty() || progress_of(options.against).has_value();
  return has_curves && !options.by_phase && !options.separate ? run::ResultParts::kJoined
                                                              : run::ResultParts::kSeparate;
}

int plot_results(const PlotOptions& options) {
  require_figure_name("--output", options.output);
  if (!options.timeline.empty()) return draw_timeline(options);
  if (!options.script.empty() && !options.script.ends_with(".py"))
    reject_option("--script", fmt::format("found \"{}\"", options.script),
                  "expected a name that ends in .py");
  std::vector<ComparedRun> runs = run::read_runs(options.results, {"seed", options.columns},
                                                 print_one_note, plotted_parts(options));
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
  print_notes(budget_notes(runs, all));
  require_room(options, runs);
  const auto* axis = std::get_if<analysis::KeyAxis>(&against);
  label_runs(runs,
             {.by = options.by, .axis = axis == nullptr ? "" : axis->key, .for_figure = true});
  if (!options.columns.empty())
    for (ComparedRun& one : runs) one.column = run::column_title(options.columns, one.column);
  rename_runs(runs, options.labels);
  run::drop_parts_counted_twice(runs);
  const bool averages_only_seeds = options.by_phase || x_value != nullptr;
  if (!averages_only_seeds)
    note_mixed_configs(runs, axis == nullptr ? "" : axis->key, print_one_note);
  const analysis::ChartRequest request{.values = values,
                                       .against = against,
                                       .log_x = options.logarithmic.find('x') != std::string::npos,
                                       .log_y = options.logarithmic.find('y') != std::string::npos,
                                       .width = width_of(options),
                                       .shown = shown_range(options)};
  const std::vector<analysis::ChartRun> drawn = chart_runs(runs, against);
  const analysis::RunChart made =
      options.by_phase ? chart_by_phase(drawn, request) : chart_of(drawn, request);
  write_figure(options.output, draw(made.chart), options.overwrite);
  if (!options.script.empty())
    write_file(options.script, matplotlib_script(made.chart, options.output), options.overwrite);
  note(runs, made);
  return kDone;
}

}  // namespace

Command plot_command(CLI::App& program) {
  const auto options = std::make_shared<PlotOptions>();
  CLI::App* app = program.add_subcommand(
      "plot", "Plot results as a publication-quality figure in PDF, SVG or PNG");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("-o,--output", options->output, "file to write: *.pdf, *.svg or *.png")
      ->required();
  app->add_option("--value", options->values,
                  "metric to plot, as in `consim table`; repeat it for stacked panels (default: "
                  "the test metric, or else the loss)")
      ->allow_extra_args(false)
      ->take_all();
  app->add_option(
      "--against", options->against,
      "x axis: epoch, step, round, simulated_time, bytes_sent, a scenario key or a per-run "
      "metric (default: epoch, or step for scripts)");
  app->add_option("--by", options->by,
                  "scenario key with one curve per value; repeatable (default: all keys in which "
                  "the runs differ)")
      ->allow_extra_args(false)
      ->take_all();
  app->add_option("--columns", options->columns,
                  "scenario key with one panel per value, side by side");
  add_label_option(*app, options->labels);
  app->add_option("--timeline", options->timeline,
                  "plot each node's activity over a range of steps, such as 0:3; needs a single "
                  "result with output.trace");
  app->add_option("--log", options->logarithmic, "logarithmic axes: x, y or xy")
      ->check(CLI::IsMember({"x", "y", "xy"}));
  app->add_option("--ylim", options->shown,
                  "plot only points in this y range, such as 80:95 for an accuracy");
  app->add_flag("--separate", options->separate,
                "don't join results that continue one another through workload.start_from");
  app->add_flag("--wide", options->wide, "use the full page width (6.75 in) instead of one column");
  app->add_option("--script", options->script,
                  "also write a Python script that draws the figure with matplotlib");
  app->add_flag("--overwrite", options->overwrite, "replace existing files");
  app->add_flag("--by-phase", options->by_phase,
                "plot the generalization gap, or --value, against each phase's consensus distance")
      ->excludes("--against", "--columns", "--timeline");
  for (const char* curves : {"--value", "--against", "--by", "--columns", "--label", "--log",
                             "--script", "--ylim", "--separate"})
    app->get_option("--timeline")->excludes(curves);
  app->footer(
      "Runs that differ only in their seeds form one curve: their mean, with a shaded band from\n"
      "the minimum to the maximum. Against a per-run metric, they form one point with error "
      "bars.\n\n"
      "Examples:\n"
      "  consim plot results/ -o accuracy.pdf\n"
      "  consim plot results/ -o time.pdf --against simulated_time --columns topology.family\n"
      "  consim plot results/ -o distance.svg --value consensus_distance --log y --wide\n"
      "  consim plot results/ -o gap.pdf --against spectral_gap --log x\n"
      "  consim plot results/ -o nodes.pdf --against topology.nodes \\\n"
      "    --value 'simulated_time_with_average@test_accuracy>=80%'");
  return {app, [options] { return plot_results(*options); }};
}

}  // namespace consim::apps
