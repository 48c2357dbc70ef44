#include "run/timing/calibration.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>
#include <map>
#include <numeric>
#include <optional>
#include <utility>

#include "analysis/least_squares.h"
#include "base/c_locale.h"
#include "base/errors.h"
#include "run/assembly/assemble.h"
#include "run/assembly/limits.h"
#include "run/assembly/network.h"
#include "run/timing/retiming.h"
#include "run/timing/suggested_keys.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/secrets.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/network_cost.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::run {
namespace {

using scenarios::Scenario;

// Returns the mean time of all steps but the first, or of the only one.
double mean_step_seconds(const Assembly& parts) {
  sim::Variables variables;
  const auto algorithm = make_algorithm(parts, variables);
  const std::vector<base::Time> ends =
      step_ends(parts.machine.cluster, *algorithm, message_sizes(parts, variables),
                std::numeric_limits<std::int64_t>::max());
  if (parts.plan.steps == 1) return base::seconds(ends.back());
  return base::seconds(ends.back() - ends.front()) / static_cast<double>(parts.plan.steps - 1);
}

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
double four_digits(double value) { return base::rounded(value, 4); }

// Multiplies a duration, bandwidth or number by `factor`. Returns "" for anything else, and for 0.
std::string scaled_value(const std::string& text, double factor) {
  if (const auto time = base::parse_duration(text); time && time->count() > 0) {
    const double nanoseconds = four_digits(static_cast<double>(time->count()) * factor);
    if (nanoseconds > 1e18) return fmt::format("{} s", nanoseconds / 1e9);  // too long for a key
    return base::to_string(base::Duration{std::max<std::int64_t>(1, std::llround(nanoseconds))});
  }
  if (const auto rate = base::parse_bandwidth(text))
    return base::to_string(base::Bandwidth{four_digits(rate->bytes_per_second * factor)});
  const auto number = base::split_number_and_unit(text);
  if (!number || !number->unit.empty() || !(number->value > 0)) return {};
  return fmt::format("{}", four_digits(number->value * factor));
}

// Expands device and link profiles into explicit scenario keys if any of their values is changed.
void open_profiles(Scenario& scenario, const std::vector<std::string>& changes) {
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
  if (!network.transport && changes_any("cluster.network.transport."))
    network.transport = (network.link ? sim::load_link(*network.link).transport : std::nullopt)
                            .value_or(sim::NcclTransport{});
  const bool changes_rates =
      changes_any("cluster.network.bandwidth") || changes_any("cluster.network.port");
  if (!network.link || !(changes_rates || changes_any("cluster.network.latency"))) return;
  const sim::LinkProfile link = outer_link(network);
  network.latency = link.latency;
  if (network.link == sim::kAutoLink && !changes_rates) return;
  if (network.link != sim::kAutoLink)
    keep_tcp(network, link, !changes_any("cluster.network.bandwidth"));
  network.bandwidth = link.bandwidth;
  if (!network.transport) network.transport = link.transport;
  if (network.sharing == sim::Sharing::kFlows && !network.port && link.port)
    network.port = {base::Bandwidth{link.port->bytes_per_second *
                                    (network.servers ? network.servers->ports : 1)}};
  network.link.reset();
}

// Expands the profiles, and returns the overrides that do the same to the scenario's source.
Overrides expand_profiles(Scenario& scenario, const std::vector<std::string>& changes) {
  const Scenario before = scenario;
  open_profiles(scenario, changes);
  std::vector<std::string> keys = {"cluster.device", "cluster.network.transport",
                                   "cluster.network.latency", "cluster.network.bandwidth",
                                   "cluster.network.port"};
  std::erase_if(keys,
                [&](const auto& key) { return value_of(before, key) == value_of(scenario, key); });
  return overrides_for(scenario, keys);
}

// The unknowns `x` are the logarithms of the factors by which the keys' starting values change.
class ClusterFit {
 public:
  ClusterFit(Scenario scenario, const MeasuredSteps& measured, const CalibrationOptions& options)
      : options_(options), measured_(measured), rows_(measured.rows), load_(options.load) {
    for (const std::string& key : options.keys)
      if (measured.are_all_reduces && !key.starts_with("cluster.network."))
        reject("the times of nccl-tests don't determine " + key,
               "expected a key of [cluster.network], such as cluster.network.bandwidth");
    std::vector<std::string> changed = options.keys;
    for (const std::string& column : rows_.front().overrides)  // `--set` can't reach into a device
      if (column.starts_with("cluster.device.") &&
          column.find_first_not_of("0123456789", column.find("device.") + 7) != column.find('='))
        changed.push_back(column);
    if (!load_)
      load_ = [text = to_toml(scenario), file = options.file](const Overrides& overrides) {
        return scenarios::parse_scenario(text, {.file = file}, overrides);
      };
    expansion_ = expand_profiles(scenario, changed);
    if (std::ranges::count(options.keys, "cluster.step_time") > 0 && !scenario.cluster.step_time)
      scenario.cluster.step_time =  // the fit starts from that of the device profile
          scenarios::StepTimeConfig{{machine_of(scenario).cluster.step_time.front()}};
    whole_text_ = to_toml(as_single_run(scenario));
    text_ = to_toml(without_training(scenario));
    for (const std::string& key : options.keys) start_.push_back(starting_value(scenario, key));
    if (rows_.size() < start_.size())
      reject(fmt::format("found {} keys, but only {} measurement{}", start_.size(), rows_.size(),
                         rows_.size() == 1 ? "" : "s"),
             "expected at least as many measurements as keys");
    fit_.x.assign(start_.size(), 0);
    for (const MeasuredStep& row : rows_)
      if (!parts_.contains(row.overrides)) {
        const Scenario one = scenario_of(row, fit_.x);
        parts_.emplace(row.overrides, assemble_on(one, machine_of(one)));
      }
  }

