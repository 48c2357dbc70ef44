#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "analysis/explanation.h"
#include "analysis/quantity.h"
#include "analysis/svg.h"
#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/locks.h"
#include "base/printable.h"
#include "base/quantity.h"
#include "run/ending.h"
#include "run/inputs/phase_summary.h"
#include "sim/results/reader.h"
#include "sim/results/schema.h"

namespace consim::apps {
namespace {

using results::ResultFile;
using scenarios::Scenario;
using Phases = std::vector<run::PhaseSummary>;

// Summarizes how the nodes' time divides into compute, communication and idle time.
std::string time_of_nodes(const std::vector<results::NodeRow>& nodes) {
  double compute = 0, communication = 0, idle = 0;
  for (const results::NodeRow& node : nodes) {
    compute += node.compute_seconds;
    communication += node.communication_seconds;
    idle += node.idle_seconds;
  }
  const double all = compute + communication + idle;
  if (all <= 0) return "";
  const auto part = [&](double seconds) { return 100 * seconds / all; };
  const auto busiest = std::ranges::max_element(nodes, {}, &results::NodeRow::compute_seconds);
  const auto waiting = std::ranges::min_element(nodes, {}, &results::NodeRow::compute_seconds);
  std::string text =
      fmt::format("time of the nodes  {:.1f} % computing, {:.1f} % communicating, {:.1f} % idle",
                  part(compute), part(communication), part(idle));
  if (busiest->compute_seconds > waiting->compute_seconds)
    text += fmt::format("; node {} computed most, {:.4g} s, node {} least, {:.4g} s", busiest->node,
                        busiest->compute_seconds, waiting->node, waiting->compute_seconds);
  return text + "\n";
}

std::string critical_path(const ResultFile& file) {
  if (!analysis::missing_for_explanation(file).empty()) return "";
  return fmt::format("critical path      {}; consim explain shows where\n",
                     causes_text(analysis::explain(file)));
}

// Prefers the per-node totals, written when a run ends or stops, which may be later than the last
// step row.
std::string traffic(const ResultFile& file, int nodes) {
  if (file.steps.empty()) return "";
  double sent = file.nodes.empty() ? static_cast<double>(file.steps.back().bytes_sent) : 0;
  for (const results::NodeRow& node : file.nodes) sent += static_cast<double>(node.bytes_sent);
  return fmt::format("traffic            {}, {} per node\n", base::bytes_text(sent),
                     base::bytes_text(sent / nodes));
}

std::string device_memory(const std::vector<results::NodeRow>& nodes) {
  const auto most = std::ranges::max_element(nodes, {}, &results::NodeRow::peak_memory);
  if (most == nodes.end() || std::isnan(most->peak_memory)) return "";
  return fmt::format("device memory      up to {:.3g} GiB, on node {}\n",
                     most->peak_memory / (1 << 30), most->node);
}

std::string notes_text(const ResultFile& file) {
  std::string text;
  for (const base::Note& note : file.notes)
    text += fmt::format("note               {}\n", base::printable(note.text));
  return text;
}

std::string summary_text(const ResultFile& file, const Scenario& scenario) {
  run::RunSummary summary = run::summary_of(file, scenario, steps_planned(file, scenario));
  summary.nothing_to_do = false;  // `info` doesn't run anything
  summary.killed = file.summary.killed() && !file.summary.is_complete();
  const std::string others = base::printable(file.summary.attributes.continued_by);
  return fmt::format("run                {}\n", run_headline(file, scenario)) + describe(summary) +
         metric_lines(file) +
         (others.empty() ? "" : fmt::format("continued by       {}\n", others)) +
         time_of_nodes(file.nodes) + critical_path(file) + traffic(file, summary.nodes) +
         device_memory(file.nodes) + notes_text(file);
}

struct AttributeJson {
  Json operator()(std::monostate) const { return nullptr; }
  Json operator()(const auto& value) const { return value; }
};

Json last_rows(const ResultFile& file) {
  Json object = Json::object();
  if (!file.steps.empty()) {
    const results::StepRow& row = file.steps.back();
    object["step"] = row.step;
    object["epoch"] = row.epoch;
    object["train_loss"] = row.train_loss;
    object["consensus_distance"] = row.consensus_distance;
    object["max_consensus_distance"] = row.max_consensus_distance;
    object["bytes_sent"] = row.bytes_sent;
  }
  if (!file.evaluations.empty()) {
    const results::EvaluationRow& row = file.evaluations.back();
    object["evaluated_step"] = row.step;
    const Json found = scores(row);
    for (const auto& [name, value] : found.items())
      object[name == "train_loss" ? "evaluated_train_loss" : name] = value;
  }
  for (const analysis::Quantity& metric : analysis::metric_quantities({&file})) {
    const std::string name = base::printable(metric.name);
    object[object.contains(name) ? "logged[" + name + "]" : name] =
        quantity_of(file, metric).value_or(results::kNone);
  }
  return object;
}

Json to_json(const ResultFile& file, const Phases& phases) {
  const results::ResultSummary& summary = file.summary;
  Json object;
  object["path"] = summary.path.string();
  object["status"] = results::to_string(summary.status);
  object["reason"] = summary.reason;
  object["writer_alive"] = summary.writer_alive;
  object["killed"] = summary.killed();
  object["consim_version"] = summary.attributes.consim_version;
  object["git_revision"] = summary.attributes.git_revision;
  object["libtorch_version"] = summary.attributes.libtorch_version;
  object["created"] = summary.attributes.created;
  object["host"] = summary.attributes.host;
  object["data_dir"] = summary.attributes.data_dir;
  object["device"] = summary.attributes.device;
  object["threads"] = summary.attributes.threads;
  object["seed"] = summary.attributes.seed;
  object["numerics_version"] = summary.attributes.numerics_version;
  object["script_notes"] = summary.attributes.script_notes;
  object["continued_by"] = summary.attributes.continued_by;
  object["steps_done"] = summary.totals.steps_done;
  object["simulated_seconds"] = summary.totals.simulated_seconds;
  object["host_seconds"] = summary.totals.host_seconds;
  object["trajectory_hash"] = fmt::format("{:016x}", summary.totals.trajectory_hash);
  object["step_rows"] = file.steps.size();
  object["evaluation_rows"] = file.evaluations.size();
  object["parameters"] = file.work.parameters;
  object["message_bytes"] = file.work.message_bytes;
  object["flops_per_step"] = file.work.per_step.flops;
  object["last"] = last_rows(file);
  object["largest_consensus_distance"] = largest_distance(phases);
  object["unreached"] = apps::to_json(summary.unreached);
  Json topology = Json::object();
  for (const results::Attribute& attribute : file.topology.attributes)
    topology[attribute.name] = std::visit(AttributeJson{}, attribute.value);
  object["topology"] = topology;
  return object;
}

/// Summary fields, and the scenario keys they come from.
constexpr std::pair<const char*, const char*> kHeadings[] = {{"name", "name"},
                                                             {"dataset", "workload.dataset"},
                                                             {"model", "workload.model"},
                                                             {"algorithm", "algorithm.kind"}};

void add_lines(NamedLines& lines, const std::string& key, const Json& value) {
  if (value.is_object()) {
    for (const auto& [name, part] : value.items())
      add_lines(lines, fmt::format("{}.{}", key, name), part);
    return;
  }
  const std::string text = value.is_string() ? value.get<std::string>() : value.dump();
  const bool is_missing = value.is_string() ? text.empty() : text == "null";
  if (!is_missing) lines.emplace_back(key, text);
}

void print_values(const Json& object) {
  NamedLines lines;
  for (const auto& [key, value] : object.items()) add_lines(lines, key, value);
  print_columns(lines);
}

}  // namespace

Command info_command(CLI::App& program) {
  struct Options {
    std::string path;
    bool all = false;
    bool json = false;
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app = program.add_subcommand("info", "Summarize a result file");
  app->add_option("result", options->path,
                  "result file (HDF5); the run may still be in progress, or have been killed")
      ->required();
  app->add_flag("--all", options->all, "print all fields, including topology properties");
  app->add_flag("--json", options->json, "print all fields as one JSON object");
  app->footer("Example:\n  consim info results/ring-32.h5");
  return {app, [options] {
            if (std::filesystem::is_directory(options->path))
              base::refuse_file(
                  options->path, "is a folder",
                  fmt::format("expected one result file; consim table {} compares its results",
                              options->path));
            const ResultFile file =
                results::read_result(options->path, results::Contents::kWithoutEvents);
            if (file.summary.killed() && !base::supports_locks(options->path)) note_missing_locks();
            const std::optional<Scenario> scenario = scenario_of(file);
            if (scenario && !options->all && !options->json) {
              print_text(summary_text(file, *scenario));
              return int{kDone};
            }
            const Phases phases = scenario ? run::phase_summaries(*scenario, file) : Phases();
            Json object = to_json(file, phases);
            for (const auto& [name, key] : kHeadings) {
              const std::string text =
                  scenario ? scenarios::heading_of(*scenario, key) : scenarios::kNotGiven;
              object[name] = text == scenarios::kNotGiven ? Json() : Json(text);
            }
            if (!options->json) {
              print_values(object);
              print_text(describe(phases) + notes_text(file));
              return int{kDone};
            }
            object["notes"] = texts_of(file.notes);
            object["phases"] = to_json(phases);
            print_json(object);
            return int{kDone};
          }};
}

}  // namespace consim::apps
