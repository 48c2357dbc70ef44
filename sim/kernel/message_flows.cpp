#include "sim/kernel/message_flows.h"

#include <algorithm>

namespace consim::sim {

void MessageFlows::begin(const Event& message) {
  std::vector<Connection>& connections = connections_from(message);
  const auto busy = std::ranges::find(connections, message.target, &Connection::to);
  if (busy != connections.end()) return busy->waiting.push_back(message);
  connections.push_back({message.target, {}});
  flow(message);
}

void MessageFlows::flow(const Event& message) {
  const std::int64_t sent = copies(cluster_.loss, cluster_.seed, place_of(message));
  const Flows::Id id = flows_.begin(message.time, hosts_of(message), {sent * message.size().count});
  if (id >= messages_.size()) messages_.resize(id + 1);
  messages_[id] = message;
}

// Rates are computed only once for all messages that start at the same time, after the last one.
base::Time MessageFlows::next(EventQueue& queue, base::Time now) {
  const base::Time event = queue.empty() ? base::kEndOfTime : queue.next().time;
  if (event == now && queue.next().event_class == EventClass::kPacketArrived) return now;
  const base::Time end = flows_.next_end();
  if (event < end || end >= base::kEndOfTime) return event;
  for (const Flows::Id id : flows_.end_next()) {
    Event received = messages_[id];
    received.time = end;
    received.event_class = EventClass::kMessageReceived;
    queue.push(received);
    close(received);
  }
  for (Event& message : following_) {
    message.time = end;
    flow(message);
  }
  following_.clear();
  return end;
}

// Frees the connection of a message that has arrived, or hands it to the next waiting message.
void MessageFlows::close(const Event& received) {
  std::vector<Connection>& connections = connections_from(received);
  const auto busy = std::ranges::find(connections, received.target, &Connection::to);
  if (busy->waiting.empty()) {
    std::swap(*busy, connections.back());
    connections.pop_back();
    return;
  }
  following_.push_back(busy->waiting.front());
  busy->waiting.erase(busy->waiting.begin());
}

void MessageFlows::change_all(const std::function<void(Event&)>& change) {
  std::ranges::for_each(messages_, change);
  for (std::vector<Connection>& connections : connections_)
    for (Connection& one : connections) std::ranges::for_each(one.waiting, change);
}

std::vector<Event> MessageFlows::all_waiting() const {
  std::vector<Event> events;
  for (const std::vector<Connection>& connections : connections_)
    for (const Connection& one : connections)
      events.insert(events.end(), one.waiting.begin(), one.waiting.end());
  return events;
}

void MessageFlows::connect(const std::vector<Event>& waiting) {
  const auto require = [](bool holds) { base::require_loaded(holds, "invalid message in flight"); };
  const auto is_node = [&](NodeId node) { return node >= 0 && node < cluster_.nodes; };
  const auto find = [&](const Event& message) {
    require(is_node(message.source) && is_node(message.target));
    return std::ranges::find(connections_from(message), message.target, &Connection::to);
  };
  for (std::vector<Connection>& connections : connections_) connections.clear();
  for (const Flows::Id id : flows_.under_way()) {
    require(id < messages_.size());
    const Event& message = messages_[id];
    const auto busy = find(message);
    require(busy == connections_from(message).end());
    connections_from(message).push_back({message.target, {}});
  }
  for (const Event& message : waiting) {
    const auto busy = find(message);
    require(busy != connections_from(message).end() &&
            message.event_class == EventClass::kPacketArrived);
    busy->waiting.push_back(message);
  }
}

}  // namespace consim::sim
