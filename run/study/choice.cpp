#include "run/study/choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <variant>

#include "base/c_locale.h"
#include "base/errors.h"
#include "run/answers/answer_files.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

double total_of(const std::vector<double>& seconds) {
  return std::accumulate(seconds.begin(), seconds.end(), 0.0);
}

// The target is the fraction of the mean Ξ_max, to three digits, so that it needs no reference run.
ScheduledPhase gossip_as(const StudyArm& arm, const PhaseAnswer& phase) {
  ScheduledPhase choice{phase.index, true, arm.fraction};
  if (arm.fraction)
    choice.distance = base::rounded(*arm.fraction * phase.arms.front().distance_after_mixing, 3);
  return choice;
}

bool has_optimizer_state(const StudyDesign& design) {
  const scenarios::Scenario& scenario = design.baseline;
  return design.options.has_own_optimizer ||
         std::ranges::any_of(scenario.phase, [&](const scenarios::Phase& phase) {
           const sim::Optimizer rule = optimizer_of(phase, scenario.optimizer).rule;
           const auto* sgd = std::get_if<sim::Sgd>(&rule);
           return sgd == nullptr || sgd->momentum != 0;
         });
}

OtherCollective with_collective(const StudyAnswer& answer, const StudyDesign& design,
                                const StudyClock& clock, sim::AllReduce kind) {
  const auto first_run = [](const StudyArm& arm) {
    return results::read_result(arm.first_result, results::Contents::kWithoutEvents);
  };
  std::map<const StudyArm*, std::vector<double>> known;
  const PhaseSeconds seconds_of = [&](const StudyArm& arm) {
    std::vector<double>& seconds = known[&arm];
    if (seconds.empty()) seconds = clock.times_with(first_run(arm), kind).phases;
    return seconds;
  };
  TimedSchedule best = fastest_schedule(answer, design, seconds_of);
  return {kind, collective_of(design.baseline, first_run(answer.baseline), kind),
          std::move(best.schedule), best.seconds, total_of(seconds_of(answer.ddp()))};
}

}  // namespace

const StudyArm* fastest_gossip(const PhaseAnswer& phase, const PhaseSeconds& seconds_of) {
  const StudyArm* best = nullptr;
  for (const StudyArm& arm : phase.arms)
    if (arm.is_acceptable() && !arm.trails_ddp &&
        (best == nullptr || total_of(seconds_of(arm)) < total_of(seconds_of(*best))))
      best = &arm;
  return best;
}

bool matches_ddp(const StudyAnswer& answer, const StudyDesign& design) {
  return !answer.is_ddp_usable || design.ddp_differences.empty() ||
         answer.gain_of(answer.ddp()) + answer.ddp().margin <= answer.tolerance;
}

TimedSchedule fastest_without_gossip(const StudyAnswer& answer, const StudyDesign& design,
                                     const PhaseSeconds& seconds_of) {
  const double baseline = total_of(seconds_of(answer.baseline));
  if (!answer.is_ddp_usable) return {without_gossip(design, false), baseline};
  const StudyArm& ddp = *answer.gradients;
  const double seconds = total_of(seconds_of(ddp));
  const bool is_open = !answer.is_ddp_better && ddp.verdict != analysis::Verdict::kHelpful;
  if (matches_ddp(answer, design) ? baseline < seconds : is_open && kAsFast * baseline < seconds)
    return {without_gossip(design, false), baseline};
  return {without_gossip(design, true), seconds};
}

TimedSchedule fastest_schedule(const StudyAnswer& answer, const StudyDesign& design,
                               const PhaseSeconds& seconds_of) {
  // The best choice for each phase, and its time, if the optimizers' states may differ.
  PhaseSchedule choices = without_gossip(design, false);
  const std::vector<double> baseline = seconds_of(answer.baseline), ddp = seconds_of(answer.ddp());
  std::vector<double> seconds = baseline;
  const auto offer = [&](const ScheduledPhase& choice, double time) {
    if (time >= seconds[choice.index]) return;
    choices[choice.index] = choice;
    seconds[choice.index] = time;
  };
  const bool mixes_ddp = answer.is_ddp_usable && design.has_ddp_phases();
  if (mixes_ddp && !has_optimizer_state(design))
    for (std::size_t k = 0; k < choices.size(); ++k) offer({.index = k, .is_ddp = true}, ddp[k]);
  for (const PhaseAnswer& phase : answer.phases)
    if (const StudyArm* arm = fastest_gossip(phase, seconds_of))
      offer(gossip_as(*arm, phase),
            baseline[phase.index] + (total_of(seconds_of(*arm)) - total_of(baseline)));

  // Each pass lets DDP take one more phase from the start.
  TimedSchedule best = fastest_without_gossip(answer, design, seconds_of);
  for (std::size_t k = 0; gossips(choices); ++k) {
    if (total_of(seconds) < best.seconds) best = {choices, total_of(seconds)};
    if (!mixes_ddp) break;
    choices[k] = {.index = k, .is_ddp = true};
    seconds[k] = ddp[k];
  }
  return best;
}

std::vector<OtherCollective> other_collectives(StudyAnswer& answer, const StudyDesign& design,
                                               const StudyClock& clock) {
  using enum sim::AllReduce;
  if (answer.collective == "server" || answer.collective == "store") return {};
  const sim::AllReduce own = design.baseline.cluster.network.collective;
  std::vector<OtherCollective> others;
  try {
    if (own != kNccl && own != kGloo && own != kBackend)
      others.push_back(with_collective(answer, design, clock, kNccl));
    if (own != kFastest) others.push_back(with_collective(answer, design, clock, kFastest));
  } catch (const base::InputError& error) {
    answer.notes.push_back(fmt::format(
        "Another all-reduce may lead to another recommendation, which wasn't checked ({}).",
        error.problems().front().what));
  }
  return others;
}

}  // namespace consim::run
