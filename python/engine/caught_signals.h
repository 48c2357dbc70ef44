// Catches stop signals while the engine runs, when Python's own handlers can't.
//
//   std::optional<CaughtSignals> caught(std::in_place);
//   run.execute();                     // options.stop = CaughtSignals::stop()
//   caught.reset();                    // a caught Ctrl-C now raises KeyboardInterrupt
//
// The first signal makes the runs of all threads write a checkpoint and stop. A second one, some
// time later, has its usual effect at once. Signals that the process ignores stay ignored.
#pragma once

#include <nanobind/nanobind.h>

#include <atomic>

namespace consim::python {

class CaughtSignals {
 public:
  CaughtSignals();
  /// The last live instance restores the previous handlers, and re-raises the caught signal.
  ~CaughtSignals();
  CaughtSignals(const CaughtSignals&) = delete;
  CaughtSignals& operator=(const CaughtSignals&) = delete;

  static const std::atomic<bool>* stop();
  /// While `is_requested`, all runs stop as for a signal, including those that start later.
  static void request_stop(bool is_requested);
  /// Returns whether runs are stopping for a request, or for a signal that Python hasn't seen yet.
  static bool is_pending();
};

void bind_signals(nanobind::module_& module);

}  // namespace consim::python
