#include <fmt/format.h>

#include <atomic>
#include <memory>

#include "analysis/aligned_text.h"
#include "analysis/svg.h"
#include "apps/batch/board.h"
#include "apps/batch/stages.h"
#include "apps/command.h"
#include "apps/own_share.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "base/cores.h"
#include "base/quantity.h"
#include "models/module_file.h"
#include "run/batch/gpu_assignment.h"
#include "run/compare/comparison.h"
#include "run/compare/search.h"
#include "run/forecast.h"
#include "run/inputs/scenario_source.h"

namespace consim::apps {
namespace {

struct CompareOptions {
  std::string scenario, folder;
  std::vector<std::string> overrides;
  run::ComparisonOptions question = {{.prefix = "--"}};
  JobOptions work;
  bool dry_run = false, json = false;
};

// A signal has ended a stage.
struct StageInterrupted {
  int code;
};

int print_comparison_cost(const run::ComparisonDesign& design, const CompareOptions& options) {
  std::atomic<bool> stop = false;
  const int cores = base::usable_cores();
  const run::Forecast each =
      run::forecast(design.methods.front().scenario(), cores, options.work.device, stop);
  const run::SearchEffort effort = run::usual_effort(design);
  if (options.json) {
    print_json({{"methods", effort.methods},
                {"least_full_runs", effort.least},
                {"full_runs", effort.usual},
                {"seconds", effort.usual * each.seconds},
                {"threads", cores},
                {"memory", each.memory}});
    return kDone;
  }
  print_line(
      fmt::format("A training of the scenario's length takes roughly {} on {}, and {} of memory.",
                  clock_text(each.seconds), analysis::count_text(cores, "core"),
                  base::bytes_text(static_cast<double>(each.memory))));
  print_line(fmt::format("The baseline alone needs at least {:.0f} such trainings ({}).",
                         effort.least, clock_text(effort.least * each.seconds)));
  print_line(fmt::format(
      "If each of up to {} is tuned and confirmed at that length, they need about {:.0f} ({}).",
      analysis::count_text(effort.methods, "method"), effort.usual,
      clock_text(effort.usual * each.seconds)));
  print_line(design.has_budget()
                 ? "A method whose steps are cheap gets more of them, and so costs more."
                 : "Methods that timing rules out cost nothing, and those that need longer runs "
                   "cost more.");
  return kDone;
}

int run_comparison(const CompareOptions& options) try {
  keep_modules();
  if (run::is_result_file(options.scenario))
    base::refuse_file(options.scenario, "is a result, not a scenario",
                      "pass the scenario's TOML file, or compare results with consim table");
  const run::ComparisonDesign design = design_comparison(
      run::load_methods(
          {.file = options.scenario, .directory = {}, .overrides = options.overrides}),
      options.question);
  if (options.dry_run) return print_comparison_cost(design, options);
  note_idle_machines("compare");
  NotePrinter notes;
  Headline headline;
  const auto execute = [&](const run::TrialSweep& next) {
    const auto is_noise = [&](const base::Note& note) {
      return next.is_optional || run::is_noise_of_trials(note);
    };
    const int code = execute_stage({.sweep = next.sweep,
                                    .is_noise = is_noise,
                                    .is_quiet = next.is_timing,
                                    .headline = &headline},
                                   options.work, notes);
    if (code > kEndedEarly) throw StageInterrupted{code};
  };
  const auto jobs = [&] {  // the ranks of one srun must all plan the same sweeps
    const run::PlannedRun training{.scenario = design.base, .output = {}};
    const auto gpus = run::gpus_of_batch({training}, options.work.device, models::usable_gpus);
    return own_rank().count > 1 ? 1 : options.work.count(gpus.size());
  };
  const auto progress = [&](double fraction, const std::string& state) {
    headline.set(fraction, state);
  };
  const run::ComparisonReport report =
      compare_methods(design, options.folder, {execute, jobs, progress});
  if (own_rank().number != 0) return kDone;
  if (options.json) {
    print_json(Json::parse(report.json));
    return kDone;
  }
  print_text(report.text);
  print_line(fmt::format(
      "Wrote recommended.toml, comparison.svg, comparison.tex and comparison.json to {}.",
      options.folder));
  print_text(report.export_line);
  return kDone;
} catch (const StageInterrupted& signal) {
  print_note("consim: to continue, run the same command again");
  return signal.code;
}

void add_comparison_options(CLI::App& app, run::ComparisonOptions& question) {
  const auto add_list = [&](const char* name, auto& values, const char* help) {
    add_repeated_option(app, name, values, help)->delimiter(',');
  };
  app.add_option("--baseline", question.baseline, "method that sets the target (default: ddp)");
  app.add_option(
      "--time", question.time,
      "compare accuracies within this simulated time, such as 90s, instead of times to a target");
  app.add_option("--traffic", question.traffic,
                 "likewise within this traffic of all nodes, such as 20GB");
  add_list("--lengths", question.lengths,
           "lengths to try, as multiples of the scenario's (default: 0.6,0.8,1,1.25,1.6,2,2.8,4)");
  add_list("--rates", question.rates,
           "peak learning rates to try (default: the scenario's times 1/64, 1/32, ..., 64)");
  app.add_option("--seeds", question.seeds,
                 "number of seeds of the search; twice as many fresh ones confirm it (default: 3)");
  app.add_flag("--complete", question.complete,
               "also find the fastest runs of the methods that can't win");
  app.add_flag("--defaults", question.defaults, "add the built-in methods to the sweep's arms");
  add_criterion_options(app, question);
}

}  // namespace

Command compare_command(CLI::App& program) {
  const auto options = std::make_shared<CompareOptions>();
  CLI::App* app = program.add_subcommand(
      "compare", "Find the method that reaches the accuracy soonest on a cluster");
  app->add_option("scenario", options->scenario,
                  "scenario file (TOML), or a sweep file whose arms are the methods")
      ->required();
  app->add_option("-o,--output-dir", options->folder, "folder for the results and the answer")
      ->required();
  add_repeated_option(*app, "--set", options->overrides,
                      "override a key in all methods: key=value; repeatable");
  add_comparison_options(*app, options->question);
  add_job_options(*app, options->work);
  app->add_flag("--dry-run", options->dry_run, "print the cost without running anything");
  app->add_flag("--json", options->json, "print one JSON object");
  app->footer(
      "Tunes a baseline, tunes each method to reach its accuracy soonest, and confirms that with\n"
      "fresh seeds. Repeat the command to resume it, or to add methods or seeds. With another\n"
      "[cluster], it reuses the trainings in the folder.\n\n"
      "Examples:\n"
      "  consim compare non-iid-torus -o results/methods --dry-run\n"
      "  consim compare methods.toml -o results/mine --time 90s");
  return {app, [options] { return run_comparison(*options); }};
}

}  // namespace consim::apps
