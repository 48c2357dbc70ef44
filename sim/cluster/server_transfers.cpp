#include "sim/cluster/server_transfers.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <utility>

#include "sim/cluster/client_speeds.h"

namespace consim::sim {
namespace {

// Rates count messages per nanosecond.
struct ServerFlow {
  ServerTransfer* transfer;
  double head;   // when its first byte arrives, in nanoseconds after that of the first flow
  double limit;  // the rate of its client's link
  double rate = 0, left = 1, lost = 0;
};

// Advances the flows, which are sorted by their limits, until one ends or `most` has passed.
// Returns the time that has passed.
double advance_flows(std::vector<ServerFlow>& flows, double capacity, double most) {
  auto others = static_cast<double>(flows.size());
  for (ServerFlow& flow : flows) {
    flow.rate = std::min(flow.limit, capacity / others--);
    capacity -= flow.rate;
    most = std::min(most, flow.left / flow.rate);
  }
  for (ServerFlow& flow : flows) {
    flow.left -= most * flow.rate;
    flow.lost += most * (1 - flow.rate / flow.limit);
  }
  std::erase_if(flows, [](const ServerFlow& flow) {
    constexpr double kRounding = 1e-13;
    if (flow.left > kRounding) return false;
    flow.transfer->queueing = base::Duration{std::llround(flow.lost)};
    return true;
  });
  return most;
}

}  // namespace

void ServerTransfer::add_rest(std::vector<Delay>& delays, base::NodeId node, base::Time now) const {
  if (!exists()) return;
  base::Time time = begin;
  for (const auto& [cause, duration] : {std::pair(Cause::kLatency, latency),
                                        {Cause::kTransfer, transfer},
                                        {Cause::kQueueing, queueing}}) {
    time += duration;
    if (time > now) delays.push_back({cause, node, node, std::min(duration, time - now)});
  }
}

void ServerTransfer::check_loaded() const {
  for (const base::Duration part : {latency, transfer, queueing})
    base::require_loaded(begin >= base::kStart && begin <= base::kEndOfTime && part.count() >= 0 &&
                             part <= base::kMaxModeledDuration,
                         "invalid transfer of a server");
}

ServerTransfers::ServerTransfers(const Cluster& cluster)
    : cluster_(cluster),
      members_(cluster.nodes, cluster.stays),
      uploads_(static_cast<std::size_t>(cluster.nodes)),
      downloads_(uploads_.size()) {}

void ServerTransfers::share(std::vector<ServerTransfer>& transfers) const {
  const double capacity =
      cluster_.server_bandwidth->bytes_per_second / 1e9 / static_cast<double>(size_.count);
  base::Time first = base::kEndOfTime;
  for (const ServerTransfer& one : transfers) first = std::min(first, one.begin);
  std::vector<ServerFlow> coming, flows;
  double demand = 0;
  for (ServerTransfer& one : transfers) {
    if (!one.exists()) continue;
    coming.push_back({&one, static_cast<double>((one.begin + one.latency - first).count()),
                      1 / std::max(1.0, static_cast<double>(one.transfer.count()))});
    demand += coming.back().limit;
  }
  if (demand <= capacity) return;
  std::ranges::stable_sort(coming, std::greater(), &ServerFlow::head);
  for (double now = 0; !coming.empty() || !flows.empty();) {
    for (; !coming.empty() && coming.back().head <= now; coming.pop_back())
      flows.insert(std::ranges::upper_bound(flows, coming.back().limit, {}, &ServerFlow::limit),
                   coming.back());
    now += advance_flows(
        flows, capacity,
        coming.empty() ? std::numeric_limits<double>::infinity() : coming.back().head - now);
  }
}

const ServerTransfer& ServerTransfers::upload(base::NodeId node, std::uint32_t step,
                                              base::Time earliest, base::Bytes size) {
  if (const ServerTransfer& before = download(node, step); before.exists())
    earliest = std::max(earliest, before.end());
  size_ = size;
  step_ = step;
  is_shared_ = false;
  const ClientLink link = link_of(cluster_, node, step);
  return uploads_[static_cast<std::size_t>(node)] = {
             std::min(earliest, base::kEndOfTime - base::Duration{1}),
             cluster_.link.overhead + cluster_.link.host_time(size) + link.latency,
             base::transfer_time(size, link.upload)};
}

std::optional<ServerTransfers::Closing> ServerTransfers::closing(const Wanted& wanted,
                                                                 base::Time now) {
  const std::int64_t enough = wanted.quorum > 0 ? wanted.quorum : wanted.all;
  const auto could_have_arrived = [&](const ServerTransfer& one) {
    return one.exists() && one.end() - one.queueing <= now;
  };
  if (std::ranges::count_if(uploads_, could_have_arrived) < enough) return {};
  if (!std::exchange(is_shared_, true)) share(uploads_);
  std::vector<base::Time> ends;
  for (const ServerTransfer& one : uploads_)
    if (one.exists()) ends.push_back(one.end());
  const auto last = ends.begin() + enough - 1;
  std::ranges::nth_element(ends, last);
  const base::Time latest = *last + wanted.grace;
  return {
      {*last, std::ssize(ends) < wanted.all ? latest : std::min(latest, std::ranges::max(ends))}};
}

std::vector<ServerTransfer> ServerTransfers::close(base::Time now) {
  std::ranges::fill(downloads_, ServerTransfer{});
  for (const base::NodeId node : members_.at(step_))
    downloads_[static_cast<std::size_t>(node)].begin = now;
  awaits_receivers_ = true;
  return std::exchange(uploads_, std::vector<ServerTransfer>(uploads_.size()));
}

const ServerTransfer& ServerTransfers::download(base::NodeId node, std::int64_t step) {
  if (std::exchange(awaits_receivers_, false)) {
    for (base::NodeId each = 0; each < cluster_.nodes; ++each)
      if (ServerTransfer& one = downloads_[static_cast<std::size_t>(each)]; one.exists()) {
        const ClientLink link = link_of(cluster_, each, step);
        one.latency = cluster_.link.overhead + link.latency;
        one.transfer = base::transfer_time(size_, link.download);
      }
    share(downloads_);
  }
  return downloads_[static_cast<std::size_t>(node)];
}

base::Duration server_average_time(const Cluster& cluster, base::Bytes size) {
  ServerTransfers server(cluster);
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
