#include "models/networks/torchscript.h"

#include <fmt/format.h>
#include <torch/csrc/jit/runtime/graph_executor.h>
#include <torch/csrc/jit/serialization/import.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <sstream>

#include "base/joined.h"
#include "models/files/packed_file.h"
#include "models/networks/attention.h"
#include "models/torch/model.h"

namespace consim::models {
namespace {

base::InputError problem(const TorchScript& config, const std::string& what,
                         const std::string& allowed = {}) {
  return base::InputError(
      {.key = "model.file", .what = config.file + " " + what, .allowed = allowed});
}

// Extracts the message from a LibTorch error, without its C++ or TorchScript backtrace.
std::string reason(const std::exception& error) {
  const auto* of_torch = dynamic_cast<const c10::Error*>(&error);
  const std::string text = of_torch != nullptr ? of_torch->what_without_backtrace() : error.what();
  const std::string mark = "RuntimeError: ";
  const std::size_t last = text.rfind(mark);
  const std::size_t begin = last == std::string::npos ? 0 : last + mark.size();
  return text.substr(begin, text.find('\n', begin) - begin);
}

// Both of PyTorch's archive formats contain data.pkl, but only torch.jit.save writes constants.pkl.
bool is_of_torch_save(const std::string& file) {
  try {
    const std::vector<std::string> names = ZipMember::names({.name = file});
    const auto has = [&](const char* name) { return std::ranges::count(names, name) > 0; };
    return has("data.pkl") && !has("constants.pkl");
  } catch (const base::InputError&) {  // corrupt archive
    return false;
  }
}

torch::jit::Module load(const TorchScript& config) {
  std::istringstream stream(*config.content);
  try {
    return torch::jit::load(stream);
  } catch (const std::exception& error) {
    if (is_of_torch_save(config.file))
      throw problem(config, "was saved by torch.save, which consim can't read",
                    "expected a file written by torch.jit.script(model).save(\"model.pt\")");
    throw problem(config, "can't be loaded: " + reason(error));
  }
}

// Restores weight tying. After loading, tied parameters share their storage but are separate
// tensors.
void tie_parameters(const torch::jit::Module& module) {
  std::map<std::pair<const void*, std::vector<std::int64_t>>, at::Tensor> known;
  for (torch::jit::Module layer : module.modules())
    for (const auto& [name, tensor] : layer.named_parameters(/*recurse=*/false)) {
      const auto first = known.try_emplace({tensor.data_ptr(), tensor.sizes().vec()}, tensor).first;
      layer.setattr(name, first->second);
    }
}

void shuffle(const std::vector<NamedTensor>& parameters) {
  const at::NoGradGuard guard;
  for (at::Tensor tensor : parameters | std::views::transform(&NamedTensor::tensor))
    tensor.copy_(tensor.flatten().index_select(0, at::randperm(tensor.numel())).view_as(tensor));
}

struct ScriptedNetwork {
  TorchScript config;
  torch::jit::Module module;

  at::Tensor forward(const at::Tensor& inputs) { return call("forward", inputs); }
  at::Tensor translate(const at::Tensor& sources, std::int64_t tokens) {
    const at::Tensor found = call("translate", sources);
    if (found.dim() != 2 || found.size(0) != sources.size(0) || found.scalar_type() != at::kLong ||
        !((found >= 0) & (found < tokens)).all().item<bool>())
      throw problem(config,
                    fmt::format("returns no translations for {} sentences", sources.size(0)),
                    fmt::format("expected a row of int64 below {} for each", tokens));
    return found;
  }

  at::Tensor call(const char* method, const at::Tensor& inputs) {
    const torch::jit::GraphOptimizerEnabledGuard as_written(false);
    try {
      return module.get_method(method)({inputs}).toTensor();
    } catch (const std::exception& error) {
      throw problem(config, fmt::format("fails in `{}` for inputs of {}: {}", method,
                                        base::joined(inputs.sizes(), " × "), reason(error)));
    }
  }
};

Model model_of(const std::shared_ptr<ScriptedNetwork>& network) {
  Model model{.parameters = {},
              .buffers = {},
              .forward = [network](const at::Tensor& inputs) { return network->forward(inputs); },
              .set_training = [network](bool on) { network->module.train(on); },
              .move_to = [network](at::Device device) { network->module.to(device); },
              .save = [network](const std::string& file) { network->module.save(file); }};
  const auto add = [&](std::vector<NamedTensor>& tensors, const std::string& name,
                       const at::Tensor& tensor) {
    for (const NamedTensor& earlier : tensors)
      if (earlier.tensor.is_same(tensor)) model.aliases.push_back({name, earlier.name});
    add_tensor(tensors, name, tensor);
  };
  for (const auto& [name, tensor] : network->module.named_parameters())
    if (tensor.requires_grad()) add(model.parameters, name, tensor);
  for (const auto& [name, tensor] : network->module.named_buffers())
    add(model.buffers, name, tensor);
  return model;
}

void check(const TorchScript& config, const Model& model, const DataShape& data) {
  if (model.parameters.empty()) throw problem(config, "has no parameters to train");
  for (const auto* tensors : {&model.parameters, &model.buffers})
    for (const auto& [name, tensor] : *tensors)
      if (tensor.scalar_type() != at::kFloat)
        throw problem(
            config,
            fmt::format("has values of type {} in {}", c10::toString(tensor.scalar_type()), name),
            "expected float32: call .float() before saving");
  model.set_training(false);
  Shape two = {2};
  two.insert(two.end(), data.input.begin(), data.input.end());
  const at::Tensor inputs =
      data.text ? at::full(two, data.outputs - 1, at::kLong) : at::ones(two, at::kFloat);
  const at::Tensor outputs = model.forward(inputs);
  Shape expected = {2, data.outputs};
  if (data.text) expected.insert(expected.begin() + 1, data.input.back());
  if (outputs.sizes() != expected)
    throw problem(
        config, fmt::format("returns shape {} for 2 samples", base::joined(outputs.sizes(), " × ")),
        fmt::format("expected {}", base::joined(expected, " × ")));
  if (!outputs.requires_grad())
    throw problem(config, "returns outputs that don't depend on its parameters");
}

}  // namespace

Model make_model(const TorchScript& config, const DataShape& data) {
  const auto network = std::make_shared<ScriptedNetwork>(config, load(config));
  tie_parameters(network->module);
  Model model = model_of(network);
  check(config, model, data);
  // A scripted `translate` can't be interrupted within a batch.
  if (data.text && data.input.size() == 2 && network->module.find_method("translate"))
    model.translate = [network, tokens = data.outputs](const at::Tensor& sources,
                                                       const sim::IsStopped&) {
      return network->translate(sources, tokens);
    };
  if (data.text)
    model.forward = [network](const at::Tensor& tokens) {
      return TokenPlaces(texts_of(tokens)).packed(network->forward(tokens));
    };
  if (config.shuffled) shuffle(model.parameters);
  return model;
}

}  // namespace consim::models
