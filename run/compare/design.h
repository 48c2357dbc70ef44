// Derives the experiment of a comparison of methods: the methods, and the scenario of each trial.
//
//   const ComparisonDesign design = design_comparison(load_methods({.file = "a.toml"}), options);
//   stretched(design.methods.front(), length, /*steps=*/96, /*rate=*/0.4);
//
// A method is a whole scenario. A trial gives it another length and peak learning rate, and
// stretches its schedule to that length: the warm-up, the decays and the phases.
//
// The learning of most methods doesn't depend on time. They train on the default cluster, and a
// timing-only run gives their time on the real one, so one training serves any number of clusters.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/description/document.h"
#include "base/quantity.h"
#include "base/time.h"
#include "run/answers/criterion.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

inline constexpr const char* kDdpName = "ddp";
inline constexpr std::size_t kMaxDefaultMethods = 9;  ///< that with_all_methods() adds

/// The question of a comparison. Each member is the option of the same name.
struct ComparisonOptions : CriterionOptions {
  std::string baseline = kDdpName;
  std::string time = {}, traffic = {};  ///< at most one budget, such as "10 s" or "2 GB"
  std::vector<double> lengths = {};     ///< multiples of the scenario's; empty: 0.6 to 4
  std::vector<double> rates = {};       ///< peak learning rates; empty: powers of two times its own
  std::int64_t seeds = 3;               ///< of the search; twice as many confirm its findings
  bool complete = false;                ///< also search the methods that can't win
  bool defaults = false;                ///< add the built-in methods to the given ones
};

/// How a method's learning and its time depend on each other.
enum class Coupling : std::uint8_t {
  kNone,
  kLearningOnTime,  ///< as in an asynchronous algorithm, which must train on the real cluster
  kBoth,            ///< as with consensus control, whose time only a training can tell
};

/// Returns whether the cluster changes a key that has this declaration from its default.
bool changes_key(const scenarios::ClusterConfig& cluster, description::Affects affects);
/// Returns the default cluster with the keys that a training depends on under Coupling::kNone.
scenarios::ClusterConfig any_cluster(const scenarios::ClusterConfig& real);

struct Method {
  std::string name;
  scenarios::Scenario scenario;
  /// Whether the caller gives it another optimizer, or another loss, than the baseline's.
  bool has_own_optimizer = false, has_own_loss = false;
  Coupling coupling = Coupling::kNone;  ///< set by design_comparison()
  bool is_built_in = false;
  std::string arm = {};  ///< the arm of the caller's sweep that it comes from, if any
};

struct GivenMethods {
  std::string file;  ///< names the scenario in messages; empty if it has no file
  scenarios::Scenario base;
  std::vector<Method> methods;
  std::vector<std::string> notes = {};  ///< from loading them
};

/// Returns the points of a sweep as methods; it has none without arms and axes, or if the file is a
/// scenario. Unless the user names an all-reduce, they use the fastest. Throws InputError.
GivenMethods load_methods(scenarios::SweepRequest sweep);

struct ComparisonDesign {
  ComparisonOptions options;  ///< with ascending lengths, which include 1, and ascending rates
  Tolerance tolerance;
  std::string file;
  scenarios::Scenario base;
  std::vector<Method> methods;  ///< the baseline first
  std::optional<base::Duration> time = {};
  std::optional<base::Bytes> traffic = {};
  std::vector<std::string> notes = {};  ///< sentences without their period

  bool has_budget() const { return time || traffic; }
  std::vector<std::uint64_t> search_seeds() const;
  std::vector<std::uint64_t> fresh_seeds() const;
  /// Returns the grid of a method's peak learning rates, ascending.
  std::vector<double> rates_of(const Method& method) const;
};

/// Throws InputError for invalid options, and for a method whose length or rate can't be varied.
ComparisonDesign design_comparison(GivenMethods given, ComparisonOptions options);

/// The length of the scenario as it was given.
struct GivenLength {
  std::int64_t steps = 0;
  double steps_per_epoch = 1;
};

/// Adds the built-in methods that the options ask for, except those whose names the design has.
/// `ratio` is the baseline's communication time over its compute time. Notes name the methods that
/// the scenario rules out, and those with another workload or cluster than the baseline.
ComparisonDesign with_all_methods(ComparisonDesign design, const GivenLength& length, double ratio);

/// Returns the method's scenario with this many steps and this peak learning rate.
scenarios::Scenario stretched(const Method& method, const GivenLength& length, std::int64_t steps,
                              double rate);

}  // namespace consim::run
