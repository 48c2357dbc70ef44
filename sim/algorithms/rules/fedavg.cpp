#include "sim/algorithms/rules/fedavg.h"

#include "base/description/tagged.h"

namespace consim::sim {
namespace {

description::Format<int> period_format() {
  description::Format<int> format = description::integer<int>(1, 1'000'000);
  format.write = [write = format.write](const int& period) {
    return period > 0 ? write(period)
                      : description::Value{description::Remark{"follows from local_epochs"}, {}};
  };
  return format;
}

bool has_one_length(FedAvg::Config& config, const description::Given& given) {
  if (!config.local_epochs)
    return !config.drop_last ||
           given.refuse("drop_last", "found true without local_epochs",
                        "expected false; with a period, the last partial batch is always dropped");
  config.period = 0;
  return !given.has("period") ||
         given.refuse("local_epochs", "given together with period", "expected one of the two");
}

}  // namespace

description::Part<FedAvg::Config> FedAvg::Config::part() {
  using namespace description;
  return {
      "fedavg",
      "federated averaging: local steps or epochs, then the mean over all nodes; "
      "`cluster.clients` enables client sampling",
      Fields<Config>()
          .add(&Config::period, period_format(),
               {.name = "period", .doc = "number of local steps per round"})
          .add(
              &Config::local_epochs, optional(integer<int>(1, 1'000'000), "period applies"),
              {.name = "local_epochs",
               .doc = "number of passes of each client over its own data per round, instead of "
                      "`period`, so that larger clients take more steps; `run.epochs` counts these "
                      "passes"})
          .add(
              &Config::drop_last, flag(),
              {.name = "drop_last",
               .doc = "with `local_epochs`, drop the last partial batch of each pass, unless it is "
                      "the client's only one"})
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
          .add(&Config::average_buffers, flag(),
               {.name = "average_buffers",
                .doc = "also send and average the model's buffers, such as batch-norm statistics"})
          .check(has_one_length)};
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
