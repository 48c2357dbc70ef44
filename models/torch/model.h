// The learner's view of a LibTorch module: its parameters, buffers and forward pass.
//
//   struct LenetNetwork : torch::nn::Module { at::Tensor forward(const at::Tensor& x); … };
//   Model model = model_of(std::make_shared<LenetNetwork>(data));
#pragma once

#include <ATen/core/Tensor.h>
#include <torch/nn/modules/container/sequential.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "models/kernels/mlp_gradient.h"
#include "models/network.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

struct NamedTensor {
  std::string name;
  at::Tensor tensor;
};

struct Model {
  std::vector<NamedTensor> parameters;
  std::vector<NamedTensor> buffers;  ///< floating-point buffers only
  /// Maps N samples (N × C × H × W for images) to N × outputs. For text it returns R × outputs
  /// next-token logits, one row per non-padding token.
  std::function<at::Tensor(const at::Tensor& inputs)> forward;
  /// Switches between training and evaluation mode, which affects batch norm and dropout.
  std::function<void(bool on)> set_training;
  /// Moves all tensors to a device, including those that aren't listed here.
  std::function<void(at::Device)> move_to;
  /// Translates N × T source tokens into N rows of tokens, each ending at kEnd. Returns early if
  /// the run is stopped. Set only for translation models.
  std::function<at::Tensor(const at::Tensor& sources, const sim::IsStopped& is_stopped)> translate =
      {};
  /// Saves the original TorchScript module. Set only for TorchScript models.
  std::function<void(const std::string& file)> save = {};
  /// Computes the mean loss and its gradient without autograd, in float32 on the CPU. Set only for
  /// models where this is faster.
  std::function<double(const LabelledBatch&, const float* parameters, float* gradient)>
      differentiate = {};
  std::vector<sim::TensorAlias> aliases = {};  ///< set only for TorchScript models
};

/// Appends a tensor unless it is already listed (a tied parameter) or has an integer dtype. Integer
/// buffers are counters that don't affect results.
void add_tensor(std::vector<NamedTensor>& tensors, const std::string& name,
                const at::Tensor& tensor);

template <class Module>
Model model_of(const std::shared_ptr<Module>& module) {
  Model model{.parameters = {},
              .buffers = {},
              .forward = [module](const at::Tensor& inputs) { return module->forward(inputs); },
              .set_training = [module](bool on) { module->train(on); },
              .move_to = [module](at::Device device) { module->to(device); }};
  for (const auto& one : module->named_parameters())
    add_tensor(model.parameters, one.key(), one.value());
  for (const auto& one : module->named_buffers()) add_tensor(model.buffers, one.key(), one.value());
  return model;
}

/// Builds the model with an initialization that depends only on the seed. Throws std::bad_alloc if
/// memory runs out.
Model make_model(const NetworkConfig& config, const DataShape& data, std::uint64_t seed);

/// Returns the layout of the flattened parameters, with one block per tensor.
sim::ParameterLayout layout_of(const Model& model);
std::vector<float> row_of(const std::vector<NamedTensor>& tensors);

/// Returns the number of features that these layers output for one image.
std::int64_t numbers_after(torch::nn::Sequential& layers, const ImageShape& image);

// Turns a model's tensors into views of one flat row, so that switching to another node's values
// takes one assignment and no allocation.
//
//   RowViews parameters(model.parameters, device);
//   parameters.read(x);              // the model now computes with x
//   parameters.write(x);             // x now has the model's changes
//
// Rows are in host memory. On the CPU the model uses them in place; on a GPU it uses a copy.

class RowViews {
 public:
  RowViews(const std::vector<NamedTensor>& tensors, at::Device device);

  /// Points the tensors at `row`, which must stay valid until the next call. LibTorch has no const
  /// tensors, so the caller must ensure that read-only rows aren't modified.
  void read(sim::ConstRow row);
  /// Writes changes back. Requires the row that was last passed to `read`.
  void write(sim::Row row) const;

 private:
  std::int64_t size_;
  c10::Storage storage_;
  at::Tensor copy_;  ///< used only on a GPU
};

/// Returns a tensor that aliases a row in host memory.
at::Tensor tensor_in(sim::Row row);

}  // namespace consim::models
