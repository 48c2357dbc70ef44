// Runs the trials of a comparison of methods as sweeps, and reads their results.
//
//   ComparisonTrials trials(design, "results", execute);  // times the baseline once
//   search_methods(with_all_methods(design, trials.length(), trials.overheads()), trials);
//
// Each request is a sweep, which trains only what the folder lacks. The folder has:
//
//   trainings/       the trainings that serve every cluster (method.h)
//   cluster-HASH/    the timing-only runs on one cluster, and the trainings that depend on it
//
// Errors: those of `execute`, and InputError if a run fails for another reason than divergence.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "run/compare/built_in.h"
#include "run/compare/design.h"
#include "run/compare/trials.h"
#include "sim/results/reader.h"

namespace consim::run {

struct TrialSweep {
  scenarios::SweepRequest sweep;  ///< needs no files
  /// The method of each of its arms, valid while the sweep executes.
  std::map<std::string, const Method*> arms = {};
  bool is_timing = false;    ///< its runs are quick, and the answer has those notes that matter
  bool is_optional = false;  ///< its notes and its InputError aren't shown
};
/// Executes a sweep to its end.
using ExecuteTrials = std::function<void(const TrialSweep&)>;

enum class TrialKind : std::uint8_t { kTiming, kSearch, kTest };

/// One run of a comparison.
struct TrialRun {
  Setting setting;  ///< without a length, the scenario stays as it is
  TrialKind kind;
  std::uint64_t seed;
  std::optional<sim::AllReduce> collective = {};  ///< replaces that of a timing-only run

  auto order() const { return std::tie(setting, kind, seed, collective); }
  bool operator<(const TrialRun& other) const { return order() < other.order(); }
};
/// Returns the runs for each setting and then each seed.
std::vector<TrialRun> trial_runs(const std::vector<Setting>& settings, TrialKind kind,
                                 const Seeds& seeds);

class ComparisonTrials final : public Trials {
 public:
  /// `design` must outlive it.
  ComparisonTrials(const ComparisonDesign& design, std::filesystem::path folder,
                   ExecuteTrials execute);

  GivenLength length() const override { return length_; }
  Criterion criterion() const override { return criterion_; }
  double least_seconds(const Setting& setting) override;
  RunCost full_cost(const Setting& setting) override;
  std::vector<Series> scores(const std::vector<Setting>& settings, const Seeds& seeds) override;
  Measured measure(const Setting& setting, const Seeds& seeds) override;
  bool stays_at_chance(const Setting& setting) override;

  const Overheads& overheads() const { return overheads_; }
  /// Returns the first fresh seed's time until an evaluation with another all-reduce, or nothing if
  /// the cluster rejects it. Requires Coupling::kNone, and an earlier call of measure().
  std::optional<double> seconds_with(sim::AllReduce collective, const Setting& setting,
                                     std::size_t stop);
  /// Returns a sentence for each candidate of a built-in method that couldn't run.
  const std::vector<std::string>& notes() const { return notes_; }
  /// Returns the number of trainings that keep this many cores busy, or fill half of the memory.
  int runs_at_once(int jobs) const;
  const std::string& collective() const { return collective_; }
  std::int64_t validation_samples() const { return validation_samples_; }
  /// Returns the number of trainings that the search has asked for, and their steps in multiples of
  /// the given length.
  std::pair<std::size_t, double> effort() const;
  /// Returns the notes of a method's latest timing-only run, if it has one.
  std::vector<base::Note> timing_notes(const Method& method) const;
  /// Returns the scenario that repeats the first fresh seed on the real cluster, until an
  /// evaluation.
  scenarios::Scenario scenario_of(const Setting& setting, std::size_t stop) const;

  /// Returns the timing-only runs of least_seconds().
  std::vector<TrialRun> timing_runs(const Setting& setting) const;
  std::filesystem::path path_of(const TrialRun& run) const;
  /// Executes runs of one folder as a sweep, without counting them in effort(). A request for one
  /// of them then finds its result.
  void execute(const std::vector<TrialRun>& runs, bool is_optional = false);
  /// Returns the entry of scores() for a run that was executed.
  const Series& scores_of(const TrialRun& run);

 private:
  bool may_have_buffers(const Variant& variant) const;
  scenarios::Scenario scenario_for(const TrialRun& run) const;
  std::string arm_of(const TrialRun& run) const;
  /// Executes those of the runs that this call hasn't yet, and returns the results' paths.
  std::vector<std::filesystem::path> run(const std::vector<TrialRun>& runs,
                                         bool is_optional = false);
  void note_untried(const Setting& setting);
  Series values_of(const results::ResultFile& file, const Setting& setting);

  const ComparisonDesign& design_;
  std::filesystem::path folder_, cluster_folder_;
  ExecuteTrials execute_;
  GivenLength length_;
  Overheads overheads_;
  double step_seconds_ = 0;
  bool has_buffers_ = false;  ///< of the model, such as batch-norm statistics
  int cores_per_run_ = 1;
  double run_bytes_ = 3e8;  ///< a process with small data, and then the nodes
  std::string collective_;
  std::int64_t validation_samples_ = 0;
  Criterion criterion_;
  std::set<std::filesystem::path> executed_;
  std::map<std::filesystem::path, Series> scores_;
  std::map<Setting, double> seconds_;
  std::vector<std::string> notes_;
  std::map<std::filesystem::path, std::int64_t> trained_steps_;  ///< of the trainings asked for
  std::map<std::string, std::vector<base::Note>> timing_notes_;  ///< by method
};

/// Returns whether a note of a trial or its sweep is about the comparison's own doing, or is left
/// to the answer.
inline bool is_noise_of_trials(const base::Note& note) {
  return note.kind != base::NoteKind::kCaveat;
}

}  // namespace consim::run
