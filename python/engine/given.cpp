#include "python/engine/given.h"

#include <fmt/format.h>
#include <nanobind/stl/string.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "base/description/document.h"
#include "base/description/overrides.h"
#include "base/description/report.h"
#include "python/engine/data.h"
#include "python/engine/python_learner.h"
#include "python/engine/python_rule.h"
#include "scenarios/load.h"

namespace consim::python {
namespace {

using scenarios::NetworkWorkload;
using scenarios::Scenario;

constexpr const char* kOfDict = "scenario";  // its name in messages of the engine

void refuse_other_algorithm(const Wanted& wanted) {
  description::Value root = description::parse_document(wanted.text, wanted.file);
  std::vector<std::string> sources(wanted.settings.size() + 1);
  description::Report ignored(std::move(sources));  // parse_scenario() has told all problems
  description::apply_overrides(root, wanted.settings, ignored);
  const description::Value* found = description::find_value(root, "algorithm.kind");
  const std::string* kind = found == nullptr ? nullptr : found->get<std::string>();
  if (kind != nullptr && *kind != "given")
    throw base::InputError({.key = "algorithm.kind",
                            .what = "found \"" + *kind + "\" beside a rule",
                            .allowed = "give one of them"});
}

// "--resume continues it" becomes "resume=True continues it".
void as_arguments(std::string& text) {
  for (const std::string option : {"resume", "overwrite"})
    for (std::size_t at = 0; (at = text.find("--" + option, at)) != std::string::npos;)
      text.replace(at, option.size() + 2, option + "=True");
}

// The first `train_samples` of the caller's samples, or all of them.
models::GivenData given_data(const NetworkWorkload& workload, std::int64_t all) {
  const auto* data = std::get_if<models::GivenData>(&workload.dataset);
  const std::int64_t wanted = data == nullptr ? all : data->train_samples.value_or(all);
  if (wanted > all)
    nb::module_::import_("warnings")
        .attr("warn")(fmt::format(
            "workload.train_samples: {} has no effect, since train has only {}", wanted, all));
  return {std::min(wanted, all)};
}

void warn_of_replaced(const Scenario& scenario) {
  const auto& workload = std::get<NetworkWorkload>(scenario.workload);
  const nb::object warn = nb::module_::import_("warnings").attr("warn");
  if (!std::holds_alternative<models::GivenData>(workload.dataset))
    warn("workload.dataset and its keys have no effect, since train= and test= replace them");
  if (!std::holds_alternative<models::GivenNetwork>(workload.model))
    warn("workload.model has no effect, since model= replaces it");
}

}  // namespace

// What the scenario says of a network goes for the caller's too. So it needn't name one, and one
// that minimises a function gets a workload of its own.
std::vector<std::string> given_workload(const std::string& text, const std::string& file) {
  const description::Value root = description::parse_document(text, file);
  const description::Value* data = description::find_value(root, "workload.dataset");
  const std::string* name = data == nullptr ? nullptr : data->get<std::string>();
  if (name != nullptr && *name == "quadratic")
    return {"workload={ dataset = \"given\", model = \"given\" }"};
  if (data != nullptr) return {};
  return {"workload.dataset=\"given\"", "workload.model=\"given\""};
}

base::InputError for_python(const base::InputError& error) {
  std::vector<base::Problem> problems = error.problems();
  for (base::Problem& problem : problems) {
    as_arguments(problem.what);
    as_arguments(problem.allowed);
    const bool is_setting = problem.file.starts_with("--set[");
    if (!is_setting && problem.file != kOfDict) continue;
    problem.file = is_setting ? "set" : "";
    problem.line = problem.column = 0;
  }
  return base::InputError(std::move(problems));
}

Scenario scenario_of(const Wanted& wanted) {
  std::vector<std::string> settings;
  if (!wanted.given.task.is_none()) settings = given_workload(wanted.text, wanted.file);
  settings.insert(settings.end(), wanted.settings.begin(), wanted.settings.end());
  const std::string file = wanted.file.empty() ? kOfDict : wanted.file;
  Scenario scenario = scenarios::parse_scenario(
      wanted.text, {.file = file, .directory = std::filesystem::path(file).parent_path()},
      settings);
  if (!wanted.given.rule.is_none()) refuse_other_algorithm(wanted);
  put(wanted.given, scenario);
  return scenario;
}

void put(const Given& given, Scenario& scenario) {
  if (!given.task.is_none()) {
    auto& workload = std::get<NetworkWorkload>(scenario.workload);
    warn_of_replaced(scenario);
    workload.dataset =
        given_data(workload, nb::cast<std::int64_t>(given.task.attr("train_samples")));
    workload.model = models::GivenNetwork{nb::cast<std::string>(given.task.attr("type"))};
    if (scenario.output.models == scenarios::StoredModels::kNone && !scenario.run.timing_only)
      scenario.output.models = scenarios::StoredModels::kAveraged;  // for state_dict()
  }
  if (!given.rule.is_none()) {
    const auto rule = std::make_shared<PythonRule>(given.rule);
    scenario.algorithm.rule = sim::GivenRule::Config{rule->name(), rule};
  }
}

run::Task task_of(const Scenario& scenario, const Given& given, const std::string& device) {
  if (given.task.is_none())
    return run::make_task(scenario, device, [&](const auto& config, models::Dataset data) {
      const nb::gil_scoped_acquire lock;
      return make_built_in(given.make_task, config, std::move(data));
    });
  const nb::gil_scoped_acquire lock;
  const auto& workload = std::get<NetworkWorkload>(scenario.workload);
  try {
    return {.learner = std::make_unique<PythonLearner>(
                given.task, run::network_learner_config(scenario, workload))};
  } catch (const base::InputError& error) {
    throw base::InputError(run::with_workload_keys(error.problems()));
  }
}

}  // namespace consim::python
