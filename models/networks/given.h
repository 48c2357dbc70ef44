// A network that the caller of a run has, such as a module of PyTorch in a Python program.
//
//   consim.run("ring.toml", model=net, …)              in Python
//   model = { name = "given", type = "ConvNet" }       in the scenario of its result
//
// A scenario only says what it is called. Its parameters are stored with their names, as others'.
#pragma once

#include <string>

#include "base/description/tagged.h"
#include "models/samples.h"

namespace consim::models {

struct Model;

struct GivenNetwork {
  std::string type = {};      ///< its class and version
  std::string identity = {};  ///< python/consim/identity.py writes and compares it
  bool operator==(const GivenNetwork& other) const { return type == other.type; }

  static description::Part<GivenNetwork> part() {
    using namespace description;
    return {
        "given", "a module of a Python program, which `consim.run` gets",
        Fields<GivenNetwork>()
            .add(&GivenNetwork::type, any_text(), {.name = "type", .doc = "its class, for readers"})
            .add(&GivenNetwork::identity, any_text(),
                 {.name = "identity",
                  .doc = "fingerprints of the model, the loss and the data; consim sets it",
                  .incidental = true})};
  }
  std::string unfit(const DataShape&) const {
    return "is a Python program's, and runs from there by consim.run(…, model=…)";
  }
};

/// Nobody calls it, since no data fit.
Model make_model(const GivenNetwork& config, const DataShape& data);

}  // namespace consim::models
