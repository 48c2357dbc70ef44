#include "python/engine/caught_signals.h"

#include <array>
#include <csignal>
#include <cstdint>
#include <mutex>

#include "base/stop_request.h"

namespace consim::python {
namespace {

std::mutex g_mutex;
int g_runs = 0;
std::array<struct sigaction, base::kStopSignals.size()> g_before;

std::atomic<bool> g_stop = false;
std::atomic<int> g_caught = 0;
std::atomic<std::int64_t> g_time = 0;

void restore() {
  for (std::size_t i = 0; i < g_before.size(); ++i)
    sigaction(base::kStopSignals[i], &g_before[i], nullptr);
}

void on_signal(int signal) {
  const std::int64_t now = base::monotonic_nanoseconds();
  if (g_caught == 0) {
    g_time = now;
    g_caught = signal;
    g_stop = true;
  } else if (base::is_second_request(g_time, now)) {
    restore();
    std::raise(signal);
  }
}

}  // namespace

CaughtSignals::CaughtSignals() {
  const std::scoped_lock lock(g_mutex);
  if (g_runs++ > 0) return;
  g_stop = false;
  g_caught = 0;
  for (std::size_t i = 0; i < g_before.size(); ++i)
    g_before[i] = base::catch_unless_ignored(base::kStopSignals[i], on_signal);
}

CaughtSignals::~CaughtSignals() {
  const std::scoped_lock lock(g_mutex);
  if (--g_runs > 0) return;
  restore();
  if (g_caught != 0) std::raise(g_caught);
}

const std::atomic<bool>* CaughtSignals::stop() { return &g_stop; }

bool CaughtSignals::is_pending() {
  const std::scoped_lock lock(g_mutex);
  return g_runs > 0 && g_stop;
}

}  // namespace consim::python
