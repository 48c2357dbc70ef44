#include <fmt/format.h>
#include <sys/poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "analysis/aligned_text.h"
#include "analysis/quantity.h"
#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "apps/terminal/terminal.h"
#include "apps/terminal/time_left.h"
#include "base/errors.h"
#include "base/locks.h"
#include "base/stop_request.h"
#include "run/batch/schedule.h"
#include "sim/results/file_access.h"

namespace consim::apps {
namespace {

namespace fs = std::filesystem;
using analysis::Quantity;
using Lines = std::vector<std::string>;

constexpr int kRefreshInterval = 1000;  // milliseconds
constexpr std::size_t kCurveColumns = 40;

std::atomic<bool> g_stop_watching = false;
void stop_watching(int) { g_stop_watching = true; }

/// A snapshot of a result file from the last poll.
struct RunSnapshot {
  results::ResultFile file;  ///< only the summary, for finished runs in a folder
  std::int64_t steps = 0;    ///< planned; 0: unknown
  fs::file_time_type written = fs::file_time_type::clock::now();
  RecentSpeed speed;  ///< from this and the earlier snapshots

  const results::ResultSummary& summary() const { return file.summary; }
  bool is_running() const {
    return summary().status == results::Status::kRunning && summary().writer_alive;
  }
  double fraction() const {
    const auto done = static_cast<double>(summary().totals.steps_done);
    return steps > 0 ? std::min(1.0, done / static_cast<double>(steps)) : 0;
  }
  std::optional<double> seconds_left() const {
    const std::optional<double> left = speed.seconds_for(1 - fraction());
    if (!left) return std::nullopt;
    const auto age = fs::file_time_type::clock::now() - written;
    return std::max(0.0, *left - std::chrono::duration<double>(age).count());
  }
};

RunSnapshot look_at(const fs::path& path, bool is_in_folder) {
  RunSnapshot snapshot;
  snapshot.file.summary = results::read_summary(path);
  if (is_in_folder && !snapshot.is_running()) return snapshot;
  snapshot.file = results::read_result(path, results::Contents::kWithoutEvents);
  std::error_code gone;
  snapshot.written = fs::last_write_time(path, gone);
  if (const auto scenario = scenario_of(snapshot.file))
    snapshot.steps = steps_planned(snapshot.file, *scenario);
  return snapshot;
}

std::string shown(const Quantity& quantity, double value) {
  return is_fraction(quantity) ? fmt::format("{:.2f}", 100 * value) : fmt::format("{:.4g}", value);
}

// Returns the run's main metric, its training loss, its consensus distance and the user's own
// metrics, where recorded.
std::vector<Quantity> watched_quantities(const results::ResultFile& file) {
  std::vector<Quantity> all;
  for (const char* name : analysis::kScores)
    if (all.empty() && quantity_of(file, analysis::parse_quantity(name)))
      all.push_back(analysis::parse_quantity(name));
  for (const char* name : {"steps/train_loss", "steps/consensus_distance"}) {
    const Quantity quantity = analysis::parse_quantity(name);
    if (!quantity_of(file, quantity)) continue;
    if (!all.empty() && all.front().column == quantity.column) all.clear();  // prefer per-step rows
    all.push_back(quantity);
  }
  for (const Quantity& metric : analysis::metric_quantities({&file}))
    if (quantity_of(file, metric)) all.push_back(metric);
  return all;
}

std::vector<Part> progress_parts(const RunSnapshot& snapshot) {
  std::vector<Part> parts;
  if (snapshot.steps > 0)
    parts = {{progress_bar(snapshot.fraction()) + ' ', 3},
             {fmt::format("{:3.0f} %", 100 * snapshot.fraction()), 0}};
  else
    parts = {{fmt::format("step {}", snapshot.summary().totals.steps_done), 0}};
  if (!snapshot.is_running())
    parts.push_back({"  " + status_text(snapshot.summary()), 1});
  else if (const auto left = snapshot.seconds_left())
    parts.push_back({"  " + clock_text(*left) + " left", 1});
  return parts;
}

// Formats the detailed view of a single run.
Lines lines_of_run(const RunSnapshot& snapshot, const Room& room) {
  const std::size_t columns = room.columns;
  const results::ResultFile& file = snapshot.file;
  Lines lines;
  if (const auto scenario = scenario_of(file))
    lines.push_back(fitted({{run_headline(file, *scenario)}}, columns));
  std::vector<Part> progress = progress_parts(snapshot);
  if (!file.steps.empty()) {
    const results::StepRow& row = file.steps.back();
    progress.push_back({fmt::format("  epoch {:.1f}", row.epoch), 4});
    progress.push_back({fmt::format("  simulated {:.4g} s", row.simulated_time), 5});
  }
  lines.push_back(fitted(std::move(progress), columns));
  for (const Quantity& quantity : watched_quantities(file)) {
    const std::string value = shown(quantity, *quantity_of(file, quantity));
    lines.push_back(
        fitted({{fmt::format("{:<19} {:>8}  ", label_of(quantity), value), 0},
                {analysis::sparkline(course_of(file, quantity).values, kCurveColumns), 1}},
               columns));
  }
  if (room.rows > 0 && lines.size() > room.rows) {
    lines[room.rows - 1] = fmt::format("and {} more", lines.size() - room.rows + 1);
    lines.resize(room.rows);
  }
  return lines;
}

// Formats one run's line in the view of a folder.
std::string line_of_run(const std::string& name, const RunSnapshot& snapshot, std::size_t columns) {
  std::vector<Part> parts = progress_parts(snapshot);
  parts.insert(parts.begin() + (snapshot.steps > 0 ? 2 : 1), {"  " + name, 0});
  const std::vector<Quantity> quantities = watched_quantities(snapshot.file);
  if (!quantities.empty()) {
    const Quantity& score = quantities.front();
    parts.push_back(
        {fmt::format("  {} {}", label_of(score), shown(score, *quantity_of(snapshot.file, score))),
         2});
    parts.push_back(
        {"  " + analysis::sparkline(course_of(snapshot.file, score).values, kCurveColumns / 2), 4});
  }
  return fitted(std::move(parts), columns);
}

class Watch {
 public:
  explicit Watch(fs::path place) : place_(std::move(place)) {
    if (!fs::exists(place_))
      base::refuse_file(place_.string(), "there is no such file or folder",
                        "pass a result file, or the output folder of a sweep");
    if (!is_folder_) look_at(place_, false);  // throws if it isn't a result file
    look();
  }

