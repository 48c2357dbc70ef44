// Notes that depend on the machine, the data or the course of a run. Each is empty if it doesn't
// apply. The result stores them together with those of notes_on() (assemble.h).
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>

#include "run/assemble.h"
#include "sim/record/checkpoint_file.h"
#include "sim/results/rows.h"

namespace consim::run {

inline constexpr const char* kLostCurves = "the TensorBoard log couldn't be written completely";

/// Warns if the data comes from a fallback location, where it may not be what the user expects.
std::string data_place_note(const Assembly& parts);

/// Warns if evaluations take the first samples of a test set that is ordered by class: these then
/// miss far more of its classes than a random sample would. `labels` are those of the whole set.
std::string ordered_tests_note(const scenarios::RunConfig& run,
                               std::span<const std::int32_t> labels);

/// Describes how the numerics of a checkpoint differ from those of this build.
std::string other_build_note(const std::filesystem::path& checkpoint,
                             const record::CheckpointTexts& texts,
                             const scenarios::Scenario& scenario, const Assembly& parts);

/// Warns of a stopping criterion on an accuracy that the model doesn't have.
std::string missing_accuracy_note(const scenarios::Scenario& scenario,
                                  const std::optional<results::EvaluationRow>& last);

}  // namespace consim::run
