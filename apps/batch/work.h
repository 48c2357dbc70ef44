// Counts the work of a batch, for its progress and its remaining time.
//
// The unit is one run from its first step to its last. Steps that a run takes from a checkpoint,
// its own or that of a run with which it shares phases, are no work. A pilot counts only up to the
// end of its last phase.
//
//   work_of({.begin = 0.5, .end = 1}, RunProgress{}).left       // 0.5: it will branch halfway
#pragma once

#include "apps/batch/child.h"
#include "run/plan.h"

namespace consim::apps {

struct Work {
  double done = 0, left = 0;

  double total() const { return done + left; }
  Work& operator+=(const Work& more) {
    done += more.done;
    left += more.left;
    return *this;
  }
};

/// Returns the work of a run. Until it reports progress, it is expected to train `part`.
inline Work work_of(const run::TrainedPart& part, const RunProgress& progress) {
  if (progress.step == 0) return {.left = part.length()};
  const double reached = fraction_done(progress);
  const double restored = fraction_done({.step = progress.inherited, .steps = progress.steps});
  return {part.end * (reached - restored), part.end * (1 - reached)};
}

}  // namespace consim::apps
