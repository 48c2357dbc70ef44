// Python bindings for the questions about a scenario that need no training: `consim validate`,
// `profile` and `calibrate`, and the ranking of topologies. Each has a Python module of its name.
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/description/document.h"
#include "base/errors.h"
#include "python/engine/bindings.h"
#include "python/engine/given.h"
#include "python/engine/topology.h"
#include "python/engine/values.h"
#include "run/problems.h"
#include "run/timing/calibration.h"
#include "run/timing/probe.h"
#include "run/timing/step_profile.h"
#include "run/timing/topology_ranking.h"
#include "scenarios/loading/load.h"
#include "sim/results/file_access.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using scenarios::Scenario;
using TaskMaker = std::function<run::Task(const Scenario&)>;

// Calls `ask` with the request's scenario and with what builds its learner, without the GIL.
void ask_about(const RunRequest& request,
               const std::function<void(const Scenario&, const TaskMaker&)>& ask) {
  const Scenario scenario = scenario_of(request);
  const nb::gil_scoped_release others;
  ask(scenario, [&](const Scenario& one) { return task_of(one, request.given, "cpu"); });
}

// Returns the part that all answers have.
nb::dict answer_with(const std::vector<std::string>& notes, const std::string& scenario = "") {
  nb::dict answer;
  answer["notes"] = notes;
  answer["scenario"] = python::to_python(description::parse_document(scenario, ""));
  return answer;
}

nb::dict validated(const RunRequest& request) {
  run::Findings found;
  std::string text;
  ask_about(request, [&](const Scenario& scenario, const TaskMaker& make) {
    found = run::validate(scenario, make);
    text = to_toml(as_single_run(scenario));
    if (found.problems.empty()) return;
    const bool has_lines =
        std::filesystem::is_regular_file(request.file) && !results::is_hdf5(request.file);
    throw base::InputError(has_lines
                               ? scenarios::locate(found.problems, request.file, request.settings)
                               : found.problems);
  });
  return answer_with(texts_of(found.notes), text);
}

std::optional<nb::dict> validated_keys(const std::string& file) {
  std::vector<base::Note> notes;
  const std::optional<Scenario> stored = run::validate_keys_only(file, notes);
  if (!stored) return std::nullopt;
  return answer_with(texts_of(notes), to_toml(*stored));
}

nb::dict profiled(const RunRequest& request) {
  run::StepProfile step;
  ask_about(request, [&](const Scenario& scenario, const TaskMaker& make) {
    step = run::profile_step(scenario, make);
  });
  nb::list layers;
  for (const auto& [work, seconds, limit] : step.layers)
    layers.append(nb::make_tuple(work.layer, work.flops, work.bytes, work.kernels, work.calls,
                                 seconds, run::limit_name(limit)));
  nb::dict answer = answer_with(step.notes);
  answer["layers"] = layers;
  answer["device"] = step.device;
  answer["device_seconds"] = step.parts.device;
  answer["host_seconds"] = step.parts.host;
  answer["step_seconds"] = step.parts.longer();
  answer["bottleneck"] = step.bottleneck();
  answer["batch_size"] = step.batch_size;
  answer["samples_per_second"] = step.samples_per_second();
  answer["message_size"] = step.message_size.count;
  return answer;
}

// Reads the file `source`, unless its `table` is passed.
nb::dict calibration_answer(const run::Calibration& found, const run::MeasuredSteps& measured) {
  nb::list fitted, rows;
  for (const run::FittedKey& one : found.keys)
    fitted.append(nb::make_tuple(one.key, one.fitted, one.error));
  for (std::size_t i = 0; i < measured.rows.size(); ++i)
    rows.append(
        nb::make_tuple(measured.rows[i].overrides, measured.rows[i].seconds, found.differences[i]));
  nb::dict answer = answer_with(found.notes, found.scenario);
  answer["keys"] = fitted;
  answer["rows"] = rows;
  answer["toml"] = found.scenario;
  return answer;
}

nb::dict calibrated(const RunRequest& request, const std::string& source,
                    const std::optional<std::string>& table, const std::vector<std::string>& keys) {
  run::MeasuredSteps measured;
  run::Calibration found;
  const auto read = [&](int nodes) {
    return table ? run::parse_measured_steps(source, *table)
                 : run::read_measured_steps(source, nodes);
  };
  const auto load = [&](const std::vector<std::string>& overrides) {
    const nb::gil_scoped_acquire python;
    return scenario_with(request, overrides);
  };
  RunRequest whole = request;
  for (std::string& one : run::needed_overrides(load, [&] { return read(1); }))
    whole.settings.push_back(std::move(one));
  ask_about(whole, [&](const Scenario& scenario, const TaskMaker& make) {
    measured = read(nodes(scenario.topology));
    run::CalibrationOptions options{.keys = keys, .make = make, .load = load};
    if (!request.file.empty()) options.file = request.file;
    found = run::calibrate(scenario, measured, options);
  });
  if (!measured.note.empty()) found.notes.insert(found.notes.begin(), measured.note);
  return calibration_answer(found, measured);
}

nb::dict probed(const std::string& file) {
  const run::ProbedCluster found = run::probed_cluster(file);
  return calibration_answer({{}, found.differences, found.toml, {}}, found.checks);
}

