#include "run/execute.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/archive.h"
#include "base/check.h"
#include "base/errors.h"
#include "base/hash.h"
#include "base/option_names.h"
#include "run/assembly/batch_times.h"
#include "run/assembly/client_results.h"
#include "run/assembly/client_rounds.h"
#include "run/early_end.h"
#include "run/ending.h"
#include "run/inputs/reference_run.h"
#include "run/inputs/stored_run.h"
#include "run/memory.h"
#include "run/notes/idle_values.h"
#include "run/notes/note_sink.h"
#include "run/notes/run_notes.h"
#include "run/notes/starvation.h"
#include "run/result_header.h"
#include "run/resume/checkpoints.h"
#include "run/resume/extension.h"
#include "run/resume/numerics.h"
#include "run/row_outputs.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/schema/secrets.h"
#include "sim/learning/swarm.h"
#include "sim/record/checkpoint_file.h"
#include "sim/record/new_file.h"
#include "sim/record/overheard.h"
#include "sim/record/run_recorder.h"
#include "sim/record/timing_rows.h"
#include "sim/record/writer.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"

namespace consim::run {

using namespace scenarios;
namespace {
namespace fs = std::filesystem;
using results::Status;

sim::IsStopped stopped_by(const std::atomic<bool>* request) {
  return [request] { return request != nullptr && *request; };
}

// Rejects a run that would overwrite the result that it initializes its model from.
void require_other_start(const Scenario& scenario, const fs::path& output) {
  const auto* network = std::get_if<NetworkWorkload>(&scenario.workload);
  std::error_code absent;
  if (network != nullptr && network->start_from &&
      fs::equivalent(network->start_from->file, output, absent))
    throw base::InputError({.key = "workload.start_from",
                            .what = output.string() + " is the output of this run",
                            .allowed = "expected another output file"});
}

void note_starvation(const Assembly& parts, NoteSink& notes) {
  constexpr int kMaxTimedNodes = 1000;  // beyond, the check can double a timing-only run's cost
  if (!parts.machine.learner && parts.machine.cluster.nodes > kMaxTimedNodes) return;
  base::AllProblems ignored;  // the run itself reports that its time is exhausted
  ignored.of([&] { notes.add_all(starvation_notes(parts, {}, parts.plan.steps)); });
}

}  // namespace

fs::path output_path(const Scenario& scenario, const std::string& given) {
  if (!given.empty()) return given;
  if (scenario.output.path) return *scenario.output.path;
  return scenario.name + ".h5";
}

/// The progress of a run at the time of a checkpoint.
struct Progress {
  record::ResumePoint position = {};
  double host_seconds = 0;
  template <class Archive>
  void persist(Archive& archive) {
    archive(position, host_seconds);
  }
};

/// One execution of a run. Owns the stateful components, and saves and loads them.
class Run::Session final {
 public:
  Session(Run& run, record::RowSink* watcher, NoteSink& notes)
      : run_(run),
        notes_(notes),
        parts_(run.parts_),
        algorithm_(make_algorithm(parts_, variables_)),
        swarm_(make_swarm(
            run.scenario_, parts_, variables_,
            {run.options_.threads, workers_of(run.options_.others, run.scenario_, parts_),
             stopped_by(run.options_.stop)})),
        branches_(run.scenario_, parts_,
                  {.output = run.options_.output, .phases = run.options_.keep_phases}),
        outputs_(run.scenario_, branches_, clock_,
                 {watcher, [this] { return is_pause_due(); }, [this] { engine_.request_pause(); }}),
        recorder_({.plan = parts_.plan,
                   .steps_per_epoch = parts_.machine.steps_per_epoch,
                   .checkpoint_every = parts_.checkpoint_every,
                   .branch_at = branches_.steps(),
                   .phases = recorded_phases(parts_),
                   .nodes = parts_.machine.cluster.nodes,
                   .stop_when = run.scenario_.run.stop_when,
                   .metrics =
                       swarm_ ? parts_.machine.learner->metric_names() : std::vector<std::string>(),
                   .rounds = [this](std::int64_t steps) { return parts_.rounds->completed(steps); },
                   .client = parts_.rounds->config().client},
                  swarm_.get(), outputs_),
        tracer_(run.scenario_.output.trace
                    ? std::make_unique<record::Tracer>(parts_.machine.cluster, outputs_)
                    : nullptr),
        message_recorder_(make_message_recorder()),
        path_(record::path_to_record(parts_.machine.cluster, run.scenario_.output.trace)),
        engine_(parts_.machine.cluster,
                {*algorithm_, swarm_.get(), recorder_, run.options_.stop,
                 message_sizes(parts_, variables_),
                 message_recorder_ ? static_cast<sim::ActivityObserver*>(message_recorder_.get())
                                   : tracer_.get(),
                 path_.get()}) {}

