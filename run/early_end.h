// Ends a run early, for run.stop_when or a callback, with a step that ends its round and is
// evaluated. Nodes must know that before they begin the step, so the end is placed ahead of them:
//
//   reason                                      the last step
//   a budget of time or traffic                 the first one that reaches it, as a timing-only
//                                               run finds beforehand
//   an evaluation at the end of a round         that step
//   stop_when.steps                             that step, which doesn't end its round
//   any other evaluation, or a budget if the    the first one that no node has begun
//   timing depends on the training
//
// A round that can't be shortened (has_fixed_rounds) is completed.
//
//   EarlyEnds ends(stop_when, parts, engine, recorder, nullptr);
//   ends.plan(true);
//   engine.start();
#pragma once

#include <atomic>
#include <cstdint>

#include "run/assembly/assembly.h"
#include "sim/kernel/engine.h"
#include "sim/record/run_recorder.h"

namespace consim::run {

/// Returns the number of local steps that the fastest node has completed.
std::int64_t furthest_step(const sim::Engine& engine, int nodes);

class EarlyEnds {
 public:
  /// Keeps all references, and connects the recorder to the engine. `stop` interrupts plan().
  EarlyEnds(const sim::StopWhen& stop_when, const Assembly& parts, sim::Engine& engine,
            record::RunRecorder& recorder, const std::atomic<bool>* stop);
  EarlyEnds(const EarlyEnds&) = delete;
  EarlyEnds& operator=(const EarlyEnds&) = delete;

  /// Sets the end that is known in advance. Call it before the engine starts, or else after loading
  /// the engine and the recorder, and before loading the rest.
  void plan(bool is_new);

 private:
  record::EarlyEnd foresee() const;
  std::int64_t earliest_end(std::int64_t done, bool is_measured) const;
  std::int64_t first_free_end() const;
  std::int64_t with_whole_round(std::int64_t steps) const;

  const sim::StopWhen& stop_when_;
  const Assembly& parts_;
  sim::Engine& engine_;
  record::RunRecorder& recorder_;
  const std::atomic<bool>* stop_;
};

}  // namespace consim::run
