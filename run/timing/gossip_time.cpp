#include "run/timing/gossip_time.h"

#include <algorithm>
#include <memory>

#include "run/timing/retiming.h"
#include "sim/algorithms/gossip.h"
#include "sim/algorithms/rules/dsgd.h"

namespace consim::run {
namespace {

std::vector<base::Time> dsgd_step_ends(const sim::Cluster& cluster,
                                       const topologies::MixingSequence& mixing, std::int64_t steps,
                                       const sim::Agreement& agreement) {
  sim::Gossip::Config config;
  config.steps = {0, static_cast<std::uint32_t>(steps)};
  config.agreement = agreement;
  sim::Gossip dsgd(std::make_unique<sim::Dsgd>(), mixing, config);
  return step_ends(cluster, dsgd, {}, steps);
}

}  // namespace

GossipTime gossip_time(const sim::Cluster& cluster, const topologies::MixingSequence& mixing,
                       const GossipLength& length) {
  constexpr std::int64_t kMinSteps = 32;
  const std::int64_t messages = mixing.draw(0).nonzeros() * length.rounds;
  const std::int64_t steps =
      std::min(length.steps, std::max(kMinSteps, kMaxSimulatedMessages / messages));
  sim::Agreement agreement;
  agreement.by = sim::FixedRounds{length.rounds};
  const std::vector<base::Time> ends = dsgd_step_ends(cluster, mixing, steps, agreement);
  if (steps == length.steps) return {base::seconds(ends.back()), false};
  const std::size_t half = ends.size() / 2;
  const double pace =
      base::seconds(ends.back() - ends[ends.size() - 1 - half]) / static_cast<double>(half);
  return {base::seconds(ends.back()) + pace * static_cast<double>(length.steps - steps), true};
}

double averaging_time(const sim::Cluster& cluster, const topologies::MixingSequence& mixing) {
  sim::Agreement agreement;
  agreement.by = sim::ExactAverage{};
  return base::seconds(dsgd_step_ends(cluster, mixing, 1, agreement).back());
}

}  // namespace consim::run