  void begin(results::LockFile lock) {
    open(std::move(lock));
    if (message_recorder_) message_recorder_->start_over();
    outputs_.on_start({}, {});
    early_ends_.plan(true);
    engine_.start();
  }

  void resume(const record::Checkpoint& checkpoint, results::LockFile lock) {
    const fs::path file = record::checkpoint_path(run_.options_.output);
    const Progress progress = load_state(
        checkpoint.state(), file, "start over with " + base::spelled(base::kOverwriteOption));
    record_program(file, checkpoint.texts());
    const BranchRows rows = stored_rows(run_.options_.output, progress.position);
    if (branches_.is_waiting()) branches_.begin_with(rows, programs_);
    record::ResultHeader header = make_header();
    for (const results::EvaluationRow& row : rows.evaluations)
      header.parts.evaluation_values |= !row.values.empty();
    outputs_.resume(std::move(header), progress.position, steps_before_, std::move(lock));
    outputs_.on_start(rows.evaluations, rows.metrics);
  }

  void branch(const BranchStart& start, results::LockFile lock) {
    const Progress progress = load_state(
        start.state, start.file,
        base::spelled({"run without --branch-from", "delete it, and run the sweep again"}));
    record_program(start.file, start.texts);
    open(std::move(lock));
    outputs_.copy(start.rows, progress.position);
    branches_.begin_with(start.rows, programs_);
    outputs_.on_start(start.rows.evaluations, start.rows.metrics);
    branched_seconds_ = progress.host_seconds;
    try {
      keep_branch_of(start, run_.options_);
    } catch (const base::InputError& error) {
      checkpoint_failure_ = error.what();
    }
    save_checkpoint();
  }

  RunSummary run() {
    try {
      store_notes();
      if (!run_.options_.is_trial) recorder_.begin();
      const Status status = simulate();
      recorder_.finish();
      return finish(status);
    } catch (const std::exception& error) {
      if (!outputs_.is_open()) throw;
      record::Closing end = closing(Status::kFailed);
      const bool is_callers = dynamic_cast<const base::CallerError*>(&error) != nullptr ||
                              dynamic_cast<const base::InputError*>(&error) != nullptr;
      end.reason =
          (is_callers ? "" : "internal error: ") + without_secrets(error.what(), run_.scenario_);
      store_notes();
      writer().close(end);
      throw;
    }
  }

 private:
  record::ResultWriter& writer() { return outputs_.writer(); }

  Status simulate() {
    using enum sim::Engine::Outcome;
    std::int64_t saved_step = -1;  // the engine pauses twice in a step if there are two reasons
    while (recorder_.stop_reason().empty()) {
      if (has_reached_until()) {
        save_checkpoint();
        return failure() ? fail() : Status::kInterrupted;
      }
      if (is_extension_due()) {
        extension_.mark_saved();
        save_checkpoint(record::extension_path);
        if (failure()) return fail();
      }
      const sim::Engine::Outcome outcome = engine_.run();
      const bool in_evaluation = recorder_.evaluation_due();
      if (recorder_.diverged()) return Status::kDiverged;
      if (outcome == kTimeExhausted || outcome == kTargetUnreachable) {
        // This state can't be continued. A resumed run gets here again from its last checkpoint.
        if (in_evaluation) return Status::kInterrupted;
        unreachable_ = outcome == kTargetUnreachable;
        return Status::kFailed;
      }
      if (failure()) return fail();
      if (outcome == kFinished && !in_evaluation) {
        CONSIM_ASSERT(recorder_.is_complete(), recorder_.steps_done());
        return Status::kComplete;
      }
      const bool stopped = in_evaluation || stopped_by(run_.options_.stop)();
      const std::int64_t step = recorder_.steps_done();
      const bool is_due = recorder_.checkpoint_due() && std::exchange(saved_step, step) != step;
      if (stopped || is_due || clock_.is_checkpoint_due()) save_checkpoint();
      if (recorder_.branch_due()) keep_branch();
      if (failure()) return fail();
      if (stopped) return Status::kInterrupted;
    }
    return Status::kComplete;
  }

