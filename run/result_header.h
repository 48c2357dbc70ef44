// The metadata that a run writes to its result file once: build, scenario, topology and work per
// step.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "run/assembly/assemble.h"
#include "run/notes/notes.h"  // released programs get notes_on() through this header
#include "scenarios/config/scenario.h"
#include "sim/learning/learner/learner.h"
#include "sim/learning/swarm.h"
#include "sim/record/run_recorder.h"
#include "sim/record/tensorboard_log.h"
#include "sim/record/writer.h"

namespace consim::run {

/// Returns the name of this machine.
std::string host_name();

/// Returns the time of one exact average of the models, or −1 if a run may not model one so long.
std::int64_t average_nanoseconds(const sim::Cluster& cluster);

/// Builds the part of a header that doesn't depend on the model, data or graph.
record::ResultHeader basic_header(const scenarios::Scenario& scenario);
/// Builds the header of a result file. The eigenvalues of W are computed for up to 2048 nodes (512
/// if W isn't symmetric), and are left empty for larger topologies.
record::ResultHeader result_header(const scenarios::Scenario& scenario, const Assembly& parts,
                                   int threads);

/// Opens the TensorBoard log, if the scenario requests one. Its subdirectory is named after both
/// the result's directory and the result file, since different sweeps can have points of the same
/// name.
std::optional<record::TensorBoardLog> tensorboard_log(const scenarios::Scenario& scenario,
                                                      const std::filesystem::path& output,
                                                      std::int64_t steps_done);

/// Returns the description of the phases that the recorder needs.
std::vector<record::RunRecorder::Phase> recorded_phases(const Assembly& parts);

// Saving the trained models in the result file.
//
//   header.models = model_record(scenario.output.models, learner);             // at the beginning
//   store_models(scenario.output.models, learner, swarm, writer);              // when it has ended

/// Describes the tensors to save: parameters, buffers, and the optimum if the learner knows it.
results::ModelRecord model_record(scenarios::StoredModels wanted, const sim::Learner& learner);

/// Saves the models. The averaged model is the one from the last evaluation.
void store_models(scenarios::StoredModels wanted, const sim::Learner& learner, sim::Swarm& swarm,
                  record::ResultWriter& writer);

/// The private tensors of sampled clients after the last of `steps` steps, for /client_models.
class PersonalModels {
 public:
  PersonalModels(const sim::ParameterLayout& layout, const sim::ClientModels& models,
                 std::int64_t steps);
  /// Returns the tensors and the owners of the rows.
  const results::ClientModelsRecord& record() const { return record_; }
  /// Requires a file whose header has these.
  void store(record::ResultWriter& writer) const;

 private:
  const sim::ClientModels& models_;
  std::int64_t step_;
  results::ClientModelsRecord record_;
  std::vector<base::NamedArray> late_;
};

}  // namespace consim::run
