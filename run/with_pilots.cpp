#include "run/with_pilots.h"

#include <fmt/format.h>

#include <system_error>
#include <utility>

#include "base/errors.h"
#include "run/ending.h"
#include "run/inputs/reference_run.h"
#include "run/inputs/stored_run.h"
#include "run/notes/note_sink.h"
#include "run/resume/checkpoints.h"
#include "run/resume/extension.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/schema/secrets.h"
#include "sim/record/new_file.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

using scenarios::Pilot;
using scenarios::Scenario;

// Removes the pilots' branch checkpoints, and cleans up after pilots that were killed while
// finishing. The main run has ended, so errors are ignored.
void tidy_up_pilots(const std::vector<Pilot>& pilots) {
  base::AllProblems ignored;
  for (const Pilot& pilot : pilots) {
    std::error_code absent;
    std::filesystem::remove(branch_path(pilot.output, pilot.reference.phase), absent);
    ignored.of([&] {
      if (is_tidy(results::read_summary(pilot.output))) return;
      if (const auto lock = results::LockFile::acquire(pilot.output)) tidy_up(pilot.output, *lock);
    });
  }
}

// Returns the outcome of a run that had already ended. Its pilots may have been deleted.
Outcome ended_before(RunSummary summary, const std::vector<Pilot>& pilots) {
  Outcome outcome{.summary = std::move(summary)};
  for (const Pilot& pilot : pilots)
    if (std::filesystem::exists(pilot.output))
      outcome.pilots.push_back({pilot.reference.phase, pilot.output.string(), true});
  tidy_up_pilots(pilots);
  return outcome;
}

void note_pilot(const PlannedRun& pilot, NoteSink& notes) {
  notes.mention(fmt::format("the pilot of phase {} {}: {}", pilot.measures->phase,
                            pilot.action == Action::kSkip ? "already exists" : "runs first",
                            pilot.output.string()));
  if (!pilot.state.starts_over.empty()) notes.mention("it starts over: " + pilot.state.starts_over);
}

// Returns the options for a planned run. Pilots resume even if `resume` isn't set.
RunOptions options_of(const PlannedRun& run, RunOptions options) {
  if (run.is_pilot()) {
    options.output = run.output;
    options.resume = run.state.starts_over.empty();
    options.overwrite = !options.resume;
    options.keep_phases.clear();
    options.needs_branch = false;
    options.until = 1;
    options.notes.reset();  // a pilot's result stores its own notes
  }
  options.keep_phases.insert(options.keep_phases.end(), run.keep_phases.begin(),
                             run.keep_phases.end());
  return options;
}

std::vector<PilotFile> pilots_of(const std::vector<PlannedRun>& runs) {
  std::vector<PilotFile> pilots;
  base::AllProblems problems;
  for (const PlannedRun& run : runs) {
    for (const base::Problem& problem : run.problems) problems.add(problem);
    if (run.is_pilot())
      pilots.push_back({run.measures->phase, run.output.string(), run.action == Action::kSkip});
  }
  problems.throw_if_any();
  return pilots;
}

// Returns the results whose checkpoints the run may start from.
std::vector<std::filesystem::path> continued_results(const Scenario& scenario,
                                                     const RunOptions& options) {
  std::vector<std::filesystem::path> results;
  if (options.resume) {
    results.push_back(options.output);
    for (const Pilot& pilot : pilots(scenario, options.output)) results.push_back(pilot.output);
  }
  results.insert(results.end(), options.begin_from.begin(), options.begin_from.end());
  return results;
}

}  // namespace

std::optional<RunSummary> check_before_pilots(const Scenario& scenario, const RunOptions& options,
                                              std::optional<Task> task) {
  const std::filesystem::path& output = options.output;
  record::require_writable(output, options.overwrite || options.resume);
  base::AllProblems problems;
  // First check for arms and references to the output itself, then for consistency between
  // references.
  for (const scenarios::ControlReference& reference : control_references(scenario))
    if (!reference.is_pilot()) problems.of([&] { read_reference(scenario, reference, output); });
  problems.of([&] { read_references(scenario, std::nullopt); });
  problems.throw_if_any();
  const Assembly parts =
      task ? assemble(scenario, std::nullopt, std::move(*task)) : assemble(scenario);
  const BranchWriter kept(scenario, parts, {.output = output, .phases = options.keep_phases});
  if (options.resume) {
    if (const auto file = final_result(output, scenario)) {
      if (!is_tidy(file->summary)) tidy_up(output, record::lock_output(output, true));
      return summary_of(*file, scenario, parts.plan.steps);
    }
    if (own_checkpoint(output, scenario)) return std::nullopt;
  }
  require_other_output(options);
  if (!options.needs_branch) return std::nullopt;
  const std::filesystem::path& from = options.begin_from.front();
  for (std::size_t phase = parts.phases.size(); phase-- > 1;)
    if (is_kept_for(scenario, phase, branch_path(from, phase))) return std::nullopt;
  throw base::InputError(branch_problems(from, scenario));
}

Outcome execute_with_pilots(const Scenario& given, RunOptions options, const Executor& executor) {
  const Scenario scenario = as_single_run(as_resumed(given, continued_results(given, options)));
  require_secrets(scenario);
  const std::vector<Pilot> pilots = scenarios::pilots(scenario, options.output);
  if (pilots.empty()) return {.summary = executor.execute(scenario, options)};
  std::optional<Task> task;
  if (executor.task) task = executor.task();
  if (auto ended = check_before_pilots(scenario, options, std::move(task)))
    return ended_before(*ended, pilots);
  const std::vector<PlannedRun> runs =
      plan({{scenario, options.output}},
           {.retry_failed = true, .replace = !options.resume, .keep_outdated = true});
  const std::shared_ptr<NoteSink> notes = sink_of(options);  // the runs have notes in common
  options.note = [notes](const std::string& note) { notes->mention(note); };
  Outcome outcome;
  outcome.pilots = pilots_of(runs);
  for (const PlannedRun& run : runs) {
    if (run.is_pilot()) note_pilot(run, *notes);
    if (!run.is_pilot() || run.action != Action::kSkip) {
      outcome.summary = executor.execute(run.scenario, options_of(run, options));
      if (run.is_pilot() && outcome.summary.status != results::Status::kComplete) {
        outcome.pilot = run.measures->phase;
        return outcome;
      }
    }
    options.begin_from.push_back(run.output);  // later runs may use its branch checkpoints
  }
  if (has_ended(outcome.summary.status)) tidy_up_pilots(pilots);
  return outcome;
}

}  // namespace consim::run
