// A scenario as Python gives it, with the network, the data and the algorithm that the caller has.
//
//   const Wanted wanted{.text = toml, .given = {task, rule}};
//   const Scenario scenario = scenario_of(wanted);       // dataset = "given", …
//   run::Run(scenario, options, task_of(scenario, wanted.given, "cpu"));
#pragma once

#include <nanobind/nanobind.h>

#include <array>
#include <string>
#include <vector>

#include "base/errors.h"
#include "run/machine.h"
#include "scenarios/scenario.h"

namespace consim::python {

namespace nb = nanobind;

struct Given {
  nb::object task;  ///< a training.Task of python/consim, or None
  nb::object rule;  ///< an instance of consim.Rule, or None
  nb::object make_task =
      {};                  ///< of a network and data that the scenario names: python/engine/data.h
  nb::object labels = {};  ///< a function from the path of a result to its Labels
};

/// The name and the identity of the model, then those of the rule; empty where there is none.
using Labels = std::array<std::string, 4>;
/// Reads the labels from the text of a stored scenario.
Labels labels_in(const std::string& text);

struct Wanted {
  std::string text;                   ///< of the scenario
  std::string file;                   ///< empty: the text is made of a dict
  std::vector<std::string> settings;  ///< "key=value", as --set takes them
  Given given;
};

/// The keys with which a scenario gets a network of the caller's; none if it has one already.
std::vector<std::string> given_workload(const std::string& text, const std::string& file);
/// Throws InputError. Requires Python's lock, as put() does.
scenarios::Scenario scenario_of(const Wanted& wanted);
/// In place of what the scenario names. Requires a scenario that trains a network, if there is one.
void put(const Given& given, scenarios::Scenario& scenario);
/// What is trained: the caller's, or what the scenario names.
run::Task task_of(const scenarios::Scenario& scenario, const Given& given,
                  const std::string& device);

/// Without places in texts that the user hasn't written.
base::InputError for_python(const base::InputError& error);

}  // namespace consim::python
