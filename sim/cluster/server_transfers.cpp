#include "sim/cluster/server_transfers.h"

#include <algorithm>
#include <utility>

#include "sim/cluster/client_speeds.h"

namespace consim::sim {

void ServerTransfer::add_rest(std::vector<Delay>& delays, base::NodeId node, base::Time now) const {
  if (!exists()) return;
  base::Time time = begin;
  for (const auto& [cause, duration] : {std::pair(Cause::kLatency, latency),
                                        {Cause::kSlowStart, stall},
                                        {Cause::kTransfer, transfer},
                                        {Cause::kQueueing, queueing}}) {
    time += duration;
    if (time > now) delays.push_back({cause, node, node, std::min(duration, time - now)});
  }
}

void ServerTransfer::check_loaded() const {
  for (const base::Duration part : {latency, stall, transfer, queueing})
    base::require_loaded(begin >= base::kStart && begin <= base::kEndOfTime && part.count() >= 0 &&
                             part <= base::kMaxModeledDuration,
                         "invalid transfer of a server");
}

ServerTransfers::ServerTransfers(const Cluster& cluster, TcpConnections& tcp)
    : cluster_(cluster),
      tcp_(tcp),
      members_(cluster.nodes, cluster.stays),
      uploads_(static_cast<std::size_t>(cluster.nodes)),
      downloads_(uploads_.size()) {}

SharedLink ServerTransfers::idle_link() const {
  return SharedLink(cluster_.server_bandwidth->bytes_per_second / static_cast<double>(size_.count));
}

// Fills in the latency, the stall and the transfer.
void ServerTransfers::start(ServerTransfer& one, const TcpConnections::Id& connection,
                            base::Duration latency, base::Bandwidth bandwidth) {
  const base::Bandwidth rate = std::min(bandwidth, window_rate(cluster_.link.window, latency));
  one.latency += cluster_.link.overhead + latency;
  one.transfer = base::transfer_time(size_, rate);
  if (!tcp_.any()) return;
  const base::Bandwidth share{cluster_.server_bandwidth.value().bytes_per_second /
                              static_cast<double>(members_.count(step_))};  // as in server_cost
  one.stall =
      tcp_.send(connection, one.begin + one.latency, {size_, std::min(rate, share), 2 * latency});
}

const ServerTransfer& ServerTransfers::upload(base::NodeId node, std::uint32_t step,
                                              base::Time earliest, base::Bytes size) {
  if (const ServerTransfer& before = download(node, step); before.exists())
    earliest = std::max(earliest, before.end());
  size_ = size;
  step_ = step;
  const ClientLink link = link_of(cluster_, node, step);
  ServerTransfer& one = uploads_[static_cast<std::size_t>(node)];
  one = {std::min(earliest, base::kEndOfTime - base::Duration{1}), cluster_.link.host_time(size)};
  start(one, tcp_.between(node, cluster_.nodes, step), link.latency, link.upload);
  enter(node);
  return one;
}

void ServerTransfers::enter(base::NodeId node) {
  ServerTransfer& one = uploads_[static_cast<std::size_t>(node)];
  if (!round_) round_ = Round{idle_link()};
  one.queueing = {};
  round_->link.add({one.end() - one.transfer, one.transfer, node});
  round_->unqueued_ends.push(one.end());
  ++round_->begun;
}

// Once all uploads have begun, the future is known. Until then, a new one may delay the others.
std::optional<ServerTransfers::Closing> ServerTransfers::closing(const Wanted& wanted,
                                                                 base::Time now) {
  if (!round_) return {};
  auto& [link, unqueued_ends, begun, arrived] = *round_;
  const std::int64_t enough = wanted.quorum > 0 ? wanted.quorum : wanted.all;
  while (!unqueued_ends.empty() && unqueued_ends.top() <= now) unqueued_ends.pop();
  if (begun - std::ssize(unqueued_ends) < enough) return {};
  for (const auto& [node, queueing] : link.run_until(begun < wanted.all ? now : base::kEndOfTime)) {
    uploads_[static_cast<std::size_t>(node)].queueing = queueing;
    arrived.push_back(node);
  }
  if (std::ssize(arrived) < enough) return {{link.next(), link.next()}};
  const auto end_of = [&](std::int64_t place) {
    return uploads_[static_cast<std::size_t>(arrived.begin()[place - 1])].end();
  };
  const base::Time latest = end_of(enough) + wanted.grace;
  return {{end_of(enough),
           std::ssize(arrived) < wanted.all ? latest : std::min(latest, end_of(wanted.all))}};
}

std::vector<ServerTransfer> ServerTransfers::close(base::Time now) {
  for (const auto& [node, queueing] : round_.value().link.run_until(base::kEndOfTime))
    uploads_[static_cast<std::size_t>(node)].queueing = queueing;
  round_.reset();
  for (base::NodeId node = 0; tcp_.any() && node < cluster_.nodes; ++node)
    if (const ServerTransfer& one = uploads_[static_cast<std::size_t>(node)]; one.exists())
      tcp_.end(tcp_.between(node, cluster_.nodes, step_), std::min(now, one.end()));
  std::ranges::fill(downloads_, ServerTransfer{});
  for (const base::NodeId node : members_.at(step_))
    downloads_[static_cast<std::size_t>(node)].begin = now;
  awaits_receivers_ = true;
  return std::exchange(uploads_, std::vector<ServerTransfer>(uploads_.size()));
}

void ServerTransfers::start_downloads(std::int64_t step) {
  SharedLink shared = idle_link();
  for (base::NodeId node = 0; node < cluster_.nodes; ++node)
    if (ServerTransfer& one = downloads_[static_cast<std::size_t>(node)]; one.exists()) {
      const ClientLink link = link_of(cluster_, node, step);
      start(one, tcp_.between(cluster_.nodes, node, step), link.latency, link.download);
      shared.add({one.end() - one.transfer, one.transfer, node});
    }
  for (const auto& [node, queueing] : shared.run_until(base::kEndOfTime)) {
    ServerTransfer& one = downloads_[static_cast<std::size_t>(node)];
    one.queueing = queueing;
    if (tcp_.any()) tcp_.end(tcp_.between(cluster_.nodes, node, step), one.end());
  }
}

const ServerTransfer& ServerTransfers::download(base::NodeId node, std::int64_t step) {
  if (std::exchange(awaits_receivers_, false)) start_downloads(step);
  return downloads_[static_cast<std::size_t>(node)];
}

base::Duration server_average_time(const Cluster& cluster, base::Bytes size) {
  TcpConnections tcp(cluster);
  ServerTransfers server(cluster, tcp);
  for (base::NodeId node = 0; node < cluster.nodes; ++node)
    server.upload(node, 0, base::kStart, size);
  base::Time end = server.closing({.all = cluster.nodes}, base::kEndOfTime).value().due;
  server.close(end);
  for (base::NodeId node = 0; node < cluster.nodes; ++node)
    if (const ServerTransfer& one = server.download(node, 0); one.exists())
      end = std::max(end, one.end());
  return end - base::kStart;
}

}  // namespace consim::sim
