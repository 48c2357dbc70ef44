// Plans the runs of a sweep, which python/consim/sweeps.py then executes.
#include <fmt/format.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "analysis/quantity.h"
#include "python/engine/bindings.h"
#include "python/engine/given.h"
#include "python/engine/values.h"
#include "run/answers/answer_files.h"
#include "run/batch/gpu_assignment.h"
#include "run/batch/schedule.h"
#include "run/batch/sweep_notes.h"
#include "run/batch/tuned_batch.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/sweep.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using scenarios::Scenario;
using scenarios::SweepPoint;

// The sweep may replace the whole workload of its base.
void require_model_workload(const SweepPoint& point) {
  if (std::holds_alternative<scenarios::NetworkWorkload>(point.scenario.workload)) return;
  throw base::InputError(locate({.key = "workload",
                                 .what = "is a quadratic objective, but model= is given",
                                 .allowed = "remove model=, or the workload's dataset"},
                                point));
}

// Returns whether the run trains a model from that model's own initial parameters.
bool uses_initialization(const Scenario& scenario) {
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  return workload != nullptr && !workload->start_from && !scenario.run.timing_only;
}

// The number of each arm's custom code, and whether that has a rule. "" stands for all other arms.
using Codes = std::map<std::string, std::pair<std::size_t, bool>>;

const Codes::mapped_type& code_of(const Codes& codes, const std::string& arm) {
  return codes.at(codes.contains(arm) ? arm : "");
}

std::set<std::string> varied_keys(const std::vector<SweepPoint*>& points) {
  std::set<std::string> keys;
  for (const SweepPoint* point : points | std::views::drop(1))
    for (const auto& difference : differences(points.front()->scenario, point->scenario))
      keys.insert(difference.key);
  return keys;
}

// Returns how a run has ended, from the status that its task has returned or the cause of its
// error. A worker's word that a run has reached its goal counts, since a shared file system may
// lag.
run::RunEnding ending_of_task(const std::string& name, const std::string& error) {
  using enum run::RunStatus;
  if (!error.empty()) return {.reason = error};
  for (const run::RunStatus status : {kComplete, kPaused})
    if (name == to_string(status)) return {status};
  for (const run::RunStatus status : {kDiverged, kFailed, kInterrupted})
    if (name == to_string(status)) return {.status = status, .has_closed_file = true};
  return {.reason = name};
}

std::string name_of_run(const run::Batch& batch, const run::PlannedRun& one) {
  return one.is_pilot() ? one.output.stem().string() : batch.point_of(one).name;
}

/// A sweep in stages: the trial runs, if it tunes hyperparameters, and then its points.
class Sweep {
 public:
  /// `parts_of` returns the task, the rule and the labels for an arm, a dict of params and a
  /// number of clients. Its method `decide` then returns the final labels of each output, and the
  /// params to omit (python/consim/sweep_parts.py). It is None if the sweep has no custom code.
  Sweep(scenarios::SweepRequest sweep, nb::object parts_of, Codes codes, bool retry_failed,
        bool overwrite, bool keep_outdated)
      : parts_of_(std::move(parts_of)), codes_(std::move(codes)) {
    std::vector<std::string> texts;
    std::vector<SweepPoint> points = run::load_points(sweep, &texts);
    notes_.assign(texts.begin(), texts.end());
    run::require_known_version(sweep.directory, run::Claims::kOfThisProcess);
    run::BatchRequest request{.sweep = std::move(sweep)};
    request.existing = {
        .retry_failed = retry_failed, .replace_others = overwrite, .keep_outdated = keep_outdated};
    request.plan = [this](auto some, const auto& how) { return plan(std::move(some), how); };
    // check_points() would load data and build learners. Each run validates itself.
    request.check = run::notes_on_graphs;
    request.note = [this](const base::Note& note) { notes_.push_back(note); };
    plan_ = plan_tuned(std::move(points), std::move(request));
  }
  Sweep(const Sweep&) = delete;
  Sweep& operator=(const Sweep&) = delete;

