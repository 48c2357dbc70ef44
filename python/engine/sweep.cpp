#include "python/engine/sweep.h"

#include <fmt/format.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "python/engine/caught_signals.h"
#include "python/engine/given.h"
#include "python/engine/values.h"
#include "run/batch/tuned_batch.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/sweep.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using scenarios::Scenario;
using scenarios::SweepPoint;

void require_fit(const run::Batch& batch) {
  base::AllProblems problems;
  std::set<std::string> reported;  // each key is reported for the first result that differs
  for (const run::PlannedRun& one : batch.runs) {
    for (const base::Problem& problem : one.problems) problems.add(problem);
    for (const scenarios::Difference& other : one.state.differences)
      if (reported.insert(other.key).second)
        problems.add({.file = one.output.string(),
                      .key = other.key,
                      .what = "is " + other.first + " there, but " + other.second + " here",
                      .allowed = "overwrite=True reruns them; or choose another "
                                 "output_dir"});
  }
  problems.throw_if_any();
}

// The sweep may replace the whole workload of its base.
void require_model_workload(const SweepPoint& point) {
  if (std::holds_alternative<scenarios::NetworkWorkload>(point.scenario.workload)) return;
  throw base::InputError(locate({.key = "workload",
                                 .what = "is a quadratic objective, but model= is given",
                                 .allowed = "remove one of them"},
                                point));
}

// Returns whether the run trains a model from that model's own initial parameters.
bool uses_initialization(const Scenario& scenario) {
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  return workload != nullptr && !workload->start_from && !scenario.run.timing_only;
}

std::set<std::string> varied_keys(const std::vector<SweepPoint>& points) {
  std::set<std::string> keys;
  for (const SweepPoint& point : points)
    for (const auto& difference : differences(points.front().scenario, point.scenario))
      keys.insert(difference.key);
  return keys;
}

// Replaces check_points(), which would load data and build learners. Each run validates itself.
std::vector<std::string> notes_on_points(const run::Batch& batch) {
  std::vector<std::string> notes = {note_on_unused_graphs(batch), note_on_one_graph(batch)};
  std::erase(notes, "");
  return notes;
}

/// A sweep in stages: the trial runs, if it tunes hyperparameters, and then its points.
class Sweep {
 public:
  /// `parts_of` returns the task, the rule and the labels for a dict of params and a number of
  /// clients. It is None if the sweep has no custom code.
  Sweep(scenarios::SweepRequest sweep, nb::object parts_of, const run::Existing& existing) try
      : parts_of_(std::move(parts_of)) {
    std::vector<SweepPoint> points = scenarios::load_sweep(sweep, &notes_);
    run::BatchRequest request{.sweep = std::move(sweep)};
    request.existing = existing;
    request.plan = [this](auto some, const auto& how) { return plan(std::move(some), how); };
    request.check = notes_on_points;
    request.note = [this](const std::string& note) { notes_.push_back(note); };
    plan_ = plan_tuned(std::move(points), std::move(request));
  } catch (const base::InputError& error) {
    throw for_python(error);
  }
  Sweep(const Sweep&) = delete;
  Sweep& operator=(const Sweep&) = delete;

  bool is_tuning() const { return plan_.is_tuning(); }
  const std::vector<std::string>& notes() const { return notes_; }

  /// Prepares the folder for the current stage, and returns its runs.
  nb::list begin_stage() {
    if (!plan_.tuned.empty()) write_tuning(plan_.tuned, plan_.request.sweep.directory);
    remove_unfit_branches(stage().runs);
    return runs_of(stage());
  }
  /// Copies the result of an identical pilot run. Returns false if the run must be executed after
  /// all.
  bool copy(std::size_t i) {
    std::vector<run::PlannedRun>& runs = stage().runs;
    copy_equal_pilot(runs.at(i), runs);
    return !runs[i].will_run();
  }
  void tidy_up() { remove_branches(stage().runs); }
  /// Moves on after a stage of trials. Returns false if one of them has failed.
  bool advance() try {
    reload_trials(plan_);
    return run::advance(plan_);
  } catch (const base::InputError& error) {
    throw for_python(error);
  }

  nb::list trials() const { return runs_of(plan_.tried); }
  nb::list tuned() const {
    nb::list all;
    for (const run::Tuned& one : plan_.tuned) {
      nb::dict entry, values;
      for (const description::Change& change : one.tried[one.best].values)
        values[change.key.c_str()] = to_python(change.value);
      entry["name"] = one.name;
      entry["values"] = values;
      entry["at_border"] = one.at_border();
      all.append(entry);
    }
    return all;
  }

