#include "sim/learning/optimizers/sgd.h"

#include "base/description/tagged.h"
#include "sim/learning/operations/vector_clones.h"

namespace consim::sim {
namespace {

// Rows may alias, but only at equal indices, so the loops can be vectorized.
template <class T>
[[gnu::always_inline]] inline void plain(const Sgd& sgd, StepSize size, const StepRows<T>& rows) {
  const std::size_t d = rows.x.size();
  const T eta = static_cast<T>(size.learning_rate);
  const T decay = static_cast<T>(sgd.weight_decay);
  const T* point = rows.point.data();
  const T* x = rows.x.data();
  const T* gradient = rows.gradient.data();
  T* out = rows.out.data();
#pragma GCC ivdep
  for (std::size_t i = 0; i < d; ++i) out[i] = x[i] - eta * (gradient[i] + decay * point[i]);
}

template <class T>
[[gnu::always_inline]] inline void with_momentum(const Sgd& sgd, StepSize size,
                                                 const StepRows<T>& rows) {
  const std::size_t d = rows.x.size();
  const T eta = static_cast<T>(size.learning_rate);
  const T mu = static_cast<T>(sgd.momentum);
  const bool whole = sgd.momentum == 0 || size.count == 1;  // as in PyTorch
  const T new_part = static_cast<T>(whole ? 1 : 1 - sgd.dampening);
  const T decay = static_cast<T>(sgd.weight_decay);
  const T g_part = sgd.nesterov ? T{1} : T{0};
  const T u_part = sgd.nesterov ? mu : T{1};
  const T* point = rows.point.data();
  const T* x = rows.x.data();
  const T* gradient = rows.gradient.data();
  T* u = rows.state[0].data();
  T* out = rows.out.data();
#pragma GCC ivdep
  for (std::size_t i = 0; i < d; ++i) {
    const T g = gradient[i] + decay * point[i];
    u[i] = mu * u[i] + new_part * g;
    out[i] = x[i] - eta * (g_part * g + u_part * u[i]);
  }
}

// Function templates cannot have target clones.
CONSIM_VECTOR_CLONES void update_rows(const Sgd& sgd, StepSize size, const StepRows<float>& rows) {
  rows.state[0].empty() ? plain(sgd, size, rows) : with_momentum(sgd, size, rows);
}
CONSIM_VECTOR_CLONES void update_rows(const Sgd& sgd, StepSize size, const StepRows<double>& rows) {
  rows.state[0].empty() ? plain(sgd, size, rows) : with_momentum(sgd, size, rows);
}

}  // namespace

description::Part<Sgd> Sgd::part() {
  using namespace description;
  Fields<Sgd> keys;
  keys.add(&Sgd::momentum, number({.least = 0, .below = 1}),
           {.name = "momentum", .doc = "momentum factor μ"})
      .add(&Sgd::dampening, number({.least = 0, .most = 1}),
           {.name = "dampening",
            .doc = "dampening for momentum; each gradient enters it with weight 1 − dampening"})
      .add(&Sgd::nesterov, flag(),
           {.name = "nesterov",
            .doc = "use Nesterov momentum; requires momentum > 0 and dampening = 0"})
      .add(&Sgd::weight_decay, number({.least = 0, .most = 1e6}),
           {.name = "weight_decay",
            .doc = "weight decay λ (L2 penalty); adds λ times the parameters to the gradient"});
  return {"sgd", "stochastic gradient descent", keys};
}

std::vector<std::string> Sgd::states() const {
  return momentum == 0 ? std::vector<std::string>() : std::vector<std::string>{"momentum"};
}

std::vector<Elementwise> Sgd::work() const {
  std::vector<Elementwise> work;
  if (weight_decay != 0) work.push_back({"aten::add", 2, 3});  // g ← g + wd·x
  if (momentum != 0) {
    work.push_back({"aten::mul_", 1, 2});  // u ← μ·u
    work.push_back({"aten::add_", 1, 3});  // u ← u + g
  }
  if (nesterov) work.push_back({"aten::add", 2, 3});  // g ← g + μ·u
  work.push_back({"aten::add_", 2, 3});               // x ← x − η·g
  return work;
}

template <class T>
void update(const Sgd& sgd, StepSize size, const StepRows<T>& rows) {
  rows.check(rows.state[0].empty() ? 0 : 1);
  update_rows(sgd, size, rows);
}

template void update(const Sgd&, StepSize, const StepRows<float>&);
template void update(const Sgd&, StepSize, const StepRows<double>&);

}  // namespace consim::sim
