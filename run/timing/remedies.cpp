#include "run/timing/remedies.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/errors.h"
#include "run/assembly/network.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/link_changes.h"
#include "sim/cluster/link_names.h"
#include "sim/cluster/links.h"
#include "sim/cluster/nccl.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

// Each function that returns overrides returns none if the cluster has nothing to remove.
class Remedies {
 public:
  explicit Remedies(const Retiming& run)
      : run_(run), config_(run.scenario().cluster), network_(config_.network) {}

  // More bandwidth is also what removes queueing. Loss and waiting have no place.
  void add_for(const analysis::PathPart& part) {
    const auto& [row, place] = part;
    const auto node = static_cast<int>(row.node), link = static_cast<int>(row.link);
    if (row.cause == "compute") return add(place + " as fast as the fastest", fastest(node));
    if (row.cause == "outage") return add("no outages on " + place, online(node));
    if (row.cause == "slow_start" && network_.tcp.slow_start_after_idle)
      return add("no slow start after idleness (sysctl net.ipv4.tcp_slow_start_after_idle=0)",
                 {"cluster.network.tcp.slow_start_after_idle=false"});
    if (link < 0) return;
    if (row.cause != "latency") return add("no bandwidth limit on " + place, unlimited(link));
    // Of several parallel links, the one without latency would attract all messages.
    if (std::holds_alternative<sim::FatTree>(network_.fabric) ||
        std::holds_alternative<sim::Dragonfly>(network_.fabric))
      return add("no latency between switches", instant(Link::kBetweenSwitches));
    add("no latency on " + place, instant(link));
  }

  void add_general() {
    add("no compute time anywhere", without_compute());
    add("all nodes as fast as the fastest", fastest(kAllNodes));
    add("all clients as fast as the fastest", fastest_clients());
    add("no jitter", without_jitter());
    add("no latency anywhere", instant(Link::kAll));
    add("no bandwidth limit anywhere", unlimited(Link::kAll));
    add("no bandwidth limit between switches", unlimited(Link::kBetweenSwitches));
    add("no bandwidth limit within servers", unlimited(Link::kInServers));
    if (network_.overhead.count() > 0)
      add("no overhead per message", {"cluster.network.overhead=\"0s\""});
    add("no overhead per step of NCCL", without_nccl_overhead());
    if (may_fill_window(run_.cluster()))
      add("no TCP window limit", {"cluster.network.window=\"0B\""});
    if (network_.host_bandwidth) add("no cost per byte on the hosts", without_host_cost());
    if (network_.loss.probability > 0)
      add("no message loss", {"cluster.network.loss.probability=0"});
    if (!std::holds_alternative<sim::NoOutages>(config_.outages))
      add("no outages anywhere", {kNoOutages});
  }

  const std::vector<WhatIfTrial>& trials() const { return trials_; }

 private:
  using Link = sim::LinkChange;
  static constexpr int kAllNodes = -1;
  static constexpr const char* kNoOutages = "cluster.outages={kind=\"none\"}";

  void add(const std::string& change, Overrides overrides) {
    if (overrides.empty() || std::ranges::count(trials_, change, &WhatIfTrial::change) > 0) return;
    if (overrides.front().starts_with("cluster.network.")) {
      const std::optional<Overrides> rounds = same_rounds();
      if (!rounds) return;
      std::ranges::copy(*rounds, std::back_inserter(overrides));
    }
    trials_.push_back({change, std::move(overrides)});
  }

  // On a faster network, a time budget would buy more rounds instead of saving time. Returns
  // nothing if no key can ask for that many rounds.
  std::optional<Overrides> same_rounds() const {
    scenarios::Scenario changed = run_.scenario();
    std::vector<std::string> keys;
    for (std::size_t i = 0; i < run_.phases().size(); ++i) {
      const PhaseParts& phase = run_.phases()[i];
      const auto* budget = phase.algorithm.control.get<sim::RoundBudget>();
      if (budget == nullptr || !budget->time) continue;
      scenarios::AlgorithmConfig& algorithm =
          changed.phase.empty() ? changed.algorithm
                                : changed.phase[i].algorithm.emplace(phase.algorithm);
      algorithm.control = {};
      algorithm.gossip_rounds = most_rounds(phase);
      if (algorithm.gossip_rounds > kMaxSuggestedRounds) return std::nullopt;
      if (changed.phase.empty())
        keys = {"algorithm.control", "algorithm.gossip_rounds"};
      else
        keys.push_back(fmt::format("phase.{}.algorithm", i));
    }
    return overrides_for(changed, keys);
  }

