#include "sim/cluster/fabrics/resends.h"

#include <algorithm>
#include <cmath>

namespace consim::sim {
namespace {

// E[max] is the sum over j of 1 − P(a chain has at most j losses)^k. The terms are normalized by
// their sum, since the power would amplify a rounding error in it.
double most_losses(double p, MessageChains chains) {
  const auto r = static_cast<double>(chains.length);
  const auto for_each_probability = [&](const auto& use) {
    constexpr double kNegligible = -50;
    double logarithm = r * std::log1p(-p);
    for (double j = 0; j < r * p / (1 - p) || logarithm > kNegligible; ++j) {
      use(std::exp(logarithm));
      logarithm += std::log(p * (j + r) / (j + 1));
    }
  };
  double all = 0, below = 0, most = 0;
  for_each_probability([&](double one) { all += one; });
  for_each_probability([&](double one) {
    below += one;
    most += 1 - std::pow(below / all, static_cast<double>(chains.count));
  });
  return most;
}

}  // namespace

base::Duration scaled(base::Duration duration, double factor) {
  const auto most = static_cast<double>(base::kMaxModeledDuration.count());
  const double product = factor * static_cast<double>(duration.count());
  return product < most ? base::Duration{std::llround(product)} : base::kMaxModeledDuration;
}

base::Duration resend_time(const Loss& loss, MessageChains chains, base::Duration copy,
                           base::Duration busy) {
  if (loss.probability == 0) return {};
  return std::max(scaled(loss.timeout + copy, most_losses(loss.probability, chains)),
                  scaled(busy, mean_copies(loss) - 1));
}

}  // namespace consim::sim
