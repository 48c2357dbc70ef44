#include "sim/learning/tasks/moments.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <utility>

namespace consim::sim {
namespace {

double sum(const std::vector<double>& values) {
  return std::accumulate(values.begin(), values.end(), 0.0);
}

double norm(const std::vector<double>& values) {
  return std::sqrt(std::inner_product(values.begin(), values.end(), values.begin(), 0.0));
}

// Returns the mean of each name over the nodes that have reported it, sorted by name.
std::vector<results::StepValue> mean_values(const StepMoments& moments) {
  std::map<std::string, std::vector<double>> by_name;
  for (const auto& of_node : moments.values)
    for (const auto& [name, value] : of_node) by_name[name].push_back(value);
  std::vector<results::StepValue> means;
  for (const auto& [name, values] : by_name) {
    const bool is_constant = std::ranges::count(values, values.front()) == std::ssize(values);
    const double mean = sum(values) / static_cast<double>(values.size());
    means.push_back({name, is_constant ? values.front() : mean});  // a constant stays exact
  }
  return means;
}

}  // namespace

void StepMoments::take_values(NodeId node, StepEffects& effects) {
  for (results::StepValue& one : std::exchange(effects.values, {}))
    values.at(static_cast<std::size_t>(node)).push_back(std::move(one));
}

double StageMoments::distance() const {
  if (folded == 0) return kNotMeasured;
  return std::sqrt(sum(squares) / static_cast<double>(folded));
}

double local_gradient_norm(const StepMoments& moments) {
  const std::vector<double>& squares = moments.gradient_square;
  if (squares.empty() || moments.gradients == 0) return kNotMeasured;
  return std::sqrt(sum(squares) / static_cast<double>(moments.gradients));
}

GradientSpread gradient_spread(const StepMoments& moments) {
  if (!moments.probed) return {};
  const auto n = static_cast<double>(moments.gradient.folded);
  const double length = norm(moments.gradient.mean);
  const double square =
      moments.gradient.mean.empty() ? moments.gradient.square_of_mean : length * length;
  return {sum(moments.gradient.squares) / (n - 1), square, moments.probe};
}

StepMeasurement measure(const StepMoments& moments) {
  const auto n = static_cast<double>(moments.members);
  const bool has_gradients = moments.recorded && moments.gradient.folded > 0;
  const bool has_mixed = moments.recorded && moments.before_mixing.folded > 0;
  StepMeasurement result;
  result.has_loss = moments.gradients > 0;
  result.train_loss =
      result.has_loss ? sum(moments.loss) / static_cast<double>(moments.gradients) : kNotMeasured;
  for (std::size_t i = 0; !std::isfinite(result.train_loss) && i < moments.loss.size(); ++i)
    if (!std::isfinite(moments.loss[i])) result.diverged.push_back(static_cast<NodeId>(i));
  result.consensus_distance = moments.after.distance();
  result.consensus_distance_before_mixing = moments.before_mixing.distance();
  if (moments.after_mixing.folded > 0)
    result.consensus_distance_after_mixing = moments.after_mixing.distance();
  else if (moments.before_mixing.folded > 0)
    result.consensus_distance_after_mixing = result.consensus_distance;
  else  // a step without an exchange
    result.consensus_distance_after_mixing = kNotMeasured;
  result.parameter_norm = std::sqrt(moments.after.square_of_mean);
  result.update_norm = std::sqrt(moments.square_of_update);
  result.gradient_norm = has_gradients ? std::sqrt(moments.gradient.square_of_mean) : kNotMeasured;
  result.local_gradient_norm = local_gradient_norm(moments);
  result.theta = has_mixed ? std::sqrt(sum(moments.displacement) / n) : kNotMeasured;
  result.gradients = gradient_spread(moments);
  result.values = mean_values(moments);
  return result;
}

namespace {

std::vector<double> accuracies(const std::vector<WeightedScore>& scores, std::size_t nodes) {
  std::vector<double> result(nodes, kNotMeasured);
  for (std::size_t i = 0; i < scores.size(); ++i) result[i] = scores[i].score.accuracy();
  return result;
}

// Returns each node's norm from its equally many partial sums of squares, or NaN if there are none.
std::vector<double> norms_by_node(const std::vector<double>& squares, std::size_t nodes) {
  std::vector<double> norms(nodes, kNotMeasured);
  const auto parts = static_cast<std::ptrdiff_t>(squares.size() / nodes);
  auto part = squares.begin();
  for (double& norm : norms) {
    if (parts > 0) norm = std::sqrt(std::accumulate(part, part + parts, 0.0));
    part += parts;
  }
  return norms;
}

}  // namespace

Spread measure_spread(const StepMoments& moments, const LayerSegments& segments) {
  const std::size_t nodes = moments.loss.size();
  const bool has_mixed = moments.before_mixing.folded > 0;
  Spread result;
  result.layer_distance = segments.by_layer(moments.after.by_segment);
  for (double& value : result.layer_distance)
    value = std::sqrt(value / static_cast<double>(moments.after.folded));
  result.theta = norms_by_node(has_mixed ? moments.displacement : std::vector<double>(), nodes);
  result.distance = norms_by_node(moments.deviation, nodes);
  result.local_test_accuracy = accuracies(moments.local_test, nodes);
  result.local_test_accuracy_before_mixing = accuracies(moments.local_test_before_mixing, nodes);
  return result;
}

}  // namespace consim::sim