  Calibration solve() {
    std::vector<double> seconds = simulate(fit_.x);  // throws if the start is infeasible
    if (!start_.empty()) {
      fit_ = analysis::least_squares([&](const auto& x) { return residuals(x); }, fit_.x);
      if (measured_.are_all_reduces) require_determined();
      require_determined_server();
      seconds = simulate(fit_.x);
    }
    Calibration result;
    for (std::size_t k = 0; k < start_.size(); ++k)
      result.keys.push_back({options_.keys[k], start_[k],
                             scaled_value(start_[k], std::exp(fit_.x[k])), fit_.error[k]});
    for (std::size_t i = 0; i < rows_.size(); ++i)
      result.differences.push_back(seconds[i] / rows_[i].seconds - 1);
    result.scenario = to_toml(without_secrets(
        scenarios::parse_scenario(whole_text_, {.file = options_.file}, changes(fit_.x))));
    result.notes = notes();
    return result;
  }

 private:
  [[noreturn]] void reject(const std::string& what, const std::string& allowed,
                           const std::string& suggestion = "") const {
    throw base::InputError(base::Problem{
        .key = options_.keys_name, .what = what, .allowed = allowed, .suggestion = suggestion});
  }

  Machine machine_of(const Scenario& scenario) const {
    return make_machine(scenario, options_.make ? options_.make(scenario) : make_task(scenario));
  }

  std::string starting_value(const Scenario& scenario, const std::string& key) const {
    std::string value = scenarios::value_of(scenario, key);
    const std::vector<std::string> known = scenarios::keys_of(scenario);
    if (value == scenarios::kNotGiven && !std::ranges::contains(known, key))
      reject("the scenario has no key " + key, "expected a key of [cluster]",
             base::nearest(key, known));
    if (!key.starts_with("cluster.") || scaled_value(value, 1).empty())
      reject(fmt::format("{} is {}", key, value == scenarios::kNotGiven ? "not set" : value),
             "expected a key of [cluster] that the scenario sets to a positive duration, bandwidth "
             "or number, from which the fit starts");
    if (!is_continuous(key, value))
      reject(fmt::format("{} = {} can't be fitted", key, value),
             "expected a key with continuous values");
    if (std::ranges::count(options_.keys, key) > 1)
      reject(key + " is given twice", "expected each key once");
    return value;
  }

