#include "sim/learning/optimizers/adam.h"

#include <cmath>

#include "base/description/tagged.h"
#include "sim/learning/operations/vector_clones.h"

namespace consim::sim {
namespace {

// Scalar coefficients of one update.
template <class T>
struct Factors {
  T beta1, one_minus_beta1, beta2, one_minus_beta2, epsilon;
  T sqrt_bias_correction2;  // √(1 − β₂ᵗ)
  T step;                   // η / (1 − β₁ᵗ)
  T decay;                  // weight decay added to the gradient
  T keep;                   // factor on x, for decoupled weight decay
};

template <class T, bool decoupled>
Factors<T> factors(const AdamWith<decoupled>& adam, StepSize size) {
  const auto t = static_cast<double>(size.count);
  const double corrected = 1 - std::pow(adam.beta1, t);
  return {static_cast<T>(adam.beta1),
          static_cast<T>(1 - adam.beta1),
          static_cast<T>(adam.beta2),
          static_cast<T>(1 - adam.beta2),
          static_cast<T>(adam.epsilon),
          static_cast<T>(std::sqrt(1 - std::pow(adam.beta2, t))),
          static_cast<T>(size.learning_rate / corrected),
          static_cast<T>(decoupled ? 0 : adam.weight_decay),
          static_cast<T>(decoupled ? 1 - size.learning_rate * adam.weight_decay : 1)};
}

// Rows may alias, but only at equal indices, so the loop can be vectorized.
template <class T>
[[gnu::always_inline]] inline void update_any(const Factors<T>& f, const StepRows<T>& rows) {
  const std::size_t d = rows.x.size();
  const T* point = rows.point.data();
  const T* x = rows.x.data();
  const T* gradient = rows.gradient.data();
  T* m = rows.state[0].data();
  T* v = rows.state[1].data();
  T* out = rows.out.data();
#pragma GCC ivdep
  for (std::size_t i = 0; i < d; ++i) {
    const T g = gradient[i] + f.decay * point[i];
    m[i] = f.beta1 * m[i] + f.one_minus_beta1 * g;
    v[i] = f.beta2 * v[i] + f.one_minus_beta2 * g * g;
    out[i] =
        f.keep * x[i] - f.step * m[i] / (std::sqrt(v[i]) / f.sqrt_bias_correction2 + f.epsilon);
  }
}

// Function templates cannot have target clones.
CONSIM_VECTOR_CLONES void update_rows(const Factors<float>& f, const StepRows<float>& rows) {
  update_any(f, rows);
}
CONSIM_VECTOR_CLONES void update_rows(const Factors<double>& f, const StepRows<double>& rows) {
  update_any(f, rows);
}

}  // namespace

template <bool decoupled>
description::Part<AdamWith<decoupled>> AdamWith<decoupled>::part() {
  using namespace description;
  using Settings = AdamWith<decoupled>;
  const Format<double> beta = number({.least = 0, .below = 1});
  Fields<Settings> keys;
  keys.add(&Settings::beta1, beta,
           {.name = "beta1", .doc = "decay rate of the moving average of the gradient (β₁)"})
      .add(
          &Settings::beta2, beta,
          {.name = "beta2", .doc = "decay rate of the moving average of the squared gradient (β₂)"})
      .add(&Settings::epsilon, number({.above = 0, .most = 1}),
           {.name = "epsilon", .doc = "term added to the denominator to avoid division by zero"})
      .add(&Settings::weight_decay, number({.least = 0, .most = 1e6}),
           {.name = "weight_decay",
            .doc =
                decoupled
                    ? "decoupled weight decay λ; each step multiplies the parameters by 1 − ηλ, "
                      "for learning rate η"
                    : "weight decay λ (L2 penalty); adds λ times the parameters to the gradient"});
  return {decoupled ? "adamw" : "adam", decoupled ? "Adam with decoupled weight decay" : "Adam",
          keys};
}

template <bool decoupled>
std::vector<Elementwise> AdamWith<decoupled>::work() const {
  std::vector<Elementwise> work;
  if (weight_decay != 0)
    work.push_back(decoupled ? Elementwise{"aten::mul_", 1, 2}   // x ← (1 − η·wd)·x
                             : Elementwise{"aten::add", 2, 3});  // g ← g + wd·x
  work.insert(work.end(), {{"aten::mul_", 1, 2},                 // m ← β₁·m
                           {"aten::add_", 2, 3},                 // m ← m + (1 − β₁)·g
                           {"aten::mul_", 1, 2},                 // v ← β₂·v
                           {"aten::addcmul_", 3, 3},             // v ← v + (1 − β₂)·g²
                           {"aten::sqrt", 1, 2},
                           {"aten::div", 1, 2},         // by √(1 − β₂ᵗ)
                           {"aten::add_", 1, 2},        // + ε
                           {"aten::addcdiv_", 3, 4}});  // x ← x − η·m/…
  return work;
}

template struct AdamWith<false>;
template struct AdamWith<true>;

template <class T, bool decoupled>
void update(const AdamWith<decoupled>& adam, StepSize size, const StepRows<T>& rows) {
  CONSIM_ASSERT(size.count >= 1, size.count);
  rows.check(2);
  update_rows(factors<T>(adam, size), rows);
}

template void update(const Adam&, StepSize, const StepRows<float>&);
template void update(const Adam&, StepSize, const StepRows<double>&);
template void update(const AdamW&, StepSize, const StepRows<float>&);
template void update(const AdamW&, StepSize, const StepRows<double>&);

}  // namespace consim::sim
