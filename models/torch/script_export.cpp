#include "models/torch/script_export.h"

#include <fmt/format.h>
#include <torch/csrc/jit/api/module.h>
#include <torch/csrc/jit/frontend/tracer.h>

#include <algorithm>

#include "base/errors.h"
#include "base/files.h"
#include "models/torch/model.h"

namespace consim::models {
namespace {

void put(const std::vector<NamedTensor>& into, const std::vector<base::NamedArray>& tensors,
         const std::string& file) {
  const at::NoGradGuard without_gradients;
  for (const auto& [name, tensor] : into) {
    const auto found = std::ranges::find(tensors, name, &base::NamedArray::name);
    if (found == tensors.end() || found->shape != tensor.sizes().vec())
      base::refuse_file(file, fmt::format("the result has no {} that fits the model", name));
    at::Tensor(tensor).copy_(
        at::from_blob(const_cast<double*>(found->values.data()), tensor.sizes(), at::kDouble));
  }
}

// Registers a tensor under a dotted name such as "layer1.0.weight", creating submodules as needed.
void add(torch::jit::Module module, const std::string& name, const at::Tensor& tensor,
         bool is_buffer) {
  const std::size_t dot = name.find('.');
  if (dot == std::string::npos) return module.register_parameter(name, tensor, is_buffer);
  const std::string part = name.substr(0, dot);
  if (!module.hasattr(part))
    module.register_module(
        part, torch::jit::Module("__torch__.Part", module._ivalue()->compilation_unit(),
                                 /*shouldMangle=*/true));
  add(module.attr(part).toModule(), name.substr(dot + 1), tensor, is_buffer);
}

torch::jit::Module traced(const Model& model, const DataShape& data) {
  torch::jit::Module module("__torch__.Network");
  for (const auto& [name, tensor] : model.parameters) add(module, name, tensor, false);
  for (const auto& [name, tensor] : model.buffers) add(module, name, tensor, true);
  Shape shape = data.input;
  shape.insert(shape.begin(), 2);
  const auto forward = [&](torch::jit::Stack inputs) {
    return torch::jit::Stack{model.forward(inputs.front().toTensor())};
  };
  const auto no_names = [](const torch::autograd::Variable&) { return std::string(); };
  const auto [state, outputs] = torch::jit::tracer::trace({at::zeros(shape)}, forward, no_names,
                                                          /*strict=*/true,
                                                          /*force_outplace=*/false, &module);
  const auto function = module._ivalue()->compilation_unit()->create_function(
      c10::QualifiedName(*module.type()->name(), "forward"), state->graph);
  module.type()->addMethod(function);
  return module;
}

// Verifies that the trace hasn't baked in its batch size. The comparison has a tolerance, because
// on some CPUs each layer may add a rounding error of 1e-7.
void require_same(torch::jit::Module module, const Model& model, const DataShape& data) {
  const at::NoGradGuard without_gradients;
  Shape shape = data.input;
  shape.insert(shape.begin(), 3);
  const at::Tensor inputs = at::ones(shape);
  const at::Tensor expected = model.forward(inputs), found = module.forward({inputs}).toTensor();
  CONSIM_ASSERT(found.sizes() == expected.sizes(), data.outputs);
  const double difference = (found - expected).abs().max().item<double>();
  CONSIM_ASSERT(difference <= 1e-5 * expected.abs().max().item<double>(), difference);
}

}  // namespace

void write_script(const NetworkConfig& network, const DataShape& data,
                  const std::vector<base::NamedArray>& tensors, const std::string& file) {
  const Model model = make_model(network, data, 1);
  put(model.parameters, tensors, file);
  put(model.buffers, tensors, file);
  model.set_training(false);
  base::PartFile part(file);
  if (model.save) {
    model.save(part.path().string());
  } else {
    const torch::jit::Module module = traced(model, data);
    require_same(module, model, data);
    module.save(part.path().string());
  }
  part.commit();
}

}  // namespace consim::models
