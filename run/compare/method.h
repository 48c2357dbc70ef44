// What a comparison tries: methods, their hyperparameters, and the settings of single trials.
//
//   const Setting setting{&method, method.first_variant(), /*length=*/96, /*rate=*/0.4};
//   stretched(setting, given_length);        // its scenario
//   evaluation_steps(setting);               // {5, 10, …, 95, 96}
//
// A method has a variant, which is a whole scenario, for each combination of its hyperparameters'
// candidates. A setting gives a variant a length and a peak learning rate, and stretches its
// schedule to that length: the warm-up, the decays and the phases.
//
// The learning of most methods doesn't depend on time. They train on the default cluster, and a
// timing-only run gives their time on the real one, so one training serves any number of clusters.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "base/description/document.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// How a method's learning and its time depend on each other.
enum class Coupling : std::uint8_t {
  kNone,
  kLearningOnTime,  ///< as in an asynchronous algorithm, which must train on the real cluster
  kBoth,            ///< as with consensus control, whose time only a training can tell
};

Coupling coupling_of(const scenarios::Scenario& scenario);
/// Returns whether the cluster changes a key that has this declaration from its default.
bool changes_key(const scenarios::ClusterConfig& cluster, description::Affects affects);
/// Returns the default cluster with the keys that a training depends on under Coupling::kNone.
scenarios::ClusterConfig any_cluster(const scenarios::ClusterConfig& real);

struct Hyperparameter {
  std::string name;
  std::vector<std::string> candidates;  ///< as TOML
  std::size_t first = 0;                ///< the candidate from which tuning starts
  bool is_ordered = true;               ///< whether neighbors in the list are alike
  bool affects_time = true;
};

struct Variant {
  std::string name;  ///< the same on every cluster, since files are named after it
  scenarios::Scenario scenario;
  std::int64_t accumulation = 1;  ///< the given scenario's mini-batches in one step
  std::int64_t period = 1;        ///< steps of a round at the end of the run
  Coupling coupling = Coupling::kNone;
};

struct Method {
  std::string name;
  std::string title;              ///< for the figure and the LaTeX table
  std::vector<Variant> variants;  ///< the last hyperparameter varies fastest
  std::vector<Hyperparameter> tuned = {};
  /// Whether the caller gives it another optimizer, or another loss, than the baseline's.
  bool has_own_optimizer = false, has_own_loss = false;
  bool is_built_in = false;
  std::string arm = {};  ///< the arm of the caller's sweep that it comes from, if any

  /// Returns the index of the candidate that a variant has for this hyperparameter.
  std::size_t candidate(std::size_t variant, std::size_t hyperparameter) const;
  /// Returns the variant that differs from `variant` only by having this candidate.
  std::size_t with(std::size_t variant, std::size_t hyperparameter, std::size_t candidate) const;
  std::size_t first_variant() const;
  const scenarios::Scenario& scenario() const { return variants[first_variant()].scenario; }
};

/// Sets the period and the coupling of all variants from their scenarios.
void examine(Method& method);

struct Setting {
  const Method* method = nullptr;
  std::size_t index = 0;    ///< of its variant
  std::int64_t length = 0;  ///< in mini-batches of the given scenario; 0: none
  double rate = 0;

  const Variant& variant() const { return method->variants[index]; }
  std::int64_t steps() const;
  Setting with_length(std::int64_t other) const { return {method, index, other, rate}; }
  Setting with_rate(double other) const { return {method, index, length, other}; }

  auto order() const { return std::tie(method->name, index, length, rate); }
  bool operator==(const Setting& other) const { return order() == other.order(); }
  bool operator<(const Setting& other) const { return order() < other.order(); }
};

/// Returns its hyperparameters in words, such as "period 8, outer momentum 0.5".
std::string tuned_text(const Setting& setting);

/// Returns the setting that stands for all with the same time. A custom rule may follow the rate.
Setting timed_as(Setting setting);

/// Returns the steps at which a trial is evaluated, and so may stop: up to 20 multiples of one
/// interval, which consists of whole rounds unless they are long, and the last step.
std::vector<std::int64_t> evaluation_steps(const Setting& setting);

/// The length of the scenario as it was given.
struct GivenLength {
  std::int64_t steps = 0;
  double steps_per_epoch = 1;
};

scenarios::Scenario stretched(const Setting& setting, const GivenLength& given);

}  // namespace consim::run
