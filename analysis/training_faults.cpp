#include "analysis/training_faults.h"

#include <algorithm>
#include <cmath>
#include <vector>

namespace consim::analysis {

std::optional<LossSpike> loss_spike(const results::ResultFile& file) {
  const std::size_t window = std::max<std::size_t>(5, file.steps.size() / 100);
  std::vector<double> losses(file.steps.size() / window);
  if (losses.empty()) return std::nullopt;
  for (std::size_t i = 0; i < losses.size() * window; ++i)
    losses[i / window] += file.steps[i].train_loss / static_cast<double>(window);
  const double progress = file.steps.front().train_loss - std::ranges::min(losses);
  std::optional<LossSpike> largest;
  double lowest = file.steps.front().train_loss;
  for (std::size_t k = 0; k < losses.size() && progress > 0; ++k) {
    const double rise = losses[k] - lowest;
    if (rise > std::max(std::abs(lowest), progress / 2) &&
        (!largest || rise > largest->to - largest->from))
      largest = {file.steps[(k + 1) * window - 1].step, lowest, losses[k]};
    lowest = std::min(lowest, losses[k]);
  }
  return largest;
}

bool stays_at_chance(const results::ResultFile& file) {
  const double chance = file.summary.attributes.majority_share;
  if (chance == 0 || file.evaluations.empty()) return false;
  const results::EvaluationRow& last = file.evaluations.back();
  const double accuracy =
      std::isnan(last.train_accuracy) ? last.test_accuracy : last.train_accuracy;
  // With a very large class, a perfect model is within 2 points too.
  return accuracy <= chance + std::min({0.02, chance / 2, (1 - chance) / 10});
}

bool makes_no_progress(const results::ResultFile& file) {
  if (file.evaluations.size() < 2 || file.evaluations.front().step != 0) return false;
  const double first = file.evaluations.front().train_loss;
  return file.evaluations.back().train_loss >= first - 1e-3 * std::abs(first);
}

}  // namespace consim::analysis
