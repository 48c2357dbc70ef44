#include "run/inputs/phase_summary.h"

#include <algorithm>
#include <cmath>

#include "scenarios/config/scenario.h"

namespace consim::run {

using namespace scenarios;
namespace {

using results::PhaseRow;
using results::ResultFile;
using results::StepRow;

// `known` is the target according to the running process or the recorded steps.
std::optional<double> target_of(const sim::Control& control, const std::optional<double>& known) {
  if (const auto* target = control.get<sim::TargetDistance>()) return target->distance;
  return control.get<sim::FractionOfMax>() ? known : std::nullopt;
}

// Returns Ξ_max, which a fraction of 0 doesn't have.
std::optional<double> reference_of(const sim::Control& control,
                                   const std::optional<double>& target) {
  const auto* part = control.get<sim::FractionOfMax>();
  if (part == nullptr || !target || part->fraction == 0) return std::nullopt;
  return *target / part->fraction;
}

// Derives phase rows from the recorded steps, treating each phase's last row as its end.
std::vector<PhaseRow> recorded_phases(const std::vector<StepRow>& steps) {
  std::vector<PhaseRow> phases;
  std::int64_t rows = 0, rounds = 0;
  for (const StepRow& step : steps) {
    if (phases.empty() || phases.back().phase != step.phase) {
      const std::int64_t start = phases.empty() ? 0 : phases.back().end;
      phases.push_back({.phase = step.phase, .start = start});
      rows = rounds = 0;
    }
    PhaseRow& phase = phases.back();
    ++rows;
    rounds += step.gossip_rounds;
    phase.end = step.step;
    phase.max_consensus_distance = step.max_consensus_distance;
    phase.mean_rounds = static_cast<double>(rounds) / static_cast<double>(rows);
  }
  return phases;
}

// Returns the row of exactly this step, or null.
const StepRow* row_of(const std::vector<StepRow>& steps, std::int64_t step) {
  const auto found = std::ranges::lower_bound(steps, step, {}, &StepRow::step);
  return found == steps.end() || found->step != step ? nullptr : &*found;
}

void fill(PhaseRow& phase, const ResultFile& file) {
  static constexpr StepRow kBeginning = {};
  const StepRow* before = phase.start == 0 ? &kBeginning : row_of(file.steps, phase.start);
  const StepRow* last = row_of(file.steps, phase.end);
  if (std::isnan(phase.simulated_seconds) && before != nullptr && last != nullptr) {
    phase.simulated_seconds = last->simulated_time - before->simulated_time;
    phase.bytes_sent = last->bytes_sent - before->bytes_sent;
  }
  if (!std::isnan(phase.test_accuracy)) return;
  for (const results::EvaluationRow& row : file.evaluations)
    if (phase.start < row.step && row.step <= phase.end) phase.test_accuracy = row.test_accuracy;
}

}  // namespace

PhaseTargets recorded_targets(const std::vector<StepRow>& steps, std::size_t phases) {
  PhaseTargets targets(phases);
  for (const StepRow& step : steps) {
    const auto phase = static_cast<std::size_t>(step.phase);
    if (phase < phases && !std::isnan(step.target_distance)) targets[phase] = step.target_distance;
  }
  return targets;
}

std::vector<PhaseSummary> phase_summaries(const Scenario& scenario,
                                          const std::vector<PhaseRow>& rows, double steps_per_epoch,
                                          const PhaseTargets& targets) {
  std::vector<PhaseSummary> phases;
  for (const PhaseRow& row : rows) {
    const auto number = static_cast<std::size_t>(row.phase);
    const Phase own = number < scenario.phase.size() ? scenario.phase[number] : Phase{};
    const AlgorithmConfig& algorithm = algorithm_of(scenario, number);
    const sim::Control& control = algorithm.control;
    const std::optional<double> target =
        target_of(control, number < targets.size() ? targets[number] : std::nullopt);
    phases.push_back({.row = row,
                      .epochs = static_cast<double>(row.end - row.start) / steps_per_epoch,
                      .topology = to_string(own.topology.value_or(scenario.topology)),
                      .control = control.text(),
                      .target = target,
                      .reference_distance = reference_of(control, target)});
    if (row.algorithm.empty()) phases.back().row.algorithm = sim::rule_name(algorithm.rule);
  }
  return phases;
}

std::vector<PhaseSummary> phase_summaries(const Scenario& scenario, const ResultFile& file) {
  std::vector<PhaseRow> rows = file.phases.empty() ? recorded_phases(file.steps) : file.phases;
  for (PhaseRow& row : rows) fill(row, file);
  const double steps_per_epoch =
      file.steps.empty() ? results::kNone
                         : static_cast<double>(file.steps.back().step) / file.steps.back().epoch;
  return phase_summaries(
      scenario, rows, steps_per_epoch,
      recorded_targets(file.steps, std::max<std::size_t>(1, scenario.phase.size())));
}

double largest_distance(const std::vector<PhaseSummary>& phases) {
  double largest = results::kNone;
  for (const PhaseSummary& phase : phases)
    largest = std::fmax(largest, phase.row.max_consensus_distance);
  return largest;
}

}  // namespace consim::run
