// The list of built-in models.
//
//   const NetworkConfig network = Resnet{.depth = 20};      // in a scenario: model = "resnet20"
//
// Each model has a header and a source file in models/networks/. The header defines a struct of
// options with these members:
//
//   static description::Part<Resnet> part();      name, documentation and scenario keys
//   std::string unfit(const DataShape&) const;    "" if the data fit, else the unmet requirement
//
// It also declares
//
//   Model make_model(const Resnet&, const DataShape&);
//
// which the source file defines with an ordinary torch::nn::Module (models/torch/model.h). To add a
// model, write both files, include the header here (CMake finds the source file from the include),
// and add the struct to NetworkConfig. Scenario parsing, validation and the reference documentation
// pick it up automatically.
//
// All nodes start from the same parameters, which depend only on the run's seed. Parameters and
// buffers are each flattened into one row, in the order of torch::nn::Module::named_parameters and
// named_buffers.
#pragma once

#include <variant>
#include <vector>

#include "base/errors.h"
#include "base/large_variant.h"
#include "models/networks/given.h"
#include "models/networks/lenet.h"
#include "models/networks/mlp.h"
#include "models/networks/resnet.h"
#include "models/networks/torchscript.h"
#include "models/networks/transformer.h"

namespace consim::models {

using NetworkConfig = base::LargeVariant<
    std::variant<Mlp, Lenet, GnLenet, Vgg11, Resnet, Transformer, Gpt, TorchScript, GivenNetwork>>;

/// Returns the scenario format of a model: a name such as "resnet20", or a table with `name` and
/// options.
description::Format<NetworkConfig> network_format();

/// Returns a problem if the model doesn't accept data of this shape.
std::vector<base::Problem> check(const NetworkConfig& config, const DataShape& data);

}  // namespace consim::models

extern template class consim::base::LargeVariant<consim::models::NetworkConfig::Variant>;
