// The mean of sparse messages, in which each entry is divided by the number of nodes that sent it.
//
//   m_k = Σ_i q_ik / max(1, number of i with q_ik ≠ 0)
//
// With `basis`, the entries are the DCT coefficients that CosineTopK has kept (cosine_blocks.h).
//
//   outbox.call({std::make_shared<SenderMean>(), {mean}}, messages);
//
// Complexity: O(d) per message, or O(d·side) with `basis`.
#pragma once

#include <optional>
#include <span>

#include "sim/learning/operations/compression.h"
#include "sim/learning/operations/tensor_function.h"

namespace consim::sim {

class SenderMean final : public TensorFunction {
 public:
  explicit SenderMean(std::optional<CosineTopK> basis = {}) : basis_(basis) {}
  /// Requires one output.
  void call(const ParameterLayout& layout, std::span<const ConstRow> inputs,
            std::span<const Row> outputs) const override;

 private:
  std::optional<CosineTopK> basis_;
};

}  // namespace consim::sim