  bool is_tuning() const { return plan_.is_tuning(); }
  bool tunes_on_local_tests() const {
    return !plan_.trials.points.empty() &&
           measure_of(analysis::parse_quantity(plan_.trials.value)).samples ==
               results::Samples::kLocalTest;
  }
  const std::vector<base::Note>& notes() const { return notes_; }
  std::vector<std::string> final_notes() const { return run::final_notes(plan_); }

  /// Prepares the folder and the schedule of the current stage.
  void begin_stage() {
    const std::filesystem::path& path = plan_.request.sweep.directory;
    std::vector<run::PlannedRun>& runs = plan_.stage().runs;
    if (std::ranges::any_of(runs, &run::PlannedRun::will_run)) {
      folder_.emplace(path, run::Claims::kOfThisProcess);
      folder_->mark();
      if (!folder_->has_locks()) notes_.push_back(run::note_on_missing_locks(path.string()));
      if (is_tuning()) trials_folder_.emplace(plan_.trials.directory);
    }
    // The folder may also have the tuned values of other arms.
    if (!plan_.tuned.empty()) write_tuning(plan_.tuned, path, !plan_.trials.points[0].arm.empty());
    schedule_.emplace(runs, folder_ ? &*folder_ : nullptr,
                      run::ScheduleOptions{.retry_failed = plan_.request.existing.retry_failed,
                                           .awaits_others = true,
                                           .reads_scenario_files = false});
  }
  /// Returns the runs to execute now by number, each with the results that it may branch from.
  nb::dict claim_ready(std::size_t slots) {
    nb::dict claimed;
    for (const std::size_t i : schedule_.value().claim_ready(slots).claimed) {
      nb::list trunks;
      if (const auto trunk = schedule_->trunk_of(i); !trunk.empty()) trunks.append(trunk.string());
      claimed[nb::int_(i)] =
          nb::make_tuple(task_of_run(plan_.stage(), plan_.stage().runs[i]), trunks);
    }
    return claimed;
  }
  void end(std::size_t i, const std::string& status, const std::string& error) {
    schedule_.value().end(i, ending_of_task(status, error));
  }
  bool is_over() const { return schedule_.value().is_over(); }
  std::size_t elsewhere() const { return schedule_.value().elsewhere(); }
  /// Returns the number of runs that have yet to end.
  std::size_t left() {
    std::size_t count = 0;
    for (std::size_t i = 0; i < plan_.stage().runs.size(); ++i)
      if (!schedule_.value().has_ended(i)) ++count;
    return count;
  }
  /// Ends a stage that is over. Returns the notes of the results that it hasn't produced itself,
  /// each with the name of its run.
  std::vector<std::pair<base::Note, std::string>> finish() {
    schedule_.value().finish();
    std::vector<std::pair<base::Note, std::string>> all;
    const run::Batch& batch = plan_.stage();
    for (const std::size_t i : schedule_->not_executed())
      for (base::Note& note : stored_notes(batch.runs[i]))
        all.emplace_back(std::move(note), name_of_run(batch, batch.runs[i]));
    return all;
  }
  /// Releases the claims and the folder. A traceback may keep this object alive much longer.
  void close_stage() {
    schedule_.reset();
    trials_folder_.reset();
    folder_.reset();
  }
  void leave_in_fork() {
    if (folder_) folder_->leave_in_fork();
  }
  /// Moves on after a stage of trials. Returns false if one of them has failed.
  bool advance() { return run::advance(plan_); }

  nb::list runs() { return runs_of(plan_.stage()); }
  nb::list trials() const { return runs_of(plan_.tried); }
  nb::list tuned() const {
    nb::list all;
    for (const run::Tuned& one : plan_.tuned) {
      nb::dict entry, values;
      for (const description::Change& change : one.tried[one.best].values)
        values[change.key.c_str()] = to_python(change.value);
      entry["name"] = one.name;
      entry["values"] = values;
      all.append(entry);
    }
    return all;
  }

