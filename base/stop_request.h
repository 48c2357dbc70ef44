// Signals that ask a run or a batch to stop gracefully, and detection of a second request, which
// asks for an immediate exit.
//
//   for (const int signal : kStopSignals) catch_unless_ignored(signal, stop_on_signal);
//   std::atomic<std::int64_t> g_first = monotonic_nanoseconds();    // at the first signal
//   if (is_second_request(g_first, monotonic_nanoseconds())) …      // exit immediately
//
// Tools such as timeout(1) send a signal to the process and then to its group, which counts as one
// request. All functions here are async-signal-safe.
#pragma once

#include <array>
#include <csignal>
#include <cstdint>
#include <ctime>

namespace consim::base {

/// Signals that request a stop. Job schedulers can send SIGUSR1 ahead of the time limit; mpirun
/// forwards it without killing its processes soon afterwards, as it does for the other signals.
inline constexpr std::array kStopSignals = {SIGINT, SIGTERM, SIGHUP, SIGUSR1};

/// Installs `handler` for `signal` and returns the previous action, which sigaction(2) can restore.
/// An ignored signal stays ignored, as nohup(1) and shells expect, and an existing SIGUSR1 handler
/// of the host application is kept.
inline struct sigaction catch_unless_ignored(int signal, void (*handler)(int)) {
  struct sigaction before{};
  sigaction(signal, nullptr, &before);
  if (before.sa_handler == SIG_IGN || (signal == SIGUSR1 && before.sa_handler != SIG_DFL))
    return before;
  struct sigaction action{};
  action.sa_handler = handler;
  action.sa_flags = SA_RESTART;
  sigaction(signal, &action, nullptr);
  return before;
}

/// Signals within this time of the first one count as the same request.
inline constexpr std::int64_t kSameRequestNanoseconds = 1'000'000'000;

/// Returns the current time of the monotonic clock.
inline std::int64_t monotonic_nanoseconds() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

inline bool is_second_request(std::int64_t first, std::int64_t now) {
  return now - first >= kSameRequestNanoseconds;
}

}  // namespace consim::base
