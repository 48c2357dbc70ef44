// Random fabrics with random messages, and when these have arrived.
//
//   FlowCase one = random_case(7);
//   std::vector<base::Time> ends = arrivals(one);    // by message
#pragma once

#include <vector>

#include "sim/cluster/fabrics/flows.h"

namespace consim::tests {

struct FlowCase {
  struct Message {
    base::Time start{};
    sim::HostPair hosts;
    base::Bytes size{};
  };
  sim::Fabric fabric;
  std::vector<Message> messages;  ///< by the time at which they start
};

/// A star, a tree of two levels or an irregular graph of switches, with different cables and 2 to
/// 15 hosts; messages of 10 kB to 10 MB, most of which meet others. Every second fabric has a
/// latency of its hosts' cables, the same for all.
FlowCase random_case(std::uint64_t seed);

/// By message, in order.
std::vector<base::Time> arrivals(const FlowCase& one);

}  // namespace consim::tests
