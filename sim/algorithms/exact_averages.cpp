#include "sim/algorithms/exact_averages.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "sim/algorithms/round_averages.h"

namespace consim::sim {

// The first average of a later phase ignores the quorum unless the phase began with an average: a
// node may still be in the previous phase, or be waiting for its initial parameters.
ExactAverages::ExactAverages(const ExchangePlan& plan, const Config& config)
    : steps_(config.steps),
      period_(config.period),
      first_quorum_step_(steps_.begin),
      quorum_{config.quorum.fraction == 1 ? 0 : nodes_of(config.quorum.fraction, config.members),
              config.quorum.grace},
      weight_(config.weight),
      delayed_(plan.has_delays() ? config.nodes : 0) {
  CONSIM_ASSERT(quorum_.nodes == 0 || plan.gossips_before(steps_.end) == 0, quorum_.nodes);
  const std::vector<Exchange>& first = plan.of(steps_.begin).exchanges;
  if (steps_.begin > 0 && (first.empty() || first.front().order != Order::kCombineThenCompute))
    first_quorum_step_ += config.period;
}

void ExactAverages::join(NodeId node, Tag tag, const ExchangePlan& plan, Outbox& outbox) {
  const Exchange& what = plan.exchange(tag);
  if (what.delay > 0) delayed_[static_cast<std::size_t>(node)].pending.push_back({tag});
  if (tag.step < quorum_.next) return;
  const bool is_initial = tag.step == 0 && is_opening_average(what);
  const Join intent{.tag = tag,
                    .variables = what.variables,
                    .parts = what.slice.count,
                    .weight = weight_ ? weight_(node, tag.step) : 1,
                    .is_free = is_initial && !what.is_download,
                    .is_initial = is_initial};
  if (what.order == Order::kAdaptThenCombine && tag.step >= first_quorum_step_)
    quorum_.join(intent, outbox);
  else
    outbox.join(intent);
}

bool ExactAverages::store(NodeId node, const CollectiveDone& done) {
  auto& [pending, is_waiting] = delayed_[static_cast<std::size_t>(node)];
  const auto found = std::ranges::find(pending, done.tag, &Pending::tag);
  CONSIM_ASSERT(found != pending.end(), node, done.tag.step);
  *found = {done.tag, done.version, 1};
  return std::exchange(is_waiting, false);
}

bool ExactAverages::apply_due(NodeId node, std::uint32_t step, const ExchangePlan& plan,
                              Outbox& outbox, const std::function<void(Tag)>& applied) {
  auto& [pending, is_waiting] = delayed_[static_cast<std::size_t>(node)];
  const auto is_due = [&](const Pending& one) {
    const bool is_cut = (steps_.end - steps_.begin) % period_ != 0;
    return step + (is_cut ? 2 : 1) >= steps_.end ||
           step >= one.tag.step + plan.exchange(one.tag).delay;
  };
  for (auto due = pending.begin();
       (due = std::find_if(due, pending.end(), is_due)) != pending.end();
       due = pending.erase(due)) {
    const auto [tag, version, has_arrived] = *due;
    is_waiting = has_arrived == 0;
    if (is_waiting) return false;
    adopt(version, plan.exchange(tag).variables, outbox);
    applied(tag);
  }
  return true;
}

}  // namespace consim::sim
