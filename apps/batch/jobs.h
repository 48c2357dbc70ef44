// The steps that `consim batch` and `consim study` share: they check the output folder, print a
// plan, and execute it with the user's number of jobs.
//
//   const run::SharedFolder folder("results");
//   check_locks(folder, "results");
//   const BatchReport report = run_jobs(batch, {.jobs = 2}, folder, {});
//   return exit_code(reports(batch), report);
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "apps/batch/run_batch.h"
#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/batch/sweep_notes.h"

namespace consim::apps {

struct JobOptions {
  int jobs = 0;  ///< 0: one per GPU, or else per core
  std::string device = "auto";
  bool retry_failed = false, overwrite = false, keep_outdated = false;

  /// Returns the number of concurrent runs if they share this many GPUs.
  int count(std::size_t gpus) const;
  run::Existing existing() const {
    return {
        .retry_failed = retry_failed, .replace_others = overwrite, .keep_outdated = keep_outdated};
  }
};

/// Adds --jobs, --device, and the options for existing results.
void add_job_options(CLI::App& app, JobOptions& options);

/// Prints each note once, although many runs have it and planning may have found it first.
class NotePrinter {
 public:
  void of_plan(const base::Note& note) { of_run("", note); }
  void of_run(const std::string& name, const base::Note& note);
  /// Call after a batch of runs: names those whose notes were left out despite other numbers.
  void end_batch();

 private:
  run::SweepNotes notes_;
};

/// Keeps the modules available to later runs, in case the installation is replaced meanwhile.
void keep_modules();
/// Warns if the folder's file system has no locks, and throws InputError if other ranks need them.
void check_locks(const run::SharedFolder& folder, const std::string& name);
/// Warns if a Slurm job has machines that this command doesn't run on.
void note_idle_machines(const std::string& command);

/// Prints all runs, except pilots that already exist or aren't needed. `open` is TunedBatch::open.
void print_plan(const run::Batch& batch, const std::set<std::string>& open);
Json points_json(const std::vector<run::PointReport>& points);
std::ptrdiff_t count_points(const std::vector<run::PointReport>& points, run::RunStatus status);

/// Completes `how` from the options and this machine, and executes the batch. Only rank 0 passes on
/// the runs' notes.
BatchReport run_jobs(run::Batch& batch, const JobOptions& options, const run::SharedFolder& folder,
                     BatchOptions how);
/// Points that another batch is still running don't count as failures.
int exit_code(const std::vector<run::PointReport>& points, const BatchReport& report);

}  // namespace consim::apps
