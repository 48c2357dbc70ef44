// Connects run/script.h to the launcher in python/consim/launcher.
#include <nanobind/stl/array.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/variant.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <array>

#include "python/engine/bindings.h"
#include "python/engine/counted_work.h"
#include "run/script.h"
#include "sim/results/schema.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using run::ScriptRun;
using sim::Replay;
using Request = Replay::Request;

// Python's names for the values of enums, in their order.
constexpr std::array kOperations = {"all_reduce", "all_gather", "reduce_scatter",
                                    "broadcast",  "reduce",     "scatter",
                                    "gather",     "all_to_all", "barrier"};
constexpr std::array kAnswers = {"clock", "poll", "source", "mark"};

template <class Enum>
Enum named(const auto& names, const std::string& name) {
  const auto found = std::ranges::find(names, name);
  CONSIM_ASSERT(found != names.end(), name);
  return static_cast<Enum>(found - names.begin());
}

template <class Row>
Row row_of(const nb::dict& values) {
  Row row;
  row.epoch = results::kNone;
  for (const auto& column : results::kColumns<Row>)
    if (const std::string name(column.name); values.contains(name.c_str()))
      std::visit([&]<class T>(T Row::* member) { row.*member = nb::cast<T>(values[name.c_str()]); },
                 column.member);
  return row;
}

nb::dict settings(const ScriptRun& run) {
  const scenarios::Scenario& scenario = run.scenario();
  const scenarios::ScriptConfig& script = scenario.script.value();
  nb::dict all;
  all["path"] = script.path;
  all["module"] = script.module;
  all["arguments"] = script.arguments;
  all["options"] = script.options;
  all["ranks"] = nodes(scenario.topology);
  all["ranks_per_server"] = run::ranks_per_server(scenario);
  all["identical_ranks"] = script.identical_ranks;
  all["timing_only"] = scenario.run.timing_only;
  all["message_size"] = scenario.cluster.message_size.value_or(base::Bytes{}).count;
  all["seed"] = scenario.seed;
  all["counts_operators"] = !scenario.cluster.step_time;
  all["record_every"] = scenario.run.record_every_steps;
  all["device"] = run.host_device();
  all["log"] = run.log();
  return all;
}

nb::tuple advance(ScriptRun& run) {
  const Replay::State state = run.replay().advance();
  nb::list answers;
  for (const auto& [to, node, time, value, request] : run.replay().take_answers())
    answers.append(nb::make_tuple(kAnswers.at(static_cast<std::size_t>(to)), node,
                                  (time - base::kStart).count(), value, request));
  return nb::make_tuple(state, answers);
}

template <class Call, class... Fields>
void submit(ScriptRun& run, int rank, Fields... fields) {
  run.replay().submit(rank, Call{std::move(fields)...});
}

void bind_calls(nb::class_<ScriptRun>& type) {
  type.def("compute", &ScriptRun::compute, "rank"_a, "step"_a, "amount"_a)
      .def(
          "sleep",
          [](ScriptRun& run, int rank, double seconds) {
            run::require_short(seconds, "", "a call of time.sleep");
            submit<Replay::Sleep>(run, rank, base::round_seconds(seconds));
          },
          "rank"_a, "seconds"_a)
      .def(
          "send",
          [](ScriptRun& run, int rank, Request request, int to, int channel,
             const nb::tuple& sent) {
            const auto [size, nccl_ranks, is_gloo] =
                nb::cast<std::tuple<std::int64_t, int, bool>>(sent);
            submit<Replay::PostSend>(run, rank, request, to, channel, base::Bytes{size},
                                     sim::SendLibrary{nccl_ranks, is_gloo});
          },
          "rank"_a, "request"_a, "to"_a, "channel"_a, "sent"_a)
      .def("receive", &submit<Replay::PostReceive, Request, int, int>, "rank"_a, "request"_a,
           "source"_a, "channel"_a)
      .def(
          "collective",
          [](ScriptRun& run, int rank, Request request, int group, const nb::tuple& call) {
            using Bytes = std::vector<std::int64_t>;
            const auto [name, root, bytes, is_nccl, lead, after, is_gloo] = nb::cast<
                std::tuple<std::string, int, Bytes, bool, double, std::vector<Request>, bool>>(
                call);
            submit<Replay::PostCollective>(
                run, rank, request, group, named<sim::GroupOperation>(kOperations, name), root,
                bytes, is_nccl, base::round_seconds(lead), after, is_gloo);
          },
          "rank"_a, "request"_a, "group"_a, "call"_a)
      .def("wait", &submit<Replay::Wait, Request>, "rank"_a, "request"_a)
      .def("poll", &submit<Replay::Poll, Request>, "rank"_a, "request"_a)
      .def("clock", &submit<Replay::ReadClock>, "rank"_a)
      .def("mark", &submit<Replay::Mark, std::uint32_t>, "rank"_a, "step"_a)
      .def("exit", &submit<Replay::Exit>, "rank"_a);
}

