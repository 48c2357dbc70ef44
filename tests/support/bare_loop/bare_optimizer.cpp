#include "tests/support/bare_loop/bare_optimizer.h"

#include <torch/optim.h>

#include <algorithm>
#include <iterator>

namespace consim::models {
namespace {

struct MakeOptimizer {
  std::vector<torch::Tensor> parameters;
  double learning_rate;

  std::unique_ptr<torch::optim::Optimizer> operator()(const sim::Sgd& sgd) const {
    return std::make_unique<torch::optim::SGD>(parameters, torch::optim::SGDOptions(learning_rate)
                                                               .momentum(sgd.momentum)
                                                               .dampening(sgd.dampening)
                                                               .weight_decay(sgd.weight_decay)
                                                               .nesterov(sgd.nesterov));
  }
  std::unique_ptr<torch::optim::Optimizer> operator()(const sim::Muon&) const {
    TORCH_CHECK(false, "PyTorch has Muon in Python only");
  }
  std::unique_ptr<torch::optim::Optimizer> operator()(const sim::GivenOptimizer&) const {
    TORCH_CHECK(false, "this optimizer comes from Python");
  }
  template <bool decoupled>
  std::unique_ptr<torch::optim::Optimizer> operator()(const sim::AdamWith<decoupled>& adam) const {
    using Kind = std::conditional_t<decoupled, torch::optim::AdamW, torch::optim::Adam>;
    using Options =
        std::conditional_t<decoupled, torch::optim::AdamWOptions, torch::optim::AdamOptions>;
    return std::make_unique<Kind>(parameters, Options(learning_rate)
                                                  .betas({adam.beta1, adam.beta2})
                                                  .eps(adam.epsilon)
                                                  .weight_decay(adam.weight_decay));
  }
};

// Moves parameters of one dimension into a group that has no weight decay.
void spare_norms_and_biases(torch::optim::Optimizer& optimizer) {
  auto& all = optimizer.param_groups().front();
  const auto is_vector = [](const torch::Tensor& parameter) { return parameter.dim() < 2; };
  std::vector<torch::Tensor> spared;
  std::ranges::copy_if(all.params(), std::back_inserter(spared), is_vector);
  std::erase_if(all.params(), is_vector);
  optimizer.add_param_group({std::move(spared), all.options().clone()});
  // In a new group, newer versions of LibTorch replace 0 by the weight decay of the others.
  auto* options = &optimizer.param_groups().back().options();
  const auto without_decay = [](auto* kind) { return kind && (kind->weight_decay(0), true); };
  TORCH_CHECK(without_decay(dynamic_cast<torch::optim::SGDOptions*>(options)) ||
              without_decay(dynamic_cast<torch::optim::AdamOptions*>(options)) ||
              without_decay(dynamic_cast<torch::optim::AdamWOptions*>(options)));
}

}  // namespace

std::unique_ptr<torch::optim::Optimizer> bare_optimizer(const std::vector<at::Tensor>& parameters,
                                                        const BareLoopOptions& options) {
  auto optimizer = std::visit(MakeOptimizer{parameters, options.learning_rate}, options.optimizer);
  if (!options.decay_norms_and_biases) spare_norms_and_biases(*optimizer);
  return optimizer;
}

}  // namespace consim::models
