#include "sim/learning/optimizers/given.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<GivenOptimizer> GivenOptimizer::part() {
  using namespace description;
  return {"given", "a PyTorch optimizer, passed to `consim.run` in Python",
          Fields<GivenOptimizer>().add(&GivenOptimizer::type, any_text(),
                                       {.name = "type", .doc = "name of the optimizer's class"})};
}

}  // namespace consim::sim
