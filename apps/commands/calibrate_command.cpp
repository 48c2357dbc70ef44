#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "analysis/aligned_text.h"
#include "analysis/least_squares.h"
#include "apps/command.h"
#include "apps/measured_steps.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/write_file.h"
#include "base/errors.h"
#include "base/files.h"
#include "run/assembly/limits.h"
#include "run/assembly/machine.h"
#include "scenarios/loading/load.h"
#include "sim/cluster/network_cost.h"
#include "sim/cluster/nodes/profiles.h"
#include "sim/kernel/engine.h"

namespace consim::apps {

namespace {

using Overrides = std::vector<std::string>;  ///< key=value

using scenarios::Scenario;

struct FirstStep final : sim::Observer {
  bool on_step_end(const sim::StepEnd& end) override {
    if (end.step == 0) time = end.time;
    return false;
  }
  base::Time time;
};

// Returns the simulated step time, without training: the mean over all steps but the first, which
// may wait for an initial parameter average. A one-step run gives that step's time. Infinite if the
// simulation doesn't finish.
double step_seconds(const run::Assembly& parts) {
  sim::Variables variables;
  const auto algorithm = make_algorithm(parts, variables);
  FirstStep first;
  sim::Engine engine(
      parts.machine.cluster,
      {.algorithm = *algorithm, .observer = first, .sizes = message_sizes(parts, variables)});
  engine.start();
  if (engine.run() != sim::Engine::Outcome::kFinished)
    return std::numeric_limits<double>::infinity();
  const std::int64_t steps = parts.plan.steps;
  if (steps == 1) return base::seconds(engine.now());
  return base::seconds(engine.now() - first.time) / static_cast<double>(steps - 1);
}

struct CalibrateOptions {
  std::string scenario, measured, output;
  std::vector<std::string> keys, overrides;
  bool overwrite = false, json = false;
};

// Removes from `effect` its components along the orthonormal `others`, and normalizes it. Returns
// false if almost nothing is left.
bool orthonormalize(std::vector<double>& effect, const std::vector<std::vector<double>>& others) {
  constexpr double kMinEffect = 1e-3;  // a relative change of the times, well above their rounding
  const auto dot = [&](const std::vector<double>& other) {
    return std::inner_product(effect.begin(), effect.end(), other.begin(), 0.0);
  };
  for (const std::vector<double>& other : others) {
    const double along = dot(other);
    for (std::size_t i = 0; i < effect.size(); ++i) effect[i] -= along * other[i];
  }
  const double norm = std::sqrt(dot(effect));
  if (!(norm > kMinEffect)) return false;
  for (double& one : effect) one /= norm;
  return true;
}

// Rounds to four significant digits, for readability.
double rounded(double value) { return std::stod(fmt::format("{:.4g}", value)); }

std::string time(double seconds) {
  return seconds < 1 ? fmt::format("{:.4g} ms", 1e3 * seconds) : fmt::format("{:.4g} s", seconds);
}

// Multiplies a duration, bandwidth or number by `factor`. Returns "" for anything else, and for 0.
std::string scaled(const std::string& text, double factor) {
  if (const auto time = base::parse_duration(text); time && time->count() > 0) {
    const double nanoseconds = rounded(static_cast<double>(time->count()) * factor);
    if (nanoseconds > 1e18) return fmt::format("{} s", nanoseconds / 1e9);  // too long for a key
    return base::to_string(base::Duration{std::max<std::int64_t>(1, std::llround(nanoseconds))});
  }
  if (const auto rate = base::parse_bandwidth(text))
    return base::to_string(base::Bandwidth{rounded(rate->bytes_per_second * factor)});
  const auto number = base::split_number_and_unit(text);
  if (!number || !number->unit.empty() || !(number->value > 0)) return {};
  return fmt::format("{}", rounded(number->value * factor));
}

// Expands device and link profiles into explicit scenario keys if any of their values is changed.
void expand_profiles(Scenario& scenario, const std::vector<std::string>& changes) {
  const auto changes_any = [&](const std::string& begin) {
    return std::ranges::any_of(changes, [&](const auto& key) { return key.starts_with(begin); });
  };
  // On its own, matrix_efficiency applies to all matrix operators, as it does in a custom profile.
  const bool has_one_efficiency = changes_any("cluster.device.matrix_efficiency") &&
                                  !changes_any("cluster.device.product_efficiency") &&
                                  !changes_any("cluster.device.attention_efficiency");
  for (scenarios::DeviceChoice& device : scenario.cluster.device) {
    const auto* name = std::get_if<std::string>(&device);
    if (name == nullptr || !changes_any("cluster.device.")) continue;
    sim::Device profile = sim::load_device(*name);
    if (has_one_efficiency)
      profile.product_efficiency = profile.attention_efficiency = std::nullopt;
    device = profile;
  }
  scenarios::NetworkConfig& network = scenario.cluster.network;
  const bool opens_link = changes_any("cluster.network.latency") ||
                          changes_any("cluster.network.bandwidth") ||
                          changes_any("cluster.network.port");
  if (!network.link || !opens_link) return;
  const sim::LinkProfile link = sim::load_link(*network.link);
  network.latency = link.latency;
  network.bandwidth = link.bandwidth;
  if (network.sharing == sim::Sharing::kFlows && !network.port && link.port)
    network.port = {base::Bandwidth{link.port->bytes_per_second *
                                    (network.servers ? network.servers->ports : 1)}};
  network.link.reset();
}

// Sets cluster.step_time from the device profile, as the starting point of the fit.
void set_initial_step_time(Scenario& scenario) {
  if (scenario.cluster.step_time) return;
  const run::Machine machine = run::make_machine(scenario, run::make_task(scenario));
  scenario.cluster.step_time = scenarios::StepTimeConfig{{machine.cluster.step_time.front()}};
}

class Calibration {
 public:
  explicit Calibration(const CalibrateOptions& options) : options_(options) {
    Scenario scenario = load_any(options.scenario, options.overrides);
    read_rows(nodes(scenario.topology));
    std::vector<std::string> changed = options.keys;
    const std::vector<std::string>& columns = rows_.front().overrides;
    changed.insert(changed.end(), columns.begin(), columns.end());
    expand_profiles(scenario, changed);
    if (std::ranges::find(options.keys, "cluster.step_time") != options.keys.end())
      set_initial_step_time(scenario);
    whole_text_ = to_toml(scenario);
    text_ = without_training(scenario);
    for (const std::string& key : options.keys) {
      const std::string value = scenarios::value_of(scenario, key);
      const std::vector<std::string> known = scenarios::keys_of(scenario);
      if (value == scenarios::kNotGiven && std::ranges::find(known, key) == known.end())
        reject_option("--fit", "the scenario has no key " + key, "expected a key of [cluster]",
                      base::nearest(key, known));
      if (!key.starts_with("cluster.") || scaled(value, 1).empty())
        reject_option("--fit", fmt::format("{} is {}", key, value),
                      "expected a key of [cluster] whose starting value is a positive duration, "
                      "bandwidth or number; set one with --set");
      if (!is_continuous(key, value))
        reject_option("--fit", fmt::format("{} = {} can't be fitted", key, value),
                      "expected a key with continuous values");
      if (std::ranges::count(options.keys, key) > 1)
        reject_option("--fit", key + " is given twice", "expected each key once");
      start_.push_back(value);
    }
    if (rows_.size() < options.keys.size())
      reject_option("--fit",
                    fmt::format("{} keys for {} measurements", options.keys.size(), rows_.size()),
                    "expected at least as many measurements");
    const std::vector<double> unchanged(start_.size(), 0);
    for (const MeasuredStep& row : rows_)
      if (!parts_.contains(row.overrides))
        parts_.emplace(row.overrides, run::assemble(scenario_of(row, unchanged)));
  }

