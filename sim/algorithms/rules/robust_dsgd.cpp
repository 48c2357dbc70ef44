#include "sim/algorithms/rules/robust_dsgd.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<RobustDsgd::Config> RobustDsgd::Config::part() {
  return {"robust_dsgd",
          "D-SGD with Byzantine-robust aggregation of the neighbors' parameters instead of W",
          description::Fields<Config>().add(
              &Config::aggregation, aggregation_format(),
              {.name = "aggregation",
               .doc = "robust aggregator of a node's own and received parameters"})};
}

}  // namespace consim::sim
