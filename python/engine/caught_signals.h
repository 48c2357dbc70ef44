// Signals that ask a run to stop, while Python isn't there to answer them.
//
//   std::optional<CaughtSignals> caught(std::in_place);
//   run.execute();                     // options.stop = CaughtSignals::stop()
//   caught.reset();                    // Ctrl-C has its usual effect now, a KeyboardInterrupt
//
// The first signal stops the runs of all threads with their checkpoints; one that comes again later
// has its usual effect at once. Those that the process ignores stay ignored.
#pragma once

#include <atomic>

namespace consim::python {

class CaughtSignals {
 public:
  CaughtSignals();
  /// The last one restores what had been set, and raises the signal that was caught.
  ~CaughtSignals();
  CaughtSignals(const CaughtSignals&) = delete;
  CaughtSignals& operator=(const CaughtSignals&) = delete;

  static const std::atomic<bool>* stop();
  /// Whether runs are stopping for a signal that Python hasn't seen yet.
  static bool is_pending();
};

}  // namespace consim::python
