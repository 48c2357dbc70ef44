// Turns completed logical steps into rows of the result file.
//
// When logical step t ends, the recorder waits for the measurements of the earlier steps and writes
// them. So the simulation runs at most one step ahead of the measurements, for any number of
// threads. If step t is evaluated, is the last one or ends with a checkpoint, the recorder waits
// for it too. The sink is flushed before waiting for an evaluation, so that no row stays in memory
// meanwhile. Steps that aren't measured (Plan::measured) wait for the next one that is, but no more
// than kMaxUnmeasured of them, so that the Swarm can run them node by node. Divergence is decided
// on these values only: the run pauses when a step's loss or consensus distance isn't finite.
//
// A stop request interrupts an evaluation (sim/learning/tasks/tensor_work.h). The run then pauses
// with the evaluation still due, and `begin` performs it first when the run resumes.
//
//   step = logical steps done, so the first row of record_every_steps = 1 is step 1; the initial
//          point is evaluated as step 0
//   epoch = step / steps_per_epoch
//
//   RunRecorder recorder({.plan = plan, .steps_per_epoch = 40, .phases = {{0, "dsgd"}}}, &swarm,
//                        sink);
//   Engine engine(cluster, {algorithm, &swarm, recorder});
//   while (engine.run() == Engine::Outcome::kPaused && !recorder.diverged()) save(…);
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/archive.h"
#include "base/hash.h"
#include "sim/cluster/cluster.h"
#include "sim/kernel/engine.h"
#include "sim/kernel/node_account.h"
#include "sim/learning/schedules/plan.h"
#include "sim/learning/schedules/stop_when.h"
#include "sim/learning/swarm.h"
#include "sim/results/rows.h"

namespace consim::record {

/// Receives the rows of a run, in order.
class RowSink {
 public:
  virtual ~RowSink() = default;
  /// Called before an evaluation, when the next row may be long in coming.
  virtual void flush() {}
  /// A logical step has ended, recorded or not.
  virtual void on_step_end() {}
  virtual void append(const results::StepRow& row) = 0;
  virtual void append(const results::EvaluationRow& row) = 0;
  /// Called only if the run is traced.
  virtual void append(const results::EventRow&) {}
  /// Receives the per-layer and per-node rows, before the evaluation of the same step.
  virtual void append_spread(const results::LayerRow&, const results::NodeEvaluationRow&) {}
  /// Receives the custom metrics, if there are any, before the evaluation of the same step.
  virtual void append_metrics(const results::MetricRow&) {}
  /// Whether `append_models` is to get the nodes' models, before the evaluation of the same step.
  virtual bool wants_models() const { return false; }
  virtual void append_models(std::vector<sim::NodeSnapshot>&&) {}
  /// Whether `added_values` may return any: the values that the last evaluation is stored with.
  virtual bool adds_values() const { return false; }
  virtual std::vector<results::StepValue> added_values() { return {}; }
  /// Called before the first row, with the evaluations that a resumed run already has.
  virtual void on_start(std::span<const results::EvaluationRow>,
                        std::span<const results::MetricRow>) {}
  /// Polled after each row. A reason stops the run at that evaluation, or at the next one.
  virtual std::string stop_request() { return {}; }
};

inline constexpr std::int64_t kBranchWindow = 32;
inline constexpr std::int64_t kMaxUnmeasured = 32;

/// An end of a run before its planned one.
struct EarlyEnd {
  std::int64_t steps = 0;  ///< 0: there is none
  std::string reason = {};
  bool is_foreseen = false;  ///< whether it was computed before the run got there
};

class RunRecorder final : public sim::Observer {
 public:
  /// The logical steps from `start` to the start of the next phase.
  struct Phase {
    std::int64_t start = 0;
    std::string algorithm = {};
    bool estimates = false;  ///< estimate noise, smoothness and critical distance; reset per phase
    double decay = 0.9;      ///< decay of the estimates' moving averages
    double target = results::kNone;  ///< reported for steps without a control decision
  };
  struct Config {
    sim::Plan plan;
    std::int64_t steps_per_epoch = 1;
    std::int64_t checkpoint_every = 0;  ///< logical steps; 0: none
    std::vector<std::int64_t> branch_at =
        {};                            ///< pause after each of the kBranchWindow steps before
    std::vector<Phase> phases = {{}};  ///< at least one, ascending from step 0
    int nodes = 1;
    sim::StopWhen stop_when = {};
    std::vector<std::string> metrics = {};  ///< the names of the custom metrics
    /// Returns the column `round` after this many steps. If it is null, the column is NaN.
    std::function<double(std::int64_t steps)> rounds = {};
    /// Returns the client that a node runs in a step. Null without client sampling.
    std::function<sim::NodeId(sim::NodeId, std::int64_t)> client = {};
  };
  /// Returns after how many steps a run can end that has a reason to stop after `done`. The second
  /// argument says whether `done` itself would need no further measurements.
  using EarliestEnd = std::function<std::int64_t(std::int64_t done, bool is_measured)>;

