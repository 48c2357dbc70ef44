#include "sim/algorithms/average_over.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/description/format.h"

namespace consim::sim {

description::Format<AverageOver> average_over_format() {
  return description::choice<AverageOver>(
      {{"nodes", AverageOver::kNodes}, {"senders", AverageOver::kSenders}});
}

void mix_over_senders(const RuleStep& step, std::span<const Received> messages, FunctionCall mean,
                      Outbox& outbox) {
  const Variable sent = mean.writes.front();
  std::vector<Term> terms;
  for (const Received& one : messages) terms.push_back({one.version, 1, sent});
  const auto before =
      std::ranges::count_if(messages, [&](const Received& one) { return one.from < step.node; });
  terms.insert(terms.begin() + before, own(sent));
  outbox.call(std::move(mean), terms);
}

}  // namespace consim::sim
