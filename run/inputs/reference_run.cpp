#include "run/inputs/reference_run.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>

#include "base/option_names.h"
#include "run/inputs/input_files.h"
#include "run/inputs/phase_summary.h"
#include "run/inputs/stored_run.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "sim/algorithms/exchange_plan.h"
#include "sim/results/reader.h"
#include "sim/results/schema.h"

namespace consim::run {

using namespace scenarios;
namespace {

namespace fs = std::filesystem;

/// Collects the problems of one reference.
class Refusal {
 public:
  Refusal(const ControlReference& reference, fs::path path)
      : key_(reference.key), is_pilot_(reference.is_pilot()), path_(std::move(path)) {}

  void add(const std::string& what, const std::string& allowed) {
    problems_.push_back(
        {.key = key_, .what = fmt::format("{}: {}", path_.string(), what), .allowed = allowed});
  }
  [[noreturn]] void now(const std::string& what, const std::string& allowed) {
    add(what, allowed);
    throw base::InputError(std::move(problems_));
  }
  /// Returns the advice for the user: to fix a manual reference run, or to remove a generated
  /// pilot.
  std::string expected(const std::string& run) const {
    return is_pilot_ ? advice_to_remove(path_) : "expected a run " + run;
  }
  void throw_if_any() {
    if (!problems_.empty()) throw base::InputError(std::move(problems_));
  }