  Overrides without_compute() const {
    scenarios::Scenario changed = run_.scenario();
    changed.cluster.step_time.reset();
    Overrides overrides = config_.has_client_steps()
                              ? client_steps(base::Duration{1})
                              : step_time_overrides(changed, {base::Duration{1}});
    if (!std::holds_alternative<sim::Constant>(config_.jitter))
      overrides.push_back(without_jitter().front());
    return overrides;
  }

  Overrides client_steps(base::Duration time) const {
    scenarios::Scenario changed = run_.scenario();
    changed.cluster.client_speeds->keys.step_time = {{time}};
    return overrides_for(changed, {"cluster.client_speeds.step_time"});
  }

  Overrides fastest_clients() const {
    if (has_slow_clients(run_.scenario())) return {"cluster.stragglers={kind=\"none\"}"};
    if (!config_.has_client_steps()) return {};
    const auto [least, most] = std::ranges::minmax(run_.cluster().speeds->step_time);
    return least == most ? Overrides{} : client_steps(least);
  }

  Overrides without_jitter() const {
    if (std::holds_alternative<sim::Constant>(run_.cluster().jitter)) return {};
    scenarios::Scenario changed = run_.scenario();
    changed.cluster.jitter = sim::Constant{};
    if (changed.cluster.step_time) changed.cluster.step_time->spread = sim::Constant{};
    const bool is_in_step_time = std::holds_alternative<sim::Constant>(config_.jitter);
    return overrides_for(changed, {is_in_step_time ? "cluster.step_time" : "cluster.jitter"});
  }

  // If only the stragglers' factors make the nodes differ, there is no need to list all step times.
  Overrides fastest(int node) const {
    if (config_.has_client_steps() || has_slow_clients(run_.scenario())) return {};
    std::vector<base::Duration> times = run_.cluster().step_time;
    const base::Duration shortest = std::ranges::min(times);
    const std::vector<double> factors =
        sim::straggler_factors(config_.stragglers, run_.cluster().nodes, run_.cluster().seed);
    sim::SlowNodes others;
    for (std::size_t i = 0; i < times.size(); ++i)
      if (node == kAllNodes || std::cmp_equal(i, node))
        times[i] = shortest;
      else if (factors[i] > 1)
        others.slow[static_cast<int>(i)] = factors[i];
    if (times == run_.cluster().step_time) return {};
    scenarios::Scenario changed = run_.scenario();
    const auto kinds =
        config_.step_time ? config_.step_time->nominal.size() : config_.device.size();
    if (kinds > 1 || std::ranges::min(factors) > 1)  // a step time would equalize the batches too
      return run_.cluster().batch_factor ? Overrides{} : step_time_overrides(changed, times);
    changed.cluster.stragglers = others.slow.empty() ? sim::Stragglers() : others;
    return overrides_for(changed, {"cluster.stragglers"});
  }

  Overrides online(int node) const {
    scenarios::Scenario changed = run_.scenario();
    auto* given = std::get_if<sim::GivenOutages>(&changed.cluster.outages);
    const auto is_own = [&](const sim::Outage& one) { return one.node == node; };
    if (given == nullptr || std::erase_if(given->list, is_own) == 0) return {};
    if (given->list.empty()) return {kNoOutages};
    return overrides_for(changed, {"cluster.outages.list"});
  }

  Overrides without_nccl_overhead() const {
    const sim::Cluster& cluster = run_.cluster();
    if (!sends_with_nccl(cluster) || sim::Nccl(cluster).servers() == 1) return {};
    scenarios::Scenario changed = run_.scenario();
    changed.cluster.network.transport
        .emplace(cluster.nccl ? cluster.nccl->transport : sim::NcclTransport{})
        .overhead = {};
    return overrides_for(changed, {"cluster.network.transport"});
  }

