#include "run/results/continued_runs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "run/inputs/input_files.h"
#include "run/inputs/stored_run.h"
#include "scenarios/loading/load.h"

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
  fs::path path, moved;     ///< where the file was, and where it is if it has moved with the result
  std::string fingerprint;  ///< empty if the result was written before they were stored
};

// Returns the model that a run has loaded whole.
std::optional<StoredStart> stored_start(const results::ResultFile& file) {
  const StoredRun stored(file);
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&stored.scenario().workload);
  if (workload == nullptr || !workload->start_from || !workload->start_from->new_layers.empty())
    return {};
  const std::string& path = workload->start_from->file;
  const auto found = stored.fingerprints().find(path);
  return StoredStart{path, stored.moved(path),
                     found == stored.fingerprints().end() ? "" : found->second};
}

bool have_same_dataset(const ComparedRun& a, const ComparedRun& b) {
  constexpr std::array kKeys = {"workload.dataset", "workload.file", "workload.source",
                                "workload.target"};
  return std::ranges::all_of(kKeys, [&](const char* key) {
    return scenarios::value_of(a.scenario, key) == scenarios::value_of(b.scenario, key);
  });
}

// A second copy of a first part would be left over as a curve of its own.
void drop_repeated_files(std::vector<ComparedRun>& runs, std::vector<std::string>& notes) {
  std::set<fs::path> seen;
  std::erase_if(runs, [&](const ComparedRun& run) {
    const fs::path& path = run.file.summary.path;
    if (seen.insert(fs::weakly_canonical(path)).second) return false;
    notes.push_back(fmt::format("{} is given twice: counted once", path.string()));
    return true;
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
    const auto note = [&, namesake = path_of(found.front())](const char* reason) {
      notes.push_back(fmt::format("{} isn't joined to {}, because {}", path_of(i).string(),
                                  namesake.string(), reason));
    };
    std::erase_if(found, [&](std::size_t other) {
      return model_fingerprint(path_of(other).string()) != start->fingerprint;
    });
    if (start->fingerprint.empty())
      note("its version of consim didn't record which model it started from");
    else if (found.empty())
      note("it didn't start from the model in that file");
    else if (found.size() > 1)
      note("several files of that name have its model");
    else
      before[i] = found.front();
  }
  return before;
}

// Points each `start_from` to the first result that has the configuration of its predecessor.
// Returns the configuration of each run after that.
std::vector<std::string> unify_starts(std::vector<ComparedRun>& runs, const Predecessors& before) {
  std::vector<std::string> configs(runs.size());
  std::map<std::string, std::string> first_paths;
  for (std::size_t last = 0; last < runs.size(); ++last)
    for (const std::size_t part : parts_up_to(last, before)) {
      if (!configs[part].empty()) continue;
      if (const std::optional<std::size_t> previous = before[part])
        std::get<scenarios::NetworkWorkload>(runs[part].scenario.workload).start_from =
            models::StartFrom{.file = first_paths.at(configs[*previous])};
      configs[part] = config_of(runs[part]);
      first_paths.try_emplace(configs[part], runs[part].file.summary.path.string());
    }
  return configs;
}

using Continued = std::map<std::size_t, std::shared_ptr<const ComparedRun>>;

void note_unequal_seeds(const Continued& continued, const std::vector<std::string>& configs,
                        std::vector<std::string>& notes) {
  std::map<std::string, const results::ResultSummary*> first_seeds;
  for (const auto& [part, run] : continued) {
    const results::ResultSummary& seed = run->file.summary;
    const results::ResultSummary& first =
        *first_seeds.try_emplace(configs[part], &seed).first->second;
    if (first.totals.steps_done == seed.totals.steps_done) continue;
    notes.push_back(
        fmt::format("{} and {} end at different steps, so their seeds are averaged part by part, "
                    "also on the x axis",
                    first.path.string(), seed.path.string()));
    return;
  }
}

}  // namespace

std::vector<std::string> join_continued(std::vector<ComparedRun>& runs) {
  std::vector<std::string> notes;
  drop_repeated_files(runs, notes);
  const Predecessors before = predecessors(runs, notes);
  Continued continued;
  for (const std::optional<std::size_t>& part : before)
    if (part) continued.try_emplace(*part);
  if (continued.empty()) return notes;

  const std::vector<std::string> configs = unify_starts(runs, before);
  for (auto& [part, shared] : continued) shared = std::make_shared<ComparedRun>(runs[part]);
  note_unequal_seeds(continued, configs, notes);
  std::set<std::string> drawn;  // configurations of which some seed isn't continued
  for (std::size_t i = 0; i < runs.size(); ++i)
    if (!continued.contains(i)) drawn.insert(configs[i]);
  std::vector<ComparedRun> joined;
  for (std::size_t last = 0; last < runs.size(); ++last) {
    if (!drawn.contains(configs[last])) continue;
    joined.push_back(std::move(runs[last]));
    for (const std::size_t part : parts_up_to(last, before))
      if (part != last) joined.back().earlier.push_back(continued[part]);
  }
  runs = std::move(joined);
  const ComparedRun& example =
      *std::ranges::find_if(runs, [](const ComparedRun& run) { return !run.earlier.empty(); });
  notes.push_back(fmt::format(
      "results that continue one another form one curve, such as {} and {}; --separate keeps them "
      "apart",
      example.earlier.back()->file.summary.path.string(), example.file.summary.path.string()));
  return notes;
}

void drop_parts_counted_twice(std::vector<ComparedRun>& runs) {
  std::set<std::pair<std::string, fs::path>> earlier;
  for (const ComparedRun& run : runs)
    for (const auto& part : run.earlier) earlier.emplace(run.cell(), part->file.summary.path);
  std::erase_if(runs, [&](const ComparedRun& run) {
    return earlier.contains({run.cell(), run.file.summary.path});
  });
}

}  // namespace consim::run