  void fit() {
    if (start_.empty()) return;
    fit_ = analysis::least_squares([&](const auto& x) { return residuals(x); },
                                   std::vector<double>(start_.size(), 0));
    if (are_all_reduces_) require_determined();
    require_determined_server();
  }

  std::string value(std::size_t k) const { return scaled(start_[k], std::exp(fit_.x[k])); }

  /// (simulated − measured) / measured, for each measurement.
  std::vector<double> differences() {
    std::vector<double> result = simulate(fit_.x);
    for (std::size_t i = 0; i < rows_.size(); ++i) result[i] = result[i] / rows_[i].seconds - 1;
    return result;
  }

  std::string table() {
    std::vector<std::vector<std::string>> lines(1);
    for (const std::string& change : rows_.front().overrides)
      lines.front().push_back(change.substr(0, change.find('=')));
    for (const char* name : {"measured", "simulated", "difference"}) lines.front().push_back(name);
    std::vector<double> left = differences();
    for (std::size_t i = 0; i < rows_.size(); ++i) {
      std::vector<std::string>& line = lines.emplace_back();
      for (const std::string& change : rows_[i].overrides)
        line.push_back(change.substr(change.find('=') + 1));
      line.push_back(time(rows_[i].seconds));
      line.push_back(time(rows_[i].seconds * (1 + left[i])));
      line.push_back(fmt::format("{:+.1f} %", 100 * left[i]));
    }
    for (double& one : left) one = std::abs(one);
    std::ranges::sort(left);
    return analysis::aligned(lines) +
           fmt::format("\nabsolute error: median {:.1f} %, maximum {:.1f} %\n",
                       50 * (left[(left.size() - 1) / 2] + left[left.size() / 2]),
                       100 * left.back());
  }

