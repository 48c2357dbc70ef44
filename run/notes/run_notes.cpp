#include "run/notes/run_notes.h"

#include <fmt/format.h>

#include <cmath>

#include "models/files/data_files.h"
#include "run/notes/notes.h"
#include "run/resume/checkpoints.h"
#include "run/resume/numerics.h"
#include "run/resume/numerics_text.h"

namespace consim::run {
namespace {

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

}  // namespace

std::vector<base::Note> first_notes(const scenarios::Scenario& scenario, const Assembly& parts) {
  std::vector<base::Note> notes = notes_on(scenario, parts);
  if (const std::string place = data_place_note(parts); !place.empty()) notes.push_back(place);
  if (parts.machine.learner)
    for (const std::string& note : parts.machine.learner->notes()) notes.push_back(note);
  return notes;
}

std::string other_build_note(const std::filesystem::path& checkpoint,
                             const record::CheckpointTexts& texts, const Assembly& parts) {
  const std::string before = text_of(texts, "numerics"), now = numerics(parts);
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