  /// `swarm` is null in a timing-only run, whose rows have no training metrics.
  RunRecorder(const Config& config, sim::Swarm* swarm, RowSink& sink);

  /// Lets a run that stops continue until `earliest`, of which `move_end` is then told. Without
  /// this call, a run stops only where it needs no further measurements, and does so at once.
  void on_stop(EarliestEnd earliest, std::function<void(std::int64_t steps)> move_end);
  /// Replaces the early end that lies ahead.
  void end_at(EarlyEnd end);
  const EarlyEnd& early_end() const { return early_end_; }

  /// Evaluates the initial model, or performs the evaluation that is due in a loaded state.
  void begin();
  bool on_step_end(const sim::StepEnd& end) override;
  /// Ends the run by measuring and writing the steps that are still pending. Save the state for
  /// resuming before this call.
  void finish();

  /// Whether the last evaluation was interrupted. It must be repeated before the run continues.
  bool evaluation_due() const { return !due_.empty(); }
  /// Whether a step's loss or consensus distance wasn't finite.
  bool diverged() const { return state_.diverged; }
  /// Says in which step that was, and on which node or client.
  const std::string& divergence() const { return divergence_; }
  /// The reason for early stopping (stop_when) after the last step; empty to continue.
  const std::string& stop_reason() const { return stop_reason_; }
  /// Whether that reason is the sink's instead.
  bool is_stopped_by_sink() const { return !stop_reason_.empty() && stop_reason_ == requested_; }
  /// Whether a checkpoint is due after the last step.
  bool checkpoint_due() const { return checkpoint_due_; }
  /// Whether the last step is within kBranchWindow steps before one of `branch_at`.
  bool branch_due() const { return branch_due_; }
  bool is_complete() const { return state_.steps_done == config_.plan.steps; }
  std::int64_t steps_done() const { return state_.steps_done; }
  /// Returns the number of steps that all nodes have ended, recorded or not.
  std::int64_t steps_ended() const { return state_.steps_done + std::ssize(pending_); }
  std::int64_t step_rows() const { return state_.step_rows; }
  std::int64_t evaluation_rows() const { return state_.evaluation_rows; }
  const std::optional<results::StepRow>& last_step() const { return last_step_; }
  const std::optional<results::EvaluationRow>& last_evaluation() const { return last_evaluation_; }
  /// The wall-clock seconds that this process has spent on evaluations.
  double evaluation_seconds() const { return evaluating_.count(); }
  /// The phases that have begun, always including the first. The last ends at steps_done().
  std::vector<results::PhaseRow> phases() const;
  /// A hash of the measurements of all steps.
  base::Hash64 hash() const { return state_.hash; }

  template <class Archive>
  void persist(Archive& archive) {
    archive(state_, pending_, stop_reason_);
    // The state may come from a run that differs from this one in phases that haven't begun.
    if constexpr (Archive::kLoading) state_.phases.resize(config_.phases.size());
    persist_row(archive, last_step_);
    persist_row(archive, last_evaluation_);
    archive.since(5, due_);
    archive.since(11, requested_);
    archive.since(17, early_end_.steps, early_end_.reason, early_end_.is_foreseen);
  }

