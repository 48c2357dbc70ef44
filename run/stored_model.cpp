#include "run/stored_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/errors.h"
#include "base/option_names.h"
#include "run/assembly/machine.h"
#include "run/inputs/input_files.h"
#include "run/inputs/stored_run.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "sim/learning/learner/rounds.h"
#include "sim/learning/swarm.h"
#include "sim/results/metric_columns.h"
#include "sim/results/reader.h"
#include "sim/results/schema.h"

namespace consim::run {
namespace {

using scenarios::NetworkWorkload;
using scenarios::Scenario;

// The caller's data may differ from the run's. Their number is all that is known of those.
void use_custom_data(NetworkWorkload& workload, std::int64_t samples,
                     const EvaluationOptions& options) {
  const std::int64_t trained =
      std::get<models::GivenData>(workload.dataset).train_samples.value_or(samples);
  workload.dataset = models::GivenData{std::min(samples, trained)};
  if (samples != trained)
    options.note(
        fmt::format("train has {} samples, but the run trained on {}, so the evaluation draws from "
                    "the first {}",
                    samples, trained, std::min(samples, trained)));
  if (workload.validation_samples > 0)
    options.note("the test scores are those of test, whereas the run has used validation samples");
}

NetworkWorkload model_and_data(const Scenario& stored, const std::string& result,
                               const EvaluationOptions& options) {
  const auto* found = std::get_if<NetworkWorkload>(&stored.workload);
  if (found == nullptr)
    base::refuse_file(result, "has no neural network, only a parameter vector",
                      "expected the result of a run that trained a model");
  const bool is_custom = std::holds_alternative<models::GivenNetwork>(found->model);
  if (is_custom && !options.custom_samples)
    base::refuse_file(result, "has the weights of a model from Python, but not its code",
                      "pass the model, its loss and its data to consim.evaluate, or load the "
                      "weights with consim.open_result(…).state_dict()");
  if (!is_custom && options.custom_samples)
    base::refuse_file(result, "has a built-in model, but a custom one was passed",
                      "pass only the result, whose scenario names the model and the data");
  NetworkWorkload workload = *found;
  workload.partition = {};
  workload.start_from = {};
  if (is_custom) use_custom_data(workload, options.custom_samples(stored), options);
  return workload;
}

scenarios::RunConfig evaluated_samples(const scenarios::RunConfig& stored,
                                       const EvaluationOptions& options) {
  scenarios::RunConfig run;
  run.train_samples_evaluated = options.train_samples.value_or(stored.train_samples_evaluated);
  run.test_samples_evaluated =
      options.test_samples ? options.test_samples : stored.test_samples_evaluated;
  run.gradient_samples = options.gradient_samples.value_or(stored.gradient_samples);
  if (options.sharpness && run.gradient_samples == 0) run.gradient_samples = kSharpnessSamples;
  run.evaluate_local_models = sim::LocalModels::kNever;
  run.translations = stored.translations;
  run.evaluation_batch_size = stored.evaluation_batch_size;
  if (options.recompute_batch_norm)
    run.batch_norm_statistics = scenarios::BatchNormStatistics::kRecompute;
  return run;
}

// Returns a scenario whose only node starts from the stored model.
Scenario evaluation_scenario(const std::string& result, const EvaluationOptions& options) {
  const results::ResultFile file = results::read_description(result);
  const Scenario stored = scenarios::stored_scenario(runnable_text(file), result);
  Scenario scenario;
  scenario.seed = stored.seed;
  scenario.topology.family = topologies::Complete{1};
  scenario.workload = model_and_data(stored, result, options);
  scenario.run = evaluated_samples(stored.run, options);
  if (options.recompute_batch_norm && scenario.run.train_samples_evaluated < 2)
    base::refuse_file(result, "can't get batch-norm statistics from fewer than 2 training samples",
                      "raise " + base::spelled({"--train-samples", "train_samples"}));
  for (const std::string& code : code_in(scenario))
    options.note("this evaluation runs code: " + code);
  scenario = scenarios::parse_scenario(to_toml(scenario), {.file = result});
  for (const auto& changed : changed_inputs(file.summary.attributes.input_files, scenario))
    base::refuse_file(result, "was trained with " + changed.first, "restore that file");
  std::get<NetworkWorkload>(scenario.workload).start_from = models::StartFrom{.file = result};
  return scenario;
}

// A caller who passes a model knows nothing of the key that loads the stored one into it.
Task evaluation_task(const Scenario& scenario, const EvaluationOptions& options) try {
  return options.make_task ? options.make_task(scenario) : make_task(scenario, options.device);
} catch (const base::InputError& error) {
  std::vector<base::Problem> problems = error.problems();
  for (base::Problem& problem : problems)
    if (options.custom_samples && problem.key == "workload.start_from")
      problem = {.key = "model",
                 .what = problem.what,
                 .allowed = "expected the model that the run trained"};
  throw base::InputError(std::move(problems));
}

// Tells the learner how many rounds precede the step, if the result records that.
void restore_round(const std::string& result, std::int64_t step, sim::Learner& learner) {
  std::int64_t number = -1;
  results::read_in_pieces(result, [&](const results::ResultFile& piece) {
    for (const results::EvaluationRow& row : piece.evaluations)
      if (row.step == step && row.round >= 0) number = static_cast<std::int64_t>(row.round);
  });
  if (number < 0) return;
  sim::Rounds::Config config{.spans = {{.length = step + 1}}, .members = sim::Members(1)};
  if (number > 0) config.spans = {{.length = 1}, {.start = number, .length = step + 1}};
  learner.use_rounds(std::make_shared<sim::Rounds>(std::move(config)));
}

StoredScores named_scores(const results::EvaluationRow& row, const results::MetricRow& metrics,
                          const std::vector<std::string>& metric_names) {
  StoredScores scores{row.step};
  for (const auto& column : results::table_of<results::EvaluationRow>().columns)
    if (const auto* member = std::get_if<double results::EvaluationRow::*>(&column.member);
        member != nullptr && column.name != "epoch" && column.name != "round" &&
        column.name != "simulated_time")
      scores.values.emplace_back(column.name, row.**member);
  for (const results::MetricColumn& column : results::metric_columns(metric_names, false))
    if (column.column == "test") scores.values.emplace_back(column.name, column.of(metrics));
  return scores;
}

}  // namespace

StoredScores evaluate_stored_model(const std::string& result, const EvaluationOptions& options) {
  const std::int64_t step = results::read_model(result).step;
  const Scenario scenario = evaluation_scenario(result, options);
  const Task task = evaluation_task(scenario, options);
  if (options.custom_samples) restore_round(result, step, *task.learner);
  if (!task.note.empty()) options.note(task.note);
  if (options.recompute_batch_norm && task.learner->statistics_parts() == 0)
    options.note(
        "nothing is recomputed, since the model has no batch norm with running statistics");
  if (options.sharpness)
    options.note(fmt::format("measuring sharpness on up to {} training samples",
                             scenario.run.gradient_samples));
  sim::Swarm swarm(*task.learner, {.threads = task.learner->workers_for(options.threads),
                                   .plan = {.sharpness = options.sharpness}});
  std::optional<sim::Evaluation> scores = swarm.evaluate(step);
  CONSIM_ASSERT(scores.has_value(), result);  // nothing requests a stop
  scores->step = step;
  return named_scores(*scores, swarm.metrics(), task.learner->metric_names());
}

}  // namespace consim::run
