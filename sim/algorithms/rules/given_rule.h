// An algorithm that the caller of a run has, such as a class in a Python program.
//
//   consim.run("ring.toml", rule=D2, …)                in Python
//   algorithm = { kind = "given", name = "D2" }        in the scenario of its result
//
// A scenario only says what it is called. Without its code, a result can be read, but no run made.
#pragma once

#include <memory>
#include <string>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class AnyRule;

struct GivenRule {
  struct Config {
    std::string name = {};
    std::shared_ptr<const AnyRule> code = {};  ///< null: nobody has given it
    std::string identity = {};                 ///< python/consim/identity.py writes and compares it

    bool operator==(const Config& other) const { return name == other.name; }
    static description::Part<Config> part();
    /// Without code, a rule that refuses every topology.
    std::unique_ptr<const Rule> make(Variables& variables) const;
  };
};

}  // namespace consim::sim
