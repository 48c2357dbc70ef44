#include "sim/algorithms/round.h"

#include <algorithm>
#include <utility>

#include "sim/algorithms/round_averages.h"

namespace consim::sim {
namespace {

bool is_whole_and_prompt(const Exchange& one) { return one.slice.is_whole() && one.delay == 0; }

// Whether each round ends with averages that a server could make, and has no other exchanges.
bool suits_server(const Rule& rule) {
  const auto is_plain = [](const Exchange& one) {
    return one.exact && is_whole_and_prompt(one) && one.order == Order::kAdaptThenCombine;
  };
  const std::vector<Exchange> last = rule.exchanges({.periodic = true});
  return !last.empty() && std::ranges::all_of(last, is_plain) && !rule.leaves_out() &&
         rule.schedule() == nullptr &&
         (rule.period() == 1 || std::ranges::all_of(rule.exchanges({}), &Exchange::exact));
}

class InRounds final : public Rule {
 public:
  InRounds(std::unique_ptr<const Rule> rule, const RoundConfig& round, Variables& variables)
      : rule_(std::move(rule)),
        period_(round.period.value_or(rule_->period())),
        buffers_(round.averages_buffers() ? VariableSet(variables.declare_buffers())
                                          : VariableSet()),
        states_(round.optimizer() == OptimizerState::kAverage ? variables.of_optimizer()
                                                              : VariableSet()),
        averages_(*rule_, round.averaging, variables),
        has_server_(suits_server(*rule_)) {
    const auto has_model = [](const Exchange& one) { return one.variables.has(kModel); };
    is_like_fedavg_ = round.is_federated() && has_server_ && rule_->variables().size() == 0 &&
                      std::ranges::any_of(rule_->exchanges({.periodic = true}), has_model);
    adds_opening_ =
        (is_like_fedavg_ || averages_.needs_start()) &&
        std::ranges::none_of(rule_->exchanges({true, period_ == 1}), is_opening_average);
  }

  std::uint32_t period() const override { return period_; }
  std::vector<Exchange> exchanges(const StepKind& kind) const override {
    std::vector<Exchange> all = rule_->exchanges(kind);
    const bool ends_round = kind.periodic && !all.empty();
    if (kind.first && adds_opening_)
      all.insert(
          all.begin(),
          {.order = Order::kCombineThenCompute, .exact = true, .is_setup = !is_like_fedavg_});
    averages_.mark(all, kind.first);
    if (ends_round) all.back().variables = all.back().variables | buffers_ | states_;
    if (kind.first && !all.empty() && is_opening_average(all.front())) {
      all.front().variables = all.front().variables | buffers_;
      all.front().is_download |= is_like_fedavg_;
    }
    return all;
  }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override {
    const std::size_t added = step.kind.first && adds_opening_ ? 1 : 0;
    if (exchange >= added) rule_->mixed(step, exchange - added, outbox);
    if (!averages_.needs_start()) return;
    const Exchange done = exchanges(schedule() ? schedule()->at(step.number) : step.kind)[exchange];
    if (done.exact && done.variables.has(kModel)) averages_.keep_start(outbox);
  }
  VariableSet common_variables() const override { return rule_->common_variables() | buffers_; }
  bool averages_for_next_clients() const override {
    return has_server_ || rule_->averages_for_next_clients();
  }

