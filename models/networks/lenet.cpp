#include "models/networks/lenet.h"

#include <torch/nn/modules/activation.h>
#include <torch/nn/modules/container/sequential.h>
#include <torch/nn/modules/conv.h>
#include <torch/nn/modules/linear.h>
#include <torch/nn/modules/pooling.h>

#include "models/networks/convolution.h"
#include "models/networks/max_pool.h"
#include "models/networks/norm_relu.h"
#include "models/torch/model.h"

namespace consim::models {

namespace {

namespace nn = torch::nn;

struct LenetNetwork : nn::Module {
  explicit LenetNetwork(const DataShape& data) {
    const ImageShape image = data.image();
    const int padding = std::min(image.height, image.width) < 32 ? 2 : 0;
    features = nn::Sequential(
        nn::Conv2d(nn::Conv2dOptions(image.channels, 6, 5).padding(padding)), nn::ReLU(),
        nn::MaxPool2d(2),  //
        nn::Conv2d(nn::Conv2dOptions(6, 16, 5)), nn::ReLU(), nn::MaxPool2d(2));
    classifier = nn::Sequential(nn::Linear(numbers_after(features, image), 120), nn::ReLU(),
                                nn::Linear(120, 84), nn::ReLU(), nn::Linear(84, data.outputs));
    register_module("features", features);
    register_module("classifier", classifier);
  }

  at::Tensor forward(const at::Tensor& x) {
    return classifier->forward(features->forward(x).flatten(1));
  }

  nn::Sequential features, classifier;
};

struct GnLenetNetwork : nn::Module {
  explicit GnLenetNetwork(const DataShape& data) {
    const auto convolution = [](std::int64_t inputs, std::int64_t outputs) {
      return nn::Conv2d(nn::Conv2dOptions(inputs, outputs, 5).padding(2));
    };
    features =
        nn::Sequential(convolution(data.image().channels, 32), MaxPool(3, 2), GroupNormRelu(2, 32),
                       nn::ReLU(),  //
                       convolution(32, 32), GroupNormRelu(2, 32), MaxPool(3, 2), nn::ReLU(),
                       convolution(32, 64), GroupNormRelu(2, 64), MaxPool(3, 2), nn::ReLU());
    fc = nn::Linear(numbers_after(features, data.image()), data.outputs);
    register_module("features", features);
    register_module("fc", fc);
  }

  at::Tensor forward(const at::Tensor& x) {
    return fc(features->forward(to_channels_last(x)).flatten(1));
  }

  nn::Sequential features;
  nn::Linear fc{nullptr};
};

}  // namespace

Model make_model(const Lenet&, const DataShape& data) {
  return model_of(std::make_shared<LenetNetwork>(data));
}

Model make_model(const GnLenet&, const DataShape& data) {
  return model_of(std::make_shared<GnLenetNetwork>(data));
}

namespace {

namespace nn = torch::nn;

struct Vgg11Network : nn::Module {
  Vgg11Network(const Vgg11& config, const DataShape& data) {
    std::int64_t channels = data.image().channels;
    // 0 stands for max pooling.
    for (const int factor : {1, 0, 2, 0, 4, 4, 0, 8, 8, 0, 8, 8, 0}) {
      if (factor == 0) {
        features->push_back(MaxPool(2, 2));
        continue;
      }
      const std::int64_t outputs = std::int64_t{factor} * config.width;
      features->push_back(convolution({channels, outputs, 3}, config.norm));
      features->push_back(make_norm(config.norm, outputs, /*has_relu=*/false));
      if (config.norm != Norm::kEvonorm) features->push_back(nn::ReLU(/*inplace=*/true));
      channels = outputs;
    }
    fc = nn::Linear(numbers_after(features, data.image()), data.outputs);
    register_module("features", features);
    register_module("fc", fc);
  }

  at::Tensor forward(const at::Tensor& x) {
    return fc(features->forward(to_channels_last(x)).flatten(1));
  }

  nn::Sequential features;
  nn::Linear fc{nullptr};
};

}  // namespace

Model make_model(const Vgg11& config, const DataShape& data) {
  return model_of(std::make_shared<Vgg11Network>(config, data));
}

}  // namespace consim::models