  // Returns whether the run has reached the pause point of RunOptions::until.
  bool has_reached_until() const {
    const std::optional<results::EvaluationRow>& last = recorder_.last_evaluation();
    return last && is_after(run_.options_.until, last->step, parts_.learning_rate.run.steps);
  }

  // Asynchronous nodes count towards the first open step.
  bool is_extension_due() {
    if (!extension_.is_pending()) return false;
    const std::int64_t done = std::max(recorder_.steps_ended(), recorder_.steps_done() + 1);
    return extension_.is_due(done, algorithm_->asynchronous()
                                       ? done
                                       : furthest_step(engine_, parts_.machine.cluster.nodes));
  }

  bool is_pause_due() {
    return clock_.is_checkpoint_due() || has_reached_until() || is_extension_due();
  }

  // Handles a write failure, usually a full disk. Tries to save a checkpoint to resume from.
  Status fail() {
    writer().spare_room();
    std::error_code ignored;  // if the directory was moved, the result is restored in a new one
    fs::create_directories(fs::absolute(run_.options_.output).parent_path(), ignored);
    save_checkpoint();
    return Status::kFailed;
  }

  record::ResultHeader make_header() const {
    record::ResultHeader header = result_header(run_.scenario_, parts_, run_.options_.threads);
    sim::MessageSizes sizes = message_sizes(parts_, variables_);
    sizes.plain = parts_.machine.cluster.message_size;
    for (std::size_t i = 0; i < variables_.size(); ++i)
      header.cluster.variable_bytes.push_back(sizes.of(static_cast<sim::Variable>(i)).count);
    header.parts.evaluation_values = swarm_ && outputs_.adds_values();
    header.output = run_.options_.output;
    header.attributes.directory = directory_of(header.output).string();
    header.attributes.numerics_version = programs_.numerics_version;
    header.attributes.continued_by = programs_.continued_by;
    return header;
  }

  // Records and reports it if the checkpoint came from a build with different numerics.
  void record_program(const fs::path& file, const record::CheckpointTexts& texts) {
    programs_ = programs_of(texts);
    const std::string other_build = other_build_note(file, texts, parts_);
    if (other_build.empty()) return;
    notes_.add(other_build);
    std::string& others = programs_.continued_by;
    others += fmt::format("{}{} from step {}, with {}", others.empty() ? "" : "; ", program(),
                          recorder_.steps_done(), numerics(parts_));
  }

  // The learner's notes and a failure of the log may arise in any step.
  void store_notes() {
    if (parts_.machine.learner) notes_.add_all(parts_.machine.learner->notes());
    if (outputs_.has_lost_curves()) notes_.add({kLostCurves});
    writer().add_notes(notes_.for_writer());
  }

  // Result rows must reach the disk before the checkpoint that refers to them.
  void save_checkpoint(fs::path (*path_of)(const fs::path&) = record::checkpoint_path) {
    const double begin = clock_.seconds();
    store_notes();
    if (!outputs_.store()) return;
    try {
      write_state(path_of(run_.options_.output));
    } catch (const base::InputError& error) {
      if (!checkpoint_failure_) checkpoint_failure_ = error.what();
    }
    clock_.mark_saved(begin);
  }

  void write_state(const fs::path& file) {
    const std::int64_t furthest = furthest_step(engine_, parts_.machine.cluster.nodes);
    const auto begun = std::ranges::count_if(
        parts_.phases, [&](const PhaseParts& phase) { return phase.start <= furthest; });
    record::CheckpointTexts texts =
        checkpoint_texts(run_.scenario_, parts_, parts_.phases.size(), programs_);
    add_place(texts, run_.scenario_, run_.options_.output);
    texts.push_back({"next_phase", std::to_string(begun)});
    record::NewCheckpoint checkpoint(file, std::move(texts));
    save_state(checkpoint.state());
    checkpoint.commit();
  }

