// Branch checkpoints, from which runs with the same first phases start. See checkpoints.h.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/archive.h"
#include "base/errors.h"
#include "run/assembly/client_rounds.h"
#include "run/inputs/stored_run.h"
#include "run/options.h"
#include "run/resume/checkpoints.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "sim/results/schema.h"

namespace consim::run {

using namespace scenarios;

namespace fs = std::filesystem;

namespace {

constexpr std::size_t kMaxKeptPhase = 1000;  // upper limit of --keep-phase

void cut(BranchRows& rows, const record::ResumePoint& point) {
  const auto cut_one = [](auto& some, std::int64_t count) {
    if (std::ssize(some) > count) some.resize(static_cast<std::size_t>(count));
  };
  cut_one(rows.steps, point.steps);
  cut_one(rows.evaluations, point.evaluations);
  cut_one(rows.layers, point.layers);
  cut_one(rows.nodes, point.node_evaluations);
  cut_one(rows.events, point.events);
  cut_one(rows.metrics, point.evaluations);
}

// Returns whether a branch checkpoint of the result `from` has the scenario's first phases. Texts
// that differ are parsed, since versions serialize a scenario differently, and files move.
bool matches(const record::Checkpoint& kept, const fs::path& from, const Scenario& scenario,
             std::size_t phase) {
  const std::string wanted = prefix_text(phase, scenario);
  return text_of(kept.texts(), "prefix") == wanted ||
         prefix_text(phase, stored_like(scenario, kept, from)) == wanted;
}

}  // namespace

fs::path branch_path(const fs::path& output, std::size_t phase) {
  return fmt::format("{}.phase-{}.checkpoint", output.string(), phase);
}

BranchRows stored_rows(const fs::path& output, const record::ResumePoint& point) {
  results::ResultFile old = results::read_result(output);
  BranchRows rows{std::move(old.steps),      std::move(old.evaluations),
                  std::move(old.layer_rows), std::move(old.node_evaluations),
                  std::move(old.events),     std::move(old.metric_rows)};
  cut(rows, point);
  return rows;
}

void append_rows(record::ResultWriter& writer, const BranchRows& rows) {
  results::in_run_order({rows.steps, rows.evaluations, rows.layers, rows.nodes, rows.metrics},
                        [&](const auto& row) { writer.append(row); });
  for (const results::EventRow& row : rows.events) writer.append(row);
}

bool is_kept_for(const Scenario& scenario, std::size_t phase, const fs::path& file) {
  const auto version = record::checkpoint_version(file);
  if (!version || !record::is_readable(*version)) return false;
  const auto kept = record::read_checkpoint(file);
  const fs::path from = file.parent_path() / file.stem().stem();  // inverts branch_path()
  return kept && matches(*kept, from, scenario, phase);
}

std::optional<BranchStart> find_branch(const fs::path& from, std::size_t latest,
                                       const Scenario& scenario, const Assembly& parts) {
  for (std::size_t phase = latest; phase > 0; --phase) {
    const fs::path file = branch_path(from, phase);
    const auto version = record::checkpoint_version(file);
    if (version && !record::is_readable(*version)) continue;
    const auto kept = record::read_checkpoint(file);
    if (!kept || !matches(*kept, from, scenario, phase) ||
        !has_same_files(*kept, scenario, parts, phase))
      continue;
    try {
      BranchStart start{phase, file, kept->texts(), {}, kept->state()};
      start.state(start.rows);
      return start;
    } catch (const base::ArchiveError& error) {
      throw base::InputError({.file = file.string(), .what = error.what()});
    }
  }
  return std::nullopt;
}

std::vector<base::Problem> branch_problems(const fs::path& from, const Scenario& scenario) {
  const auto one = [](const fs::path& file, std::string what, std::string allowed) {
    return std::vector{base::Problem{
        .file = file.string(), .what = std::move(what), .allowed = std::move(allowed)}};
  };
  std::size_t phase = 1;
  while (phase <= kMaxKeptPhase && !fs::exists(branch_path(from, phase))) ++phase;
  if (phase > kMaxKeptPhase && !fs::exists(from))
    return one(from, "no such file", "expected the result file of the run to branch from");
  if (phase > kMaxKeptPhase)
    return one(from, "has saved no checkpoint before a phase",
               "run it with --keep-phase K; none is saved if nodes are more than 32 steps apart");
  const fs::path file = branch_path(from, phase);
  const std::size_t phases = phases_run(scenario);
  if (phase >= phases)
    return one(file, fmt::format("was saved before phase {}", phase),
               phases == 1 ? "this scenario has only phase 0"
                           : fmt::format("this scenario has only phases 0 to {}", phases - 1));
  const record::Checkpoint kept = *record::read_checkpoint(file);
  if (matches(kept, from, scenario, phase))
    return one(file, "a data, model, graph, weight or reference file has changed since then",
               "restore the old file, or recreate the checkpoint with --keep-phase");
  const Scenario other = stored_like(scenario, kept, from);
  std::vector<base::Problem> problems;
  for (const Difference& difference :
       differences(part_before(phase, other), part_before(phase, scenario)))
    problems.push_back(
        {.file = file.string(),
         .key = difference.key,
         .what = fmt::format("is {} in this checkpoint, but {} in the scenario", difference.first,
                             difference.second),
         .allowed = fmt::format("before phase {} both runs must be the same", phase)});
  if (!problems.empty()) return problems;
  return one(
      file, "the later phases differ in settings that affect the whole run",
      "momentum, Nesterov momentum, weight decay and recomputed batch-norm statistics must each be "
      "used by both runs or by neither, and dpa must end with the same phase "
      "(docs/sweeps.md)");
}

void require_other_output(const RunOptions& options) {
  for (const fs::path& from : options.begin_from)
    if (std::error_code absent; fs::equivalent(from, options.output, absent))
      throw base::InputError(base::Problem{.file = options.output.string(),
                                           .what = "is the run to branch from",
                                           .allowed = "write the branch to another output file"});
}

std::optional<BranchStart> branch_start(const Scenario& scenario, const Assembly& parts,
                                        const RunOptions& options) {
  const auto kept_by = [&](const fs::path& other, std::size_t latest) {
    std::optional<BranchStart> found;
    base::AllProblems ignored;  // an unreadable checkpoint is skipped
    ignored.of([&] { found = find_branch(other, latest, scenario, parts); });
    return found;
  };
  const std::size_t last = parts.phases.size() - 1;
  std::span<const fs::path> others = options.begin_from;
  std::optional<BranchStart> start;
  if (options.needs_branch) {
    start = kept_by(others.front(), last);
    if (!start) throw base::InputError(branch_problems(others.front(), scenario));
    others = others.subspan(1);
  }
  // A run can't save a checkpoint before a phase that it skips.
  std::size_t latest = last;
  for (const std::size_t kept : options.keep_phases) latest = std::min(latest, kept);
  for (const fs::path& other : others)
    if (auto found = kept_by(other, latest); found && (!start || start->phase < found->phase))
      start = std::move(found);
  return start;
}

void keep_branch_of(const BranchStart& start, const RunOptions& options) {
  if (!std::ranges::contains(options.keep_phases, start.phase)) return;
  if (const auto kept = record::read_checkpoint(start.file))
    record::copy_checkpoint(*kept, branch_path(options.output, start.phase));
}

BranchWriter::BranchWriter(const Scenario& scenario, const Assembly& parts, Config config)
    : scenario_(scenario), parts_(parts), config_(std::move(config)) {
  for (const std::size_t phase : config_.phases)
    if (phase < 1 || phase >= parts.phases.size())
      throw base::InputError(
          base::Problem{.key = "--keep-phase",
                        .what = phase == 0 ? "nothing comes before phase 0"
                                           : fmt::format("there is no phase {}", phase),
                        .allowed = parts.phases.size() > 1
                                       ? fmt::format("expected 1 to {}", parts.phases.size() - 1)
                                       : "the run has only one phase"});
  std::ranges::sort(config_.phases);
  const auto repeated = std::ranges::unique(config_.phases);
  config_.phases.erase(repeated.begin(), repeated.end());
  for (const std::size_t phase : config_.phases)
    starts_.push_back(steps_before_cut(parts, parts.phases[phase].start));
}

std::vector<std::int64_t> BranchWriter::steps() const { return starts_; }

void BranchWriter::begin_with(BranchRows rows, const Programs& programs) {
  programs_ = programs;
  if (!rows.steps.empty()) pass_phases_before(rows.steps.back().step);
  if (is_waiting()) rows_ = std::move(rows);
}

void BranchWriter::pass_phase() {
  config_.phases.erase(config_.phases.begin());
  starts_.erase(starts_.begin());
  kept_.reset();
  if (!is_waiting()) rows_ = {};
}

// Drops the phases that have started after `done` steps, as a resumed run may be past them.
void BranchWriter::pass_phases_before(std::int64_t done) {
  while (is_waiting() && next_start() <= done) pass_phase();
}

void BranchWriter::append(const results::StepRow& row) {
  pass_phases_before(row.step);
  if (is_waiting()) rows_.steps.push_back(row);
}

void BranchWriter::append(const results::EvaluationRow& row) {
  if (is_waiting()) rows_.evaluations.push_back(row);
}

void BranchWriter::append(const results::EventRow& row) {
  if (is_waiting()) rows_.events.push_back(row);
}

void BranchWriter::append(const results::MetricRow& row) {
  if (is_waiting()) rows_.metrics.push_back(row);
}

void BranchWriter::append_spread(const results::LayerRow& layers,
                                 const results::NodeEvaluationRow& nodes) {
  if (!is_waiting()) return;
  rows_.layers.push_back(layers);
  rows_.nodes.push_back(nodes);
}

void BranchWriter::offer(std::int64_t done, std::int64_t furthest,
                         const std::function<void(base::Saver&)>& save_state) {
  for (; is_waiting(); pass_phase()) {
    const std::int64_t start = next_start();
    if (start - done > record::kBranchWindow) return;
    // Skip early states, since one closer to the phase will follow.
    if (start - furthest > 2 * (furthest - done) + 2) return;
    if (furthest < start) {
      kept_.reset();  // avoid having two states at once
      kept_ = new_checkpoint();
      kept_->state()(rows_);
      save_state(kept_->state());
      if (start - done > 1) return;
    }
    if (kept_) kept_->commit();
  }
}

record::NewCheckpoint BranchWriter::new_checkpoint() const {
  const std::size_t phase = config_.phases.front();
  record::CheckpointTexts texts = checkpoint_texts(scenario_, parts_, phase, programs_);
  add_place(texts, scenario_, config_.output);
  texts.push_back({"prefix", prefix_text(phase, scenario_)});
  return {branch_path(config_.output, phase), std::move(texts)};
}

}  // namespace consim::run
