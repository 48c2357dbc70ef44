// Notes that depend on the machine, the data or the course of a run. Each is empty if it doesn't
// apply. The result stores them together with those of notes_on() (notes.h).
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "run/assembly/assemble.h"
#include "sim/record/checkpoint_file.h"
#include "sim/results/rows.h"

namespace consim::run {

inline constexpr const char* kLostCurves =
    "the TensorBoard log couldn't be written completely; export the result to recreate it";

/// Returns all notes that are known before the first step: those of notes_on() and of the learner,
/// and a warning if the data comes from a fallback location.
std::vector<base::Note> first_notes(const scenarios::Scenario& scenario, const Assembly& parts);

/// Describes how the numerics of a checkpoint differ from those of this build.
std::string other_build_note(const std::filesystem::path& checkpoint,
                             const record::CheckpointTexts& texts, const Assembly& parts);

/// Warns of a stopping criterion on an accuracy that the model doesn't have.
std::string missing_accuracy_note(const scenarios::Scenario& scenario,
                                  const std::optional<results::EvaluationRow>& last);

}  // namespace consim::run
