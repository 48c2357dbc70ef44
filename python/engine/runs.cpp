// Binds runs and estimates. The Python side is python/consim/runs.py.
//
//   resolved = _engine.ResolvedRun(_engine.RunRequest(scenario, file, set))
//   summary = resolved.execute(_engine.RunOptions(output="ring.h5"), _engine.Notes(print))
//
// Any other binding that needs a scenario with the caller's model takes a `const RunRequest&`
// (given.h), which runs.prepared() makes.
#include <nanobind/stl/filesystem.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/shared_ptr.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "python/engine/bindings.h"
#include "python/engine/callback.h"
#include "python/engine/caught_signals.h"
#include "python/engine/given.h"
#include "python/engine/python_rule.h"
#include "python/engine/stop_request.h"
#include "python/engine/values.h"
#include "python/engine/watcher.h"
#include "run/execute.h"
#include "run/forecast.h"
#include "run/inputs/input_files.h"
#include "run/inputs/scenario_source.h"
#include "run/inputs/stored_run.h"
#include "run/notes/note_sink.h"
#include "run/script.h"
#include "run/with_pilots.h"
#include "sim/results/schema.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using scenarios::Scenario;

/// A request's scenario, with the caller's objects in it.
struct ResolvedRun {
  Scenario scenario;
  Given given;
};

// Returns how a run has ended, as entries of Result.summary.
nb::dict summary_dict(const run::RunSummary& summary) {
  nb::dict entries;
  entries["status"] = std::string(to_string(summary.status));
  entries["reason"] = summary.reason;
  entries["nodes"] = summary.nodes;
  entries["steps"] = summary.steps_done;
  entries["simulated_seconds"] = summary.simulated_seconds;
  entries["host_seconds"] = summary.host_seconds;
  entries["samples_per_second"] = summary.samples_per_second;
  entries["trajectory_hash"] = summary.trajectory_hash;
  entries["was_reused"] = summary.nothing_to_do;
  entries["output"] = summary.output;
  return entries;
}

// A run of a sweep has a `marker` (stop_request.h), and the sweep has run its pilots.
nb::dict execute_resolved(const ResolvedRun& resolved, run::RunOptions options, Watcher watcher,
                          const std::optional<std::string>& marker) try {
  const auto task = [&](const Scenario& one) {
    return task_of(one, resolved.given, options.device);
  };
  const auto execute = [&](const Scenario& one, const run::RunOptions& its) {
    if (one.script) return execute_script(one, its);
    run::Run run(one, its, task(one));
    watcher.expect(run.parts(), its.output != options.output);
    const RunInProgress in_progress;
    return run.execute(&watcher);
  };
  const Scenario& scenario = resolved.scenario;
  const run::Executor executor{execute, [&] { return task(scenario); }};
  run::RunSummary summary;
  {
    const nb::gil_scoped_release others;
    const CaughtSignals caught;
    const StopRequest stop(marker.value_or(""));
    options.stop = stop.flag();
    summary = marker ? execute(scenario, options)
                     : execute_with_pilots(scenario, options, executor).summary;
  }
  if (PyErr_CheckSignals() != 0) throw nb::python_error();
  if (summary.status == results::Status::kComplete) options.notes->add_all(notes_on_rule(scenario));
  return summary_dict(summary);
} catch (...) {
  // A pending KeyboardInterrupt would otherwise interrupt the caller's cleanup.
  if (PyErr_CheckSignals() != 0) throw nb::python_error();
  throw;
}

run::Forecast estimate_resolved(const ResolvedRun& resolved, const run::RunOptions& options) {
  const nb::gil_scoped_release others;
  std::atomic<bool> stop = false;
  return run::forecast(
      as_single_run(resolved.scenario), options.threads, options.device, stop,
      [&](const Scenario& one) { return task_of(one, resolved.given, options.device); });
}

