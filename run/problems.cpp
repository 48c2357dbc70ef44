#include "run/problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/errors.h"
#include "base/joined.h"
#include "run/assembly/assemble.h"
#include "run/inputs/reference_run.h"
#include "run/notes/notes.h"
#include "run/script.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/stored.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"

namespace consim::run {

using namespace scenarios;
namespace {

// Returns whether the data or LibTorch are unavailable. An error inside a file has a location.
bool is_missing(const base::Problem& problem) {
  return problem.key.empty() && problem.line == 0 && problem.offset < 0;
}

bool has_given_data(const Scenario& scenario) {
  const auto* network = std::get_if<NetworkWorkload>(&scenario.workload);
  return network != nullptr && std::holds_alternative<models::GivenData>(network->dataset);
}

// Returns whether the problem is that a data file is there, but can't be read. The members of an
// archive are named like files in a folder.
bool is_damaged_data(const Scenario& scenario, const base::Problem& problem) {
  const auto* network = std::get_if<NetworkWorkload>(&scenario.workload);
  const std::filesystem::path file = problem.file;
  std::error_code ignored;
  if (network == nullptr ||
      !(is_regular_file(file, ignored) || is_regular_file(file.parent_path(), ignored)))
    return false;
  base::AllProblems of_data;
  of_data.of([&] { models::load(network->dataset); });
  return std::ranges::count(of_data.all(), problem.file, &base::Problem::file) > 0;
}

// Without cluster.message_size, budgets need the model's size, and therefore the data.
void check_budgets_alone(const Scenario& scenario,
                         const std::function<Task(const Scenario&)>& make) {
  if (!has_budget(scenario)) return;
  const std::vector<SharedTopology> topologies = make_topologies(scenario);  // before the data
  const std::optional<base::Bytes>& size = scenario.cluster.message_size;
  check_budgets(scenario, topologies,
                size ? make_cluster(scenario, {}, *size)
                     : make_machine(scenario, make ? make(scenario) : make_task(scenario)).cluster);
}

Findings findings_of(const Scenario& scenario, Depth depth,
                     const std::function<Task(const Scenario&)>& make) {
  if (scenario.script) return script_findings(scenario);
  const bool is_custom = make && has_given_data(scenario);  // nothing of it can be missing
  Findings found;
  base::Note gossip_note;
  std::optional<std::string> missing, data_note;
  base::AllProblems problems, of_machine;
  problems.of([&] { gossip_note = check_gossip(scenario); });
  if (depth == Depth::kAll) {
    problems.of([&] { read_references(scenario, std::nullopt); });
    if (!is_custom) of_machine.of([&] { data_note = check_data(scenario); });
    of_machine.of([&] {
      found.notes = notes_on(scenario, make ? run::assemble(scenario, std::nullopt, make(scenario))
                                            : run::assemble(scenario));
    });
  }
  of_machine.of([&] { check_budgets_alone(scenario, make); });
  for (const base::Problem& problem : of_machine.all())
    if (is_custom || !is_missing(problem) || is_damaged_data(scenario, problem))
      problems.add(problem);
    else if (!missing)
      missing = "couldn't check the data and the model: " + to_string(problem);
  found.problems = problems.all();
  if ((missing || depth == Depth::kGossip) && !gossip_note.text.empty())
    found.notes.push_back(gossip_note);
  if (depth == Depth::kGossip) return found;
  if (!missing) missing = std::move(data_note);
  if (missing) found.notes.push_back(std::move(*missing));
  return found;
}

}  // namespace

Findings problems_of(const Scenario& scenario, Depth depth) {
  return findings_of(scenario, depth, {});
}

Findings validate(const Scenario& scenario, const std::function<Task(const Scenario&)>& make) {
  Findings found = findings_of(scenario, Depth::kAll, make);
  for (const ControlReference& reference : control_references(scenario)) {
    if (reference.is_pilot())
      found.notes.push_back(
          fmt::format("the pilot of phase {0} runs first: OUTPUT.pilot-{0}.h5", reference.phase));
    if (reference.is_arm())
      found.notes.push_back(
          fmt::format("{}: \"{}\" works only in a sweep, with consim batch or consim.sweep",
                      reference.key, reference.path));
  }
  return found;
}

std::optional<Scenario> validate_keys_only(const std::string& file,
                                           std::vector<base::Note>& notes) {
  if (!results::is_hdf5(file)) return std::nullopt;
  Scenario scenario = stored_scenario(results::read_description(file).scenario, file);
  const std::vector<std::string> code = code_in(scenario);
  if (!code.empty())
    notes.push_back(fmt::format("only the keys are checked, since the scenario in {} runs code: {}",
                                file, base::joined(code, ", ")));
  else if (has_given_data(scenario))
    notes.push_back(fmt::format(
        "only the keys are checked, since the model and data of {} were passed from Python", file));
  else
    return std::nullopt;
  return scenario;
}

SharedData::SharedData(const Scenario& scenario) {
  const auto* network = std::get_if<NetworkWorkload>(&scenario.workload);
  if (network == nullptr) return;
  try {
    data_ = models::load(network->dataset);
  } catch (const base::InputError& error) {
    unreadable_ = to_string(error.problems().front());
  }
}

std::vector<base::Problem> SharedData::misfits(const Scenario& scenario) const {
  const auto* network = std::get_if<NetworkWorkload>(&scenario.workload);
  if (network == nullptr || !data_) return {};
  base::AllProblems all;
  all.of([&] {
    std::vector<base::Problem> problems =
        models::check(network_learner_config(scenario, *network), *data_);
    if (!problems.empty()) throw base::InputError(with_workload_keys(std::move(problems)));
  });
  return all.all();
}

std::optional<std::string> check_data(const Scenario& scenario) {
  const auto* network = std::get_if<NetworkWorkload>(&scenario.workload);
  if (network == nullptr) return std::nullopt;
  const models::NetworkLearnerConfig config = network_learner_config(scenario, *network);
  if (std::holds_alternative<models::Iid>(network->partition)) return std::nullopt;
  std::vector<base::Problem> problems;
  try {
    const models::Dataset data = models::load(config);
    problems = models::check(config, data);
    if (problems.empty()) models::make_partition(config, models::partition_input(config, data));
  } catch (const base::InputError& error) {
    problems = error.problems();
    if (!problems.front().file.empty())
      return fmt::format("the data aren't checked, since they can't be read: {}",
                         to_string(problems.front()));
  }
  if (!problems.empty()) throw base::InputError(with_workload_keys(std::move(problems)));
  return std::nullopt;
}

}  // namespace consim::run
