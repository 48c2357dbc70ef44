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
#include "python/engine/sweep.h"
#include "python/engine/topology.h"
#include "python/engine/values.h"
#include "python/engine/watcher.h"
#include "run/execute.h"
#include "run/forecast.h"
#include "run/numerics.h"
#include "run/script.h"
#include "run/with_pilots.h"
#include "scenarios/examples.h"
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

// Takes the arguments of `run`, and ignores those that concern its output.
void bind_estimate(nb::module_& module) {
  module.def("estimate", [](const nb::kwargs& given) {
    const RunRequest request{text_of(given["scenario"]),
                             nb::cast<std::string>(given["file"]),
                             settings_of(nb::cast<nb::dict>(given["set"])),
                             {given["task"], given["rule"], given["make_task"], given["labels"]}};
    return estimate(request, nb::cast<int>(given["threads"]),
                    nb::cast<std::string>(given["device"]),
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
  bind_results(module);
  bind_data(module);
  bind_counted_work(module);
  bind_program(module);
  bind_kernels(module);
  bind_script(module);
  bind_estimate(module);
  module.def("usable_cores", &base::usable_cores);
  module.def("supports_locks", [](const std::string& file) { return base::supports_locks(file); });
  module.def("labels_in", &labels_in, "scenario"_a);
  module.def("seed_of", [](const nb::object& scenario, std::string file, const nb::dict& set) {
    return seed_of({text_of(scenario), std::move(file), settings_of(set), {}});
  });
  module.def("toml", &text_of, "scenario"_a);
  module.def(
      "named_text",
      [](const std::string& name) {
        auto [file, text] = scenarios::named_text(name, std::filesystem::current_path());
        return std::pair(std::move(text), file.string());
      },
      "name"_a);
  module.def(
      "run",
      [](const nb::object& given, std::string file, const nb::dict& set, const std::string& output,
         nb::object task, nb::object rule, nb::object make_task, nb::object labels, int threads,
         const std::string& device, bool resume, bool overwrite, nb::object progress,
         nb::object callbacks, std::vector<std::size_t> keep_phases,
         std::vector<std::string> begin_from, double until, const std::string& marker,
         bool counts_workers) {
        return run_scenario(
            {text_of(given),
             std::move(file),
             settings_of(set),
             {std::move(task), std::move(rule), std::move(make_task), std::move(labels)}},
            {.output = output,
             .threads = threads,
             .device = device,
             .resume = resume,
             .overwrite = overwrite,
             .until = until,
             .keep_phases = std::move(keep_phases),
             .begin_from = {begin_from.begin(), begin_from.end()}},
            Watcher(std::move(progress), std::move(callbacks)), marker, counts_workers);
      },
      "scenario"_a, "file"_a, "set"_a, "output"_a, "task"_a.none(), "rule"_a.none(), "make_task"_a,
      "labels"_a, "threads"_a, "device"_a, "resume"_a, "overwrite"_a, "progress"_a.none(),
      "callbacks"_a.none(), "keep_phases"_a, "begin_from"_a, "until"_a = 1.0, "marker"_a = "",
      "counts_workers"_a = false);
}
