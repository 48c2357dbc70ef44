// The rows of a result file, as plain structs. Each member is the column of the same name, with the
// units that docs/result-file.md lists.
#pragma once

#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/archive.h"

namespace consim::results {

inline constexpr double kNone = std::numeric_limits<double>::quiet_NaN();

/// The value of an integer that wasn't recorded, such as a column that an older file lacks.
inline constexpr std::int64_t kNotCounted = -1;
/// The receiver of an event that isn't a message.
inline constexpr std::int64_t kNoNode = -1;

/// Whether a column is in every file, only in runs with estimates, or (kAdded) in all files except
/// those of earlier versions. Where a column is absent, rows hold NaN or kNotCounted.
enum class Presence : std::uint8_t { kAlways, kWithEstimates, kAdded };

/// Whether higher or lower values are better. kNeither applies to distances and norms.
enum class Better : std::uint8_t { kNeither, kMore, kLess };
/// kLocalTest stands for the tests of the nodes' own models.
enum class Samples : std::uint8_t { kOther, kTest, kLocalTest };
/// A fraction is shown in percent. A loss is a value of the loss function, which users may replace.
enum class Score : std::uint8_t { kOther, kFraction, kLoss };

/// What a column measures. Tables, figures, studies and comparisons decide by this declaration.
struct Measure {
  constexpr Measure(const char* its_units = "1", Better direction = Better::kNeither)
      : units(its_units), better(direction) {}
  constexpr Measure(Score kind, Better direction, Samples scored)
      : units("1"), better(direction), score(kind), samples(scored) {}

  std::string_view units;  ///< "s", "ns", "B" or "1"
  Better better;
  Score score = Score::kOther;
  Samples samples = Samples::kOther;
};
inline constexpr Measure kSeconds{"s", Better::kLess}, kTraffic{"B", Better::kLess},
    kTrainLoss{Score::kLoss, Better::kLess, Samples::kOther},
    kTestLoss{Score::kLoss, Better::kLess, Samples::kTest},
    kLocalLoss{Score::kLoss, Better::kLess, Samples::kLocalTest},
    kTrainAccuracy{Score::kFraction, Better::kMore, Samples::kOther},
    kTestAccuracy{Score::kFraction, Better::kMore, Samples::kTest},
    kLocalAccuracy{Score::kFraction, Better::kMore, Samples::kLocalTest},
    kTestMetric{Score::kOther, Better::kNeither, Samples::kTest},
    kLocalMetric{Score::kOther, Better::kNeither, Samples::kLocalTest};

template <class Row>
struct Column {
  std::string_view name;
  Measure measure;
  std::string_view description;
  std::variant<double Row::*, std::int64_t Row::*, std::string Row::*, std::vector<double> Row::*>
      member;
  Presence presence = Presence::kAlways;
};

/// The columns of a table, in order. One line here puts a member of the row into the result file,
/// its documentation, tables, figures and checkpoints. (For /events, EventRow::persist saves it.)
template <class Row>
inline constexpr int kColumns = 0;

/// Saves or loads a row. New columns are added at the end, so a row from an earlier version has
/// only the first ones. `before` is the number of columns in checkpoint formats before 7.
template <class Row, class Archive>
void persist_columns(Archive& archive, Row& row, std::uint64_t before) {
  std::uint64_t count = Archive::kLoading ? before : kColumns<Row>.size();
  archive.since(7, count);
  base::require_loaded(count <= kColumns<Row>.size(), "columns that this program doesn't know");
  for (const Column<Row>& column : std::span(kColumns<Row>).first(count))
    std::visit([&](auto member) { archive(row.*member); }, column.member);
}

/// A number that the user's code has reported, under a name of its choice.
struct StepValue {
  std::string name = {};
  double value = kNone;

