#include "sim/learning/tasks/radial_mean.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <vector>

#include "sim/learning/learner/layer_names.h"
#include "sim/learning/tasks/store.h"

namespace consim::sim {
namespace {

template <class T>
void mean_of_tensor(const ParameterBlock& block, bool is_radial, std::span<const ConstRow> rows,
                    std::span<const double> weights, Row out) {
  const double total = std::accumulate(weights.begin(), weights.end(), 0.0);
  std::vector<double> sum(static_cast<std::size_t>(block.size));
  double radius = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto v = rows[i].as<T>().subspan(static_cast<std::size_t>(block.offset), sum.size());
    const double norm = is_radial ? std::sqrt(squared_norm<T>(v)) : 1;
    if (norm == 0) continue;
    radius += weights[i] / total * norm;
    for (std::size_t k = 0; k < sum.size(); ++k) sum[k] += weights[i] / total / norm * v[k];
  }
  const double length = is_radial ? std::sqrt(squared_norm<double>(sum)) : 1;
  const double scale = length == 0 ? 0 : radius / length;
  std::ranges::transform(sum, out.as<T>().begin() + block.offset,
                         [&](double value) { return static_cast<T>(scale * value); });
}

}  // namespace

void radial_mean(const RadialMean& how, std::span<const ParameterBlock> blocks,
                 std::span<const ConstRow> rows, std::span<const double> weights, Row out) {
  with_type(out.scalar(), [&]<class T>(T) {
    for (const ParameterBlock& block : blocks)
      mean_of_tensor<T>(block, !is_in_layers(how.plain_for, block.name), rows, weights, out);
  });
}

}  // namespace consim::sim
