#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <set>

#include "apps/batch/jobs.h"
#include "apps/batch/run_batch.h"
#include "apps/command.h"
#include "apps/own_share.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "base/joined.h"
#include "run/batch/halving.h"
#include "run/batch/tuned_batch.h"

namespace consim::apps {
namespace {

using Clock = std::chrono::steady_clock;
using run::Batch;
using run::PointReport;
using run::RunStatus;
using run::SharedFolder;
using run::TunedBatch;
using Points = std::vector<PointReport>;

struct BatchCommandOptions {
  std::string sweep;
  std::string folder;
  JobOptions work;
  bool dry_run = false;
  bool json = false;
  std::vector<std::string> overrides;
  std::vector<std::string> only;
  std::unique_ptr<NotePrinter> notes = std::make_unique<NotePrinter>();

  scenarios::SweepRequest request() const {
    return {.file = sweep, .directory = folder, .overrides = overrides, .only = only};
  }
};

Json to_json(const Points& points, const BatchReport& report) {
  Json object = points_json(points);
  object["jobs"] = report.jobs;
  object["wall_seconds"] = report.wall_seconds;
  object["run_seconds"] = report.child_seconds;
  object["saved_seconds"] = report.saved_seconds;
  object["overhead"] = report.child_seconds > 0 ? Json(report.overhead()) : Json(nullptr);
  object["signal"] = report.signal;
  return object;
}

// Prints the successive-halving schedule for each grid size. "to 25 %" refers to a run's steps.
void print_stages(const scenarios::Trials& trials) {
  const scenarios::Halving& halving = trials.halving;
  if (!halving.has_stages()) return;
  std::set<std::size_t> counts;
  for (const auto& [tunes, count] : run::values_tried(trials)) counts.insert(count);
  for (const std::size_t count : counts) {
    std::vector<std::string> stages;
    for (int stage = 0; stage < halving.stages; ++stage)
      stages.push_back(fmt::format("{} to {:.3g} %", halving.values_in(stage, count),
                                   100 * halving.end_of(stage)));
    print_line(fmt::format("halving: {} values run {}, which costs as much as {:.3g} full runs",
                           count, base::joined(stages, ", "), halving.whole_runs(count)));
  }
}

void print_summary(const Points& points, const BatchReport& report) {
  std::string counts;
  for (const RunStatus status :
       {RunStatus::kComplete, RunStatus::kRunning, RunStatus::kDiverged, RunStatus::kFailed,
        RunStatus::kBlocked, RunStatus::kInterrupted, RunStatus::kPaused, RunStatus::kNew})
    if (const auto n = count_points(points, status); n > 0)
      counts += fmt::format("{}{} {}", counts.empty() ? "" : ", ", n, to_string(status));
  print_line(fmt::format("points             {}: {}", points.size(), counts));
  print_line(fmt::format("wall time          {:.1f} s ({})", report.wall_seconds,
                         clock_text(report.wall_seconds)));
  if (report.child_seconds > 0)
    print_line(fmt::format("runs               {:.1f} s in {} {}, overhead {:.1f} %",
                           report.child_seconds, report.jobs, report.jobs == 1 ? "job" : "jobs",
                           100 * report.overhead()));
  if (report.saved_seconds > 0)
    print_line(fmt::format("saved              {:.1f} s by training shared phases only once",
                           report.saved_seconds));
  for (const PointReport& point : points)
    if (point.state.status != RunStatus::kComplete && !point.state.reason.empty())
      print_line(fmt::format("{:<18} {}: {}", to_string(point.state.status), point.name,
                             point.state.reason));
}

TunedBatch make_plan(const BatchCommandOptions& options) {
  std::vector<std::string> notes;
  std::vector<scenarios::SweepPoint> sweep = run::load_points(options.request(), &notes);
  if (own_rank().number == 0) print_notes(notes);
  run::BatchRequest request{.sweep = options.request()};
  request.existing = options.work.existing();
  if (own_rank().number == 0)
    request.note = std::bind_front(&NotePrinter::of_plan, options.notes.get());
  return plan_tuned(std::move(sweep), std::move(request));
}

int dry_run(const BatchCommandOptions& options) {
  const TunedBatch plan = make_plan(options);
  if (!options.json) {
    if (!plan.trials.points.empty()) print_plan(plan.tried, {});
    print_stages(plan.trials);
    print_plan(plan.batch, plan.open);
    return kDone;
  }
  Json object = points_json(reports(plan.batch));
  if (!plan.trials.points.empty()) object["trials"] = points_json(reports(plan.tried));
  print_json(object);
  return kDone;
}

BatchReport execute(Batch& batch, const BatchCommandOptions& options, const SharedFolder& folder,
                    BatchOptions how) {
  how.note = std::bind_front(&NotePrinter::of_run, options.notes.get());
  const BatchReport report = run_jobs(batch, options.work, folder, std::move(how));
  options.notes->end_batch();
  return report;
}

void print_tuned(const std::vector<run::Tuned>& all) {
  for (const run::Tuned& one : all)
    print_line(fmt::format("tuned              {}{}{}{}", one.name, one.name.empty() ? "" : ": ",
                           run::text_of(one.tried[one.best].values),
                           one.at_border().empty() ? "" : "  (at the edge of the search grid)"));
}

void print_end(const TunedBatch& plan, const Points& last, const BatchReport& report, bool json) {
  if (json) {
    Json object = to_json(last, report);
    object["tuned"] = Json::parse(tuning_json(plan.tuned));
    print_json(object);
    return;
  }
  print_summary(last, report);
}

void add(BatchReport& sum, const BatchReport& more) {
  sum.jobs = more.jobs;
  sum.wall_seconds += more.wall_seconds;
  sum.job_seconds += more.job_seconds;
  sum.child_seconds += more.child_seconds;
  sum.saved_seconds += more.saved_seconds;
  sum.signal = more.signal;
}

// Executes the trial runs, stage by stage. Returns false if interruptions or failures prevent
// choosing values.
bool make_trials(TunedBatch& plan, BatchReport& report, const BatchCommandOptions& options,
                 const SharedFolder& folder) {
  const run::CreatedFolder trials(plan.trials.directory);
  while (plan.is_tuning()) {
    add(report, execute(plan.tried, options, folder, {.schedule = {.awaits_others = true}}));
    if (report.signal != 0 || !advance(plan)) return false;
  }
  return true;
}

// Executes the trial runs, if any, then the sweep points. Returns the last batch that was executed.
const Batch& execute(TunedBatch& plan, BatchReport& report, const BatchCommandOptions& options,
                     const SharedFolder& folder) {
  if (plan.is_tuning() && !make_trials(plan, report, options, folder)) return plan.tried;
  const Rank rank = own_rank();
  if (!plan.tuned.empty()) {
    write_tuning(plan.tuned, options.folder, !options.only.empty());
    if (rank.number == 0 && !options.json) print_tuned(plan.tuned);
  }
  // Under mpirun or srun, rank 0 reports the final state. mpirun may then kill the other ranks, so
  // they must not be retrying runs that failed here.
  const bool leads = rank.count > 1 && rank.number == 0;
  add(report, execute(plan.batch, options, folder,
                      {.schedule = {.awaits_others = leads, .keeps_failed = leads}}));
  return plan.batch;
}

int run(const BatchCommandOptions& options) {
  keep_modules();
  if (options.dry_run) return dry_run(options);
  const Clock::time_point begin = Clock::now();
  run::load_points(
      options.request());  // validate first, so that an invalid sweep creates no folder
  const SharedFolder folder(options.folder);
  check_locks(folder, options.folder);
  TunedBatch plan = make_plan(options);
  folder.mark();
  if (folder.is_new()) print_note("consim: created the folder " + options.folder);
  note_idle_machines("batch");
  BatchReport report;
  const Batch& made = execute(plan, report, options, folder);
  const Points last = reports(made);
  // Count loading and planning as job time.
  const double all = std::chrono::duration<double>(Clock::now() - begin).count();
  report.job_seconds += report.jobs * (all - report.wall_seconds);
  report.wall_seconds = all;
  // mpirun kills all ranks if one exits with a nonzero code.
  if (own_rank().number > 0 && report.signal == 0) return kDone;
  if (own_rank().number == 0) {
    print_end(plan, last, report, options.json);
    print_notes(final_notes(plan));
  }
  if (report.signal != 0) print_note("consim: to continue, run the same command again");
  return exit_code(last, report);
}

}  // namespace

Command batch_command(CLI::App& program) {
  const auto options = std::make_shared<BatchCommandOptions>();
  CLI::App* app = program.add_subcommand("batch", "Run a parameter sweep, using all cores");
  app->add_option("sweep", options->sweep, "sweep file (TOML)")->required();
  app->add_option("-o,--output-dir", options->folder, "folder for the result files")->required();
  add_sweep_options(*app, options->overrides, options->only);
  add_job_options(*app, options->work);
  app->add_flag("--dry-run", options->dry_run, "print the plan without running it");
  app->add_flag("--json", options->json, "print one JSON object");
  app->footer(
      "After an interruption, run the same command again: it skips complete runs and\n"
      "resumes the others.\n\n"
      "Example (rounds.toml):\n"
      "  base = \"quadratic-ring\"\n"
      "  [axes]\n"
      "  \"algorithm.gossip_rounds\" = [1, 4]\n"
      "  seed = [1, 2, 3]\n\n"
      "  consim batch rounds.toml --output-dir results/rounds");
  return {app, [options] { return run(*options); }};
}

}  // namespace consim::apps