 private:
  run::Batch plan(std::vector<SweepPoint> points, const run::Existing& existing) {
    std::map<std::size_t, std::vector<SweepPoint*>> by_code;
    for (SweepPoint& point : points) {
      point.code = code_of(codes_, point.arm).first;
      by_code[point.code].push_back(&point);
    }
    if (!parts_of_.is_none()) {
      for (const auto& [code, some] : by_code) put_given(some);
      apply_decisions(points);
    }
    return run::plan_batch(std::move(points), existing);
  }

  void apply_decisions(std::vector<SweepPoint>& points) const {
    const nb::object decisions = parts_of_.attr("decide")();
    for (SweepPoint& point : points) {
      const nb::object decision = decisions[nb::cast(point.scenario.output.path.value_or(""))];
      relabel(nb::cast<Labels>(decision[0]), point.scenario);
      for (const auto& name : nb::cast<std::vector<std::string>>(decision[1]))
        point.scenario.params.erase(name);
    }
  }

  // The points have the same custom code.
  void put_given(const std::vector<SweepPoint*>& points) {
    std::set<std::string> lost = varied_keys(points);
    for (SweepPoint* const one : points) {
      SweepPoint& point = *one;
      const nb::object parts =
          parts_of_(point.arm, params_in(point.scenario), clients(point.scenario));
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

  // Returns the first argument of sweep_execution._make.
  static nb::dict task_of_run(const run::Batch& batch, const run::PlannedRun& one) {
    nb::dict entry;
    entry["arm"] = batch.point_of(one).arm;
    entry["scenario"] = scenarios::to_toml(one.scenario);
    entry["output"] = one.output.string();
    entry["starts_over"] = one.action == run::Action::kAgain;
    entry["until"] = one.until;
    entry["can_use_gpu"] = run::can_use_gpu(one.scenario);
    const auto* workload = std::get_if<scenarios::NetworkWorkload>(&one.scenario.workload);
    entry["has_threaded_kernels"] = workload != nullptr && workload->threads_per_gradient != 1;
    entry["timing_only"] = one.scenario.run.timing_only;
    entry["is_script"] = one.scenario.script.has_value();
    entry["keep_phases"] = one.keep_phases;
    return entry;
  }

  static nb::list runs_of(const run::Batch& batch) {
    nb::list all;
    for (const run::PlannedRun& one : batch.runs) {
      nb::dict entry = task_of_run(batch, one);
      entry["name"] = name_of_run(batch, one);
      entry["clients"] = clients(one.scenario);
      entry["seed"] = one.scenario.seed;
      entry["uses_initialization"] = uses_initialization(one.scenario);
      entry["status"] = std::string(to_string(one.state.status));
      entry["reason"] = one.state.reason;
      entry["is_pilot"] = one.is_pilot();
      entry["will_run"] = one.will_run();
      entry["has_reached_goal"] = has_reached_goal(one);
      all.append(entry);
    }
    return all;
  }

  nb::object parts_of_;
  Codes codes_;
  std::vector<base::Note> notes_;
  run::TunedBatch plan_;
  std::optional<run::SharedFolder> folder_;
  std::optional<run::CreatedFolder> trials_folder_;
  std::optional<run::Schedule> schedule_;
};

description::Table table_in(const nb::dict& keys) {
  return std::get<description::Table>(value_of(keys).data);
}

// Returns the sweep that Python's arguments describe. Messages name each part after its argument.
description::Document sweep_of_arguments(const nb::dict& arguments) {
  description::Document sweep = run::derived_document(table_in(arguments), "");
  const auto name = [&](description::Value& part, const std::string& source) {
    set_places(part, {static_cast<int>(sweep.sources.size()), 0, 0});
    sweep.sources.push_back(source);
  };
  for (description::Entry& entry : sweep.root.get<description::Table>()->entries)
    if (entry.key == "axes") {
      name(entry.value, "axes");
    } else if (entry.key == "tune") {
      name(entry.value.get<description::Table>()->find("axes")->value, "tune");
    } else if (entry.key == "arms") {
      for (description::Value& arm : *entry.value.get<description::Array>())
        name(arm, "arms: " + *find_value(arm, "name")->get<std::string>());
    }
  return sweep;
}

void make_request(scenarios::SweepRequest* place, const std::string& file,
                  const std::optional<nb::dict>& arguments, const std::optional<nb::dict>& base) {
  scenarios::SweepRequest sweep{.file = file, .directory = {}, .arms_last = arguments.has_value()};
  if (arguments) sweep.document = sweep_of_arguments(*arguments);
  if (base) sweep.base = run::derived_document(table_in(*base), "");
  new (place) scenarios::SweepRequest(std::move(sweep));
}

// Adds the caller's folder and overrides, and the keys that a custom model or rule needs.
scenarios::SweepRequest completed(scenarios::SweepRequest sweep, const std::string& folder,
                                  const nb::dict& set, const nb::dict& params, bool has_model,
                                  const Codes& codes) {
  sweep.directory = folder;
  sweep.overrides = settings_of(set);
  sweep.complete_base = [has_model, own = settings_of(params)](const description::Value& base) {
    auto changes = has_model ? missing_workload(base) : std::vector<std::string>();
    changes.insert(changes.end(), own.begin(), own.end());
    return changes;
  };
  sweep.complete_point = [codes](const std::string& arm, const description::Value& point) {
    return code_of(codes, arm).second ? missing_kind(point) : std::vector<std::string>();
  };
  return sweep;
}

}  // namespace

void bind_sweep(nb::module_& module) {
  nb::class_<run::SweepNotes>(module, "SweepNotes")
      .def(nb::init<>())
      .def("add", &run::SweepNotes::add, "note"_a, "run"_a)
      .def("take_variants", &run::SweepNotes::take_variants);
  nb::class_<scenarios::SweepRequest>(module, "SweepRequest")
      .def("__init__", make_request, "file"_a, "arguments"_a = nb::none(), "base"_a = nb::none())
      .def("completed", completed, "folder"_a, "set"_a, "params"_a, "has_model"_a, "codes"_a)
      .def_prop_ro("folder",
                   [](const scenarios::SweepRequest& its) { return its.directory.string(); });
  nb::class_<Sweep>(module, "Sweep")
      .def(nb::init<scenarios::SweepRequest, nb::object, Codes, bool, bool, bool>(), "sweep"_a,
           "parts_of"_a.none(), "codes"_a, "retry_failed"_a, "overwrite"_a, "keep_outdated"_a)
      .def_prop_ro("is_tuning", &Sweep::is_tuning)
      .def_prop_ro("tunes_on_local_tests", &Sweep::tunes_on_local_tests)
      .def("notes", &Sweep::notes)
      .def("begin_stage", &Sweep::begin_stage)
      .def("claim_ready", &Sweep::claim_ready, "slots"_a)
      .def("end", &Sweep::end, "number"_a, "status"_a, "error"_a)
      .def("is_over", &Sweep::is_over)
      .def("elsewhere", &Sweep::elsewhere)
      .def("left", &Sweep::left)
      .def("finish", &Sweep::finish)
      .def("close_stage", &Sweep::close_stage)
      .def("leave_in_fork", &Sweep::leave_in_fork)
      .def("final_notes", &Sweep::final_notes)
      .def("runs", &Sweep::runs)
      .def("advance", &Sweep::advance)
      .def("trials", &Sweep::trials)
      .def("tuned", &Sweep::tuned);
}

}  // namespace consim::python
