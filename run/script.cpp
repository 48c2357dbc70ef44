#include "run/script.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/errors.h"
#include "run/ending.h"
#include "run/inputs/input_files.h"
#include "run/inputs/stored_run.h"
#include "run/notes/checked_range.h"
#include "run/notes/fabric_notes.h"
#include "run/notes/note_sink.h"
#include "run/notes/run_notes.h"
#include "run/result_header.h"
#include "run/resume/checkpoints.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/secrets.h"
#include "sim/record/new_file.h"

namespace consim::run {
namespace {

// With counted operators, the step time is one second, so that it scales nominal seconds.
sim::Cluster cluster_for_script(scenarios::Scenario scenario) {
  if (!scenario.cluster.step_time)
    scenario.cluster.step_time = scenarios::StepTimeConfig{{std::chrono::seconds{1}}};
  return make_cluster(scenario, {}, {});
}

void require_script_options(const scenarios::Scenario& scenario, const RunOptions& options) {
  if (options.until < 1 || !options.keep_phases.empty() || options.needs_branch)
    throw base::InputError({.key = "script",
                            .what = "has no checkpoints, so it can't pause or branch",
                            .allowed = "run it to its end"});
  std::error_code absent;
  if (std::filesystem::equivalent(scenario.script.value().name(), options.output, absent))
    base::refuse_file(options.output.string(), "is the script itself",
                      "expected another file for the result");
}

}  // namespace

ScriptRun::ScriptRun(const scenarios::Scenario& scenario, const RunOptions& options,
                     std::string log)
    : scenario_(scenario),
      options_(options),
      notes_(sink_of(options)),
      log_(std::move(log)),
      cluster_(cluster_for_script(scenario)),
      path_(record::path_to_record(cluster_, scenario.output.trace)),
      replay_(cluster_, scenario.output.trace ? &tracer_ : nullptr, path_.get()),
      lock_(record::lock_output(options.output, options.overwrite || options.resume)),
      header_(basic_header(scenario)) {
  header_.output = options.output;
  header_.attributes.directory = directory_of(options.output).string();
  header_.overwrite = options.overwrite || options.resume;
  for (std::size_t i = 0; i < scenario.cluster.device.size(); ++i)
    devices_.push_back(device_of(scenario, i).profile);
  notes_->add_all(script_findings(scenario).notes);
}

const sim::Device& ScriptRun::device(sim::NodeId node) const {
  return devices_[static_cast<std::size_t>(node) % devices_.size()];
}

sim::StepParts ScriptRun::time_of(sim::NodeId node, const sim::StepWork& work) const {
  return step_parts(device(node), work);
}

void ScriptRun::compute(sim::NodeId node, std::uint32_t step, double amount) {
  const double seconds = amount * base::seconds(compute_time(cluster_, node, step));
  require_short(seconds, "cluster", "a computation of the script");
  replay_.submit(node, sim::Replay::Work{base::round_seconds(seconds)});
}

void ScriptRun::open(const std::string& torch_version) {
  header_.attributes.libtorch_version = torch_version;
  board_ = tensorboard_log(scenario_, options_.output, 0);
  writer_.emplace(header_, std::move(lock_));
  writer().add_notes(notes_->for_writer());
}

results::Totals ScriptRun::totals() const {
  base::Hash64 hash = replay_.engine().event_hash();
  hash.add(hash_.value());
  return {.steps_done = phase_.end,
          .simulated_seconds = base::seconds(replay_.engine().now()),
          .host_seconds =
              std::chrono::duration<double>(std::chrono::steady_clock::now() - begin_).count(),
          .trajectory_hash = hash.value()};
}

void ScriptRun::append(const results::StepRow& row) {
  phase_.end = row.step;
  phase_.max_consensus_distance = row.max_consensus_distance;
  for (const double value : {row.train_loss, row.consensus_distance, row.parameter_norm})
    hash_.add(value);
  writer().set_totals(totals());
  writer().append(row);
  if (board_) board_->append(row);
}

void ScriptRun::append(const results::EvaluationRow& row) {
  if (!std::isnan(row.test_accuracy)) phase_.test_accuracy = row.test_accuracy;
  writer().append(row);
  if (board_) board_->append(row);
}

void ScriptRun::append(std::int64_t step, const Logged& logged) {
  std::vector<std::string>& names = header_.metrics;
  const std::size_t known = names.size();
  for (const auto& [name, values] : logged)
    if (std::ranges::count(names, name) == 0) names.push_back(name);
  if (names.size() > known) rewrite();
  const auto column = [&](std::size_t k) {
    std::vector<double> values;
    for (const std::string& name : names)
      values.push_back(logged.contains(name) ? logged.at(name)[k] : results::kNone);
    return values;
  };
  if (names.empty()) return;
  const results::MetricRow row{step, column(0), column(0), column(1), column(2)};
  writer().append(row);
  if (!board_) return;
  board_->name_metrics(names, true);
  board_->append_metrics(row);
}

void ScriptRun::note(const std::string& message) {
  const std::string text = without_secrets(message, scenario_);
  notes_->add(text);
  std::string& notes = header_.attributes.script_notes;
  notes += (notes.empty() ? "" : "\n") + text;
  writer().add_notes(notes_->for_writer());
  rewrite();
}

void ScriptRun::add_imports(const std::vector<std::string>& paths) {
  std::string lines;
  for (const std::string& path : paths)
    if (imports_.insert(path).second) lines += import_fingerprints(scenario_, path);
  header_.attributes.input_files += lines;
  if (!lines.empty()) rewrite();
}

void ScriptRun::rewrite() {
  record::ResultWriter old = std::move(writer());
  writer_.reset();
  writer_.emplace(std::move(old).rewritten(header_));
}

std::optional<std::string> ScriptRun::check_output() {
  writer().flush_if_due();
  return writer().failure();
}

std::vector<std::string> ScriptRun::closing_notes() const {
  std::vector<std::string> notes;
  const auto gib = [](base::Bytes size) { return static_cast<double>(size.count) / (1 << 30); };
  for (const auto& [node, peak] : peaks_)
    if (const auto memory = device(node).memory; memory && peak > *memory && notes.empty())
      notes.push_back(fmt::format(
          "rank {} would run out of memory: its tensors take up to {:.3g} GiB, and its device ({}) "
          "has {:.3g} GiB",
          node, gib(peak), device(node).description, gib(*memory)));
  if (const auto [members, kind, time] = replay_.busiest_group();
      time > (replay_.engine().now() - base::kStart) / 10)
    std::ranges::copy(unchecked_notes(subcluster(cluster_, members), kind, {}),
                      std::back_inserter(notes));
  return notes;
}

void ScriptRun::close(results::Status status, const std::string& reason,
                      const std::vector<std::int64_t>& steps, std::int64_t parameters) {
  if (!writer_) return;  // rewrite() has thrown
  header_.work.parameters = parameters;
  if (has_ended(status))
    for (const std::string& text : closing_notes()) note(text);
  if (parameters > 0 && has_ended(status)) rewrite();
  record::Closing end{
      .status = status, .reason = without_secrets(reason, scenario_), .totals = totals()};
  phase_.simulated_seconds = end.totals.simulated_seconds;
  phase_.bytes_sent = replay_.engine().bytes_sent();
  end.phases = {phase_};
  end.timing = record::timing_rows(path_.get(), replay_.engine(), cluster_);
  end.nodes = node_rows(replay_.engine(), cluster_.nodes);
  for (std::size_t i = 0; i < end.nodes.size(); ++i) end.nodes[i].steps = steps.at(i);
  for (const auto& [node, peak] : peaks_)
    end.nodes.at(static_cast<std::size_t>(node)).peak_memory = static_cast<double>(peak.count);
  if (board_) board_->flush();
  if (board_ && board_->failed()) notes_->add({kLostCurves});
  writer().add_notes(notes_->for_writer());
  const bool is_closed = writer().close(end);
  reason_ = writer().failure().value_or(end.reason);
  if (!is_closed) throw base::InputError({.file = options_.output.string(), .what = reason_});
  notes_->use_result(writer().path());
}

RunSummary ScriptRun::summary() {
  RunSummary summary = summary_of(
      results::read_result(writer().path(), results::Contents::kWithoutEvents), scenario_, 0);
  summary.nothing_to_do = false;
  summary.reason = reason_;  // the file has only its beginning
  summary.events = replay_.engine().events();
  summary.messages = replay_.engine().messages();
  summary.lost_curves = board_ && board_->failed();
  return summary;
}

int ranks_per_server(const scenarios::Scenario& scenario) {
  const int ranks = nodes(scenario.topology);
  const auto& servers = scenario.cluster.network.servers;
  const bool are_full = servers && ranks % servers->gpus == 0;
  return scenario.script.value().ranks_per_server.value_or(are_full ? servers->gpus : ranks);
}

std::function<void(ScriptRun&)>& script_launcher() {
  static std::function<void(ScriptRun&)> launcher;
  return launcher;
}

Findings script_findings(const scenarios::Scenario& scenario) {
  const scenarios::ClusterConfig &cluster = scenario.cluster, usual;
  Findings found;
  std::ranges::copy(fabric_notes(cluster.network), std::back_inserter(found.notes));
  if (cluster.step_time && cluster.precision > sim::Precision::kFloat32)
    found.notes.push_back(base::no_effect({"cluster.precision"},
                                          "cluster.step_time replaces the modeled compute time"));
  if (cluster.step_time && cluster.device != usual.device)
    found.notes.emplace_back(
        "cluster.device only sets the GPU that the script finds, since cluster.step_time replaces "
        "the modeled compute time");
  if (const int together = sim::hosts_together(cluster.network.fabric);
      together > 1 && !cluster.network.servers && together < nodes(scenario.topology) &&
      !scenario.script.value().ranks_per_server)
    found.notes.push_back(fmt::format(
        "the fabric has groups of {0} nodes, but the script finds all ranks on one server "
        "(LOCAL_WORLD_SIZE); if the groups are servers, set script.ranks_per_server = {0}",
        together));
  if (value_of(scenario, "topology.family") != "complete" ||
      scenario.topology.mixing != topologies::TopologySpec().mixing)
    found.notes.emplace_back(
        "topology sets only the number of ranks, since a script chooses its own peers");
  std::error_code absent;
  if (const auto& path = scenario.script.value().path;
      path && !std::filesystem::is_regular_file(*path, absent))
    found.problems.push_back(
        {.file = *path, .what = "no such file", .allowed = "expected a Python script"});
  if (!script_launcher())
    found.problems.push_back({.file = scenario.script.value().name(),
                              .what = "this consim is the native build, which can't run Python",
                              .allowed = "use the command that pip installs (docs/install.md)"});
  return found;
}

RunSummary execute_script(const scenarios::Scenario& scenario, const RunOptions& options,
                          const std::string& log) {
  Findings found = script_findings(scenario);
  if (!found.problems.empty()) throw base::InputError(std::move(found.problems));
  require_script_options(scenario, options);
  if (options.resume && std::filesystem::exists(options.output)) {
    if (const auto file = ended_result(options.output, scenario))
      return summary_of(*file, scenario, 0);
    sink_of(options)->mention({"a script has no checkpoint to resume from: the run starts over"});
  }
  ScriptRun run(scenario, options, log);
  script_launcher()(run);
  return run.summary();
}

}  // namespace consim::run
