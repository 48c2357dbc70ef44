// The metric by which a study or a comparison of methods judges its runs, and its tolerance.
//
//   const Tolerance tolerance = check_criterion(options, scenario);    // before any run
//   Criterion criterion = criterion_of(options, &baseline_result);
//   criterion.set_tolerance(tolerance, baseline_value);
//   value_text(criterion, 0.8642)                                      // "86.42"
#pragma once

#include <string>

#include "analysis/quantity.h"
#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Each member is the option of the same name.
struct CriterionOptions {
  std::string metric = {};  ///< a quantity; empty: the first of analysis::kScores that exists
  std::string goal = {};    ///< "highest" or "lowest"; empty: as the metric implies
  /// A number in the metric's units, or a percentage: points of an accuracy, or else a share of the
  /// baseline's value.
  std::string tolerance = "1%";
  std::string prefix = {};  ///< precedes the name of an option in messages, such as "--"

  /// Throws InputError for an option.
  [[noreturn]] void reject(const char* name, std::string what, std::string allowed) const;
};

struct Tolerance {
  double value = 0;
  bool is_percentage = false;  ///< `value` is then 0.01 for 1 %
};

/// Checks what is known before there are results. Throws InputError.
Tolerance check_criterion(const CriterionOptions& options, const scenarios::Scenario& scenario);

struct Criterion {
  analysis::Quantity metric = {};
  bool is_highest_best = true;
  double tolerance = 0;      ///< in the metric's units
  std::string samples = {};  ///< the metric's: "test", "validation", "local_test" or ""

  /// Returns 1 or −1, whichever makes a better value larger.
  double sign() const { return is_highest_best ? 1 : -1; }
  void set_tolerance(const Tolerance& given, double baseline);
};

/// `example` is a complete run of the baseline, or null. Throws InputError if it lacks the metric.
Criterion criterion_of(const CriterionOptions& options, const results::ResultFile* example);

/// Returns the metric's name without its unit, such as "validation accuracy".
std::string metric_name(const Criterion& criterion);
/// Returns that name with the unit of value_text().
std::string metric_label(const Criterion& criterion);
/// Returns the title of the metric's axis in a figure.
std::string metric_title(const Criterion& criterion);
/// Formats a number with this many significant digits, or "-" if it isn't finite.
std::string cell_text(double value, int digits = 3);
/// Formats a value of the metric; an accuracy is in percent, without the sign.
std::string value_text(const Criterion& criterion, double value);
/// Formats a difference with half the width of its interval: "-1.20 ± 0.45".
std::string difference_text(const Criterion& criterion, double difference, double margin);
/// Returns "1 point" or "0.05".
std::string tolerance_text(const Criterion& criterion);

}  // namespace consim::run
