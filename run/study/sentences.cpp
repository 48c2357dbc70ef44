// The answer of a study in words.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "analysis/aligned_text.h"
#include "run/answers/answer_files.h"
#include "run/study/choice.h"
#include "run/study/presentation.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

using Texts = std::vector<std::string>;

constexpr double kNotableSaving = 0.1;  // of DDP's time

// "is harmful (-4.10 ± 0.80 points)"
std::string outcome_text(const StudyAnswer& answer, const StudyArm& arm) {
  if (arm.status == ArmStatus::kDiverged) return "diverges";
  if (!arm.is_complete())
    return fmt::format("is {} ({})", to_string(arm.verdict), to_string(arm.status));
  return fmt::format("is {} ({}{})", to_string(arm.verdict),
                     difference_text(answer, arm.difference, arm.margin),
                     is_fraction(answer.metric) ? " points" : "");
}

std::string baseline_sentence(const StudyAnswer& answer) {
  const bool is_accuracy = is_fraction(answer.metric);
  const auto seeds =
      std::ranges::count_if(answer.baseline.values, [](double one) { return std::isfinite(one); });
  return fmt::format(
      "With all-reduce, the {} is {}{} ({}); being worse by up to {} counts as harmless.",
      metric_name(answer), value_text(answer, answer.baseline.value), is_accuracy ? " %" : "",
      analysis::count_text(seeds, "seed"), tolerance_text(answer));
}

std::string arm_text(const StudyArm& arm) {
  return arm.fraction ? "the fraction " + fraction_text(*arm.fraction) : "uncontrolled gossip";
}

// Among the arms with a larger distance than any acceptable one, names the one that needs the
// fewest additional seeds.
std::string seeds_advice(const StudyAnswer& answer, const PhaseAnswer& phase) {
  const StudyArm* soonest = nullptr;
  for (const StudyArm& arm : phase.arms) {
    if (arm.is_acceptable()) break;
    if (arm.seeds_to_decide && -answer.gain_of(arm) < answer.tolerance &&
        (soonest == nullptr || arm.seeds_to_decide < soonest->seeds_to_decide))
      soonest = &arm;
  }
  if (soonest == nullptr) return "";
  return fmt::format(" About {} seeds in total might show that {} does no harm.",
                     *soonest->seeds_to_decide, arm_text(*soonest));
}

// With overlap or local steps, the nodes drift apart after mixing, which control doesn't limit.
bool drifts_after_mixing(const StudyArm& arm) {
  return arm.distance > 1.001 * arm.distance_after_mixing;
}

std::string control_text(const StudyArm& arm, const StudyArm& free) {
  const std::string fraction = fraction_text(*arm.fraction);
  if (!drifts_after_mixing(arm)) return fmt::format("At {} of its consensus distance", fraction);
  return fmt::format(
      "At {} of its distance after mixing, which leaves {:.2g} of its largest distance", fraction,
      arm.distance / free.distance);
}

std::string phase_sentence(const StudyAnswer& answer, const PhaseAnswer& phase) {
  const StudyArm &free = phase.arms.front(), *loosest = phase.loosest();
  std::string text =
      fmt::format("In phase {}, uncontrolled gossip {}.", phase.index, outcome_text(answer, free));
  if (loosest != nullptr && loosest->fraction)
    text += fmt::format(" {}, with {:.3g} rounds per step, it {}.", control_text(*loosest, free),
                        loosest->rounds, outcome_text(answer, *loosest));
  else if (loosest == nullptr && phase.arms.size() > 1 && free.status != ArmStatus::kDiverged)
    text += fmt::format(" {}, it {}.", control_text(phase.arms.back(), free),
                        outcome_text(answer, phase.arms.back()));
  else if (loosest == nullptr && phase.arms.size() > 1)
    text += " Without its consensus distance, the controlled runs have no target.";
  return text + seeds_advice(answer, phase);
}

// "all-reduce in phase 0 and uncontrolled gossip in phases 1 and 2"
std::string schedule_text(const StudyAnswer& answer, const PhaseSchedule& schedule) {
  const auto method_of = [&](const ScheduledPhase& choice) -> std::string {
    if (!choice.distance)
      return choice.gossips ? "uncontrolled gossip" : choice.is_ddp ? "DDP" : "all-reduce";
    const auto phase = std::ranges::find(answer.phases, choice.index, &PhaseAnswer::index);
    return fmt::format("gossip at a distance of at most {:g}{}", *choice.distance,
                       drifts_after_mixing(*fastest_gossip(*phase)) ? " after mixing" : "");
  };
  Texts parts, numbers;
  for (const ScheduledPhase& choice : schedule) {
    numbers.push_back(std::to_string(choice.index));
    const std::string method = method_of(choice);
    if (&choice != &schedule.back() && method == method_of(schedule[choice.index + 1])) continue;
    if (numbers.size() == schedule.size()) return method + " throughout";
    parts.push_back(
        fmt::format("{} in phase{} {}", method, numbers.size() > 1 ? "s" : "", listed(numbers)));
    numbers.clear();
  }
  return listed(parts);
}

