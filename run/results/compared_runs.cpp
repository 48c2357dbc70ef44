#include "run/results/compared_runs.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <sstream>
#include <utility>

#include "analysis/aligned_text.h"
#include "analysis/first_difference.h"
#include "analysis/quantity.h"
#include "analysis/svg.h"
#include "analysis/topology_facts.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "base/quantity.h"
#include "run/assembly/phases.h"
#include "run/batch/tuning.h"
#include "run/inputs/stored_run.h"
#include "run/notes/starvation.h"
#include "run/results/time_to_target.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/secrets.h"
#include "sim/results/schema.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

constexpr const char* kTrialsFolder = "trials";  // the folder of a batch's trial runs

// Returns a string of everything that determines a run's results.
std::string identity(const ComparedRun& run) {
  std::string text = run.cell() + '\n';
  for (const ComparedRun* part : run.parts()) {
    scenarios::Scenario scenario = part->scenario;
    scenario.name = "run";
    scenario.output = {};
    text += calculations_of(part->file.summary.attributes) + '\n' + scenarios::run_text(scenario);
  }
  return text;
}

bool is_finished(const ComparedRun& run) { return results::has_ended(run.file.summary.status); }

bool has_more_progress(const ComparedRun& a, const ComparedRun& b) {
  if (is_finished(a) != is_finished(b)) return is_finished(a);
  return a.file.summary.totals.steps_done > b.file.summary.totals.steps_done;
}

bool same_results(const ComparedRun& a, const ComparedRun& b) {
  const results::ResultSummary& first = a.file.summary;
  const results::ResultSummary& second = b.file.summary;
  // A script's trajectory hash doesn't cover the values that it logs.
  if (a.scenario.script && !analysis::first_differences(a.file, b.file).empty()) return false;
  return first.status == second.status && first.totals.steps_done == second.totals.steps_done &&
         first.totals.trajectory_hash == second.totals.trajectory_hash;
}

base::Problem contradiction(const ComparedRun& kept, const ComparedRun& other) {
  if (kept.file.summary.totals.trajectory_hash == other.file.summary.totals.trajectory_hash)
    return {.file = other.file.summary.path.string(),
            .what = fmt::format("is the same run as {}, but with different results",
                                kept.file.summary.path.string()),
            .allowed = "pass only one of them; consim diff shows where they differ"};
  return {.file = other.file.summary.path.string(),
          .what = fmt::format("is the same run as {}, but with different results (trajectory hash "
                              "{:016x} instead of {:016x})",
                              kept.file.summary.path.string(),
                              other.file.summary.totals.trajectory_hash,
                              kept.file.summary.totals.trajectory_hash),
          .allowed = "pass only one of them; other builds and machines may round differently"};
}

std::string note_of_copy(const ComparedRun& kept, const ComparedRun& other) {
  const fs::path& first = kept.file.summary.path;
  const fs::path& second = other.file.summary.path;
  std::error_code ignored;
  if (fs::equivalent(first, second, ignored))
    return fmt::format("{} is given twice: counted once", second.string());
  if (!is_finished(other) && !same_results(kept, other))
    return fmt::format("{} is the same run as {}, but {}: left out", second.string(),
                       first.string(), status_text(other.file.summary));
  return fmt::format("{} and {} are the same run: counted once", first.string(), second.string());
}

bool is_among(const fs::path& file, const std::vector<fs::path>& paths) {
  return std::ranges::any_of(paths, [&](const fs::path& path) {
    std::error_code absent;
    return fs::equivalent(file, path, absent);
  });
}

struct ResultFiles {
  std::vector<fs::path> paths;
  std::set<fs::path> in_folders = {};          ///< found in a folder, not named explicitly
  std::vector<fs::path> further_folders = {};  ///< subfolders that contain results
  std::size_t pilots = 0;                      ///< pilots skipped in folders
  std::vector<std::string> without_run;        ///< skipped pilots whose main run has no result
};

bool has_results(const fs::path& folder) {
  std::error_code closed;
  return std::ranges::any_of(fs::directory_iterator(folder, closed),
                             [](const auto& entry) { return entry.path().extension() == ".h5"; });
}