  std::string values() const {
    std::vector<std::vector<std::string>> lines = {{"key", "was", "fitted", "error"}};
    for (std::size_t k = 0; k < start_.size(); ++k)
      lines.push_back({options_.keys[k], start_[k], value(k),
                       std::isfinite(fit_.error[k]) ? fmt::format("± {:.2g} %", 100 * fit_.error[k])
                                                    : "unknown"});
    return analysis::aligned(lines);
  }

  Json json() {
    Json result{
        {"values", Json::object()}, {"errors", Json::object()}, {"differences", Json::array()}};
    for (std::size_t k = 0; k < start_.size(); ++k) {
      result["values"][options_.keys[k]] = value(k);
      result["errors"][options_.keys[k]] = number(fit_.error[k]);
    }
    for (const double one : differences()) result["differences"].push_back(number(one));
    return result;
  }

  /// Returns a warning for each key that the measurements don't determine.
  std::vector<std::string> warnings() const {
    if (start_.empty()) return {};
    if (rows_.size() == start_.size())
      return {"consim: error estimates need more measurements than keys"};
    std::vector<std::string> lines;
    for (std::size_t k = 0; k < start_.size(); ++k)
      if (!(fit_.error[k] < 0.5))
        lines.push_back("consim: these measurements don't determine " + options_.keys[k]);
    return lines;
  }

  /// The scenario with the fitted values.
  std::string scenario_text() const {
    return to_toml(
        scenarios::parse_scenario(whole_text_, {.file = options_.scenario}, changes(fit_.x)));
  }

 private:
  // The server's bandwidth affects a step only while its link is the bottleneck.
  void require_determined_server() {
    const auto found = std::ranges::find(options_.keys, "cluster.network.server_bandwidth");
    if (found == options_.keys.end()) return;
    const auto k = static_cast<std::size_t>(found - options_.keys.begin());
    std::vector<double> faster = fit_.x;
    faster[k] += 0.1;
    const std::vector<double> before = simulate(fit_.x), after = simulate(faster);
    const auto is_close = [](double a, double b) { return std::abs(a / b - 1) < 1e-3; };
    const bool is_certain = rows_.size() > start_.size() ? fit_.error[k] < 0.5 : start_.size() == 1;
    if (is_certain && !std::ranges::equal(before, after, is_close)) return;
    reject_option("--fit", "these measurements don't determine " + *found,
                  "expected more measurements in which the server's link is the bottleneck");
  }