 private:
  std::string key_;
  bool is_pilot_;
  fs::path path_;
  std::vector<base::Problem> problems_;
};

results::ResultFile read_file(const fs::path& path, Refusal& refusal) {
  if (!fs::exists(path))
    refusal.now("there is no such file", "expected a run's result file; in a sweep, also arm:NAME");
  try {
    return results::read_result(path, results::Contents::kWithoutEvents);
  } catch (const base::InputError& error) {
    refusal.now(error.problems().front().what, "expected a run's result file");
  }
}

Scenario scenario_of(const results::ResultFile& file, const Scenario& current, Refusal& refusal) {
  try {
    return stored_like(current, file);
  } catch (const base::InputError& error) {
    refusal.now(fmt::format("its scenario can't be read: {}", error.what()),
                "expected a result that this version of consim can read");
  }
}

// Requires identical scenarios up to the end of the phase, except for the phase's control.
void require_same_phases(const ControlReference& reference, const Scenario& other,
                         const Scenario& scenario, Refusal& refusal) {
  for (const std::string& what : misfits(reference.phase, other, scenario))
    refusal.add(what, refusal.expected("that is the same up to the end of this phase"));
  refusal.throw_if_any();
}

void require_no_control(const ControlReference& reference, const Scenario& other,
                        Refusal& refusal) {
  if (!control_of(other, reference.phase).none())
    refusal.now(fmt::format("its phase {} is controlled itself", reference.phase),
                refusal.expected("with this phase's control off"));
}

// Accepts a controlled reference only if its control added no rounds, which leaves Ξ_max unchanged.
void require_free(const results::PhaseRow& row, const Scenario& other, Refusal& refusal) {
  const auto phase = static_cast<std::size_t>(row.phase);
  if (control_of(other, phase).none()) return;
  const AlgorithmConfig& algorithm = algorithm_of(other, phase);
  const auto steps = static_cast<std::uint32_t>(row.end - row.start);
  const auto rule = sim::rule_of(algorithm.rule);
  if (rule->leaves_out()) return;  // its number of gossip rounds is unknown
  const sim::ExchangePlan plan(*rule, {0, steps}, sim::RoundPolicy({}, 0));
  if (std::llround(row.mean_rounds * steps) == plan.gossips_before(steps) * algorithm.gossip_rounds)
    return;
  refusal.now(fmt::format("its phase {} is controlled itself, since it took {:.4g} rounds per step "
                          "with gossip_rounds = {}",
                          phase, row.mean_rounds, algorithm.gossip_rounds),
              "expected a run with this phase's control off");
}

/// An existing result of a run that matches this one up to the end of the phase.
struct Candidate {
  results::ResultFile file;
  Scenario scenario;
};

Candidate read_candidate(const Scenario& scenario, const ControlReference& reference,
                         const fs::path& path) {
  Refusal refusal(reference, path);
  results::ResultFile file = read_file(path, refusal);
  Scenario other = scenario_of(file, scenario, refusal);
  require_same_phases(reference, other, scenario, refusal);
  if (reference.is_pilot()) require_no_control(reference, other, refusal);
  return {std::move(file), std::move(other)};
}

// Extracts Ξ_max and the earlier targets from a complete run.
ReferenceRun measured(const Candidate& candidate, const ControlReference& reference,
                      const fs::path& path) {
  const auto& [file, other] = candidate;
  Refusal refusal(reference, path);
  if (file.phases.size() <= reference.phase)
    refusal.now(fmt::format("its table /phases has no phase {}", reference.phase),
                "expected a run that includes this phase");
  const results::PhaseRow& row = file.phases[reference.phase];
  if (!file.summary.reason.empty() && row.phase == file.phases.back().phase)
    refusal.now(
        fmt::format("its run ended early, with phase {}: {}", row.phase, file.summary.reason),
        "expected a run without run.stop_when");
  require_free(row, other, refusal);
  const double greatest = row.max_consensus_distance_after_mixing;
  if (!std::isfinite(greatest))
    refusal.now("it has no consensus distance after the mixing",
                "expected a run that isn't timing-only");
  return {path, greatest, recorded_targets(file.steps, reference.phase)};
}

// Requires that the reference has read the files that this run reads up to the end of the phase.
void require_same_inputs(const Candidate& candidate, const ControlReference& reference,
                         Scenario scenario) {
  // require_target() checks the references of earlier phases.
  for (std::size_t i = 0; i <= reference.phase; ++i) turn_off_control(scenario, i);
  if (!scenario.phase.empty())
    scenario.run.end_after_phase = static_cast<std::int64_t>(reference.phase);
  const results::ResultSummary& summary = candidate.file.summary;
  Refusal refusal(reference, summary.path);
  for (const Difference& one : changed_inputs(summary.attributes.input_files, scenario))
    refusal.add("it has read " + one.first, refusal.expected("with the same input files"));
  refusal.throw_if_any();
}

ReferenceRun read_run(const Scenario& scenario, const ControlReference& reference,
                      const fs::path& path) {
  const Candidate candidate = read_candidate(scenario, reference, path);
  const results::Status status = candidate.file.summary.status;
  if (status != results::Status::kComplete)
    Refusal(reference, path)
        .now(fmt::format("its run is {}", results::to_string(status)), "expected a complete run");
  if (!reference.is_pilot()) require_same_inputs(candidate, reference, scenario);
  return measured(candidate, reference, path);
}

double fraction_of(const Scenario& scenario, std::size_t phase) {
  return control_of(scenario, phase).get<sim::FractionOfMax>()->fraction;
}

void require_target(const ControlReference& reference, const ReferenceRun& run, std::size_t phase,
                    double target) {
  const std::optional<double>& had = run.targets.at(phase);
  if (!had || *had == target) return;
  Refusal refusal(reference, run.file);
  refusal.now(fmt::format("its phase {} was controlled to the target {}, but the target is now {}",
                          phase, *had, target),
              refusal.expected("that is newer than its own reference"));
}

}  // namespace

ReferenceRun read_reference(const Scenario& scenario, const ControlReference& reference,
                            const fs::path& output) {
  if (reference.is_arm())
    throw base::InputError(base::Problem{
        .key = reference.key,
        .what = fmt::format("found \"{}\", but arms work only in a sweep", reference.path),
        .allowed = "run the sweep with consim batch, or use \"pilot\" or a result file"});
  if (std::error_code absent; fs::equivalent(reference.path, output, absent))
    throw base::InputError(
        base::Problem{.key = reference.key,
                      .what = output.string() + " is the output of this run",
                      .allowed = "expected another " + base::spelled(base::kOutputOption)});
  return read_run(scenario, reference, file_of(reference, output));
}

std::vector<std::optional<ReferenceRun>> read_references(const Scenario& scenario,
                                                         const std::optional<fs::path>& output) {
  std::vector<std::optional<ReferenceRun>> runs(phases_run(scenario));
  base::AllProblems problems;
  for (const ControlReference& reference : control_references(scenario)) {
    if (!output && (reference.is_pilot() || reference.is_arm())) continue;
    problems.of([&] {
      ReferenceRun run = read_reference(scenario, reference, output.value_or(fs::path()));
      for (std::size_t i = 0; i < reference.phase; ++i)
        if (runs[i])
          require_target(reference, run, i, fraction_of(scenario, i) * runs[i]->max_distance);
      runs[reference.phase] = std::move(run);
    });
  }
  problems.throw_if_any();
  return runs;
}

bool is_complete(const Scenario& scenario, const ControlReference& reference,
                 const fs::path& file) {
  const Candidate candidate = read_candidate(scenario, reference, file);
  const results::ResultSummary& summary = candidate.file.summary;
  if (summary.status != results::Status::kComplete) return false;
  measured(candidate, reference, file);
  return !summary.killed();
}

void require_fit(const Scenario& scenario, const ControlReference& reference,
                 const Scenario& other) {
  Refusal refusal(reference, reference.path);
  require_same_phases(reference, other, scenario, refusal);
  require_no_control(reference, other, refusal);
}

}  // namespace consim::run