 private:
  struct PhaseTotals {
    double max_distance = results::kNone;
    double max_distance_after_mixing = results::kNone;
    std::int64_t rounds = 0, tests = 0;  ///< sums over steps
    double end = 0;                      ///< seconds at the end of its latest step
    std::int64_t bytes = 0;              ///< bytes sent in the run until then
    double test_accuracy = results::kNone;
  };
  struct State {
    base::Hash64 hash;
    std::vector<PhaseTotals> phases;
    sim::CriticalDistance critical;
    std::int64_t steps_done = 0;
    std::int64_t step_rows = 0;
    std::int64_t evaluation_rows = 0;
    bool diverged = false;
    template <class Archive>
    void persist(Archive& archive) {
      archive(hash, phases, critical, steps_done, step_rows, evaluation_rows, diverged);
    }
  };

  template <class Archive, class Row>
  static void persist_row(Archive& archive, std::optional<Row>& row) {
    bool there = row.has_value();
    archive(there);
    if (!there) return row.reset();
    if (!row) row.emplace();
    archive(*row);
  }

  void settle(const sim::StepEnd& end);
  void check_budget(const sim::StepEnd& end);
  void stop(std::int64_t done, bool is_measured, const std::string& reason);
  std::string describe_divergence(std::int64_t step, const sim::StepMeasurement& measured) const;
  void write(const sim::StepEnd& end, results::StepRow row);
  void evaluate();
  void write(const sim::StepEnd& end, results::EvaluationRow row);
  void use(const sim::StepEnd& end, const results::EvaluationRow& scores);
  double epoch(std::int64_t steps) const;
  std::size_t phase_of(std::int64_t step) const;

  Config config_;
  sim::Swarm* swarm_;
  RowSink& sink_;
  State state_;
  std::vector<sim::StepEnd> pending_;  ///< ended, but not yet settled
  std::vector<sim::StepEnd> due_;      ///< measured, and still to be evaluated; at most one
  std::optional<results::StepRow> last_step_;
  std::optional<results::EvaluationRow> last_evaluation_;
  bool checkpoint_due_ = false;
  bool branch_due_ = false;
  std::string stop_reason_;
  EarlyEnd early_end_;
  EarliestEnd earliest_end_;
  std::function<void(std::int64_t)> move_end_;
  std::string divergence_ = "the training loss or the consensus distance isn't finite";
  std::string requested_;  ///< the sink's first stop request
  std::chrono::duration<double> evaluating_ = {};
};

// Records what each node did and when, as rows of /events.
//
//   Tracer tracer(cluster, sink);
//   Engine engine(cluster, {.algorithm = …, .observer = …, .activities = &tracer});
//
//   compute       a local step from start to end; if the node abandons it for a quorum average, up
//                 to when it would have ended
//   message       from when it is sent, even if the port is busy then, until its last byte has
//                 arrived; `node` is the sender, `to` the receiver
// collective    from when the last node has joined to its end; one row per node
//   away          an outage, if it begins before the node's last step has ended. The row of a local
//                 step that it interrupts also lasts through it
//
// A message gets its row on arrival, so one that is in flight when the run ends has none.

class Tracer final : public sim::ActivityObserver {
 public:
  Tracer(const sim::Cluster& cluster, RowSink& sink)
      : sink_(sink),
        outages_(cluster.outages, cluster.nodes, cluster.seed),
        known_until_(static_cast<std::size_t>(cluster.nodes)),
        sent_(static_cast<std::size_t>(cluster.nodes)) {}

  void computes(sim::NodeId node, std::uint32_t step, base::Interval time) override;
  void sends(const sim::Event& message, base::Time begin) override;
  void receives(const sim::Event& message) override;
  void joins(const sim::Event& end, base::Interval time, base::Bytes sent) override;

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(known_until_, sent_);
  }

 private:
  struct Sent {
    std::uint64_t sequence = 0;  ///< the event's number; 64 bits avoid padding
    base::Time begin = {};
  };

  RowSink& sink_;
  sim::Outages outages_;
  std::vector<base::Time> known_until_;  ///< by node: all earlier outages have rows
  std::vector<std::vector<Sent>> sent_;  ///< by sender: the messages in flight
};

}  // namespace consim::record
