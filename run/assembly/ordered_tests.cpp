#include "run/assembly/ordered_tests.h"

#include <fmt/format.h>

#include <cmath>
#include <map>
#include <set>

namespace consim::run {
namespace {

// A random sample of n labels lacks a class of frequency p with probability at most (1 − p)ⁿ. The
// total frequency of the missing classes exceeds its mean by ε with probability at most exp(−nε²).
std::string missing_classes(const char* key, std::int64_t used,
                            std::span<const std::int32_t> labels) {
  if (used == 0 || used >= std::ssize(labels)) return "";
  const auto n = static_cast<double>(used);
  const std::set<std::int32_t> seen(labels.begin(), labels.begin() + used);
  std::map<std::int32_t, double> frequencies;
  for (const std::int32_t label : labels)
    frequencies[label] += 1 / static_cast<double>(labels.size());
  double excess = 0;
  for (const auto& [label, p] : frequencies)
    excess += (seen.contains(label) ? 0 : p) - p * std::pow(1 - p, n);
  if (excess < 3 / std::sqrt(n)) return "";
  return fmt::format(
      "{}: the first {} test samples have only {} of the {} classes, so their metrics aren't "
      "representative; shuffle the test set, or set this key to {}",
      key, used, seen.size(), frequencies.size(), labels.size());
}

}  // namespace

std::string ordered_tests_note(const scenarios::RunConfig& run,
                               std::span<const std::int32_t> labels) {
  if (run.timing_only) return "";
  std::string note =
      missing_classes("run.test_samples_evaluated", run.test_samples_evaluated.value_or(0), labels);
  if (!note.empty() || run.evaluate_local_models == sim::LocalModels::kNever) return note;
  return missing_classes("run.local_samples", run.local_samples, labels);
}

}  // namespace consim::run
