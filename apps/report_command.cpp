#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "analysis/report.h"
#include "analysis/topology_picture.h"
#include "apps/command.h"
#include "apps/compared_runs.h"
#include "apps/write_file.h"
#include "scenarios/load.h"
#include "topologies/report.h"

namespace consim::apps {
namespace {

constexpr std::size_t kMaxTopologies = 4;
constexpr int kMaxNodes = 256;  ///< keeps the eigendecomposition fast

// Draws each distinct topology of the runs and their phases, skipping large ones.
std::vector<std::string> topologies_of(const std::vector<ComparedRun>& runs) {
  std::vector<topologies::TopologySpec> specs;
  const auto add = [&](const topologies::TopologySpec& spec) {
    if (std::ranges::find(specs, spec) == specs.end()) specs.push_back(spec);
  };
  for (const ComparedRun& run : runs) {
    if (!run.scenario.script) add(run.scenario.topology);
    for (const scenarios::Phase& phase : run.scenario.phase)
      if (phase.topology) add(*phase.topology);
  }
  std::vector<std::string> drawings;
  for (const topologies::TopologySpec& spec : specs) {
    if (drawings.size() == kMaxTopologies) break;
    if (topologies::nodes(spec) > kMaxNodes) continue;
    const topologies::Topology topology = topologies::make_topology(spec);
    if (topology.graph.edges() > analysis::kMaxDrawnEdges) continue;
    topologies::AnalyzeOptions options;
    options.eigenvalues = topology.mixing.fixed();
    drawings.push_back(analysis::draw({topology, topologies::analyze(topology, options), {}}));
  }
  return drawings;
}

std::string title_of(const std::vector<ComparedRun>& runs) {
  if (runs.size() == 1) return runs.front().scenario.name;
  return fmt::format("{} runs", runs.size());
}

analysis::Report report_of(const std::vector<ComparedRun>& runs) {
  analysis::Report report{.title = title_of(runs), .series = {}};
  report.keys = distinguishing_keys(runs);
  for (const ComparedRun& run : runs) {
    const auto same = [&](const auto& series) { return series.label == run.row; };
    auto found = std::ranges::find_if(report.series, same);
    if (found == report.series.end()) {
      found = report.series.insert(found, {run.row, {}});
      for (const std::string& key : report.keys)
        found->settings.push_back(scenarios::heading_of(run.scenario, key));
    }
    found->seeds.push_back(&run.file);
  }
  const auto open = std::ranges::count_if(
      runs, [](const auto& run) { return analysis::outcome_of(run.file.summary) != ""; });
  if (open > 0) report.notes.push_back(fmt::format("{} of the runs are not complete.", open));
  for (const ComparedRun& run : runs)
    if (const std::string& notes = run.file.summary.attributes.script_notes;
        !notes.empty() && std::ranges::count(report.notes, notes) == 0)
      report.notes.push_back(notes);
  report.topologies = topologies_of(runs);
  return report;
}

}  // namespace

Command report_command(CLI::App& program) {
  struct Options {
    std::vector<std::string> results;
    std::string output;
    std::vector<std::string> labels;
    bool overwrite = false;
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app =
      program.add_subcommand("report", "Create an HTML report with interactive figures");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("-o,--output", options->output, "HTML file to write; it works offline")
      ->required();
  add_label_option(*app, options->labels);
  app->add_flag("--overwrite", options->overwrite, "replace the file if it exists");
  app->footer("Example:\n  consim report results/ -o report.html");
  return {app, [options] {
            if (!options->output.ends_with(".html"))
              reject_option("--output", fmt::format("found \"{}\"", options->output),
                            "a name that ends in .html");
            std::vector<ComparedRun> runs = read_runs(options->results, {"seed", ""});
            label_runs(runs, {.for_figure = true});
            rename_runs(runs, options->labels);
            write_file(options->output, report_page(report_of(runs)), options->overwrite);
            return int{kDone};
          }};
}

}  // namespace consim::apps
