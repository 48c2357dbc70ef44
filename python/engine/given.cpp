#include "python/engine/given.h"

#include <fmt/format.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/optional.h>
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
#include "run/assembly/client_owners.h"
#include "run/inputs/scenario_source.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/contradictions.h"

namespace consim::python {
namespace {

using scenarios::NetworkWorkload;
using scenarios::Scenario;

constexpr const char* kDictFile = "scenario";  // the file name of a dict scenario in messages
constexpr const char* kSetFile = "set";        // that of the argument `set`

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

[[noreturn]] void reject_kind(const std::string& kind) {
  throw base::InputError({.key = "algorithm.kind",
                          .what = "found \"" + kind + "\" although rule= is given",
                          .allowed = "remove one of them"});
}

// Whether the phases name the rule and leave [algorithm] unused, as in a study's recommendation.
bool has_rule_in_phases(const Scenario& scenario) {
  const auto has_own = [](const scenarios::Phase& phase) { return phase.algorithm.has_value(); };
  return std::ranges::all_of(scenario.phase, has_own) &&
         std::ranges::any_of(scenario.phase, [](const scenarios::Phase& phase) {
           return std::holds_alternative<sim::GivenRule::Config>(phase.algorithm->rule);
         });
}

void reject_other_algorithm(const description::Value& root) {
  const std::string kind = string_at(root, "algorithm.kind");
  if (!kind.empty() && kind != "given") reject_kind(kind);
  if (!string_at(root, "algorithm.order").empty())
    warn("algorithm.order has no effect, since each exchange of rule= has its own order");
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

Scenario parsed(const RunRequest& request, const std::vector<std::string>& settings,
                std::vector<std::string>* notes = nullptr) {
  const std::string file = request.file.empty() ? kDictFile : request.file;
  return scenarios::parse_scenario(
      request.text, {.file = file, .directory = std::filesystem::path(file).parent_path()},
      settings, notes);
}

// Parses the scenario, and mentions replaced keys and changed inputs, as the command does.
Scenario parsed_with_notes(const RunRequest& request, const std::vector<std::string>& settings) {
  std::vector<std::string> notes;
  Scenario scenario = parsed(request, settings, &notes);
  for (const auto& note : notes) mention(note);
  if (request.is_generated && !request.file.empty())
    for (const auto& note :
         run::notes_on_stored_inputs(request.file, scenario, !request.settings.empty()))
      mention(note);
  return scenario;
}

std::vector<std::string> all_settings(const RunRequest& request) {
  const std::vector<std::string> settings =
      request.given.task.is_none() ? request.settings : settings_with_workload(request);
  return request.given.rule.is_none() ? settings : settings_with_rule(request, settings);
}

// Divides the task's data among the clients that aren't servers, and returns its size.
std::int64_t use_shards(const nb::object& task, int clients, std::int64_t servers) try {
  return nb::cast<std::int64_t>(task.attr("use_nodes")(clients - servers));
} catch (const nb::python_error& error) {
  if (servers == 0 || !error.matches(nb::module_::import_("consim").attr("InputError"))) throw;
  throw base::InputError(base::Problem{.what = nb::str(error.value()).c_str(),
                                       .allowed = "the servers of the protocol get no data"});
}

}  // namespace

std::string text_of(nb::handle scenario) {
  if (nb::isinstance<nb::str>(scenario)) return nb::cast<std::string>(scenario);
  return description::print_document(*value_of(scenario).get<description::Table>());
}

RunRequest request_of(nb::handle scenario, const std::string& file, const nb::dict& set) {
  RunRequest request{text_of(scenario), file, settings_of(set), {}};
  request.given = {nb::none(), nb::none(), nb::none(), nb::none(), nb::none()};
  request.is_generated =
      file.empty() ? nb::isinstance<nb::str>(scenario) : run::is_result_file(file);
  return request;
}

void mention(const std::string& text) {
  nb::module_::import_("consim._output._notes").attr("mention")(text);
}

// The keys of a quadratic objective don't apply, so its whole table is replaced.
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

// A table with `order` is one of dsgd, the default, which the rule replaces later.
std::vector<std::string> missing_kind(const description::Value& root) {
  const description::Value* table = description::find_value(root, "algorithm");
  if ((table != nullptr && table->get<description::Table>() == nullptr) ||
      description::find_value(root, "algorithm.kind") != nullptr ||
      description::find_value(root, "algorithm.order") != nullptr)
    return {};
  return {"algorithm.kind=\"given\""};
}

std::vector<std::string> settings_with_rule(const RunRequest& request,
                                            std::vector<std::string> settings) {
  for (std::string& setting : missing_kind(document_of(request, settings)))
    settings.push_back(std::move(setting));
  return settings;
}

std::vector<std::string> settings_with_workload(const RunRequest& request) {
  std::vector<std::string> settings = missing_workload(document_of(request, {}));
  settings.insert(settings.end(), request.settings.begin(), request.settings.end());
  for (std::string& setting : missing_workload(document_of(request, settings)))
    settings.push_back(std::move(setting));
  return settings;
}

base::InputError for_python(const base::InputError& error) {
  std::vector<base::Problem> problems = error.problems();
  for (base::Problem& problem : problems) {
    const bool is_setting = problem.file.starts_with("--set[");
    const bool is_in_dict = problem.file == kDictFile && (problem.line > 0 || !problem.key.empty());
    if (!is_setting && !is_in_dict && !problem.file.empty()) continue;
    problem.file = is_setting ? kSetFile : "";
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

int clients_of(const RunRequest& request, bool has_rule) {
  const std::vector<std::string> settings = settings_with_workload(request);
  return clients(parsed(request, has_rule ? settings_with_rule(request, settings) : settings));
}

nb::dict params_of(const RunRequest& request) {
  const description::Value root = document_of(request, request.settings);
  const description::Value* found = description::find_value(root, "params");
  const bool is_table = found != nullptr && found->get<description::Table>() != nullptr;
  return is_table ? nb::cast<nb::dict>(to_python(*found)) : nb::dict();
}

nb::dict params_in(const Scenario& scenario) {
  nb::dict params;
  for (const auto& [name, text] : scenario.params)
    params[name.c_str()] = to_python(description::parse_value(text, {}).value());
  return params;
}

Scenario scenario_of(const RunRequest& request) {
  const bool has_model = !request.given.task.is_none();
  const std::vector<std::string> settings = all_settings(request);
  Scenario scenario = parsed_with_notes(request, settings);
  const description::Value written = document_of(request, settings);
  if (!request.given.rule.is_none() && !has_rule_in_phases(scenario))
    reject_other_algorithm(written);
  if (has_model && !scenario.run.timing_only && string_at(written, "output.models") == "none")
    warn("output.models = \"none\" has no effect, since state_dict() needs the averaged model");
  put(request.given, scenario,
      description::find_value(written, "optimizer.learning_rate") != nullptr);
  return scenario;
}

Scenario scenario_with(RunRequest request, const std::vector<std::string>& more) {
  request.settings.insert(request.settings.end(), more.begin(), more.end());
  request.given.labels = nb::none();  // they only identify stored runs, and may take long
  const std::vector<std::string> settings = all_settings(request);
  Scenario scenario = parsed(request, settings);
  const description::Value written = document_of(request, settings);
  put(request.given, scenario,
      description::find_value(written, "optimizer.learning_rate") != nullptr);
  return scenario;
}

Labels labels_in(const std::string& text) {
  const description::Value root = description::parse_document(text, "");
  const bool has_rule = string_at(root, "algorithm.kind") == "given";
  return {string_at(root, "workload.model.type") + string_at(root, "script.function"),
          string_at(root, "workload.model.identity"),
          has_rule ? string_at(root, "algorithm.name") : "", string_at(root, "algorithm.identity")};
}

void relabel(const Labels& labels, Scenario& scenario) {
  if (scenario.script && scenario.script->function && !labels[0].empty())
    scenario.script->function = labels[0];
  if (auto* workload = std::get_if<NetworkWorkload>(&scenario.workload))
    if (auto* model = std::get_if<models::GivenNetwork>(&workload->model))
      *model = {labels[0], labels[1]};
  const auto of_rule = [&](scenarios::AlgorithmConfig& algorithm) {
    if (auto* rule = std::get_if<sim::GivenRule::Config>(&algorithm.rule); rule && rule->code) {
      rule->name = labels[2];
      rule->identity = labels[3];
    }
  };
  of_rule(scenario.algorithm);
  for (scenarios::Phase& phase : scenario.phase)
    if (phase.algorithm) of_rule(*phase.algorithm);
}

void put(const Given& given, Scenario& scenario, bool has_rate_key) {
  const auto code = given.rule.is_none() ? nullptr : std::make_shared<PythonRule>(given.rule);
  const auto idle = code ? code->servers(nodes(scenario.topology)) : std::nullopt;
  // First, since the labels cover the data of these nodes.
  const std::int64_t samples = given.task.is_none() ? 0
                                                    : use_shards(given.task, clients(scenario),
                                                                 idle ? std::ssize(*idle) : 0);
  const auto labels = given.labels.is_none()
                          ? Labels{}
                          : nb::cast<Labels>(given.labels(scenario.output.path.value_or("")));
  if (!given.task.is_none()) {
    auto& workload = std::get<NetworkWorkload>(scenario.workload);
    drop_replaced(workload);
    put_batch_size(nb::cast<std::optional<std::int64_t>>(given.task.attr("loader_batch_size")),
                   scenario);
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
  if (code) put_rule({labels[2], code, labels[3]}, scenario);
}

void put_batch_size(std::optional<std::int64_t> size, Scenario& scenario) {
  auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  if (!size || workload == nullptr) return;
  // A step may accumulate the gradients of several of the loader's batches.
  if (workload->micro_batch_size <= size && workload->micro_batch_size &&
      workload->batch_size % *size == 0 && scenario.given.contains("workload.batch_size"))
    return;
  if (scenario.given.contains("workload.batch_size") && workload->batch_size != *size)
    throw base::InputError(
        {.key = "workload.batch_size",
         .what = fmt::format("found {}, but the DataLoader of train has a batch_size of {}",
                             workload->batch_size, *size),
         .allowed = "make them equal, remove the key, or pass the loader's .dataset"});
  workload->batch_size = *size;
}

void put_rule(sim::GivenRule::Config rule, Scenario& scenario) {
  const scenarios::AlgorithmConfig& replaced = scenario.algorithm;
  if (!std::holds_alternative<sim::GivenRule::Config>(replaced.rule) && round_of(replaced).is_set())
    reject_kind(sim::rule_name(replaced.rule));
  if (const std::uint32_t period = sim::rule_of(rule)->period(); period > 1)
    rule.rule_period = period;
  rule.servers = dynamic_cast<const PythonRule&>(*rule.code).servers(nodes(scenario.topology));
  scenario.algorithm.rule = rule;
  for (scenarios::Phase& phase : scenario.phase)
    if (phase.algorithm && std::holds_alternative<sim::GivenRule::Config>(phase.algorithm->rule))
      phase.algorithm->rule = rule;
  resolve_rounds(scenario);
  require_consistent_algorithms(scenario);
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
  const sim::PrivateState& state = scenario.cluster.client_state;
  const auto is_private =
      [listed = sim::DeclaredSize{.include = state.tensors}](const std::string& name) {
        return !listed.include.empty() && listed.selects(name);
      };
  bool averages_buffers = false;
  for (std::size_t i = 0; i < phases_run(scenario); ++i)
    averages_buffers |= round_of(run::with_client_owners(scenario, i)).averages_buffers();
  const sim::OptimizerState owner = round_of(run::with_client_owners(scenario, 0)).optimizer();
  const char* state_of_optimizer = owner == sim::OptimizerState::kFresh    ? "fresh"
                                   : owner == sim::OptimizerState::kClient ? "client"
                                                                           : "node";
  call(given.runner.attr("configure"), scenario.optimizer.learning_rate.peak,
       scenario.cluster.step_time.has_value(), nb::cpp_function(is_private),
       run::client_state_of(scenario).has_attributes(),
       clients(scenario) > nodes(scenario.topology), averages_buffers, state_of_optimizer,
       state.attributes || state.owner == sim::PrivateState::Owner::kNode);
  try {
    return {.learner = std::make_unique<PythonLearner>(
                given.runner, run::network_learner_config(scenario, workload))};
  } catch (const base::InputError& error) {
    throw base::InputError(run::with_workload_keys(error.problems()));
  }
}

}  // namespace consim::python
