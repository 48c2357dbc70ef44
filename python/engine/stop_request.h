// The flag that stops a run: set by a signal, or when the sweep that submitted the run has stopped.
//
//   const CaughtSignals caught;
//   const StopRequest stop("results/.sweep-3f2a");
//   options.stop = stop.flag();
//
// A sweep can't send signals to the workers of an executor. So it keeps a marker file in its output
// folder, and removes it to stop them (python/consim/sweep_execution.py).
#pragma once

#include <atomic>
#include <filesystem>
#include <thread>

namespace consim::python {

class StopRequest {
 public:
  /// `marker` is empty if only signals stop the run. Requires a CaughtSignals that outlives this.
  explicit StopRequest(const std::filesystem::path& marker);
  ~StopRequest();
  StopRequest(const StopRequest&) = delete;
  StopRequest& operator=(const StopRequest&) = delete;

  const std::atomic<bool>* flag() const;

 private:
  std::atomic<bool> stop_ = false;
  const StopRequest* outer_;  ///< that of a run on this thread whose code has started this one
  std::jthread watcher_;
};

/// Marks the time in which this thread's run has a state to save.
struct RunInProgress {
  RunInProgress();
  ~RunInProgress();
  RunInProgress(const RunInProgress&) = delete;
  RunInProgress& operator=(const RunInProgress&) = delete;
};

/// Raises Python's InterruptedError if a signal or this thread's StopRequest asks the run to stop.
/// Long loops before the first step call it, since there is no state to save yet. It does nothing
/// within the callback of a RunInProgress, which the error would deprive of its checkpoint.
/// Requires the GIL.
void end_setup_if_stopped();

}  // namespace consim::python
