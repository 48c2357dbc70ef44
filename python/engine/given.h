// Combines a scenario with the custom model, data and rule that a Python caller passes.
//
//   const Scenario scenario = scenario_of(request);      // dataset = "given", …
//   run::Run(scenario, options, task_of(scenario, request.given, "cpu"));
//
// python/consim/_task/protocols.py describes the Python objects. Notes go to the sink of the
// current call (python/consim/_output/_notes.py).
#pragma once

#include <nanobind/nanobind.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/description/document.h"
#include "base/errors.h"
#include "run/assembly/machine.h"
#include "scenarios/config/scenario.h"

namespace consim::python {

namespace nb = nanobind;

struct Given {
  nb::object task;  ///< a protocols.Task, or None
  nb::object rule;  ///< a protocols.RuleInstances, or None
  /// Builds the task of a built-in model and dataset (python/engine/data.h).
  nb::object make_task = {};
  nb::object labels = {};  ///< maps the path of a result to its Labels, or is None
  nb::object runner = {};  ///< the protocols.Runner of `task`, for task_of()
};

/// The name and the identity of the model, then those of the rule; empty where there is none. The
/// name of a launched function takes the place of the model's.
using Labels = std::array<std::string, 4>;
/// Reads the labels from the text of a stored scenario.
Labels labels_in(const std::string& text);
/// Replaces the labels of a scenario that put() has completed.
void relabel(const Labels& labels, scenarios::Scenario& scenario);

struct RunRequest {
  std::string text;                   ///< the scenario as TOML
  std::string file;                   ///< empty if the text was generated from a dict
  std::vector<std::string> settings;  ///< "key=value" overrides, as for --set
  Given given;
  bool is_generated = false;  ///< the text comes from a result or a sweep's plan, not from the user
};

/// Converts a dict scenario to TOML, so that dicts and files share one parser. Text is unchanged.
std::string text_of(nb::handle scenario);
/// Returns a request without custom objects. `scenario` is a dict, or the text of `file`.
RunRequest request_of(nb::handle scenario, const std::string& file, const nb::dict& set);
/// Reports a remark that the result doesn't store. Requires the GIL.
void mention(const std::string& text);

/// Returns the overrides that prepare a scenario for a custom model; none if it names a dataset and
/// a model.
std::vector<std::string> missing_workload(const description::Value& root);
/// Returns the caller's overrides, surrounded by those that complete the workload. These are
/// repeated afterwards because the caller's may replace the workload table.
std::vector<std::string> settings_with_workload(const RunRequest& request);
/// Returns the overrides that give the table [algorithm] the keys of a custom rule.
std::vector<std::string> missing_kind(const description::Value& root);
/// Returns `settings`, followed by these overrides.
std::vector<std::string> settings_with_rule(const RunRequest& request,
                                            std::vector<std::string> settings);
/// Returns the seed of the run. For an invalid one, which scenario_of() rejects, it is the default.
std::uint64_t seed_of(const RunRequest& request);
/// Returns the number of clients, or else nodes, of a run with a custom model. Throws InputError.
int clients_of(const RunRequest& request, bool has_rule);
/// Returns the table [params] as a dict. scenario_of() validates it.
nb::dict params_of(const RunRequest& request);
/// Returns that table of a parsed scenario.
nb::dict params_in(const scenarios::Scenario& scenario);
/// Parses the scenario and inserts the caller's objects. Throws InputError. Requires the GIL.
scenarios::Scenario scenario_of(const RunRequest& request);
/// Like scenario_of(), but with more overrides, and without notes on the text.
scenarios::Scenario scenario_with(RunRequest request, const std::vector<std::string>& more);
/// Replaces the scenario's model, data and rule by the caller's. Requires the GIL, and for a custom
/// model a scenario with a neural network workload. For `has_rate_key`, see put_optimizer().
void put(const Given& given, scenarios::Scenario& scenario, bool has_rate_key = false);
/// Takes the batch size of the caller's DataLoader, if there is one. Throws InputError if the
/// scenario gives another.
void put_batch_size(std::optional<std::int64_t> size, scenarios::Scenario& scenario);
/// Makes the rule the scenario's algorithm, and that of each phase whose kind is "given".
void put_rule(sim::GivenRule::Config rule, scenarios::Scenario& scenario);
/// Returns the training task: the caller's model, or else the scenario's built-in one.
run::Task task_of(const scenarios::Scenario& scenario, const Given& given,
                  const std::string& device);

/// Adapts an error to Python callers: removes positions in text that they haven't written. The
/// module applies it to every error that reaches Python.
base::InputError for_python(const base::InputError& error);

}  // namespace consim::python