  template <class Archive>
  void persist(Archive& archive) {
    archive(name, value);
  }
};

/// Returns the entry with this name, or NaN.
inline double value_of(const std::vector<StepValue>& values, std::string_view name) {
  for (const StepValue& one : values)
    if (one.name == name) return one.value;
  return kNone;
}

/// A row of /steps: one logical step, once the last node has finished it.
struct StepRow {
  std::int64_t step = 0;
  double epoch = 0;
  double simulated_time = 0;  ///< s
  double learning_rate = kNone;
  double train_loss = kNone;  ///< mean over the nodes' mini-batches
  double consensus_distance = kNone;
  double consensus_distance_before_mixing = kNone;
  double consensus_distance_after_mixing = kNone;
  double gradient_norm = kNone;        ///< ‖(1/n) Σ g_i‖
  double local_gradient_norm = kNone;  ///< sqrt((1/n) Σ ‖g_i‖²)
  double update_norm = kNone;          ///< ‖x̄(t+1) − x̄(t)‖
  std::int64_t gossip_rounds = 0;
  std::int64_t bytes_sent = 0;  ///< B, cumulative over all nodes
  double target_distance = kNone;
  double parameter_norm = kNone;  ///< ‖x̄‖
  std::int64_t phase = 0;
  double theta = kNone;
  double max_consensus_distance = kNone;
  double noise_variance = kNone, smoothness = kNone, critical_distance = kNone;  ///< with control
  double gradient_variance = kNone;                                              ///< with control
  std::int64_t distance_tests = kNotCounted;
  double round = kNone;
  std::vector<StepValue> values = {};  ///< means over the nodes, which /step_values stores

  double value(std::string_view name) const { return value_of(values, name); }

  template <class Archive>
  void persist(Archive& archive) {
    persist_columns(archive, *this, 23);
    archive.since(15, values);
  }
};
template <>
inline constexpr auto kColumns<StepRow> = std::to_array<Column<StepRow>>({
    {"step", "1", "logical steps done, from 1", &StepRow::step},
    {"epoch", "1", "passes over the training data", &StepRow::epoch},
    {"simulated_time", kSeconds, "when the last node finished the step", &StepRow::simulated_time},
    {"learning_rate", "1", "learning rate of the step", &StepRow::learning_rate},
    {"train_loss", kTrainLoss, "mean loss of the nodes' mini-batches", &StepRow::train_loss},
    {"consensus_distance", "1", "sqrt((1/n) sum norm(x_i - mean)^2) at the end of the step",
     &StepRow::consensus_distance},
    {"consensus_distance_before_mixing", "1", "consensus distance before the mixing",
     &StepRow::consensus_distance_before_mixing},
    {"consensus_distance_after_mixing", "1",
     "consensus distance after the mixing, which control keeps at the target",
     &StepRow::consensus_distance_after_mixing, Presence::kAdded},
    {"gradient_norm", "1", "norm of the gradient averaged over the nodes", &StepRow::gradient_norm},
    {"local_gradient_norm", "1", "root of the nodes' mean squared gradient norm",
     &StepRow::local_gradient_norm},
    {"update_norm", "1", "norm of the change of the averaged parameters", &StepRow::update_norm},
    {"gossip_rounds", "1", "exchanges with neighbors in the step", &StepRow::gossip_rounds},
    {"bytes_sent", kTraffic, "bytes sent by all nodes since the start", &StepRow::bytes_sent},
    {"target_distance", "1", "target of the consensus control; 0: exact averages; NaN: no target",
     &StepRow::target_distance},
    {"parameter_norm", "1", "norm of the averaged parameters", &StepRow::parameter_norm},
    {"phase", "1", "phase of training, a row of /phases", &StepRow::phase},
    {"theta", "1", "disagreement between neighbors before the first exchange", &StepRow::theta},
    {"max_consensus_distance", "1",
     "running maximum of the consensus distance over all steps of the phase, recorded or not",
     &StepRow::max_consensus_distance},
    {"noise_variance", "1", "estimated variance of a node's gradient", &StepRow::noise_variance,
     Presence::kWithEstimates},
    {"smoothness", "1", "estimated Lipschitz constant of the gradient", &StepRow::smoothness,
     Presence::kWithEstimates},
    {"critical_distance", "1", "estimated critical consensus distance", &StepRow::critical_distance,
     Presence::kWithEstimates},
    {"gradient_variance", "1",
     "variance of the nodes' gradients: sampling noise plus data heterogeneity",
     &StepRow::gradient_variance, Presence::kWithEstimates},
    {"distance_tests", "1", "tests of the consensus distance in the step (theta and sketch)",
     &StepRow::distance_tests, Presence::kAdded},
    {"round", "1", "rounds done, with the fraction of the current one", &StepRow::round,
     Presence::kAdded},
});

/// A row of /step_values: one of StepRow::values. A new name needs no new dataset, which a file
/// can't get while it is being read.
struct StepValueRow {
  std::int64_t step = 0;
  std::string name = {};
  double value = kNone;
};
template <>
inline constexpr auto kColumns<StepValueRow> = std::to_array<Column<StepValueRow>>({
    {"step", "1", "logical steps done, as in /steps", &StepValueRow::step},
    {"name", "1", "key in the step's dict, or the logged name", &StepValueRow::name},
    {"value", "1", "mean of the values that nodes reported in the step", &StepValueRow::value},
});

/// /evaluations: the averaged model after a logical step.
struct EvaluationRow {
  std::int64_t step = 0;
  double epoch = 0;
  double simulated_time = 0;  ///< s
  double train_loss = kNone, train_accuracy = kNone;
  double test_loss = kNone, test_accuracy = kNone;
  double local_test_accuracy_mean = kNone, local_test_accuracy_min = kNone,
         local_test_accuracy_max = kNone;
  double mean_model_gradient_norm = kNone;           ///< ‖∇f(x̄)‖ on the gradient sample
  double generalization_gap = kNone;                 ///< train_accuracy − test_accuracy
  double test_bleu = kNone;                          ///< translation only
  double test_perplexity = kNone;                    ///< language models only
  double test_top5_accuracy = kNone;                 ///< only with more than 5 classes
  double local_test_accuracy_before_mixing = kNone;  ///< mean over the nodes
  double hessian_eigenvalue = kNone;                 ///< largest, on the gradient sample
  double hessian_trace = kNone, hessian_trace_error = kNone;
  std::int64_t bytes_sent = kNotCounted;  ///< B, cumulative over all nodes
  double round = kNone;
  double local_test_accuracy_weighted = kNone;
  double local_test_loss_mean = kNone, local_test_loss_min = kNone, local_test_loss_max = kNone,
         local_test_loss_weighted = kNone;
  std::vector<StepValue> values = {};  ///< from callbacks, which /evaluation_values stores