  std::vector<std::string> notes() const {
    if (rows_.size() == start_.size()) return {"error estimates need more measurements than keys"};
    std::vector<std::string> lines;
    for (std::size_t k = 0; k < start_.size(); ++k)
      if (!(fit_.error[k] < 0.5))
        lines.push_back("these measurements don't determine " + options_.keys[k]);
    return lines;
  }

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
    reject("these measurements don't determine " + *found,
           "expected more measurements in which the server's link is the bottleneck");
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
        reject("these times of nccl-tests don't determine " + options_.keys[k],
               "expected keys with distinct effects on an all-reduce, starting values of "
               "the right magnitude, and both small and large messages");
      effects.push_back(std::move(effect));
    }
  }

  Scenario without_training(Scenario scenario) const {
    scenario.run.timing_only = true;
    scenario.run.stop_when = {};
    scenario.output.models = scenarios::StoredModels::kNone;
    scenario.output.messages.clear();
    try {
      return scenarios::parse_scenario(to_toml(scenario), {.file = options_.file});
    } catch (const base::InputError& error) {
      if (!error.problems().front().key.ends_with(".control")) throw;
      throw base::InputError(base::Problem{
          .file = options_.file,
          .what = "its number of gossip rounds depends on the training, which a calibration skips",
          .allowed = "expected a scenario without consensus control"});
    }
  }

  // Returns false for integer keys. Tries both directions, since the value may be at a bound.
  bool is_continuous(const std::string& key, const std::string& value) const {
    const auto can_be = [&](double factor) {
      try {
        scenarios::parse_scenario(text_, {.file = options_.file},
                                  {key + "=" + scaled_value(value, factor)});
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
      result.push_back(options_.keys[k] + "=" + scaled_value(start_[k], std::exp(x[k])));
    return result;
  }

  Scenario scenario_of(const MeasuredStep& row, const std::vector<double>& x) const {
    Overrides overrides = expansion_;
    std::ranges::copy(changes(x), std::back_inserter(overrides));
    std::ranges::copy(row.overrides, std::back_inserter(overrides));
    try {
      return without_training(load_(overrides));
    } catch (const base::InputError& error) {
      base::Problem first = error.problems().front();
      first.file = measured_.source;
      first.line = row.line;
      first.column = 1;
      throw base::InputError(std::move(first));
    }
  }

  // Returns the simulated time of a step, or of an all-reduce alone, in seconds.
  double simulate(const MeasuredStep& row, const std::vector<double>& x) {
    const Scenario scenario = scenario_of(row, x);
    Assembly& parts = parts_.at(row.overrides);
    Machine& machine = parts.machine;
    const sim::Cluster before = std::exchange(
        machine.cluster, make_cluster(scenario, machine.work, machine.cluster.message_size));
    machine.cluster.tensors = before.tensors;
    machine.cluster.buffer_size = before.buffer_size;
    machine.cluster.client = parts.rounds->config().client;
    check_durations(scenario, parts);
    if (!measured_.are_all_reduces) return mean_step_seconds(parts);
    const sim::Cluster cluster = in_step(machine.cluster, 0);
    return base::seconds(
        all_reduce_cost(cluster, cluster.all_reduce, cluster.message_size).duration);
  }

  // Returns the step time for each measurement. Repeated configurations are simulated once.
  std::vector<double> simulate(const std::vector<double>& x) {
    std::map<std::vector<std::string>, double> known;
    std::vector<double> seconds;
    for (const MeasuredStep& row : rows_) {
      const auto [time, is_new] = known.try_emplace(row.overrides);
      if (is_new) time->second = simulate(row, x);
      seconds.push_back(time->second);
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

  const CalibrationOptions& options_;
  const MeasuredSteps& measured_;
  const std::vector<MeasuredStep>& rows_;
  ScenarioLoader load_;
  Overrides expansion_;                                 ///< see expand_profiles
  std::string whole_text_;                              ///< the resolved scenario
  std::string text_;                                    ///< the scenario in timing-only mode
  std::vector<std::string> start_;                      ///< starting value of each key
  std::map<std::vector<std::string>, Assembly> parts_;  ///< by a measurement's overrides
  analysis::Fit fit_;
};

}  // namespace

// If the first measurement doesn't help, loading the scenario alone reports what is wrong with it.
std::vector<std::string> needed_overrides(const ScenarioLoader& load,
                                          const std::function<MeasuredSteps()>& read) {
  Overrides needed;
  base::AllProblems alone, with_row;
  alone.of([&] { load({}); });
  if (alone.all().empty()) return {};
  with_row.of([&] { load(needed = read().rows.front().overrides); });
  return with_row.all().empty() ? needed : Overrides();
}

Calibration calibrate(scenarios::Scenario scenario, const MeasuredSteps& measured,
                      const CalibrationOptions& options) {
  return ClusterFit(std::move(scenario), measured, options).solve();
}

}  // namespace consim::run