  // Saves all mutable state, in the order in which load_state() reads it.
  void save_state(base::Saver& saver) {
    Progress progress{writer().position(), clock_.seconds()};
    saver(progress, engine_, recorder_);
    algorithm_->save(saver);
    if (swarm_) swarm_->save(saver);
    if (tracer_) saver(*tracer_);
    if (path_) saver(*path_);
  }

  // Creates a new result file, replacing an existing one if the options allow it.
  void open(results::LockFile lock) {
    record::ResultHeader header = make_header();
    header.overwrite = run_.options_.overwrite || run_.options_.resume;
    outputs_.create(header, std::move(lock));
    std::error_code absent;
    fs::remove(record::extension_path(header.output), absent);
  }

  Progress load_state(base::Loader loader, const fs::path& file, const std::string& allowed) {
    try {
      Progress progress;
      loader(progress, engine_, recorder_);
      early_ends_.plan(false);
      algorithm_->load(loader);
      if (swarm_) swarm_->load(loader);
      if (tracer_) loader(*tracer_);
      if (path_) loader(*path_);
      if (!loader.at_end())
        throw base::ArchiveError("the saved state has more data than this scenario needs");
      clock_.resume_at(progress.host_seconds);
      steps_before_ = recorder_.steps_done();
      return progress;
    } catch (const base::ArchiveError& error) {
      throw base::InputError(
          base::Problem{.file = file.string(), .what = error.what(), .allowed = allowed});
    }
  }

  // Returns a hash of the parameters, the measurements and the order of events.
  std::uint64_t trajectory_hash() {
    base::Hash64 hash = engine_.event_hash();
    hash.add(recorder_.hash().value());
    if (swarm_) hash.add(swarm_->hash().value());
    return hash.value();
  }

  void keep_branch() {
    try {
      branches_.offer(recorder_.steps_done(), furthest_step(engine_, parts_.machine.cluster.nodes),
                      [this](base::Saver& saver) { save_state(saver); });
    } catch (const base::InputError& error) {
      checkpoint_failure_ = error.what();
    }
  }

  /// Returns the I/O error that prevents the run from continuing, if any.
  std::optional<std::string> failure() const {
    if (message_recorder_ && message_recorder_->failure()) return message_recorder_->failure();
    return outputs_.writer().failure() ? outputs_.writer().failure() : checkpoint_failure_;
  }

  std::string reason(Status status) const {
    if (failure()) return *failure();
    if (status == Status::kDiverged) return recorder_.divergence();
    if (unreachable_) return unreachable_reason(engine_);
    if (recorder_.is_stopped_by_sink()) return recorder_.stop_reason();
    if (!recorder_.stop_reason().empty()) return "run.stop_when: " + recorder_.stop_reason();
    if (status == Status::kFailed)
      return "simulated time has reached its limit of 2^62 ns (146 years)";
    if (status != Status::kInterrupted) return "";
    return has_reached_until() ? kPauseReason : "stopped by a signal";
  }

  record::Closing closing(Status status) {
    record::Closing result{.status = status, .reason = reason(status)};
    result.totals = {.steps_done = recorder_.steps_done(),
                     .simulated_seconds = base::seconds(engine_.now()),
                     .host_seconds = clock_.seconds(),
                     .trajectory_hash = 0};
    if (unreachable_) result.unreached = unreached_of(engine_);
    result.phases = recorder_.phases();
    result.nodes = node_rows(engine_, parts_.machine.cluster.nodes);
    for (results::NodeRow& row : result.nodes) {
      const auto node = static_cast<base::NodeId>(row.node);
      const std::int64_t end = engine_.steps_behind(node);
      row.steps = trained_steps(parts_, node, end - row.steps, end);
    }
    if (has_client_table(run_.scenario_, parts_))
      result.clients = client_rows(parts_, recorder_.steps_done(), swarm_->client_scores());
    result.timing = record::timing_rows(path_.get(), engine_, parts_.machine.cluster);
    return result;
  }

  void store_trained(StoredModels wanted) {
    if (wanted == StoredModels::kNone) return;
    const sim::Learner& learner = *parts_.machine.learner;
    const bool stores_all = wanted == StoredModels::kAll;
    std::optional<PersonalModels> personal;
    if (stores_all && parts_.clients_take_turns)
      personal.emplace(learner.layout(), swarm_->client_models(), recorder_.steps_done());
    outputs_.add_late_tensors(swarm_->late_tensors(stores_all ? learner.nodes() : 0),
                              personal ? personal->record() : results::ClientModelsRecord{});
    if (personal && !writer().failure()) personal->store(writer());
    store_models(wanted, learner, *swarm_, writer());
  }

