#include "sim/algorithms/rules/dsgd.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<Dsgd::Config> Dsgd::Config::part() {
  using namespace description;
  return {"dsgd", "decentralized SGD: a local step, then gossip with the neighbors",
          Fields<Config>().add(
              &Config::order, order_format(),
              {.name = "order",
               .doc = "order of update and gossip; `adapt_then_combine`: X ← W(X − η·update); "
                      "`combine_then_adapt`: X ← WX − η·update, which overlaps communication with "
                      "computation; `combine_then_compute`: gossip first, and evaluate the "
                      "gradient at WX"})};
}

}  // namespace consim::sim
