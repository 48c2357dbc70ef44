#include "python/engine/stop_request.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <utility>

#include "python/engine/caught_signals.h"

namespace consim::python {
namespace {

constexpr std::chrono::milliseconds kPollingInterval{100};

thread_local const StopRequest* g_innermost = nullptr;
thread_local int g_runs_in_progress = 0;

// Only a definite "not found" counts, so a transient network file system error doesn't stop the
// run.
bool is_removed(const std::filesystem::path& file) {
  std::error_code ignored;
  return std::filesystem::status(file, ignored).type() == std::filesystem::file_type::not_found;
}

}  // namespace

StopRequest::StopRequest(const std::filesystem::path& marker)
    : outer_(std::exchange(g_innermost, this)) {
  if (marker.empty()) return;
  watcher_ = std::jthread([this, marker](const std::stop_token& ended) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any sleep;
    while (!*CaughtSignals::stop() && !is_removed(marker))
      if (sleep.wait_for(lock, ended, kPollingInterval, [&] { return ended.stop_requested(); }))
        return;
    stop_ = true;
  });
}

StopRequest::~StopRequest() { g_innermost = outer_; }

const std::atomic<bool>* StopRequest::flag() const {
  return watcher_.joinable() ? &stop_ : CaughtSignals::stop();
}

RunInProgress::RunInProgress() { ++g_runs_in_progress; }

RunInProgress::~RunInProgress() { --g_runs_in_progress; }

void end_setup_if_stopped() {
  if (g_runs_in_progress > 0) return;
  if (!CaughtSignals::is_pending() && !(g_innermost != nullptr && *g_innermost->flag())) return;
  PyErr_SetString(PyExc_InterruptedError, "the run was stopped while it was being set up");
  throw nanobind::python_error();
}

}  // namespace consim::python
