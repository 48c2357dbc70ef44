#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <memory>

#include "analysis/aligned_text.h"
#include "analysis/svg.h"
#include "apps/batch/stages.h"
#include "apps/command.h"
#include "apps/own_share.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "base/c_locale.h"
#include "base/cores.h"
#include "base/quantity.h"
#include "run/forecast.h"
#include "run/inputs/scenario_source.h"
#include "run/study/study.h"
#include "scenarios/loading/load.h"

namespace consim::apps {
namespace {

struct StudyCommandOptions {
  std::string scenario, folder;
  std::vector<std::string> overrides, boundaries, fractions;
  run::StudyOptions question = {{.prefix = "--"}};
  JobOptions work;
  bool dry_run = false, json = false;
};

// Reads "0.25" or "1/4".
double fraction_in(const std::string& option, const std::string& text) {
  const std::size_t slash = text.find('/');
  const auto value = base::parse_number<double>(text.substr(0, slash));
  const auto divisor =
      base::parse_number<double>(slash == std::string::npos ? "1" : text.substr(slash + 1));
  if (value && divisor) return *value / *divisor;
  reject_option(option, fmt::format("found \"{}\"", text),
                "expected numbers such as 0.25 or 1/4, separated by commas");
}

run::StudyOptions question_of(const StudyCommandOptions& options) {
  run::StudyOptions question = options.question;
  question.keeps_outdated = options.work.keep_outdated;
  if (!options.fractions.empty()) question.fractions.clear();
  for (const std::string& text : options.fractions)
    question.fractions.push_back(fraction_in("--fractions", text));
  for (const std::string& text : options.boundaries)
    question.boundaries.push_back(fraction_in("--boundaries", text));
  return question;
}

run::StudySubject subject_of(const StudyCommandOptions& options) {
  if (run::is_result_file(options.scenario))
    base::refuse_file(options.scenario, "is a result, not a scenario",
                      "pass the scenario's TOML file");
  return run::load_study_subject(scenarios::named_text(options.scenario), options.overrides);
}

// The time is that of the scenario's own gossip, measured for a moment.
int print_dry_run(const run::Study& study, const run::Batch& batch,
                  const StudyCommandOptions& options) {
  const run::StudyDesign& design = study.design();
  double runs = 0;
  for (const run::PlannedRun& one : batch.runs)
    if (one.will_run()) runs += trained_part(one).length();
  const std::int64_t confirming = 2 * design.options.seeds;
  run::PhaseSchedule gossip;
  for (std::size_t i = 0; i < design.baseline.phase.size(); ++i) gossip.push_back({i, true});
  std::atomic<bool> stop = false;
  const int cores = base::usable_cores();
  const run::Forecast each =
      run::forecast(scheduled(design, gossip), cores, options.work.device, stop);
  const double seconds = (runs + static_cast<double>(confirming)) * each.seconds;
  if (options.json) {
    Json object = points_json(reports(batch));
    object["cost"] = {{"full_runs", runs},
                      {"confirmation_runs", confirming},
                      {"seconds", seconds},
                      {"threads", cores},
                      {"memory", each.memory}};
    print_json(object);
    return kDone;
  }
  print_plan(batch, {});
  print_line(fmt::format(
      "With shared phases, they cost as much as {:.3g} full runs. The confirmation adds up to {}.",
      runs, confirming));
  print_line(
      fmt::format("Training takes roughly {} on {}, plus consensus control and starting each run. "
                  "Each job needs "
                  "{} of memory.",
                  clock_text(seconds), analysis::count_text(cores, "core"),
                  base::bytes_text(static_cast<double>(each.memory))));
  return kDone;
}

void print_answer(const run::Study& study, const StudyCommandOptions& options) {
  if (options.json) return print_json(Json::parse(study.json()));
  print_text(study.text());
  std::string files;
  for (const char* name : {"study.svg", "recommended.toml"})
    if (const auto path = std::filesystem::path(options.folder) / name; exists(path))
      files += (files.empty() ? "" : " and ") + path.string();
  if (!files.empty()) print_line(fmt::format("Wrote {}.", files));
}

int run_study(const StudyCommandOptions& options) {
  keep_modules();
  run::Study study(subject_of(options), question_of(options), options.folder);
  const bool leads = own_rank().number == 0;
  NotePrinter notes;
  if (leads)
    for (const std::string& note : study.design().notes) notes.of_plan(note);
  const Stage stage{study.sweep(), [&](const auto& note) { return study.has_caused(note); },
                    /*is_quiet=*/false, [&] { study.write_sweep(); }};
  if (options.dry_run)
    return print_dry_run(study, plan_stage(stage, options.work, notes).batch, options);
  note_idle_machines("study");
  int code = kDone;
  do {
    code = std::max(code, execute_stage(stage, options.work, notes));
    if (code > kEndedEarly) {  // a signal
      print_note("consim: to continue, run the same command again");
      return code;
    }
  } while (study.advance());
  if (leads) print_answer(study, options);
  return leads ? code : kDone;  // mpirun kills all ranks if one exits with a nonzero code
}

void add_question_options(CLI::App& app, StudyCommandOptions& options) {
  run::StudyOptions& question = options.question;
  const auto add_list = [&](const char* name, auto& values, const char* help) {
    add_repeated_option(app, name, values, help)->delimiter(',');
  };
  add_list("--boundaries", options.boundaries,
           "where phases end, as fractions of the run, such as 0.5,0.75 (default: the scenario's "
           "phases, or its learning rate decays)");
  add_list("--phases", question.phases, "phases to study, counted from 0 (default: all)");
  add_list("--fractions", options.fractions,
           "targets of consensus control, as fractions of a phase's largest uncontrolled distance "
           "(default: 1/2,1/4,1/8)");
  app.add_option("--seeds", question.seeds,
                 "number of seeds, counted up from the scenario's (default: 3)");
  add_criterion_options(app, question);
  app.add_option("--ddp-learning-rate", question.ddp_learning_rate,
                 "peak learning rate of DistributedDataParallel, if you have tuned it separately "
                 "(default: the scenario's)");
}

}  // namespace

Command study_command(CLI::App& program) {
  const auto options = std::make_shared<StudyCommandOptions>();
  CLI::App* app = program.add_subcommand(
      "study", "Find out how much consensus a training needs, and what that costs");
  app->add_option("scenario", options->scenario, "scenario file (TOML) with a gossip algorithm")
      ->required();
  app->add_option("-o,--output-dir", options->folder, "folder for the results and the answer")
      ->required();
  add_repeated_option(*app, "--set", options->overrides,
                      "override a key of the scenario: key=value; repeatable");
  add_question_options(*app, *options);
  add_job_options(*app, options->work);
  app->add_flag("--dry-run", options->dry_run,
                "print the runs and their cost without running them");
  app->add_flag("--json", options->json, "print one JSON object");
  app->footer(
      "Compares all-reduce with gossip in one phase at a time, uncontrolled and with consensus\n"
      "control. It then recommends the fastest acceptable schedule, and tests it with fresh "
      "seeds.\n"
      "Repeat the command to resume it, to add seeds, or to judge the same runs by another metric\n"
      "or tolerance.\n\n"
      "Examples:\n"
      "  consim study non-iid-ring -o results/consensus --dry-run\n"
      "  consim study mine.toml -o results/mine --seeds 5 --tolerance 0.5%");
  return {app, [options] { return run_study(*options); }};
}

}  // namespace consim::apps
