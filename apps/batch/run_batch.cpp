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
#include <filesystem>
#include <list>
#include <memory>
#include <sstream>

#include "apps/batch/board.h"
#include "apps/batch/child.h"
#include "apps/batch/work.h"
#include "apps/command.h"
#include "apps/terminal/time_left.h"
#include "apps/write_file.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/stop_request.h"
#include "scenarios/loading/load.h"
#include "sim/results/reader.h"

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
          base::Problem{.what = fmt::format("cannot create a pipe: {}", std::strerror(errno))});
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

struct Claimed {
  std::size_t run;
  Claim claim;
};

struct Running {
  std::size_t run;
  Claim claim;
  std::unique_ptr<Child> child;
};

std::filesystem::path scenario_file(const PlannedRun& run) {
  return std::filesystem::path(run.output).replace_extension(".toml");
}

// Writes the scenario next to the result. The child reads it, and users can rerun it.
void write_scenario(const PlannedRun& run) {
  const std::filesystem::path path = scenario_file(run);
  const std::string text = to_toml_as_spelled(run.scenario);
  if (!std::filesystem::exists(path) || base::read_text_file(path, kMaxGeneratedBytes) != text)
    write_file(path.string(), text, true);
}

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
    return fmt::format("ended by signal {} ({})", WTERMSIG(status), strsignal(WTERMSIG(status)));
  if (!error_text.empty()) return last_line(error_text);
  return fmt::format("ended with exit code {}", WEXITSTATUS(status));
}

// Returns whether a run with this exit code recorded its outcome in its result file.
bool closes_file(int code) {
  return code == kDone || code == kEndedEarly ||
         std::ranges::find(base::kStopSignals, code - 128) != base::kStopSignals.end();
}

class Scheduler {
 public:
  Scheduler(Batch& batch, const SharedFolder& folder, const BatchOptions& options)
      : runs_(batch.runs), times_(batch.times), folder_(folder), options_(options) {
    for (const PlannedRun& run : runs_) {
      waiting_.push_back(run.will_run());
      parts_.push_back(trained_part(run));
    }
  }

