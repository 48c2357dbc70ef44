#include "sim/record/run_recorder.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/check.h"

namespace consim::record {

RunRecorder::RunRecorder(const Config& config, sim::Swarm* swarm, RowSink& sink)
    : config_(config), swarm_(swarm), sink_(sink) {
  CONSIM_ASSERT(!config.phases.empty() && config.phases.front().start == 0, config.phases.size());
  state_.phases.resize(config.phases.size());
  if (swarm && sink.wants_models()) swarm->keep_models();
}

double RunRecorder::epoch(std::int64_t steps) const {
  return static_cast<double>(steps) / static_cast<double>(config_.steps_per_epoch);
}

std::size_t RunRecorder::phase_of(std::int64_t step) const {
  std::size_t phase = config_.phases.size() - 1;
  while (config_.phases[phase].start > step) --phase;
  return phase;
}

void RunRecorder::on_stop(EarliestEnd earliest, std::function<void(std::int64_t)> move_end) {
  earliest_end_ = std::move(earliest);
  move_end_ = std::move(move_end);
}

void RunRecorder::end_at(EarlyEnd end) {
  early_end_ = std::move(end);
  if (early_end_.steps == 0) return;
  config_.plan.steps = early_end_.steps;
  move_end_(early_end_.steps);
}

void RunRecorder::stop(std::int64_t done, bool is_measured, const std::string& reason) {
  if (reason.empty() || (!earliest_end_ && !is_measured)) return;
  const std::int64_t steps = earliest_end_ ? earliest_end_(done, is_measured) : done;
  if (steps >= config_.plan.steps) return;
  if (steps > done) return end_at({steps, reason});
  config_.plan.steps = done;
  stop_reason_ = reason;
}

// An evaluation checks the budget together with its scores.
void RunRecorder::check_budget(const sim::StepEnd& end) {
  const std::int64_t done = std::int64_t{end.step} + 1;
  if (early_end_.steps > 0 && done != config_.stop_when.steps) return;
  if (swarm_ && config_.plan.evaluated(end.step)) return;
  stop(done, swarm_ == nullptr,
       config_.stop_when.reached(
           {.simulated_time = end.time, .bytes_sent = end.bytes_sent, .steps = done}));
}

bool RunRecorder::on_step_end(const sim::StepEnd& end) {
  if (config_.stop_when.has_budget() || config_.stop_when.steps) check_budget(end);
  if (swarm_ && config_.plan.evaluated_locally(end.step)) sink_.flush();
  const std::int64_t done = std::int64_t{end.step} + 1;
  checkpoint_due_ = config_.checkpoint_every > 0 && done % config_.checkpoint_every == 0 &&
                    !config_.plan.last(end.step);
  branch_due_ = std::ranges::any_of(config_.branch_at, [&](std::int64_t step) {
    return done < step && step - done <= kBranchWindow;
  });
  const bool is_due = checkpoint_due_ || branch_due_ || config_.plan.evaluated(end.step);
  if (is_due || config_.plan.measured(end.step) || std::ssize(pending_) >= kMaxUnmeasured ||
      (!pending_.empty() && config_.plan.measured(pending_.back().step)))
    for (const sim::StepEnd& earlier : std::exchange(pending_, {})) settle(earlier);
  if (is_due)
    settle(end);
  else
    pending_.push_back(end);
  sink_.on_step_end();
  return checkpoint_due_ || branch_due_ || state_.diverged || !stop_reason_.empty() ||
         evaluation_due();
}

void RunRecorder::begin() {
  if (swarm_ && state_.evaluation_rows == 0) due_ = {sim::StepEnd{}};
  if (evaluation_due()) evaluate();
}

void RunRecorder::finish() {
  for (const sim::StepEnd& end : pending_)
    if (!state_.diverged && config_.plan.measured(end.step)) settle(end);
  pending_.clear();
}

void RunRecorder::settle(const sim::StepEnd& end) {
  const sim::StepMeasurement measured = swarm_ ? swarm_->measure(end.step) : sim::StepMeasurement{};
  ++state_.steps_done;
  PhaseTotals& phase = state_.phases[phase_of(end.step)];
  phase.rounds += end.rounds;
  phase.tests += end.tests;
  phase.end = base::seconds(end.time);
  phase.bytes = end.bytes_sent;
  if (swarm_) {
    state_.hash.add(measured.train_loss);
    state_.hash.add(measured.consensus_distance);
    state_.hash.add(measured.consensus_distance_before_mixing);
    phase.max_distance = std::fmax(phase.max_distance, measured.consensus_distance);
    phase.max_distance_after_mixing =
        std::fmax(phase.max_distance_after_mixing, measured.consensus_distance_after_mixing);
    const bool diverges =
        (measured.has_loss && !std::isfinite(measured.train_loss)) ||
        (config_.plan.measured(end.step) && !std::isfinite(measured.consensus_distance));
    if (diverges && !std::exchange(state_.diverged, true))
      divergence_ = describe_divergence(end.step, measured);
  }
  const Phase& described = config_.phases[phase_of(end.step)];
  if (described.estimates) {
    if (end.step == described.start) state_.critical = sim::CriticalDistance(described.decay);
    state_.critical.add(measured.gradients, config_.nodes);
  }
  if (config_.plan.recorded(end.step) || state_.diverged) write(end, measured);
  if (!swarm_ && state_.steps_done == early_end_.steps) stop_reason_ = early_end_.reason;
  if (!swarm_ || !config_.plan.evaluated(end.step) || state_.diverged) return;
  due_ = {end};
  evaluate();
}

std::string RunRecorder::describe_divergence(std::int64_t step,
                                             const sim::StepMeasurement& measured) const {
  const std::vector<sim::NodeId>& nodes = measured.diverged;
  if (nodes.empty())
    return fmt::format("the {} isn't finite in step {}",
                       std::isinf(measured.train_loss) ? "training loss" : "consensus distance",
                       step + 1);
  return fmt::format(
      "the training loss of {} {}{} isn't finite in step {}", config_.client ? "client" : "node",
      config_.client ? config_.client(nodes.front(), step) : nodes.front(),
      nodes.size() > 1 ? fmt::format(" and {} more", nodes.size() - 1) : "", step + 1);
}

void RunRecorder::evaluate() {
  sink_.flush();
  const auto begin = std::chrono::steady_clock::now();
  const std::optional<sim::Evaluation> scores = swarm_->evaluate();
  evaluating_ += std::chrono::steady_clock::now() - begin;
  if (!scores) return;
  const sim::StepEnd end = due_.front();
  due_.clear();
  write(end, *scores);
  if (state_.steps_done > 0) use(end, *last_evaluation_);
}

// Updates the phase's accuracy and checks for early stopping after an evaluation.
void RunRecorder::use(const sim::StepEnd& end, const results::EvaluationRow& scores) {
  for (const double score :
       {scores.train_loss, scores.train_accuracy, scores.test_loss, scores.test_accuracy})
    state_.hash.add(score);
  state_.phases[phase_of(end.step)].test_accuracy = scores.test_accuracy;
  if (state_.steps_done == early_end_.steps) stop_reason_ = early_end_.reason;
  if (config_.plan.last(end.step)) return;
  const std::optional<std::string>& metric = config_.stop_when.metric;
  const auto k = static_cast<std::size_t>(std::ranges::find(config_.metrics, metric) -
                                          config_.metrics.begin());
  const std::string reached =
      config_.stop_when.reached({.test_accuracy = scores.test_accuracy,
                                 .test_loss = scores.test_loss,
                                 .train_loss = scores.train_loss,
                                 .simulated_time = end.time,
                                 .bytes_sent = end.bytes_sent,
                                 .metric = metric ? swarm_->metrics().test.at(k) : results::kNone,
                                 .steps = state_.steps_done});
  stop(state_.steps_done, true, reached.empty() ? requested_ : reached);
}

void RunRecorder::write(const sim::StepEnd& end, results::StepRow row) {
  row.step = std::int64_t{end.step} + 1;
  row.epoch = epoch(row.step);
  if (config_.rounds) row.round = config_.rounds(row.step);
  row.simulated_time = base::seconds(end.time);
  if (swarm_) row.learning_rate = swarm_->learning_rate(end.step);
  row.gossip_rounds = end.rounds;
  row.target_distance =
      std::isnan(end.target) ? config_.phases[phase_of(end.step)].target : end.target;
  row.distance_tests = end.tests;
  row.bytes_sent = end.bytes_sent;
  row.phase = static_cast<std::int64_t>(phase_of(end.step));
  row.max_consensus_distance = state_.phases[phase_of(end.step)].max_distance;
  if (config_.phases[phase_of(end.step)].estimates) {
    row.noise_variance = state_.critical.noise_variance();
    row.gradient_variance = state_.critical.gradient_variance();
    row.smoothness = state_.critical.smoothness();
    row.critical_distance = state_.critical.distance(
        {reach(swarm_->optimizer(end.step), row.learning_rate), config_.nodes});
  }
  sink_.append(row);
  if (requested_.empty()) requested_ = sink_.stop_request();
  last_step_ = row;
  ++state_.step_rows;
}

void RunRecorder::write(const sim::StepEnd& end, results::EvaluationRow row) {
  row.step = state_.steps_done;
  row.epoch = epoch(row.step);
  if (config_.rounds) row.round = config_.rounds(row.step);
  row.simulated_time = base::seconds(end.time);
  row.bytes_sent = end.bytes_sent;
  const sim::Spread& spread = swarm_->spread();
  sink_.append_spread({row.step, spread.layer_distance},
                      {row.step, spread.theta, spread.distance, spread.local_test_accuracy,
                       spread.local_test_accuracy_before_mixing});
  if (!config_.metrics.empty()) {
    results::MetricRow metrics = swarm_->metrics();
    metrics.step = row.step;
    sink_.append_metrics(metrics);
  }
  sink_.append_models(swarm_->take_models());
  sink_.append(row);
  if (requested_.empty()) requested_ = sink_.stop_request();
  last_evaluation_ = row;
  ++state_.evaluation_rows;
}

std::vector<results::PhaseRow> RunRecorder::phases() const {
  std::vector<results::PhaseRow> rows;
  for (std::size_t i = 0; i < config_.phases.size(); ++i) {
    const std::int64_t start = config_.phases[i].start;
    const bool last = i + 1 == config_.phases.size();
    const std::int64_t planned = last ? config_.plan.steps : config_.phases[i + 1].start;
    if (i > 0 && start >= state_.steps_done) break;
    results::PhaseRow& row = rows.emplace_back();
    row.phase = static_cast<std::int64_t>(i);
    row.start = start;
    row.end = std::min(planned, state_.steps_done);
    row.algorithm = config_.phases[i].algorithm;
    const PhaseTotals& totals = state_.phases[i];
    row.max_consensus_distance = totals.max_distance;
    row.max_consensus_distance_after_mixing = totals.max_distance_after_mixing;
    row.distance_tests = totals.tests;
    row.test_accuracy = totals.test_accuracy;
    if (row.end > start)
      row.mean_rounds = static_cast<double>(totals.rounds) / static_cast<double>(row.end - start);
    const PhaseTotals before = i == 0 ? PhaseTotals{} : state_.phases[i - 1];
    row.simulated_seconds = totals.end - before.end;
    row.bytes_sent = totals.bytes - before.bytes;
  }
  return rows;
}

namespace {

std::int64_t nanoseconds(base::Time time) { return (time - base::kStart).count(); }

results::EventRow row_of(const char* kind, sim::NodeId node, base::Interval time) {
  return {.node = node,
          .kind = kind,
          .start_ns = nanoseconds(time.begin),
          .end_ns = nanoseconds(time.end)};
}

}  // namespace

void Tracer::computes(sim::NodeId node, std::uint32_t step, base::Interval time) {
  results::EventRow row = row_of("compute", node, time);
  row.step = step;
  sink_.append(row);
  if (!outages_.any()) return;
  base::Time& known = known_until_[static_cast<std::size_t>(node)];
  for (const base::Interval& away : outages_.in(node, {known, time.end}))
    sink_.append(row_of("away", node, away));
  known = time.end;
}

void Tracer::sends(const sim::Event& message, base::Time begin) {
  sent_[static_cast<std::size_t>(message.source)].push_back({message.sequence, begin});
}

void Tracer::receives(const sim::Event& message) {
  std::vector<Sent>& sent = sent_[static_cast<std::size_t>(message.source)];
  const auto found = std::ranges::find(sent, message.sequence, &Sent::sequence);
  CONSIM_ASSERT(found != sent.end(), message.source, message.sequence);
  results::EventRow row = row_of("message", message.source, {found->begin, message.time});
  row.to = message.target;
  row.bytes = message.size().count;
  row.step = message.tag.step;
  sent.erase(found);
  sink_.append(row);
}

void Tracer::joins(const sim::Event& end, base::Interval time, base::Bytes sent) {
  results::EventRow row = row_of("collective", end.target, time);
  row.bytes = sent.count;
  row.step = end.tag.step;
  sink_.append(row);
}

}  // namespace consim::record
