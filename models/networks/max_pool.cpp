#include "models/networks/max_pool.h"

#include <ATen/ops/max_pool2d.h>
#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/custom_function.h>

#include "models/kernels/pool_loops.h"
#include "models/torch/own_kernels.h"

namespace consim::models {
namespace {

using torch::autograd::AutogradContext;
using torch::autograd::variable_list;

Pool pool_of(const at::Tensor& x, std::int64_t size, std::int64_t stride) {
  return {{x.size(0), x.size(2), x.size(3), x.size(1)}, size, stride};
}

struct OwnMaxPool : torch::autograd::Function<OwnMaxPool> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& x, std::int64_t size,
                            std::int64_t stride) {
    const Pool pool = pool_of(x, size, stride);
    const at::Tensor y =
        at::empty({x.size(0), x.size(1), pool.after(x.size(2)), pool.after(x.size(3))}, at::kFloat,
                  at::MemoryFormat::ChannelsLast);
    const at::Tensor places = at::empty(y.numel(), at::kInt);
    max_pool_forward(pool, data_of(x), data_of(y), places.data_ptr<std::int32_t>());
    context->save_for_backward({x, places});
    context->saved_data["size"] = size;
    context->saved_data["stride"] = stride;
    return y;
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    const variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &places = saved[1];
    const Pool pool =
        pool_of(x, context->saved_data["size"].toInt(), context->saved_data["stride"].toInt());
    if (at::GradMode::is_enabled()) {  // double backward
      const at::Tensor y = at::max_pool2d(x, pool.size, pool.stride);
      const variable_list grads =
          torch::autograd::grad({y}, {x}, gradients, /*retain_graph=*/true, /*create_graph=*/true);
      return {grads[0], {}, {}};
    }
    const at::Tensor dy = channels_last(gradients[0]), dx = at::empty_like(x);
    max_pool_backward(pool, data_of(dy), places.data_ptr<std::int32_t>(), data_of(dx));
    return {dx, {}, {}};
  }
};

}  // namespace

at::Tensor MaxPool::forward(const at::Tensor& x) {
  const bool fits = !needs_operators(x) && x.is_contiguous(at::MemoryFormat::ChannelsLast) &&
                    x.size(1) % kPoolLanes == 0 && std::min(x.size(2), x.size(3)) >= size;
  return fits ? OwnMaxPool::apply(x, size, stride) : at::max_pool2d(x, size, stride);
}

}  // namespace consim::models
