#include "apps/batch/run_batch.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <list>
#include <memory>
#include <sstream>

#include "apps/batch/board.h"
#include "apps/batch/child.h"
#include "apps/batch/work.h"
#include "apps/command.h"
#include "apps/terminal/time_left.h"
#include "base/errors.h"
#include "base/stop_request.h"
#include "run/batch/gpu_assignment.h"
#include "scenarios/schema/secrets.h"

namespace consim::apps {
namespace {

using run::Batch;
using run::PlannedRun;
using run::RunStatus;
using run::RunTimes;
using Clock = std::chrono::steady_clock;
constexpr int kRedrawMilliseconds = 200;
constexpr std::chrono::milliseconds kPollInterval{500};  // for polling other batches

// Global, because a signal handler can access nothing else.
int g_signal_pipe = -1;

void pass_on(int signal) {
  const int kept = errno;
  const auto number = static_cast<unsigned char>(signal);
  [[maybe_unused]] const ssize_t ignored = write(g_signal_pipe, &number, 1);
  errno = kept;
}

/// Makes signals pollable with a self-pipe. It works whichever thread receives the signal,
/// including threads that libraries start.
class Signals {
 public:
  Signals() {
    const int error = pipe2(ends_.data(), O_NONBLOCK | O_CLOEXEC);
    if (error != 0)
      throw base::InputError(
          base::Problem{.what = fmt::format("cannot create a pipe: {}", std::strerror(errno)),
                        .allowed = "raise the limit on open files with ulimit -n"});
    g_signal_pipe = ends_[1];
    std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, children's exit statuses are lost
    for (std::size_t i = 0; i < kCaught.size(); ++i)
      before_[i] = base::catch_unless_ignored(kCaught[i], pass_on);
  }
  ~Signals() {
    for (std::size_t i = 0; i < kCaught.size(); ++i) sigaction(kCaught[i], &before_[i], nullptr);
    close(ends_[0]);
    close(ends_[1]);
  }
  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;

  int descriptor() const { return ends_[0]; }
  /// Returns the last signal received other than SIGCHLD, or 0.
  int take() const {
    int last = 0;
    unsigned char number = 0;
    while (read(ends_[0], &number, 1) == 1)
      if (number != SIGCHLD) last = number;
    return last;
  }

 private:
  static constexpr std::array kCaught = [] {
    std::array<int, 1 + base::kStopSignals.size()> all = {SIGCHLD};
    std::ranges::copy(base::kStopSignals, all.begin() + 1);
    return all;
  }();
  std::array<int, 2> ends_{};
  std::array<struct sigaction, kCaught.size()> before_{};
};

struct Running {
  std::size_t run;
  std::unique_ptr<Child> child;
};

// Returns the last nonempty line, without the "consim: " prefix.
std::string last_line(const std::string& text) {
  constexpr std::string_view kName = "consim: ";
  std::string last;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);)
    if (!line.empty()) last = line;
  return last.starts_with(kName) ? last.substr(kName.size()) : last;
}

std::string ending_text(int status, const std::string& error_text) {
  if (WIFSIGNALED(status))
    return fmt::format("its process was killed by signal {} ({})", WTERMSIG(status),
                       strsignal(WTERMSIG(status)));
  if (!error_text.empty()) return last_line(error_text);
  return fmt::format("its process ended with exit code {}", WEXITSTATUS(status));
}

// Returns whether a run with this exit code recorded its outcome in its result file.
bool closes_file(int code) {
  return code == kDone || code == kEndedEarly ||
         std::ranges::find(base::kStopSignals, code - 128) != base::kStopSignals.end();
}

run::RunEnding ending_of_child(int status, const Child& child, bool is_stopping) {
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  const bool was_stopped = closes_file(code) ? code > 128 : is_stopping && WIFSIGNALED(status);
  return {was_stopped ? RunStatus::kInterrupted : RunStatus::kFailed,
          ending_text(status, child.error_text()), closes_file(code)};
}

