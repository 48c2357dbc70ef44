#include "run/study/html_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "analysis/new_file.h"
#include "analysis/report.h"
#include "analysis/topology_picture.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "run/inputs/shareable.h"
#include "run/results/grouping.h"
#include "run/results/labels.h"
#include "run/study/study.h"
#include "scenarios/loading/load.h"
#include "topologies/report.h"

namespace consim::run {
namespace {

constexpr std::size_t kReportedTopologies = 4;
constexpr int kReportedNodes = 256;  ///< keeps the eigendecomposition fast

// Rebuilds a fixed topology from a result's edges and weights. Returns nothing if they don't fit.
std::optional<topologies::Topology> recorded_topology(topologies::TopologySpec spec,
                                                      const results::TopologyRecord& record) {
  using namespace topologies;
  const int count = nodes(spec);
  const auto is_node = [&](std::int64_t node) { return 0 <= node && node < count; };
  const auto has = [&](const results::Attribute& one) {
    return std::ranges::count(record.attributes, one) > 0;
  };
  if (!has({"period", std::int64_t{1}}) || !std::ranges::all_of(record.row, is_node) ||
      !std::ranges::all_of(record.column, is_node))
    return std::nullopt;
  std::vector<Edge> edges;
  for (const auto& [from, to] : record.edges) {
    if (!is_node(from) || !is_node(to) || from == to) return std::nullopt;
    edges.push_back({static_cast<int>(from), static_cast<int>(to)});
  }
  std::vector<std::int64_t> starts;
  for (int row = 0; row <= count; ++row)
    starts.push_back(std::ranges::count_if(record.row, [&](auto other) { return other < row; }));
  std::vector<MixingWeight> weights;
  for (std::size_t k = 0; k < record.weight.size(); ++k)
    weights.push_back({static_cast<int>(record.column[k]), record.weight[k]});
  return Topology{
      std::move(spec),
      has({"directed", true}) ? Graph::directed(count, edges) : Graph::undirected(count, edges),
      MixingSequence(MixingMatrix(std::move(starts), std::move(weights)))};
}

// A result records a topology that comes from files only for its first phase.
std::optional<topologies::Topology> topology_in(const ComparedRun& run,
                                                const topologies::TopologySpec& spec) {
  if (files_of(spec).empty()) return make_topology(with_seed(spec, run.scenario.seed));
  const scenarios::Scenario& scenario = run.scenario;
  const auto own = scenario.phase.empty() ? std::nullopt : scenario.phase.front().topology;
  if (spec != own.value_or(scenario.topology)) return std::nullopt;
  return recorded_topology(spec, run.file.topology);
}

// Draws each distinct topology of the runs and their phases, skipping large ones.
void draw_topologies(const std::vector<ComparedRun>& runs, analysis::Report& report) {
  std::vector<topologies::TopologySpec> specs;
  const auto draw = [&](const ComparedRun& run, const topologies::TopologySpec& spec) {
    if (std::ranges::count(specs, spec) > 0 || report.topologies.size() == kReportedTopologies ||
        topologies::nodes(spec) > kReportedNodes)
      return;
    specs.push_back(spec);
    const std::optional<topologies::Topology> topology = topology_in(run, spec);
    if (!topology)
      report.notes.push_back(fmt::format("The topology {} isn't drawn, since that needs its files.",
                                         with_short_paths({to_string(spec)}).front()));
    if (!topology || topology->graph.edges() > analysis::kMaxDrawnEdges) return;
    topologies::AnalyzeOptions options;
    options.eigenvalues = topology->mixing.fixed();
    topologies::TopologyReport facts = topologies::analyze(*topology, options);
    facts.spec = with_short_paths({facts.spec}).front();
    report.topologies.push_back(analysis::draw({*topology, facts, {}}));
  };
  for (const ComparedRun& run : runs) {
    if (!run.scenario.script) draw(run, run.scenario.topology);
    for (const scenarios::Phase& phase : run.scenario.phase)
      if (phase.topology) draw(run, *phase.topology);
  }
}

// Lists each stored note once, with the labels of its runs unless all series have it.
void add_stored_notes(const std::vector<ComparedRun>& runs, analysis::Report& report) {
  std::map<std::string, std::set<std::string>> labels;
  for (const ComparedRun& run : runs)
    for (const base::Note& note : run.file.notes) labels[note.text].insert(run.row);
  for (const auto& [note, some] : labels)
    report.notes.push_back(some.size() == report.series.size()
                               ? note
                               : fmt::format("{} ({})", note, base::joined(some, "; ")));
}

std::string report_title(const std::vector<ComparedRun>& runs) {
  if (runs.size() == 1) return runs.front().scenario.name;
  return fmt::format("{} runs", runs.size());
}

analysis::Report report_of(const std::vector<ComparedRun>& runs) {
  analysis::Report report{.title = report_title(runs), .series = {}};
  report.keys = distinguishing_keys(runs);
  std::vector<std::vector<std::string>> settings;
  for (const std::string& key : report.keys) {
    std::vector<std::string> values;
    for (const ComparedRun& run : runs) values.push_back(scenarios::heading_of(run.scenario, key));
    settings.push_back(with_short_paths(std::move(values)));
  }
  for (const ComparedRun& run : runs) {
    const auto same = [&](const auto& series) { return series.label == run.row; };
    auto found = std::ranges::find_if(report.series, same);
    if (found == report.series.end()) {
      found = report.series.insert(found, {run.row, {}});
      for (const std::vector<std::string>& values : settings)
        found->settings.push_back(values[static_cast<std::size_t>(&run - runs.data())]);
    }
    found->seeds.push_back(&run.file);
  }
  const auto open =
      std::ranges::count_if(runs, [](const auto& run) { return !run.file.summary.is_complete(); });
  if (open > 0) report.notes.push_back(fmt::format("{} of the runs are not complete.", open));
  if (const std::string note = border_note(runs); !note.empty()) report.notes.push_back(note);
  std::ranges::copy(overshoot_notes(runs), std::back_inserter(report.notes));
  add_stored_notes(runs, report);
  draw_topologies(runs, report);
  return report;
}

}  // namespace

void write_report(const ReportRequest& request, const Notify& note) {
  if (!request.output.ends_with(".html"))
    throw base::InputError({.key = base::spelled(base::kOutputOption),
                            .what = fmt::format("found \"{}\"", request.output),
                            .allowed = "expected a name that ends in .html"});
  std::vector<ComparedRun> runs = read_runs(request.results, {"seed", ""}, note);
  label_runs(runs, {.for_figure = true});
  mark_tuned_at_border(runs, note);
  rename_runs(runs, request.labels);
  for (ComparedRun& run : runs) make_shareable(run.file);
  analysis::Report report = report_of(runs);
  for (const std::string& given : request.results)
    if (auto study = stored_answer(given)) report.studies.push_back(std::move(*study));
  analysis::write_file(request.output, report_page(report), request.overwrite);
}

}  // namespace consim::run
