// The experiments that the search of a comparison can ask for. Real runs implement them
// (stored_trials.h), and so can a table of scores.
//
//   trials.least_seconds(setting);
//   trials.scores({setting, setting.with_rate(0.4)}, {1});    // on validation samples
//   trials.measure(setting, {1001, 1002});                    // on the test samples
#pragma once

#include <cstdint>
#include <vector>

#include "base/note.h"
#include "run/answers/criterion.h"
#include "run/compare/method.h"

namespace consim::run {

using Seeds = std::vector<std::uint64_t>;
/// A number for each of a run's evaluation_steps().
using Series = std::vector<double>;

struct RunCost {
  double seconds = 0, bytes = 0;  ///< simulated time, and the traffic of all nodes

  void add(const RunCost& other, double weight = 1) {
    seconds += weight * other.seconds;
    bytes += weight * other.bytes;
  }
};

/// A setting's runs with fresh seeds. The cost of stopping at an evaluation includes the average
/// that ends with one model.
struct Measured {
  std::vector<Series> values = {};     ///< the metric, by seed; NaN if the run has diverged
  std::vector<RunCost> costs = {};     ///< by evaluation, the mean over the seeds
  Series first_seconds = {};           ///< the time with the first seed
  std::vector<base::Note> notes = {};  ///< those of the first seed's runs

  /// Returns the metric at an evaluation, by seed.
  std::vector<double> at(std::size_t evaluation) const {
    std::vector<double> found;
    for (const Series& one : values) found.push_back(one[evaluation]);
    return found;
  }
};

class Trials {
 public:
  virtual ~Trials() = default;

  virtual GivenLength length() const = 0;
  /// Returns the criterion without its tolerance. Requires an earlier call of scores().
  virtual Criterion criterion() const = 0;
  /// Returns the mean time of the whole run with fresh seeds, without the final average. If only a
  /// training can tell it (Coupling::kBoth), returns that of the computation, a lower bound. It is
  /// infinite for a candidate of a built-in method that can't run.
  virtual double least_seconds(const Setting& setting) = 0;
  /// Returns the cost of the whole run with a final average, unless the last step has one. With
  /// Coupling::kBoth, that takes a training.
  virtual RunCost full_cost(const Setting& setting) = 0;
  /// Returns the metric for each setting and then each seed, with the sign that makes more better,
  /// and −∞ for a run that has diverged.
  virtual std::vector<Series> scores(const std::vector<Setting>& settings, const Seeds& seeds) = 0;
  virtual Measured measure(const Setting& setting, const Seeds& seeds) = 0;
  /// Returns whether the first seed's model, which scores() has trained, is no better than chance.
  virtual bool stays_at_chance(const Setting& setting) = 0;
};

}  // namespace consim::run