  double value(std::string_view name) const { return value_of(values, name); }

  template <class Archive>
  void persist(Archive& archive) {
    persist_columns(archive, *this, 20);
    archive.since(16, values);
  }
};
template <>
inline constexpr auto kColumns<EvaluationRow> = std::to_array<Column<EvaluationRow>>({
    {"step", "1", "logical steps done when the averaged model was evaluated, from 0",
     &EvaluationRow::step},
    {"epoch", "1", "passes over the training data", &EvaluationRow::epoch},
    {"simulated_time", kSeconds, "when the last node finished the step",
     &EvaluationRow::simulated_time},
    {"train_loss", kTrainLoss, "loss of the averaged model on training samples",
     &EvaluationRow::train_loss},
    {"train_accuracy", kTrainAccuracy, "fraction of training samples classified correctly",
     &EvaluationRow::train_accuracy},
    {"test_loss", kTestLoss, "loss of the averaged model on the test samples",
     &EvaluationRow::test_loss},
    {"test_accuracy", kTestAccuracy, "fraction of test samples classified correctly",
     &EvaluationRow::test_accuracy},
    {"local_test_accuracy_mean", kLocalAccuracy, "mean test accuracy of the nodes' own models",
     &EvaluationRow::local_test_accuracy_mean},
    {"local_test_accuracy_min", kLocalAccuracy, "lowest test accuracy of the nodes' own models",
     &EvaluationRow::local_test_accuracy_min},
    {"local_test_accuracy_max", kLocalAccuracy, "highest test accuracy of the nodes' own models",
     &EvaluationRow::local_test_accuracy_max},
    {"mean_model_gradient_norm", "1",
     "norm of the gradient of the averaged model on run.gradient_samples training samples",
     &EvaluationRow::mean_model_gradient_norm, Presence::kAdded},
    {"generalization_gap", Measure(Score::kFraction, Better::kNeither, Samples::kTest),
     "train_accuracy - test_accuracy", &EvaluationRow::generalization_gap, Presence::kAdded},
    {"test_bleu", Measure(Score::kOther, Better::kMore, Samples::kTest),
     "BLEU score of the translated test sentences, 0 to 100", &EvaluationRow::test_bleu,
     Presence::kAdded},
    {"test_perplexity", Measure(Score::kOther, Better::kLess, Samples::kTest),
     "perplexity of a language model: exp of the mean test cross-entropy per token",
     &EvaluationRow::test_perplexity, Presence::kAdded},
    {"test_top5_accuracy", kTestAccuracy, "top-5 accuracy on the test samples",
     &EvaluationRow::test_top5_accuracy, Presence::kAdded},
    {"local_test_accuracy_before_mixing", kLocalAccuracy,
     "mean test accuracy of the nodes' own models before the step's mixing",
     &EvaluationRow::local_test_accuracy_before_mixing, Presence::kAdded},
    {"hessian_eigenvalue", "1",
     "largest eigenvalue of the Hessian of the averaged model on run.gradient_samples samples",
     &EvaluationRow::hessian_eigenvalue, Presence::kAdded},
    {"hessian_trace", "1", "estimated trace of the same Hessian", &EvaluationRow::hessian_trace,
     Presence::kAdded},
    {"hessian_trace_error", "1", "standard error of hessian_trace",
     &EvaluationRow::hessian_trace_error, Presence::kAdded},
    {"bytes_sent", kTraffic, "bytes sent by all nodes since the start", &EvaluationRow::bytes_sent,
     Presence::kAdded},
    {"round", "1", "rounds done, with the fraction of the current one", &EvaluationRow::round,
     Presence::kAdded},
    {"local_test_accuracy_weighted", kLocalAccuracy,
     "mean test accuracy of the nodes' own models, weighted by their test samples",
     &EvaluationRow::local_test_accuracy_weighted, Presence::kAdded},
    {"local_test_loss_mean", kLocalLoss, "mean test loss of the nodes' own models",
     &EvaluationRow::local_test_loss_mean, Presence::kAdded},
    {"local_test_loss_min", kLocalLoss, "lowest test loss of the nodes' own models",
     &EvaluationRow::local_test_loss_min, Presence::kAdded},
    {"local_test_loss_max", kLocalLoss, "highest test loss of the nodes' own models",
     &EvaluationRow::local_test_loss_max, Presence::kAdded},
    {"local_test_loss_weighted", kLocalLoss,
     "mean test loss of the nodes' own models, weighted by their test samples",
     &EvaluationRow::local_test_loss_weighted, Presence::kAdded},
});

/// A row of /evaluation_values: one of EvaluationRow::values.
struct EvaluationValueRow {
  std::int64_t step = 0;
  std::string name = {};
  double value = kNone;
};
template <>
inline constexpr auto kColumns<EvaluationValueRow> = std::to_array<Column<EvaluationValueRow>>({
    {"step", "1", "logical steps done, as in /evaluations", &EvaluationValueRow::step},
    {"name", "1", "key in the callback's dict", &EvaluationValueRow::name},
    {"value", "1", "the callback's value", &EvaluationValueRow::value},
});

/// A row of /layers: the consensus distance Ξ of each layer, at an evaluation.
struct LayerRow {
  std::int64_t step = 0;
  std::vector<double> consensus_distance = {};

