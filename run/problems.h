// Validates a loaded scenario (scenarios/loading/load.h) against its input files, data, topologies
// and cluster, without running it.
//
//   const Findings found = validate(scenario);                  // consim validate
//   for (const base::Note& note : found.notes) print(note.text);
//
// A run performs the same checks (run/assembly/assemble.h), plus those that need its pilots'
// targets.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/errors.h"
#include "base/note.h"
#include "models/dataset.h"
#include "run/assembly/machine.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

struct Findings {
  std::vector<base::Problem> problems;
  /// Warnings: why gossip won't converge to the average, regression targets that look like class
  /// labels, and checks that were skipped because the data or LibTorch are unavailable.
  std::vector<base::Note> notes;
};

enum class Depth : std::uint8_t {
  kAll,  ///< reads references and data, and counts the work of a step, as a run does
  /// Checks only topologies, algorithms and budgets, which is fast enough for every point of a
  /// sweep. Budgets without cluster.message_size still need the data.
  kGossip,
};
Findings problems_of(const scenarios::Scenario& scenario, Depth depth = Depth::kAll);

/// Returns problems_of() the scenario, and also notes on the pilots and arms that its run needs.
/// `make` builds a custom learner.
Findings validate(const scenarios::Scenario& scenario,
                  const std::function<Task(const scenarios::Scenario&)>& make = {});

/// Returns the scenario of a result file if loading it would run its code, such as a library. Only
/// its keys are checked then, and `notes` says so. Returns nothing for all other files.
std::optional<scenarios::Scenario> validate_keys_only(const std::string& file,
                                                      std::vector<base::Note>& notes);

// Loads a dataset once, to validate many scenarios that use it.
//
//   const SharedData data(first);
//   if (!data.unreadable()) for (const Scenario& one : all) print(data.misfits(one));

class SharedData {
 public:
  /// Loads the scenario's dataset, if it has one.
  explicit SharedData(const scenarios::Scenario& scenario);

  const std::optional<std::string>& unreadable() const { return unreadable_; }
  /// Checks the model, batch size and partition against the data. Problems name the scenario's
  /// keys.
  std::vector<base::Problem> misfits(const scenarios::Scenario& scenario) const;

 private:
  std::optional<models::Dataset> data_;
  std::optional<std::string> unreadable_;
};

/// For a non-IID partition, loads the data and checks the workload against them. Throws InputError
/// with the offending keys. Returns a note if the data can't be read.
std::optional<std::string> check_data(const scenarios::Scenario& scenario);

}  // namespace consim::run
