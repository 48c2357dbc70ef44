#include "run/forecast.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstring>
#include <string>
#include <system_error>

#include "base/errors.h"
#include "base/files.h"
#include "base/memory.h"
#include "run/assembly/client_rounds.h"
#include "run/execute.h"
#include "run/memory.h"
#include "run/notes/run_notes.h"
#include "scenarios/loading/control_references.h"
#include "sim/learning/tasks/row_memory.h"
#include "sim/record/checkpoint_file.h"
#include "sim/results/schema.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;
using Clock = std::chrono::steady_clock;

double seconds_since(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

// Returns the mean number of gradients in the steps begin, …, end − 1.
double gradients_per_step(const Assembly& parts, std::int64_t begin, std::int64_t end) {
  std::int64_t gradients = 0;
  for (base::NodeId node = 0; node < parts.machine.cluster.nodes; ++node)
    gradients += trained_steps(parts, node, begin, end);
  return static_cast<double>(std::max<std::int64_t>(1, gradients)) /
         static_cast<double>(end - begin);
}

// Stops the run when the time of a step is known.
class Stopwatch final : public record::RowSink {
 public:
  explicit Stopwatch(std::atomic<bool>& stop) : stop_(stop) {}

  // Called at the end of each step; a step's metrics become available one step later.
  void on_step_end() override {
    const double passed = seconds_since(begin_);
    // The first step is slower than the others, since LibTorch initializes its operators.
    ++ended_;
    if (ended_ == 1 || (ended_ == 2 && passed < kLong)) {
      first_ = ended_;
      begin_ = Clock::now();
    } else if (passed > kLong || (passed > 2 && ended_ >= first_ + 3)) {
      window_ = passed;
      stop_ = true;
    }
  }
  void append(const results::EventRow&) override { ++events_; }
  void append(const results::StepRow&) override {}
  void append(const results::EvaluationRow&) override {
    if (window_ == 0) ++evaluations_;
  }

  /// Returns whether the run was stopped because the step time is known.
  bool has_pace() const { return window_ > 0; }
  /// Returns the mean number of trace events per step.
  double events() const { return static_cast<double>(events_) / ended_; }
  /// Returns the gradients per timed step. With local epochs, later steps may have fewer.
  double gradients(const Assembly& parts) const {
    return gradients_per_step(parts, first_, ended_);
  }
  /// Returns the seconds per step, given the seconds per evaluation.
  double step(double evaluation) const {
    return std::max(0.0, window_ - evaluations_ * evaluation) / (ended_ - first_);
  }

 private:
  static constexpr double kLong = 10;  ///< seconds after which one step is enough

  std::atomic<bool>& stop_;
  Clock::time_point begin_{};
  double window_ = 0;  ///< seconds taken by the steps after first_
  int first_ = 1;
  std::int64_t events_ = 0;
  int ended_ = 0;        ///< completed steps
  int evaluations_ = 0;  ///< evaluations within the window
};

/// Durations for one worker, in seconds.
struct EvaluationTimes {
  double averaged = 0;  ///< evaluating the averaged model
  double local = 0;     ///< evaluating all local models
  double client = 0;    ///< evaluating one of them
  double step = 0;      ///< one local step of one node, if it was asked for
};

// Times one batch of each kind of evaluation on the initial model, and extrapolates.
EvaluationTimes time_evaluations(const sim::Learner& learner, bool with_step) {
  const sim::ParameterLayout& layout = learner.layout();
  const std::size_t row = static_cast<std::size_t>(layout.dimension) * size_of(layout.scalar);
  sim::RowMemory memory(row);
  std::vector<std::byte> bytes(static_cast<std::size_t>(layout.buffers) * size_of(layout.scalar));
  const sim::Row x(layout.scalar, memory.take(), layout.dimension),
      buffers(layout.scalar, bytes.data(), layout.buffers),
      gradient(layout.scalar, memory.take(), layout.dimension);
  learner.initial_point(0, x, buffers);
  const std::unique_ptr<sim::LearnerWorker> worker = learner.make_worker();
  const auto seconds_of = [](std::int64_t parts, const auto& compute_part) {
    if (parts == 0) return 0.0;
    const Clock::time_point begin = Clock::now();
    compute_part();
    return static_cast<double>(parts) * seconds_since(begin);
  };
  const auto evaluate = [&](sim::Split split) {
    return seconds_of(learner.evaluation_parts(split),
                      [&] { worker->evaluate(split, 0, x, buffers); });
  };
  EvaluationTimes times;
  times.averaged =
      evaluate(sim::Split::kTrain) + evaluate(sim::Split::kTest) +
      seconds_of(learner.gradient_parts(),
                 [&] { worker->sample_gradient(0, x, buffers, gradient); }) +
      seconds_of(learner.statistics_parts(), [&] { worker->statistics(0, x, buffers); });
  times.client = evaluate(sim::Split::kLocalTest);
  times.local = learner.nodes() * times.client;
  if (!with_step) return times;
  const auto take_gradient = [&] { worker->loss_and_gradient({}, x, buffers, gradient); };
  take_gradient();  // the first one is slower
  // The optimizer, mixing and metrics cost about as much as this many copies of a row.
  constexpr int kCopies = 12;
  times.step = seconds_of(1, take_gradient) +
               seconds_of(kCopies, [&] { std::memcpy(x.data(), gradient.data(), row); });
  return times;
}

std::int64_t number_of_evaluations(const sim::Plan& plan) {
  const std::int64_t every = plan.evaluate_every > 0 ? plan.evaluate_every : plan.steps;
  return 1 + (plan.steps + every - 1) / every;  // including the one at step 0
}

// Returns the single-threaded time of all evaluations in the run.
double seconds_of_evaluations(const sim::Plan& plan, const EvaluationTimes& times) {
  const auto all = static_cast<double>(number_of_evaluations(plan));
  const double local = plan.local_models == sim::LocalModels::kNever ? 0
                       : plan.local_models == sim::LocalModels::kEnd ? 1
                                                                     : all - 1;
  return all * times.averaged + local * ((plan.before_mixing ? 2 : 1) * times.local +
                                         plan.evaluated_clients * times.client);
}

template <class Row>
double bytes_of_rows(std::int64_t rows, std::int64_t across = 1) {
  return static_cast<double>(rows * across) *
         static_cast<double>(8 * results::table_of<Row>().columns.size());
}

// Estimates the bytes that the full run writes in addition to the trial's files.
double remaining_bytes(const scenarios::Scenario& scenario, const Assembly& parts, double events,
                       std::int64_t steps_done) {
  const std::int64_t steps = parts.plan.steps - steps_done;
  const auto traced = static_cast<std::int64_t>(events * static_cast<double>(steps));
  double bytes = bytes_of_rows<results::StepRow>(steps / parts.plan.record_every) +
                 bytes_of_rows<results::EventRow>(traced);
  if (!parts.machine.learner) return bytes;
  const sim::ParameterLayout& layout = parts.machine.learner->layout();
  const std::int64_t evaluated = number_of_evaluations(parts.plan);
  bytes += bytes_of_rows<results::EvaluationRow>(evaluated) +
           bytes_of_rows<results::NodeEvaluationRow>(evaluated, parts.machine.cluster.nodes) +
           bytes_of_rows<results::LayerRow>(evaluated, std::ssize(layout.blocks));
  const int models = scenario.output.models == scenarios::StoredModels::kNone ? 0
                     : scenario.output.models == scenarios::StoredModels::kAveraged
                         ? 1
                         : 1 + parts.machine.cluster.nodes;
  return bytes + static_cast<double>(models * (layout.dimension + layout.buffers)) *
                     static_cast<double>(size_of(layout.scalar));
}

double size_of_file(const fs::path& file) {
  std::error_code none;
  const std::uintmax_t size = fs::file_size(file, none);
  return none ? 0 : static_cast<double>(size);
}

// Returns the steps of the run and of its pilots.
double steps_with_pilots(const Assembly& parts,
                         const std::vector<scenarios::ControlReference>& references) {
  std::int64_t steps = parts.plan.steps;
  for (const scenarios::ControlReference& reference : references)
    if (reference.is_pilot())
      steps += parts.end_of(reference.phase) - parts.phases[reference.phase].start;
  return static_cast<double>(steps);
}

bool is_too_large_to_try(const MemoryNeed& need, std::int64_t budget) {
  const std::int64_t room = std::min(budget, base::usable_memory());
  return need.nodes > (1 << 30) || need.scratch > 0 ||
         (need.nodes > 0 && need.in_ram() > room / 5 * 4);
}

}  // namespace

