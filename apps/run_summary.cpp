#include "apps/run_summary.h"

#include <fmt/format.h>

#include <cmath>

#include "analysis/aligned_text.h"
#include "analysis/quantity.h"
#include "analysis/svg.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "base/errors.h"
#include "base/printable.h"
#include "base/quantity.h"
#include "run/inputs/scenario_source.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "sim/results/reader.h"
#include "sim/results/schema.h"

namespace consim::apps {

namespace {

using run::PhaseSummary;

// Formats the target of fraction-based control. An absolute target, or 0, is already in the
// control's name.
std::string target_text(const PhaseSummary& phase) {
  if (!phase.target || !phase.reference_distance) return "";
  return fmt::format(" (≤ {:.6g} of Xi_max {:.6g})", *phase.target, *phase.reference_distance);
}

std::string rounded_count(double count, const std::string& noun) {
  return analysis::count_text(fmt::format("{:.4g}", count), noun);
}

std::string line_of(const PhaseSummary& phase) {
  const results::PhaseRow& row = phase.row;
  std::string text = fmt::format("{:<18} {}", fmt::format("phase {}", row.phase),
                                 analysis::count_text(phase.steps(), "step"));
  if (std::isfinite(phase.epochs)) text += " (" + rounded_count(phase.epochs, "epoch") + ")";
  text += " of " + row.algorithm;
  if (row.algorithm != "allreduce") text += " on " + phase.topology;
  if (!phase.control.empty()) text += ", " + phase.control + target_text(phase);
  std::string found;
  const auto add = [&](const std::string& one) { found += (found.empty() ? ": " : ", ") + one; };
  if (std::isfinite(row.max_consensus_distance))
    add(fmt::format("largest distance {:.6g}", row.max_consensus_distance));
  if (std::isfinite(row.max_consensus_distance_after_mixing) &&
      row.max_consensus_distance_after_mixing != row.max_consensus_distance)
    add(fmt::format("{:.6g} after mixing", row.max_consensus_distance_after_mixing));
  if (std::isfinite(row.mean_rounds) && row.algorithm != "allreduce")
    add(rounded_count(row.mean_rounds, "round") + " per step");
  if (row.distance_tests > 0)
    add(rounded_count(static_cast<double>(row.distance_tests) / static_cast<double>(phase.steps()),
                      "test") +
        " per step");
  if (row.bytes_sent >= 0) add(base::bytes_text(static_cast<double>(row.bytes_sent)) + " sent");
  if (std::isfinite(row.simulated_seconds)) add(fmt::format("{:.6g} s", row.simulated_seconds));
  if (std::isfinite(row.test_accuracy))
    add(fmt::format("test accuracy {:.2f} %", 100 * row.test_accuracy));
  return base::printable(text + found) + "\n";
}

Json count(std::int64_t value) { return value == results::kNotCounted ? Json() : Json(value); }

}  // namespace

std::string describe(const std::vector<PhaseSummary>& phases) {
  if (phases.size() == 1 && phases.front().control.empty()) return "";
  std::string text;
  for (const PhaseSummary& phase : phases) text += line_of(phase);
  return text;
}

Json to_json(const std::vector<PhaseSummary>& phases) {
  Json list = Json::array();
  for (const PhaseSummary& phase : phases) {
    const results::PhaseRow& row = phase.row;
    Json object;
    object["phase"] = row.phase;
    object["start"] = row.start;
    object["end"] = row.end;
    object["steps"] = phase.steps();
    object["epochs"] = phase.epochs;
    object["algorithm"] = row.algorithm;
    object["topology"] = phase.topology;
    object["control"] = phase.control.empty() ? Json() : Json(phase.control);
    object["target_distance"] = phase.target.value_or(results::kNone);
    object["reference_distance"] = phase.reference_distance.value_or(results::kNone);
    object["max_consensus_distance"] = row.max_consensus_distance;
    object["max_consensus_distance_after_mixing"] = row.max_consensus_distance_after_mixing;
    object["mean_rounds"] = row.mean_rounds;
    object["distance_tests"] = count(row.distance_tests);
    object["bytes_sent"] = count(row.bytes_sent);
    object["simulated_seconds"] = row.simulated_seconds;
    object["test_accuracy"] = row.test_accuracy;
    list.push_back(object);
  }
  return list;
}

Json to_json(const results::Unreached& unreached) {
  if (unreached.step == 0) return {};
  Json object;
  object["step"] = unreached.step;
  object["rounds"] = unreached.rounds;
  object["distance"] = unreached.distance;
  object["target"] = unreached.target;
  return object;
}

namespace {

std::string hash_text(std::uint64_t hash) { return fmt::format("{:016x}", hash); }

std::string status_text(const run::RunSummary& summary) {
  if (summary.killed)
    return fmt::format(
        "killed; consim run {0} --resume continues it, consim repair {0} closes its file",
        base::printable(summary.output.string()));
  const std::string status(results::to_string(summary.status));
  return summary.nothing_to_do ? status + " already; nothing to do" : status;
}

std::string percent(double fraction) { return fmt::format("{:.2f} %", 100 * fraction); }

// Returns a suffix such as " (1:02:05)", or "" below one minute.
std::string in_minutes(double seconds) {
  return seconds < 60 ? "" : fmt::format(" ({})", clock_text(seconds));
}

}  // namespace

std::optional<scenarios::Scenario> scenario_of(const results::ResultFile& file) {
  try {
    return scenarios::stored_scenario(file.scenario, file.summary.path.string());
  } catch (const base::InputError&) {
    return {};
  }
}

std::int64_t steps_planned(const results::ResultFile& file, const scenarios::Scenario& scenario) {
  if (scenario.script || scenario.run.end_after_phase || file.steps.empty()) return 0;
  if (scenario.run.steps) return *scenario.run.steps;
  const results::StepRow& last = file.steps.back();
  return std::llround(static_cast<double>(*scenario.run.epochs * last.step) / last.epoch);
}

std::string run_headline(const results::ResultFile& file, const scenarios::Scenario& scenario) {
  const auto value = [&](const char* key) { return scenarios::heading_of(scenario, key); };
  std::string text = scenario.name + ": ";
  if (scenario.script)
    return base::printable(fmt::format("{}{} on {} ranks, seed {}", text, scenario.script->name(),
                                       nodes(scenario.topology), scenario.seed));
  if (scenario.phase.empty()) text += value("algorithm.kind") + " on ";
  text += topologies::to_string(scenario.topology);
  if (const std::string model = value("workload.model.name"); model != scenarios::kNotGiven)
    text += fmt::format(", {} ({} parameters)", model, file.work.parameters);
  text += fmt::format(", {}, seed {}", value("workload.dataset"), scenario.seed);
  return base::printable(text);
}

std::string describe(const run::RunSummary& s) {
  std::string text = fmt::format("result             {}\nstatus             {}\n",
                                 base::printable(s.output.string()), status_text(s));
  if (!s.reason.empty()) text += fmt::format("reason             {}\n", base::printable(s.reason));
  text += fmt::format("steps              {}{} on {}\n", s.steps_done,
                      s.steps_planned > 0 ? fmt::format(" of {}", s.steps_planned) : "",
                      analysis::count_text(s.nodes, "node"));
  text += fmt::format("simulated          {:.6g} s{}\n", s.simulated_seconds,
                      in_minutes(s.simulated_seconds));
  text +=
      fmt::format("host               {:.1f} s{}\n", s.host_seconds, in_minutes(s.host_seconds));
  if (s.samples_per_second > 0)
    text += fmt::format("throughput         {:.0f} samples/s on the host\n", s.samples_per_second);
  if (s.last_step && std::isfinite(s.last_step->consensus_distance))
    text += fmt::format("consensus distance {:.6g} (largest {:.6g})\n",
                        s.last_step->consensus_distance, largest_distance(s.phases));
  if (s.last_evaluation && std::isfinite(s.last_evaluation->train_loss)) {
    if (s.last_evaluation->step < s.steps_done)
      text += fmt::format("evaluated          after step {}\n", s.last_evaluation->step);
    text += fmt::format("training loss      {:.6g}\n", s.last_evaluation->train_loss);
    if (std::isfinite(s.last_evaluation->test_loss))
      text += fmt::format("test loss          {:.6g}\n", s.last_evaluation->test_loss);
    if (std::isfinite(s.last_evaluation->test_accuracy))
      text += fmt::format("test accuracy      {} (averaged model)\n",
                          percent(s.last_evaluation->test_accuracy));
    if (std::isfinite(s.last_evaluation->test_perplexity))
      text += fmt::format("test perplexity    {:.6g}\n", s.last_evaluation->test_perplexity);
    if (std::isfinite(s.last_evaluation->test_bleu))
      text += fmt::format("BLEU score         {:.2f} (averaged model, test sentences)\n",
                          s.last_evaluation->test_bleu);
    if (std::isfinite(s.last_evaluation->generalization_gap))
      text += fmt::format("generalization gap {} (training - test accuracy)\n",
                          percent(s.last_evaluation->generalization_gap));
    if (std::isfinite(s.last_evaluation->mean_model_gradient_norm))
      text += fmt::format("gradient norm      {:.6g} (averaged model)\n",
                          s.last_evaluation->mean_model_gradient_norm);
  }
  text += describe(s.phases);
  return text + fmt::format("trajectory hash    {}\n", hash_text(s.trajectory_hash));
}

std::string metric_lines(const results::ResultFile& file) {
  std::string text;
  for (const analysis::Quantity& metric : analysis::metric_quantities({&file}))
    if (const auto value = quantity_of(file, metric))
      text += fmt::format("{:<18} {:.6g}\n", base::printable(metric.name), *value);
  return text;
}

Json scores(const results::EvaluationRow& row) {
  Json object;
  for (const auto& column : results::table_of<results::EvaluationRow>().columns)
    if (const auto* member = std::get_if<double results::EvaluationRow::*>(&column.member);
        member != nullptr && column.name != "epoch" && column.name != "round" &&
        column.name != "simulated_time")
      object[std::string(column.name)] = row.*(*member);
  return object;
}

Json to_json(const run::RunSummary& s) {
  Json object;
  object["result"] = s.output.string();
  object["status"] = results::to_string(s.status);
  object["reason"] = s.reason;
  object["nothing_to_do"] = s.nothing_to_do;
  object["nodes"] = s.nodes;
  object["steps_done"] = s.steps_done;
  object["steps_planned"] = s.steps_planned;
  object["simulated_seconds"] = s.simulated_seconds;
  object["host_seconds"] = s.host_seconds;
  object["branched_seconds"] = s.branched_seconds ? Json(*s.branched_seconds) : Json();
  object["samples_per_second"] = s.samples_per_second;
  object["events"] = s.events ? Json(*s.events) : Json();
  object["messages"] = s.messages ? Json(*s.messages) : Json();
  object["trajectory_hash"] = hash_text(s.trajectory_hash);
  const results::StepRow step = s.last_step.value_or(results::StepRow{});
  object["consensus_distance"] = step.consensus_distance;
  object["max_consensus_distance"] = step.max_consensus_distance;
  object["largest_consensus_distance"] = largest_distance(s.phases);
  object["bytes_sent"] = step.bytes_sent;
  object["batch_train_loss"] = step.train_loss;
  object.update(scores(s.last_evaluation.value_or(results::EvaluationRow{})));
  object["phases"] = to_json(s.phases);
  object["unreached"] = to_json(s.unreached);
  return object;
}

Json to_json(const run::Outcome& outcome) {
  Json object = to_json(outcome.summary);
  object["pilot"] = outcome.pilot ? Json(*outcome.pilot) : Json();
  Json list = Json::array();
  for (const run::PilotFile& pilot : outcome.pilots) {
    Json one;
    one["phase"] = pilot.phase;
    one["result"] = pilot.result;
    one["reused"] = pilot.reused;
    list.push_back(one);
  }
  object["pilots"] = list;
  return object;
}

scenarios::Scenario load_any(const std::string& file, const std::vector<std::string>& overrides,
                             bool quiet) {
  std::vector<std::string> notes;
  // The notice on code ignores --quiet.
  scenarios::Scenario scenario = run::load_any(file, overrides, notes, print_one_note);
  if (!quiet) print_notes(notes);
  return scenario;
}

std::vector<base::Problem> located_in_scenario(const std::vector<base::Problem>& problems,
                                               const std::string& file,
                                               const std::vector<std::string>& overrides) {
  if (run::is_result_file(file)) return problems;
  return scenarios::locate(problems, file, overrides);
}

}  // namespace consim::apps
