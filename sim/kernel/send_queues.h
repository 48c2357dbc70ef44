// The senders' queues for messages that expire (Send::expires).
//
// A node transmits these messages one at a time, in order. Those that haven't started by their
// deadline are dropped; one that has started is completed.
//
//   start = max(now, end of the node's previous message)        dropped if start >= deadline
//
// The duration is that on an otherwise idle network. Congestion that other nodes cause, at the
// receiver or within a fabric, delays messages but drops none.
//
//   if (const auto start = queues.admit(node, {now, deadline}, duration)) transmit(*start);
//
// Complexity: O(1) per message; 8 bytes per node, once a message has been queued.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "base/archive.h"
#include "base/node.h"
#include "base/time.h"

namespace consim::sim {

class SendQueues {
 public:
  /// Returns when the message starts within `window`, or nothing if it is dropped.
  std::optional<base::Time> admit(base::NodeId node, base::Interval window,
                                  base::Duration duration) {
    const auto place = static_cast<std::size_t>(node);
    if (place >= free_at_.size()) free_at_.resize(place + 1, base::kStart);
    const base::Time start = std::max(window.begin, free_at_[place]);
    if (start >= window.end) return {};
    free_at_[place] = start + duration;
    return start;
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive(free_at_);
  }

 private:
  std::vector<base::Time> free_at_;  ///< by node
};

}  // namespace consim::sim
