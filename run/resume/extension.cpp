#include "run/resume/extension.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <variant>

#include "base/errors.h"
#include "base/option_names.h"
#include "run/assembly/client_rounds.h"
#include "run/inputs/stored_run.h"
#include "run/resume/checkpoints.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "sim/results/schema.h"

namespace consim::run {

using namespace scenarios;
namespace fs = std::filesystem;

namespace {

std::string obstacle_in(const std::string& key, const sim::LearningRate& rate) {
  if (rate.schedule == sim::Decay::kCosine) return key + " is a cosine over the whole run";
  if (rate.has_end()) return key + " decays until the end of the run";
  return rate.decay_at.empty() ? "" : key + ".decay_at has fractions of the run";
}

std::string obstacle_in_phases(const Scenario& scenario) {
  for (std::size_t i = 0; i < scenario.phase.size(); ++i) {
    const Phase& phase = scenario.phase[i];
    if (phase.until && i + 1 < scenario.phase.size())
      return fmt::format("phase.{}.until is a fraction of the run, unlike until_epoch", i);
    if (!phase.optimizer || !phase.optimizer->learning_rate) continue;
    const std::string key = fmt::format("phase.{}.optimizer.learning_rate", i);
    if (std::string found = obstacle_in(key, *phase.optimizer->learning_rate); !found.empty())
      return found;
  }
  if (phases_run(scenario) < scenario.phase.size()) return "run.end_after_phase sets the end";
  if (!scenario.phase.empty() && scenario.phase.back().until_epoch)
    return "until_epoch of the last phase sets the end";
  return "";
}

bool differ_only_in_length(Scenario stored, const Scenario& scenario) {
  stored.run.epochs = scenario.run.epochs;
  stored.run.steps = scenario.run.steps;
  stored.run.rounds = scenario.run.rounds;
  return differences(stored, scenario).empty();
}

std::int64_t steps_of(const RunConfig& run, std::int64_t steps_per_epoch) {
  return run.steps ? *run.steps : *run.epochs * steps_per_epoch;
}

// Returns whether the output is a finished run that `scenario` extends.
bool is_extended(const fs::path& output, const Scenario& scenario) {
  Scenario stored = stored_like(scenario, results::read_description(output));
  if ((stored.run.epochs == scenario.run.epochs && stored.run.steps == scenario.run.steps) ||
      (scenario.run.rounds && stored.run.rounds == scenario.run.rounds))
    return false;
  const bool was_extendable = stored.output.extendable;
  stored.output.extendable |= scenario.output.extendable;
  if (!differ_only_in_length(stored, scenario)) return false;
  const results::ResultFile file = results::read_result(output, results::Contents::kWithoutEvents);
  if (!has_ended(file.summary.status) || file.steps.empty()) return false;
  const results::StepRow& last = file.steps.back();
  const std::int64_t epoch = std::llround(static_cast<double>(last.step) / last.epoch);
  const std::int64_t before = steps_of(stored.run, epoch), now = steps_of(scenario.run, epoch);
  if (now <= before) return false;
  std::string cause = obstacle_to_extension(scenario);
  if (cause.empty() && !file.summary.reason.empty())
    cause = fmt::format("it ended early ({})", file.summary.reason);
  if (cause.empty() && !was_extendable) cause = "it was run without output.extendable = true";
  if (cause.empty()) return true;
  throw base::InputError(base::Problem{
      .file = output.string(),
      .key = length_key(scenario.run),
      .what = fmt::format("the run can't be extended from {} to {} steps, since {}", before, now,
                          cause),
      .allowed =
          "choose another output, or start over with " + base::spelled(base::kOverwriteOption)});
}

}  // namespace

std::string obstacle_to_extension(const Scenario& scenario) {
  for (const std::string& found :
       {obstacle_in("optimizer.learning_rate", scenario.optimizer.learning_rate),
        obstacle_in_phases(scenario)})
    if (!found.empty()) return found;
  const std::size_t last = phases_run(scenario) - 1;
  const AlgorithmConfig& algorithm = algorithm_of(scenario, last);
  if (sim::is_users_own(algorithm.rule))
    return "a custom algorithm may read the steps or the progress of the run";
  if (counts_its_steps(algorithm))
    return fmt::format("\"{}\" depends on the progress of the run", sim::rule_name(algorithm.rule));
  if (const auto references = control_references(scenario); !references.empty())
    return references.front().key + " is a run of the same length";
  if (std::holds_alternative<sim::RandomMembers>(scenario.cluster.members))
    return "cluster.members draws its steps from the whole run";
  return "";
}

std::optional<results::ResultFile> final_result(const fs::path& output, const Scenario& scenario) {
  if (fs::exists(output) && is_extended(output, scenario)) return std::nullopt;
  return ended_result(output, scenario);
}

std::optional<record::Checkpoint> extension_checkpoint(const fs::path& output,
                                                       const Scenario& scenario,
                                                       const Assembly& parts) {
  if (!scenario.output.extendable || !fs::exists(output)) return std::nullopt;
  std::optional<record::Checkpoint> found = record::read_checkpoint(record::extension_path(output));
  if (!found) return std::nullopt;
  const Scenario stored = stored_like(scenario, *found, output);
  const bool fits = differ_only_in_length(stored, scenario) &&
                    steps_of(stored.run, parts.machine.steps_per_epoch) <= parts.plan.steps;
  return fits ? found : std::nullopt;
}

ExtensionPoint::ExtensionPoint(const Scenario& scenario, const Assembly& parts)
    : is_pending_(scenario.output.extendable && obstacle_to_extension(scenario).empty()),
      last_step_(std::min(parts.plan.steps - 1, steps_before_cut(parts, parts.plan.steps))) {}

bool ExtensionPoint::is_due(std::int64_t done, std::int64_t furthest) {
  max_lead_ = std::max(max_lead_, furthest - done);
  return is_pending_ && furthest < last_step_ && last_step_ - furthest <= 2 * max_lead_ + 2;
}

}  // namespace consim::run
