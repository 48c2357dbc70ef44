// The operations of nodes that are ahead in simulated time, by logical step.
//
// Metrics compare all nodes at the same logical step. If a fast node's steps were computed as they
// are simulated, each step of its lead would need model-sized running sums until the slowest node
// gets there. Its operations wait here instead, at about 100 bytes each. This changes no result: a
// step depends only on earlier steps, and its own operations keep their order.
//
//   backlog.add(step, operation);
//   for (const Operation& operation : backlog.take(step)) …
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/archive.h"
#include "sim/learning/operations/operation.h"

namespace consim::sim {

class Backlog {
 public:
  void add(std::uint32_t step, Operation operation) {
    steps_[step].push_back(std::move(operation));
  }
  /// Returns the earliest step that has operations.
  std::optional<std::uint32_t> first() const {
    return steps_.empty() ? std::nullopt : std::optional(steps_.begin()->first);
  }
  /// Removes and returns the operations of all steps up to `last`, by step and then in the order in
  /// which they were added.
  std::vector<Operation> take(std::uint32_t last);
  /// Like take(), but each node's local operations before its first exchange come first, node by
  /// node, so that its variables are needed only once. Requires steps that aren't measured.
  std::vector<Operation> take_by_node(std::uint32_t last);

  /// Calls visit(operation) for all operations.
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const auto& [step, operations] : steps_)
      for (const Operation& operation : operations) visit(operation);
  }

  template <class Archive>
  void persist(Archive& archive) {
    std::vector<std::uint32_t> steps;
    for (const auto& [step, operations] : steps_) steps.push_back(step);
    archive(steps);
    for (const std::uint32_t step : steps) archive(steps_[step]);
  }

 private:
  std::map<std::uint32_t, std::vector<Operation>> steps_;
};

}  // namespace consim::sim
