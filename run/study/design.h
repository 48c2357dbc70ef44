// Derives the experiment of a consensus study from a gossip scenario.
//
// The run is divided into phases: at the given boundaries, or else as the scenario's own [[phase]]
// tables or its learning rate decays divide it. Every arm uses all-reduce in all phases but at most
// one:
//
//   all-reduce                the baseline
//   phase-K-uncontrolled      gossip in phase K, whose largest consensus distance is Ξ_max
//   phase-K,fraction=F        the same, with the distance held at or below F · Ξ_max
//   all-reduce-gradients      DistributedDataParallel (DDP), if it differs from the baseline
//
// For D-SGD, the baseline is all-reduce SGD that averages parameters, which is its limit at
// distance 0 for any optimizer. Any other algorithm may have momentum or local steps of its own,
// which aren't effects of consensus, so it is its own baseline, with an all-reduce in place of
// gossip. That is the cluster's fastest all-reduce, unless the scenario names one.
//
// DDP averages gradients, clips their mean, and overlaps with the backward pass if the scenario has
// buckets. With plain SGD and without buckets, the baseline stands for it.
//
//   const StudyDesign design = design_study(load_study_subject("ring.toml", {}), options);
//   print_document(study_sweep(design, "baseline.toml"));
//
// Source: kong2021consensus.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/description/document.h"
#include "run/answers/criterion.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/examples.h"

namespace consim::run {

inline constexpr std::int64_t kMaxStudySeeds = 500;
/// The confirmation's seeds are those of the study plus this, so more seeds never reach them.
inline constexpr std::uint64_t kFreshSeedOffset = 1000;

/// The question of a study. Each member is the option of the same name.
struct StudyOptions : CriterionOptions {
  std::vector<double> boundaries = {};    ///< ends of the phases, as fractions of the run
  std::vector<std::int64_t> phases = {};  ///< the phases to vary, from 0; empty: all
  std::vector<double> fractions = {0.5, 0.25, 0.125};
  std::int64_t seeds = 3;  ///< number of seeds, counted up from the scenario's
  std::optional<double> ddp_learning_rate = {};  ///< the peak; by default, the scenario's
  bool has_local_tests = false;    ///< whether the caller gives each node its own test set
  bool has_own_optimizer = false;  ///< whether the caller replaces the scenario's optimizer
  bool keeps_outdated = false;     ///< whether a study keeps the defaults of its stored runs
};

/// The scenario that is studied.
struct StudySubject {
  std::string file;  ///< names it in messages
  scenarios::Scenario scenario;
  std::vector<std::string> notes = {};  ///< from loading it
};

/// Parses a scenario with "key=value" overrides. Throws InputError.
StudySubject load_study_subject(const scenarios::NamedText& source,
                                const std::vector<std::string>& overrides);

struct StudiedPhase {
  std::size_t index = 0;
  scenarios::AlgorithmConfig gossip;  ///< without control
  sim::Control control;               ///< has the estimator and the limit on rounds
};

struct StudyDesign {
  StudyOptions options;  ///< with the fractions in descending order
  Tolerance tolerance;
  scenarios::Scenario baseline;  ///< has at least one [[phase]], and exact averages in each
  std::vector<StudiedPhase> phases;
  /// Why DDP may learn differently from the baseline, such as "the nodes' separate optimizers".
  std::vector<std::string> ddp_differences = {};
  std::string ddp_arm = {};             ///< the name of its arm; empty if it has none
  std::vector<std::string> notes = {};  ///< the choices that were made for the user

  std::vector<std::uint64_t> seeds(std::uint64_t offset = 0) const;
  /// Returns whether DDP differs from the baseline only in [[phase]], so that a run can mix them.
  bool has_ddp_phases() const;
};

/// Throws InputError for invalid options, and with the cause if the consensus distance of the
/// scenario can't be varied.
StudyDesign design_study(const StudySubject& subject, StudyOptions options);
/// Gives DDP its own arm if it differs from the baseline, in its training or through the buckets of
/// a model of this size. Returns whether the arm is new.
bool add_ddp_arm(StudyDesign& design, base::Bytes message);

/// Returns the sweep of the study. Its points are the baseline and then each phase's arms, from the
/// loosest to the tightest, and last any all-reduce-gradients. The seed varies fastest. `base`
/// names the file of the baseline.
description::Table study_sweep(const StudyDesign& design, const std::string& base);

/// A choice for one phase of a schedule.
struct ScheduledPhase {
  std::size_t index = 0;
  bool gossips = false;
  std::optional<double> fraction = {}, distance = {};  ///< the target, if gossip is controlled
  bool is_ddp = false;  ///< without gossip: DDP instead of the baseline's all-reduce
  bool operator==(const ScheduledPhase&) const = default;
};
using PhaseSchedule = std::vector<ScheduledPhase>;

/// Returns the schedule that is DDP throughout, or else the baseline.
PhaseSchedule without_gossip(const StudyDesign& design, bool is_ddp);
bool gossips(const PhaseSchedule& schedule);

/// Returns the scenario that follows the schedule. Its seed is the first one with which the study
/// runs that schedule.
scenarios::Scenario scheduled(const StudyDesign& design, const PhaseSchedule& schedule);

/// Returns a sweep with fresh seeds, whose points are those of DDP or else of the baseline, and
/// then those of the schedule. Each schedule has its own result files.
description::Table confirmation_sweep(const StudyDesign& design, const PhaseSchedule& schedule,
                                      bool against_ddp, const std::string& base);

}  // namespace consim::run