  VariableSet variables() const override { return rule_->variables() | averages_.residuals(); }
  std::function<bool(const RuleStep&)> leaves_out() const override { return rule_->leaves_out(); }
  const Schedule* schedule() const override { return rule_->schedule(); }
  Mixing mixing() const override { return rule_->mixing(); }
  bool adapts_by_layer() const override { return rule_->adapts_by_layer(); }
  bool has_round_end() const override { return rule_->has_round_end(); }
  bool updates_in_mixed() const override { return rule_->updates_in_mixed(); }
  bool decays_parameters() const override { return rule_->decays_parameters(); }
  bool needs_new_statistics() const override { return rule_->needs_new_statistics(); }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return rule_->refused_topology(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return rule_->refused_optimizer(optimizer);
  }
  void on_round_start(const RuleStep& step, Outbox& outbox) const override {
    if (step.kind.first) averages_.keep_start(outbox);  // the rule may skip the first exchanges
    rule_->on_round_start(step, outbox);
  }
  void prepare(const RuleStep& step, Outbox& outbox) const override {
    rule_->prepare(step, outbox);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override { rule_->adapt(step, outbox); }
  void on_round_end(const RuleStep& step, Outbox& outbox) const override {
    rule_->on_round_end(step, outbox);
  }
  void mix_with_all(const RuleStep& step, std::span<const Received> messages,
                    Outbox& outbox) const override {
    rule_->mix_with_all(step, messages, outbox);
  }

 private:
  std::unique_ptr<const Rule> rule_;
  std::uint32_t period_;
  VariableSet buffers_, states_;
  RoundAverages averages_;
  bool has_server_, is_like_fedavg_ = false, adds_opening_ = false;
};

// A client that has run out of mini-batches can only wait for the end of the round.
std::optional<RoundRefusal> refused_epochs(const Rule& rule) {
  const auto is_last = [](const Exchange& one) {
    return one.order == Order::kAdaptThenCombine && is_whole_and_prompt(one);
  };
  if (rule.exchanges({}).empty() &&
      std::ranges::all_of(rule.exchanges({.periodic = true}), is_last))
    return {};
  return RoundRefusal{
      {"communicates while clients train, but a client with few samples ends its round early",
       "an algorithm that exchanges whole variables only after the last step of a round; a "
       "custom rule returns no exchanges unless `periodic`"},
      "local_epochs"};
}

// Returns why the last exchange of a round can't also carry buffers or optimizer state.
std::optional<RoundRefusal> refused_payload(const Rule& rule, const char* key) {
  std::vector<Exchange> last;  // of each kind of periodic step
  for (const StepKind& kind : step_kinds(rule))
    if (const auto all = rule.exchanges(kind); kind.periodic && !all.empty())
      last.push_back(all.back());
  const auto refusal = [&](const char* what) {
    return RoundRefusal{
        {what, "an algorithm whose rounds end with an exact average, or with gossip by weights"},
        key};
  };
  if (last.empty()) return refusal("has no exchange at the end of a round");
  if (!std::ranges::all_of(last, is_whole_and_prompt))
    return refusal("averages fragments, or with a delay");
  if (std::ranges::all_of(last, &Exchange::exact) ||
      std::holds_alternative<ByWeights>(rule.mixing()))
    return {};
  return refusal("combines its messages in a way that is defined only for its own variables");
}

}  // namespace

std::optional<RoundRefusal> refused_round(const Rule& rule, const RoundConfig& round) {
  if (!round.is_set()) return {};
  if (is_asynchronous(rule.mixing()))
    return RoundRefusal{{"is asynchronous, so it has no rounds", "a synchronous algorithm"},
                        round.averaging.compression   ? "compression"
                        : round.averaging.aggregation ? "aggregation"
                                                      : "kind"};
  if (round.optimizer_state == OptimizerState::kClient &&
      std::ranges::any_of(rule.exchanges({.periodic = true}), &Exchange::delay))
    return RoundRefusal{{"delays its averages, but an optimizer moves only between whole rounds",
                         "\"fresh\" or \"node\", or averages without a delay"},
                        "optimizer_state"};
  if (round.local_epochs)
    if (auto refusal = refused_epochs(rule)) return refusal;
  if (round.optimizer_state == OptimizerState::kAverage)
    if (auto refusal = refused_payload(rule, "optimizer_state")) return refusal;
  return round.average_buffers == true ? refused_payload(rule, "average_buffers") : std::nullopt;
}

std::unique_ptr<const Rule> in_rounds(std::unique_ptr<const Rule> rule, const RoundConfig& round,
                                      Variables& variables) {
  if (!round.is_set() && !round.implied_server) return rule;
  return std::make_unique<InRounds>(std::move(rule), round, variables);
}

}  // namespace consim::sim
