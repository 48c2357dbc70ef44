#include "sim/learning/optimizers/muon.h"

#include <Eigen/Core>
#include <algorithm>
#include <cmath>

#include "base/description/tagged.h"
#include "sim/learning/learner/layer_names.h"
#include "sim/learning/optimizers/adam.h"

namespace consim::sim {
namespace {

constexpr int kIterations = 5;
constexpr double kA = 3.4445, kB = -4.7750, kC = 2.0315;
constexpr double kMinNorm = 1e-7;

template <class T>
using RowMajorMatrix = Eigen::Matrix<T, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;

// Newton-Schulz iteration, using the smaller of XXᵀ and XᵀX.
template <class T>
void orthogonalize(RowMajorMatrix<T>& x) {
  x /= std::max(x.norm(), static_cast<T>(kMinNorm));
  const bool is_wide = x.rows() <= x.cols();
  RowMajorMatrix<T> squares, factor, next;
  for (int k = 0; k < kIterations; ++k) {
    if (is_wide)
      squares.noalias() = x * x.transpose();
    else
      squares.noalias() = x.transpose() * x;
    factor.noalias() = static_cast<T>(kC) * squares * squares;
    factor += static_cast<T>(kB) * squares;
    if (is_wide)
      next.noalias() = factor * x;
    else
      next.noalias() = x * factor;
    x = static_cast<T>(kA) * x + next;
  }
}

template <class T>
void update_matrix(const Muon& muon, double learning_rate, const StepRows<T>& rows) {
  using Map = Eigen::Map<const RowMajorMatrix<T>>;
  const auto height = static_cast<Eigen::Index>(rows.height);
  const auto width = static_cast<Eigen::Index>(rows.x.size()) / height;
  const auto mu = static_cast<T>(muon.momentum);
  const Map gradient(rows.gradient.data(), height, width), x(rows.x.data(), height, width);
  Eigen::Map<RowMajorMatrix<T>> momentum(rows.state[0].data(), height, width),
      out(rows.out.data(), height, width);
  momentum = mu * momentum + (1 - mu) * gradient;
  RowMajorMatrix<T> direction =
      muon.nesterov ? RowMajorMatrix<T>((1 - mu) * gradient + mu * momentum) : momentum;
  orthogonalize(direction);
  const double scale = 0.2 * std::sqrt(static_cast<double>(std::max(height, width)));
  out = static_cast<T>(1 - learning_rate * muon.weight_decay) * x -
        static_cast<T>(learning_rate * scale) * direction;
}

}  // namespace

description::Part<Muon> Muon::part() {
  using namespace description;
  const Format<double> beta = number({.least = 0, .below = 1});
  Fields<Muon> keys;
  keys.add(&Muon::momentum, beta,
           {.name = "momentum", .doc = "momentum factor μ for weight matrices"})
      .add(&Muon::nesterov, flag(), {.name = "nesterov", .doc = "use Nesterov momentum"})
      .add(&Muon::beta1, beta, {.name = "beta1", .doc = "AdamW's β₁, for 1-D parameters"})
      .add(&Muon::beta2, beta, {.name = "beta2", .doc = "AdamW's β₂, for 1-D parameters"})
      .add(&Muon::epsilon, number({.above = 0, .most = 1}),
           {.name = "epsilon", .doc = "AdamW's ε, for 1-D parameters"})
      .add(&Muon::weight_decay, number({.least = 0, .most = 1e6}),
           {.name = "weight_decay",
            .doc = "decoupled weight decay λ; each step multiplies the parameters by 1 − ηλ, for "
                   "learning rate η"})
      .add(&Muon::adamw_for, or_auto(list_of(any_text())),
           {.name = "adamw_for",
            .doc = "names of layers or parameters that AdamW updates instead; `auto`: the "
                   "embeddings and the layer of the forward pass's last matrix, as published"});
  return {"muon", "Muon for matrices, with AdamW for all other parameters", keys};
}

bool Muon::leaves_to_adamw(const std::string& parameter) const {
  return adamw_for && is_in_layers(*adamw_for, parameter);
}

std::vector<Elementwise> Muon::work() const {
  return {{"aten::mul_", 1, 2},   // x ← (1 − η·wd)·x
          {"aten::lerp_", 3, 3},  // M ← M + (1 − μ)(g − M)
          {"aten::lerp", 3, 3},   // D ← g + μ(M − g)
          {"aten::div", 1, 2},    // D/‖D‖
          {"aten::add_", 2, 3}};  // x ← x − η·O
}

Muon::MatrixWork Muon::matrix_work(std::int64_t rows, std::int64_t columns) {
  const auto m = static_cast<double>(std::min(rows, columns));
  const auto n = static_cast<double>(std::max(rows, columns));
  return {.flops = kIterations * (4 * m * m * n + 2 * m * m * m),
          .numbers = kIterations * (4 * m * n + 5 * m * m),
          .products = std::int64_t{3} * kIterations};
}

template <class T>
void update(const Muon& muon, StepSize size, const StepRows<T>& rows) {
  rows.check(2);
  if (rows.height > 0) return update_matrix(muon, size.learning_rate, rows);
  const AdamW adam{.beta1 = muon.beta1,
                   .beta2 = muon.beta2,
                   .epsilon = muon.epsilon,
                   .weight_decay = muon.weight_decay};
  update(adam, size, rows);
}

template void update(const Muon&, StepSize, const StepRows<float>&);
template void update(const Muon&, StepSize, const StepRows<double>&);

}  // namespace consim::sim
