#include "sim/cluster/tcp.h"

#include <bit>
#include <cmath>
#include <ranges>

#include "sim/cluster/fabrics/resends.h"

namespace consim::sim {

std::optional<Delay> TcpConnections::send(const Stream& stream, std::span<const base::NodeId> nodes,
                                          std::int64_t step, base::Interval time) {
  if (!any() || stream.from == stream.to) return {};
  const bool has_server = stream.to == std::ssize(nodes);
  const base::NodeId from = nodes.begin()[stream.from],
                     to = has_server ? cluster_.nodes : nodes.begin()[stream.to];
  base::Duration delay{};
  const auto pass = [&](const Id& id, base::Time begin, base::Time until) {
    delay += std::max(send(id, begin + delay, stream.burst) - stream.hidden, {});
    end(id, std::min(until + delay, base::kEndOfTime));
  };
  const base::Time turn = has_server ? time.begin + (time.end - time.begin) / 2 : time.end;
  pass(between(from, to, step), std::max(time.begin - stream.lead, base::kStart), turn);
  if (has_server) pass(between(to, from, step), turn, time.end);
  if (delay.count() == 0) return {};
  const bool names_hop = cluster_.link.sharing == Sharing::kFlows;
  return Delay{Cause::kSlowStart, names_hop ? stream.from : 0, names_hop ? stream.to : 0, delay};
}

// A connection whose window has fallen back is like a new one, so a full list drops those first.
TcpConnections::Connection& TcpConnections::open(const Id& id, base::Time now, const Burst& burst) {
  auto& [sending, receiving, count, first, more] = owner(id);
  const Connection fresh{.clients = id.clients, .time = now};
  if (count < first.size()) return first[count++] = fresh;
  const auto is_cold = [&](Connection one) {
    cool(one, now - one.time, burst);
    return one.in_flight == 0 && one.window == kInitialWindow;
  };
  if (more.size() >= 8 && std::has_single_bit(more.size())) std::erase_if(more, is_cold);
  return *more.insert(std::ranges::lower_bound(more, id.clients, {}, &Connection::clients), fresh);
}

void TcpConnections::cool(Connection& one, base::Duration idle, const Burst& burst) const {
  if (cluster_.slow_start != SlowStart::kAfterIdle || idle.count() <= 0) return;
  const auto timeouts = std::min<std::int64_t>(idle / (burst.round_trip + kTimeoutMargin), 1024);
  one.window = std::max(kInitialWindow, std::ldexp(one.window, -static_cast<int>(timeouts)));
}

void TcpConnections::grow(Connection& one, const Id& id, base::Time head, const Burst& burst) {
  const auto size = static_cast<double>(burst.size.count);
  const double full = share(id, burst).bytes_per_second * base::seconds(burst.round_trip);
  double trips = 0, sent = 0;
  for (double window = one.window; window < full && sent + window < size; window *= 2) {
    trips += 1 - window / full;
    sent += window;
  }
  one.time = std::min(std::max(one.time, head) + scaled(burst.round_trip, trips), base::kEndOfTime);
  // A window of twice the burst that is halved once is just at the edge, where real connections
  // stall in some bursts and not in others. A segment more or less makes it every second one.
  const double most = 2 * size + (trips > 0 ? kSegment : -kSegment);
  const double grown = std::min(
      {one.window + (size + kSegment) * static_cast<double>(burst.count), most, kCeiling * full});
  one.window = std::max(one.window, grown);
}

base::Duration slow_start_of(const Cluster& cluster, const Stream& stream,
                             std::optional<base::Duration> idle) {
  TcpConnections tcp(cluster);
  const auto nodes = std::views::iota(0, cluster.nodes) | std::ranges::to<std::vector>();
  const auto stall_at = [&](base::Time time) {
    return tcp.send(stream, nodes, 0, {time, time}).value_or(Delay{}).duration;
  };
  if (!idle) return stall_at(base::kStart);
  base::Time time = base::kStart;
  for (int burst = 0; burst < 2; ++burst) time += stall_at(time);  // the window is then full
  return stall_at(time + std::min(*idle, base::kMaxModeledDuration));
}

}  // namespace consim::sim
