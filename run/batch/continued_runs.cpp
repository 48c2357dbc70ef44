#include "run/batch/continued_runs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>

#include "run/input_files.h"
#include "run/numerics.h"
#include "run/stored_run.h"
#include "scenarios/load.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

/// The index of the run that each run continues. It has no cycles.
using Predecessors = std::vector<std::optional<std::size_t>>;

// Returns the runs that lead to `last`, and that run itself, in the order of training.
std::vector<std::size_t> parts_up_to(std::size_t last, const Predecessors& before) {
  std::vector<std::size_t> parts = {last};
  while (const auto next = before[parts.back()]) parts.push_back(*next);
  std::ranges::reverse(parts);
  return parts;
}

struct StoredStart {
  fs::path path, moved;  ///< where the file was, and where it is if it has moved with the result
  std::string fingerprint;
};

// Returns the model that a run has loaded whole, if its result has a fingerprint of it.
std::optional<StoredStart> stored_start(const results::ResultFile& file) {
  const StoredRun stored(file);
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&stored.scenario().workload);
  if (workload == nullptr || !workload->start_from || !workload->start_from->new_layers.empty())
    return {};
  const auto found = stored.fingerprints().find(workload->start_from->file);
  if (found == stored.fingerprints().end()) return {};
  return StoredStart{found->first, stored.moved(found->first), found->second};
}

bool have_same_dataset(const ComparedRun& a, const ComparedRun& b) {
  return std::ranges::all_of(std::array{"workload.dataset", "workload.file"}, [&](const char* key) {
    return scenarios::value_of(a.scenario, key) == scenarios::value_of(b.scenario, key);
  });
}

// Runs on different clusters can store equal models, so the file's place decides if it can.
std::vector<std::size_t> in_place(const std::vector<std::size_t>& namesakes,
                                  const std::vector<ComparedRun>& runs, const StoredStart& start) {
  std::error_code absent;
  for (const fs::path& place : {start.moved, start.path})
    for (const std::size_t one : namesakes)
      if (fs::equivalent(runs[one].file.summary.path, place, absent)) return {one};
  return namesakes;
}

Predecessors predecessors(const std::vector<ComparedRun>& runs, std::vector<std::string>& notes) {
  const auto path_of = [&](std::size_t run) { return runs[run].file.summary.path; };
  std::map<fs::path, std::vector<std::size_t>> by_name;
  for (std::size_t i = 0; i < runs.size(); ++i) by_name[path_of(i).filename()].push_back(i);
  Predecessors before(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const std::optional<StoredStart> start = stored_start(runs[i].file);
    if (!start) continue;
    std::vector<std::size_t> found = in_place(by_name[start->path.filename()], runs, *start);
    std::erase_if(found, [&](std::size_t other) {
      return std::ranges::count(parts_up_to(other, before), i) > 0 ||
             !have_same_dataset(runs[i], runs[other]);
    });
    if (found.empty()) continue;
    const fs::path namesake = path_of(found.front());
    std::erase_if(found, [&](std::size_t other) {
      return model_fingerprint(path_of(other).string()) != start->fingerprint;
    });
    if (found.size() == 1)
      before[i] = found.front();
    else
      notes.push_back(fmt::format("{} isn't joined to {}, because {}", path_of(i).string(),
                                  namesake.string(),
                                  found.empty() ? "it didn't start from the model in that file"
                                                : "several files of that name have its model"));
  }
  return before;
}

bool differ_only_in_seeds(const ComparedRun& a, const ComparedRun& b) {
  return calculations_of(a.file.summary.attributes) == calculations_of(b.file.summary.attributes) &&
         std::ranges::none_of(scenarios::differences(a.scenario, b.scenario), is_config_key,
                              &scenarios::Difference::key);
}

// Points each `start_from` to the first result that has the configuration of its predecessor.
void unify_starts(std::vector<ComparedRun>& runs, const Predecessors& before) {
  std::vector<std::size_t> distinct;
  std::map<std::size_t, std::size_t> representative;
  for (std::size_t last = 0; last < runs.size(); ++last)
    for (const std::size_t part : parts_up_to(last, before)) {
      const std::optional<std::size_t> continues = before[part];
      if (!continues) continue;
      const std::size_t previous = *continues;
      if (!representative.contains(previous)) {
        const auto same = std::ranges::find_if(distinct, [&](std::size_t known) {
          return differ_only_in_seeds(runs[known], runs[previous]);
        });
        representative[previous] = same == distinct.end() ? distinct.emplace_back(previous) : *same;
      }
      std::get<scenarios::NetworkWorkload>(runs[part].scenario.workload).start_from =
          models::StartFrom{.file = runs[representative[previous]].file.summary.path.string()};
    }
}

}  // namespace

std::vector<std::string> join_continued(std::vector<ComparedRun>& runs) {
  std::vector<std::string> notes;
  const Predecessors before = predecessors(runs, notes);
  unify_starts(runs, before);
  std::map<std::size_t, std::shared_ptr<const results::ResultFile>> continued;
  for (const std::optional<std::size_t>& part : before)
    if (part && !continued.contains(*part))
      continued[*part] = std::make_shared<results::ResultFile>(std::move(runs[*part].file));
  std::vector<ComparedRun> joined;
  for (std::size_t last = 0; last < runs.size(); ++last) {
    if (continued.contains(last)) continue;
    joined.push_back(std::move(runs[last]));
    for (const std::size_t part : parts_up_to(last, before))
      if (part != last) joined.back().earlier.push_back(continued[part]);
  }
  runs = std::move(joined);
  const auto example =
      std::ranges::find_if(runs, [](const ComparedRun& run) { return !run.earlier.empty(); });
  if (example != runs.end())
    notes.push_back(fmt::format(
        "results that continue one another form one curve, such as {} and {}",
        example->earlier.back()->summary.path.string(), example->file.summary.path.string()));
  return notes;
}

}  // namespace consim::run
