#include "run/batch/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include "base/errors.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "run/assembly/machine.h"
#include "run/assembly/phases.h"
#include "run/batch/sweep_notes.h"
#include "run/inputs/stored_run.h"
#include "run/problems.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/renames.h"
#include "scenarios/loading/stored.h"
#include "scenarios/loading/sweep.h"
#include "scenarios/schema/secrets.h"

namespace consim::run {
namespace {

// Rejects existing results of other scenarios. Reports one problem per key and pair of values,
// however many results have it, or a single problem for a key with many pairs.
void reject_foreign_results(const std::vector<PlannedRun>& runs) {
  constexpr base::OptionName kRemedy{"move the results away, or choose another --output-dir",
                                     "overwrite=True reruns them; or choose another output_dir"};
  constexpr std::size_t kMaxPairs = 3;
  std::map<std::string, std::map<scenarios::Difference, std::vector<const PlannedRun*>>> by_key;
  for (const PlannedRun& run : runs)
    for (const scenarios::Difference& one : run.state.differences)
      by_key[one.key][one].push_back(&run);
  std::vector<base::Problem> problems;
  for (const auto& [key, pairs] : by_key) {
    std::set<const PlannedRun*> all;  // a run has a difference for each file of its dataset
    for (const auto& [difference, differing] : pairs)
      all.insert(differing.begin(), differing.end());
    const bool several = pairs.size() > kMaxPairs;
    for (const auto& [difference, differing] : pairs) {
      const std::filesystem::path& first = differing.front()->output;
      const std::size_t results = several ? all.size() : differing.size();
      const std::string where =
          results == 1 ? first.filename().string()
                       : fmt::format("{} results, such as {}", results, first.filename().string());
      problems.push_back({.file = first.parent_path().string(),
                          .key = key,
                          .what = fmt::format("is {} in {}, but {} in the sweep", difference.first,
                                              where, difference.second),
                          .allowed = base::spelled(kRemedy)});
      if (several) break;
    }
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
}

// Reports one problem for each cause, however many results have it.
void reject_outdated_results(const std::vector<PlannedRun>& runs) {
  std::map<std::string, std::vector<std::filesystem::path>> by_cause;
  for (const PlannedRun& run : runs)
    if (!run.state.outdated.empty()) by_cause[run.state.outdated].push_back(run.output);
  base::AllProblems problems;
  for (const auto& [cause, files] : by_cause)
    problems.add(
        {.file = files.front().parent_path().string(),
         .what = fmt::format(
             "{}{} outdated, since {}", files.front().filename().string(),
             files.size() == 1 ? " is" : fmt::format(" and {} more are", files.size() - 1), cause),
         .allowed = fmt::format("{} repeats outdated runs, and {} keeps them",
                                base::spelled(base::kOverwriteOption),
                                base::spelled(base::kKeepOutdatedOption))});
  problems.throw_if_any();
}

// Gives each point the defaults of its result. A new point gets those of another seed, or else of
// the oldest result, so that it belongs to the same experiment.
void keep_former_defaults(std::vector<scenarios::SweepPoint>& points) {
  std::map<std::string, scenarios::Scenario> stored;  // by name, with and without the seed
  std::string oldest;
  std::int64_t version = base::kNumericsVersion;
  base::AllProblems ignored;  // planning reports an unreadable result
  for (const scenarios::SweepPoint& point : points)
    ignored.of([&] {
      const results::ResultFile file = results::read_description(*point.scenario.output.path);
      stored[point.name] = stored_like(point.scenario, file);
      stored.try_emplace(point.name_without_seed, stored[point.name]);
      if (file.summary.attributes.numerics_version < version) oldest = point.name;
      version = std::min(version, file.summary.attributes.numerics_version);
    });
  if (oldest.empty()) return;
  for (scenarios::SweepPoint& point : points) {
    const std::string& like = stored.contains(point.name)                ? point.name
                              : stored.contains(point.name_without_seed) ? point.name_without_seed
                                                                         : oldest;
    point.scenario = with_former_defaults(point.scenario, stored.at(like), version);
  }
}

// Returns a text of everything that the gossip checks depend on.
std::string gossip_of(const scenarios::Scenario& scenario) {
  scenarios::Scenario part;
  part.script = scenario.script;
  if (draws_graphs(scenario)) part.seed = scenario.seed;
  part.topology = scenario.topology;
  part.phase = scenario.phase;
  part.algorithm = scenario.algorithm;
  part.optimizer = scenario.optimizer;
  part.cluster.network.loss = scenario.cluster.network.loss;
  part.run.end_after_phase = scenario.run.end_after_phase;
  if (has_budget(scenario)) {
    part.cluster = scenario.cluster;
    part.workload = scenario.workload;
  }
  return to_toml(part);
}

// Returns a text that is equal for workloads with the same dataset.
std::string data_of(const scenarios::Scenario& scenario) {
  const auto* network = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  if (network == nullptr) return {};
  scenarios::Scenario part;
  part.workload = scenarios::NetworkWorkload{.dataset = network->dataset};
  return to_toml(part);
}

// Returns a text of everything that is checked against the dataset.
std::string workload_of(const scenarios::Scenario& scenario) {
  scenarios::Scenario part;
  part.topology = scenario.topology;
  part.workload = scenario.workload;
  return to_toml(part);
}

// Adds the problems with their source locations in the sweep.
void add_located(scenarios::PointProblems& problems, const scenarios::SweepPoint& point,
                 const std::vector<base::Problem>& found) {
  for (const base::Problem& problem : found) problems.add(point.name, locate(problem, point));
}

// Returns whether the folder has results of a tuned point that are named after its tuned values
// alone, without the base's name, as earlier releases wrote them.
bool has_former_name(const scenarios::SweepPoint& point) {
  const std::string& tuned = point.name_without_seed;
  const auto folder = std::filesystem::path(*point.scenario.output.path).parent_path();
  std::error_code absent;
  bool found = false;
  base::AllProblems ignored;  // planning reports an unreadable result
  for (const auto& entry : std::filesystem::directory_iterator(folder, absent))
    if (const std::filesystem::path& file = entry.path();
        !found && file.extension() == ".h5" &&
        (file.stem() == tuned || file.stem().string().starts_with(tuned + ",seed=") ||
         file.stem().string().starts_with(tuned + ".pilot-")))
      ignored.of([&] {
        found = StoredRun(results::read_description(file))
                    .scenario()
                    .name.starts_with(current_name(tuned, point.scenario));
      });
  return found;
}

// Keeps such results reusable, and gives further seeds the same name.
void keep_former_names(std::vector<scenarios::SweepPoint>& points) {
  std::map<std::string, bool> is_former;
  for (scenarios::SweepPoint& point : points) {
    const std::string& tuned = point.name_without_seed;
    if (!point.tunes.empty() || !point.scenario.name.ends_with("," + tuned)) continue;
    const auto [known, added] = is_former.try_emplace(tuned);
    if (added) known->second = has_former_name(point);
    if (known->second) point.scenario.name = tuned;
  }
}

void require_usable_files(const Batch& batch) {
  scenarios::PointProblems problems("");
  for (const PlannedRun& run : batch.runs) {
    base::AllProblems missing;
    if (run.will_run()) missing.of([&] { require_secrets(run.scenario); });
    add_located(problems, batch.point_of(run), missing.all());
    add_located(problems, batch.point_of(run), run.problems);
  }
  base::AllProblems all;
  all.of([&] { reject_foreign_results(batch.runs); });
  all.of([&] { reject_outdated_results(batch.runs); });
  all.of([&] { problems.throw_if_any(batch.points.size()); });
  all.throw_if_any();
}

}  // namespace

std::ptrdiff_t Batch::to_run() const {
  return std::ranges::count_if(
      runs, [](const PlannedRun& run) { return !run.is_pilot() && run.will_run(); });
}

// On its own, a point shares all phases with its pilots, except for those that they measure.
std::vector<double> saved_fractions(const Batch& batch) {
  std::vector<double> alone(batch.points.size()), saved = alone;
  for (const PlannedRun& run : batch.runs) {
    const TrainedPart part = trained_part(run);
    const std::size_t first = run.is_pilot() ? run.measures->phase : 0;
    const double begin = first > 0 ? end_fraction(run.scenario, first - 1).value_or(0) : 0;
    alone[run.belongs_to] += part.end - begin;
    saved[run.belongs_to] += part.begin - begin;
  }
  for (std::size_t i = 0; i < saved.size(); ++i) saved[i] = std::max(0.0, saved[i] / alone[i]);
  return saved;
}

Batch plan_batch(std::vector<scenarios::SweepPoint> points, const Existing& existing) {
  keep_former_names(points);
  if (existing.keep_outdated) keep_former_defaults(points);
  std::vector<WantedRun> wanted;
  for (const scenarios::SweepPoint& point : points)
    wanted.push_back({point.scenario, *point.scenario.output.path, point.until, point.code});
  Batch batch{std::move(points), plan(std::move(wanted), existing), {}};
  batch.times.resize(batch.runs.size());
  require_usable_files(batch);
  return batch;
}

std::vector<base::Note> notes_on_graphs(const Batch& batch) {
  std::map<std::string, std::vector<std::string>> alike;
  for (const PlannedRun& run : batch.runs) {
    if (run.is_pilot() || uses_graph(run.scenario)) continue;
    scenarios::Scenario rest = run.scenario;
    rest.name.clear();
    rest.output = {};
    rest.topology = {};
    for (scenarios::Phase& phase : rest.phase) phase.topology.reset();
    alike[value_of(run.scenario, "topology.nodes") + to_toml(rest)].push_back(
        batch.point_of(run).name);
  }
  std::erase_if(alike, [](const auto& one) { return one.second.size() < 2; });
  if (alike.empty()) return {};
  const std::size_t more = alike.size() - 1;
  return {
      fmt::format("{} will have the same results, since their algorithm doesn't use the graph{}",
                  base::joined(alike.begin()->second, " and "),
                  more > 0 ? fmt::format("; the same holds for {} more {} of points", more,
                                         more == 1 ? "set" : "sets")
                           : "")};
}

std::vector<base::Note> check_points(const Batch& batch) {
  std::vector<base::Note> notes, missing;
  scenarios::PointProblems problems("");
  struct Repeated {
    base::Note note;
    std::string first_point;
    int others = -1;
  };
  std::map<NoteFact, Repeated> repeated;
  std::map<std::string, Findings> of_gossip;                                  // by gossip_of()
  std::map<std::string, std::map<std::string, const PlannedRun*>> workloads;  // by data_of()
  for (const PlannedRun& run : batch.runs) {
    if (run.is_pilot() || !run.will_run()) continue;
    const scenarios::SweepPoint& point = batch.point_of(run);
    const auto [kind, added] = of_gossip.try_emplace(gossip_of(run.scenario));
    if (added) kind->second = problems_of(run.scenario, Depth::kGossip);
    for (const base::Note& note : kind->second.notes)
      ++repeated.try_emplace(fact_of(note), Repeated{note, point.name}).first->second.others;
    add_located(problems, point, kind->second.problems);
    if (needs_learner(run.scenario))
      workloads[data_of(run.scenario)].try_emplace(workload_of(run.scenario), &run);
  }
  for (const auto& [name, runs] : workloads) {
    const PlannedRun& first = *runs.begin()->second;
    const SharedData data(first.scenario);
    if (data.unreadable())
      missing.push_back(fmt::format("{}: the data can't be read: {}", batch.point_of(first).name,
                                    *data.unreadable()));
    for (const auto& [text, run] : runs)
      add_located(problems, batch.point_of(*run), data.misfits(run->scenario));
  }
  problems.throw_if_any(batch.points.size());
  // The key of each lets a sweep recognize it when a run repeats it.
  for (const auto& [fact, one] : repeated)
    notes.emplace_back(with_run(one.note.text, one.first_point, one.others), fact.first,
                       fact.second);
  std::ranges::copy(notes_on_graphs(batch), std::back_inserter(notes));
  notes.insert(notes.end(), missing.begin(), missing.end());
  return notes;
}

std::vector<PointReport> reports(const Batch& batch) {
  std::vector<PointReport> all(batch.points.size());
  std::vector<const PlannedRun*> ended_early(
      batch.points.size());  // the pilot that ended early, if any
  for (std::size_t i = 0; i < batch.runs.size(); ++i) {
    const PlannedRun& run = batch.runs[i];
    PointReport& point = all[run.belongs_to];
    point.times.wall_seconds += batch.times[i].wall_seconds;
    point.times.saved_seconds = std::max(point.times.saved_seconds, batch.times[i].saved_seconds);
    if (run.begins_at && run.begins_at->phase > point.shared_phase) {
      const PlannedRun& other = batch.runs[run.begins_at->run];
      if (other.belongs_to != run.belongs_to) {
        point.begins_as = batch.point_of(other).name;
        point.shared_phase = run.begins_at->phase;
      }
    }
    const PlannedRun*& pilot = ended_early[run.belongs_to];
    if (run.is_pilot()) {
      point.pilots.push_back({run.measures->phase, run.output, run.action});
      const RunStatus status = run.state.status;
      if (status == RunStatus::kInterrupted || status == RunStatus::kDiverged ||
          status == RunStatus::kFailed)
        pilot = &run;
      continue;
    }
    point.name = batch.point_of(run).name;
    point.file = run.output;
    point.state = run.state;
    point.action = run.action;
    // A point whose main run hasn't started reports the state of its pilot.
    if (pilot == nullptr || run.state.status != RunStatus::kNew) continue;
    if (pilot->state.status == RunStatus::kInterrupted) {
      point.state.status = RunStatus::kInterrupted;
      point.action = Action::kResume;
    } else {
      point.state = pilot->state;
      point.action = pilot->action;
    }
  }
  return all;
}

}  // namespace consim::run
