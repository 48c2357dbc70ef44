// Runs the trials of a comparison of methods as sweeps, and reads their results.
//
//   ComparisonTrials trials(design, "results", execute);  // times the baseline once
//   trials.least_seconds(method, 160);
//   trials.scores(method, 160, {0.2, 0.4}, {1});          // on validation samples
//   trials.measure(method, 160, 0.4);                     // with fresh seeds, on the test samples
//
// Each request is a sweep, which trains only what the folder lacks. The folder has:
//
//   trainings/       the trainings that serve every cluster (design.h)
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

#include "run/compare/design.h"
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

struct RunCost {
  double seconds = 0, bytes = 0;  ///< simulated time, and the traffic of all nodes

  void add(const RunCost& other, double weight = 1) {
    seconds += weight * other.seconds;
    bytes += weight * other.bytes;
  }
};

/// A method's runs with the fresh seeds. Its cost includes the average that ends with one model.
struct Measured {
  std::int64_t steps = 0;
  double rate = 0;
  std::vector<double> values = {};  ///< the metric, by seed; NaN if the run has diverged
  RunCost cost = {};                ///< the mean over the seeds
  double first_seconds = 0;         ///< the time with the first seed
  std::vector<double> curve_seconds = {}, curve_values = {};  ///< means at each evaluation
  std::vector<base::Note> notes = {};                         ///< those of the first seed's runs
};

/// The experiments that a search can ask for.
class Trials {
 public:
  virtual ~Trials() = default;

  virtual GivenLength length() const = 0;
  /// Returns the criterion without its tolerance. Requires an earlier call of scores().
  virtual Criterion criterion() const = 0;
  /// Returns the mean time of this length with the fresh seeds, without the final average. If only
  /// a training can tell it (Coupling::kBoth), returns that of the computation, a lower bound.
  virtual double least_seconds(const Method& method, std::int64_t steps) = 0;
  /// Returns the cost with a final average, unless the last step has one. `rate` matters
  /// only for Coupling::kBoth, which is trained with one seed for it.
  virtual RunCost full_cost(const Method& method, std::int64_t steps, double rate) = 0;
  /// Returns the metric for each rate and then each seed, with the sign that makes more better, and
  /// −∞ for a run that has diverged.
  virtual std::vector<double> scores(const Method& method, std::int64_t steps,
                                     const std::vector<double>& rates,
                                     const std::vector<std::uint64_t>& seeds) = 0;
  virtual Measured measure(const Method& method, std::int64_t steps, double rate) = 0;
  /// Returns whether the first seed's model, which scores() has trained, is no better than chance.
  virtual bool stays_at_chance(const Method& method, std::int64_t steps, double rate) = 0;
};

enum class TrialKind : std::uint8_t { kTiming, kSearch, kTest };

/// One run of a comparison.
struct TrialRun {
  const Method* method;
  TrialKind kind;
  std::int64_t steps;  ///< 0: as the scenario has it
  double rate;
  std::uint64_t seed;

  auto order() const { return std::tie(method->name, kind, steps, rate, seed); }
  bool operator<(const TrialRun& other) const { return order() < other.order(); }
};
/// Returns the runs for each rate and then each seed.
std::vector<TrialRun> trial_runs(const Method& method, TrialKind kind, std::int64_t steps,
                                 const std::vector<double>& rates,
                                 const std::vector<std::uint64_t>& seeds);

class ComparisonTrials final : public Trials {
 public:
  /// `design` must outlive it.
  ComparisonTrials(const ComparisonDesign& design, std::filesystem::path folder,
                   ExecuteTrials execute);

  GivenLength length() const override { return length_; }
  Criterion criterion() const override { return criterion_; }
  double least_seconds(const Method& method, std::int64_t steps) override;
  RunCost full_cost(const Method& method, std::int64_t steps, double rate) override;
  std::vector<double> scores(const Method& method, std::int64_t steps,
                             const std::vector<double>& rates,
                             const std::vector<std::uint64_t>& seeds) override;
  Measured measure(const Method& method, std::int64_t steps, double rate) override;
  bool stays_at_chance(const Method& method, std::int64_t steps, double rate) override;

  /// Returns the baseline's communication time over its compute time.
  double communication_ratio() const { return ratio_; }
  /// Returns the number of trainings that keep this many cores busy, or fill half of the memory.
  int runs_at_once(int jobs) const;
  const std::string& collective() const { return collective_; }
  std::int64_t validation_samples() const { return validation_samples_; }
  /// Returns the number of trainings that the search has asked for, and their steps in multiples of
  /// the given length.
  std::pair<std::size_t, double> effort() const;
  /// Returns the notes of a method's latest timing-only run, if it has one.
  std::vector<base::Note> timing_notes(const Method& method) const;
  /// Returns the scenario that repeats the first of these runs on the real cluster.
  scenarios::Scenario scenario_of(const Method& method, const Measured& measured) const;

  /// Returns the timing-only runs that measure() needs, or else those of least_seconds().
  std::vector<TrialRun> timing_runs(const Method& method, std::int64_t steps,
                                    bool is_measured = false) const;
  std::filesystem::path path_of(const TrialRun& run) const;
  /// Executes runs of one folder as a sweep, without counting them in effort(). A request for one
  /// of them then finds its result.
  void execute(const std::vector<TrialRun>& runs, bool is_optional = false);
  /// Returns the entry of scores() for a run that was executed.
  double score_of(const TrialRun& run);

 private:
  scenarios::Scenario scenario_for(const TrialRun& run) const;
  std::string arm_of(const TrialRun& run) const;
  /// Executes those of the runs that this call hasn't yet, and returns the results' paths.
  std::vector<std::filesystem::path> run(const std::vector<TrialRun>& runs);
  std::vector<std::filesystem::path> timings(const Method& method, std::int64_t steps);
  double value_of(const results::ResultFile& file);

  const ComparisonDesign& design_;
  std::filesystem::path folder_, cluster_folder_;
  ExecuteTrials execute_;
  GivenLength length_;
  double ratio_ = 0, step_seconds_ = 0;
  int cores_per_run_ = 1;
  double run_bytes_ = 3e8;  ///< a process with small data, and then the nodes
  std::string collective_;
  std::int64_t validation_samples_ = 0;
  Criterion criterion_;
  std::set<std::filesystem::path> executed_;
  std::map<std::filesystem::path, double> scores_;
  std::map<std::filesystem::path, std::int64_t> trained_steps_;  ///< of the trainings asked for
  std::map<std::string, std::vector<base::Note>> timing_notes_;  ///< by method
};

/// Returns whether a note of a trial or its sweep is about the comparison's own doing, or is left
/// to the answer.
inline bool is_noise_of_trials(const base::Note& note) {
  return note.kind != base::NoteKind::kCaveat;
}

}  // namespace consim::run
