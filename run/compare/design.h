// Reads the question of a comparison of methods: its options, and the methods that the user gives.
//
//   const ComparisonDesign design = design_comparison(load_methods({.file = "a.toml"}), options);
//   design.methods.front().name              // "ddp", the baseline
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "base/time.h"
#include "run/answers/criterion.h"
#include "run/compare/method.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

inline constexpr const char* kDdpName = "ddp";

/// The question of a comparison. Each member is the option of the same name.
struct ComparisonOptions : CriterionOptions {
  std::string baseline = kDdpName;
  std::string time = {}, traffic = {};  ///< at most one budget, such as "10 s" or "2 GB"
  std::vector<double> lengths = {};     ///< multiples of the scenario's; empty: 0.6 to 4
  std::vector<double> rates = {};       ///< peak learning rates; empty: powers of two times its own
  std::int64_t seeds = 3;               ///< of the search; twice as many confirm its findings
  bool complete = false;                ///< also search the methods that can't win
  bool defaults = false;                ///< add the built-in methods to the given ones
  bool has_fixed_schedule = false;  ///< no option: the caller's scheduler fits only the given steps
};

struct GivenMethods {
  std::string file;  ///< names the scenario in messages; empty if it has no file
  scenarios::Scenario base;
  std::vector<Method> methods;
  std::vector<std::string> notes = {};  ///< from loading them
};

/// Returns the points of a sweep as methods, whose hyperparameters are their arms' `tune`. It has
/// none without arms and axes, or if the file is a scenario. Throws InputError.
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
  /// Returns `multiple` times as many other seeds. Each list begins with the shorter ones.
  std::vector<std::uint64_t> fresh_seeds(std::int64_t multiple = 2) const;
  /// Returns the grid of lengths, ascending.
  std::vector<std::int64_t> lengths(const GivenLength& given) const;
  /// Returns the grid of a method's peak learning rates, ascending.
  std::vector<double> rates_of(const Method& method) const;
};

/// Throws InputError for a method whose length or rate can't be varied.
void check_method(const std::string& name, const scenarios::Scenario& scenario,
                  const scenarios::Scenario& base);

/// Throws InputError for invalid options and methods.
ComparisonDesign design_comparison(GivenMethods given, ComparisonOptions options);

}  // namespace consim::run
