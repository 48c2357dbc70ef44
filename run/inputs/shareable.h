// Removes private paths and secrets from the texts of reports, figures and exports.
//
//   shareable("path = \"/home/ada/project/train.py\"", scenario, "/home/ada/project/results");
//   // path = "../train.py"
//   with_short_paths({"/data/a/train.npz", "/data/b/train.npz"});   // a/train.npz, b/train.npz
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Returns a text about a run without the scenario's secrets, and with paths relative to the
/// result's `folder`. A path outside that folder's parent is reduced to ".../NAME".
std::string shareable(const std::string& text, const scenarios::Scenario& scenario,
                      const std::filesystem::path& folder);
/// Returns the scenario as such a text.
std::string shareable_toml(const scenarios::Scenario& scenario,
                           const std::filesystem::path& folder);
/// Makes the scenario's text and the notes of a result shareable.
void make_shareable(results::ResultFile& file);

/// Reduces the paths in the values of one key to the shortest endings that tell them apart.
std::vector<std::string> with_short_paths(std::vector<std::string> values);

}  // namespace consim::run
