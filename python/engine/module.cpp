// The extension module consim._engine, which is private to the Python package consim.
#include <nanobind/nanobind.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/cores.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "base/locks.h"
#include "python/engine/callback.h"
#include "python/engine/caught_signals.h"
#include "python/engine/counted_work.h"
#include "python/engine/cpu_kernels.h"
#include "python/engine/data.h"
#include "python/engine/given.h"
#include "python/engine/program.h"
#include "python/engine/python_rule.h"
#include "python/engine/results.h"
#include "python/engine/script.h"
#include "python/engine/stop_request.h"
#include "python/engine/study.h"
#include "python/engine/sweep.h"
#include "python/engine/timing.h"
#include "python/engine/topology.h"
#include "python/engine/values.h"
#include "python/engine/watcher.h"
#include "run/execute.h"
#include "run/forecast.h"
#include "run/resume/numerics.h"
#include "run/script.h"
#include "run/with_pilots.h"
#include "scenarios/loading/examples.h"
#include "sim/results/schema.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using scenarios::Scenario;

// Converts a dict scenario to TOML, so that dicts and files share one parser.
std::string text_of(nb::handle scenario) {
  if (nb::isinstance<nb::str>(scenario)) return nb::cast<std::string>(scenario);
  return description::print_document(*value_of(scenario).get<description::Table>());
}

nb::dict to_dict(const run::RunSummary& summary) {
  nb::dict result;
  result["status"] = std::string(results::to_string(summary.status));
  result["reason"] = summary.reason;
  result["output"] = summary.output.string();
  result["nodes"] = summary.nodes;
  result["steps"] = summary.steps_done;
  result["simulated_seconds"] = summary.simulated_seconds;
  result["host_seconds"] = summary.host_seconds;
  result["samples_per_second"] = summary.samples_per_second;
  result["trajectory_hash"] = summary.trajectory_hash;
  return result;
}

int threads_of(const Scenario& scenario, int workers) {
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  return workload != nullptr ? workers * workload->threads_per_gradient : workers;
}

// With `counts_workers`, options.threads is the number of workers instead of all their threads.
nb::dict run_scenario(const RunRequest& request, run::RunOptions options, Watcher watcher,
                      const std::string& marker, bool counts_workers) try {
  const Scenario scenario = scenario_of(request);
  if (counts_workers) options.threads = threads_of(scenario, options.threads);
  const std::string device = options.device;
  const std::filesystem::path output = options.output;
  std::vector<std::string> notes;
  options.note = [&](const std::string& note) { notes.push_back(note); };
  const auto task = [&] { return task_of(scenario, request.given, device); };
  const auto execute = [&](const Scenario& one, const run::RunOptions& its) {
    if (one.script) return execute_script(one, its);
    run::Run run(one, its, task_of(one, request.given, device));
    watcher.expect(run.parts(), its.output != output);
    for (const std::string& note : notes_on(one, run.parts())) notes.push_back(note);
    return run.execute(&watcher);
  };
  run::RunSummary summary;
  {
    const nb::gil_scoped_release others;
    const CaughtSignals caught;
    const StopRequest stop(marker);
    options.stop = stop.flag();
    summary = execute_with_pilots(scenario, std::move(options), {execute, task}).summary;
  }
  if (PyErr_CheckSignals() != 0) throw nb::python_error();
  nb::dict result = to_dict(summary);
  result["late_notes"] = summary.status == results::Status::kComplete ? notes_on_optimizer(scenario)
                                                                      : std::vector<std::string>();
  result["was_reused"] = summary.nothing_to_do;
  result["notes"] = notes;
  result["is_script"] = scenario.script.has_value();
  result["timing_only"] = scenario.run.timing_only;
  result["evaluates_local_models"] =
      scenario.run.evaluate_local_models != sim::LocalModels::kNever &&
      scenario.run.local_samples > 0;
  result["is_quadratic"] = std::holds_alternative<models::QuadraticConfig>(scenario.workload);
  result["output_path"] = scenario.output.path.value_or("");
  return result;
} catch (const base::InputError& error) {
  throw for_python(error);
} catch (const CallbackError& error) {
  throw nb::python_error(error.error());
}