/// Starts a process for each run that the schedule claims, and displays their progress.
class Processes {
 public:
  Processes(Batch& batch, const run::SharedFolder& folder, const BatchOptions& options)
      : runs_(batch.runs),
        times_(batch.times),
        options_(options),
        schedule_(runs_, &folder, options.schedule),
        gpus_(options.gpus, folder.path()) {
    for (const PlannedRun& run : runs_) parts_.push_back(trained_part(run));
  }

  BatchReport run() {
    start_ready();
    while (!is_over()) {
      draw();
      wait();
      stop_if_asked();
      collect();
      start_ready();
    }
    schedule_.finish();
    for (const std::size_t i : schedule_.not_executed()) show_notes(runs_[i]);
    BatchReport report;
    report.jobs = options_.jobs;
    report.signal = signal_;
    for (const RunTimes& times : times_) report.child_seconds += times.wall_seconds;
    report.wall_seconds = seconds_since(begin_);
    report.job_seconds = report.jobs * report.wall_seconds;
    return report;
  }

 private:
  static double seconds_since(Clock::time_point begin) {
    return std::chrono::duration<double>(Clock::now() - begin).count();
  }

  bool is_over() const { return running_.empty() && (signal_ != 0 || schedule_.is_over()); }

  // True after a run of this batch ends, and periodically, since other batches send no
  // notification.
  bool is_poll_due() {
    const auto now = Clock::now();
    if (!has_changed_ && now - looked_ < kPollInterval) return false;
    looked_ = now;
    has_changed_ = false;
    return true;
  }

  void start_ready() {
    int cores = std::max(options_.cores, options_.jobs);
    for (const Running& one : running_) cores -= one.child->threads();
    const int slots = std::min(options_.jobs - static_cast<int>(running_.size()), cores);
    if (signal_ != 0 || slots == 0 || !is_poll_due()) return;
    const run::Schedule::Round round = schedule_.claim_ready(static_cast<std::size_t>(slots));
    for (const std::size_t i : round.blocked) board_.ended(runs_[i], 0, {});
    for (const std::size_t i : round.spared) done_ += parts_[i].length();
    for (auto left = static_cast<int>(round.claimed.size()); const std::size_t i : round.claimed) {
      const int threads = (cores + left - 1) / left;
      cores -= threads;
      --left;
      start(i, threads);
    }
  }

  void start(std::size_t i, int threads) {
    const PlannedRun& run = runs_[i];
    const bool has_model =
        std::holds_alternative<scenarios::NetworkWorkload>(run.scenario.workload);
    const bool gets_gpu = !options_.gpus.empty() && run::can_use_gpu(run.scenario);
    auto child = std::make_unique<Child>(
        Launch{.scenario = scenario_file(run),
               .output = run.output,
               .threads = threads,
               .device = gets_gpu ? gpus_.take(i) : options_.device,
               .until = run.until,
               .overwrite = run.replaces(),
               .keep_phases = run.keep_phases,
               .branch_from = schedule_.trunk_of(i),
               .held_open = schedule_.claim_of(i),
               .needs_pytorch = run.scenario.script || (has_model && needs_learner(run.scenario)),
               .secrets = overrides_with_secrets(run.scenario)});
    running_.push_back({i, std::move(child)});
  }

  void wait() {
    std::vector<pollfd> watched = {{signals_.descriptor(), POLLIN, 0}};
    for (const Running& one : running_)
      for (const int descriptor : {one.child->output(), one.child->errors()})
        if (descriptor >= 0) watched.push_back({descriptor, POLLIN, 0});
    bool could_start = false;
    for (std::size_t i = 0; i < runs_.size() && std::ssize(running_) < options_.jobs; ++i)
      could_start = could_start || schedule_.is_pending(i);
    const int longest = could_start ? static_cast<int>(kPollInterval.count()) : -1;
    poll(watched.data(), watched.size(), board_.live() ? kRedrawMilliseconds : longest);
    for (const Running& one : running_) one.child->read();
  }