// Expands each folder into its result files, sorted by name. Pilot runs are excluded.
ResultFiles result_files(const std::vector<std::string>& given) {
  ResultFiles files;
  std::vector<fs::path> pilots;
  for (const std::string& one : given) {
    if (!fs::is_directory(one)) {
      files.paths.emplace_back(one);
      continue;
    }
    std::vector<fs::path> inside;
    const std::size_t pilots_before = pilots.size(), folders_before = files.further_folders.size();
    for (const fs::directory_entry& entry : fs::directory_iterator(one)) {
      const fs::path& path = entry.path();
      if (entry.is_directory()) {
        if (path.filename() != kTrialsFolder && has_results(path))
          files.further_folders.push_back(path);
      } else if (path.extension() == ".h5") {
        (scenarios::is_pilot_path(path) ? pilots : inside).push_back(path);
      }
    }
    if (inside.empty() && files.further_folders.size() > folders_before)
      base::refuse_file(one, "has no result file (*.h5), but its subfolders do",
                        "pass the subfolders, such as " + files.further_folders.back().string());
    if (inside.empty())
      base::refuse_file(one,
                        pilots.size() > pilots_before
                            ? "has no result file (*.h5) except those of pilots"
                            : "has no result file (*.h5)",
                        "pass result files, or a folder that has some");
    std::ranges::sort(inside);
    files.in_folders.insert(inside.begin(), inside.end());
    files.paths.insert(files.paths.end(), inside.begin(), inside.end());
  }
  std::ranges::sort(pilots);
  for (const fs::path& pilot : pilots) {
    if (is_among(pilot, files.paths)) continue;
    ++files.pilots;
    if (!scenarios::has_run(pilot)) files.without_run.push_back(pilot.filename().string());
  }
  return files;
}

std::string note_of_pilots(const ResultFiles& files) {
  const std::size_t count = files.pilots, lost = files.without_run.size();
  std::string text =
      fmt::format("{} (*.pilot-K.h5) {} left out; to include pilots, name their files",
                  count == 1 ? "1 pilot file" : fmt::format("{} pilot files", count),
                  count == 1 ? "is" : "are");
  if (lost > 0)
    text += fmt::format("; {} no result of {} main run, such as {}",
                        lost == 1 ? "one has" : fmt::format("{} have", lost),
                        lost == 1 ? "its" : "their", files.without_run.front());
  return text;
}

bool is_table_in(const scenarios::Scenario& scenario, const std::string& path) {
  if (const auto& speeds = scenario.cluster.client_speeds; speeds && speeds->table == path)
    return true;
  if (const auto* regions = std::get_if<sim::RegionFabric>(&scenario.cluster.network.fabric))
    for (const auto* matrix : {&regions->latency, &regions->bandwidth})
      if (*matrix && (*matrix)->path == path) return true;
  return std::ranges::count(files_of(scenario.topology), path) > 0;
}

/// Gives each input file one path in all scenarios, although its folder may have moved between
/// runs.
class CommonPaths {
 public:
  explicit CommonPaths(const std::vector<ComparedRun>& runs) {
    for (const ComparedRun& run : runs) homes_.insert(run.file.summary.attributes.directory);
  }

  /// `paths` are those that the run's scenario names.
  scenarios::Scenario scenario_of(const ComparedRun& run, const std::vector<std::string>& paths) {
    const results::ResultFile& file = run.file;
    StoredRun stored(file, run.scenario);
    // A folder in which nothing was run may gather the results of unrelated projects.
    if (!homes_.contains(directory_of(file.summary.path))) stored.ignore_move();
    std::map<std::string, std::string> replaced;
    for (const std::string& path : paths) {
      // Equal files in two places of one project stay apart, since a sweep may compare them.
      const Known own{path, file.summary.attributes.directory};
      const Known& equal = by_content_.try_emplace(stored.identity(path), own).first->second;
      const std::string& common =
          by_place_
              .try_emplace({stored.moved(path), stored.identity(path)},
                           equal.directory == own.directory ? path : equal.path)
              .first->second;
      if (common != path) replaced[path] = common;
      if (!stored.fingerprints().contains(path)) continue;
      versions_[common].insert(stored.fingerprints().at(path));
      if (is_table_in(stored.scenario(), path))
        readers_[common].insert(file.summary.attributes.directory.empty());
    }
    if (replaced.empty()) return stored.scenario();
    const auto locate = [&](const std::string& path) {
      return replaced.contains(path) ? replaced.at(path) : path;
    };
    return scenarios::stored_scenario(file.scenario, file.summary.path.string(), {locate});
  }

  void note_versions(const Notify& note) const {
    for (const auto& [path, versions] : versions_)
      if (versions.size() > 1 && !path.ends_with(".h5"))  // a reference has one for each phase
        note(fmt::format("the runs have read {} different versions of {}", versions.size(), path));
    for (const auto& [path, readers] : readers_)
      if (readers.size() > 1)
        note(fmt::format(
            "an earlier version of consim read {} for some runs; repeat them if it has numbers as "
            "labels, reordered columns, thousands separators or zeros for missing values",
            path));
  }

