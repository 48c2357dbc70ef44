// What a study and a comparison of methods share in writing their sweeps and their answers.
//
//   require_own(folder / "recommended.toml", mark, "a study");
//   replace_file(folder / "base.toml", mark + short_toml(scenario));
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Throws InputError if the file exists and doesn't begin with the `mark` of its `writer`.
void require_own(const std::filesystem::path& path, std::string_view mark, const char* writer);
/// Throws InputError if the file exists and can't be removed.
void remove_file(const std::filesystem::path& path);

/// Returns the scenario with few of its defaults.
std::string short_toml(const scenarios::Scenario& scenario);

/// Returns "a, b, and c".
std::string listed(std::vector<std::string> parts);

/// Returns the name of the algorithm that the all-reduces of this run use, or would use with
/// another `collective`: one of sim::kAllReduceNames other than "fastest", "server" or "store".
std::string collective_of(const scenarios::Scenario& scenario, const results::ResultFile& file,
                          std::optional<sim::AllReduce> collective = {});
/// Describes that `algorithm` in a sentence: "NCCL's all-reduce".
std::string collective_text(sim::AllReduce kind, const std::string& algorithm);

}  // namespace consim::run