  void stop_if_asked() {
    const int number = signals_.take();
    if (number == 0) return;
    const std::int64_t now = base::monotonic_nanoseconds();
    const bool again = signal_ != 0;
    if (again && !base::is_second_request(stopped_, now)) return;
    if (!again) {
      signal_ = number;
      stopped_ = now;
    }
    // The child got the first signal slightly later, so it might ignore a second as a duplicate.
    for (const Running& one : running_) again ? one.child->kill() : one.child->stop();
  }

  void collect() {
    std::erase_if(running_, [this](const Running& one) {
      const std::optional<int> status = one.child->ended();
      if (status) take_end(one, *status);
      return status.has_value();
    });
  }

  void take_end(const Running& one, int status) {
    const PlannedRun& run = runs_[one.run];
    RunTimes& times = times_[one.run];
    times.wall_seconds = one.child->seconds();
    done_ += work_of(parts_[one.run], one.child->progress()).total();
    has_changed_ = true;
    gpus_.release(one.run);
    schedule_.end(one.run, ending_of_child(status, *one.child, signal_ != 0));
    const bool is_shared = run.begins_at && runs_[run.begins_at->run].belongs_to != run.belongs_to;
    if (is_shared) times.saved_seconds = one.child->progress().branched_seconds;
    const bool is_expected = run.state.status == run::RunStatus::kComplete ||
                             (options_.headline && run.state.status == run::RunStatus::kDiverged);
    if (!is_expected || !(options_.is_quiet || options_.headline))
      board_.ended(run, times.wall_seconds, one.child->progress());
    show_notes(run);
  }

  void show_notes(const PlannedRun& run) {
    board_.clear();
    for (const base::Note& note : stored_notes(run))
      options_.note(run.output.stem().string(), note);
  }

  Overview overview() const {
    Overview result;
    result.elsewhere = schedule_.elsewhere();
    result.stopping = signal_ != 0;
    for (const Running& one : running_)
      result.running.push_back(
          {runs_[one.run].output.stem().string(), one.child->progress(), one.child->seconds()});
    for (std::size_t i = 0; i < runs_.size(); ++i) {
      if (runs_[i].is_pilot()) continue;
      ++result.points;
      const bool is_running = std::ranges::count(running_, i, &Running::run) > 0;
      if (has_reached_goal(runs_[i]) && !is_running)  // it may be starting over
        ++result.complete;
      else if (schedule_.has_ended(i))
        ++result.failed;
    }
    return result;
  }

  Work work() const {
    Work sum{.done = done_};
    for (const Running& one : running_) sum += work_of(parts_[one.run], one.child->progress());
    for (std::size_t i = 0; i < runs_.size(); ++i)
      if (schedule_.is_pending(i)) sum += work_of(parts_[i], {});
    return sum;
  }

  void draw() {
    const Work all = work();
    speed_.observe({seconds_since(begin_), all.done});
    Overview shown = overview();
    shown.seconds_left = speed_.seconds_for(all.left);
    if (all.done > 0) shown.fraction = all.done / all.total();
    board_.draw(shown, options_.headline);
  }

  std::vector<PlannedRun>& runs_;
  std::vector<RunTimes>& times_;
  BatchOptions options_;
  Clock::time_point begin_ = Clock::now();
  Signals signals_;
  run::Schedule schedule_;
  run::GpuAssignment gpus_;
  Board board_;
  RecentSpeed speed_;
  std::vector<run::TrainedPart> parts_;  ///< as planned
  std::list<Running> running_;
  Clock::time_point looked_{};
  bool has_changed_ = true;  ///< since looked_
  double done_ = 0;          ///< work of the runs that have ended
  int signal_ = 0;
  std::int64_t stopped_ = 0;  ///< time of the first signal, from monotonic_nanoseconds()
};

}  // namespace

BatchReport run_batch(Batch& batch, const run::SharedFolder& folder, const BatchOptions& options) {
  BatchReport report = Processes(batch, folder, options).run();
  for (const run::PointReport& point : reports(batch))
    report.saved_seconds += point.times.saved_seconds;
  return report;
}

}  // namespace consim::apps
