// Computes gradients and evaluations in another process, for runs on several machines.
//
// The simulating process sends parameters, and the remote process returns the result. Both build
// the same learner, so the results are bitwise identical to those of a local worker.
//
//   // In the remote process, on each of its threads:
//   serve(*learner.make_worker(), learner.layout(), link);
//   // In the simulating process:
//   auto worker = make_remote_worker(link);
//   double loss = worker->loss_and_gradient({node, step}, x, buffers, gradient);
//
// One gradient transfers 2·(d + b) values, for d parameters and b buffer elements. When the remote
// worker polls for a stop request (LearnerWorker::end_early_if), the simulating process answers.
// `serve` returns when the worker from make_remote_worker is destroyed.
#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "sim/learning/learner/learner.h"

namespace consim::sim {

/// A connection to one thread of another process.
class Link {
 public:
  virtual ~Link() = default;
  /// Sends bytes reliably and in order.
  virtual void send(std::span<const std::byte> bytes) = 0;
  /// Blocks until `bytes` has been filled.
  virtual void receive(std::span<std::byte> bytes) = 0;

  /// Sends a value of a trivially copyable type.
  template <class Value>
  void send_value(const Value& value) {
    send(std::as_bytes(std::span(&value, 1)));
  }
  template <class Value>
  Value receive_value() {
    Value value;
    receive(std::as_writable_bytes(std::span(&value, 1)));
    return value;
  }
};

/// Returns a worker that forwards its calls over `link`, which must outlive it.
std::unique_ptr<LearnerWorker> make_remote_worker(Link& link);

void serve(LearnerWorker& worker, const ParameterLayout& layout, Link& link);

}  // namespace consim::sim
