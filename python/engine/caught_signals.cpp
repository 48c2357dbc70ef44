#include "python/engine/caught_signals.h"

#include <array>
#include <csignal>
#include <cstdint>
#include <mutex>
#include <optional>

#include "base/stop_request.h"

namespace consim::python {
namespace {

std::mutex g_mutex;
int g_runs = 0;
std::array<struct sigaction, base::kStopSignals.size()> g_before;

std::atomic<bool> g_stop = false;
std::atomic<bool> g_is_requested = false;
std::atomic<bool> g_is_abandoned = false;
std::atomic<int> g_caught = 0;
std::atomic<std::int64_t> g_time = 0;

void on_signal(int signal);

// Keeps the handlers that the program has installed in the meantime.
void restore() {
  for (std::size_t i = 0; i < g_before.size(); ++i) {
    struct sigaction now{};
    sigaction(base::kStopSignals[i], nullptr, &now);
    if (now.sa_handler == on_signal) sigaction(base::kStopSignals[i], &g_before[i], nullptr);
  }
}

// Python's handler can't run while a step waits in a system call that the kernel restarts.
void let_ctrl_c_interrupt_calls() {
  struct sigaction action{};
  sigaction(SIGINT, nullptr, &action);
  action.sa_flags &= ~SA_RESTART;
  if (action.sa_handler == on_signal) sigaction(SIGINT, &action, nullptr);
}

void on_signal(int signal) {
  const std::int64_t now = base::monotonic_nanoseconds();
  if (g_caught == 0) {
    g_time = now;
    g_caught = signal;
    g_stop = true;
    let_ctrl_c_interrupt_calls();
  } else if (base::is_second_request(g_time, now)) {
    if (signal == SIGINT) g_is_abandoned = true;
    restore();
    std::raise(signal);
  }
}

// Unlike signal.signal, this keeps the native action: its flags, and a handler that chains to
// Python's, as that of faulthandler does.
void replace_signal_handler(int number, nanobind::handle handler) {
  struct sigaction action{};
  sigaction(number, nullptr, &action);
  nanobind::module_::import_("signal").attr("signal")(number, handler);
  sigaction(number, &action, nullptr);
}

}  // namespace

CaughtSignals::CaughtSignals() {
  const std::scoped_lock lock(g_mutex);
  if (g_runs++ > 0) return;
  g_stop = false;
  if (g_is_requested) g_stop = true;
  g_caught = 0;
  for (std::size_t i = 0; i < g_before.size(); ++i)
    g_before[i] = base::catch_unless_ignored(base::kStopSignals[i], on_signal);
}

CaughtSignals::~CaughtSignals() {
  const std::scoped_lock lock(g_mutex);
  if (--g_runs > 0) return;
  restore();
  const bool has_raised_ctrl_c = g_is_abandoned.exchange(false);
  if (g_caught != 0 && !(g_caught == SIGINT && has_raised_ctrl_c)) std::raise(g_caught);
}

const std::atomic<bool>* CaughtSignals::stop() { return &g_stop; }

void CaughtSignals::request_stop(bool is_requested) {
  g_is_requested = is_requested;
  if (is_requested) g_stop = true;
}

bool CaughtSignals::is_pending() {
  const std::scoped_lock lock(g_mutex);
  return g_is_requested || (g_runs > 0 && g_stop);
}

void bind_signals(nanobind::module_& module) {
  using namespace nanobind::literals;
  struct Scope {
    std::optional<CaughtSignals> caught{std::in_place};
  };
  nanobind::class_<Scope>(module, "CaughtSignals", "Defers stop signals as a run does.")
      .def(nanobind::init<>())
      .def("close", [](Scope& scope) { scope.caught.reset(); }, "Raises the signal, if any.");
  module.def("signal_is_pending", &CaughtSignals::is_pending);
  module.def(
      "runs_are_abandoned", [] { return g_is_abandoned.load(); },
      "Returns whether a second Ctrl-C has asked the current runs to end without a checkpoint.");
  module.def("request_stop", &CaughtSignals::request_stop, "is_requested"_a);
  module.def("replace_signal_handler", &replace_signal_handler, "number"_a, "handler"_a);
}

}  // namespace consim::python
