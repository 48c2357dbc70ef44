// Runs the trials of a comparison of methods as sweeps, and reads their results.
//
//   ComparisonTrials trials(design, "results", execute);        // times the baseline once
//   trials.least_seconds(method, 160);
//   trials.scores(method, 160, {0.2, 0.4}, {1});          // on validation samples
//   trials.measure(method, 160, 0.4);                     // with fresh seeds, on the test samples
//
// Each request is a sweep of its own, which trains only what the folder lacks. The folder has:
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
#include <string>
#include <utility>
#include <vector>

#include "run/compare/design.h"
#include "sim/results/reader.h"

namespace consim::run {

struct TrialSweep {
  scenarios::SweepRequest sweep;  ///< needs no files
  std::string method;             ///< the name of the method that all its points run
  std::string arm;                ///< Method::arm, whose custom code they all run
  std::vector<std::string> arms = {};
  bool is_timing = false;  ///< its runs are quick, and the answer has those notes that matter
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

class ComparisonTrials {
 public:
  /// `design` must outlive it.
  ComparisonTrials(const ComparisonDesign& design, std::filesystem::path folder,
                   ExecuteTrials execute);

  const GivenLength& length() const { return length_; }
  /// Returns the baseline's communication time over its compute time.
  double communication_ratio() const { return ratio_; }
  const std::string& collective() const { return collective_; }
  std::int64_t validation_samples() const { return validation_samples_; }
  /// Returns the criterion without its tolerance. Requires an earlier call of scores().
  const Criterion& criterion() const { return criterion_; }
  /// Returns the number of trainings so far, and their steps in multiples of the given length.
  std::pair<std::size_t, double> effort() const;

  /// Returns the mean time of this length with the fresh seeds, without the final average. If only
  /// a training can tell it (Coupling::kBoth), returns that of the computation, a lower bound.
  double least_seconds(const Method& method, std::int64_t steps);
  /// Returns the cost with a final average, unless the last step has one. `rate` matters
  /// only for Coupling::kBoth, which is trained with one seed for it.
  RunCost full_cost(const Method& method, std::int64_t steps, double rate);
  /// Returns the metric for each rate and then each seed, with the sign that makes more better, and
  /// −∞ for a run that has diverged.
  std::vector<double> scores(const Method& method, std::int64_t steps,
                             const std::vector<double>& rates,
                             const std::vector<std::uint64_t>& seeds);
  Measured measure(const Method& method, std::int64_t steps, double rate);
  /// Returns the notes of a method's latest timing-only run, if it has one.
  std::vector<base::Note> timing_notes(const Method& method) const;
  /// Returns the scenario that repeats the first of these runs on the real cluster.
  scenarios::Scenario scenario_of(const Method& method, const Measured& measured) const;
  /// Returns the first search run with these values, which scores() has executed.
  results::ResultFile search_result(const Method& method, std::int64_t steps, double rate);

 private:
  enum class Purpose : std::uint8_t { kTiming, kSearch, kTest };
  struct Trial {
    std::int64_t steps;  ///< 0: as the scenario has it
    double rate;
  };

  scenarios::Scenario scenario_for(const Method& method, Purpose purpose, const Trial& trial) const;
  /// Returns the results' paths by trial and then by seed.
  std::vector<std::filesystem::path> run(const Method& method, Purpose purpose,
                                         const std::vector<Trial>& trials,
                                         const std::vector<std::uint64_t>& seeds);
  std::vector<std::filesystem::path> timings(const Method& method, std::int64_t steps);
  double value_of(const results::ResultFile& file);

  const ComparisonDesign& design_;
  std::filesystem::path folder_;
  ExecuteTrials execute_;
  GivenLength length_;
  double ratio_ = 0, step_seconds_ = 0;
  std::string collective_;
  std::int64_t validation_samples_ = 0;
  Criterion criterion_;
  std::map<std::filesystem::path, std::int64_t>
      trained_steps_;  ///< of every run so far; 0 if timing-only
  std::map<std::string, std::vector<base::Note>> timing_notes_;  ///< by method
};

/// Returns whether a note of a trial or its sweep is about the comparison's own doing, or is left
/// to the answer.
inline bool is_noise_of_trials(const base::Note& note) {
  return note.kind != base::NoteKind::kCaveat;
}

}  // namespace consim::run
