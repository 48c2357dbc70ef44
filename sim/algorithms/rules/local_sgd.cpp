#include "sim/algorithms/rules/local_sgd.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<LocalSgd::Config> LocalSgd::Config::part() {
  using namespace description;
  return {"local_sgd", "local SGD: `period` local steps, then gossip with the neighbors",
          Fields<Config>()
              .add(&Config::period, integer<int>(1, 1'000'000),
                   {.name = "period", .doc = "number of local steps H between exchanges"})
              .add(&Config::exact, flag(),
                   {.name = "exact",
                    .doc = "average over all nodes with an all-reduce instead of gossip"})};
}

}  // namespace consim::sim
