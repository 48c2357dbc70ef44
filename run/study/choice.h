// Chooses the fastest acceptable schedule from the arms of a study.
//
//   fastest_schedule(answer, design).schedule
//
// Each phase can use the baseline's all-reduce, DDP, or gossip as in an arm that is harmless or
// helpful. If DDP beats the baseline, that arm must also have been shown to match DDP. An arm
// differs from the baseline in one phase, so a schedule's time is estimated as
//
//   T(baseline) + Σ_gossip (T(arm) − T(baseline)) + Σ_ddp (T_k(DDP) − T_k(baseline)),
//
// where T_k is the time of phase k. Gossip is chosen only where it saves time.
//
// DDP keeps the nodes equal only if their optimizers start with equal states. It therefore never
// follows another kind of phase, unless the optimizer has no state.
//
// All functions require a usable baseline.
#pragma once

#include <functional>
#include <vector>

#include "run/study/answer.h"
#include "run/study/clock.h"
#include "run/study/design.h"

namespace consim::run {

inline constexpr double kAsFast = 1.01;  ///< times within this factor count as equal

struct TimedSchedule {
  PhaseSchedule schedule;
  double seconds = 0;
};

/// Returns the simulated seconds of each phase of an arm.
using PhaseSeconds = std::function<std::vector<double>(const StudyArm&)>;

/// Returns the fastest arm that a schedule may use in this phase, or null.
const StudyArm* fastest_gossip(const PhaseAnswer& phase,
                               const PhaseSeconds& seconds_of = &StudyArm::phase_seconds);

/// Returns whether the baseline is known to be as good as DDP, within the tolerance.
bool matches_ddp(const StudyAnswer& answer, const StudyDesign& design);

/// Returns the faster of DDP and the baseline, but DDP if that learns better. If the seeds leave
/// this open, the baseline must be faster by more than kAsFast.
TimedSchedule fastest_without_gossip(const StudyAnswer& answer, const StudyDesign& design,
                                     const PhaseSeconds& seconds_of = &StudyArm::phase_seconds);
TimedSchedule fastest_schedule(const StudyAnswer& answer, const StudyDesign& design,
                               const PhaseSeconds& seconds_of = &StudyArm::phase_seconds);

/// Repeats the choice with a library's all-reduce and with the fastest one, whichever of these the
/// study doesn't use itself. Adds a note to the answer if the runs can't be timed again.
std::vector<OtherCollective> other_collectives(StudyAnswer& answer, const StudyDesign& design,
                                               const StudyClock& clock);

}  // namespace consim::run
