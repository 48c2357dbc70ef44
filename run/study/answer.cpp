#include "run/study/answer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <ranges>
#include <set>
#include <span>
#include <utility>

#include "analysis/training_faults.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/answers/answer_files.h"
#include "run/resume/numerics.h"
#include "run/study/choice.h"
#include "run/study/clock.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;
using analysis::Verdict;
using results::kNone;
using results::ResultFile;
using Paths = std::span<const fs::path>;

bool is_defeat(ArmStatus status) {
  return status == ArmStatus::kDiverged || status == ArmStatus::kMissedTarget;
}

std::optional<ResultFile> read_if_present(const fs::path& path) {
  if (!fs::exists(path)) return std::nullopt;
  return results::read_result(path, results::Contents::kWithoutEvents);
}

ArmStatus status_of(const std::optional<ResultFile>& file) {
  using enum ArmStatus;
  if (!file) return kNotRun;
  const results::ResultSummary& run = file->summary;
  if (run.is_complete()) return run.reason.empty() ? kComplete : kStoppedEarly;
  if (run.killed()) return kKilled;
  if (run.status == results::Status::kRunning) return kRunning;
  if (run.status == results::Status::kInterrupted) return kInterrupted;
  return run.status == results::Status::kDiverged ? kDiverged : kFailed;
}

std::optional<ResultFile> first_complete(Paths paths) {
  for (const fs::path& path : paths)
    if (std::optional<ResultFile> file = read_if_present(path);
        status_of(file) == ArmStatus::kComplete)
      return file;
  return std::nullopt;
}

const analysis::Goal* target_of(const analysis::Quantity& metric) {
  return metric.within ? std::get_if<analysis::Goal>(&*metric.within) : nullptr;
}

double final_value(const ResultFile& file, const char* quantity) {
  return quantity_of(file, analysis::parse_quantity(quantity)).value_or(kNone);
}