void bind_note_sink(nb::module_& module) {
  using base::Note, base::NoteKind;
  nb::enum_<NoteKind>(module, "NoteKind")
      .value("CAVEAT", NoteKind::kCaveat)
      .value("TIMES", NoteKind::kTimes)
      .value("UNTRAINED", NoteKind::kUntrained)
      .value("UNUSED_BY_METHOD", NoteKind::kUnusedByMethod)
      .value("OTHER_RESULTS", NoteKind::kOtherResults)
      .value("FAILED_RUNS", NoteKind::kFailedRuns);
  nb::class_<Note>(module, "Note", "A note with its kind: base/note.h.")
      .def(nb::init<std::string, NoteKind, std::string>(), "text"_a, "kind"_a = NoteKind::kCaveat,
           "key"_a = "")
      .def_ro("text", &Note::text)
      .def("__reduce__", [](const Note& note) {
        return nb::make_tuple(nb::type<Note>(), nb::make_tuple(note.text, note.kind, note.key));
      });
  nb::implicitly_convertible<nb::str, Note>();
  using run::NoteSink;
  const auto make = [](NoteSink* place, nb::object report) {
    new (place)
        NoteSink([held = std::make_shared<HeldObject>(std::move(report))](const std::string& note) {
          const nb::gil_scoped_acquire lock;
          call(**held, note);
        });
  };
  nb::class_<NoteSink>(module, "Notes", "The sink of a run's notes: run/notes/note_sink.h.")
      .def("__init__", make, "report"_a,
           nb::sig("def __init__(self, report: collections.abc.Callable[[str], object]) -> None"))
      .def("add", &NoteSink::add, "note"_a, nb::sig("def add(self, note: str | Note) -> None"))
      .def("mention", &NoteSink::mention, "remark"_a,
           nb::sig("def mention(self, remark: str | Note) -> None"))
      .def("add_all", &NoteSink::add_all<std::vector<base::Note>>, "notes"_a,
           nb::sig("def add_all(self, notes: collections.abc.Sequence[str | Note]) -> None"))
      .def("use_result", &NoteSink::use_result, "result"_a)
      .def_prop_ro("reported", &NoteSink::reported);
}

void bind_request(nb::module_& module) {
  const auto make = [](RunRequest* place, nb::handle scenario, const std::string& file,
                       const nb::dict& set, nb::object task, nb::object runner, nb::object rule,
                       nb::object make_task, nb::object labels) {
    RunRequest request = request_of(scenario, file, set);
    request.given = {task, rule, make_task, labels, runner};
    new (place) RunRequest(std::move(request));
  };
  nb::class_<RunRequest>(module, "RunRequest", "A scenario, with a custom model and rule.")
      .def("__init__", make, "scenario"_a, "file"_a, "set"_a, nb::kw_only(), "task"_a = nb::none(),
           "runner"_a = nb::none(), "rule"_a = nb::none(), "make_task"_a = nb::none(),
           "labels"_a = nb::none(),
           nb::sig("def __init__(self, scenario: str | dict, file: str, set: dict, *, "
                   "task: consim._task.protocols.Task | None = None, "
                   "runner: consim._task.protocols.Runner | None = None, "
                   "rule: consim._task.protocols.RuleInstances | None = None, "
                   "make_task: consim._task.protocols.MakeTask | None = None, "
                   "labels: consim._task.protocols.Labeler | None = None) -> None"));
}

void bind_run_options(nb::module_& module) {
  using run::RunOptions;
  using Path = std::filesystem::path;
  const auto make = [](RunOptions* place, const Path& output, bool resume, bool overwrite,
                       double until, const std::vector<std::size_t>& keep_phases,
                       const std::vector<Path>& begin_from) {
    new (place) RunOptions{.output = output,
                           .resume = resume,
                           .overwrite = overwrite,
                           .until = until,
                           .keep_phases = keep_phases,
                           .begin_from = begin_from};
  };
  nb::class_<RunOptions>(module, "RunOptions", "How a run is executed: run/options.h.")
      .def("__init__", make, "output"_a, nb::kw_only(), "resume"_a = false, "overwrite"_a = false,
           "until"_a = 1.0, "keep_phases"_a = nb::tuple(), "begin_from"_a = nb::tuple())
      .def_ro("output", &RunOptions::output)
      .def_rw("threads", &RunOptions::threads)
      .def_rw("device", &RunOptions::device)
      .def_rw("resume", &RunOptions::resume)
      .def_rw("overwrite", &RunOptions::overwrite)
      .def_rw("begin_from", &RunOptions::begin_from);
}

void bind_forecast(nb::module_& module) {
  using run::Forecast;
  nb::class_<Forecast>(module, "Forecast", "What a run needs: run/forecast.h.")
      .def_ro("seconds", &Forecast::seconds)
      .def_ro("steps", &Forecast::steps)
      .def_ro("memory", &Forecast::memory)
      .def_ro("budget", &Forecast::budget)
      .def_ro("disk", &Forecast::disk)
      .def_ro("notes", &Forecast::notes);
}