  void read_rows(int scenario_nodes) {
    MeasuredSteps steps = read_measured_steps(options_.measured, scenario_nodes);
    if (!steps.note.empty()) print_note(steps.note);
    rows_ = std::move(steps.rows);
    are_all_reduces_ = steps.are_all_reduces;
    for (const std::string& key : options_.keys)
      if (are_all_reduces_ && !key.starts_with("cluster.network."))
        reject_option("--fit", "the times of nccl-tests don't determine " + key,
                      "expected a key of [cluster.network], such as cluster.network.bandwidth");
  }

  // Rejects a key that doesn't change the times, or only in a way that the other keys can imitate.
  void require_determined() {
    constexpr double kLogStep = 0.2;
    const std::vector<double> fitted = simulate(fit_.x);
    std::vector<std::vector<double>> effects;
    for (std::size_t k = 0; k < start_.size(); ++k) {
      std::vector<double> x = fit_.x;
      x[k] += kLogStep;
      if (!residuals(x)) x[k] -= 2 * kLogStep;
      std::vector<double> effect = simulate(x);
      for (std::size_t i = 0; i < effect.size(); ++i) effect[i] = effect[i] / fitted[i] - 1;
      if (!orthonormalize(effect, effects))
        reject_option("--fit", "these times of nccl-tests don't determine " + options_.keys[k],
                      "expected keys with distinct effects on an all-reduce, starting values of "
                      "the right magnitude, and both small and large messages");
      effects.push_back(std::move(effect));
    }
  }

  std::string without_training(Scenario scenario) const {
    scenario.run.timing_only = true;
    scenario.run.stop_when = {};
    scenario.output.models = scenarios::StoredModels::kNone;
    std::string text = to_toml(scenario);
    try {
      scenarios::parse_scenario(text, {.file = options_.scenario});
    } catch (const base::InputError&) {
      throw base::InputError(
          base::Problem{.file = options_.scenario,
                        .what = "its number of gossip rounds depends on the training",
                        .allowed = "expected a scenario without consensus control"});
    }
    return text;
  }

  // Returns false for integer keys. Tries both directions, since the value may be at a bound.
  bool is_continuous(const std::string& key, const std::string& value) const {
    const auto can_be = [&](double factor) {
      try {
        scenarios::parse_scenario(text_, {.file = options_.scenario},
                                  {key + "=" + scaled(value, factor)});
        return true;
      } catch (const base::InputError&) {
        return false;
      }
    };
    return can_be(0.99) || can_be(1.01);
  }

  std::vector<std::string> changes(const std::vector<double>& x) const {
    std::vector<std::string> result;
    for (std::size_t k = 0; k < x.size(); ++k)
      result.push_back(options_.keys[k] + "=" + scaled(start_[k], std::exp(x[k])));
    return result;
  }

  Scenario scenario_of(const MeasuredStep& row, const std::vector<double>& x) const {
    std::vector<std::string> overrides = changes(x);
    overrides.insert(overrides.end(), row.overrides.begin(), row.overrides.end());
    try {
      return scenarios::parse_scenario(text_, {.file = options_.scenario}, overrides);
    } catch (const base::InputError& error) {
      base::Problem first = error.problems().front();
      first.file = options_.measured;
      first.line = row.line;
      first.column = 1;
      throw base::InputError(std::move(first));
    }
  }