run::RankingOptions ranking_of(const nb::list& graphs, double fraction, int gossip_rounds) {
  run::RankingOptions options{.specs = {}, .fraction = fraction, .gossip_rounds = gossip_rounds};
  std::vector<base::Problem> problems;
  base::require_between(problems, "gossip_rounds", gossip_rounds, {1, 1'000'000});
  if (!problems.empty()) throw base::InputError(problems);
  for (const nb::handle graph : graphs) options.specs.push_back(spec_of(graph));
  return options;
}

nb::dict ranked_on_cluster(const RunRequest& request, const nb::list& graphs, double fraction,
                           int gossip_rounds) {
  const run::RankingOptions options = ranking_of(graphs, fraction, gossip_rounds);
  // Other overrides may change the step times and the message size that a result has recorded.
  const bool keeps_work = std::ranges::all_of(request.settings, [](const std::string& one) {
    return one.starts_with("cluster.network") || one.starts_with("cluster.message_size");
  });
  run::ClusterRanking found;
  ask_about(request, [&](const Scenario& scenario, const TaskMaker& make) {
    found = run::rank_on_cluster(scenario, options, keeps_work ? request.file : "", make);
  });
  nb::list rows;
  for (const run::RankedGraph& one : found.graphs)
    rows.append(nb::make_tuple(
        one.name, one.gap, one.steps > 0 ? nb::cast(one.steps) : nb::none(), one.seconds,
        one.best_seconds, one.hosts.empty() ? nb::none() : nb::cast(one.hosts), one.is_extrapolated,
        one.collective.empty() ? nb::none() : nb::cast(one.collective),
        run::overrides_json(one.overrides), one.overrides));
  nb::dict answer = answer_with(found.notes);
  answer["rows"] = rows;
  return answer;
}

template <class T>
T quantity_argument(const std::optional<T>& parsed, const char* name, const std::string& text,
                    std::string_view syntax) {
  if (parsed) return *parsed;
  throw base::InputError(base::Problem{
      .key = name, .what = "found \"" + text + "\"", .allowed = "expected " + std::string(syntax)});
}

analysis::GossipCost link_cost(const std::optional<std::string>& link, const std::string& sharing,
                               const std::optional<std::string>& size,
                               const std::optional<std::string>& time) {
  analysis::GossipCost cost = run::uniform_cost(link.value_or(run::kDefaultLink), sharing);
  if (size)
    cost.message =
        quantity_argument(base::parse_bytes(*size), "message_size", *size, base::kBytesSyntax);
  if (time)
    cost.local_step =
        quantity_argument(base::parse_duration(*time), "step_time", *time, base::kDurationSyntax);
  return cost;
}

nb::dict ranked_on_links(const nb::list& graphs, double fraction, int gossip_rounds,
                         const analysis::GossipCost& given, const std::string& collective,
                         const std::optional<std::string>& link) {
  const run::RankingOptions options = ranking_of(graphs, fraction, gossip_rounds);
  run::LinkComparison found;
  {
    const nb::gil_scoped_release others;
    found = run::compare_on_links(options, given, collective, link.value_or(run::kDefaultLink));
  }
  const analysis::GossipCost& cost = found.options.cost;
  nb::list rows;
  std::vector<std::string> notes = found.notes;
  for (const topologies::TopologyReport& report : found.reports) {
    const auto needs = analysis::agreement(report, cost, fraction);
    const auto known = [&](auto member) { return needs ? nb::cast(*needs.*member) : nb::none(); };
    using analysis::Agreement;
    rows.append(nb::make_tuple(
        report.spec, 1 - report.contraction_per_round.value_or(run::RankedGraph::kUnknown),
        known(&Agreement::steps), known(&Agreement::seconds), report.nodes,
        known(&Agreement::rounds), known(&Agreement::bytes), round_seconds(report, cost),
        nb::none()));
    if (report.note) notes.push_back(report.spec + ": " + *report.note);
  }
  for (const analysis::AllReduceCost& one : found.options.all_reduce)
    rows.append(nb::make_tuple("all-reduce", 1.0, 1, one.seconds + base::seconds(cost.local_step),
                               one.nodes, 1, one.bytes, one.seconds, one.collective));
  nb::dict answer = answer_with(notes);
  answer["rows"] = rows;
  return answer;
}

}  // namespace

void bind_timing(nb::module_& module) {
  module.def(
      "graph_file_notes", [](nb::handle graph) { return run::graph_file_notes(spec_of(graph)); },
      "graph"_a);
  module.def("validate", &validated, "request"_a);
  module.def("validate_keys_only", &validated_keys, "file"_a);
  module.def("profile", &profiled, "request"_a);
  module.def("calibrate", &calibrated, "request"_a, "source"_a, "table"_a.none(), "keys"_a);
  module.def("probed_cluster", &probed, "file"_a);
  module.def("rank_on_cluster", &ranked_on_cluster, "request"_a, "graphs"_a, "fraction"_a,
             "gossip_rounds"_a);
  nb::class_<analysis::GossipCost>(module, "GossipCost");
  module.def("link_cost", &link_cost, "link"_a.none(), "sharing"_a, "message_size"_a.none(),
             "step_time"_a.none());
  module.def("rank_on_links", &ranked_on_links, "graphs"_a, "fraction"_a, "gossip_rounds"_a,
             "cost"_a, "collective"_a, "link"_a.none());
  module.def(
      "topology_name", [](const nb::object& graph) { return to_string(spec_of(graph)); },
      "graph"_a);
}

}  // namespace consim::python
