#include "apps/commands/run_command.h"

#include <fmt/format.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>

#include "apps/batch/child.h"
#include "apps/command.h"
#include "apps/ranks.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "base/cores.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/stop_request.h"
#include "models/module_file.h"
#include "run/ending.h"
#include "run/execute.h"
#include "run/inputs/scenario_source.h"
#include "run/notes/note_sink.h"
#include "run/notes/run_notes.h"
#include "run/script.h"
#include "run/with_pilots.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "sim/record/checkpoint_file.h"
#include "sim/results/schema.h"

namespace consim::apps {
namespace {

// Global, because a signal handler can access nothing else.
std::atomic<bool> g_stop = false;
std::atomic<int> g_signal = 0;
std::atomic<std::int64_t> g_signal_time = 0;

// A second request terminates the process immediately. A signal that arrives while data is loading
// stops the run at its first event.
void stop_on_signal(int signal) {
  const std::int64_t now = base::monotonic_nanoseconds();
  if (g_signal != 0 && base::is_second_request(g_signal_time, now)) {
    std::signal(signal, SIG_DFL);
    std::raise(signal);
    return;
  }
  if (g_signal == 0) g_signal_time = now;
  g_signal = signal;
  g_stop = true;
}

void declare(CLI::App& app, RunCommandOptions& options) {
  constexpr const char* kRare = "Sharing phases between runs (docs/sweeps.md)";
  app.add_option("scenario", options.scenario,
                 "scenario file (TOML), example name (consim list examples), or a result file "
                 "whose scenario to run again")
      ->required();
  add_repeated_option(app, "--set", options.overrides, "override a key: --set topology.nodes=8");
  app.add_option("-o,--output", options.output, "result file (HDF5)");
  add_threads_option(app, options.threads);
  add_device_option(app, options.device);
  app.add_flag("--resume", options.resume,
               "continue an interrupted run from its checkpoint, or extend a finished one "
               "(output.extendable)");
  app.add_flag("--overwrite", options.overwrite, "replace an existing result file")
      ->excludes("--resume");
  app.add_option("--until", options.until,
                 "pause with a checkpoint at the first evaluation after this fraction of the "
                 "steps, such as 0.25; continue with --resume")
      ->check(CLI::Range(0.0, 1.0));
  app.add_flag("--json", options.json, "print the summary as one JSON object");
  app.add_flag("--quiet", options.quiet, "don't print progress and summary");
  add_repeated_option(app, "--keep-phase", options.keep_phases,
                      "save a checkpoint before this phase (1, 2, ...), for --branch-from")
      ->check(CLI::Range(1, 1000))
      ->group(kRare);
  app.add_option("--branch-from", options.branch_from,
                 "start from a checkpoint that the run with this result file saved with "
                 "--keep-phase; both runs must be identical up to that phase")
      ->group(kRare);
  app.add_option("--batch-parent", options.batch_parent)->group("");
  app.footer(
      "docs/scenario.md lists all keys. To continue an interrupted run, repeat the command with\n"
      "--resume.\n\n"
      "Example:\n"
      "  consim run quickstart --set run.epochs=2 -o quick.h5");
}

void note(const RunCommandOptions& options, const std::string& text) {
  if (!options.quiet && !text.empty()) print_note("consim: " + text);
}

void note_gpu(const RunCommandOptions& options, const run::Assembly& parts) {
  if (parts.machine.learner && parts.machine.learner->device() != "cpu")
    note(options, fmt::format("training on {} with LibTorch {}", parts.machine.learner->device(),
                              parts.machine.learner->library().version));
}

// Mentions a new output folder, since its name may be a typo.
void note_folder(const RunCommandOptions& options, const std::filesystem::path& output) {
  const std::filesystem::path folder = output.parent_path();
  std::error_code ignored;  // the run reports any error
  if (!folder.empty() && !std::filesystem::exists(folder, ignored))
    note(options, "creating the folder " + folder.string());
}

// Prevents the result from overwriting the scenario file.
void require_other_file(const std::string& scenario, const std::filesystem::path& output) {
  std::error_code ignored;
  if (!std::filesystem::equivalent(scenario, output, ignored) || run::is_result_file(scenario))
    return;
  throw base::InputError({.file = output.string(),
                          .what = "is the scenario itself",
                          .allowed = "expected another file for the result"});
}

// A batch reads the output of its runs, so there the script prints to NAME.log.
run::RunSummary launch(const scenarios::Scenario& scenario, const run::RunOptions& run_options,
                       const RunCommandOptions& options) {
  if (options.batch_parent != 0)
    return execute_script(scenario, run_options,
                          std::filesystem::path(run_options.output).replace_extension("log"));
  if (options.threads != base::usable_cores() || options.device != "auto")
    run_options.notes->add(
        {"--threads and --device have no effect, since the script chooses them"});
  note_folder(options, run_options.output);
  run::RunOptions on_all_gpus = run_options;
  on_all_gpus.device = "auto";
  return execute_script(scenario, on_all_gpus);
}

run::RunSummary execute_one(const scenarios::Scenario& scenario, const run::RunOptions& run_options,
                            const RunCommandOptions& options, std::optional<Progress>& progress) {
  if (scenario.script) return launch(scenario, run_options, options);
  run::Run run(scenario, run_options);
  note_gpu(options, run.parts());
  const std::int64_t steps = run.parts().plan.steps;
  if (options.batch_parent != 0) {
    ProgressLines lines(steps, run.parts().plan.record_every);
    run::RunSummary summary = run.execute(&lines);
    if (summary.branched_seconds) lines.report_branched(*summary.branched_seconds);
    return summary;
  }
  if (options.resume && !scenarios::is_pilot_path(run_options.output) && run.resumes_from_nothing())
    note(options, fmt::format("no checkpoint of {} to resume from: the run starts over",
                              run_options.output.string()));
  note_folder(options, run_options.output);
  run::RunSummary summary = run.execute(&progress.emplace(steps, !options.quiet));
  progress.reset();
  return summary;
}

// Executes the scenario's pilot runs, then the run itself. A batch schedules pilots separately.
run::Outcome execute(const scenarios::Scenario& scenario, run::RunOptions run_options,
                     const RunCommandOptions& options) {
  std::optional<Progress> progress;
  run_options.note = [&](const std::string& text) {
    if (progress) progress->clear();
    note(options, text);
  };
  run_options.notes = run::sink_of(run_options);
  const auto one = [&](const scenarios::Scenario& its, const run::RunOptions& its_options) {
    return execute_one(its, its_options, options, progress);
  };
  if (options.batch_parent != 0) return {.summary = one(scenario, run_options)};
  return execute_with_pilots(scenario, run_options, {.execute = one});
}

// Reports a pilot that ended early, since the main run then has no result file to record why.
void report_pilot_end(const run::Outcome& outcome) {
  print_note(fmt::format("consim: the pilot of phase {} is {}: {}", *outcome.pilot,
                         results::to_string(outcome.summary.status), outcome.summary.reason));
}

// A batch generates its runs' scenarios, which may exceed the size limit of a hand-written file.
scenarios::Scenario scenario_to_run(const RunCommandOptions& options) {
  if (options.batch_parent != 0)
    return scenarios::parse_scenario(base::read_text_file(options.scenario, kMaxGeneratedBytes),
                                     {.file = options.scenario}, take_secrets());
  if (run::is_result_file(options.scenario) && options.output.empty())
    base::refuse_file(options.scenario,
                      "to run the scenario of a result file again, choose another output",
                      "use -o FILE");
  return load_any(options.scenario, options.overrides, options.quiet);
}

std::string logged_lines(const scenarios::Scenario& scenario, const run::RunSummary& summary) {
  if (!scenario.script) return "";
  return metric_lines(results::read_result(summary.output, results::Contents::kWithoutEvents));
}

void require_pauses(const scenarios::Scenario& scenario, const RunCommandOptions& options) {
  if (options.until < 1 && !scenario.run.has_evaluation_interval())
    reject_option("--until", "the run is evaluated only at its end, if at all",
                  "expected run.evaluate_every_epochs >= 1, or run.evaluate_every_steps");
}

// Pilots always resume, so they need no flag. A main run needs --resume, and must not be
// overwritten.
const char* resume_advice(const run::Outcome& outcome, const RunCommandOptions& options) {
  if (outcome.summary.reason == run::kPauseReason)
    return "to continue, run the same command again, with --resume instead of --until";
  if (outcome.pilot) return "to continue, run the same command again";
  return options.overwrite
             ? "to continue, run the same command again, with --resume instead of --overwrite"
             : "to continue, run the same command again, with --resume";
}

}  // namespace

int run_scenario(RunCommandOptions options) {
  const auto ranks = options.batch_parent == 0 ? Ranks::join() : nullptr;
  if (ranks && !ranks->leads()) {
    for (const int signal : base::kStopSignals) std::signal(signal, SIG_IGN);  // rank 0 stops us
    ranks->serve(options.threads, options.device);
    return kDone;
  }
  for (const int signal : base::kStopSignals) base::catch_unless_ignored(signal, stop_on_signal);
  if (options.batch_parent != 0) follow_parent(options.batch_parent, SIGTERM);
  if (options.resume && options.output.empty() && run::is_result_file(options.scenario))
    options.output = options.scenario;
  const scenarios::Scenario scenario = scenario_to_run(options);
  require_pauses(scenario, options);
  run::RunOptions run_options{.output = run::output_path(scenario, options.output),
                              .threads = options.threads,
                              .device = options.device,
                              .resume = options.resume,
                              .overwrite = options.overwrite,
                              .others = ranks.get(),
                              .stop = &g_stop,
                              .until = options.until,
                              .keep_phases = options.keep_phases};
  if (!options.branch_from.empty()) run_options.begin_from = {options.branch_from};
  // In a batch, a run without the checkpoint may start from step 0 instead.
  run_options.needs_branch =
      !options.branch_from.empty() && !options.resume && options.batch_parent == 0;
  require_other_file(options.scenario, run_options.output);
  run::Outcome outcome;
  try {
    outcome = execute(scenario, run_options, options);
  } catch (const base::InputError& error) {
    if (options.batch_parent != 0) throw;
    throw base::InputError(
        located_in_scenario(error.problems(), options.scenario, options.overrides));
  }
  const run::RunSummary& summary = outcome.summary;
  if (options.json)
    print_json(to_json(outcome));
  else if (!options.quiet)
    print_text(describe(summary) + logged_lines(scenario, summary));
  else if (!outcome.pilot && !summary.reason.empty())
    print_note(fmt::format("consim: {}: {}", results::to_string(summary.status), summary.reason));
  if (summary.lost_curves && options.quiet) print_notes({run::kLostCurves});
  if (outcome.pilot && summary.status != results::Status::kInterrupted) report_pilot_end(outcome);
  if (std::filesystem::exists(record::checkpoint_path(summary.output)))
    note(options, resume_advice(outcome, options));
  if (summary.reason == run::kPauseReason) return kDone;
  if (options.until < 1 && summary.status == results::Status::kComplete && !summary.nothing_to_do)
    note(options,
         "the run ended before it could pause; it pauses only at evaluations, which "
         "run.evaluate_every_epochs or run.evaluate_every_steps sets");
  if (summary.status == results::Status::kInterrupted) return 128 + g_signal;
  return summary.status == results::Status::kComplete ? kDone : kEndedEarly;
}

Command run_command(CLI::App& program) {
  const auto options = std::make_shared<RunCommandOptions>();
  CLI::App* app = program.add_subcommand("run", "Run a scenario and write its result file");
  declare(*app, *options);
  return {app, [options] { return run_scenario(*options); }};
}

}  // namespace consim::apps
