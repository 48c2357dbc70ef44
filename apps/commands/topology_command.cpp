#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <memory>
#include <string>

#include "analysis/aligned_text.h"
#include "analysis/explanation.h"
#include "analysis/new_file.h"
#include "analysis/topology_comparison.h"
#include "analysis/topology_picture.h"
#include "apps/command.h"
#include "apps/one_network.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/printable.h"
#include "run/results/exports.h"
#include "run/timing/topology_ranking.h"
#include "sim/cluster/nodes/profiles.h"
#include "topologies/contraction.h"
#include "topologies/files/graph_file.h"
#include "topologies/report.h"

namespace consim::apps {

namespace {

// Conversion of a topology report to the documented JSON format.

template <class T>
Json value_of(const T& value) {
  return value;
}

// Writes real numbers for a symmetric W, otherwise [re, im] pairs.
Json value_of(const topologies::Eigenvalues& eigenvalues) {
  Json list = Json::array();
  for (const auto& value : eigenvalues.values)
    if (eigenvalues.real)
      list.push_back(value.real());
    else
      list.push_back({value.real(), value.imag()});
  return list;
}

template <class T>
Json value_of(const std::optional<T>& value) {
  return value ? value_of(*value) : Json(nullptr);
}

template <class T>
Json value_of(const std::vector<topologies::Keyed<T>>& entries) {
  Json object = Json::object();
  for (const auto& entry : entries) object[entry.key] = value_of(entry.value);
  return object;
}

Json topology_json(const topologies::TopologyReport& report) {
  Json object = Json::object();
  topologies::for_each_field(report, [&](std::string_view name, const auto& value) {
    object[std::string(name)] = value_of(value);
  });
  return object;
}

// Returns the cost of reducing the consensus distance to `fraction` of its initial value.
Json topology_json(const topologies::TopologyReport& report, const analysis::GossipCost& cost,
                   double fraction) {
  Json object = Json::object();
  const auto found = analysis::agreement(report, cost, fraction);
  object["message_bytes"] = cost.message.count;
  object["bytes_per_step"] =
      analysis::bytes_per_round(report, cost) * static_cast<double>(cost.rounds_per_step);
  object["round_seconds"] = analysis::round_seconds(report, cost);
  object["local_step_seconds"] = base::seconds(cost.local_step);
  object["gossip_rounds"] = cost.rounds_per_step;
  object["fraction"] = fraction;
  object["rounds"] = found ? Json(found->rounds) : Json(nullptr);
  object["steps"] = found ? Json(found->steps) : Json(nullptr);
  object["seconds"] = found ? Json(found->seconds) : Json(nullptr);
  object["bytes"] = found ? Json(found->bytes) : Json(nullptr);
  return object;
}

// The options of `consim topology` that set the cost of a message and of a local step.
//
//   GossipOptions gossip;
//   add_options(*app, gossip);
//   analysis::GossipCost cost = gossip_cost(gossip);   // after parsing; throws InputError

struct GossipOptions {
  std::string link = run::kDefaultLink;
  std::string sharing = "nic";
  std::string collective = "nccl";
  std::string message_size;  ///< empty: the size of the model, or of ResNet-20
  std::string step_time;     ///< empty: the model's time on the device, or 0
  SingleModel network;       ///< its model may be empty
  int gossip_rounds = 1;
};

template <class T>
T require(const std::optional<T>& value, const std::string& key, const std::string& text,
          std::string_view allowed) {
  if (value) return *value;
  reject_option(key, fmt::format("found \"{}\"", text.substr(0, 60)),
                fmt::format("expected {}", allowed));
}

void add_options(CLI::App& app, GossipOptions& options) {
  const char* const group = "Time and traffic";
  app.add_option("--link", options.link, "link profile between the nodes")
      ->capture_default_str()
      ->group(group);
  app.add_option("--sharing", options.sharing,
                 "nic: a node sends its messages sequentially; none: concurrently")
      ->capture_default_str()
      ->check(CLI::IsMember({"nic", "none"}))
      ->group(group);
  app.add_option("--collective", options.collective,
                 "all-reduce that several topologies are compared with (default: nccl)")
      ->check(CLI::IsMember(run::uniform_collectives()))
      ->group(group);
  app.add_option("--message-size", options.message_size,
                 "size of a message, such as \"4 MiB\" (default: that of ResNet-20)")
      ->group(group);
  app.add_option("--model", options.network.model,
                 "add local steps of this model, and use its message size")
      ->group(group);
  app.add_option("--device", options.network.device, "device profile for the model's local steps")
      ->capture_default_str()
      ->group(group);
  app.add_option("--batch", options.network.batch_size, "per-node batch size")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str()
      ->group(group);
  app.add_option("--pixels", options.network.pixels,
                 "height and width of the input images (default: 224 for resnet18 to resnet152, "
                 "else 32)")
      ->check(CLI::Range(4, 512))
      ->group(group);
  app.add_option("--classes", options.network.classes, "number of classes (default: 1000 or 10)")
      ->check(CLI::Range(2, 1000))
      ->group(group);
  app.add_option("--step-time", options.step_time, "time of a local step, instead of the model's")
      ->group(group);
  app.add_option("--gossip-rounds", options.gossip_rounds, "gossip rounds after each local step")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str()
      ->group(group);
}

// Counts the model's work if one is named, which loads LibTorch.
analysis::GossipCost gossip_cost(const GossipOptions& options) {
  analysis::GossipCost cost = run::uniform_cost(options.link, options.sharing);
  sim::load_device(options.network.device);  // validates the name, even without --model
  cost.rounds_per_step = options.gossip_rounds;
  if (!options.network.model.empty()) {
    const run::Machine machine = machine_for(scenario_for(options.network));
    note_image_shape(options.network);
    cost.message = machine.cluster.message_size;
    cost.local_step = machine.cluster.step_time.front();
  }
  if (!options.message_size.empty())
    cost.message = require(base::parse_bytes(options.message_size), "--message-size",
                           options.message_size, base::kBytesSyntax);
  if (!options.step_time.empty())
    cost.local_step = require(base::parse_duration(options.step_time), "--step-time",
                              options.step_time, base::kDurationSyntax);
  return cost;
}

constexpr int kMaxNodesForContraction = 512;  // nodes
constexpr int kMinRoundsDrawn = 16, kMaxRoundsDrawn = 64;

struct TopologyOptions {
  std::vector<std::string> specs;
  std::string mixing;
  std::string method = "auto";
  std::string plot;
  std::string graph_file;
  std::string cluster;
  bool json = false;
  bool overwrite = false;
  double fraction = 0.1;
  GossipOptions gossip;
  topologies::AnalyzeOptions analyze;
};

std::vector<topologies::TopologySpec> parse_specs(const TopologyOptions& options) {
  std::vector<topologies::TopologyOption> overrides;
  if (!options.mixing.empty()) overrides.push_back({"mixing", options.mixing});
  std::vector<topologies::TopologySpec> specs;
  base::AllProblems problems;
  for (const std::string& text : options.specs)
    problems.of([&] { specs.push_back(topologies::parse_topology_spec(text, overrides)); });
  problems.throw_if_any();
  return specs;
}

run::RankingOptions ranking_options(const TopologyOptions& options) {
  run::RankingOptions ranking{parse_specs(options), options.analyze, options.fraction,
                              options.gossip.gossip_rounds};
  const auto method = topologies::parse_spectrum_method(options.method);
  if (!method)
    reject_option("--method", fmt::format("found the unknown method \"{}\"", options.method),
                  "expected auto, closed_form, dense, shift_invert or lanczos");
  ranking.analyze.method = *method;
  return ranking;
}

void plot(const topologies::Topology& topology, const topologies::TopologyReport& report,
          const TopologyOptions& options) {
  analysis::TopologyFigure figure{topology, report, {}};
  const std::int64_t period = topology.mixing.period();
  if (period > 1 && report.doubly_stochastic && report.nodes <= kMaxNodesForContraction)
    figure.contraction = topologies::contraction_by_round(
        topology.mixing.rounds(),
        static_cast<int>(std::min<std::int64_t>(std::max<std::int64_t>(period, kMinRoundsDrawn),
                                                kMaxRoundsDrawn)));
  run::write_figure(options.plot, analysis::draw(figure), options.overwrite);
}

topologies::GraphFormat export_format(const TopologyOptions& options) {
  const auto format = topologies::graph_format(options.graph_file);
  if (!format)
    reject_option("--export", fmt::format("\"{}\" has no graph file extension", options.graph_file),
                  "expected one of " + topologies::graph_extensions());
  return *format;
}

void export_graph(const topologies::Topology& topology, const TopologyOptions& options) {
  const topologies::GraphFormat format = export_format(options);
  std::vector<double> weights;
  if (topology.mixing.fixed() && format != topologies::GraphFormat::kMetis)
    weights = topologies::weights_for_file(topology.graph, topology.mixing.at(0));
  analysis::write_file(options.graph_file,
                       topologies::graph_text(topology.graph, weights, format,
                                              topologies::edge_list_separator(options.graph_file)),
                       options.overwrite);
  if (topology.mixing.period() == 0)
    print_note(options.graph_file +
               ": the file has only the first round, because the sequence of graphs never repeats");
  else if (!topology.mixing.fixed())
    print_note(fmt::format("{}: the file has the union of all edges in a period of {} rounds",
                           options.graph_file, topology.mixing.period()));
  if (weights.empty() && topology.mixing.fixed() && topology.graph.edges() > 0)
    print_note(fmt::format("{}: the edges have no weights, because {}", options.graph_file,
                           format == topologies::GraphFormat::kMetis
                               ? "METIS files hold only integers"
                               : "W needs more than one weight per edge"));
}

void print_one(const topologies::TopologyReport& report, const TopologyOptions& options,
               const analysis::GossipCost& cost) {
  if (options.json) {
    Json object = topology_json(report);
    object["cost"] = topology_json(report, cost, options.fraction);
    print_json(object);
  } else {
    print_text(topologies::describe(report) +
               analysis::describe_cost(report, cost, options.fraction));
  }
}

void print_comparison(const run::LinkComparison& found, bool json) {
  const auto& [reports, comparison, notes] = found;
  print_notes(notes);
  if (!json) return print_text(analysis::comparison_table(reports, comparison));
  Json list = Json::array();
  for (const std::size_t i : analysis::comparison_order(reports, comparison)) {
    list.push_back(topology_json(reports[i]));
    list.back()["cost"] = topology_json(reports[i], comparison.cost, comparison.fraction);
  }
  Json all_reduce = Json::array();
  for (const analysis::AllReduceCost& one : comparison.all_reduce)
    all_reduce.push_back({{"nodes", one.nodes},
                          {"seconds", one.seconds},
                          {"bytes", one.bytes},
                          {"collective", one.collective}});
  print_json({{"topologies", list}, {"all_reduce", all_reduce}});
}

std::string ranking_text(const std::vector<run::RankedGraph>& graphs, double fraction) {
  std::vector<std::vector<std::string>> lines = {
      {"topology", "gap", "steps", "seconds", "in suggested order"}};
  std::string keys;
  for (const run::RankedGraph& graph : graphs) {
    const auto shown = [&](double value, bool is_time = true) {
      if (std::isnan(value)) return std::string("-");
      return fmt::format("{}{:.4g}", is_time && graph.is_extrapolated ? "~" : "", value);
    };
    const std::string name = base::printable(graph.name) +
                             (graph.collective.empty() ? "" : " (" + graph.collective + ")");
    lines.push_back({name, shown(graph.gap, false),
                     graph.steps == 0 ? "-" : std::to_string(graph.steps), shown(graph.seconds),
                     graph.hosts.empty() ? "-" : shown(graph.best_seconds)});
    if (!graph.overrides.empty()) keys += name + '\n' + analysis::set_options_text(graph.overrides);
  }
  const bool has_estimates = std::ranges::any_of(graphs, &run::RankedGraph::is_extrapolated);
  return analysis::aligned(lines) +
         fmt::format("\nSteps and simulated seconds until the consensus distance falls to {}{}.\n",
                     fraction, has_estimates ? "; ~: extrapolated from the first steps" : "") +
         "\nKeys that give the last time of each row:\n" + keys;
}

Json ranking_json(const std::vector<run::RankedGraph>& graphs, double fraction) {
  Json list = Json::array();
  for (const run::RankedGraph& graph : graphs)
    list.push_back({{"topology", graph.name},
                    {"gap", graph.gap},
                    {"steps", graph.steps == 0 ? Json() : Json(graph.steps)},
                    {"seconds", graph.seconds},
                    {"best_seconds", graph.best_seconds},
                    {"hosts", graph.hosts.empty() ? Json() : Json(graph.hosts)},
                    {"extrapolated", graph.is_extrapolated},
                    {"collective", graph.collective.empty() ? Json() : Json(graph.collective)},
                    {"set", Json::parse(run::overrides_json(graph.overrides))},
                    {"overrides", graph.overrides}});
  return {{"fraction", fraction}, {"ranking", list}};
}

int run_on_cluster(const CLI::App& app, const TopologyOptions& options) {
  for (const char* other : {"--link", "--sharing", "--collective", "--message-size", "--model",
                            "--device", "--batch", "--pixels", "--classes", "--step-time"})
    if (app.count(other) > 0)
      reject_option(other, "can't be combined with --cluster", "set it in the scenario");
  for (const char* other :
       {"--eigenvalues", "--fiedler", "--gamma", "--plot", "--export", "--overwrite"})
    if (app.count(other) > 0)
      reject_option(other, "doesn't apply to a ranking", "remove either it or --cluster");
  if (options.specs.empty() && !options.mixing.empty())
    reject_option("--mixing", "applies only to topologies on the command line, and there are none",
                  "name at least one, such as ring:n=32");
  const run::RankingOptions ranking = ranking_options(options);
  const run::ClusterRanking found =
      run::rank_on_cluster(load_any(options.cluster, {}), ranking, options.cluster);
  print_notes(found.notes);
  if (options.json)
    print_json(ranking_json(found.graphs, options.fraction));
  else
    print_text(ranking_text(found.graphs, options.fraction));
  return kDone;
}

void reject_options_for_one(const CLI::App& app, const TopologyOptions& options) {
  for (const char* option : {"--plot", "--export"})
    if (app.count(option) > 0)
      reject_option(option,
                    fmt::format("writes a single topology, but {} are given", options.specs.size()),
                    "give one topology, and run the command once for each");
  for (const char* option : {"--eigenvalues", "--fiedler"})
    if (app.count(option) > 0 && !options.json)
      reject_option(option, "can't be shown in a comparison table",
                    "name a single topology, or add --json");
}

int run_on_links(const CLI::App& app, const TopologyOptions& options) {
  if (options.specs.empty())
    reject_option("topology", "no topology is given",
                  "name one such as ring:n=32, or pass --cluster");
  const run::RankingOptions ranking = ranking_options(options);
  const analysis::GossipCost cost = gossip_cost(options.gossip);
  for (const topologies::TopologySpec& spec : ranking.specs)
    print_notes(run::graph_file_notes(spec));
  if (ranking.specs.size() > 1) {
    reject_options_for_one(app, options);
    print_comparison(
        run::compare_on_links(ranking, cost, options.gossip.collective, options.gossip.link),
        options.json);
    return kDone;
  }
  if (app.count("--collective") > 0)
    reject_option("--collective",
                  "has no effect on a single topology, since only a comparison shows an all-reduce",
                  "name several topologies, or remove the option");
  if (!options.plot.empty()) run::require_figure_name("--plot", options.plot);
  if (!options.graph_file.empty()) export_format(options);
  const topologies::Topology topology = topologies::make_topology(ranking.specs.front());
  topologies::AnalyzeOptions analyze = ranking.with_fraction();
  if (!options.plot.empty() && topology.mixing.fixed()) analyze.eigenvalues = true;
  topologies::TopologyReport report = topologies::analyze(topology, analyze);
  if (!options.plot.empty()) plot(topology, report, options);
  if (!options.graph_file.empty()) export_graph(topology, options);
  if (!options.analyze.eigenvalues) report.eigenvalues.reset();
  print_one(report, options, cost);
  return kDone;
}

void add_options(CLI::App& app, TopologyOptions& options) {
  app.add_option("spec", options.specs,
                 "topology as family:key=value,..., such as torus:rows=4,cols=8; give several to "
                 "compare them");
  app.add_option("--mixing", options.mixing, "mixing rule for all topologies");
  app.add_flag("--json", options.json, "print one JSON object");
  app.add_flag("--eigenvalues", options.analyze.eigenvalues, "print all eigenvalues of W");
  app.add_flag("--fiedler", options.analyze.fiedler,
               "print the Fiedler vector (the eigenvector of lambda_2) and the size of the cut "
               "that it defines");
  app.add_option("--gamma", options.analyze.gammas,
                 "decay for the effective number of neighbors, in [0, 1); repeatable")
      ->allow_extra_args(false)
      ->capture_default_str();
  app.add_option("--fraction", options.fraction,
                 "count the rounds until the consensus distance falls to this fraction")
      ->capture_default_str();
  app.add_option("--method", options.method,
                 "how to compute the spectrum: auto, closed_form, dense, shift_invert, lanczos")
      ->capture_default_str();
  app.add_option("--tolerance", options.analyze.tolerance,
                 "relative error of the spectral gap at which iterative methods stop");
  app.add_option("--plot", options.plot,
                 "write a figure of the graph and its spectrum: *.pdf, *.svg or *.png");
  app.add_option("--export", options.graph_file,
                 "write the graph to a file, with W's weights if the format supports them (" +
                     topologies::graph_extensions() + ")");
  app.add_flag("--overwrite", options.overwrite, "replace existing files");
  add_options(app, options.gossip);
  app.add_option("--cluster", options.cluster,
                 "rank the topologies, or else the usual ones, by simulated time to consensus on "
                 "this scenario's cluster, and suggest hosts for their nodes");
}

}  // namespace

Command topology_command(CLI::App& program) {
  const auto options = std::make_shared<TopologyOptions>();
  CLI::App* app = program.add_subcommand(
      "topology", "Analyze and compare topologies: spectral gap, time to consensus, traffic");
  add_options(*app, *options);
  app->footer(
      "Examples:\n  consim topology ring:n=32\n"
      "  consim topology torus:rows=4,cols=8 --json --eigenvalues\n"
      "  consim topology ring:n=32 torus:n=32 exponential:n=32 --link ethernet-1g\n"
      "  consim topology --cluster sites.toml\n"
      "  consim topology hypercube:n=32 --plot hypercube.svg\n"
      "  consim topology file:path=club.graphml --export club.dot\n\n"
      "consim list topologies shows the families, consim list mixing the rules.");
  return {app, [app, options] {
            return options->cluster.empty() ? run_on_links(*app, *options)
                                            : run_on_cluster(*app, *options);
          }};
}

}  // namespace consim::apps
