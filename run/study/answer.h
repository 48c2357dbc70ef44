// Reads the results of a study, gives each arm a verdict, and chooses a schedule (choice.h).
//
//   StudyAnswer answer = answer_study(design, results_of(study_sweep(design, …)));
//   if (gossips(answer.schedule)) confirm(answer, design, results_of(confirmation_sweep(…)));
//
// Arms are paired with the baseline by seed, and the arms of a phase are tested together
// (analysis/verdict.h). Only the seeds whose baseline is complete count. An arm that diverges with
// one of them, or misses the metric's target, is harmful, and an arm that lacks a result for
// another reason is undecided.
//
// The answer depends on the contents of the results alone, not on their folder or their history.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "analysis/verdict.h"
#include "run/study/design.h"

namespace consim::run {

/// Why a run has no value, if it has none.
enum class ArmStatus : std::uint8_t {
  kComplete,
  kNotRun,
  kRunning,
  kInterrupted,
  kKilled,
  kDiverged,
  kFailed,
  kStoppedEarly,
  kMissedTarget,
  kNoValue,
  kNeverGossiped,  ///< its period is longer than the phase
  kUnusableBaseline,
};
std::string to_string(ArmStatus status);

/// The runs of one configuration. Numbers are means over the seeds, and NaN if a run lacks them.
struct StudyArm {
  std::string name;                         ///< of its result files, without the seed
  std::optional<double> fraction = {};      ///< of Ξ_max, if the arm is controlled
  ArmStatus status = ArmStatus::kComplete;  ///< of a run that has no value
  std::string reason = {};                  ///< the explanation that this run has stored
  std::vector<double> values = {};          ///< the metric, by seed
  double value = results::kNone, train_loss = results::kNone;
  double bytes_sent = results::kNone, simulated_seconds = results::kNone;  ///< in the whole run
  /// The largest consensus distance at the end of a step and right after mixing, the gossip rounds
  /// per step, and the median estimate of the critical distance, all in the arm's phase.
  double distance = results::kNone, distance_after_mixing = results::kNone;
  double rounds = results::kNone, critical_distance = results::kNone;
  std::vector<double> phase_seconds = {};  ///< the parts of simulated_seconds
  std::filesystem::path first_result = {};
  double first_seconds = results::kNone;  ///< the simulated time of that run
  /// The metric minus the baseline's, and half the width of its interval.
  double difference = results::kNone, margin = results::kNone;
  analysis::Verdict verdict = analysis::Verdict::kUndecided;
  std::optional<std::size_t> seeds_to_decide = {};
  bool trails_ddp = false;  ///< DDP beats the baseline, and this arm wasn't shown to match it

  bool is_complete() const { return status == ArmStatus::kComplete; }
  bool is_acceptable() const {
    return verdict == analysis::Verdict::kHarmless || verdict == analysis::Verdict::kHelpful;
  }
};

struct PhaseAnswer {
  std::size_t index = 0;
  std::int64_t start = 0, end = 0;  ///< steps done; both 0 without a complete baseline
  std::vector<StudyArm> arms = {};  ///< from the loosest to the tightest

  /// Returns the loosest arm that is harmless or helpful, or null.
  const StudyArm* loosest() const;
  /// Returns the estimate of the tightest arm that has one, which is closest to all-reduce, or NaN.
  double critical_distance() const;
};

/// A schedule against DDP or the baseline, with seeds that had no part in choosing it.
struct Confirmation {
  std::vector<std::uint64_t> seeds;
  PhaseSchedule tested;
  StudyArm baseline, schedule;  ///< the schedule is undecided if this baseline is unusable
};

/// The fastest acceptable schedule if the cluster had another all-reduce.
struct OtherCollective {
  sim::AllReduce kind = sim::AllReduce::kNccl;
  std::string algorithm;  ///< the one that `kind` comes to, such as "butterfly"
  PhaseSchedule schedule;
  double seconds = 0, ddp_seconds = 0;  ///< estimated from the first seed of the arms
};

struct StudyAnswer : Criterion {
  std::vector<std::uint64_t> seeds = {};
  StudyArm baseline = {};
  std::vector<std::string> baseline_problems = {};  ///< sentences
  std::vector<PhaseAnswer> phases = {};
  PhaseSchedule schedule = {};  ///< has all phases of the run; empty if the baseline is unusable
  std::optional<Confirmation> confirmation = {};  ///< of `schedule`, if that has gossip
  std::optional<Confirmation> rejected = {};      ///< of a schedule that has failed this test
  std::string collective = {};  ///< the all-reduce that was timed, such as "butterfly" or "server"
  std::vector<OtherCollective> other_collectives = {};
  std::optional<StudyArm> gradients = {};  ///< the arm all-reduce-gradients, if the study has it
  std::vector<std::string> notes = {};     ///< on the results, such as mixed numerics

  bool is_ddp_better = false;  ///< it beats the baseline by more than the tolerance on average
  bool is_ddp_usable = false;  ///< it has a complete arm that isn't harmful, and so is the rival

  /// Returns how much better an arm is than the one that it was compared with.
  double gain_of(const StudyArm& arm) const { return sign() * arm.difference; }
  /// Returns the arm against which savings are measured: DDP, or the baseline in its place.
  const StudyArm& ddp() const { return is_ddp_usable ? *gradients : baseline; }
  /// Returns the runs of the recommended schedule. Requires one, and its confirmation if it
  /// gossips.
  const StudyArm& recommended() const;
};

/// `results` has the paths of the points of study_sweep(), which need not exist. Throws InputError
/// if a file is unreadable, or if the baseline is complete but lacks the metric.
StudyAnswer answer_study(const StudyDesign& design,
                         const std::vector<std::filesystem::path>& results);

/// Adds the confirmation. `results` has the paths of the points of confirmation_sweep(). If the
/// schedule fails, loses more than the tolerance on average, or saves no time, it is rejected, and
/// the fastest acceptable one without gossip takes its place.
void confirm(StudyAnswer& answer, const StudyDesign& design,
             const std::vector<std::filesystem::path>& results);

}  // namespace consim::run
