#include "run/run_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "models/files/data_files.h"
#include "run/checkpoints.h"
#include "run/numerics.h"
#include "run/numerics_text.h"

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
      "{}: the first {} test samples have only {} of the {} classes, so their scores aren't "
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

std::string data_place_note(const Assembly& parts) {
  const std::string used = parts.machine.data_dir.value_or("");
  const auto user = models::user_data_place();
  if (!used.starts_with(models::DataFiles::kSystemPlace) &&
      !(user && used.starts_with(user->string())))
    return "";
  const auto wanted = models::chosen_data_place();
  if (!wanted || used.starts_with(wanted->string())) return "";
  return fmt::format("using the data in {}; $CONSIM_DATA is set, but not used", used);
}

std::string other_build_note(const std::filesystem::path& checkpoint,
                             const record::CheckpointTexts& texts,
                             const scenarios::Scenario& scenario, const Assembly& parts) {
  const std::string before = as_used(text_of(texts, "numerics"), scenario, parts);
  const std::string now = as_used(numerics(parts), scenario, parts);
  if (before == now) return "";
  const NumericsText stored(before), own(now);
  if (text_of(texts, "program") == program() && stored.networks != own.networks)
    return fmt::format(
        "{} was computed with \"{}\". This run, with \"{}\", {}. The result file records this",
        checkpoint.string(), stored.networks, own.networks, difference(before, now));
  return fmt::format("{} is from consim {}. This build, {}, {}. The result file records this",
                     checkpoint.string(), text_of(texts, "program"), program(),
                     difference(before, now));
}

std::string missing_accuracy_note(const scenarios::Scenario& scenario,
                                  const std::optional<results::EvaluationRow>& last) {
  const bool is_missing = last && std::isnan(last->test_accuracy) && std::isfinite(last->test_loss);
  return scenario.run.stop_when.test_accuracy && is_missing
             ? "run.stop_when.test_accuracy has no effect, since the accuracy is NaN"
             : "";
}

}  // namespace consim::run
