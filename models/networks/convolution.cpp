#include "models/networks/convolution.h"

#include <ATen/ops/clone.h>
#include <torch/nn/init.h>
#include <torch/nn/modules/activation.h>
#include <torch/nn/modules/linear.h>

#include <numeric>

#include "models/networks/evonorm.h"
#include "models/networks/norm_relu.h"
#include "models/torch/work_counter.h"

namespace consim::models {
namespace nn = torch::nn;

nn::Conv2d convolution(const ConvolutionSize& size, Norm followed_by) {
  const bool biased = followed_by == Norm::kNone;
  nn::Conv2d layer(nn::Conv2dOptions(size.inputs, size.outputs, size.kernel)
                       .stride(size.stride)
                       .padding(size.kernel / 2)
                       .bias(biased));
  nn::init::kaiming_normal_(layer->weight, 0, torch::kFanIn, torch::kReLU);
  if (biased) nn::init::zeros_(layer->bias);
  return layer;
}

nn::AnyModule make_norm(Norm norm, std::int64_t channels, bool has_relu) {
  switch (norm) {
    case Norm::kBatch:
      return nn::AnyModule(std::make_shared<BatchNormRelu>(channels, has_relu));
    case Norm::kGroup:
      return nn::AnyModule(
          std::make_shared<GroupNormRelu>(std::gcd(channels, std::int64_t{4}), channels, has_relu));
    case Norm::kEvonorm:
      return nn::AnyModule(std::make_shared<EvonormS0>(channels));
    case Norm::kNone:
      break;
  }
  return has_relu ? nn::AnyModule(nn::ReLU(/*inplace=*/true)) : nn::AnyModule(nn::Identity());
}

at::Tensor relu_unless_evonorm(at::Tensor x, Norm norm) {
  return norm == Norm::kEvonorm ? x : x.relu_();
}

at::Tensor to_channels_last(const at::Tensor& images) {
  if (is_counting_work()) return images;
  // Clone, because single-channel images count as contiguous in both formats, and operators would
  // assume the default one.
  return images.clone(at::MemoryFormat::ChannelsLast);
}

at::Tensor format_for_projection(const at::Tensor& x) {
  return x.size(1) % 8 == 0 ? x : x.contiguous();
}

}  // namespace consim::models
