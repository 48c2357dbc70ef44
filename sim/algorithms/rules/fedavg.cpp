#include "sim/algorithms/rules/fedavg.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<FedAvg::Config> FedAvg::Config::part() {
  using namespace description;
  return {"fedavg",
          "federated averaging: `period` local steps, then the mean over all nodes; "
          "`cluster.clients` enables client sampling",
          Fields<Config>().add(&Config::period, integer<int>(1, 1'000'000),
                               {.name = "period", .doc = "number of local steps per round"})};
}

std::vector<Exchange> FedAvg::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  if (kind.first) exchanges.push_back({.order = Order::kCombineThenCompute, .exact = true});
  if (kind.periodic) exchanges.push_back({.exact = true});
  return exchanges;
}

}  // namespace consim::sim
