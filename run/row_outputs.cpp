#include "run/row_outputs.h"

#include "run/result_header.h"
#include "sim/results/reader.h"

namespace consim::run {

void RowOutputs::open_board(const record::ResultHeader& header, std::int64_t steps) {
  board_ = tensorboard_log(scenario_, header.output, steps);
  if (board_) board_->name_metrics(header.metrics, false);
}

// The log comes first, so that an error in it leaves an existing result in place.
void RowOutputs::create(const record::ResultHeader& header, results::LockFile lock) {
  open_board(header, 0);
  writer_.emplace(header, std::move(lock));
  // Assigning without the temporary makes g++ 16 warn falsely about freeing a variant.
  if (!header.models.tensors.empty()) header_ = record::ResultHeader(header);
}

void RowOutputs::resume(record::ResultHeader header, const record::ResumePoint& position,
                        std::int64_t steps, results::LockFile lock) {
  open_board(header, steps);
  const results::RootAttributes began = results::read_summary(header.output).attributes;
  header.attributes.consim_version = began.consim_version;
  header.attributes.git_revision = began.git_revision;
  header.attributes.libtorch_version = began.libtorch_version;
  header.attributes.created = began.created;
  writer_.emplace(record::ResultWriter::resume(header, position, std::move(lock)));
  if (!header.models.tensors.empty()) header_ = std::move(header);
}

void RowOutputs::copy(const BranchRows& rows, const record::ResumePoint& position) {
  append_rows(*writer_, rows);
  if (board_) board_->append(rows.steps, rows.evaluations, rows.metrics);
  writer_->set_totals(position.totals);
}

void RowOutputs::add_late_tensors(std::vector<base::NamedArray> tensors,
                                  results::ClientModelsRecord clients) {
  if ((tensors.empty() && clients.tensors.empty()) || writer_->failure()) return;
  header_.late_tensors = std::move(tensors);
  header_.client_models.tensors = std::move(clients.tensors);
  header_.client_models.owners = std::move(clients.owners);
  record::ResultWriter old = std::move(*writer_);
  writer_.reset();
  writer_.emplace(std::move(old).rewritten(header_));
}

bool RowOutputs::store() {
  if (board_) board_->flush();
  return writer_->store();
}

bool RowOutputs::has_lost_curves() {
  if (board_) board_->flush();
  return board_ && board_->failed();
}

void RowOutputs::on_start(std::span<const results::EvaluationRow> evaluations,
                          std::span<const results::MetricRow> metrics) {
  if (hooks_.watcher != nullptr) hooks_.watcher->on_start(evaluations, metrics);
}

template <class Row>
void RowOutputs::pass_to_all(const Row& row) {
  branches_.append(row);
  if (!writer_->append(row)) hooks_.pause();
  if (board_) board_->append(row);
  if (hooks_.watcher != nullptr) hooks_.watcher->append(row);
}

void RowOutputs::append(const results::StepRow& row) {
  writer_->set_totals({.steps_done = row.step,
                       .simulated_seconds = row.simulated_time,
                       .host_seconds = clock_.seconds(),
                       .trajectory_hash = 0});
  pass_to_all(row);
}

// The watcher may read the row from the file, or end the run by throwing, so it is stored first.
void RowOutputs::append(const results::EvaluationRow& row) {
  if (!adds_values()) return pass_to_all(row);
  writer_->append(row);
  results::EvaluationRow whole = row;
  try {
    hooks_.watcher->append(row);
  } catch (...) {
    if (board_) board_->append(row);
    throw;
  }
  whole.values = hooks_.watcher->added_values();
  if (!writer_->append_values(whole)) hooks_.pause();
  branches_.append(whole);
  if (board_) board_->append(whole);
}

void RowOutputs::append(const results::EventRow& row) { pass_to_all(row); }

void RowOutputs::append_spread(const results::LayerRow& layers,
                               const results::NodeEvaluationRow& nodes) {
  branches_.append_spread(layers, nodes);
  writer_->append(layers);
  if (!writer_->append(nodes)) hooks_.pause();
}

void RowOutputs::append_metrics(const results::MetricRow& row) {
  branches_.append(row);
  writer_->append(row);
  if (board_) board_->append_metrics(row);
  if (hooks_.watcher != nullptr) hooks_.watcher->append_metrics(row);
}

std::string RowOutputs::stop_request() {
  return hooks_.watcher != nullptr ? hooks_.watcher->stop_request() : "";
}

void RowOutputs::on_step_end() {
  if (hooks_.watcher != nullptr) hooks_.watcher->on_step_end();
  if (!writer_->flush_if_due() || hooks_.is_pause_due()) hooks_.pause();
}

void RowOutputs::flush() {
  if (!writer_->flush()) hooks_.pause();
}

}  // namespace consim::run