Forecast forecast(scenarios::Scenario scenario, int threads, const std::string& device,
                  std::atomic<bool>& stop,
                  const std::function<Task(const scenarios::Scenario&)>& make) {
  base::reset_peak_memory();
  const Clock::time_point begin = Clock::now();
  const std::vector<scenarios::ControlReference> references = control_references(scenario);
  for (const scenarios::ControlReference& reference : references)
    if (reference.key.starts_with("phase."))
      turn_off_control(scenario, reference.phase);
    else  // the phase keeps inheriting, or else a note would call [algorithm] unused
      scenario.algorithm.control = {};
  scenario.output.tensorboard.reset();
  const base::TemporaryFolder folder;
  const fs::path output = folder.file("trial.h5");
  Run run(scenario,
          {.output = output, .threads = threads, .device = device, .stop = &stop, .is_trial = true},
          make ? make(scenario) : make_task(scenario, device));
  const Assembly& parts = run.parts();
  const sim::Learner* learner = scenario.run.timing_only ? nullptr : parts.machine.learner.get();
  const double reading = seconds_since(begin), steps = steps_with_pilots(parts, references);
  const double gradients = gradients_per_step(parts, 0, parts.plan.steps);
  const int workers = learner != nullptr ? learner->workers_for(threads) : threads;
  const MemoryNeed need = memory_need(scenario, parts, threads);
  Forecast result{.steps = parts.plan.steps,
                  .memory = need.in_ram(),
                  .budget = memory_budget(scenario),
                  .notes = texts_of(first_notes(scenario, parts))};
  if (learner != nullptr && is_too_large_to_try(need, result.budget)) {
    const EvaluationTimes times = time_evaluations(*learner, true);
    const double turns = std::ceil(static_cast<double>(learner->nodes()) / workers);
    result.seconds = reading + steps * gradients / learner->nodes() * turns * times.step +
                     seconds_of_evaluations(parts.plan, times) / workers;
    const std::int64_t checkpoint = std::max(need.nodes, need.scratch) + need.metrics / 2;
    result.disk = checkpoint + need.scratch +
                  static_cast<std::int64_t>(remaining_bytes(scenario, parts, 0, 0));
    return result;
  }

  Stopwatch stopwatch(stop);
  const RunSummary summary = run.execute(&stopwatch);
  if (summary.status == results::Status::kFailed)
    throw base::InputError({.file = scenario.name,
                            .what = "the trial run for the estimate failed: " + summary.reason});
  result.seconds = seconds_since(begin);
  result.notes = texts_of(first_notes(scenario, parts));  // the learner may have found more
  double disk = size_of_file(output) + size_of_file(record::checkpoint_path(output));
  if (stopwatch.has_pace()) {
    const EvaluationTimes times =
        learner != nullptr ? time_evaluations(*learner, false) : EvaluationTimes{};
    const double load = gradients / stopwatch.gradients(parts);
    result.seconds = reading + steps * load * stopwatch.step(times.averaged / workers) +
                     seconds_of_evaluations(parts.plan, times) / workers;
    disk += remaining_bytes(scenario, parts, stopwatch.events(), summary.steps_done);
  }
  result.disk = static_cast<std::int64_t>(disk);
  result.memory = std::max(result.memory, base::peak_memory());
  return result;
}

}  // namespace consim::run
