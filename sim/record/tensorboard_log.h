// Writes a run's metrics as a TensorBoard event file, which other tools can also import.
//
//   TensorBoardLog log("boards/ring", {.scenario = toml});
//   log.append(file.steps, file.evaluations);        // tensorboard --logdir boards
//
// Each column of /steps and /evaluations becomes a curve, such as `steps/train_loss`; numbers that
// weren't measured are left out. TensorBoard's axis "step" shows logical steps, and its axis
// "relative" simulated time: the wall time of an event is its simulated time. Custom metrics are
// curves such as `evaluations/test_f1`, and the values of `consim.log` keep their own names.
//
// Each log is a new file that begins with its first step. TensorBoard discards the data of earlier
// files from that step on, so a resumed run continues its curves. A new run removes the logs of
// earlier runs with the same result file.
//
// Format: TFRecord, each record an Event of tensorflow/core/util/event.proto:
//   length (8 bytes), crc(length), event, crc(event)      little-endian, masked CRC-32C
//
// Errors: InputError if the file can't be created. If a later write fails, failed() is true and
// further rows are lost.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "sim/record/run_recorder.h"
#include "sim/results/rows.h"

namespace consim::record {

class TensorBoardLog final : public RowSink {
 public:
  struct Begin {
    std::string scenario = {};          ///< TOML, shown as text; empty: none
    std::int64_t steps_done = 0;        ///< steps before the run was resumed
    std::filesystem::path result = {};  ///< the result file; may be empty
  };
  /// Creates the log, and any missing folders.
  TensorBoardLog(const std::filesystem::path& folder, const Begin& begin);

  /// Sets the names of the metrics in the following rows. `are_logged`: they come from a script.
  void name_metrics(const std::vector<std::string>& names, bool are_logged);
  /// Keeps the metrics for the evaluation that is appended next.
  void append_metrics(const results::MetricRow& row) override { metrics_ = row; }

  using RowSink::append;
  void append(const results::StepRow& row) override;
  /// Appends an evaluation and flushes the file.
  void append(const results::EvaluationRow& row) override;
  /// Appends all rows of a result, in the order in which a run produces them.
  void append(const std::vector<results::StepRow>& steps,
              const std::vector<results::EvaluationRow>& evaluations,
              const std::vector<results::MetricRow>& metrics = {});
  void flush() override;
  bool failed() const { return file_.fail(); }

 private:
  using Clock = std::chrono::steady_clock;

  void write(std::string_view event);
  void write(const results::EvaluationRow& row);

  std::vector<std::string> metric_names_;
  bool are_logged_ = false;
  results::MetricRow metrics_;
  std::ofstream file_;
  Clock::time_point flushed_ = Clock::now();
};

}  // namespace consim::record