  template <class Archive>
  void persist(Archive& archive) {
    persist_columns(archive, *this, 2);
  }
};
template <>
inline constexpr auto kColumns<LayerRow> = std::to_array<Column<LayerRow>>({
    {"step", "1", "logical steps done", &LayerRow::step},
    {"consensus_distance", "1",
     "consensus distance of the layer's parameters at the end of the step",
     &LayerRow::consensus_distance},
});

/// A row of /node_evaluations: one value per node, at an evaluation.
struct NodeEvaluationRow {
  std::int64_t step = 0;
  std::vector<double> theta = {};                ///< ‖Σ_j w_ij x_j − x_i‖ before the first exchange
  std::vector<double> distance = {};             ///< ‖x_i − x̄‖ at the step's end
  std::vector<double> local_test_accuracy = {};  ///< accuracy of the local model
  std::vector<double> local_test_accuracy_before_mixing = {};

  template <class Archive>
  void persist(Archive& archive) {
    persist_columns(archive, *this, 5);
  }
};
template <>
inline constexpr auto kColumns<NodeEvaluationRow> = std::to_array<Column<NodeEvaluationRow>>({
    {"step", "1", "logical steps done", &NodeEvaluationRow::step},
    {"theta", "1", "norm(sum_j w_ij x_j - x_i) before the first exchange",
     &NodeEvaluationRow::theta},
    {"distance", "1", "norm(x_i - mean) at the end of the step", &NodeEvaluationRow::distance},
    {"local_test_accuracy", kLocalAccuracy, "test accuracy of the node's own model",
     &NodeEvaluationRow::local_test_accuracy},
    {"local_test_accuracy_before_mixing", kLocalAccuracy,
     "test accuracy of the node's own model before the step's mixing",
     &NodeEvaluationRow::local_test_accuracy_before_mixing, Presence::kAdded},
});

/// A row of /metrics: one value for each of the caller's own metrics, at an evaluation.
struct MetricRow {
  std::int64_t step = 0;
  std::vector<double> test = {};
  std::vector<double> local_test_mean = {}, local_test_min = {}, local_test_max = {};
  std::vector<double> local_test_weighted = {};