 private:
  struct Known {
    std::string path;
    fs::path directory;  ///< where the result that names the path was written
  };
  std::map<std::string, Known> by_content_;
  std::map<std::pair<std::string, std::string>, std::string> by_place_;
  std::map<std::string, std::set<std::string>> versions_;
  std::map<std::string, std::set<bool>> readers_;  ///< true: before tables were read strictly
  std::set<fs::path> homes_;  ///< the folders in which the results were written
};

// An unreadable tuning record only causes a note, because the table doesn't depend on it.
std::vector<std::string> tuned_values_at_border(const fs::path& folder, const Notify& note) {
  try {
    return tuned_at_border(folder);
  } catch (const base::InputError& error) {
    note("left out: " + to_string(error.problems().front()));
    return {};
  }
}

bool varies_by_round(const ComparedRun& run) {
  const results::Attribute* period = find(run.file.topology.attributes, "period");
  return period != nullptr && period->value != results::AttributeValue(std::int64_t{1});
}

bool changes_topology(const ComparedRun& run) {
  const auto topology_of = [&](const scenarios::Phase& phase) {
    return phase.topology.value_or(run.scenario.topology);
  };
  return std::ranges::adjacent_find(run.scenario.phase, std::not_equal_to(), topology_of) !=
         run.scenario.phase.end();
}

// Warns if a stored property of the topology could be taken for something else.
void note_on_fact(const std::vector<ComparedRun>& runs, const std::string& name,
                  std::vector<std::string>& notes) {
  if (name == "topology.nodes") return;
  const auto unused =
      std::ranges::count_if(runs, [](const ComparedRun& run) { return !uses_graph(run.scenario); });
  if (unused > 0)
    notes.push_back(fmt::format("{}: in {} of {}, this describes a graph that the run doesn't use",
                                name, unused, analysis::count_text(runs.size(), "run")));
  const auto has_other_key = [&](const ComparedRun& run) {
    const std::string value = scenarios::value_of(run.scenario, name);
    return value != scenarios::kNotGiven && value != analysis::fact_label(run.file, name);
  };
  if (std::ranges::any_of(runs, has_other_key))
    notes.push_back(name +
                    ": this is the property that `consim info --all` prints, not the scenario key "
                    "of the same name");
}

void note_skipped(ResultFiles files, const std::vector<std::string>& given, const Notify& note) {
  std::erase_if(files.further_folders, [&](const fs::path& folder) {
    return std::ranges::any_of(given, [&](const auto& one) { return is_among(folder, {one}); });
  });
  if (!files.further_folders.empty())
    note(fmt::format(
        "results in subfolders are left out, such as {}; to include them, name the folders",
        files.further_folders.front().string()));
  if (files.pilots > 0) note(note_of_pilots(files));
}

std::string stem_of(const ComparedRun& run) { return run.file.summary.path.stem().string(); }

// Compares what the runs with the same budget have used of it, in seconds or in bytes.
void note_overshoot(const std::vector<ComparedRun>& runs, bool is_time,
                    std::vector<std::string>& notes) {
  constexpr double kUnequal = 1.1;
  const analysis::Quantity spent{.group = "evaluations",
                                 .column = is_time ? "simulated_time" : "bytes_sent"};
  std::map<double, std::map<double, std::string>> budgets;  // the runs' names by what they've used
  for (const ComparedRun& run : runs) {
    const sim::StopWhen& stop = run.scenario.run.stop_when;
    const std::optional<double> used = quantity_of(run.file, spent);
    if (!used || !run.file.summary.is_complete()) continue;
    if (is_time && stop.simulated_time)
      budgets[base::seconds(*stop.simulated_time)].emplace(*used, stem_of(run));
    if (!is_time && stop.bytes_sent)
      budgets[static_cast<double>(stop.bytes_sent->count)].emplace(*used, stem_of(run));
  }
  const auto text = [&](double amount) {
    return is_time ? fmt::format("{:.4g} s", amount) : base::bytes_text(amount);
  };
  for (const auto& [budget, used] : budgets) {
    const auto &least = *used.begin(), &most = *used.rbegin();
    if (most.first <= kUnequal * std::max(budget, least.first)) continue;
    notes.push_back(fmt::format(
        "the runs overshoot run.stop_when.{} = {} unequally, since they finish their last round: "
        "{} used {}, and {} used {}. Let {} fit each run's length to the budget",
        spent.column, text(budget), most.second, text(most.first), least.second, text(least.first),
        is_time ? base::spelled({"`consim compare --time`", "consim.compare(time=...)"})
                : base::spelled({"`consim compare --traffic`", "consim.compare(traffic=...)"})));
  }
}

