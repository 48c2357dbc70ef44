// Muon orthogonalizes the momentum of each weight matrix, so that the update has about the same
// size in all singular directions. 1-D parameters are updated with AdamW.
//
//   M <- μM + (1 − μ)g,   D = (1 − μ)g + μM,   or M without `nesterov`
//   x <- (1 − η·weight_decay)·x − η·0.2·√(max(m, n))·O(D)      for an m × n matrix
//
// O(D) is D/‖D‖ after 5 Newton-Schulz iterations X <- aX + bXXᵀX + cXXᵀXXᵀX, which map singular
// values above 0.003·‖D‖ into 0.68 … 1.2. The factor 0.2·√(max(m, n)) matches the size of AdamW's
// updates, so that both can use the same learning rate. Convolution weights are treated as matrices
// with one row per output channel. Embeddings and the output layer are left to AdamW, as
// published. On the other matrices, the update equals that of
// torch.optim.Muon with adjust_lr_fn="match_rms_adamw".
//
//   update<float>(Muon{}, {eta, t}, {point, x, gradient, {m, v}, out, rows});
//
// Complexity: O(mn·min(m, n)) per matrix. Sources: jordan2024muon, liu2025muon.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "sim/learning/optimizers/optimizer_part.h"

namespace consim::sim {

struct Muon {
  double momentum = 0.95;  ///< μ
  bool nesterov = true;
  double beta1 = 0.9, beta2 = 0.95, epsilon = 1e-8;  ///< AdamW's, for 1-D parameters
  double weight_decay = 0.1;
  /// Layers or parameters that AdamW updates although they are matrices. By default, a run
  /// names the model's embeddings and its output layer (run/assembly/outer_layers.h).
  std::optional<std::vector<std::string>> adamw_for = {};
  bool operator==(const Muon&) const = default;

  static constexpr bool kDecaysGradient = false;
  static constexpr bool kByMatrix = true;
  static description::Part<Muon> part();
  /// The first state also serves as the momentum of matrices.
  std::vector<std::string> states() const { return {"first_moment", "second_moment"}; }
  std::vector<Elementwise> work() const;
  /// The work per matrix in addition to work(): the FLOPs of O(D), the values that it reads and
  /// writes, and its number of matrix products.
  struct MatrixWork {
    double flops = 0, numbers = 0;
    std::int64_t products = 0;
  };
  /// Whether `adamw_for` selects the parameter.
  bool leaves_to_adamw(const std::string& parameter) const;
  static MatrixWork matrix_work(std::int64_t rows, std::int64_t columns);
  double reach(double) const { return std::numeric_limits<double>::quiet_NaN(); }
};

template <class T>
void update(const Muon& muon, StepSize size, const StepRows<T>& rows);

}  // namespace consim::sim
