// Recognizes the input files of a stored run after its project folder has moved or been copied.
//
//   differences(stored_like(scenario, read_description("out/ring.h5")), scenario).empty()
//
// A result stores absolute paths, the folder in which it was written, and a fingerprint of each
// input (input_files.h). A stored path stands for a current one if
// * both are in the same place relative to the result, or
// * both files have the same name and fingerprint. This doesn't suffice for a script, since it may
//   import its neighbors.
// Whether a file in the same place has changed is a separate question, for changed_inputs().
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "scenarios/config/scenario.h"
#include "scenarios/loading/stored.h"
#include "sim/record/checkpoint_file.h"
#include "sim/results/reader.h"

namespace consim::run {

/// A result's scenario, and what the result knows about its inputs. Opens no file.
class StoredRun {
 public:
  /// Requires the summary and the scenario of `file`. Throws InputError like stored_scenario().
  explicit StoredRun(const results::ResultFile& file);
  /// `scenario` is the file's stored_scenario().
  StoredRun(const results::ResultFile& file, scenarios::Scenario scenario);

  const scenarios::Scenario& scenario() const { return scenario_; }
  /// Returns where a stored path is now, if it has moved together with the result.
  std::string moved(const std::string& path) const;
  /// Assumes from now on that no input has moved with the result.
  void ignore_move() { now_ = before_; }
  /// Returns a text that is equal for stored paths, also of other results, that stand for one file.
  std::string identity(const std::string& path) const;
  /// The stored fingerprints, by path.
  const std::map<std::string, std::string>& fingerprints() const { return fingerprints_; }

 private:
  scenarios::Scenario scenario_;
  std::filesystem::path before_, now_;  ///< the result's folder
  std::map<std::string, std::string> fingerprints_;
};

/// Returns the absolute path of a result's folder, as the result stores it.
std::filesystem::path directory_of(const std::filesystem::path& result);

/// Returns a result's scenario for a comparison with `current`, whose paths it takes wherever they
/// stand for the same files. Loads no library that `current` hasn't loaded.
scenarios::Scenario stored_like(const scenarios::Scenario& current,
                                const results::ResultFile& file);
/// Does the same for a checkpoint of the result `output`.
scenarios::Scenario stored_like(const scenarios::Scenario& current,
                                const record::Checkpoint& checkpoint,
                                const std::filesystem::path& output);
/// Adds what a checkpoint needs for stored_like(). A resumed run replaces its result at once but
/// its checkpoint only later, so the two may have been written in different places.
void add_place(record::CheckpointTexts& texts, const scenarios::Scenario& scenario,
               const std::filesystem::path& output);

/// Returns whether a file of the result's scenario no longer exists, but has moved with the result.
bool has_moved_files(const results::ResultFile& file);
/// Returns the input files of a result that neither exist any more nor have moved with it.
std::vector<std::string> lost_inputs(const results::ResultFile& file);
/// Returns the text of a result's scenario, to run it again: with the new paths of moved files,
/// today's names of keys and values, and the defaults of the version that stored it.
std::string runnable_text(const results::ResultFile& file);

/// Returns the scenario with the former defaults that the first existing result was run with.
scenarios::Scenario as_resumed(const scenarios::Scenario& scenario,
                               const std::vector<std::filesystem::path>& results);

}  // namespace consim::run