// The copies of a script are compared by their values, and budgets by what the runs have used.
ComparedRun read_run(const fs::path& path, const std::optional<results::Groups>& groups,
                     std::vector<std::string>& named) {
  const auto whole = [&] { return results::read_result(path, results::Contents::kWithoutEvents); };
  ComparedRun run{groups ? results::read_groups(path, *groups) : whole(), {}};
  const auto note_path = [&](const std::string& one) { return named.emplace_back(one); };
  run.scenario = scenarios::stored_scenario(run.file.scenario, path.string(), {note_path});
  if (groups && (run.scenario.script || run.scenario.run.stop_when != sim::StopWhen{}))
    run.file = whole();
  return run;
}

// See run/compare/trials.h.
bool is_shared_training(const ComparedRun& run) {
  const std::filesystem::path folder =
      std::filesystem::absolute(run.file.summary.path).parent_path();
  std::error_code absent;
  return folder.filename() == "trainings" &&
         exists(folder.parent_path() / "comparison.json", absent);
}

}  // namespace

std::vector<std::string> overshoot_notes(const std::vector<ComparedRun>& runs,
                                         const std::vector<analysis::Quantity>& values) {
  std::vector<std::string> notes;
  const auto is_limited = [](const analysis::Quantity& value) { return value.within.has_value(); };
  if (values.empty() || !std::ranges::all_of(values, is_limited))
    for (const bool is_time : {true, false}) note_overshoot(runs, is_time, notes);
  return notes;
}

std::vector<std::string> asynchronous_notes(const std::vector<ComparedRun>& runs) {
  std::vector<std::string> notes;
  for (const char* key : {kStarvedKey, kStaleKey}) {
    std::string first;
    std::set<std::string> configs;
    std::vector<std::string> others;  // one seed of each further configuration
    for (const ComparedRun* run : all_parts(runs))
      for (const base::Note& note : run->file.notes) {
        if (note.key != key || !configs.insert(config_of(*run)).second) continue;
        if (first.empty())
          first = stem_of(*run) + ": " + note.text;
        else
          others.push_back(stem_of(*run));
      }
    if (!others.empty()) first += fmt::format(" (likewise {})", base::joined(others, "; "));
    if (!first.empty()) notes.push_back(first);
  }
  return notes;
}

std::vector<fs::path> result_paths(const std::vector<std::string>& given) {
  return result_files(given).paths;
}

std::vector<std::string> budget_notes(const std::vector<ComparedRun>& runs,
                                      const std::vector<analysis::Quantity>& values) {
  std::vector<std::string> notes = overshoot_notes(runs, values);
  std::ranges::copy(asynchronous_notes(runs), std::back_inserter(notes));
  for (const analysis::Quantity& value : values) {
    std::ranges::copy(time_to_target_notes(runs, value), std::back_inserter(notes));
    if (value.column.starts_with(analysis::kTopologyPrefix))
      note_on_fact(runs, value.column, notes);
    if (is_of_topology(value) && std::ranges::any_of(runs, changes_topology))
      notes.push_back(label_of(value) +
                      ": where phases have different topologies, this is the "
                      "value of the first phase");
    if (value.column == analysis::kSpectralGap && std::ranges::any_of(runs, varies_by_round))
      notes.emplace_back(
          "spectral gap: a time-varying topology has its long-run gap per round, "
          "which is 1 if it ever averages exactly; mixing_time compares it better");
    if (!value.within || std::holds_alternative<analysis::Goal>(*value.within)) continue;
    if (value.group != "evaluations" && value.group != "metrics") continue;
    const analysis::Quantity step{.group = "evaluations", .column = "step", .within = value.within};
    const auto untrained = std::ranges::count_if(runs, [&](const ComparedRun& run) {
      return !run.scenario.script && quantity_of(run.file, step) == 0.0;
    });
    if (untrained > 0)
      notes.push_back(fmt::format(
          "{}: in {} of {}, only the initial model was evaluated within this budget; raise it, or "
          "evaluate more often with run.evaluate_every_steps",
          label_of(value), untrained, analysis::count_text(runs.size(), "run")));
  }
  return notes;
}

std::vector<const ComparedRun*> ComparedRun::parts() const {
  std::vector<const ComparedRun*> all;
  for (const auto& part : earlier) all.push_back(part.get());
  all.push_back(this);
  return all;
}

std::vector<const ComparedRun*> all_parts(const std::vector<ComparedRun>& runs) {
  std::vector<const ComparedRun*> all;
  std::set<const ComparedRun*> seen;
  for (const ComparedRun& run : runs)
    for (const ComparedRun* part : run.parts())
      if (seen.insert(part).second) all.push_back(part);
  return all;
}