  RunSummary finish(Status status) {
    notes_.add(missing_accuracy_note(run_.scenario_, recorder_.last_evaluation()));
    if (status == Status::kComplete)
      notes_.add({missed_outages_note(run_.scenario_, engine_.now()), base::NoteKind::kCaveat,
                  "missed outages"});
    record::Closing end = closing(status);
    if (status == Status::kComplete && !end.clients.empty() && swarm_->client_scores().empty())
      notes_.add(
          {"the table clients has no scores, since the run stopped before it evaluated local "
           "models; set run.evaluate_local_models = \"always\""});
    if (swarm_ && !has_ended(status)) swarm_->discard_backlog();
    if (swarm_) swarm_->stop_measuring();
    end.totals.trajectory_hash = trajectory_hash();
    writer().set_totals(end.totals);
    if (status == Status::kComplete && swarm_) store_trained(run_.scenario_.output.models);
    store_notes();
    const bool closed = writer().close(end);
    if (failure() && status != Status::kDiverged) status = Status::kFailed;
    if (closed && has_ended(status)) remove_checkpoint(run_.options_.output);
    // If the result was restored under another name, rename its checkpoint too.
    std::error_code absent;
    if (writer().path() != run_.options_.output)
      fs::rename(record::checkpoint_path(run_.options_.output),
                 record::checkpoint_path(writer().path()), absent);
    notes_.use_result(writer().path());
    return summarize(status, end);
  }

  RunSummary summarize(Status status, const record::Closing& end) {
    std::int64_t batches = 0;
    for (base::NodeId node = 0; swarm_ && node < parts_.machine.cluster.nodes; ++node)
      batches += trained_steps(parts_, node, steps_before_, end.totals.steps_done);
    RunSummary summary;
    summary.status = status;
    summary.reason = failure().value_or(end.reason);
    summary.output = writer().path();
    summary.nodes = parts_.machine.cluster.nodes;
    summary.steps_done = end.totals.steps_done;
    summary.steps_planned = parts_.plan.steps;
    summary.simulated_seconds = end.totals.simulated_seconds;
    summary.host_seconds = end.totals.host_seconds;
    if (swarm_)
      summary.samples_per_second =
          static_cast<double>(batches * parts_.machine.learner->batch_size()) /
          (clock_.seconds_since_start() - recorder_.evaluation_seconds());
    summary.events = engine_.events();
    summary.messages = engine_.messages();
    summary.trajectory_hash = end.totals.trajectory_hash;
    summary.branched_seconds = branched_seconds_;
    summary.last_step = recorder_.last_step();
    summary.last_evaluation = recorder_.last_evaluation();
    if (summary.last_evaluation && summary.last_evaluation->step == 0 && summary.steps_done > 0)
      summary.last_evaluation.reset();
    PhaseTargets targets;
    for (const PhaseParts& phase : parts_.phases) targets.push_back(phase.target);
    summary.phases = phase_summaries(run_.scenario_, end.phases,
                                     static_cast<double>(parts_.machine.steps_per_epoch), targets);
    summary.unreached = end.unreached;
    summary.lost_curves = outputs_.has_lost_curves();
    return summary;
  }

  std::unique_ptr<record::MessageLog> make_message_recorder() {
    const std::vector<topologies::Edge>& edges = run_.scenario_.output.messages;
    if (edges.empty() || !swarm_) return nullptr;
    record::MessageLog::Config config{fs::path(run_.options_.output).replace_extension("messages"),
                                      edges,
                                      {},
                                      parts_.machine.learner->layout().blocks};
    for (const PhaseParts& phase : parts_.phases) {
      const sim::Slice fragment = sim::first_fragment(phase.algorithm.rule);
      config.pieces.push_back({phase.start, fragment.count, fragment.is_random});
    }
    return std::make_unique<record::MessageLog>(config, *swarm_, tracer_.get());
  }

