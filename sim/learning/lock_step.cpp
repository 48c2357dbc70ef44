#include "sim/learning/lock_step.h"

#include <algorithm>
#include <deque>
#include <map>

#include "base/check.h"

namespace consim::sim {
namespace {

class LockStep {
 public:
  LockStep(NodeVariables& nodes, const Adversary& adversary, TensorWork::Lock& lock)
      : nodes_(nodes), adversary_(adversary), lock_(lock) {}

  void run(const std::vector<Operation>& operations) {
    for (const Operation& one : operations) {
      if (one.has_node()) queues_[one.node].operations.push_back(&one);
      if (one.kind == Operation::kAverage) averages_.push_back(&one);
    }
    // Models for newcomers and clients are sent before the mixing, and not by all nodes.
    while (run_until_messages() || send(false) || send(true)) {
    }
    for (const auto& [node, queue] : queues_) CONSIM_ASSERT(queue.operations.empty(), node);
    for (const Operation& one : operations)
      if (one.kind == Operation::kDrop) nodes_.run(lock_, one);
  }

 private:
  struct Queue {
    std::deque<const Operation*> operations;
    bool is_mixing = false;
    bool sends() const {
      return !operations.empty() && operations.front()->kind == Operation::kShare;
    }
  };

  bool is_ready(const Operation& operation) const {
    return std::ranges::all_of(operation.terms, [&](const Term& term) {
      return term.version == kNoVersion || nodes_.versions().due(term.version) < 0;
    });
  }

  void run_next(Queue& queue) {
    const Operation& next = *queue.operations.front();
    queue.operations.pop_front();
    queue.is_mixing |= next.kind == Operation::kEnterMixing;
    nodes_.run(lock_, next);
  }

  // Returns whether anything has run.
  bool run_until_messages() {
    bool has_run = false;
    for (const Operation*& average : averages_) {
      if (average == nullptr || !is_ready(*average)) continue;
      nodes_.run(lock_, *average);
      average = nullptr;
      has_run = true;
    }
    for (auto& [node, queue] : queues_)
      while (!queue.operations.empty() && !queue.sends() && is_ready(*queue.operations.front())) {
        run_next(queue);
        has_run = true;
      }
    return has_run;
  }

  // Honest nodes go first, because sending a gradient computes it. Returns whether any has sent.
  bool send(bool is_mixing) {
    bool has_sent = false;
    for (const bool forges : {false, true})
      for (auto& [node, queue] : queues_)
        while (queue.sends() && queue.is_mixing == is_mixing &&
               adversary_.forges(node, nodes_.step(node)) == forges) {
          run_next(queue);
          has_sent = true;
        }
    return has_sent;
  }

  NodeVariables& nodes_;
  const Adversary& adversary_;
  TensorWork::Lock& lock_;
  std::map<base::NodeId, Queue> queues_;
  std::vector<const Operation*> averages_;  ///< null once they have run
};

}  // namespace

void run_in_lock_step(const std::vector<Operation>& operations, NodeVariables& nodes,
                      const Adversary& adversary, TensorWork::Lock& lock) {
  LockStep(nodes, adversary, lock).run(operations);
}

}  // namespace consim::sim
