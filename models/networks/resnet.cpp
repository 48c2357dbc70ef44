#include "models/networks/resnet.h"

#include <ATen/ops/max_pool2d.h>
#include <torch/nn/init.h>
#include <torch/nn/modules/container/sequential.h>
#include <torch/nn/modules/linear.h>

#include "base/check.h"
#include "models/networks/convolution.h"
#include "models/networks/norm_relu.h"
#include "models/torch/model.h"

namespace consim::models {
namespace {

namespace nn = torch::nn;

// Returns the convolution sizes of a block with `width` channels.
std::vector<ConvolutionSize> sizes_of_block(std::int64_t inputs, std::int64_t width, int stride,
                                            bool is_bottleneck) {
  if (!is_bottleneck) return {{inputs, width, 3, stride}, {width, width, 3}};
  return {{inputs, width, 1}, {width, width, 3, stride}, {width, 4 * width, 1}};
}

struct Block : nn::Module {
  Block(const std::vector<ConvolutionSize>& sizes, Norm kind) : norm(kind) {
    int stride = 1;
    for (const ConvolutionSize& size : sizes) {
      const std::string number = std::to_string(convolutions.size() + 1);
      convolutions.push_back(register_module("conv" + number, convolution(size, norm)));
      norms.push_back(make_norm(norm, size.outputs, convolutions.size() < sizes.size()));
      register_module("bn" + number, norms.back().ptr());
      stride *= size.stride;
    }
    if (norm == Norm::kNone) nn::init::zeros_(convolutions.back()->weight);
    const std::int64_t inputs = sizes.front().inputs, outputs = sizes.back().outputs;
    if (stride == 1 && inputs == outputs) return;
    shortcut = nn::Sequential(convolution({inputs, outputs, 1, stride}, norm),
                              make_norm(norm, outputs, false));
    register_module("shortcut", shortcut);
  }

  at::Tensor forward(const at::Tensor& x) {
    at::Tensor y = x;
    for (std::size_t i = 0; i + 1 < norms.size(); ++i) y = norms[i].forward(convolutions[i](y));
    y = convolutions.back()(y);
    if (norm == Norm::kBatch && shortcut->is_empty())  // fused: same result in fewer passes
      return norms.back().get<BatchNormRelu>().forward_with(y, x);
    y = norms.back().forward(y);
    y += shortcut->is_empty() ? x : shortcut->forward(format_for_projection(x));
    return relu_unless_evonorm(y, norm);
  }

  Norm norm;
  std::vector<nn::Conv2d> convolutions;
  std::vector<nn::AnyModule> norms;
  nn::Sequential shortcut;
};

bool is_large_image(const ImageShape& image) {
  constexpr std::int64_t kLarge = 128;
  return image.height >= kLarge && image.width >= kLarge;
}

struct ResnetNetwork : nn::Module {
  ResnetNetwork(const Resnet& config, const DataShape& data)
      : norm(config.norm), is_large(is_large_image(data.image())) {
    CONSIM_ASSERT(!Resnet::stages(config.depth).empty(), config.depth);
    std::int64_t channels = config.width, width = config.width;
    const ConvolutionSize first{data.image().channels, channels, is_large ? 7 : 3,
                                is_large ? 2 : 1};
    conv1 = register_module("conv1", convolution(first, norm));
    norm1 = make_norm(norm, channels, true);
    register_module("bn1", norm1.ptr());
    for (const int blocks : Resnet::stages(config.depth)) {
      nn::Sequential stage;
      for (int i = 0; i < blocks; ++i) {
        const bool halves = i == 0 && !stages.empty();
        if (halves) width *= 2;
        const auto sizes =
            sizes_of_block(channels, width, halves ? 2 : 1, config.has_bottlenecks());
        stage->push_back(Block(sizes, norm));
        channels = sizes.back().outputs;
      }
      stages.push_back(register_module("layer" + std::to_string(stages.size() + 1), stage));
    }
    fc = register_module("fc", nn::Linear(channels, data.outputs));
  }

  at::Tensor forward(at::Tensor x) {
    x = norm1.forward(conv1(to_channels_last(x)));
    if (is_large) x = at::max_pool2d(x, 3, 2, 1);
    for (nn::Sequential& stage : stages) x = stage->forward(x);
    return fc(x.mean({2, 3}));
  }

  Norm norm;
  bool is_large;  ///< whether the images get the ImageNet stem
  nn::Conv2d conv1{nullptr};
  nn::AnyModule norm1;
  std::vector<nn::Sequential> stages;
  nn::Linear fc{nullptr};
};

}  // namespace

Model make_model(const Resnet& config, const DataShape& data) {
  return model_of(std::make_shared<ResnetNetwork>(config, data));
}

}  // namespace consim::models
