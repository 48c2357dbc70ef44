// Limits that a library puts on the messages from one node to another, whatever the network does.
//
// With the start time S and the rate R of the connection, and the route's latency α, a message of m
// bytes that is sent at t arrives no earlier than
//
//   max(t + S + α, P) + m/R     P: that time for the pair's previous message
//   max(t, P) + S + α + m/R     for a bucket, which is a call of its own and follows the previous
//
//   connections.add(message, {.sent = now, .latency = start + latency, .rate = rate});
//   if (const auto limit = connections.delays(message)) deliver_at(limit->time);
//
// Complexity: O(log(messages in flight)) per message.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/fabrics/delays.h"
#include "sim/kernel/event.h"

namespace consim::sim {

class Connections {
 public:
  struct Call {
    base::Time sent = {};
    base::Duration latency = {};
    base::Bandwidth rate = {};
    bool is_bucket = false;
    Cause cause = Cause::kTransfer;  ///< of the time by which the limit delays the message
  };
  struct Limit {
    base::Time time = {};
    Cause cause = Cause::kTransfer;
  };

  bool any() const { return !limits_.empty(); }

  void add(const Event& message, const Call& call) {
    const auto next = limits_.upper_bound({message.source, message.target, kEnd});
    const bool follows = next != limits_.begin() && std::prev(next)->first.from == message.source &&
                         std::prev(next)->first.to == message.target;
    const base::Time previous = follows ? std::prev(next)->second.time : base::kStart;
    const base::Time head = call.is_bucket ? std::max(call.sent, previous) + call.latency
                                           : std::max(call.sent + call.latency, previous);
    const base::Time end = head + base::transfer_time(message.size(), call.rate);
    limits_.emplace_hint(next, key_of(message), Limit{std::min(end, base::kEndOfTime), call.cause});
  }
  /// Returns the limit of a message that the network has delivered at message.time, if it is later.
  /// Otherwise the message has arrived, and is forgotten.
  std::optional<Limit> delays(const Event& message) {
    const auto found = limits_.find(key_of(message));
    if (found == limits_.end()) return {};
    if (found->second.time > message.time) return found->second;
    limits_.erase(found);
    return {};
  }

  template <class Archive>
  void persist(Archive& archive) {
    std::vector<Entry> entries;
    for (const auto& [key, limit] : limits_) entries.push_back({key, limit});
    archive(entries);
    limits_.clear();
    for (const auto& [key, limit] : entries) {
      base::require_loaded(limit.time >= base::kStart && limit.time <= base::kEndOfTime &&
                               limit.cause <= Cause::kLast,
                           "invalid limit of a message");
      limits_[key] = limit;
    }
  }

 private:
  static constexpr std::uint32_t kEnd = ~std::uint32_t{0};

  struct Key {
    NodeId from = 0, to = 0;
    std::uint32_t sequence = 0;
    auto operator<=>(const Key&) const = default;
  };
  struct Entry {
    Key key;
    Limit limit;
    template <class Archive>
    void persist(Archive& archive) {
      archive(key, limit.time, limit.cause);
    }
  };

  static Key key_of(const Event& message) {
    return {message.source, message.target, message.sequence};
  }

  std::map<Key, Limit> limits_;  ///< of the messages in flight
};

}  // namespace consim::sim
