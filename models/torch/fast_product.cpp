#include "models/torch/fast_product.h"

#include <ATen/ops/empty.h>
#include <ATen/ops/linear.h>
#include <ATen/ops/matmul.h>
#include <torch/csrc/autograd/custom_function.h>

#include "models/torch/own_kernels.h"

namespace consim::models {
namespace {

using torch::autograd::AutogradContext;
using torch::autograd::variable_list;

// The matrices in a tensor's last two dimensions, optionally transposed without an operator call.
struct MatrixStack {
  const at::Tensor& tensor;
  bool is_transposed = false;

  at::Tensor view() const { return is_transposed ? tensor.transpose(-2, -1) : tensor; }
  at::IntArrayRef batch() const { return tensor.sizes().slice(0, tensor.sizes().size() - 2); }
  bool has_whole_rows_or_columns() const {
    return tensor.stride(-1) == 1 || tensor.stride(-2) == 1;
  }
  kernels::Factor operator[](std::int64_t index) const {
    kernels::Factor one{data_of(tensor), tensor.size(-2), tensor.size(-1), tensor.stride(-2),
                        tensor.stride(-1)};
    for (std::int64_t d = tensor.dim() - 3; d >= 0; index /= tensor.size(d--))
      one.first += index % tensor.size(d) * tensor.stride(d);
    return is_transposed ? one.transposed() : one;
  }
};

bool fits_kernel(const MatrixStack& a, const MatrixStack& b) {
  return a.has_whole_rows_or_columns() && b.has_whole_rows_or_columns();
}

at::Tensor by_kernel(const MatrixStack& a, const MatrixStack& b, const float* bias) {
  const std::int64_t rows = a[0].rows, columns = b[0].columns;
  at::DimVector sizes(a.batch());
  sizes.append({rows, columns});
  at::Tensor y = at::empty(sizes, at::kFloat);
  for (std::int64_t i = 0; i * rows * columns < y.numel(); ++i)
    cpu_kernels().product(a[i], b[i], bias, data_of(y) + i * rows * columns);
  return y;
}

// y = a wᵀ + bias
struct FastProduct : torch::autograd::Function<FastProduct> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& a, const at::Tensor& w,
                            const c10::optional<at::Tensor>& bias) {
    context->save_for_backward({a, w, bias.value_or(at::Tensor())});
    return by_kernel({a}, {w, true}, bias ? data_of(*bias) : nullptr);
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    const auto product = [](const MatrixStack& a, const MatrixStack& b) {
      const bool is_differentiated_again = at::GradMode::is_enabled();
      return is_differentiated_again || !fits_kernel(a, b) ? at::matmul(a.view(), b.view())
                                                           : by_kernel(a, b, nullptr);
    };
    const variable_list saved = context->get_saved_variables();
    const at::Tensor &a = saved[0], &w = saved[1], &bias = saved[2], &dy = gradients[0];
    return {a.requires_grad() ? product({dy}, {w}) : at::Tensor(),
            w.requires_grad() ? product({dy, true}, {a}) : at::Tensor(),
            bias.defined() ? dy.sum_to_size(bias.sizes()) : at::Tensor()};
  }
};

bool is_fast(const MatrixStack& a, const MatrixStack& b) {
  const bool is_autocast = !c10::impl::tls_is_dispatch_key_excluded(c10::DispatchKey::AutocastCPU);
  if (is_autocast || cpu_kernels().product == nullptr) return false;
  for (const at::Tensor* one : {&a.tensor, &b.tensor})
    if (needs_operators(*one) || one->dim() < 2 || one->numel() == 0) return false;
  return a.batch() == b.batch() && a[0].columns == b[0].rows &&
         b[0].rows * b[0].columns <= kernels::kLargestFactor && fits_kernel(a, b);
}

}  // namespace

at::Tensor fast_linear(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& bias) {
  const bool bias_fits =
      !bias.defined() || (bias.is_contiguous() && bias.sizes().equals({weight.size(0)}));
  if (!bias_fits || !is_fast({x}, {weight, true})) return at::linear(x, weight, bias);
  return FastProduct::apply(x, weight, c10::optional<at::Tensor>(bias));
}

at::Tensor fast_matmul(const at::Tensor& a, const at::Tensor& b) {
  if (!is_fast({a}, {b})) return at::matmul(a, b);
  return FastProduct::apply(a, b.transpose(-2, -1), c10::optional<at::Tensor>());
}

}  // namespace consim::models
