// Multilayer perceptron with ReLU activations. Without hidden layers, it is logistic regression.
//
// Weights and biases are drawn uniformly from ±1/√fan_in, PyTorch's default for linear layers.
#pragma once

#include <cstdint>
#include <vector>

#include "base/description/tagged.h"
#include "models/samples.h"

namespace consim::models {

struct Model;

struct Mlp {
  std::vector<std::int64_t> hidden = {128};  ///< widths of the hidden layers
  bool operator==(const Mlp&) const = default;

  static description::Part<Mlp> part() {
    using namespace description;
    constexpr std::int64_t kWidest = 1'000'000;
    Fields<Mlp> keys;
    keys.add(&Mlp::hidden, list_of(integer<std::int64_t>(1, kWidest)),
             {.name = "hidden", .doc = "widths of the hidden layers; `[]`: logistic regression"});
    return {"mlp", "fully connected layers with ReLU", keys};
  }
  std::string unfit(const DataShape& data) const {
    return data.text ? "needs images or other numeric inputs" : "";
  }
};

Model make_model(const Mlp& config, const DataShape& data);

}  // namespace consim::models
