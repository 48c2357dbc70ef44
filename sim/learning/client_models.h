// Moves the private part of each client's model (private_state.h) to the node that runs the client
// (models/clients.h), and evaluates the models of all clients.
//
// When a client leaves its node, its private values are copied out. They replace those of the
// client's next node before that node's first operation. A new client starts from the initial
// model. Nodes may be ahead of the step that is evaluated, so a client keeps each copy until a
// later one has been measured.
//
//   if (models.is_due(node, step)) models.hand_over(node, step, x, spare_row);
//   models.end_step(node, step, x);
//   models.forget_before(step);                        // once the step is measured
//
// Requires that all nodes end a round before any begins the next
// (sim/algorithms/model_transfers.h), and the lock of the TensorWork. Memory: the private values of
// each client that has taken part.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "base/hash.h"
#include "base/npy_reader.h"
#include "sim/learning/operations/private_state.h"
#include "sim/learning/schedules/plan.h"
#include "sim/learning/tasks/tensor_work.h"

namespace consim::sim {

class ClientModels {
 public:
  struct Config {
    PrivateColumns columns = {};
    /// Returns the client that a node runs in a step. Null without client sampling.
    std::function<NodeId(NodeId, std::int64_t)> client = {};
    Plan plan = {};
  };

  ClientModels(TensorWork& work, Config config);

  const PrivateColumns& columns() const { return config_.columns; }
  /// Returns 1 for each private parameter and 0 for the others, or null if there are none.
  const std::uint16_t* mask() const { return mask_; }
  /// Takes the values that new clients start from.
  void start_from(ConstRow parameters, ConstRow buffers);

  /// Whether the node still has the private state of an earlier client.
  bool is_due(NodeId node, std::int64_t step) const {
    return moves() && hosted_[static_cast<std::size_t>(node)] != config_.client(node, step);
  }
  /// Gives the node the state of its client. With private parameters, the fresh row `out` replaces
  /// `x`, and otherwise it must be kNoRow.
  void hand_over(NodeId node, std::int64_t step, RowId& x, RowId out);
  /// Copies the state of the node's client if the client leaves, or in an evaluation step.
  void end_step(NodeId node, std::int64_t step, RowId x);
  /// Releases the copies that those of this step replace.
  void forget_before(std::int64_t step);

  void end_at(std::int64_t steps) { config_.plan.steps = steps; }
  /// Scores the model of each of Plan::evaluated_clients on its parts of Split::kLocalTest. That is
  /// the averaged model with the client's private state after `averaged.steps` steps. Blocks. After
  /// a stop request, the scores are arbitrary.
  std::vector<WeightedScore> scores(TensorWork::Lock& lock, const std::vector<double>& parameters,
                                    const std::vector<double>& buffers,
                                    const ModelChoice& averaged);

  // The following functions require that all tasks have finished. `step` must be the last measured
  // step, and an evaluation step.
  /// Returns the clients that have trained up to the step, in ascending order.
  std::vector<NodeId> trained(std::int64_t step) const;
  /// Returns a client's private parameters, followed by its private buffers, after the step.
  /// Client −1 has the initial values.
  std::vector<double> values(NodeId client, std::int64_t step) const;
  /// Returns NodeModels::client_tensors for these clients after the step, if attributes move.
  std::vector<base::NamedArray> late_tensors(const std::vector<NodeId>& clients,
                                             std::int64_t step) const;
  void add_to(base::Hash64& hash) const;
  void persist(base::Saver& saver);
  void persist(base::Loader& loader);

 private:
  struct Copy {
    std::int64_t step = -1;                                ///< at whose end it was made
    std::vector<std::byte> parameters = {}, buffers = {};  ///< only the private columns
    std::string attributes = {};
    TaskRef writer = {};
  };
  using SharedCopy = std::shared_ptr<Copy>;  ///< tasks may outlive a client's reference

  bool moves() const { return !hosted_.empty(); }
  bool moves_attributes() const { return columns().has_attributes && work_.store.models; }
  /// Returns the client's state at the end of a step.
  SharedCopy after(NodeId client, std::int64_t step) const;
  /// Like `after`, but also within a round, for the last measured evaluation step.
  SharedCopy latest(NodeId client, std::int64_t step) const;

  /// Converts loaded private buffers from PrivateColumns::former_buffers.
  std::vector<std::byte> in_present_columns(std::span<const std::byte> former) const;

  TensorWork& work_;
  Config config_;
  const std::uint16_t* mask_ = nullptr;
  std::vector<NodeId> hosted_;  ///< by node; empty if no state moves
  SharedCopy initial_ = std::make_shared<Copy>();
  std::map<NodeId, std::vector<SharedCopy>> copies_;  ///< by client, in the order of steps
  /// Copies, by step and client, of those who are within a round when the run may stop early.
  std::map<std::pair<std::int64_t, NodeId>, SharedCopy> unfinished_;
};

}  // namespace consim::sim
