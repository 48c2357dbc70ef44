#include "sim/learning/tasks/sender_mean.h"

#include <algorithm>
#include <vector>

#include "sim/learning/operations/cosine_blocks.h"
#include "sim/learning/tasks/store.h"

namespace consim::sim {
namespace {

template <class T>
void mean_over_senders(const ParameterBlock& block, const std::optional<CosineTopK>& basis,
                       std::span<const ConstRow> messages, std::span<T> out) {
  const auto size = static_cast<std::size_t>(block.size);
  std::optional<CosineBlocks> blocks;
  if (basis && size > 0) blocks.emplace(block.shape, basis->side);
  std::vector<double> sums(size), coefficients;
  std::vector<int> senders(size);
  const auto add = [&](const auto& values) {
    for (std::size_t k = 0; k < size; ++k) {
      sums[k] += static_cast<double>(values[k]);
      senders[k] += values[k] != 0;
    }
  };
  for (const ConstRow& message : messages) {
    if (message.data() == nullptr) continue;
    const auto values = message.as<T>().subspan(static_cast<std::size_t>(block.offset), size);
    if (basis && blocks) {
      coefficients.assign_range(values);
      blocks->to_largest_coefficients(basis->kept, coefficients);
      add(coefficients);
    } else {
      add(values);
    }
  }
  for (std::size_t k = 0; k < size; ++k) sums[k] /= std::max(senders[k], 1);
  if (blocks) blocks->from_coefficients(sums);
  std::ranges::transform(sums, out.begin() + block.offset,
                         [](double mean) { return static_cast<T>(mean); });
}

}  // namespace

void SenderMean::call(const ParameterLayout& layout, std::span<const ConstRow> inputs,
                      std::span<const Row> outputs) const {
  with_type(layout.scalar, [&]<class T>(T) {
    for (const ParameterBlock& block : layout.blocks)
      mean_over_senders<T>(block, basis_, inputs.first(inputs.size() - 1), outputs[0].as<T>());
  });
}

}  // namespace consim::sim
