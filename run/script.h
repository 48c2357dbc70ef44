// Runs a scenario with [script]: the simulated cluster and the result file of a torch.distributed
// program. The Python package supplies the launcher, which starts the ranks and submits their calls
// (python/consim/launcher).
//
//   script_launcher() = [](ScriptRun& run) {
//     run.open("2.16.0");
//     run.compute(0, 0, 1.0);  …  run.replay().advance();
//     run.close(Status::kComplete, "", {1}, 0);
//   };
//   RunSummary summary = execute_script(scenario, {.output = "ddp.h5"});
//
// A script has no checkpoints. With `resume`, a run that has ended is kept, and any other one
// starts over. Errors: InputError without a launcher, and for a missing script or unusable output.
#pragma once

#include <array>
#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "run/execute.h"
#include "run/problems.h"
#include "sim/kernel/replay.h"
#include "sim/record/tensorboard_log.h"
#include "sim/record/timing_rows.h"
#include "sim/record/writer.h"

namespace consim::run {

class ScriptRun final : public record::RowSink {
 public:
  /// The mean, minimum and maximum of each logged quantity over the ranks, by name.
  using Logged = std::map<std::string, std::array<double, 3>>;

  /// Locks the output. Keeps references to the scenario and the options.
  ScriptRun(const scenarios::Scenario& scenario, const RunOptions& options, std::string log);

  const scenarios::Scenario& scenario() const { return scenario_; }
  /// The file that receives what the script prints; empty for this process's own streams.
  const std::string& log() const { return log_; }
  /// Returns the host's device for the ranks: "auto" for all GPUs, one GPU, or "cpu".
  const std::string& host_device() const { return options_.device; }
  bool is_stopped() const { return options_.stop != nullptr && *options_.stop; }
  sim::Replay& replay() { return replay_; }

  /// Returns the profile of the node's device.
  const sim::Device& device(sim::NodeId node) const;
  /// Returns the nominal host and device time of operators on the node's device.
  sim::StepParts time_of(sim::NodeId node, const sim::StepWork& work) const;
  /// Submits computation, which the node's straggler factor and the step's jitter prolong. `amount`
  /// is a fraction of cluster.step_time if that is given, and otherwise nominal seconds.
  void compute(sim::NodeId node, std::uint32_t step, double amount);

  /// Creates the result file. The functions below require it.
  void open(const std::string& torch_version);
  void append(const results::StepRow& row) override;
  void append(const results::EvaluationRow& row) override;
  void append(const results::EventRow& row) override { writer().append(row); }
  /// Appends the custom metrics of the next evaluation. A new name rewrites the file.
  void append(std::int64_t step, const Logged& logged);
  /// Reports a caveat, and rewrites the file to store it.
  void note(const std::string& message);
  /// Records the files of the user's modules that a rank has imported (inputs/input_files.h).
  void add_imports(const std::vector<std::string>& paths);
  /// Flushes if that is due. Returns why the file can't be written, if that is so.
  std::optional<std::string> check_output();
  /// Sets the peak of a rank's device memory. `close` warns if it exceeds the device's.
  void set_peak_memory(sim::NodeId node, base::Bytes peak) { peaks_[node] = peak; }
  /// Sets the size of a message with all parameters.
  void set_message_size(base::Bytes size) { header_.work.message_bytes = size.count; }
  /// `steps` are the ranks' numbers of steps, and `parameters` is the size of the model.
  void close(results::Status status, const std::string& reason,
             const std::vector<std::int64_t>& steps, std::int64_t parameters);
  /// Requires that the run was closed.
  RunSummary summary();

 private:
  record::ResultWriter& writer() { return writer_.value(); }
  results::Totals totals() const;
  void rewrite();
  std::vector<std::string> closing_notes() const;

  const scenarios::Scenario& scenario_;
  const RunOptions& options_;
  std::shared_ptr<NoteSink> notes_;
  std::string log_;
  sim::Cluster cluster_;
  std::vector<sim::Device> devices_;
  record::Tracer tracer_{cluster_, *this};
  std::unique_ptr<sim::CriticalPath> path_;
  sim::Replay replay_;
  results::LockFile lock_;  ///< until the writer takes it
  record::ResultHeader header_;
  std::optional<record::ResultWriter> writer_;
  std::optional<record::TensorBoardLog> board_;
  results::PhaseRow phase_{.algorithm = "script"};
  std::map<sim::NodeId, base::Bytes> peaks_;
  std::set<std::string> imports_;
  base::Hash64 hash_;
  std::string reason_;
  std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

/// Returns the number of ranks that the script finds in its server.
int ranks_per_server(const scenarios::Scenario& scenario);

/// Returns the function that runs the ranks; empty in the native build.
std::function<void(ScriptRun&)>& script_launcher();

/// Checks that the script exists and can be launched, and notes keys without effect.
Findings script_findings(const scenarios::Scenario& scenario);

/// For `log`, see ScriptRun::log.
RunSummary execute_script(const scenarios::Scenario& scenario, const RunOptions& options,
                          const std::string& log = "");

}  // namespace consim::run