  BatchReport run() {
    remove_unfit_branches(runs_);
    for (const PlannedRun& run : runs_)  // consim watch counts them
      if (run.will_run() && !std::filesystem::exists(scenario_file(run))) write_scenario(run);
    start_ready();
    while (!is_over()) {
      draw();
      wait();
      stop_if_asked();
      collect();
      start_ready();
    }
    const bool all = std::ranges::all_of(
        runs_, [](const PlannedRun& run) { return run.is_pilot() || has_reached_goal(run); });
    if (all) remove_branches(runs_);
    for (std::size_t i = 0; i < runs_.size(); ++i)  // those of earlier and concurrent batches
      if (times_[i].wall_seconds == 0 && !runs_[i].is_pilot()) show_notes(runs_[i]);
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

  bool is_over() const {
    const auto waiting = static_cast<std::size_t>(std::ranges::count(waiting_, true));
    return running_.empty() &&
           (signal_ != 0 || waiting == (options_.awaits_others ? 0 : elsewhere_));
  }

  // True after a run of this batch ends, and periodically, since other batches send no
  // notification.
  bool is_poll_due() {
    const auto now = Clock::now();
    if (!has_changed_ && now - looked_ < kPollInterval) return false;
    looked_ = now;
    has_changed_ = false;
    return true;
  }

  static bool is_complete(const PlannedRun& run) {
    return run.state.status == RunStatus::kComplete;
  }

  // Returns whether the run has reached its goal: it is complete, or paused as planned.
  static bool has_reached_goal(const PlannedRun& run) {
    return is_complete(run) || run.state.status == RunStatus::kPaused;
  }

  // Returns whether the run that this one branches from has yet to save the checkpoint.
  bool awaits_branch(const PlannedRun& run) const {
    if (!run.begins_at) return false;
    const std::size_t other = run.begins_at->run;
    return (waiting_[other] || runs_now(other)) && !std::filesystem::exists(branch_of(runs_, run));
  }

  bool ready(std::size_t i) const {
    return waiting_[i] && !awaits_branch(runs_[i]) &&
           std::ranges::all_of(runs_[i].needs,
                               [&](std::size_t need) { return is_complete(runs_[need]); });
  }

  bool runs_now(std::size_t i) const {
    return std::ranges::find(running_, i, &Running::run) != running_.end();
  }

  // Blocks, transitively, all runs that depend on a run that will not complete.
  void block_unsatisfiable() {
    for (bool changed = true; changed;) {
      changed = false;
      for (std::size_t i = 0; i < runs_.size(); ++i) {
        if (!waiting_[i]) continue;
        const auto unmet = std::ranges::find_if(runs_[i].needs, [&](std::size_t need) {
          return !is_complete(runs_[need]) && !waiting_[need] && !runs_now(need);
        });
        if (unmet == runs_[i].needs.end()) continue;
        waiting_[i] = false;
        changed = true;
        block(runs_[i], runs_[*unmet]);
        remove_used_branch(runs_[i]);
        board_.ended(runs_[i], 0, {});
      }
    }
  }

  // Deletes a pilot's checkpoint after its last use, since it is as large as the full training
  // state.
  void remove_used_branch(const PlannedRun& last) const {
    const RunStatus status = last.state.status;
    if (!last.begins_at || !runs_[last.begins_at->run].is_pilot() ||
        status == RunStatus::kInterrupted || status == RunStatus::kFailed)
      return;
    for (std::size_t i = 0; i < runs_.size(); ++i)
      if (runs_[i].begins_at == last.begins_at && (waiting_[i] || runs_now(i))) return;
    std::error_code ignored;  // a leftover file is harmless
    std::filesystem::remove(branch_of(runs_, last), ignored);
  }

  void start_ready() {
    int cores = std::max(options_.cores, options_.jobs);
    for (const Running& one : running_) cores -= one.child->threads();
    const int slots = std::min(options_.jobs - static_cast<int>(running_.size()), cores);
    if (signal_ != 0 || slots == 0 || !is_poll_due()) return;
    elsewhere_ = 0;
    block_unsatisfiable();
    std::vector<Claimed> next;
    for (std::size_t i = 0; i < runs_.size() && std::ssize(next) < slots; ++i)
      if (ready(i))
        if (std::optional<Claim> claim = claim_run(i)) next.push_back({i, std::move(*claim)});
    for (auto left = static_cast<int>(next.size()); Claimed & one : next) {
      const int threads = (cores + left - 1) / left;
      cores -= threads;
      --left;
      start(std::move(one), threads);
    }
  }

  // Accepts a run that has passed its pause point, even if another batch has already resumed it.
  static void see_pause(PlannedRun& run) {
    PlannedRun found = run;
    look_again(found, false);
    if (found.state.status == RunStatus::kPaused) run = std::move(found);
  }

  // Returns nothing if another batch is executing the run or has finished it since planning, or if
  // the run is just a copy of an identical pilot.
  std::optional<Claim> claim_run(std::size_t i) {
    PlannedRun& run = runs_[i];
    std::optional<Claim> claim = folder_.claim(run.output);
    if (claim)
      look_again(run, options_.retry_failed);
    else if (run.until < 1)
      see_pause(run);
    const bool is_free = claim && run.state.status != RunStatus::kRunning;
    if (is_free && run.copy_of && run.will_run()) copy_equal_pilot(run, runs_);
    if (is_free && run.will_run()) return claim;
    if (run.will_run()) {
      ++elsewhere_;
      run.state.status = RunStatus::kRunning;
    } else {
      has_changed_ = true;
      waiting_[i] = false;
      done_ += parts_[i].length();
    }
    return std::nullopt;
  }

  void start(Claimed claimed, int threads) {
    PlannedRun& run = runs_[claimed.run];
    write_scenario(run);
    waiting_[claimed.run] = false;
    const bool has_model =
        std::holds_alternative<scenarios::NetworkWorkload>(run.scenario.workload);
    auto child = std::make_unique<Child>(Launch{
        .scenario = scenario_file(run),
        .output = run.output,
        .threads = threads,
        .device = device_of_process(options_.device, started_++),
        .until = run.until,
        .overwrite = run.replaces(),
        .keep_phases = run.keep_phases,
        .branch_from = branch_from(run),
        .held_open = claimed.claim.descriptor(),
        .needs_pytorch = run.scenario.script || (has_model && !run.scenario.run.timing_only)});
    running_.push_back({claimed.run, std::move(claimed.claim), std::move(child)});
    run.state = {.status = RunStatus::kRunning};
  }

  std::filesystem::path branch_from(const PlannedRun& run) const {
    const bool there = run.begins_at && std::filesystem::exists(branch_of(runs_, run));
    return there ? runs_[run.begins_at->run].output : std::filesystem::path();
  }

  void wait() {
    std::vector<pollfd> watched = {{signals_.descriptor(), POLLIN, 0}};
    for (const Running& one : running_)
      for (const int descriptor : {one.child->output(), one.child->errors()})
        if (descriptor >= 0) watched.push_back({descriptor, POLLIN, 0});
    const bool could_start =
        std::ssize(running_) < options_.jobs && std::ranges::find(waiting_, true) != waiting_.end();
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
    for (auto one = running_.begin(); one != running_.end();) {
      if (const std::optional<int> status = one->child->ended()) {
        take_end(*one, *status);
        has_changed_ = true;
        if (options_.keeps_failed && runs_[one->run].state.status == RunStatus::kFailed)
          failed_.push_back(std::move(one->claim));
        const PlannedRun& run = runs_[one->run];
        one = running_.erase(one);
        remove_used_branch(run);
      } else {
        ++one;
      }
    }
  }

  void take_end(const Running& one, int status) {
    PlannedRun& run = runs_[one.run];
    RunTimes& times = times_[one.run];
    times.wall_seconds = one.child->seconds();
    done_ += work_of(parts_[one.run], one.child->progress()).total();
    run.state = {.status = RunStatus::kFailed,
                 .reason = ending_text(status, one.child->error_text())};
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    if (closes_file(code))
      read_end(run, code);
    else if (signal_ != 0 && WIFSIGNALED(status))
      run.state.status = RunStatus::kInterrupted;
    const bool is_shared = run.begins_at && runs_[run.begins_at->run].belongs_to != run.belongs_to;
    if (is_shared) times.saved_seconds = one.child->progress().branched_seconds;
    board_.ended(run, times.wall_seconds, one.child->progress());
    show_notes(run);
  }

  void show_notes(const PlannedRun& run) {
    board_.clear();
    base::AllProblems ignored;  // the run's status says why it has no readable result
    ignored.of([&] {
      for (const std::string& note : results::read_description(run.output).notes)
        options_.note(run.output.stem().string(), note);
    });
  }

  static void read_end(PlannedRun& run, int code) {
    PlannedRun found = run;
    look_again(found, false);
    // A run that was stopped before it started has no file, or still has an earlier run's.
    if (code > 128 && found.state.status != RunStatus::kInterrupted)
      run.state = {.status = RunStatus::kInterrupted};
    else if (found.state.status != RunStatus::kNew)
      run.state = found.state;
  }

  Overview overview() const {
    Overview result;
    result.elsewhere = elsewhere_;
    result.stopping = signal_ != 0;
    for (const Running& one : running_)
      result.running.push_back(
          {runs_[one.run].output.stem().string(), one.child->progress(), one.child->seconds()});
    for (std::size_t i = 0; i < runs_.size(); ++i) {
      if (runs_[i].is_pilot()) continue;
      ++result.points;
      if (has_reached_goal(runs_[i]))
        ++result.complete;
      else if (!waiting_[i] && !runs_now(i))
        ++result.failed;
    }
    return result;
  }

  Work work() const {
    Work sum{.done = done_};
    for (const Running& one : running_) sum += work_of(parts_[one.run], one.child->progress());
    for (std::size_t i = 0; i < runs_.size(); ++i)
      if (waiting_[i]) sum += work_of(parts_[i], {});
    return sum;
  }

  void draw() {
    const Work all = work();
    speed_.observe({seconds_since(begin_), all.done});
    Overview shown = overview();
    shown.seconds_left = speed_.seconds_for(all.left);
    if (all.done > 0) shown.fraction = all.done / all.total();
    board_.draw(shown);
  }

  std::vector<PlannedRun>& runs_;
  std::vector<RunTimes>& times_;
  const SharedFolder& folder_;
  BatchOptions options_;
  Clock::time_point begin_ = Clock::now();
  Signals signals_;
  Board board_;
  RecentSpeed speed_;
  std::vector<run::TrainedPart> parts_;  ///< as planned
  std::vector<bool> waiting_;
  std::list<Running> running_;
  std::vector<Claim> failed_;  ///< claims of failed runs, held if keeps_failed is set
  Clock::time_point looked_{};
  bool has_changed_ = true;    ///< since looked_
  std::size_t started_ = 0;    ///< runs started by this batch
  std::size_t elsewhere_ = 0;  ///< ready runs found claimed by other batches
  double done_ = 0;            ///< work of the runs that have ended
  int signal_ = 0;
  std::int64_t stopped_ = 0;  ///< time of the first signal, from monotonic_nanoseconds()
};

}  // namespace

BatchReport run_batch(Batch& batch, const SharedFolder& folder, const BatchOptions& options) {
  BatchReport report = Scheduler(batch, folder, options).run();
  for (const run::PointReport& point : reports(batch))
    report.saved_seconds += point.times.saved_seconds;
  return report;
}

}  // namespace consim::apps
