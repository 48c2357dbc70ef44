#include "sim/cluster/nodes/disturbances.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <numeric>
#include <optional>
#include <span>

#include "base/description/fields.h"
#include "base/description/tagged.h"
#include "base/hash.h"
#include "base/random.h"

namespace consim::sim {

std::int64_t failures(const Loss& loss, std::uint64_t seed, const MessagePlace& message) {
  if (loss.probability == 0) return 0;
  auto [from, to, step, round, is_reliable] = message;
  if (loss.kind == Loss::Kind::kLinks && from > to) std::swap(from, to);
  base::Hash64 place(seed);
  place.add(static_cast<std::uint64_t>(from) << 32 | static_cast<std::uint32_t>(to));
  place.add(std::uint64_t{step} << 32 | round);
  const double u = 1 - base::RandomStream(place.value(), base::Purpose::kLoss).uniform();
  const auto k = static_cast<std::int64_t>(std::log(u) / std::log(loss.probability));  // u <= p^k
  return loss.kind == Loss::Kind::kResent || is_reliable ? k : std::min<std::int64_t>(k, 1);
}

// Without a probability, the other keys leave the training as it is.
description::Fields<Loss> Loss::keys() {
  using namespace description;
  Fields<Loss> fields;
  fields
      .add(&Loss::kind,
           choice<Kind>(
               {{"resent", Kind::kResent}, {"messages", Kind::kMessages}, {"links", Kind::kLinks}}),
           {.name = "kind",
            .doc = "how message loss is handled; `resent`: a lost message is retransmitted after "
                   "the timeout; `messages`: it is dropped, and the receiver uses its own "
                   "parameters instead; `links`: like `messages`, but the message in the opposite "
                   "direction is lost too",
            .affects = Affects::kTime})
      .add(&Loss::probability, number({.least = 0, .most = 0.9}),
           {.name = "probability", .doc = "probability that a message is lost"})
      .add(&Loss::timeout, duration(Zero::kAllowed),
           {.name = "timeout",
            .doc = "time after a lost message's expected arrival until it is retransmitted or "
                   "dropped",
            .affects = Affects::kTime});
  return fields;
}

using base::Duration;
using base::Time;

namespace {

using namespace description;

constexpr Duration kShortest{1'000'000};  // limits the outages that a step iterates over

// Advances `time` by at least one nanosecond, saturating at kEndOfTime.
Time later(Time time, double nanoseconds) {
  const auto left = static_cast<double>((base::kEndOfTime - time).count());
  if (nanoseconds >= left) return base::kEndOfTime;
  return time + Duration{std::max<std::int64_t>(1, std::llround(nanoseconds))};
}

}  // namespace

Part<NoOutages> NoOutages::part() { return {"none", "nodes are always online"}; }

Part<RandomOutages> RandomOutages::part() {
  return {"random", "each node goes offline at random times",
          Fields<RandomOutages>()
              .add(&RandomOutages::every, duration(Zero::kRefused),
                   {.name = "every",
                    .doc = "mean time from the end of an outage to the next one, at least 1 ms",
                    .required = true})
              .add(&RandomOutages::lasting, duration(Zero::kRefused),
                   {.name = "duration", .doc = "mean duration of an outage", .required = true})
              .check([](RandomOutages& outages, const Given& given) {
                return outages.every >= kShortest ||
                       given.refuse("every", "found " + base::to_string(outages.every),
                                    "expected at least " + base::to_string(kShortest));
              })};
}

Fields<Outage> Outage::keys() {
  Fields<Outage> fields;
  fields
      .add(&Outage::node, integer<int>(0, std::numeric_limits<int>::max()),
           {.name = "node", .doc = "zero-based index of the node", .required = true})
      .add(&Outage::from, duration(Zero::kAllowed),
           {.name = "from",
            .doc = "time at which the node goes offline, from the start of the run",
            .required = true})
      .add(&Outage::to, duration(Zero::kRefused),
           {.name = "to", .doc = "time at which the node is back online", .required = true})
      .check([](Outage& outage, const Given& given) {
        return outage.from < outage.to || given.refuse("to", "found " + base::to_string(outage.to),
                                                       "expected a time after `from`");
      });
  return fields;
}

Part<GivenOutages> GivenOutages::part() {
  return Part<GivenOutages>{
      "scheduled", "an explicit list of outages",
      Fields<GivenOutages>().add(&GivenOutages::list, list_of(table(Outage::keys())),
                                 {.name = "list",
                                  .doc = "outages, each with a `node` and the times `from` and "
                                         "`to`, measured from the start of the run",
                                  .required = true})};
}

Outages::Outages(const OutageConfig& config, int nodes, std::uint64_t seed) : seed_(seed) {
  const auto n = static_cast<std::size_t>(nodes);
  if (std::holds_alternative<NoOutages>(config)) return;
  nodes_.resize(n);
  if (const auto* random = std::get_if<RandomOutages>(&config)) random_ = *random;
  if (const auto* given = std::get_if<GivenOutages>(&config)) {
    given_.resize(n);
    for (const Outage& one : given->list)
      given_.at(static_cast<std::size_t>(one.node))
          .push_back({base::kStart + one.from, base::kStart + one.to});
  }
  for (std::vector<Downtime>& list : given_) {
    std::ranges::sort(list, {}, &Downtime::from);
    std::vector<Downtime> joined;
    for (const Downtime& one : list)
      if (joined.empty() || one.from > joined.back().to)
        joined.push_back({one.from, one.to, static_cast<std::uint32_t>(joined.size() + 1)});
      else
        joined.back().to = std::max(joined.back().to, one.to);
    list = std::move(joined);
  }
}

Outages::Downtime Outages::after(base::NodeId node, const Downtime& last) const {
  const Downtime none{base::kEndOfTime, base::kEndOfTime, last.number};
  if (!given_.empty()) {
    const std::vector<Downtime>& list = given_[static_cast<std::size_t>(node)];
    return last.number < list.size() ? list[last.number] : none;
  }
  if (last.to == base::kEndOfTime) return none;
  base::RandomStream draw(seed_, base::Purpose::kOutage,
                          {static_cast<std::uint64_t>(node), last.number});
  const Time from = later(last.to, static_cast<double>(random_.every.count()) * draw.exponential());
  const Time to = later(from, static_cast<double>(random_.lasting.count()) * draw.exponential());
  return {from, to, last.number + 1};
}

const Outages::Downtime& Outages::next(base::NodeId node, Time now) {
  Downtime& away = nodes_[static_cast<std::size_t>(node)];
  while (away.to <= now && away.from < base::kEndOfTime) away = after(node, away);
  return away;
}

Time Outages::back(base::NodeId node, Time now) {
  const Downtime& away = next(node, now);
  return away.from <= now ? away.to : now;
}

Time Outages::end_of(base::NodeId node, Time begin, Duration work) {
  Downtime away = next(node, begin);
  Time at = away.from <= begin ? away.to : begin;
  if (away.from <= begin) away = after(node, away);
  while (work > away.from - at) {
    if (away.to == base::kEndOfTime) return base::kEndOfTime;
    work -= away.from - at;
    at = away.to;
    away = after(node, away);
  }
  return at + work;
}

std::vector<base::Interval> Outages::in(base::NodeId node, const base::Interval& time) {
  std::vector<base::Interval> found;
  for (Downtime away = next(node, time.begin); away.from < time.end; away = after(node, away))
    found.push_back({away.from, away.to});
  return found;
}

Part<AllMembers> AllMembers::part() { return {"all", "all nodes take part in the whole run"}; }

Part<RandomMembers> RandomMembers::part() {
  const Format<double> share = number({.least = 0, .below = 1});
  return {"random",
          "random churn, where some nodes join in the first half of the run and others leave in "
          "the second",
          Fields<RandomMembers>()
              .add(&RandomMembers::late, share,
                   {.name = "late", .doc = "fraction of the nodes that join late"})
              .add(&RandomMembers::leaving, share,
                   {.name = "leaving", .doc = "fraction of the nodes that leave permanently"})
              .check([](RandomMembers& members, const Given& given) {
                return members.late + members.leaving < 1 ||
                       given.refuse("leaving", "no node takes part in the whole run",
                                    "expected less than 1 − late");
              })};
}

namespace {

Fields<MembershipSpan> membership_span_keys() {
  Fields<MembershipSpan> fields;
  fields
      .add(&MembershipSpan::node, integer<int>(0, std::numeric_limits<int>::max()),
           {.name = "node", .doc = "zero-based index of the node", .required = true})
      .add(&MembershipSpan::from, integer<std::int64_t>(0, std::numeric_limits<int>::max()),
           {.name = "from", .doc = "first step in which the node takes part"})
      .add(
          &MembershipSpan::until,
          optional(integer<std::int64_t>(1, std::numeric_limits<int>::max()), "the end of the run"),
          {.name = "until", .doc = "first step in which the node no longer takes part"})
      .check([](MembershipSpan& stay, const Given& given) {
        return !stay.until || stay.from < *stay.until ||
               given.refuse("until", fmt::format("found {}", *stay.until),
                            "expected a step after `from`");
      });
  return fields;
}

}  // namespace

Part<GivenMembers> GivenMembers::part() {
  return Part<GivenMembers>{
      "scheduled",
      "the listed nodes join late or leave permanently, and the others take part in the whole run",
      Fields<GivenMembers>().add(
          &GivenMembers::list, list_of(table(membership_span_keys())),
          {.name = "list",
           .doc = "nodes, each with the steps `from` and `until` between which it takes part",
           .required = true})};
}

std::vector<MembershipSpan> stays_of(const MemberConfig& config, const RunSize& run) {
  if (const auto* given = std::get_if<GivenMembers>(&config)) return given->list;
  const auto* random = std::get_if<RandomMembers>(&config);
  if (random == nullptr || run.steps < 3) return {};
  std::vector<base::NodeId> order(static_cast<std::size_t>(run.nodes));
  std::iota(order.begin(), order.end(), 0);
  base::RandomStream draw(run.seed, base::Purpose::kMembers);
  draw.shuffle(std::span(order));
  const auto count = [&](double share) {
    return static_cast<std::size_t>(std::llround(share * run.nodes));
  };
  const std::size_t late = std::min(count(random->late), order.size() - 1);
  const std::size_t all = std::min(late + count(random->leaving), order.size() - 1);
  const std::int64_t half = run.steps / 2;
  std::vector<MembershipSpan> stays;
  for (std::size_t i = 0; i < all; ++i) {
    MembershipSpan stay{.node = order[i]};
    if (i < late)
      stay.from = 1 + static_cast<std::int64_t>(draw.below(static_cast<std::uint64_t>(half)));
    else
      stay.until =
          half + 1 +
          static_cast<std::int64_t>(draw.below(static_cast<std::uint64_t>(run.steps - half - 1)));
    stays.push_back(stay);
  }
  return stays;
}

description::Part<NoStragglers> NoStragglers::part() { return {"none", "no stragglers"}; }

description::Part<Slowdown> Slowdown::part() {
  using namespace description;
  return {"slowdown", "randomly chosen nodes are slower in every step",
          Fields<Slowdown>()
              .add(&Slowdown::fraction, number({.least = 0, .most = 1}),
                   {.name = "fraction",
                    .doc = "fraction of the nodes or clients that are stragglers; their number is "
                           "rounded to "
                           "the nearest integer",
                    .required = true})
              .add(&Slowdown::factor, number({.least = 1, .most = 1e6}),
                   {.name = "factor",
                    .doc = "factor that multiplies the stragglers' compute times",
                    .required = true})};
}

namespace {

std::optional<int> node_of(const std::string& key) {
  int node = -1;
  std::from_chars(key.data(), key.data() + key.size(), node);
  return node >= 0 && std::to_string(node) == key ? std::optional(node) : std::nullopt;
}

// `{ 3 = 5.0 }`: node 3 takes 5 times as long.
Format<std::map<int, double>> factors_by_node() {
  const Format<double> factor = number({.least = 1, .most = 1e6});
  const std::string allowed =
      "a table that maps zero-based node indices to factors, such as { 3 = 5.0 }";
  const auto read = [=](const Value& value, const At& at, std::map<int, double>& out) {
    const Table* table = value.get<Table>();
    if (table == nullptr || table->entries.empty()) return at.unexpected(value, allowed);
    bool good = true;
    for (const Entry& entry : table->entries) {
      const std::optional<int> node = node_of(entry.key);
      if (!node)
        at.child(entry.key).problem(
            entry.place, {.what = "the key isn't a node index", .allowed = "expected 0, 1, …"});
      good = node && factor.read(entry.value, at.child(entry.key), out[*node]) && good;
    }
    return good;
  };
  const auto write = [factor](const std::map<int, double>& factors) {
    Table table;
    for (const auto& [node, value] : factors) table.set(std::to_string(node), factor.write(value));
    return Value{std::move(table), {}};
  };
  const auto schema = [=] {
    return keywords({{"type", "object"}, {"additionalProperties", factor.schema()}});
  };
  return {allowed, schema, read, write};
}

}  // namespace

Part<SlowNodes> SlowNodes::part() {
  return {"nodes", "the nodes listed in `slow` are slower in every step",
          Fields<SlowNodes>().add(
              &SlowNodes::slow, factors_by_node(),
              {.name = "slow",
               .doc = "factors that multiply the compute times, by node or client index",
               .required = true})};
}

// With Slowdown, the stragglers are the first nodes of a random permutation.
std::vector<double> straggler_factors(const Stragglers& stragglers, int nodes, std::uint64_t seed) {
  std::vector<double> factors(static_cast<std::size_t>(nodes), 1);
  if (const auto* given = std::get_if<SlowNodes>(&stragglers))
    for (const auto& [node, factor] : given->slow)
      factors.at(static_cast<std::size_t>(node)) = factor;
  const auto* slowdown = std::get_if<Slowdown>(&stragglers);
  if (slowdown == nullptr) return factors;
  std::vector<std::size_t> order(factors.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  base::RandomStream(seed, base::Purpose::kStraggler).shuffle(std::span(order));
  const auto slow = std::llround(slowdown->fraction * static_cast<double>(nodes));
  for (std::size_t i = 0; i < static_cast<std::size_t>(slow); ++i)
    factors[order[i]] = slowdown->factor;
  return factors;
}

}  // namespace consim::sim
