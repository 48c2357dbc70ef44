#include "models/networks/mlp.h"

#include <torch/nn/modules/container/sequential.h>
#include <torch/nn/modules/linear.h>

#include <algorithm>

#include "models/torch/model.h"
#include "models/torch/own_kernels.h"

namespace consim::models {
namespace {

namespace nn = torch::nn;

struct MlpNetwork : nn::Module {
  MlpNetwork(const Mlp& config, const DataShape& data) {
    std::int64_t inputs = count_of(data.input);
    for (const std::int64_t width : config.hidden) {
      hidden->push_back(nn::Linear(inputs, width));
      inputs = width;
    }
    register_module("hidden", hidden);
    fc = register_module("fc", nn::Linear(inputs, data.outputs));
  }

  at::Tensor forward(at::Tensor x) {
    x = x.flatten(1);
    for (nn::AnyModule& layer : *hidden) x = layer.forward(x).relu_();
    return fc(x);
  }

  nn::Sequential hidden;
  nn::Linear fc{nullptr};
};

}  // namespace

Model make_model(const Mlp& config, const DataShape& data) {
  Model model = model_of(std::make_shared<MlpNetwork>(config, data));
  const auto is_small = [](const NamedTensor& one) {
    return one.tensor.numel() <= kernels::kLargestFactor;
  };
  const kernels::Multiply multiply = cpu_kernels().product;
  if (multiply == nullptr || !std::ranges::all_of(model.parameters, is_small)) return model;
  std::vector<std::int64_t> widths = {count_of(data.input)};
  widths.insert(widths.end(), config.hidden.begin(), config.hidden.end());
  widths.push_back(data.outputs);
  model.differentiate = MlpGradient(widths, multiply);
  return model;
}

}  // namespace consim::models
