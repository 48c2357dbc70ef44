// One shared link against the general model of flows, on a star whose center is the bottleneck.
#include "sim/cluster/fabrics/shared_link.h"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <map>
#include <random>

#include "sim/cluster/fabrics/flows.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(shared_link)
namespace {

using Transfers = std::vector<SharedLink::Flow>;
using Ends = std::map<base::NodeId, base::Time>;
constexpr base::Bytes kModel{1'000'000};

// Few kinds give equal limits and simultaneous events.
Transfers random_transfers(std::mt19937_64& random, int count, std::uint64_t kinds) {
  const auto draw = [&] {
    return static_cast<std::int64_t>(random() % kinds * (1'000'000 / kinds));
  };
  Transfers all;
  for (int id = 0; id < count; ++id)
    all.push_back({base::kStart + base::Duration{5 * draw()}, base::Duration{50'000 + draw()}, id});
  std::ranges::sort(all);
  return all;
}

Ends as_flows(const Transfers& all, double capacity) {
  const int n = static_cast<int>(all.size());
  Fabric star{.hosts = n + 1, .switches = 1};
  star.cables.push_back({n, n + 1, {capacity * 1e6}});
  for (const auto& [head, alone, id] : all)
    star.cables.push_back({id, n + 1, {1e6 / base::seconds(alone)}});
  Flows flows(star);
  std::map<Flows::Id, base::NodeId> ids;
  Ends ends;
  const auto run_until = [&](base::Time time) {
    while (flows.any() && flows.next_end() <= time)
      for (const base::Time end = flows.next_end(); const Flows::Id one : flows.end_next())
        ends[ids[one]] = end;
  };
  for (const auto& [head, alone, id] : all) {
    run_until(head);
    ids[flows.begin(head, {id, n}, kModel)] = id;
  }
  run_until(base::kEndOfTime);
  return ends;
}

Ends on_link(const Transfers& all, double capacity, bool in_steps) {
  SharedLink link(capacity);
  Ends ends;
  const auto run_until = [&](base::Time time) {
    for (const auto& [id, queueing] : link.run_until(time)) {
      const auto one = std::ranges::find(all, id, &SharedLink::Flow::id);
      ends[id] = one->head + one->alone + queueing;
    }
  };
  for (const SharedLink::Flow& one : all) {
    if (in_steps) run_until(one.head - base::Duration{1});
    link.add(one);
  }
  run_until(base::kEndOfTime);
  return ends;
}

}  // namespace

BOOST_AUTO_TEST_CASE(transfers_end_as_flows_do_whenever_the_link_is_asked) {
  std::mt19937_64 random(7);
  for (const std::uint64_t kinds : {1, 4, 1000})
    for (const double capacity : {1e3, 8e3, 2e4, 1e9})
      for (const int count : {1, 3, 60}) {
        const Transfers all = random_transfers(random, count, kinds);
        const Ends ends = on_link(all, capacity, false), expected = as_flows(all, capacity);
        BOOST_CHECK(on_link(all, capacity, true) == ends);
        BOOST_REQUIRE(ends.size() == all.size());
        // Flows rounds each end to a nanosecond, which shifts all later ones.
        for (const auto& [id, end] : ends) BOOST_TEST(abs(end - expected.at(id)).count() <= count);
      }
}

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
