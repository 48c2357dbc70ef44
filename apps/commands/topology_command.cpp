#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <limits>
#include <memory>
#include <set>
#include <string>

#include "analysis/topology_comparison.h"
#include "analysis/topology_picture.h"
#include "apps/command.h"
#include "apps/one_network.h"
#include "apps/terminal/json.h"
#include "apps/terminal/print.h"
#include "apps/topology_ranking.h"
#include "apps/write_file.h"
#include "sim/cluster/collective.h"
#include "sim/cluster/nodes/profiles.h"
#include "topologies/contraction.h"
#include "topologies/files/graph_file.h"
#include "topologies/report.h"

namespace consim::apps {

namespace {

// Conversion of a topology report to the documented JSON format.

Json value_of(double value) { return number(value); }
Json value_of(bool value) { return value; }
Json value_of(std::int64_t value) { return value; }
Json value_of(const std::string& value) { return value; }

// Writes real numbers for a symmetric W, otherwise [re, im] pairs.
Json value_of(const topologies::Eigenvalues& eigenvalues) {
  Json list = Json::array();
  for (const auto& value : eigenvalues.values)
    if (eigenvalues.real)
      list.push_back(number(value.real()));
    else
      list.push_back({number(value.real()), number(value.imag())});
  return list;
}

Json value_of(const std::vector<double>& values) {
  Json list = Json::array();
  for (const double value : values) list.push_back(number(value));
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
  object["round_seconds"] = number(analysis::round_seconds(report, cost));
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
  std::string link = "ethernet-10g";
  std::string sharing = "nic";
  std::string collective;    ///< empty: ring
  std::string message_size;  ///< empty: the size of the model, or of ResNet-20
  std::string step_time;     ///< empty: the model's time on the device, or 0
  std::string model;         ///< empty: none
  std::string device = kDefaultDevice;
  int batch_size = 32;
  int pixels = 0, classes = 0;  ///< 0: the model's default
  int gossip_rounds = 1;
};

// ResNet-20 for CIFAR-10: 272,474 parameters of 4 bytes.
constexpr base::Bytes kResnet20{1'089'896};

template <class T>
T require(const std::optional<T>& value, const std::string& key, const std::string& text,
          std::string_view allowed) {
  if (value) return *value;
  throw base::InputError(base::Problem{.key = key,
                                       .what = fmt::format("found \"{}\"", text.substr(0, 60)),
                                       .allowed = fmt::format("expected {}", allowed)});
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
                 "all-reduce that several topologies are compared with (default: ring)")
      ->check(CLI::IsMember({"ring", "pipelined_ring"}))
      ->group(group);
  app.add_option("--message-size", options.message_size,
                 "size of a message, such as \"4 MiB\" (default: that of ResNet-20)")
      ->group(group);
  app.add_option("--model", options.model,
                 "add local steps of this model, and use its message size")
      ->group(group);
  app.add_option("--device", options.device, "device profile for the model's local steps")
      ->capture_default_str()
      ->group(group);
  app.add_option("--batch", options.batch_size, "per-node batch size")
      ->check(CLI::Range(1, 1'000'000))
      ->capture_default_str()
      ->group(group);
  app.add_option("--pixels", options.pixels,
                 "height and width of the input images (default: 224 for resnet18 to resnet152, "
                 "else 32)")
      ->check(CLI::Range(4, 512))
      ->group(group);
  app.add_option("--classes", options.classes, "number of classes (default: 1000 or 10)")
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
  analysis::GossipCost cost;
  const sim::LinkProfile link = sim::load_link(options.link);
  sim::load_device(options.device);  // validates the name, even without --model
  cost.link = {.latency = link.latency,
               .bandwidth = link.bandwidth,
               .sharing = options.sharing == "nic" ? sim::Sharing::kNic : sim::Sharing::kNone};
  cost.message = kResnet20;
  cost.rounds_per_step = options.gossip_rounds;
  if (!options.model.empty()) {
    const SingleModel network{.model = options.model,
                              .device = options.device,
                              .batch_size = options.batch_size,
                              .pixels = options.pixels,
                              .classes = options.classes};
    const run::Machine machine = machine_for(scenario_for(network));
    note_image_shape(network);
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

// Returns the cost of a ring all-reduce of the same message over the same links.
analysis::AllReduceCost all_reduce_cost(const analysis::GossipCost& cost, std::int64_t nodes,
                                        bool is_pipelined) {
  const auto kind = is_pipelined ? sim::AllReduce::kPipelinedRing : sim::AllReduce::kRing;
  const sim::CollectiveCost found =
      sim::all_reduce_cost(kind, {static_cast<int>(nodes), cost.message}, cost.link,
                           base::Bandwidth{std::numeric_limits<double>::infinity()});
  return {.nodes = nodes,
          .seconds = base::seconds(found.duration),
          .bytes = static_cast<double>(found.bytes_sent.count)};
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
  std::vector<base::Problem> problems;
  for (const std::string& text : options.specs) {
    try {
      specs.push_back(topologies::parse_topology_spec(text, overrides));
    } catch (const base::InputError& error) {
      problems.insert(problems.end(), error.problems().begin(), error.problems().end());
    }
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
  return specs;
}

topologies::AnalyzeOptions analyze_options(const TopologyOptions& options) {
  topologies::AnalyzeOptions analyze = options.analyze;
  const auto method = topologies::parse_spectrum_method(options.method);
  if (!method)
    reject_option("--method", fmt::format("unknown method \"{}\"", options.method),
                  "allowed: auto, closed_form, dense, shift_invert, lanczos");
  analyze.method = *method;
  if (std::ranges::find(analyze.fractions, options.fraction) == analyze.fractions.end())
    analyze.fractions.push_back(options.fraction);
  return analyze;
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
  write_figure(options.plot, analysis::draw(figure), options.overwrite);
}

topologies::GraphFormat export_format(const TopologyOptions& options) {
  const auto format = topologies::graph_format(options.graph_file);
  if (!format)
    reject_option("--export", fmt::format("\"{}\" has no graph file extension", options.graph_file),
                  "allowed: " + topologies::graph_extensions());
  return *format;
}

void export_graph(const topologies::Topology& topology, const TopologyOptions& options) {
  const topologies::GraphFormat format = export_format(options);
  std::vector<double> weights;
  if (topology.mixing.fixed() && format != topologies::GraphFormat::kMetis)
    weights = topologies::weights_for_file(topology.graph, topology.mixing.at(0));
  write_file(options.graph_file,
             topologies::graph_text(topology.graph, weights, format,
                                    topologies::edge_list_separator(options.graph_file)),
             options.overwrite);
  if (topology.mixing.period() == 0)
    print_note(options.graph_file +
               ": only the first round, because the sequence of graphs never repeats");
  else if (!topology.mixing.fixed())
    print_note(fmt::format("{}: the union of all edges in a period of {} rounds",
                           options.graph_file, topology.mixing.period()));
  if (weights.empty() && topology.mixing.fixed() && topology.graph.edges() > 0)
    print_note(fmt::format("{}: edges without weights: {}", options.graph_file,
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

void print_all(const std::vector<topologies::TopologyReport>& reports,
               const TopologyOptions& options, const analysis::GossipCost& cost) {
  analysis::ComparisonOptions comparison{cost, options.fraction};
  std::set<std::int64_t> sizes;
  for (const topologies::TopologyReport& report : reports) sizes.insert(report.nodes);
  for (const std::int64_t nodes : sizes)
    comparison.all_reduce.push_back(
        all_reduce_cost(cost, nodes, options.gossip.collective == "pipelined_ring"));
  if (!options.json) {
    print_text(analysis::comparison_table(reports, comparison));
    return;
  }
  Json list = Json::array();
  for (const std::size_t i : analysis::comparison_order(reports, comparison)) {
    list.push_back(topology_json(reports[i]));
    list.back()["cost"] = topology_json(reports[i], cost, options.fraction);
  }
  Json all_reduce = Json::array();
  for (const analysis::AllReduceCost& one : comparison.all_reduce)
    all_reduce.push_back({{"nodes", one.nodes}, {"seconds", one.seconds}, {"bytes", one.bytes}});
  print_json({{"topologies", list}, {"all_reduce", all_reduce}});
}

int run_on_cluster(const CLI::App& app, const TopologyOptions& options) {
  for (const char* other : {"--link", "--sharing", "--collective", "--message-size", "--model",
                            "--device", "--batch", "--pixels", "--classes", "--step-time"})
    if (app.count(other) > 0)
      reject_option(other, "given together with --cluster", "set it in the scenario");
  for (const char* other :
       {"--eigenvalues", "--fiedler", "--gamma", "--plot", "--export", "--overwrite"})
    if (app.count(other) > 0)
      reject_option(other, "doesn't apply to a ranking", "remove either it or --cluster");
  if (options.specs.empty() && !options.mixing.empty())
    reject_option("--mixing", "applies to the topologies that are named", "at least one SPEC");
  const RankingOptions ranking{
      options.cluster,  parse_specs(options),         analyze_options(options),
      options.fraction, options.gossip.gossip_rounds, options.json};
  print_ranking(ranking);
  return kDone;
}

int run(const TopologyOptions& options) {
  if (options.specs.empty())
    reject_option("topology", "spec is required", "a topology such as ring:n=32, or --cluster");
  const std::vector<topologies::TopologySpec> specs = parse_specs(options);
  topologies::AnalyzeOptions analyze = analyze_options(options);
  const analysis::GossipCost cost = gossip_cost(options.gossip);
  if (specs.size() == 1 && !options.gossip.collective.empty())
    reject_option("--collective", "only a comparison shows an all-reduce", "several SPECs");
  if (specs.size() > 1 && !options.plot.empty())
    reject_option("--plot", "one file for several topologies", "one SPEC");
  if (specs.size() > 1 && !options.graph_file.empty())
    reject_option("--export", "one file for several topologies", "one SPEC");
  if (specs.size() > 1 && !options.json && (analyze.eigenvalues || analyze.fiedler))
    reject_option(analyze.eigenvalues ? "--eigenvalues" : "--fiedler",
                  "can't be shown in a comparison table", "one SPEC, or --json");
  if (!options.plot.empty()) require_figure_name("--plot", options.plot);
  if (!options.graph_file.empty()) export_format(options);
  std::vector<topologies::TopologyReport> reports;
  for (const topologies::TopologySpec& spec : specs) {
    const topologies::Topology topology = topologies::make_topology(spec);
    if (const std::string note = facts(spec).note; note.find("in the file:") != note.npos)
      print_note(note);
    if (!options.plot.empty() && topology.mixing.fixed()) analyze.eigenvalues = true;
    reports.push_back(topologies::analyze(topology, analyze));
    if (!options.plot.empty()) plot(topology, reports.back(), options);
    if (!options.graph_file.empty()) export_graph(topology, options);
  }
  if (!options.analyze.eigenvalues) reports.front().eigenvalues.reset();
  if (reports.size() == 1)
    print_one(reports.front(), options, cost);
  else
    print_all(reports, options, cost);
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
            return options->cluster.empty() ? run(*options) : run_on_cluster(*app, *options);
          }};
}

}  // namespace consim::apps