  template <class Archive>
  void persist(Archive& archive) {
    persist_columns(archive, *this, 5);
  }
};
template <>
inline constexpr auto kColumns<MetricRow> = std::to_array<Column<MetricRow>>({
    {"step", "1", "logical steps done", &MetricRow::step},
    {"test", kTestMetric, "metric of the averaged model on the test samples", &MetricRow::test},
    {"local_test_mean", kLocalMetric, "mean of the metric over the nodes' own models",
     &MetricRow::local_test_mean},
    {"local_test_min", kLocalMetric, "its lowest value among the nodes",
     &MetricRow::local_test_min},
    {"local_test_max", kLocalMetric, "its highest value among the nodes",
     &MetricRow::local_test_max},
    {"local_test_weighted", kLocalMetric, "its mean over the nodes, weighted by their test samples",
     &MetricRow::local_test_weighted, Presence::kAdded},
});

/// A row of /phases. `start` and `end` are logical steps, and `end` is exclusive.
struct PhaseRow {
  std::int64_t phase = 0;
  std::int64_t start = 0, end = 0;
  std::string algorithm = {};
  double max_consensus_distance = kNone;
  double mean_rounds = kNone;
  double simulated_seconds = kNone;           ///< s, since the end of the previous phase
  std::int64_t bytes_sent = kNotCounted;      ///< B, by all nodes during the phase
  std::int64_t distance_tests = kNotCounted;  ///< sum over steps
  double test_accuracy = kNone;               ///< at the phase's last evaluation
  double max_consensus_distance_after_mixing = kNone;
};
template <>
inline constexpr auto kColumns<PhaseRow> = std::to_array<Column<PhaseRow>>({
    {"phase", "1", "phase of training, from 0", &PhaseRow::phase},
    {"start", "1", "logical steps done at its start", &PhaseRow::start},
    {"end", "1", "logical steps done at its end", &PhaseRow::end},
    {"algorithm", "1", "kind of algorithm", &PhaseRow::algorithm},
    {"max_consensus_distance", "1", "maximum over all steps of the phase, recorded or not",
     &PhaseRow::max_consensus_distance},
    {"mean_rounds", "1", "gossip rounds per step, on average", &PhaseRow::mean_rounds},
    {"max_consensus_distance_after_mixing", "1",
     "maximum consensus distance after mixing: Xi_max, which fraction_of_max refers to",
     &PhaseRow::max_consensus_distance_after_mixing, Presence::kAdded},
    {"simulated_seconds", kSeconds,
     "simulated time from the end of the previous phase to the end of this one",
     &PhaseRow::simulated_seconds, Presence::kAdded},
    {"bytes_sent", kTraffic, "bytes sent by all nodes during the phase", &PhaseRow::bytes_sent,
     Presence::kAdded},
    {"distance_tests", "1", "tests of the consensus distance in the phase",
     &PhaseRow::distance_tests, Presence::kAdded},
    {"test_accuracy", kTestAccuracy, "test accuracy in the last evaluation of the phase",
     &PhaseRow::test_accuracy, Presence::kAdded},
});

/// A row of /nodes: a node's totals; compute + communication + idle = the run's simulated seconds.
/// Communication is the time in which the node isn't computing while a message to or from it is in
/// flight, or a collective that it has joined is running.
struct NodeRow {
  std::int64_t node = 0;
  double compute_seconds = 0, communication_seconds = 0, idle_seconds = 0;
  std::int64_t bytes_sent = 0, bytes_received = 0, steps = 0;
  double peak_memory = kNone;
};
template <>
inline constexpr auto kColumns<NodeRow> = std::to_array<Column<NodeRow>>({
    {"node", "1", "number of the node, from 0", &NodeRow::node},
    {"compute_seconds", kSeconds, "simulated time spent computing", &NodeRow::compute_seconds},
    {"communication_seconds", kSeconds, "simulated time spent communicating without computing",
     &NodeRow::communication_seconds},
    {"idle_seconds", kSeconds, "simulated time spent waiting", &NodeRow::idle_seconds},
    {"bytes_sent", kTraffic, "bytes sent by the node", &NodeRow::bytes_sent},
    {"bytes_received", kTraffic, "bytes received by the node", &NodeRow::bytes_received},
    {"steps", "1", "local steps that the node finished", &NodeRow::steps},
    {"peak_memory", "B",
     "peak of the tensors on the node's device; only for scripts whose operators are counted",
     &NodeRow::peak_memory, Presence::kAdded},
});

/// A row of /clients: the model of a client in the last evaluation of all clients.
struct ClientRow {
  std::int64_t client = 0, rounds = 0, test_samples = 0;
  double local_test_accuracy = kNone, local_test_loss = kNone;
  std::vector<double> local_test = {};  ///< one value for each custom metric
};
template <>
inline constexpr auto kColumns<ClientRow> = std::to_array<Column<ClientRow>>({
    {"client", "1", "number of the client, from 0", &ClientRow::client},
    {"rounds", "1", "rounds for which the client has been sampled", &ClientRow::rounds},
    {"test_samples", "1", "samples, or tokens, on which its model was last evaluated",
     &ClientRow::test_samples},
    {"local_test_accuracy", kLocalAccuracy,
     "test accuracy of the client's own model in that evaluation", &ClientRow::local_test_accuracy},
    {"local_test_loss", kLocalLoss, "test loss of that model", &ClientRow::local_test_loss,
     Presence::kAdded},
    {"local_test", kLocalMetric, "each custom metric of that model, if the run has any",
     &ClientRow::local_test, Presence::kAdded},
});

/// A row of /events: one activity of one node. Recorded only if the run is traced.
struct EventRow {
  std::int64_t node = 0;
  std::string kind = {};  ///< compute, message, collective or away
  std::int64_t start_ns = 0, end_ns = 0;
  std::int64_t bytes = 0;  ///< sent by the node
  std::int64_t to = kNoNode;
  std::int64_t step = 0;  ///< the local step that it belongs to

  template <class Archive>
  void persist(Archive& archive) {
    archive(node, kind, start_ns, end_ns, bytes, to, step);
  }
};
template <>
inline constexpr auto kColumns<EventRow> = std::to_array<Column<EventRow>>({
    // A trace has no index of its own, so the start time is the dimension scale.
    {"start_ns", "ns", "simulated time at which the event began", &EventRow::start_ns},
    {"node", "1", "the active node; for a message, its sender", &EventRow::node},
    {"kind", "1", "compute, message, collective, or away (an outage)", &EventRow::kind},
    {"end_ns", "ns", "simulated time at which the event ended", &EventRow::end_ns},
    {"bytes", "B", "bytes that the node sent", &EventRow::bytes},
    {"to", "1", "node that receives the message; -1 for other events", &EventRow::to},
    {"step", "1", "local step that the event belongs to, from 0", &EventRow::step},
});

enum class Status { kRunning, kComplete, kInterrupted, kDiverged, kFailed };

/// Whether the run is complete or has diverged, so that there is nothing to resume.
constexpr bool has_ended(Status status) {
  return status == Status::kComplete || status == Status::kDiverged;
}

}  // namespace consim::results
