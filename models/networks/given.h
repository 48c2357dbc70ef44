// Placeholder for a custom model that the caller provides, such as a PyTorch module in Python.
//
//   consim.run("ring.toml", model=net, …)              in Python
//   model = { name = "given", type = "ConvNet" }       in the scenario saved with the result
//
// The scenario only identifies the model. Its parameters are stored by name, as for built-in
// models.
#pragma once

#include <string>

#include "base/description/tagged.h"
#include "models/samples.h"

namespace consim::models {

struct Model;

struct GivenNetwork {
  std::string type = {};      ///< the model's class and version
  std::string identity = {};  ///< written and compared by python/consim/_resume/identity.py
  bool operator==(const GivenNetwork& other) const { return type == other.type; }

  static description::Part<GivenNetwork> part() {
    using namespace description;
    return {"given", "a PyTorch module passed to `consim.run` in Python",
            Fields<GivenNetwork>()
                .add(&GivenNetwork::type, any_text(),
                     {.name = "type", .doc = "the model's class name, for information"})
                .add(&GivenNetwork::identity, any_text(),
                     {.name = "identity",
                      .doc = "fingerprints of the model, the loss and the data; set by consim",
                      .incidental = true})};
  }
  std::string unfit(const DataShape&) const {
    return "was passed from Python, and can only be run with consim.run(…, model=…)";
  }
};

/// Never called, because `unfit` rejects all data.
Model make_model(const GivenNetwork& config, const DataShape& data);

}  // namespace consim::models
