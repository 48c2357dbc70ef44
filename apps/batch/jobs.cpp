#include "apps/batch/jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "apps/own_share.h"
#include "apps/terminal/print.h"
#include "base/cores.h"
#include "base/errors.h"
#include "base/joined.h"
#include "models/module_file.h"
#include "models/subwords.h"
#include "run/batch/gpu_assignment.h"

namespace consim::apps {
namespace {

using run::Batch;
using run::PointReport;
using run::RunStatus;
using run::SharedFolder;
using Points = std::vector<PointReport>;

Json to_json(const PointReport& point) {
  Json object;
  object["name"] = point.name;
  object["result"] = point.file.string();
  object["status"] = to_string(point.state.status);
  object["reason"] = point.state.reason;
  object["action"] = to_string(point.action);
  object["steps_done"] = point.state.totals.steps_done;
  object["simulated_seconds"] = point.state.totals.simulated_seconds;
  object["host_seconds"] = point.state.totals.host_seconds;
  object["wall_seconds"] = point.times.wall_seconds;
  object["trunk"] = point.begins_as.empty() ? Json(nullptr) : Json(point.begins_as);
  object["trunk_phase"] = point.begins_as.empty() ? Json(nullptr) : Json(point.shared_phase);
  object["saved_seconds"] = point.times.saved_seconds;
  Json pilots = Json::array();
  for (const run::PilotReport& pilot : point.pilots)
    pilots.push_back({{"phase", pilot.phase},
                      {"result", pilot.file.string()},
                      {"action", to_string(pilot.action)}});
  object["pilots"] = pilots;
  return object;
}

// Returns a suffix such as " (its trials choose peak)". Until the trials finish, point names show
// the first candidate value.
std::string open_choice(const scenarios::SweepPoint& point) {
  std::vector<std::string> keys;
  for (const description::Change& change : point.tuned)
    keys.push_back(change.key.substr(change.key.rfind('.') + 1));
  return keys.empty() ? "" : fmt::format("  (its trials choose {})", base::joined(keys, " and "));
}

}  // namespace

int JobOptions::count(std::size_t gpus) const {
  return jobs > 0 ? jobs : run::default_jobs(gpus, base::usable_cores());
}

void add_job_options(CLI::App& app, JobOptions& options) {
  app.add_option(
         "--jobs", options.jobs,
         "number of concurrent runs (default: one per GPU that they use, or else one per core)")
      ->check(CLI::Range(1, 1024));
  add_device_option(app, options.device);
  app.add_flag("--retry-failed", options.retry_failed, "run failed and diverged points again");
  app.add_flag(
      "--overwrite", options.overwrite,
      "repeat runs whose results are outdated, or come from other settings or input files");
  app.add_flag("--keep-outdated", options.keep_outdated,
               "reuse and resume the runs of another numerics version, and keep their defaults");
}

void NotePrinter::of_run(const std::string& name, const base::Note& note) {
  if (const std::string text = notes_.add(note, name); !text.empty()) print_notes({text});
}

void NotePrinter::end_batch() { print_notes(notes_.take_variants()); }

void keep_modules() {
  models::keep_torch_module();
  models::keep_subwords_module();
}

// Slurm runs a job's script on the first of its machines.
void note_idle_machines(const std::string& command) {
  const char* machines = std::getenv("SLURM_JOB_NUM_NODES");
  if (machines != nullptr && std::atoi(machines) > 1 && own_rank().count == 1)
    print_note(
        fmt::format("consim: only one of the job's {} machines is used; to use all, start it with "
                    "srun consim {}",
                    machines, command));
}

// Without locks, the batches of one srun or mpirun would all write the same results.
void check_locks(const SharedFolder& folder, const std::string& name) {
  if (folder.has_locks()) return;
  if (own_rank().count > 1)
    base::refuse_file(name, "its file system doesn't support locks, so batches can't share it",
                      "start a single consim batch, or choose another --output-dir");
  print_note("consim: " + run::note_on_missing_locks(name));
}

void print_plan(const Batch& batch, const std::set<std::string>& open) {
  const auto name = [&](std::size_t run) { return batch.runs[run].output.stem().string(); };
  for (const run::PlannedRun& run : batch.runs) {
    if (run.is_pilot() && run.action == run::Action::kSkip) continue;
    std::string line = fmt::format("{:<11} {:<10} {}", to_string(run.state.status),
                                   to_string(run.action), run.output.string());
    for (const std::size_t need : run.needs)
      line += fmt::format("  {} {}", run.copy_of ? "as" : "after", name(need));
    if (run.begins_at)
      line += fmt::format("  from phase {} of {}", run.begins_at->phase, name(run.begins_at->run));
    if (open.contains(batch.point_of(run).tunes)) line += open_choice(batch.point_of(run));
    if (!run.state.reason.empty()) line += ": " + run.state.reason;
    print_line(line);
  }
  print_line(fmt::format("{} {}, {} to run", batch.points.size(),
                         batch.points.size() == 1 ? "point" : "points", batch.to_run()));
}

Json points_json(const Points& points) {
  Json object;
  object["complete"] = count_points(points, RunStatus::kComplete);
  object["not_complete"] = std::ssize(points) - count_points(points, RunStatus::kComplete);
  Json list = Json::array();
  for (const PointReport& point : points) list.push_back(to_json(point));
  object["points"] = list;
  return object;
}

std::ptrdiff_t count_points(const Points& points, RunStatus status) {
  return std::ranges::count_if(points,
                               [status](const PointReport& p) { return p.state.status == status; });
}

BatchReport run_jobs(Batch& batch, const JobOptions& options, const SharedFolder& folder,
                     BatchOptions how) {
  const int cores = base::usable_cores();
  const int batches = own_rank().count;
  const int share = std::max(1, (static_cast<int>(batch.to_run()) + batches - 1) / batches);
  how.gpus = run::gpus_of_batch(batch.runs, options.device, models::usable_gpus);
  how.jobs = std::min(options.count(how.gpus.size()), share);
  if (how.jobs == 1) how.gpus = run::for_only_job(std::move(how.gpus));
  how.cores = cores;
  if (own_rank().number > 0) how.note = BatchOptions().note;
  how.device = options.device;
  how.schedule.retry_failed = options.retry_failed;
  return run_batch(batch, folder, how);
}

int exit_code(const Points& points, const BatchReport& report) {
  if (report.signal != 0) return 128 + report.signal;
  const auto well =
      count_points(points, RunStatus::kComplete) + count_points(points, RunStatus::kRunning);
  return well == std::ssize(points) ? kDone : kEndedEarly;
}

}  // namespace consim::apps
