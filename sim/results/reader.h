// Reads a result file, whether its run has finished, was killed, or is still writing to it.
//
//   ResultFile file = read_result("results/ring-32.h5");
//   for (const StepRow& row : file.steps) fmt::print("{} {}\n", row.step, row.consensus_distance);
//
// Guarantees: every returned row is complete, since the columns of a growing file are cut to the
// shortest one. No value comes from past the end of a truncated file.
//
// Errors: one InputError that lists all problems, if the file is truncated, isn't a consim result,
// has a newer format, or lacks a group, column or attribute.
//
// Complexity: one pass over the file. read_summary reads only the attributes of the root, and
// read_description also the scenario and the notes.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/note.h"
#include "base/npy_reader.h"
#include "sim/results/file_access.h"
#include "sim/results/header.h"
#include "sim/results/rows.h"
#include "sim/results/timing_rows.h"

namespace consim::results {

struct ResultSummary {
  std::filesystem::path path;
  Access access = Access::kPlain;
  bool writer_alive = false;         ///< when the file was opened
  Status status = Status::kRunning;  ///< as stored: a killed run's file says running
  std::string reason;
  RootAttributes attributes;
  Totals totals;
  Unreached unreached;  ///< none if the run didn't record them

  /// Whether the run was killed. `repair` then closes the file.
  bool killed() const { return access == Access::kSwmr && !writer_alive; }
  bool is_complete() const { return status == Status::kComplete; }
};

/// Returns the status as it is shown: as stored, or "killed".
std::string status_text(const ResultSummary& summary);

struct ResultFile {
  ResultSummary summary;
  std::string scenario;  ///< TOML
  TopologyRecord topology;
  WorkRecord work;
  OptionalParts parts;
  std::vector<StepRow> steps;
  std::vector<EvaluationRow> evaluations;
  std::vector<LayerRecord> layers;                  ///< none if the run didn't record them
  std::vector<LayerRow> layer_rows;                 ///< one for each evaluation, or none
  std::vector<NodeEvaluationRow> node_evaluations;  ///< one for each evaluation, or none
  std::vector<EventRow> events;
  std::vector<PhaseRow> phases;             ///< empty until the run has ended
  std::vector<NodeRow> nodes;               ///< empty until the run has ended
  std::vector<std::string> metrics = {};    ///< the names of the custom metrics
  std::vector<MetricRow> metric_rows = {};  ///< one for each evaluation, or none
  std::vector<base::Note> notes = {};       ///< caveats on the run, such as a key without effect
  ClusterRecord cluster = {};
  TimingRows timing = {};                     ///< empty until the run has ended
  std::vector<ClientRow> clients = {};        ///< empty until a run that evaluates them has ended
  std::vector<std::string> value_names = {};  ///< the names in StepRow::values, as they appear
  std::vector<std::string> evaluation_value_names = {};  ///< likewise for EvaluationRow::values

  const std::vector<std::string>& names_of_values(const StepRow&) const { return value_names; }
  const std::vector<std::string>& names_of_values(const EvaluationRow&) const {
    return evaluation_value_names;
  }
};

/// Calls visit(&ResultFile::MEMBER) for each table except the events and the timing. If several
/// tables have a column of the same name, the first table here is used.
template <class Visit>
void for_each_table(const Visit& visit) {
  visit(&ResultFile::evaluations);
  visit(&ResultFile::steps);
  visit(&ResultFile::phases);
  visit(&ResultFile::nodes);
  visit(&ResultFile::layer_rows);
  visit(&ResultFile::node_evaluations);
  visit(&ResultFile::metric_rows);
  visit(&ResultFile::clients);
}

/// Selects whether to read the trace, which may be much larger than the rest.
enum class Contents : std::uint8_t { kAll, kWithoutEvents };

/// Reads a whole file. Throws InputError.
ResultFile read_result(const std::filesystem::path& path, Contents contents = Contents::kAll);
/// Names of groups, such as "steps" and "topology".
using Groups = std::set<std::string, std::less<>>;
/// Reads only the description, these groups, and those with the user's own metrics and values.
ResultFile read_groups(const std::filesystem::path& path, Groups groups);
/// Reads a file without holding all rows in memory. Calls visit() with a chunk of one table at a
/// time, together with the metadata. An error in a later row is thrown after the earlier visits.
void read_in_pieces(const std::filesystem::path& path,
                    const std::function<void(const ResultFile&)>& visit);
/// Reads only the summary, the scenario and the notes.
ResultFile read_description(const std::filesystem::path& path);
ResultSummary read_summary(const std::filesystem::path& path);

/// Returns the index of the metric with this name, or else of the only one with its other spelling:
/// early versions stored a logged "val/loss" as "val_loss".
std::optional<std::size_t> find_metric(const std::vector<std::string>& metrics,
                                       const std::string& name);

// Reads a trained model from a result file.
//
//   const StoredModel model = read_model("ring.h5");           // the averaged one
//   for (const base::NamedArray& tensor : model.tensors) …     // "conv1.weight", {16, 3, 3, 3}, …
//
// Errors: InputError with advice if the run stored no models, hasn't ended or has no such node, or
// if the file is damaged.

struct StoredModel {
  std::vector<base::NamedArray> tensors;  ///< sorted by name
  std::vector<Attribute> inputs;          ///< describes the model's inputs
  std::int64_t step = 0;                  ///< the step at which it was stored
  bool is_double = false;
};

/// Reads a node's local model, or by default the averaged model.
StoredModel read_model(const std::filesystem::path& path,
                       const std::optional<std::int64_t>& node = {});

}  // namespace consim::results
