#include "models/torch/fast_convolution.h"

#include <ATen/core/Tensor.h>
#include <ATen/ops/convolution_backward_native.h>
#include <ATen/ops/convolution_native.h>
#include <ATen/ops/empty.h>
#include <torch/library.h>

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "models/samples.h"
#include "models/torch/own_kernels.h"

namespace consim::models {
namespace {

at::Tensor empty_images(const kernels::BatchShape& p) {
  return at::empty({p.count, p.channels, p.height, p.width}, at::kFloat,
                   at::MemoryFormat::ChannelsLast);
}

// The arguments of LibTorch's convolution operators, from `stride` on.
struct Settings {
  explicit Settings(std::span<const c10::IValue> values)
      : stride(values[0].toIntVector()),
        padding(values[1].toIntVector()),
        dilation(values[2].toIntVector()),
        is_transposed(values[3].toBool()),
        output_padding(values[4].toIntVector()),
        groups(values[5].toInt()) {}

  std::vector<std::int64_t> stride, padding, dilation;
  bool is_transposed;
  std::vector<std::int64_t> output_padding;
  std::int64_t groups;
};

// Describes the layer, or returns nullopt unless it is a plain float32 convolution with the same
// size, stride and padding along both axes.
std::optional<kernels::Layer> layer_of(const at::Tensor& x, const at::Tensor& filters,
                                       const Settings& s) {
  const auto are = [](at::IntArrayRef numbers, std::int64_t value) {
    return std::ranges::all_of(numbers, [=](std::int64_t number) { return number == value; });
  };
  for (const at::Tensor& one : {x, filters})
    if (one.dim() != 4 || one.scalar_type() != at::kFloat || one.numel() == 0) return {};
  const std::int64_t size = filters.size(2), stride = s.stride.at(0), padding = s.padding.at(0);
  const bool is_plain = filters.size(3) == size && are(s.stride, stride) &&
                        are(s.padding, padding) && are(s.dilation, 1) && !s.is_transposed &&
                        s.groups == 1 && padding < size;
  const bool is_valid = x.size(1) == filters.size(1) && stride > 0 && padding >= 0 &&
                        std::min(x.size(2), x.size(3)) + 2 * padding >= size;
  if (!is_plain || !is_valid) return {};
  const auto after = [&](std::int64_t length) {
    return (length + 2 * padding - size) / stride + 1;
  };
  return kernels::Layer{.x = {x.size(0), x.size(2), x.size(3), x.size(1)},
                        .y = {x.size(0), after(x.size(2)), after(x.size(3)), filters.size(0)},
                        .size = size,
                        .stride = stride,
                        .padding = padding,
                        .filters = data_of(filters)};
}

// Arguments: x, the filters, the bias, and the settings. Result: y.
void convolution(const c10::OperatorHandle&, torch::jit::Stack* stack) {
  const auto arguments = torch::jit::pop(*stack, 9);
  const at::Tensor &x = arguments[0].toTensor(), &filters = arguments[1].toTensor();
  const auto bias = arguments[2].toOptional<at::Tensor>();
  const Settings s{std::span(arguments).subspan(3)};
  const at::Tensor in_order = filters.contiguous();
  const auto layer = layer_of(x, in_order, s);
  const kernels::Convolution* method = layer ? method_for(*layer) : nullptr;
  if (method == nullptr) {
    torch::jit::push(*stack,
                     at::native::convolution(x, filters, bias, s.stride, s.padding, s.dilation,
                                             s.is_transposed, s.output_padding, s.groups));
    return;
  }
  at::Tensor y = empty_images(layer->y);
  method->forward(*layer, data_of(channels_last(x)), data_of(y),
                  data_of(at::empty(method->memory(*layer), at::kFloat)));
  if (bias && bias->defined()) y += bias->view({-1, 1, 1});
  torch::jit::push(*stack, y.contiguous(x.suggest_memory_format()));
}

// Arguments: the gradient of y, x, the filters, the bias's sizes, the settings, and the output
// mask. Results: the gradients of x, the filters and the bias.
void convolution_backward(const c10::OperatorHandle&, torch::jit::Stack* stack) {
  const auto arguments = torch::jit::pop(*stack, 11);
  const at::Tensor &grads = arguments[0].toTensor(), &x = arguments[1].toTensor(),
                   &filters = arguments[2].toTensor();
  const Settings s{std::span(arguments).subspan(4)};
  const auto is_wanted = arguments[10].toBoolList();
  const at::Tensor in_order = filters.contiguous();
  const auto layer = layer_of(x, in_order, s);
  const kernels::Convolution* method = layer ? method_for(*layer) : nullptr;
  if (method == nullptr) {
    const bool has_bias = !arguments[3].isNone();
    const auto sizes = has_bias ? arguments[3].toIntVector() : Shape();
    auto [of_x, of_filters, of_bias] = at::native::convolution_backward(
        grads, x, filters, has_bias ? at::OptionalIntArrayRef(sizes) : at::OptionalIntArrayRef(),
        s.stride, s.padding, s.dilation, s.is_transposed, s.output_padding, s.groups,
        {is_wanted[0], is_wanted[1], is_wanted[2]});
    torch::jit::push(*stack, of_x, of_filters, of_bias);
    return;
  }
  const at::Tensor dy = channels_last(grads);
  at::Tensor of_x, of_filters, of_bias;
  if (is_wanted[0]) of_x = empty_images(layer->x);
  if (is_wanted[1]) of_filters = at::empty(filters.sizes(), at::kFloat);
  method->backward(*layer, data_of(channels_last(x)),
                   {data_of(dy), data_of(of_x), data_of(of_filters)},
                   data_of(at::empty(method->memory(*layer), at::kFloat)));
  if (is_wanted[0]) of_x = of_x.contiguous(x.suggest_memory_format());
  if (is_wanted[2]) of_bias = dy.sum({0, 2, 3});
  torch::jit::push(*stack, of_x, of_filters, of_bias);
}

// LibTorch registers these operators for all devices at once, so a CPU-specific registration takes
// precedence on the CPU.
torch::Library registered() {
  torch::Library library(torch::Library::IMPL, "aten", c10::DispatchKey::CPU, __FILE__, __LINE__);
  library.impl("convolution", torch::CppFunction::makeFromBoxedFunction<&convolution>());
  library.impl("convolution_backward",
               torch::CppFunction::makeFromBoxedFunction<&convolution_backward>());
  return library;
}

}  // namespace

void use_fast_convolutions() {
  [[maybe_unused]] static const torch::Library library = registered();
}

}  // namespace consim::models
