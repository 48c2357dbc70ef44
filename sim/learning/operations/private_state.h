// The part of a model that belongs to a client, as in personalized federated learning: FedBN keeps
// the batch norms private, and FedPer the last layers.
//
// A private tensor is never sent, and mixing leaves it unchanged. With client sampling, it follows
// its client from node to node (client_models.h), and so may the model's attributes.
//
//   const PrivateState state{.tensors = {"head.*", "*.running_*"}};
//   const PrivateColumns columns = private_columns(state, learner.layout());
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "sim/learning/learner/learner.h"
#include "sim/learning/operations/column_kernels.h"

namespace consim::sim {

struct PrivateState {
  enum class Owner : std::uint8_t { kNode, kClient };

  std::vector<std::string> tensors = {};  ///< shell patterns for names of parameters and buffers
  /// The owner of the model's attributes (node_models.h).
  std::optional<Owner> attributes = {};
  /// The owner of what no other key assigns (run/assembly/client_owners.h).
  Owner owner = Owner::kClient;
  bool operator==(const PrivateState&) const = default;
  static description::Format<PrivateState> format();

  bool has_attributes() const { return attributes == Owner::kClient; }
  /// Whether `tensors` lists a block of the layout.
  bool has(const ParameterBlock& block) const;
};

/// The private columns of a node's rows, in ascending order.
struct PrivateColumns {
  std::vector<ColumnRange> parameters = {}, buffers = {};
  bool has_attributes = false;
  /// The columns of buffers that are never sent: the private ones, and those that a node owns.
  std::vector<ColumnRange> unsent_buffers = buffers;
  /// The private columns of buffers by name and type alone, which ClientModels::load converts.
  std::vector<ColumnRange> former_buffers = buffers;

  bool any() const { return !parameters.empty() || !buffers.empty() || has_attributes; }
};

PrivateColumns private_columns(const PrivateState& state, const ParameterLayout& layout);

/// Returns the number of columns in the ranges.
std::int64_t width_of(std::span<const ColumnRange> ranges);

}  // namespace consim::sim