nb::dict estimate(const RunRequest& request, int threads, const std::string& device,
                  bool counts_workers) try {
  const Scenario scenario = scenario_of(request);
  run::Forecast needs;
  {
    const nb::gil_scoped_release others;
    std::atomic<bool> stop = false;
    needs = run::forecast(scenario, counts_workers ? threads_of(scenario, threads) : threads,
                          device, stop,
                          [&](const Scenario& one) { return task_of(one, request.given, device); });
  }
  nb::dict result;
  result["seconds"] = needs.seconds;
  result["steps"] = needs.steps;
  result["memory"] = needs.memory;
  result["budget"] = needs.budget;
  result["disk"] = needs.disk;
  result["notes"] = needs.notes;
  return result;
} catch (const base::InputError& error) {
  throw for_python(error);
} catch (const CallbackError& error) {
  throw nb::python_error(error.error());
}

// `given` has the arguments that python/consim/runs.py passes.
RunRequest request_of(const nb::kwargs& given) {
  Given parts{given["task"], given["rule"], given["make_task"], given["labels"]};
  return {text_of(given["scenario"]), nb::cast<std::string>(given["file"]),
          settings_of(nb::cast<nb::dict>(given["set"])), std::move(parts)};
}

run::RunOptions options_of(const nb::kwargs& given) {
  run::RunOptions options;
  const auto read = [&]<class T>(const char* name, T& value) {
    if (given.contains(name)) value = nb::cast<T>(given[name]);
  };
  read("threads", options.threads);
  read("device", options.device);
  read("resume", options.resume);
  read("overwrite", options.overwrite);
  read("until", options.until);
  read("keep_phases", options.keep_phases);
  options.output = nb::cast<std::string>(given["output"]);
  for (nb::handle path : given["begin_from"])
    options.begin_from.emplace_back(nb::cast<std::string>(path));
  return options;
}

void bind_runs(nb::module_& module) {
  module.def("run", [](const nb::kwargs& given) {
    return run_scenario(request_of(given), options_of(given),
                        Watcher(given["progress"], given["callbacks"]),
                        given.contains("marker") ? nb::cast<std::string>(given["marker"]) : "",
                        nb::cast<bool>(given["counts_workers"]));
  });
  module.def("estimate", [](const nb::kwargs& given) {
    const run::RunOptions options = options_of(given);
    return estimate(request_of(given), options.threads, options.device,
                    nb::cast<bool>(given["counts_workers"]));
  });
}

}  // namespace
}  // namespace consim::python

NB_MODULE(_engine, module) {
  using namespace consim;
  using namespace consim::python;

  nb::set_leak_warnings(false);  // Python may exit while an interrupted run holds objects
  module.attr("__version__") = run::program_version();
  const nb::exception<base::InputError> input_error(module, "InputError", PyExc_ValueError);
  input_error.attr("__module__") = "consim";
  bind_rules(module);
  bind_topology(module);
  bind_sweep(module);
  bind_study(module);
  bind_results(module);
  bind_data(module);
  bind_counted_work(module);
  bind_program(module);
  bind_kernels(module);
  bind_script(module);
  bind_runs(module);
  nb::class_<RunRequest>(module, "RunRequest");
  module.def("request_of", &request_of);
  bind_timing(module);
  module.def("usable_cores", &base::usable_cores);
  module.def("supports_locks", [](const std::string& file) { return base::supports_locks(file); });
  module.def("labels_in", &labels_in, "scenario"_a);
  module.def("seed_of", [](const nb::object& scenario, std::string file, const nb::dict& set) {
    return seed_of({text_of(scenario), std::move(file), settings_of(set), {}});
  });
  module.def("params_of", [](const nb::object& scenario, std::string file, const nb::dict& set) {
    return params_of({text_of(scenario), std::move(file), settings_of(set), {}});
  });
  module.def("clients_of", [](const nb::object& scenario, std::string file, const nb::dict& set) {
    return clients_of({text_of(scenario), std::move(file), settings_of(set), {}});
  });
  module.def("toml", &text_of, "scenario"_a);
  module.def(
      "named_text",
      [](const std::string& name) {
        auto [file, text] = scenarios::named_text(name, std::filesystem::current_path());
        return std::pair(std::move(text), file.string());
      },
      "name"_a);
}