bool is_config_key(const std::string& key) {
  return key != "seed" && key != "name" && !key.ends_with(".reference") &&
         !key.starts_with("output.");
}

std::string config_of(const ComparedRun& run) {
  std::string config = calculations_of(run.file.summary.attributes);
  std::istringstream lines(scenarios::run_text(run.scenario));
  for (std::string line; std::getline(lines, line);)
    if (is_config_key(line.substr(0, line.find(" = ")))) config += '\n' + line;
  return config;
}

std::vector<ComparedRun> read_compared(const std::vector<std::string>& given, const Notify& note,
                                       const std::optional<results::Groups>& groups) {
  ResultFiles files = result_files(given);
  std::vector<ComparedRun> runs;
  std::vector<std::vector<std::string>> named;  // the paths in each scenario
  std::vector<base::Problem> problems, left_out;
  for (const fs::path& file : files.paths) {
    try {
      std::vector<std::string> own;
      runs.push_back(read_run(file, groups, own));
      named.push_back(std::move(own));
    } catch (const base::InputError& error) {
      std::vector<base::Problem>& all = files.in_folders.contains(file) ? left_out : problems;
      all.insert(all.end(), error.problems().begin(), error.problems().end());
    }
  }
  if (runs.empty()) problems.insert(problems.end(), left_out.begin(), left_out.end());
  if (!problems.empty()) throw base::InputError(std::move(problems));
  for (const base::Problem& problem : left_out) note("left out: " + to_string(problem));
  note_skipped(std::move(files), given, note);
  CommonPaths paths(runs);
  for (auto&& [run, own] : std::views::zip(runs, named)) {
    run.scenario = paths.scenario_of(run, own);
    // The stored name of a run may contain a secret.
    run.scenario.name = without_secrets(run.scenario.name, run.scenario);
  }
  paths.note_versions(note);
  if (std::ranges::any_of(runs, is_shared_training))
    note(
        "a comparison trains on the default cluster, so the times of these runs aren't those of "
        "its answer");
  return runs;
}

std::vector<std::string> drop_copies(std::vector<ComparedRun>& runs) {
  std::map<std::string, std::vector<std::size_t>> copies;
  for (std::size_t i = 0; i < runs.size(); ++i) copies[identity(runs[i])].push_back(i);
  std::vector<std::size_t> kept_for(runs.size());
  for (auto& [text, group] : copies) {
    const std::size_t kept = *std::ranges::min_element(
        group, [&](std::size_t a, std::size_t b) { return has_more_progress(runs[a], runs[b]); });
    for (const std::size_t i : group) kept_for[i] = kept;
  }
  std::vector<std::string> notes;
  std::vector<base::Problem> problems;
  std::vector<ComparedRun> kept;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const ComparedRun& first = runs[kept_for[i]];
    if (kept_for[i] == i) continue;
    if (is_finished(runs[i]) && !same_results(first, runs[i]))
      problems.push_back(contradiction(first, runs[i]));
    notes.push_back(note_of_copy(first, runs[i]));
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
  for (std::size_t i = 0; i < runs.size(); ++i)
    if (kept_for[i] == i) kept.push_back(std::move(runs[i]));
  runs = std::move(kept);
  return notes;
}

bool mark_tuned_at_border(std::vector<ComparedRun>& runs, const Notify& note) {
  std::map<fs::path, std::vector<std::string>> known;
  bool any = false;
  for (ComparedRun& run : runs) {
    const fs::path& path = run.file.summary.path;
    const auto [found, added] = known.try_emplace(path.parent_path());
    if (added) found->second = tuned_values_at_border(path.parent_path(), note);
    const std::string name = path.stem().string();
    run.at_border = std::ranges::any_of(found->second, [&](const std::string& point) {
      return name == point || name.starts_with(point + ",seed=");
    });
    any |= run.at_border;
  }
  return any;
}

std::string border_note(const std::vector<ComparedRun>& runs) {
  const auto first = std::ranges::find_if(runs, &ComparedRun::at_border);
  if (first == runs.end()) return "";
  return fmt::format(
      "a tuned value is at the edge of the search grid in {} of the runs, such as {}; a value "
      "beyond it may be better",
      std::ranges::count_if(runs, &ComparedRun::at_border), stem_of(*first));
}

std::string numerics_note(const std::vector<ComparedRun>& runs) {
  std::vector<const results::ResultSummary*> summaries;
  for (const ComparedRun* part : all_parts(runs)) summaries.push_back(&part->file.summary);
  return mixed_numerics(summaries);
}

}  // namespace consim::run
