#include "run/timing/retiming.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "run/assembly/batch_times.h"
#include "run/inputs/stored_run.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "sim/algorithms/list.h"

namespace consim::run {
namespace {

scenarios::Scenario repeatable_scenario(const std::string& text, const std::string& file,
                                        const std::shared_ptr<const sim::AnyRule>& code) {
  if (const auto stored = scenarios::stored_scenario(text, file); !code && needs_own_code(stored))
    throw base::InputError(
        {.file = file,
         .what =
             fmt::format("can't be timed again from the result, since that needs the code of {}",
                         stored.script ? "its script" : "its algorithm"),
         .allowed = "run it with the changed cluster and run.timing_only = true"});
  scenarios::Scenario scenario = scenarios::parse_scenario(text, {.file = file});
  const auto give_code = [&](scenarios::AlgorithmConfig& algorithm) {
    if (auto* given = std::get_if<sim::GivenRule::Config>(&algorithm.rule)) given->code = code;
  };
  give_code(scenario.algorithm);
  for (scenarios::Phase& phase : scenario.phase)
    if (phase.algorithm) give_code(*phase.algorithm);
  return scenario;
}

std::int64_t epoch_length(const results::ResultFile& file) {
  if (file.steps.empty() || !(file.steps.back().epoch > 0))
    throw base::InputError({.file = file.summary.path.string(),
                            .what = "has no recorded step, so there is nothing to time again"});
  const results::StepRow& last = file.steps.back();
  return std::max<std::int64_t>(1, std::llround(static_cast<double>(last.step) / last.epoch));
}

void require_valid_record(const results::ResultFile& file, int nodes) {
  const results::ClusterRecord& record = file.cluster;
  const auto is_time = [](std::int64_t ns) {
    return ns >= 0 && ns <= base::kMaxModeledDuration.count();
  };
  // A message may hold 64 variables.
  const auto is_size = [](std::int64_t bytes) { return bytes >> (sim::kSizeBits - 6) == 0; };
  if ((record.step_ns.size() != 1 && std::ssize(record.step_ns) != nodes) ||
      !std::ranges::all_of(record.step_ns, is_time) ||
      !std::ranges::all_of(record.variable_bytes, is_size) ||
      !std::ranges::all_of(record.tensor_bytes, is_size) || !is_size(record.buffer_bytes) ||
      !is_size(file.work.message_bytes))
    base::refuse_file(file.summary.path,
                      "its step times or message sizes are missing or out of range",
                      "run it again");
}

Assembly assemble_recorded(scenarios::Scenario scenario, const results::ResultFile& file) {
  scenario.run.timing_only = true;
  Machine machine;
  machine.cluster = recorded_cluster(scenario, file);
  machine.steps_per_epoch = epoch_length(file);
  machine.client_batches = file.cluster.client_batches;
  if (!machine.client_batches.empty() && std::ssize(machine.client_batches) != clients(scenario))
    base::refuse_file(file.summary.path, "it lacks the batches of some clients", "run it again");
  const auto& [all, last] = machine.batch_factors = file.cluster.batch_factors;
  const auto is_factor = [](double factor) { return factor > 0 && std::isfinite(factor); };
  if (!std::ranges::all_of(all, is_factor) || !std::ranges::all_of(last, is_factor) ||
      (!last.empty() && std::ssize(last) != clients(scenario)))
    base::refuse_file(file.summary.path, "the times of its batches are invalid", "run it again");
  Assembly parts = assemble_on(scenario, std::move(machine));
  apply_batch_factors(parts);
  return parts;
}

}  // namespace

sim::Cluster recorded_cluster(scenarios::Scenario scenario, const results::ResultFile& file) {
  require_valid_record(file, nodes(scenario.topology));
  if (!has_slow_clients(scenario))
    scenario.cluster.stragglers = sim::NoStragglers{};  // the recorded times include them
  if (!scenario.cluster.step_time) scenario.cluster.step_time.emplace();
  std::vector<base::Duration>& nominal = scenario.cluster.step_time->nominal;
  nominal.clear();
  for (const std::int64_t ns : file.cluster.step_ns) nominal.emplace_back(ns);
  if (has_slow_clients(scenario)) nominal = {std::ranges::min(nominal)};
  sim::Cluster cluster = make_cluster(scenario, {}, {file.work.message_bytes});
  for (const std::int64_t size : file.cluster.tensor_bytes) cluster.tensors.push_back({size});
  cluster.buffer_size = {file.cluster.buffer_bytes};
  return cluster;
}

// A stored scenario has only the names of custom rules, which sim::is_users_own doesn't recognize.
bool needs_own_code(const scenarios::Scenario& scenario) {
  for (std::size_t i = 0; i < phases_run(scenario); ++i)
    if (std::holds_alternative<sim::GivenRule::Config>(algorithm_of(scenario, i).rule)) return true;
  return scenario.script || !libraries_in(scenario).empty();
}

Retiming::Retiming(const results::ResultFile& file, const std::shared_ptr<const sim::AnyRule>& code)
    : file_(file.summary.path.string()),
      text_(runnable_text(file)),
      scenario_(repeatable_scenario(text_, file_, code)),
      parts_(assemble_recorded(scenario_, file)),
      variable_bytes_(file.cluster.variable_bytes),
      steps_(file.summary.totals.steps_done) {
  if (std::ranges::any_of(parts_.phases, [](const PhaseParts& phase) {
        return gossips(phase) && phase.algorithm.control.target();
      }))
    repeat_rounds(file);
  if (std::ranges::any_of(parts_.phases, [](const PhaseParts& phase) {
        const auto* budget = phase.algorithm.control.get<sim::RoundBudget>();
        return budget != nullptr && budget->time;
      }))
    notes_.emplace_back(
        "the rounds per step stay the same; on a faster network, the time budget would buy more "
        "instead");
  if (cluster().batch_factor && scenario_.cluster.device.size() > 1)
    notes_.emplace_back(
        "the batches differ in shape, so the result can't tell what a node would save on another "
        "device; run it with that cluster.device and run.timing_only = true");
  sim::Variables variables;
  make_algorithm(parts_, variables);
  if (variables.conditional().size() > 0)
    notes_.emplace_back(
        "without training, every message is sent, also those that the run has skipped");
}

void Retiming::repeat_rounds(const results::ResultFile& file) {
  using Rounds = std::pair<std::int64_t, std::int64_t>;  // steps done, and the rounds of the last
  std::vector<Rounds> recorded;
  for (const results::StepRow& row : file.steps) recorded.emplace_back(row.step, row.gossip_rounds);
  notes_.emplace_back(
      "consensus control depends on the training, so its recorded rounds are repeated");
  if (std::ssize(recorded) < steps_)
    notes_.back() += "; a step that wasn't recorded takes those of the next recorded one";
  for (PhaseParts& phase : parts_.phases)
    phase.recorded_rounds = [recorded](std::uint32_t step) {
      const auto next = std::ranges::upper_bound(recorded, std::int64_t{step}, {}, &Rounds::first);
      return static_cast<std::uint32_t>((next == recorded.end() ? recorded.back() : *next).second);
    };
}

Retimed Retiming::with(const std::vector<std::string>& overrides) const {
  scenarios::Scenario changed = scenarios::parse_scenario(text_, {.file = file_}, overrides);
  const bool loses_learner = needs_learner(scenario_) && !needs_learner(changed);
  scenarios::ClusterConfig& config = changed.cluster;
  const bool is_modeled = !config.step_time;
  if (!config.step_time && config.stragglers == scenario_.cluster.stragglers &&
      !has_slow_clients(changed)) {
    config.step_time.emplace().nominal = cluster().step_time;
    config.stragglers = sim::NoStragglers{};  // the recorded times include them
  } else if (!config.step_time) {
    config.step_time.emplace().nominal = {std::ranges::min(cluster().step_time)};
  }
  sim::Cluster other = make_cluster(changed, {}, cluster().message_size);
  other.stays = cluster().stays;
  other.client = cluster().client;
  if (!config.message_size) {
    other.tensors = cluster().tensors;
    other.buffer_size = cluster().buffer_size;
  }
  if (is_modeled) other.batch_factor = cluster().batch_factor;
  if (loses_learner) return run_watched(parts_, other, {}, steps_);
  return run_watched(parts_, other, variable_bytes_, steps_);
}

}  // namespace consim::run