  // Returns the simulated time of a step, or of an all-reduce alone, in seconds.
  double simulate(const MeasuredStep& row, const std::vector<double>& x) {
    const Scenario scenario = scenario_of(row, x);
    run::Assembly& parts = parts_.at(row.overrides);
    run::Machine& machine = parts.machine;
    machine.cluster = run::make_cluster(scenario, machine.work, machine.cluster.message_size);
    run::check_durations(scenario, parts);
    if (!are_all_reduces_) return step_seconds(parts);
    const sim::Cluster& cluster = machine.cluster;
    return base::seconds(
        all_reduce_cost(cluster, cluster.all_reduce, cluster.message_size).duration);
  }

  // Returns the step time for each measurement. Repeated configurations are simulated once.
  std::vector<double> simulate(const std::vector<double>& x) {
    std::map<Overrides, double> known;
    std::vector<double> seconds;
    for (const MeasuredStep& row : rows_) {
      if (!known.contains(row.overrides)) known[row.overrides] = simulate(row, x);
      seconds.push_back(known[row.overrides]);
    }
    return seconds;
  }

  // Returns log(simulated / measured) for each measurement.
  std::optional<std::vector<double>> residuals(const std::vector<double>& x) {
    constexpr double kMaxLogFactor = 14;  // a factor of a million
    if (std::ranges::any_of(x, [](double one) { return !(std::abs(one) < kMaxLogFactor); }))
      return {};
    try {
      std::vector<double> left = simulate(x);
      for (std::size_t i = 0; i < rows_.size(); ++i) left[i] = std::log(left[i] / rows_[i].seconds);
      return left;
    } catch (const base::InputError&) {
      return std::nullopt;  // an efficiency above 1, for example
    }
  }

  const CalibrateOptions& options_;
  std::vector<MeasuredStep> rows_;
  bool are_all_reduces_ = false;
  std::string whole_text_;          ///< the resolved scenario
  std::string text_;                ///< the scenario in timing-only mode
  std::vector<std::string> start_;  ///< starting value of each key
  std::map<Overrides, run::Assembly> parts_;
  analysis::Fit fit_;
};

int calibrate(const CalibrateOptions& options) {
  Calibration calibration(options);
  calibration.fit();
  if (!options.output.empty())
    write_file(options.output, calibration.scenario_text(), options.overwrite);
  if (options.json)
    print_json(calibration.json());
  else
    print_text(calibration.table() + (options.keys.empty() ? "" : "\n" + calibration.values()));
  for (const std::string& warning : calibration.warnings()) print_note(warning);
  return kDone;
}

}  // namespace

Command calibrate_command(CLI::App& program) {
  const auto options = std::make_shared<CalibrateOptions>();
  CLI::App* app = program.add_subcommand(
      "calibrate", "Compare simulated and measured step times, and fit cluster parameters");
  app->add_option("scenario", options->scenario, "scenario file, or result file")->required();
  app->add_option("--measured", options->measured,
                  "CSV file of measured step times, with a column for each key that varies, or the "
                  "output of all_reduce_perf from nccl-tests")
      ->required();
  CLI::Option* fit =
      app->add_option("--fit", options->keys, "a key of [cluster] to fit; repeatable")
          ->allow_extra_args(false)
          ->take_all();
  app->add_option("--set", options->overrides, "override a key: --set topology.nodes=8")
      ->allow_extra_args(false)
      ->take_all();
  app->add_option("-o,--output", options->output, "write the scenario with the fitted values here")
      ->needs(fit);
  app->add_flag("--overwrite", options->overwrite, "replace an existing output");
  app->add_flag("--json", options->json, "print one JSON object");
  app->footer(
      "Without --fit the times are only compared.\n\n"
      "The fit starts from the values in the scenario or its profiles. It minimizes relative\n"
      "errors, so short and long steps have equal weight. No model is trained.\n\n"
      "Example, with a file whose header is topology.nodes,step_seconds:\n"
      "  consim calibrate mine.toml --measured steps.csv --fit cluster.network.latency \\\n"
      "    --fit cluster.network.bandwidth -o fitted.toml");
  return {app, [options] { return calibrate(*options); }};
}

}  // namespace consim::apps
