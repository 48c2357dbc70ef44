#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "analysis/aligned_text.h"
#include "analysis/new_file.h"
#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/inputs/scenario_source.h"
#include "run/timing/calibration.h"
#include "run/timing/probe.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/load.h"

namespace consim::apps {
namespace {

struct CalibrateOptions {
  std::string scenario, measured, output;
  std::vector<std::string> keys, overrides;
  bool overwrite = false, json = false;
};

std::string step_time_text(double seconds) {
  return seconds < 1 ? fmt::format("{:.4g} ms", 1e3 * seconds) : fmt::format("{:.4g} s", seconds);
}

std::string measurement_table(const std::vector<run::MeasuredStep>& rows,
                              std::vector<double> left) {
  std::vector<std::vector<std::string>> lines(1);
  for (const std::string& change : rows.front().overrides)
    lines.front().push_back(change.substr(0, change.find('=')));
  for (const char* name : {"measured", "simulated", "difference"}) lines.front().push_back(name);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    std::vector<std::string>& line = lines.emplace_back();
    for (const std::string& change : rows[i].overrides)
      line.push_back(change.substr(change.find('=') + 1));
    line.push_back(step_time_text(rows[i].seconds));
    line.push_back(step_time_text(rows[i].seconds * (1 + left[i])));
    line.push_back(fmt::format("{:+.1f} %", 100 * left[i]));
  }
  for (double& one : left) one = std::abs(one);
  std::ranges::sort(left);
  return analysis::aligned(lines) +
         fmt::format("\nabsolute error: median {:.1f} %, maximum {:.1f} %\n",
                     50 * (left[(left.size() - 1) / 2] + left[left.size() / 2]), 100 * left.back());
}

std::string key_table(const std::vector<run::FittedKey>& keys) {
  std::vector<std::vector<std::string>> lines = {{"key", "was", "fitted", "error"}};
  for (const run::FittedKey& one : keys)
    lines.push_back(
        {one.key, one.initial, one.fitted,
         std::isfinite(one.error) ? fmt::format("± {:.2g} %", 100 * one.error) : "unknown"});
  return analysis::aligned(lines);
}

Json calibration_json(const run::Calibration& found) {
  Json result{
      {"values", Json::object()}, {"errors", Json::object()}, {"differences", found.differences}};
  for (const run::FittedKey& one : found.keys) {
    result["values"][one.key] = one.fitted;
    result["errors"][one.key] = one.error;
  }
  return result;
}

int calibrate_from_probe(const CalibrateOptions& options) {
  if (std::ranges::contains(scenarios::example_names(), options.scenario))
    throw base::InputError(
        base::Problem{.key = "--measured", .what = "is required for a scenario"});
  const run::ProbedCluster found = run::probed_cluster(options.scenario);
  if (!options.output.empty()) analysis::write_file(options.output, found.toml, options.overwrite);
  Json result = calibration_json({{}, found.differences, {}, {}});
  result["cluster"] = found.toml;
  if (options.json)
    print_json(result);
  else
    print_text(found.toml + "\n" + measurement_table(found.checks.rows, found.differences));
  return kDone;
}

int calibrate(const CalibrateOptions& options) {
  if (options.measured.empty()) return calibrate_from_probe(options);
  if (!options.output.empty() && options.keys.empty())
    throw base::InputError(base::Problem{.key = "--output", .what = "requires --fit"});
  const scenarios::NamedText source = run::read_any(options.scenario, print_one_note);
  const auto with = [&](const std::vector<std::string>& more) {
    std::vector<std::string> all = options.overrides;
    all.insert(all.end(), more.begin(), more.end());
    return all;
  };
  const auto load = [&](const std::vector<std::string>& more) {
    return scenarios::parse_scenario(source.text, {options.scenario, source.file.parent_path()},
                                     with(more));
  };
  const std::vector<std::string> needed =
      run::needed_overrides(load, [&] { return run::read_measured_steps(options.measured); });
  // Only load_any() has the notes on the file, but a pipe can't be read again.
  std::vector<std::string> notes;
  const scenarios::Scenario scenario =
      std::filesystem::is_other(options.scenario)
          ? load(needed)
          : run::load_any(options.scenario, with(needed), notes, [](const std::string&) {});
  print_notes(notes);
  const run::MeasuredSteps measured =
      run::read_measured_steps(options.measured, nodes(scenario.topology));
  if (!measured.note.empty()) print_note(measured.note);
  const run::Calibration found = run::calibrate(
      scenario, measured,
      {.keys = options.keys, .keys_name = "--fit", .file = options.scenario, .load = load});
  if (!options.output.empty())
    analysis::write_file(options.output, found.scenario, options.overwrite);
  if (options.json)
    print_json(calibration_json(found));
  else
    print_text(measurement_table(measured.rows, found.differences) +
               (found.keys.empty() ? "" : "\n" + key_table(found.keys)));
  print_notes(found.notes);
  return kDone;
}

}  // namespace

Command calibrate_command(CLI::App& program) {
  const auto options = std::make_shared<CalibrateOptions>();
  CLI::App* app = program.add_subcommand(
      "calibrate", "Compare simulated and measured step times, and fit cluster parameters");
  app->add_option("scenario", options->scenario,
                  "scenario or result file; without --measured, the output of the probe")
      ->required();
  CLI::Option* measured = app->add_option(
      "--measured", options->measured,
      "CSV file of measured step times, with a column for each key that varies, or the "
      "output of all_reduce_perf from nccl-tests");
  add_repeated_option(*app, "--fit", options->keys, "a key of [cluster] to fit; repeatable")
      ->needs(measured);
  add_repeated_option(*app, "--set", options->overrides, "override a key: --set topology.nodes=8")
      ->needs(measured);
  app->add_option("-o,--output", options->output,
                  "write the scenario with the fitted values here, or the probe's [cluster] table");
  app->add_flag("--overwrite", options->overwrite, "replace an existing output");
  app->add_flag("--json", options->json, "print one JSON object");
  app->footer(
      "Without --fit the times are only compared.\n\n"
      "The fit starts from the values in the scenario or its profiles. It minimizes relative\n"
      "errors, so short and long steps have equal weight. No model is trained.\n\n"
      "Example, with a file whose header is topology.nodes,step_seconds:\n"
      "  consim calibrate mine.toml --measured steps.csv --fit cluster.network.latency \\\n"
      "    --fit cluster.network.bandwidth -o fitted.toml\n\n"
      "Example, with the output of the program that consim init probe.py writes:\n"
      "  consim calibrate probe.json -o cluster.toml");
  return {app, [options] { return calibrate(*options); }};
}

}  // namespace consim::apps
