#include "sim/kernel/network_model.h"

#include <algorithm>

#include "sim/cluster/client_speeds.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/cluster/nccl_sends.h"
#include "sim/kernel/message_flows.h"

namespace consim::sim {
namespace {

NetworkModel::Path between_ports(const LinkModel& link) {
  return {link.latency, link.bandwidth, link.bandwidth, link.bandwidth};
}

class SeparateLinks final : public NetworkModel {
 public:
  explicit SeparateLinks(const Cluster& cluster) : NetworkModel(cluster) {}

  Path path(const Event&) override { return {cluster_.link.latency, cluster_.link.bandwidth}; }
  Arrival enter(const Event& message, const Entry& entry) override {
    return {ports_.deliver_directly(entry.begin, message.size(), entry.copies)};
  }
  std::optional<base::Time> carry(const Event& message) override { return message.time; }
};

// Ports are booked in the order of time. So a message that may be overtaken books them only when
// its first byte arrives, and so do all others in the meantime.
class BookedPorts : public NetworkModel {
 protected:
  using NetworkModel::NetworkModel;

  bool books_at_once(const Entry& entry) {
    if (entry.is_prompt && unbooked_ == 0) return true;
    ++unbooked_;
    return false;
  }
  void books_now() { unbooked_ -= unbooked_ > 0 ? 1 : 0; }  // older checkpoints lack the count
  std::int64_t copies_of(const Event& message) const {
    return copies(cluster_.loss, cluster_.seed, place_of(message));
  }
};

class Ports final : public BookedPorts {
 public:
  explicit Ports(const Cluster& cluster) : BookedPorts(cluster) { has_own_ports_ = true; }

  Path path(const Event&) override { return between_ports(cluster_.link); }
  Arrival enter(const Event& message, const Entry& entry) override {
    if (!message.is_matched)
      return {ports_.depart(message.source, entry.begin, message.size(), entry.copies), false};
    if (books_at_once(entry))
      return {ports_.carry({message.source, message.target}, entry.begin, message.size())};
    return {entry.begin + times(entry.copies, cluster_.link.latency), false};
  }
  std::optional<base::Time> carry(const Event& message) override {
    if (!message.is_matched) return ports_.arrive(message.target, message.time, message.size());
    books_now();
    return ports_.carry({message.source, message.target}, message.time - cluster_.link.latency,
                        message.size(), copies_of(message));
  }
};

class ClientLinks final : public BookedPorts {
 public:
  explicit ClientLinks(const Cluster& cluster) : BookedPorts(cluster) {}

  Path path(const Event& message) override {
    const auto [latency, download, upload] =
        between(cluster_, link_of(cluster_, message.source, step_of_sender(message)),
                link_of(cluster_, message.target, message.tag.step));
    if (!shares()) return {latency, std::min(upload, download)};
    return {latency, std::min(upload, download), upload, download};
  }
  Arrival enter(const Event& message, const Entry& entry) override {
    const base::Duration latency = path(message).latency;
    const base::Time begin =
        entry.begin + (entry.copies > 1 ? times(entry.copies - 1, latency) : base::Duration{});
    if (!shares() || (message.is_matched && books_at_once(entry))) return {book(message, begin)};
    return {begin + latency, false};
  }
  std::optional<base::Time> carry(const Event& message) override {
    if (message.is_matched) books_now();
    return book(message, message.time - path(message).latency);
  }

 private:
  bool shares() const { return cluster_.link.sharing != Sharing::kNone; }

  // The two clients of a hand-over have their links to themselves, while the nodes' ports may still
  // serve other clients.
  base::Time book(const Event& message, base::Time begin) {
    const Path way = path(message);
    const auto time_at = [&](base::Bandwidth rate) {
      return times(copies_of(message), base::transfer_time(message.size(), rate));
    };
    if (!shares() || message.kind == EventKind::kClientModel)
      return begin + way.latency + time_at(way.rate);
    return ports_.carry({message.source, message.target}, begin,
                        {way.latency, time_at(way.upload), time_at(way.download)});
  }
};

class FabricFlows : public NetworkModel {
 public:
  FabricFlows(const Cluster& cluster, const Fabric& fabric)
      : NetworkModel(cluster), flows_(cluster, fabric) {}

  Path path(const Event& message) override {
    const Route& route = flows_.route(message);
    Path way{route.latency, rate_of(cluster_.fabric, route)};
    way.route = &route;
    if (route.channels.empty()) return way;
    way.upload = bandwidth_of(cluster_.fabric, route.channels.front());
    way.download = bandwidth_of(cluster_.fabric, route.channels.back());
    return way;
  }
  Arrival enter(const Event& message, const Entry& entry) final {
    return {entry.begin + times(entry.copies, flows_.latency(message)), false};
  }
  std::optional<base::Time> carry(const Event& message) final {
    flows_.begin(message);
    has_undelivered_ = true;
    return {};
  }
  base::Time next(EventQueue& queue, base::Time now) final {
    const base::Time time = flows_.next(queue, now);
    has_undelivered_ = flows_.any();
    return time;
  }
  void change_undelivered(const std::function<void(Event&)>& change) final {
    flows_.change_all(change);
  }

 private:
  void persist_own(base::Saver& saver) final { saver(flows_); }
  void persist_own(base::Loader& loader) final {
    loader(flows_);
    has_undelivered_ = flows_.any();
  }

  MessageFlows flows_;
};

class FairPorts final : public FabricFlows {
 public:
  explicit FairPorts(const Cluster& cluster)
      : FabricFlows(
            cluster,
            make_fabric(
                StarFabric{}, cluster.nodes,
                {cluster.link.latency, cluster.link.bandwidth, cluster.link.bandwidth, {}})) {}

  Path path(const Event&) override { return between_ports(cluster_.link); }
};

// The uploads are the senders' work, and the downloads flow through the fabric.
class ObjectStore final : public FabricFlows {
 public:
  explicit ObjectStore(const Cluster& cluster) : FabricFlows(cluster, cluster.fabric) {
    stores_messages_ = true;
  }
};

}  // namespace

NetworkModel::NetworkModel(const Cluster& cluster)
    : cluster_(cluster), ports_(cluster.link.wire(), cluster.nodes), tcp_(cluster) {
  if (Dispatch::is_needed(cluster)) dispatch_ = std::make_unique<Dispatch>(cluster);
  if (ServerTransfers::is_needed(cluster))
    server_ = std::make_unique<ServerTransfers>(cluster, tcp_);
}

std::unique_ptr<NetworkModel> NetworkModel::of(const Cluster& cluster, bool for_programs) {
  if (cluster.fabric.is_store) return std::make_unique<ObjectStore>(cluster);
  if (cluster.link.sharing == Sharing::kFlows)
    return std::make_unique<FabricFlows>(cluster, fabric_of_sends(cluster));
  if (has_client_links(cluster)) return std::make_unique<ClientLinks>(cluster);
  if (cluster.link.sharing == Sharing::kNone) return std::make_unique<SeparateLinks>(cluster);
  if (for_programs && cluster.slow_start != SlowStart::kNever)
    return std::make_unique<FairPorts>(cluster);
  return std::make_unique<Ports>(cluster);
}

}  // namespace consim::sim