void bind_scenario_facts(nb::class_<ResolvedRun>& type) {
  using Its = const ResolvedRun&;
  type.def_prop_ro("is_script", [](Its its) { return its.scenario.script.has_value(); })
      .def_prop_ro("timing_only", [](Its its) { return its.scenario.run.timing_only; })
      .def_prop_ro("is_quadratic",
                   [](Its its) {
                     return std::holds_alternative<models::QuadraticConfig>(its.scenario.workload);
                   })
      .def_prop_ro("evaluates_local_models",
                   [](Its its) {
                     return its.scenario.run.evaluate_local_models != sim::LocalModels::kNever &&
                            its.scenario.run.local_samples > 0;
                   })
      .def_prop_ro("output_path", [](Its its) { return its.scenario.output.path.value_or(""); })
      .def_prop_ro("threads_per_gradient", [](Its its) {
        const auto* workload = std::get_if<scenarios::NetworkWorkload>(&its.scenario.workload);
        return workload != nullptr ? workload->threads_per_gradient : 1;
      });
}

void bind_resolved_run(nb::module_& module) {
  const auto make = [](ResolvedRun* place, const RunRequest& request) {
    new (place) ResolvedRun{scenario_of(request), request.given};
  };
  const auto execute = [](const ResolvedRun& resolved, run::RunOptions options,
                          std::shared_ptr<run::NoteSink> notes, nb::object progress,
                          nb::object callbacks, const std::optional<std::string>& marker) {
    options.notes = std::move(notes);
    return execute_resolved(resolved, std::move(options),
                            Watcher(std::move(progress), std::move(callbacks)), marker);
  };
  nb::class_<ResolvedRun> type(module, "ResolvedRun", "The validated scenario of a request.");
  type.def("__init__", make, "request"_a)
      .def("execute", execute, "options"_a, "notes"_a, nb::kw_only(), "progress"_a = nb::none(),
           "callbacks"_a = nb::none(), "marker"_a = nb::none(),
           nb::sig("def execute(self, options: RunOptions, notes: Notes, *, "
                   "progress: collections.abc.Callable[[int, int], None] | None = None, "
                   "callbacks: consim._task.protocols.Callbacks | None = None, "
                   "marker: str | None = None) -> dict[str, typing.Any]"))
      .def("estimate", &estimate_resolved, "options"_a);
  bind_scenario_facts(type);
}

// Returns the keys whose files no longer have the contents that a result's run has read.
std::vector<std::string> keys_of_changed_inputs(const std::string& result) {
  const results::ResultFile file = results::read_description(result);
  std::vector<std::string> keys;
  for (const auto& one :
       run::changed_inputs(file.summary.attributes.input_files, run::StoredRun(file).scenario()))
    keys.push_back(one.key);
  return keys;
}

// A sweep reads this for all results in its folder, which takes much longer with h5py.
auto description_of(const std::string& result) {
  const results::ResultFile file = results::read_description(result);
  const results::ResultSummary& run = file.summary;
  return std::tuple(file.scenario, std::string(to_string(run.status)), run.reason,
                    run.totals.steps_done, run.totals.host_seconds,
                    run.attributes.numerics_version);
}

// Reads single keys, which Python needs before it can make the model.
void bind_scenario_keys(nb::module_& module) {
  const auto bind = [&](const char* name, auto read) {
    module.def(
        name,
        [read](nb::handle scenario, const std::string& file, const nb::dict& set) {
          return read(request_of(scenario, file, set));
        },
        "scenario"_a, "file"_a, "set"_a);
  };
  bind("seed_of", seed_of);
  bind("params_of", params_of);
  module.def(
      "clients_of",
      [](nb::handle scenario, const std::string& file, const nb::dict& set, bool has_rule) {
        return clients_of(request_of(scenario, file, set), has_rule);
      },
      "scenario"_a, "file"_a, "set"_a, "has_rule"_a = false);
  module.def("labels_in", &labels_in, "scenario"_a);
  module.def(
      "lost_inputs",
      [](const std::string& result) { return run::lost_inputs(results::read_description(result)); },
      "result"_a);
  module.def(
      "description_of", &description_of, "result"_a,
      "Returns a result's scenario, status, reason, steps, host seconds and numerics version.");
  module.def("changed_inputs", &keys_of_changed_inputs, "result"_a);
  module.def("toml", &text_of, "scenario"_a);
  module.def("is_result_file", &run::is_result_file, "file"_a);
  module.def(
      "named_text",
      [](const std::string& name) {
        auto [file, text] = run::read_any(name, mention);
        return std::pair(std::move(text), file.string());
      },
      "name"_a);
}

}  // namespace

void bind_runs(nb::module_& module) {
  bind_note_sink(module);
  bind_request(module);
  bind_run_options(module);
  bind_forecast(module);
  bind_resolved_run(module);
  bind_scenario_keys(module);
  bind_signals(module);
}

}  // namespace consim::python
