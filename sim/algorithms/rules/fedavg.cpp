#include "sim/algorithms/rules/fedavg.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<FedAvg::Config> FedAvg::Config::part() {
  using namespace description;
  return {
      "fedavg",
      "federated averaging: `period` local steps, then the mean over all nodes; "
      "`cluster.clients` enables client sampling",
      Fields<Config>()
          .add(&Config::period, integer<int>(1, 1'000'000),
               {.name = "period", .doc = "number of local steps per round"})
          .add(&Config::weights,
               choice<Weights>({{"uniform", Weights::kUniform}, {"samples", Weights::kSamples}}),
               {.name = "weights",
                .doc = "weight of a client in the mean; `samples`: its number of training samples, "
                       "as published"})
          .add(&Config::optimizer_state,
               choice<OptimizerState>({{"node", OptimizerState::kNode},
                                       {"fresh", OptimizerState::kFresh},
                                       {"client", OptimizerState::kClient}}),
               {.name = "optimizer_state",
                .doc = "optimizer state, such as momentum, at the start of a round; `node`: that "
                       "of the node's last round; `fresh`: that of a new optimizer; `client`: that "
                       "of the client's last round"})
          .add(
              &Config::average_buffers, flag(),
              {.name = "average_buffers",
               .doc = "also send and average the model's buffers, such as batch-norm statistics"})};
}

std::vector<Exchange> FedAvg::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  const VariableSet sent = buffers_ | kModel;
  if (kind.first)
    exchanges.push_back({.variables = sent, .order = Order::kCombineThenCompute, .exact = true});
  if (kind.periodic) exchanges.push_back({.variables = sent, .exact = true});
  return exchanges;
}

}  // namespace consim::sim