double median_critical_distance(const ResultFile& file, std::size_t phase) {
  std::vector<double> values;
  for (const results::StepRow& row : file.steps)
    if (std::cmp_equal(row.phase, phase) && std::isfinite(row.critical_distance))
      values.push_back(row.critical_distance);
  if (values.empty()) return kNone;
  std::ranges::sort(values);
  return (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
}

// Sets the numbers of an arm to the means of its runs.
void average(const std::vector<StudyArm>& runs, StudyArm& arm) {
  const auto count = static_cast<double>(runs.size());
  for (const auto number :
       {&StudyArm::value, &StudyArm::train_loss, &StudyArm::bytes_sent,
        &StudyArm::simulated_seconds, &StudyArm::distance, &StudyArm::distance_after_mixing,
        &StudyArm::rounds, &StudyArm::critical_distance}) {
    double sum = 0;
    for (const StudyArm& run : runs) sum += run.*number;
    arm.*number = runs.empty() ? kNone : sum / count;
  }
  if (!std::isfinite(arm.simulated_seconds)) return;
  arm.first_seconds = runs.front().simulated_seconds;
  arm.phase_seconds.resize(runs.front().phase_seconds.size());
  for (const StudyArm& run : runs)
    for (std::size_t i = 0; i < arm.phase_seconds.size(); ++i)
      arm.phase_seconds[i] += run.phase_seconds.at(i) / count;
}

struct ArmReader {
  analysis::Quantity metric;
  StudyClock clock;
  std::set<std::string> notes_on_times = {};  ///< of the first seeds that were read

  // Returns the numbers of a single run, as an arm with one seed.
  StudyArm measure(const ResultFile& file, std::optional<std::size_t> phase) {
    const PhaseTimes times = clock.times_of(file);
    StudyArm run{.name = {},
                 .value = quantity_of(file, metric).value_or(kNone),
                 .train_loss = final_value(file, "evaluations/train_loss"),
                 .bytes_sent = final_value(file, "phases/bytes_sent:sum"),
                 .simulated_seconds = times.total,
                 .phase_seconds = times.phases};
    if (!phase) return run;
    const results::PhaseRow& row = file.phases.at(*phase);
    run.distance = row.max_consensus_distance;
    run.distance_after_mixing = row.max_consensus_distance_after_mixing;
    run.rounds = row.mean_rounds;
    run.critical_distance = median_critical_distance(file, *phase);
    return run;
  }

  // Reads one arm, a file at a time. The means cover the seeds that `baseline` has a value for, or
  // without a baseline those that are complete.
  StudyArm read(Paths paths, const StudyArm* baseline, std::optional<std::size_t> phase = {}) {
    using enum ArmStatus;
    const std::string stem = paths.front().stem().string();
    StudyArm arm{.name = stem.substr(0, stem.rfind(",seed=")), .first_result = paths.front()};
    std::vector<StudyArm> runs;
    for (const fs::path& path : paths) {
      const bool counts = baseline == nullptr || std::isfinite(baseline->values[arm.values.size()]);
      const std::optional<ResultFile> file = read_if_present(path);
      if (file && path == paths.front())
        for (const base::Note& note : file->notes)
          if (note.kind == base::NoteKind::kTimes) notes_on_times.insert(note.text);
      ArmStatus status = status_of(file);
      StudyArm run = status == kComplete ? measure(*file, phase) : StudyArm{};
      if (status == kComplete && !std::isfinite(run.value))
        status = target_of(metric) ? kMissedTarget : kNoValue;
      if (status == kComplete && run.rounds == 0) {
        status = kNeverGossiped;
        run = {};
      }
      arm.values.push_back(run.value);
      if (counts && (status == kComplete || baseline != nullptr)) runs.push_back(run);
      if (!counts || status == kComplete || is_defeat(arm.status)) continue;
      arm.status = status;
      arm.reason = file ? file->summary.reason : "";
    }
    average(runs, arm);
    return arm;
  }
};

// Gives verdicts to arms that are tested together.
void judge(std::span<StudyArm> arms, const StudyArm& baseline, const StudyAnswer& answer) {
  const double sign = answer.sign();
  std::vector<StudyArm*> complete;
  std::vector<std::vector<double>> gains;
  for (StudyArm& arm : arms) {
    if (is_defeat(arm.status)) arm.verdict = Verdict::kHarmful;
    if (!std::isfinite(arm.value)) continue;
    complete.push_back(&arm);
    gains.emplace_back();
    for (std::size_t s = 0; s < arm.values.size(); ++s)
      if (std::isfinite(baseline.values[s]))
        gains.back().push_back(sign * (arm.values[s] - baseline.values[s]));
  }
  const std::vector<analysis::Effect> effects = analysis::paired_effects(gains);
  for (std::size_t a = 0; a < effects.size(); ++a) {
    StudyArm& arm = *complete[a];
    arm.difference = sign * effects[a].mean;
    arm.margin = margin_of(effects[a], answer.tolerance);
    arm.verdict = verdict_of(effects[a], answer.tolerance);
    if (arm.verdict == Verdict::kUndecided)
      arm.seeds_to_decide = seeds_to_decide(effects[a], answer.tolerance);
  }
}

std::string seeds_text(const std::vector<std::uint64_t>& seeds) {
  return fmt::format("{} {}", seeds.size() == 1 ? "seed" : "seeds", base::joined(seeds, ", "));
}

// Adds a sentence for each kind of fault. Returns false if the baseline is no basis for advice.
bool check_baseline(const StudyDesign& design, Paths paths, const std::vector<std::uint64_t>& seeds,
                    const StudyArm& arm, bool is_ddp, std::vector<std::string>& problems) {
  const bool is_quadratic =
      std::holds_alternative<models::QuadraticConfig>(design.baseline.workload);
  std::vector<std::uint64_t> incomplete, at_chance, stuck, spiking;
  std::optional<analysis::LossSpike> spike;
  for (std::size_t s = 0; s < paths.size(); ++s) {
    if (!std::isfinite(arm.values[s])) {
      incomplete.push_back(seeds[s]);
      continue;
    }
    if (is_quadratic) continue;  // it starts near its minimum, so noise raises its loss
    const ResultFile file = results::read_result(paths[s], results::Contents::kWithoutEvents);
    if (analysis::stays_at_chance(file))
      at_chance.push_back(seeds[s]);
    else if (analysis::makes_no_progress(file))
      stuck.push_back(seeds[s]);
    else if (const auto found = analysis::loss_spike(file)) {
      spiking.push_back(seeds[s]);
      spike = spike.value_or(*found);
    }
  }
  const auto add = [&](const std::vector<std::uint64_t>& some, const std::string& fault,
                       const std::string& advice) {
    if (!some.empty())
      problems.push_back(fmt::format("{} {} with {}{}.", is_ddp ? "DDP" : "The all-reduce baseline",
                                     fault, seeds_text(some), advice));
  };
  if (arm.status == ArmStatus::kDiverged)
    add(incomplete, "diverges", "; lower the learning rate, or add a warm-up");
  else
    add(incomplete, "is incomplete",
        fmt::format(" ({}{}{})", to_string(arm.status), arm.reason.empty() ? "" : ": ",
                    arm.reason));
  add(at_chance, "stays at chance accuracy", "; check the learning rate and the data");
  add(stuck, "doesn't lower its training loss", "; check the learning rate and the data");
  if (spike)
    add(spiking, "has a loss spike",
        fmt::format(", such as from {:.3g} to {:.3g} by step {}, so gossip may look better than it "
                    "is; lower the learning rate, or clip the gradients",
                    spike->from, spike->to, spike->step));
  return incomplete.empty() && at_chance.empty() && stuck.empty();
}

// If DDP beats the baseline, matching the baseline isn't enough, so the arms are tested against it.
void compare_with_ddp(const StudyDesign& design, StudyAnswer& answer) {
  StudyArm& ddp = *answer.gradients;
  judge({&ddp, 1}, answer.baseline, answer);
  const bool differs = !design.ddp_differences.empty();  // otherwise only its rounding does
  answer.is_ddp_usable = std::isfinite(ddp.value) && !(differs && ddp.verdict == Verdict::kHarmful);
  answer.is_ddp_better = differs && answer.gain_of(ddp) > answer.tolerance;
  if (!answer.is_ddp_better || !answer.baseline.is_complete()) return;
  for (PhaseAnswer& phase : answer.phases) {
    std::vector<StudyArm> again = phase.arms;
    judge(again, ddp, answer);
    for (std::size_t k = 0; k < again.size(); ++k)
      phase.arms[k].trails_ddp = !again[k].is_acceptable();
  }
}

// Returns whether the fresh seeds speak against the schedule. Merely being undecided doesn't.
bool has_failed(const Confirmation& fresh, const StudyAnswer& answer) {
  const StudyArm &own = fresh.schedule, &rival = fresh.baseline, &fallback = answer.recommended();
  return !own.is_complete() || -answer.gain_of(own) > answer.tolerance ||
         own.simulated_seconds >= rival.simulated_seconds ||
         own.first_seconds >= rival.first_seconds ||
         (&fallback != &answer.ddp() && own.simulated_seconds >= fallback.simulated_seconds);
}

std::string samples_of(const analysis::Quantity& metric, const StudyDesign& design) {
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&design.baseline.workload);
  const results::Samples samples = measure_of(metric).samples;
  if (workload == nullptr || samples == results::Samples::kOther) return "";
  if (design.options.has_local_tests && samples == results::Samples::kLocalTest)
    return "local_test";
  return workload->validation_samples > 0 ? "validation" : "test";
}

}  // namespace