  void look() {
    const std::set<fs::path> there = files();
    std::erase_if(runs_, [&](const auto& run) { return !there.contains(run.first); });
    std::erase_if(unreadable_, [&](const fs::path& file) { return !there.contains(file); });
    for (const fs::path& file : there) {
      const auto known = runs_.find(file);
      const bool has_died =
          known != runs_.end() && known->second.is_running() && !results::writer_lives(file);
      if (!has_changed(file) && known != runs_.end() && !has_died) continue;
      unreadable_.erase(file);
      try {
        RunSnapshot now = look_at(file, is_folder_);
        if (known != runs_.end() && now.is_running()) now.speed = std::move(known->second.speed);
        now.speed.observe({now.summary().totals.host_seconds, now.fraction()});
        runs_[file] = std::move(now);
      } catch (const base::InputError&) {
        unreadable_.insert(file);  // may be mid-replacement; retried at the next change
      }
    }
  }

  bool is_over() const {
    return waiting_ == 0 &&
           std::ranges::none_of(runs_, [](const auto& run) { return run.second.is_running(); });
  }

  bool may_miss_writers() const {
    return std::ranges::any_of(runs_, [](const auto& run) {
      return run.second.summary().killed() && !base::supports_locks(run.first);
    });
  }

  Lines lines(const Room& room) const {
    if (!is_folder_ && !runs_.empty()) return lines_of_run(runs_.begin()->second, room);
    Lines lines;
    for (const auto& [path, run] : runs_)
      if (run.is_running() && lines.size() + 1 < room.rows)
        lines.push_back(line_of_run(name_of(path), run, room.columns));
    lines.push_back(fitted({{total()}}, room.columns));
    return lines;
  }

