// The list of all built-in algorithms.
//
// To add one, write a header and a source file with its name, add the header to the #includes below
// (the build derives its list of sources from them), and add its Config to RuleConfig. The scenario
// keys, their validation, the reference and the JSON Schema all follow from Config::part().
//
//   const RuleConfig config = LocalSgd::Config{.period = 4};
//   Variables variables;
//   Gossip run(make_rule(config, variables), w, {.steps = {0, 1000}});    // or AsyncGossip
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "base/large_variant.h"
#include "sim/algorithms/rules/ad_psgd.h"
#include "sim/algorithms/rules/centralized.h"
#include "sim/algorithms/rules/choco.h"
#include "sim/algorithms/rules/d2.h"
#include "sim/algorithms/rules/d_amsgrad.h"
#include "sim/algorithms/rules/decentlam.h"
#include "sim/algorithms/rules/decoupled_diloco.h"
#include "sim/algorithms/rules/deep_squeeze.h"
#include "sim/algorithms/rules/demo.h"
#include "sim/algorithms/rules/diloco.h"
#include "sim/algorithms/rules/divshare.h"
#include "sim/algorithms/rules/dpa.h"
#include "sim/algorithms/rules/dsgd.h"
#include "sim/algorithms/rules/event_triggered.h"
#include "sim/algorithms/rules/fedavg.h"
#include "sim/algorithms/rules/from_library.h"
#include "sim/algorithms/rules/gasloc.h"
#include "sim/algorithms/rules/given_rule.h"
#include "sim/algorithms/rules/global_update_tracking.h"
#include "sim/algorithms/rules/gossip_learning.h"
#include "sim/algorithms/rules/gossip_pga.h"
#include "sim/algorithms/rules/gradient_tracking.h"
#include "sim/algorithms/rules/gt_nsgdm.h"
#include "sim/algorithms/rules/local_sgd.h"
#include "sim/algorithms/rules/momentum_tracking.h"
#include "sim/algorithms/rules/noloco.h"
#include "sim/algorithms/rules/power_gossip.h"
#include "sim/algorithms/rules/qg_dsgdm.h"
#include "sim/algorithms/rules/relay_sgd.h"
#include "sim/algorithms/rules/robust_dsgd.h"
#include "sim/algorithms/rules/sgp.h"
#include "sim/algorithms/rules/shatter.h"
#include "sim/algorithms/rules/slowmo.h"
#include "sim/algorithms/rules/sparseloco.h"
#include "sim/algorithms/rules/streaming_diloco.h"
#include "sim/algorithms/rules/swift.h"

namespace consim::sim {

using RuleConfig = base::LargeVariant<std::variant<
    Dsgd::Config, LocalSgd::Config, GradientTracking::Config, D2::Config, QgDsgdm::Config,
    DecentLaM::Config, MomentumTracking::Config, GtNsgdm::Config, DAmsgrad::Config,
    GlobalUpdateTracking::Config, Dpa::Config, Sgp::Config, RelaySgd::Config, Choco::Config,
    EventTriggered::Config, PowerGossip::Config, DeepSqueeze::Config, Demo::Config,
    RobustDsgd::Config, GossipPga::Config, SlowMo::Config, FedAvg::Config, DiLoCo::Config,
    Gasloc::Config, NoLoCo::Config, SparseLoCo::Config, StreamingDiLoCo::Config, Shatter::Config,
    AdPsgd::Config, Swift::Config, GossipLearning::Config, DivShare::Config,
    DecoupledDiLoCo::Config, Centralized::Config, FromLibrary::Config, GivenRule::Config>>;

std::unique_ptr<const Rule> make_rule(const RuleConfig& config, Variables& variables);
/// Returns the algorithm's name in scenarios, such as "dsgd", or the name of a custom rule.
std::string rule_name(const RuleConfig& config);
/// Creates a rule outside of a run, to query its properties.
inline std::unique_ptr<const Rule> rule_of(const RuleConfig& config) {
  Variables variables;
  return make_rule(config, variables);
}
/// Returns whether the rule is a custom one, whose code may change while its name stays the same.
bool is_users_own(const RuleConfig& config);
/// Returns whether the rule is incompatible with gossip_rounds, control and mixing_scale.
bool has_fixed_exchanges(const RuleConfig& config);
/// Returns whether the algorithm takes the keys of a round (round.h).
bool has_rounds(const RuleConfig& config);
/// Returns the first of the fragments that gossip splits the model into, or the whole model.
Slice first_fragment(const RuleConfig& config);
/// Returns the last gossip exchange of a step, which consensus control acts on; nothing if there is
/// none.
std::optional<Exchange> last_gossip(const RuleConfig& config);

}  // namespace consim::sim

extern template class consim::base::LargeVariant<consim::sim::RuleConfig::Variant>;
