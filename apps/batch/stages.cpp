#include "apps/batch/stages.h"

#include <utility>

#include "apps/own_share.h"

namespace consim::apps {
namespace {

void show_note(const Stage& stage, const base::Note& note, NotePrinter& notes) {
  if (own_rank().number == 0 && !stage.is_noise(note)) notes.of_plan(note);
}

}  // namespace

run::TunedBatch plan_stage(const Stage& stage, const JobOptions& work, NotePrinter& notes) {
  run::BatchRequest request{.sweep = stage.sweep};
  request.existing = work.existing();
  request.note = [&](const base::Note& note) { show_note(stage, note, notes); };
  return plan_tuned(run::load_points(stage.sweep), std::move(request));
}

int execute_stage(const Stage& stage, const JobOptions& work, NotePrinter& notes) {
  const std::string name = stage.sweep.directory.string();
  const run::SharedFolder folder(name);
  check_locks(folder, name);
  run::TunedBatch plan = plan_stage(stage, work, notes);
  folder.mark();
  stage.before_runs();
  const Rank rank = own_rank();
  BatchOptions how{
      .schedule = {.awaits_others = true, .keeps_failed = rank.count > 1 && rank.number == 0}};
  how.note = [&](const std::string& run, const base::Note& note) {
    if (!stage.is_quiet && !stage.is_noise(note)) notes.of_run(run, note);
  };
  how.is_quiet = stage.is_quiet;
  how.headline = stage.headline;
  const BatchReport report = run_jobs(plan.batch, work, folder, std::move(how));
  notes.end_batch();
  for (const std::string& note : final_notes(plan)) show_note(stage, note, notes);
  return exit_code(reports(plan.batch), report);
}

void add_criterion_options(CLI::App& app, run::CriterionOptions& options) {
  app.add_option("--metric", options.metric,
                 "metric to compare, as in `consim table` (default: the test metric, or else the "
                 "loss)");
  app.add_option(
         "--goal", options.goal,
         "whether the highest or the lowest metric is best (default: known for built-in scores)")
      ->check(CLI::IsMember({"highest", "lowest"}));
  app.add_option("--tolerance", options.tolerance,
                 "largest harmless loss: a number in the metric's units, or a percentage, "
                 "which means points of an accuracy and otherwise a share of the baseline's value "
                 "(default: 1%)");
}

}  // namespace consim::apps