 private:
  std::string name_of(const fs::path& file) const {
    fs::path name = is_folder_ ? fs::relative(file, place_) : file.filename();
    return name.replace_extension().string();
  }

  // Lists the result files, and counts the pending runs of live batches. Folders may vanish
  // meanwhile.
  std::set<fs::path> files() {
    waiting_ = 0;
    if (!is_folder_) return {place_};
    std::set<fs::path> found;
    std::error_code gone;
    fs::recursive_directory_iterator entry(place_, fs::directory_options::skip_permission_denied,
                                           gone);
    for (; !gone && entry != fs::recursive_directory_iterator(); entry.increment(gone)) {
      if (entry->path().extension() == ".h5") found.insert(entry->path());
      if (run::is_waiting_run(entry->path())) ++waiting_;
    }
    return found;
  }

  bool has_changed(const fs::path& file) {
    std::error_code gone;
    const fs::file_time_type time = fs::last_write_time(file, gone);
    fs::file_time_type& known = times_[file];
    const bool changed = known != time;
    known = time;
    return changed;
  }

  std::string total() const {
    std::map<std::string, int> counts;
    for (const auto& [path, run] : runs_)
      ++counts[run.is_running() ? "running" : status_text(run.summary())];
    if (waiting_ > 0) counts["not started"] = waiting_;
    if (!unreadable_.empty()) counts["unreadable"] = static_cast<int>(unreadable_.size());
    int all = 0;
    for (const auto& [outcome, count] : counts) all += count;
    std::string text = fmt::format("{} {}", all, all == 1 ? "run" : "runs");
    for (const auto& [outcome, count] : counts)
      text += fmt::format("{} {} {}", !text.contains(':') ? ":" : ",", count, outcome);
    return text;
  }

  fs::path place_;
  bool is_folder_ = fs::is_directory(place_);
  std::map<fs::path, RunSnapshot> runs_;
  std::map<fs::path, fs::file_time_type> times_;  ///< last modification times
  std::set<fs::path> unreadable_;
  int waiting_ = 0;  ///< scenarios without a result
};

void print(const Lines& lines) {
  for (const std::string& line : lines) print_line(line);
}

int watch(const std::string& place) {
  Watch runs(place);
  if (runs.may_miss_writers()) note_missing_locks();
  constexpr Room kWide{200, 10'000};
  if (isatty(STDERR_FILENO) == 0) {
    print(runs.lines(kWide));
    return kDone;
  }
  for (const int signal : base::kStopSignals) base::catch_unless_ignored(signal, stop_watching);
  {
    LiveText live;
    while (!g_stop_watching && !runs.is_over()) {
      live.draw(runs.lines(room()));
      poll(nullptr, 0, kRefreshInterval);
      runs.look();
    }
  }
  print(runs.lines({room().columns, kWide.rows}));
  return kDone;
}

}  // namespace

Command watch_command(CLI::App& program) {
  const auto place = std::make_shared<std::string>("results");
  CLI::App* app = program.add_subcommand("watch", "Show the live progress of runs");
  app->add_option("place", *place, "result file, or folder of them")->capture_default_str();
  app->footer(
      "Exits when the last run ends, or on Ctrl-C, which doesn't stop the runs. Without a\n"
      "terminal it prints the progress once. Updates from runs on other machines may be\n"
      "delayed.\n\n"
      "Example:\n  consim watch results/control");
  return {app, [place] { return watch(*place); }};
}

}  // namespace consim::apps