// Names the runs against which a schedule is tested and timed.
const char* rival_name(const StudyAnswer& answer) {
  return answer.is_ddp_usable || !answer.gradients ? "DDP" : "the all-reduce baseline";
}

// Says why phases have no gossip.
std::string reason_sentence(const StudyAnswer& answer) {
  if (answer.rejected) return "";
  Texts slow;
  for (const PhaseAnswer& phase : answer.phases)
    if (fastest_gossip(phase) != nullptr && !answer.schedule[phase.index].gossips)
      slow.push_back(std::to_string(phase.index));
  if (!slow.empty())
    return fmt::format(" In phase{} {}, acceptable gossip saves no time.",
                       slow.size() > 1 ? "s" : "", listed(slow));
  if (gossips(answer.schedule)) return "";
  return answer.is_ddp_better ? " No gossip was shown to be as good as DDP."
                              : " No gossip was shown to be harmless.";
}

std::string schedule_sentence(const StudyAnswer& answer) {
  if (answer.schedule.empty()) return "Without a sound baseline, there is no recommendation.";
  return fmt::format("The recommendation is {}.{}", schedule_text(answer, answer.schedule),
                     reason_sentence(answer));
}

std::string fresh_test_text(const StudyAnswer& answer, const Confirmation& fresh,
                            const std::string& subject) {
  return fmt::format("With {}, {} {}{}", analysis::count_text(fresh.seeds.size(), "fresh seed"),
                     subject, outcome_text(answer, fresh.schedule),
                     answer.is_ddp_usable ? " against DDP" : "");
}

bool saves_no_time(const StudyAnswer& answer, const Confirmation& rejected) {
  return rejected.schedule.is_complete() && -answer.gain_of(rejected.schedule) <= answer.tolerance;
}

std::string rejection_sentence(const StudyAnswer& answer, const Confirmation& fresh) {
  return fmt::format("The arms suggest {}. {}, {}.", schedule_text(answer, fresh.tested),
                     fresh_test_text(answer, fresh, "that schedule"),
                     saves_no_time(answer, fresh) ? "but it doesn't reliably save time"
                                                  : "so the study rejects it");
}

std::string confirmation_sentence(const StudyAnswer& answer, const Confirmation& fresh) {
  std::string text = fresh_test_text(answer, fresh, "this schedule");
  if (fresh.schedule.is_acceptable()) return text + ", which confirms it.";
  text += ", so it isn't confirmed";
  if (const auto seeds = fresh.schedule.seeds_to_decide)
    text += fmt::format("; about {} seeds in total might decide", *seeds);
  return text + ".";
}

// Returns the runs of DDP that have the seeds of the recommended ones.
const StudyArm& rival_of(const StudyAnswer& answer) {
  return answer.confirmation ? answer.confirmation->baseline : answer.ddp();
}

double time_ratio(const StudyAnswer& answer) {
  return answer.recommended().simulated_seconds / rival_of(answer).simulated_seconds;
}

std::string cost_sentence(const StudyAnswer& answer) {
  const StudyArm &own = answer.recommended(), &rival = rival_of(answer);
  std::string text = fmt::format("It takes {:.4g} simulated seconds.", own.first_seconds);
  if (&own != &rival)
    text += fmt::format(
        " Over all seeds, it needs {:.2f} times the time of {}, and {:.2f} times its traffic.",
        time_ratio(answer), rival_name(answer), own.bytes_sent / rival.bytes_sent);
  if (!answer.confirmation && is_all_reduce_as_fast(answer).value_or(false))
    text += fmt::format(" On this cluster, {} is at least as fast as all of the gossip runs.",
                        answer.baseline.simulated_seconds < rival.simulated_seconds
                            ? "the baseline, which averages parameters,"
                            : "all-reduce");
  return text;
}

// Returns nothing if the other all-reduce leads to the same schedule and a similar saving.
std::string other_collective_sentence(const StudyAnswer& answer, const OtherCollective& other) {
  const double ratio = other.seconds / other.ddp_seconds;
  const bool is_same = other.schedule == answer.schedule;
  if (is_same && std::abs(ratio - time_ratio(answer)) <= kNotableSaving) return "";
  if (const auto& failed = answer.rejected;
      failed && other.schedule == failed->tested &&
      (!saves_no_time(answer, *failed) || 1 - ratio <= kNotableSaving))
    return "";
  const std::string start =
      fmt::format("With {} (cluster.network.collective = \"{}\"), {} takes {:.4g} seconds",
                  collective_text(other.kind, other.algorithm), name_of(other.kind),
                  rival_name(answer), other.ddp_seconds);
  if (is_same)
    return fmt::format("{}, and the recommendation about {:.2f} times that.", start, ratio);
  if (ratio == 1) return start + ", and no acceptable gossip is faster.";
  return fmt::format(
      "{}. The fastest acceptable schedule is then {}, at about {:.2f} times that{}.", start,
      schedule_text(answer, other.schedule), ratio,
      gossips(other.schedule) ? "; a study with that key would test it" : "");
}

