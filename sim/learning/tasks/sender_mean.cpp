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
  std::vector<double> sums(size), senders(size), values(size);
  for (const ConstRow& message : messages) {
    if (message.data() == nullptr) continue;
    std::copy_n(message.as<T>().begin() + block.offset, size, values.begin());
    if (basis && blocks) blocks->to_largest_coefficients(basis->kept, values);
    for (std::size_t k = 0; k < size; ++k) {
      sums[k] += values[k];
      senders[k] += values[k] != 0 ? 1 : 0;
    }
  }
  for (std::size_t k = 0; k < size; ++k) sums[k] /= std::max(senders[k], 1.0);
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