  Run& run_;
  NoteSink& notes_;
  const Assembly& parts_;
  sim::Variables variables_;
  std::unique_ptr<sim::Algorithm> algorithm_;
  std::unique_ptr<sim::Swarm> swarm_;
  BranchWriter branches_;
  ExtensionPoint extension_{run_.scenario_, parts_};
  HostClock clock_{run_.options_.checkpoint_seconds};
  RowOutputs outputs_;
  record::RunRecorder recorder_;
  std::unique_ptr<record::Tracer> tracer_;                ///< null without output.trace
  std::unique_ptr<record::MessageLog> message_recorder_;  ///< null without output.messages
  std::unique_ptr<sim::CriticalPath> path_;               ///< null for very many nodes
  sim::Engine engine_;
  EarlyEnds early_ends_{run_.scenario_.run.stop_when, parts_, engine_, recorder_,
                        run_.options_.stop};
  std::optional<std::string> checkpoint_failure_;
  bool unreachable_ = false;  ///< consensus control missed a target
  std::optional<double> branched_seconds_;
  std::int64_t steps_before_ = 0;
  Programs programs_;
};

Run::Run(Scenario scenario, RunOptions options)
    : scenario_(options.resume ? as_resumed(scenario, {options.output}) : std::move(scenario)),
      options_(std::move(options)),
      parts_(with_batch_times(scenario_, assemble(scenario_, options_.output, options_.device))) {}

Run::Run(Scenario scenario, RunOptions options, Task task)
    : scenario_(std::move(scenario)),
      options_(std::move(options)),
      parts_(with_batch_times(scenario_, assemble(scenario_, options_.output, std::move(task)))) {}

Run::~Run() = default;

bool Run::resumes_from_nothing() const {
  return options_.resume && !fs::exists(record::checkpoint_path(options_.output)) &&
         !results::writer_lives(options_.output) && !final_result(options_.output, scenario_) &&
         !extension_checkpoint(options_.output, scenario_, parts_) &&
         !branch_start(scenario_, parts_, options_);
}

RunSummary Run::execute(record::RowSink* watcher) {
  const fs::path& output = options_.output;
  const auto ended = [&] {
    return options_.resume ? final_result(output, scenario_) : std::nullopt;
  };
  const std::shared_ptr<NoteSink> notes = sink_of(options_);
  notes->add_all(first_notes(scenario_, parts_));
  notes->add({parts_.machine.batch_note, base::NoteKind::kTimes, "batch times"});
  // Read a cleanly finished result without locking it, since its directory may be read-only.
  if (const auto file = ended(); file && is_tidy(file->summary))
    return summary_of(*file, scenario_, parts_.plan.steps);
  require_other_output(options_);
  require_other_start(scenario_, options_.output);
  notes->add(
      {check_memory(scenario_, parts_, options_.threads), base::NoteKind::kCaveat, "run.memory"});
  // Check this before locking, which creates directories, so that a rejected run leaves none
  // behind.
  std::optional<BranchStart> start;
  if (!options_.resume) start = branch_start(scenario_, parts_, options_);
  // Once the lock is held, no other process can change the result or its checkpoint, so everything
  // that determines what this run does is read after this point.
  results::LockFile lock = record::lock_output(output, options_.overwrite || options_.resume);
  if (const auto file = ended()) {
    tidy_up(output, lock);
    return summary_of(*file, scenario_, parts_.plan.steps);
  }
  if (!lock.is_enforced())
    notes->mention(
        {"the output's file system doesn't support locks: don't start a second run with the same "
         "output while this one is running"});
  std::optional<record::Checkpoint> stored;
  if (options_.resume) stored = own_checkpoint(output, scenario_);
  if (options_.resume && !stored) stored = extension_checkpoint(output, scenario_, parts_);
  if (options_.resume && !stored) {
    require_no_lost_checkpoint(output, 2 * options_.checkpoint_seconds);
    start = branch_start(scenario_, parts_, options_);
  }
  if (stored) require_same_files(output, *stored, scenario_, parts_);
  if (stored || start) use_layout_of(stored ? stored->texts() : start->texts, parts_);
  note_starvation(parts_, *notes);
  Session session(*this, watcher, *notes);
  if (stored) {
    session.resume(*stored, std::move(lock));
  } else if (start) {
    session.branch(*start, std::move(lock));
  } else {
    session.begin(std::move(lock));
  }
  return session.run();
}

}  // namespace consim::run
