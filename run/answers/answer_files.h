// What a study and a comparison of methods share in writing their sweeps and their answers.
//
//   write_own(folder / "recommended.toml", {"study", "study"}, text);
//   derived_document(sweep_table("base.toml", {1, 2}, {arm_table("ring", keys)}), "mine.toml");
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/description/document.h"
#include "scenarios/config/scenario.h"
#include "sim/results/reader.h"

namespace consim::run {

/// The first line of a file names the command that has written it, so that no other file is lost.
struct Author {
  const char *command, *noun;  ///< "compare" and "comparison"
};
/// Throws InputError if the file exists and is another author's, or is the user's `scenario`.
void require_own(const std::filesystem::path& path, Author author, const std::string& scenario);
/// Replaces a file of TOML, SVG, LaTeX or JSON.
void write_own(const std::filesystem::path& path, Author author, const std::string& text);
/// Throws InputError if the file exists and can't be removed.
void remove_file(const std::filesystem::path& path);

using Lines = std::vector<std::string>;
/// Returns an answer for a terminal.
std::string answer_text(const Lines& summary, std::vector<Lines> table, const Lines& caveats);
/// Returns the scenario's file, with the summary as its opening comment.
std::string recommendation(const Lines& summary, const scenarios::Scenario& scenario);

/// Returns written keys as a reader expects them: without those that are unset.
description::Value as_given(description::Value written);
/// Returns the keys of the scenario, with all of its defaults or with few.
description::Table all_keys(const scenarios::Scenario& scenario);
description::Table few_keys(const scenarios::Scenario& scenario);
/// Reads such keys. Throws InputError.
scenarios::Scenario read_keys(description::Table keys);

std::vector<std::uint64_t> seeds_from(std::uint64_t first, std::int64_t count);

/// Returns a document whose problems are reported as those of the user's `source`.
description::Document derived_document(description::Table root, const std::string& source);
/// Returns one of a sweep's [[arms]]. Each entry of `set` replaces the whole value of its key.
description::Value arm_table(const std::string& name, description::Table set,
                             description::Table axes = {});
description::Table seed_axis(const std::vector<std::uint64_t>& seeds);
/// Returns a sweep that runs the arms with each of the seeds, if any are given.
description::Table sweep_table(const std::string& base, const std::vector<std::uint64_t>& seeds,
                               description::Array arms);

/// Returns "a, b, and c".
std::string listed(std::vector<std::string> parts);

/// Returns the name of the algorithm that the all-reduces of this run use, or would use with
/// another `collective`: one of sim::kAllReduceNames other than "fastest", "server" or "store".
std::string collective_of(const scenarios::Scenario& scenario, const results::ResultFile& file,
                          std::optional<sim::AllReduce> collective = {});
/// Describes that `algorithm` in a sentence: "NCCL's all-reduce".
std::string collective_text(sim::AllReduce kind, const std::string& algorithm);

}  // namespace consim::run