std::string gradients_sentence(const StudyAnswer& answer, const StudyDesign& design) {
  std::string text = fmt::format(
      "Against the baseline, DistributedDataParallel (DDP), which averages gradients, {}.",
      outcome_text(answer, *answer.gradients));
  if (!answer.is_ddp_better) return text;
  return fmt::format(
      "{} Both average exactly, so {} from {}. The verdicts below "
      "measure only the effect of the distance, and a harmless arm can therefore be worse than "
      "DistributedDataParallel.",
      text, answer.gradients->is_acceptable() ? "this gap comes" : "such a gap would come",
      listed(design.ddp_differences));
}

void add_algorithm_caveat(const StudyDesign& design, Texts& caveats) {
  for (const scenarios::Phase& phase : design.baseline.phase) {
    if (phase.algorithm->control.none()) continue;
    caveats.push_back(fmt::format(
        "Here all-reduce means {} with exact averages in place of gossip, so that only the "
        "consensus varies.{}",
        sim::rule_name(phase.algorithm->rule),
        design.baseline.phase.size() > 1
            ? " Its own state, if it has any, restarts with each phase of the study's arms."
            : ""));
    return;
  }
}

}  // namespace

std::optional<bool> is_all_reduce_as_fast(const StudyAnswer& answer) {
  double gossip = results::kNone;
  for (const PhaseAnswer& phase : answer.phases)
    for (const StudyArm& arm : phase.arms) gossip = std::fmin(gossip, arm.simulated_seconds);
  double exact = std::fmin(answer.baseline.simulated_seconds, answer.ddp().simulated_seconds);
  if (const auto& fresh = answer.confirmation) {
    exact = fresh->baseline.simulated_seconds;
    gossip = fresh->schedule.simulated_seconds;
  }
  if (std::isnan(exact + gossip)) return std::nullopt;
  return exact <= kAsFast * gossip;
}

Texts summary_of(const StudyAnswer& answer, const StudyDesign& design) {
  Texts sentences = answer.baseline_problems;
  if (answer.is_ddp_better) sentences.push_back(gradients_sentence(answer, design));
  if (std::isfinite(answer.baseline.value)) {
    sentences.push_back(baseline_sentence(answer));
    for (const PhaseAnswer& phase : answer.phases)
      sentences.push_back(phase_sentence(answer, phase));
  }
  if (answer.rejected) sentences.push_back(rejection_sentence(answer, *answer.rejected));
  sentences.push_back(schedule_sentence(answer));
  if (answer.confirmation) sentences.push_back(confirmation_sentence(answer, *answer.confirmation));
  if (answer.schedule == without_gossip(design, false) && !matches_ddp(answer, design))
    sentences.emplace_back("It wasn't shown to be as good as DDP; more seeds might decide.");
  if (!answer.schedule.empty()) sentences.push_back(cost_sentence(answer));
  if (!answer.collective.empty())
    sentences.push_back(fmt::format(
        "The times assume {}.",
        collective_text(design.baseline.cluster.network.collective, answer.collective)));
  for (const OtherCollective& other : answer.other_collectives)
    sentences.push_back(other_collective_sentence(answer, other));
  std::erase(sentences, "");
  return sentences;
}

Texts caveats_of(const StudyAnswer& answer, const StudyDesign& design) {
  Texts caveats = answer.notes;
  for (const PhaseAnswer& phase : answer.phases)
    for (const StudyArm& arm : phase.arms)
      if (arm.status == ArmStatus::kFailed || arm.status == ArmStatus::kStoppedEarly)
        caveats.push_back(
            fmt::format("A run of {} has {}: {}", arm.name, to_string(arm.status), arm.reason));
  for (const PhaseAnswer& phase : answer.phases)
    if (phase.arms.front().status != ArmStatus::kDiverged &&
        std::ranges::count(phase.arms, ArmStatus::kNotRun, &StudyArm::status) > 0)
      caveats.push_back(fmt::format(
          "Some runs of phase {} couldn't start; their errors were reported during the study.",
          phase.index));
  add_algorithm_caveat(design, caveats);
  if (answer.samples == "local_test")
    caveats.emplace_back(
        "The verdicts and the choice use local_test, which validation samples don't replace.");
  if (answer.samples == "test")
    caveats.emplace_back(
        "The verdicts and the choice use the test set; with workload.validation_samples, they use "
        "held-out training samples.");
  if (!answer.gradients)
    caveats.emplace_back(
        "With SGD and without clipping or buckets, the all-reduce baseline stands for "
        "DistributedDataParallel (DDP).");
  else if (!answer.is_ddp_better)
    caveats.push_back(gradients_sentence(answer, design));
  const auto uses_oracle = [](const StudiedPhase& phase) {
    return std::holds_alternative<sim::Oracle>(phase.control.estimator);
  };
  if (!design.options.fractions.empty() && std::ranges::any_of(design.phases, uses_oracle))
    caveats.emplace_back("Consensus control knows the distance at no cost.");
  return caveats;
}

}  // namespace consim::run