 private:
  run::Batch& stage() { return is_tuning() ? plan_.tried : plan_.batch; }

  run::Batch plan(std::vector<SweepPoint> points, const run::Existing& existing) {
    if (!parts_of_.is_none()) put_given(points);
    run::Batch batch = run::unchecked_batch(std::move(points), existing);
    require_fit(batch);
    return batch;
  }

  void put_given(std::vector<SweepPoint>& points) {
    std::set<std::string> lost = varied_keys(points);
    for (SweepPoint& point : points) {
      nb::dict params;
      for (const auto& [name, text] : point.scenario.params)
        params[name.c_str()] = to_python(description::parse_value(text, {}).value());
      const nb::object parts = parts_of_(params, clients(point.scenario));
      const Given given{parts[0], parts[1], nb::none(), parts[2]};
      if (!given.task.is_none()) require_model_workload(point);
      put(given, point.scenario);
    }
    for (const std::string& key : varied_keys(points)) lost.erase(key);
    for (const std::string& key : lost)
      notes_.push_back(fmt::format("{}: the sweep varies it without effect, since {} replaces it",
                                   key,
                                   key.starts_with("algorithm")   ? "rule="
                                   : key.starts_with("optimizer") ? "optimizer="
                                                                  : "model="));
  }

  static nb::list runs_of(const run::Batch& batch) {
    nb::list all;
    for (const run::PlannedRun& one : batch.runs) {
      nb::dict entry;
      entry["name"] = one.is_pilot() ? one.output.stem().string() : batch.point_of(one).name;
      entry["scenario"] = scenarios::to_toml_as_spelled(one.scenario);
      entry["seed"] = one.scenario.seed;
      entry["uses_initialization"] = uses_initialization(one.scenario);
      entry["output"] = one.output.string();
      entry["status"] = std::string(to_string(one.state.status));
      entry["is_pilot"] = one.is_pilot();
      entry["will_run"] = one.will_run();
      entry["starts_over"] = one.action == run::Action::kAgain;
      entry["until"] = one.until;
      entry["needs"] = one.needs;
      entry["copy_of"] = one.copy_of;
      entry["keep_phases"] = one.keep_phases;
      entry["begins_after"] = one.begins_at ? std::optional(one.begins_at->run) : std::nullopt;
      all.append(entry);
    }
    return all;
  }

  nb::object parts_of_;
  std::vector<std::string> notes_;
  run::TunedBatch plan_;
};

}  // namespace

void bind_sweep(nb::module_& module) {
  nb::class_<Sweep>(module, "Sweep")
      .def(
          "__init__",
          [](Sweep* place, const std::string& file, std::optional<std::string> text,
             std::optional<std::string> base_text, const std::string& folder, const nb::dict& set,
             const nb::dict& params, nb::object parts_of, bool has_model, bool retry_failed,
             bool overwrite) {
            scenarios::SweepRequest sweep{.file = file, .directory = folder};
            sweep.overrides = settings_of(set);
            sweep.complete_base = [has_model, own = settings_of(params)](const auto& base) {
              auto changes = has_model ? given_workload(base.text, base.file.string())
                                       : std::vector<std::string>();
              changes.insert(changes.end(), own.begin(), own.end());
              return changes;
            };
            sweep.text = std::move(text);
            sweep.base_text = std::move(base_text);
            new (place) Sweep(std::move(sweep), std::move(parts_of),
                              {.retry_failed = retry_failed, .replace_others = overwrite});
          },
          "file"_a, "text"_a.none(), "base_text"_a.none(), "folder"_a, "set"_a, "params"_a,
          "parts_of"_a.none(), "has_model"_a, "retry_failed"_a, "overwrite"_a)
      .def_prop_ro("is_tuning", &Sweep::is_tuning)
      .def("notes", &Sweep::notes)
      .def("begin_stage", &Sweep::begin_stage)
      .def("copy", &Sweep::copy, "number"_a)
      .def("tidy_up", &Sweep::tidy_up)
      .def("advance", &Sweep::advance)
      .def("trials", &Sweep::trials)
      .def("tuned", &Sweep::tuned);
  module.def("signal_is_pending", &CaughtSignals::is_pending);
}

}  // namespace consim::python