void bind_output(nb::class_<ScriptRun>& type) {
  type.def("open", &ScriptRun::open, "torch_version"_a)
      .def(
          "append_step",
          [](ScriptRun& run, const nb::dict& row) { run.append(row_of<results::StepRow>(row)); },
          "row"_a)
      .def(
          "append_evaluation",
          [](ScriptRun& run, const nb::dict& values, const ScriptRun::Logged& logged) {
            const auto row = row_of<results::EvaluationRow>(values);
            run.append(row.step, logged);
            run.append(row);
          },
          "row"_a, "logged"_a)
      .def("note", &ScriptRun::note, "text"_a)
      .def("add_imports", &ScriptRun::add_imports, "paths"_a)
      .def(
          "set_peak_memory",
          [](ScriptRun& run, int rank, std::int64_t peak) { run.set_peak_memory(rank, {peak}); },
          "rank"_a, "peak"_a)
      .def(
          "set_message_size",
          [](ScriptRun& run, std::int64_t size) { run.set_message_size({size}); }, "size"_a)
      .def("check_output", &ScriptRun::check_output)
      .def(
          "close",
          [](ScriptRun& run, const std::string& status, const std::string& reason,
             const std::vector<std::int64_t>& steps, std::int64_t parameters) {
            run.close(results::parse_status(status).value(), reason, steps, parameters);
          },
          "status"_a, "reason"_a, "steps"_a, "parameters"_a);
}

void launch(ScriptRun& run) {
  const nb::gil_scoped_acquire lock;
  try {
    nb::module_::import_("consim.launcher")
        .attr("execute")(nb::cast(run, nb::rv_policy::reference));
  } catch (const nb::python_error& error) {
    if (!error.matches(nb::module_::import_("consim").attr("InputError"))) throw;
    throw base::InputError(base::Problem{.what = nb::cast<std::string>(nb::str(error.value()))});
  }
}

}  // namespace

void bind_script(nb::module_& module) {
  nb::enum_<Replay::State>(module, "ReplayState")
      .value("NEEDS_CALLS", Replay::State::kNeedsCalls)
      .value("FINISHED", Replay::State::kFinished)
      .value("DEADLOCKED", Replay::State::kDeadlocked)
      .value("TIME_EXHAUSTED", Replay::State::kTimeExhausted);
  nb::class_<ScriptRun> type(module, "ScriptRun",
                             "The run of a launched script: run/script.h and sim/kernel/replay.h.");
  type.def("settings", &settings)
      .def("is_stopped", &ScriptRun::is_stopped)
      .def(
          "time_of",
          [](const ScriptRun& run, int rank, nb::handle calls) {
            const sim::StepParts parts = run.time_of(rank, {counted_work(calls)});
            return std::pair(parts.host, parts.device);
          },
          "rank"_a, "calls"_a)
      .def(
          "gpu",
          [](const ScriptRun& run, int rank) {
            const sim::Device& device = run.device(rank);
            const auto bytes = device.memory ? std::optional(device.memory->count) : std::nullopt;
            return nb::make_tuple(device.description, bytes, device.compute_capability);
          },
          "rank"_a)
      .def(
          "add_group",
          [](ScriptRun& run, const std::vector<int>& ranks) {
            return run.replay().add_group(ranks);
          },
          "ranks"_a)
      .def("advance", &advance)
      .def(
          "park_other_than",
          [](ScriptRun& run, int rank) { return run.replay().park_other_than(rank); }, "rank"_a)
      .def(
          "awaited", [](ScriptRun& run, int rank) { return run.replay().awaited(rank); }, "rank"_a);
  bind_calls(type);
  bind_output(type);
  run::script_launcher() = launch;
}

}  // namespace consim::python