std::string to_string(ArmStatus status) {
  constexpr std::array kNames = {"complete",    "not run",        "running",
                                 "interrupted", "killed",         "diverged",
                                 "failed",      "stopped early",  "missed the target",
                                 "no value",    "never gossiped", "unusable baseline"};
  return kNames.at(static_cast<std::size_t>(status));
}

const StudyArm* PhaseAnswer::loosest() const {
  const auto found = std::ranges::find_if(arms, &StudyArm::is_acceptable);
  return found == arms.end() ? nullptr : &*found;
}

double PhaseAnswer::critical_distance() const {
  for (const StudyArm& arm : arms | std::views::reverse)
    if (arm.critical_distance > 0) return arm.critical_distance;
  return kNone;
}

const StudyArm& StudyAnswer::recommended() const {
  if (confirmation) return confirmation->schedule;
  return schedule.front().is_ddp ? *gradients : baseline;
}

StudyAnswer answer_study(const StudyDesign& design, const std::vector<fs::path>& results) {
  const StudyOptions& options = design.options;
  const std::vector<std::uint64_t> seeds = design.seeds();
  const auto paths_of = [&](std::size_t arm) {
    return Paths(results).subspan(arm * seeds.size(), seeds.size());
  };
  const std::optional<ResultFile> example = first_complete(paths_of(0));
  StudyAnswer answer{criterion_of(options, example ? &*example : nullptr), seeds};
  ArmReader reader{answer.metric, StudyClock(design)};
  answer.baseline = reader.read(paths_of(0), nullptr);
  answer.set_tolerance(design.tolerance, answer.baseline.value);
  std::size_t next = 1;
  for (const StudiedPhase& studied : design.phases) {
    PhaseAnswer& phase = answer.phases.emplace_back(PhaseAnswer{studied.index});
    if (example) {
      phase.start = example->phases.at(phase.index).start;
      phase.end = example->phases.at(phase.index).end;
    }
    for (std::size_t k = 0; k <= options.fractions.size(); ++k) {
      phase.arms.push_back(reader.read(paths_of(next++), &answer.baseline, phase.index));
      if (k > 0) phase.arms.back().fraction = options.fractions[k - 1];
    }
    judge(phase.arms, answer.baseline, answer);
  }
  answer.samples = samples_of(answer.metric, design);
  if (!design.ddp_arm.empty()) {
    answer.gradients = reader.read(paths_of(next), &answer.baseline);
    compare_with_ddp(design, answer);
  }
  if (example) answer.collective = collective_of(design.baseline, *example);
  if (check_baseline(design, paths_of(0), seeds, answer.baseline, false,
                     answer.baseline_problems)) {
    answer.schedule = fastest_schedule(answer, design).schedule;
    answer.other_collectives = other_collectives(answer, design, reader.clock);
  }
  if (!mixed_numerics_in(results).empty())
    answer.notes.emplace_back(
        "The runs come from builds that compute differently; consim table lists them.");
  for (const std::string& note : reader.notes_on_times)
    answer.notes.push_back(fmt::format("A caveat on the times: {}.", note));
  reader.clock.add_notes(answer.notes);
  return answer;
}

void confirm(StudyAnswer& answer, const StudyDesign& design, const std::vector<fs::path>& results) {
  const std::vector<std::uint64_t> seeds = design.seeds(kFreshSeedOffset);
  const Paths first = Paths(results).first(seeds.size());
  ArmReader reader{answer.metric, StudyClock(design)};
  Confirmation made{seeds, answer.schedule, reader.read(first, nullptr), {}};
  made.schedule = reader.read(Paths(results).last(seeds.size()), &made.baseline);
  judge({&made.schedule, 1}, made.baseline, answer);
  if (!check_baseline(design, first, seeds, made.baseline, answer.is_ddp_usable,
                      answer.baseline_problems)) {
    made.schedule.verdict = Verdict::kUndecided;
    made.schedule.seeds_to_decide.reset();
    made.schedule.status = ArmStatus::kUnusableBaseline;
  }
  reader.clock.add_notes(answer.notes);
  answer.schedule = fastest_without_gossip(answer, design).schedule;
  if (has_failed(made, answer)) {
    answer.rejected = std::move(made);
  } else {
    answer.schedule = made.tested;
    answer.confirmation = std::move(made);
  }
}

}  // namespace consim::run
