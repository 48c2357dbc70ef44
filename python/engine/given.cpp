#include "python/engine/given.h"

#include <fmt/format.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/string.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "base/description/document.h"
#include "base/description/overrides.h"
#include "base/description/report.h"
#include "base/errors.h"
#include "python/engine/arrays.h"
#include "python/engine/callback.h"
#include "python/engine/data.h"
#include "python/engine/python_learner.h"
#include "python/engine/python_optimizer.h"
#include "python/engine/python_rule.h"
#include "python/engine/values.h"
#include "run/assembly/ordered_tests.h"
#include "scenarios/loading/load.h"

namespace consim::python {
namespace {

using scenarios::NetworkWorkload;
using scenarios::Scenario;

constexpr const char* kDictFile = "scenario";  // the file name of a dict scenario in messages

void warn(const std::string& text) {
  nb::module_::import_("consim._output._notes").attr("warn")(text);
}

// Returns the keys as the caller wrote them, without defaults.
description::Value document_of(const RunRequest& request,
                               const std::vector<std::string>& settings) {
  description::Value root = description::parse_document(request.text, request.file);
  std::vector<std::string> sources(settings.size() + 1);
  description::Report ignored(std::move(sources));  // parse_scenario() reports all problems
  description::apply_overrides(root, settings, ignored);
  return root;
}

// Returns the string at `key`, or "" if there is none.
std::string string_at(const description::Value& root, const std::string& key) {
  const description::Value* found = description::find_value(root, key);
  const std::string* text = found == nullptr ? nullptr : found->get<std::string>();
  return text == nullptr ? "" : *text;
}

void reject_other_algorithm(const description::Value& root) {
  const std::string kind = string_at(root, "algorithm.kind");
  if (!kind.empty() && kind != "given")
    throw base::InputError({.key = "algorithm.kind",
                            .what = "found \"" + kind + "\" although rule= is given",
                            .allowed = "remove one of them"});
}

// Rewrites command-line flags as Python arguments: "--resume" becomes "resume=True".
void as_arguments(std::string& text) {
  for (const std::string option : {"resume", "overwrite"})
    for (std::size_t at = 0; (at = text.find("--" + option, at)) != std::string::npos;)
      text.replace(at, option.size() + 2, option + "=True");
}

// Selects the first `train_samples` of the caller's samples, or all of them.
models::GivenData given_data(const NetworkWorkload& workload, std::int64_t all) {
  const auto* data = std::get_if<models::GivenData>(&workload.dataset);
  const std::int64_t requested = data == nullptr ? all : data->train_samples.value_or(all);
  if (requested > all)
    warn(fmt::format("workload.train_samples: {} has no effect, since train has only {}", requested,
                     all));
  return {std::min(requested, all)};
}

// Selects the caller's own partition, of which all samples are used.
void put_partition(NetworkWorkload& workload, std::int64_t all) {
  if (workload.partition != models::PartitionKind{} &&
      !std::holds_alternative<models::GivenPartition>(workload.partition))
    warn("workload.partition has no effect, since the call assigns the samples to the nodes");
  const auto* data = std::get_if<models::GivenData>(&workload.dataset);
  if (data != nullptr && data->train_samples.value_or(all) != all)
    warn("workload.train_samples has no effect, since the call assigns the samples to the nodes");
  workload.partition = models::GivenPartition{};
  workload.dataset = models::GivenData{all};
}

constexpr const char* kModelIsReplaced = "workload.model has no effect, since model= replaces it";

// Warns about keys that model= and train= replace. Disables `augment` if it was meant for a
// built-in dataset, since the caller's may have its own transforms.
void drop_replaced(NetworkWorkload& workload) {
  if (!std::holds_alternative<models::GivenData>(workload.dataset)) {
    warn("workload.dataset and its keys have no effect, since train= and test= replace them");
    if (std::exchange(workload.augment, false))
      warn("workload.augment has no effect on train=, unless workload.dataset is \"given\"");
  }
  if (!std::holds_alternative<models::GivenNetwork>(workload.model)) warn(kModelIsReplaced);
}

// Returns the overrides that complete a workload for a custom model, so that a scenario needn't
// name a dataset or a model. The keys of a quadratic objective don't apply, so its whole table is
// replaced.
std::vector<std::string> missing_workload(const description::Value& root) {
  if (string_at(root, "workload.dataset") == "quadratic") {
    std::vector<std::string> keys;
    for (const auto& entry :
         description::find_value(root, "workload")->get<description::Table>()->entries)
      keys.push_back("workload." + entry.key);
    warn(base::no_effect(keys, "model= replaces the quadratic objective"));
    return {"workload={ dataset = \"given\", model = \"given\" }"};
  }
  const bool has_model = description::find_value(root, "workload.model") != nullptr;
  if (description::find_value(root, "workload.dataset") != nullptr) {
    if (has_model) return {};
    return {"workload.model=\"given\""};
  }
  if (has_model && string_at(root, "workload.model") != "given") warn(kModelIsReplaced);
  return {"workload.dataset=\"given\"", "workload.model=\"given\""};
}

Scenario parsed(const RunRequest& request, const std::vector<std::string>& settings) {
  const std::string file = request.file.empty() ? kDictFile : request.file;
  return scenarios::parse_scenario(
      request.text, {.file = file, .directory = std::filesystem::path(file).parent_path()},
      settings);
}

// `data` is a batches.Data. With `local_test`, local models aren't evaluated on its test set.
std::string note_on_tests(scenarios::RunConfig config, const nb::object& data) {
  if (!data.attr("local_test").is_none()) config.local_samples = 0;
  return run::ordered_tests_note(config, numbers<std::int32_t>(data.attr("test").attr("labels")));
}

}  // namespace

std::vector<std::string> given_workload(const std::string& text, const std::string& file) {
  return missing_workload(description::parse_document(text, file));
}

std::vector<std::string> settings_with_workload(const RunRequest& request) {
  std::vector<std::string> settings = given_workload(request.text, request.file);
  settings.insert(settings.end(), request.settings.begin(), request.settings.end());
  for (std::string& setting : missing_workload(document_of(request, settings)))
    settings.push_back(std::move(setting));
  return settings;
}

base::InputError for_python(const base::InputError& error) {
  std::vector<base::Problem> problems = error.problems();
  for (base::Problem& problem : problems) {
    as_arguments(problem.what);
    as_arguments(problem.allowed);
    const bool is_setting = problem.file.starts_with("--set[");
    if (!is_setting && problem.file != kDictFile) continue;
    problem.file = is_setting ? "set" : "";
    problem.line = problem.column = 0;
  }
  return base::InputError(std::move(problems));
}

std::uint64_t seed_of(const RunRequest& request) {
  const description::Value root = document_of(request, request.settings);
  const description::Value* found = description::find_value(root, "seed");
  const std::int64_t* seed = found == nullptr ? nullptr : found->get<std::int64_t>();
  return seed == nullptr || *seed < 0 ? Scenario().seed : static_cast<std::uint64_t>(*seed);
}

int clients_of(const RunRequest& request) try {
  return clients(parsed(request, settings_with_workload(request)));
} catch (const base::InputError& error) {
  throw for_python(error);
}

nb::object params_of(const RunRequest& request) {
  const description::Value root = document_of(request, request.settings);
  const description::Value* found = description::find_value(root, "params");
  const bool is_table = found != nullptr && found->get<description::Table>() != nullptr;
  return is_table ? to_python(*found) : nb::dict();
}

Scenario scenario_of(const RunRequest& request) {
  const bool has_model = !request.given.task.is_none();
  const std::vector<std::string> settings =
      has_model ? settings_with_workload(request) : request.settings;
  Scenario scenario = parsed(request, settings);
  const description::Value written = document_of(request, settings);
  if (!request.given.rule.is_none()) reject_other_algorithm(written);
  if (has_model && !scenario.run.timing_only && string_at(written, "output.models") == "none")
    warn("output.models = \"none\" has no effect, since state_dict() needs the averaged model");
  put(request.given, scenario,
      description::find_value(written, "optimizer.learning_rate") != nullptr);
  return scenario;
}

Labels labels_in(const std::string& text) {
  const description::Value root = description::parse_document(text, "");
  const bool has_rule = string_at(root, "algorithm.kind") == "given";
  return {string_at(root, "workload.model.type"), string_at(root, "workload.model.identity"),
          has_rule ? string_at(root, "algorithm.name") : "", string_at(root, "algorithm.identity")};
}

void put(const Given& given, Scenario& scenario, bool has_rate_key) {
  std::int64_t samples = 0;
  if (!given.task.is_none())  // first, since the labels cover the data of these nodes
    samples = nb::cast<std::int64_t>(given.task.attr("use_nodes")(clients(scenario)));
  const auto labels = nb::cast<Labels>(given.labels(scenario.output.path.value_or("")));
  if (!given.task.is_none()) {
    auto& workload = std::get<NetworkWorkload>(scenario.workload);
    drop_replaced(workload);
    if (nb::cast<bool>(given.task.attr("has_partition")))
      put_partition(workload, samples);
    else
      workload.dataset = given_data(workload, samples);
    if (const nb::object recipe = given.task.attr("optimizer"); !recipe.is_none())
      for (const std::string& note : put_optimizer(recipe, scenario, has_rate_key)) warn(note);
    workload.model = models::GivenNetwork{labels[0], labels[1]};
    if (scenario.output.models == scenarios::StoredModels::kNone && !scenario.run.timing_only)
      scenario.output.models = scenarios::StoredModels::kAveraged;  // for state_dict()
  }
  if (!given.rule.is_none())
    put_rule({labels[2], std::make_shared<PythonRule>(given.rule), labels[3]}, scenario);
}

void put_rule(const sim::GivenRule::Config& rule, Scenario& scenario) {
  scenario.algorithm.rule = rule;
  for (scenarios::Phase& phase : scenario.phase)
    if (phase.algorithm && std::holds_alternative<sim::GivenRule::Config>(phase.algorithm->rule))
      phase.algorithm->rule = rule;
}

run::Task task_of(const Scenario& scenario, const Given& given, const std::string& device) {
  if (std::holds_alternative<models::QuadraticConfig>(scenario.workload))
    return run::make_task(scenario, "cpu");  // consim.run warns of another device
  if (given.task.is_none())
    return run::make_task(scenario, device, [&](const auto& config, models::Dataset data) {
      const nb::gil_scoped_acquire lock;
      return make_built_in(given.make_task, config, std::move(data));
    });
  const nb::gil_scoped_acquire lock;
  const auto& workload = std::get<NetworkWorkload>(scenario.workload);
  given.task.attr("has_step_time") = scenario.cluster.step_time.has_value();
  given.task.attr("learning_rate") = scenario.optimizer.learning_rate.peak;
  const sim::PrivateState& state = scenario.cluster.client_state;
  const auto is_private =
      [listed = sim::DeclaredSize{.include = state.tensors}](const std::string& name) {
        return !listed.include.empty() && listed.selects(name);
      };
  call(given.task.attr("declare_client_state"), nb::cpp_function(is_private),
       state.attributes ? nb::cast(state.has_attributes()) : nb::none());
  std::string note =
      workload.validation_samples > 0 ? "" : note_on_tests(scenario.run, given.task.attr("data"));
  try {
    return {.learner = std::make_unique<PythonLearner>(
                given.task, run::network_learner_config(scenario, workload)),
            .note = std::move(note)};
  } catch (const base::InputError& error) {
    throw base::InputError(run::with_workload_keys(error.problems()));
  }
}

}  // namespace consim::python