  Overrides without_host_cost() const {
    scenarios::Scenario changed = run_.scenario();
    changed.cluster.network.host_bandwidth = kUnlimitedBandwidth;
    return overrides_for(changed, {"cluster.network.host_bandwidth"});
  }

  Overrides instant(int link) const { return apply({.link = link, .latency = base::Duration{}}); }
  Overrides unlimited(int link) const {
    return apply({.link = link, .bandwidth = kUnlimitedBandwidth});
  }

  Overrides apply(const Link& change) const {
    if (network_.sharing != sim::Sharing::kFlows) return apply_without_fabric(change);
    sim::Fabric fabric = run_.cluster().fabric;
    base::AllProblems missing;
    missing.of([&] { change_links(fabric, {change}); });
    if (!missing.all().empty()) return {};
    scenarios::Scenario changed = run_.scenario();
    changed.cluster.network.links.push_back(change);
    for (Link& one : changed.cluster.network.links)
      if (!one.name && one.link >= 0) one.name = link_name(fabric, one.link, "-");
    return overrides_for(changed, {"cluster.network.links"});
  }

  // A latency or a bandwidth replaces the link profile, whose rates for NCCL must be repeated.
  Overrides apply_without_fabric(const Link& change) const {
    scenarios::Scenario changed = run_.scenario();
    scenarios::NetworkConfig& network = changed.cluster.network;
    const bool is_all = change.link == Link::kAll;
    std::vector<std::string> keys;
    if (is_all)
      keys.emplace_back(change.latency ? "cluster.network.latency" : "cluster.network.bandwidth");
    network.latency = change.latency;
    network.bandwidth = change.bandwidth;
    if (!network.nccl && network.link) network.nccl = sim::load_link(*network.link).nccl;
    if (is_all && network.nccl) {
      network.nccl->latency = change.latency.value_or(network.nccl->latency);
      network.nccl->bandwidth = change.bandwidth.value_or(network.nccl->bandwidth);
      keys.emplace_back("cluster.network.nccl");
    }
    if (auto& clients = changed.cluster.client_speeds; is_all && clients) {
      const sim::ClientProperties given = clients->merged();
      const auto replace = [&](const char* key, auto member, const auto& value) {
        if (!value || !(given.*member).any()) return;
        clients->keys.*member = {{*value}};
        keys.push_back(std::string("cluster.client_speeds.") + key);
      };
      replace("latency", &sim::ClientProperties::latency, change.latency);
      replace("download", &sim::ClientProperties::download, change.bandwidth);
      replace("upload", &sim::ClientProperties::upload, change.bandwidth);
    }
    for (const auto& [key, rates] : {std::pair("port", &network.port), {"upload", &network.upload}})
      if (is_all && *rates && change.bandwidth) {
        *rates = std::vector{*change.bandwidth};
        keys.push_back(std::string("cluster.network.") + key);
      }
    if (network.server_bandwidth && change.bandwidth &&
        (is_all || change.link == server_link(run_.cluster()))) {
      network.server_bandwidth = change.bandwidth;
      keys.emplace_back("cluster.network.server_bandwidth");
      if (!std::exchange(network.links, {}).empty()) keys.emplace_back("cluster.network.links");
    }
    return overrides_for(changed, keys);
  }

  const Retiming& run_;
  const scenarios::ClusterConfig& config_;
  const scenarios::NetworkConfig& network_;
  std::vector<WhatIfTrial> trials_;
};

}  // namespace

std::vector<WhatIfTrial> trials_for(const Retiming& run,
                                    const std::vector<analysis::PathPart>& parts) {
  Remedies remedies(run);
  for (const analysis::PathPart& part : parts)
    if (remedies.trials().size() < kWhatIfParts || part.row.cause == "slow_start")
      remedies.add_for(part);
  remedies.add_general();
  return remedies.trials();
}

}  // namespace consim::run
