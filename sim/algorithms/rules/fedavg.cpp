#include "sim/algorithms/rules/fedavg.h"

#include "base/description/tagged.h"
#include "sim/algorithms/round_keys.h"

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

}  // namespace

description::Part<FedAvg::Config> FedAvg::Config::part() {
  using namespace description;
  return {"fedavg",
          "federated averaging: local steps or epochs, then the mean over all nodes; "
          "`cluster.clients` enables client sampling",
          Fields<Config>()
              .add(&Config::period, period_format(),
                   {.name = "period", .doc = "number of local steps per round"})
              .append(round_keys<Config>())
              .check([](Config& config, const Given&) {
                if (config.local_epochs) config.period = 0;
                return true;
              })};
}

std::vector<Exchange> FedAvg::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  const VariableSet sent = buffers_ | kModel;
  if (kind.first)
    exchanges.push_back({.variables = sent,
                         .order = Order::kCombineThenCompute,
                         .exact = true,
                         .is_download = true});
  if (kind.periodic) exchanges.push_back({.variables = sent, .exact = true});
  return exchanges;
}

}  // namespace consim::sim
