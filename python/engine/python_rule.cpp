#include "python/engine/python_rule.h"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "python/engine/callback.h"
#include "python/engine/values.h"
#include "scenarios/loading/load.h"
#include "sim/kernel/outbox.h"

namespace consim::python {
namespace {

using sim::Outbox;
using sim::RuleStep;

sim::VariableSet set_of(nb::handle variables) {
  sim::VariableSet set;
  for (nb::handle one : variables) {
    if (!nb::isinstance<Variable>(one))
      throw nb::type_error("an exchange takes a list of variables: consim.Exchange([self.x])");
    set = set | nb::cast<Variable>(one).id;
  }
  return set;
}

sim::Exchange exchange_of(nb::handle one) {
  const sim::VariableSet variables = set_of(one.attr("variables"));
  if (variables.size() == 0)
    throw base::InputError({.key = "exchanges",
                            .what = "an exchange has no variables",
                            .allowed = "return an empty list for a step without communication"});
  using description::integer;
  const sim::Exchange exchange{
      .variables = variables,
      .order = read_as(sim::order_format(), one.attr("order"), "order"),
      .exact = nb::cast<bool>(one.attr("exact")),
      .late = set_of(one.attr("late")),
      .slice = {.count =
                    read_as(integer<std::uint16_t>(1, 0xffff), one.attr("fragments"), "fragments")},
      .delay = read_as(integer<std::uint32_t>(0, 1'000'000'000), one.attr("delay"), "delay")};
  if (!exchange.exact && (!exchange.slice.is_whole() || exchange.delay > 0))
    throw base::InputError({.key = "exchanges",
                            .what = "a gossip exchange has fragments or a delay",
                            .allowed = "expected exact=True"});
  return exchange;
}

// The compressors of power_gossip and event_triggered, which scenarios can't select by name.
description::Fields<sim::LowRank> low_rank_fields() {
  using namespace description;
  return Fields<sim::LowRank>()
      .add(&sim::LowRank::rank, integer<int>(1, 1000),
           {.name = "rank", .doc = "rank of the approximation"})
      .add(&sim::LowRank::side,
           choice<sim::Side>({{"right", sim::Side::kRight}, {"left", sim::Side::kLeft}}),
           {.name = "side", .doc = "which factor is sent"});
}

description::Fields<sim::Threshold> threshold_fields() {
  return description::Fields<sim::Threshold>().add(
      &sim::Threshold::least, description::number({.least = 0}),
      {.name = "threshold",
       .doc = "the variable is sent only if its norm exceeds this",
       .former = {description::spelled("least")}});
}

description::Fields<sim::DeclaredSize> declared_fields() {
  using namespace description;
  return Fields<sim::DeclaredSize>()
      .add(&sim::DeclaredSize::ratio, number({.least = 0, .most = 100}),
           {.name = "ratio", .doc = "size on the wire, relative to the selected tensors"})
      .add(&sim::DeclaredSize::bytes, integer<std::int64_t>(0, std::int64_t{1} << 36),
           {.name = "bytes", .doc = "further bytes per message"})
      .add(&sim::DeclaredSize::include, list_of(any_text()),
           {.name = "include", .doc = "patterns of the parameters to send"})
      .add(&sim::DeclaredSize::exclude, list_of(any_text()),
           {.name = "exclude", .doc = "patterns of the parameters not to send"});
}

sim::Compression compression_of(const nb::dict& settings, const std::string& key) {
  const auto kind = nb::cast<std::string>(nb::str(settings.get("kind", nb::str(""))));
  if (kind != "low_rank" && kind != "threshold" && kind != "declared")
    return read_as(sim::compression_format(), settings, key);
  nb::dict rest;
  rest.update(settings);
  nb::del(rest["kind"]);
  if (kind == "declared") return read_as(description::table(declared_fields()), rest, key);
  if (kind == "threshold") return read_as(description::table(threshold_fields()), rest, key);
  return read_as(description::table(low_rank_fields()), rest, key);
}

sim::Variable declare(sim::Variables& variables, const std::string& name, nb::handle how) {
  if (how.is_none()) return variables.declare(name);
  if (nb::isinstance<nb::dict>(how))
    return variables.declare(name, compression_of(nb::cast<nb::dict>(how), name));
  enum class Kind : std::uint8_t { kPrivate, kEarly, kClient, kNode };
  const auto kinds = description::choice<Kind>({{"private", Kind::kPrivate},
                                                {"early", Kind::kEarly},
                                                {"client", Kind::kClient},
                                                {"node", Kind::kNode}});
  const Kind kind = read_as(kinds, how, name);
  if (kind == Kind::kClient) return variables.declare_client(name);
  if (kind == Kind::kNode) return variables.declare_node(name);
  return kind == Kind::kPrivate ? variables.declare_private(name) : variables.declare_early(name);
}

using Needs = std::optional<sim::Refusal> (*)(const topologies::Topology&);

const std::map<std::string, Needs>& needs() {
  static const std::map<std::string, Needs> kAll = {
      {"fixed_w", sim::check_fixed_w},
      {"doubly_stochastic_w", sim::check_doubly_stochastic},
      {"connected_graph", sim::check_connected},
      {"no_momentum", nullptr}};  // checked against the optimizer instead
  return kAll;
}

nb::module_ rule_module() { return nb::module_::import_("consim.rule"); }

// Lets the hooks within its lifetime use the terms of these messages.
struct Receiving {
  explicit Receiving(std::span<const sim::Received> messages) {
    running_hook().messages = messages;
  }
  ~Receiving() { running_hook().messages = {}; }
  Receiving(const Receiving&) = delete;
  Receiving& operator=(const Receiving&) = delete;
};

class RuleAdapter final : public sim::Rule {
 public:
  RuleAdapter(nb::handle instances, sim::Variables& variables, std::shared_ptr<OptimizerUse> use)
      : use_(std::move(use)), rule_(instances.attr("make")()) {
    declare_all(variables);
    period_ = nb::cast<std::uint32_t>(rule_.attr("period"));
    decays_parameters_ = nb::cast<bool>(rule_.attr("decays_parameters"));
    needs_new_statistics_ = nb::cast<bool>(rule_.attr("needs_new_statistics"));
    adapts_by_layer_ = nb::getattr(rule_, "adapts_by_layer", nb::none()).is(nb::bool_(true));
    mixing_ = mixing_of(rule_.attr("mixing"), variables);
    for (nb::handle need : rule_.attr("needs")) {
      const auto name = nb::cast<std::string>(need);
      if (!needs().contains(name))
        throw base::InputError(
            {.key = "needs",
             .what = "found the unknown requirement \"" + name + "\"",
             .allowed = "expected fixed_w, doubly_stochastic_w, connected_graph or no_momentum"});
      needs_.push_back(name);
    }
    for (const bool is_first : {false, true})
      for (const bool is_periodic : {false, true})
        for (nb::handle one : rule_.attr("exchanges")(is_first, is_periodic))
          exchanges_[place({is_first, is_periodic})].push_back(exchange_of(one));
    prepare_ = overridden_hook("prepare");
    adapt_ = rule_.attr("adapt");
    receive_ = overridden_hook("receive");
    mixed_ = overridden_hook("mixed");
    if (nb::cast<bool>(rule_module().attr("_receives_all")(rule_)))
      receive_all_ = rule_.attr("receive_all");
    const nb::object hook = rule_module().attr("_skip_hook")(rule_);
    if (!hook.is_none()) skip_exchanges_ = hook;
    round_start_ = round_hook("on_round_start");
    round_end_ = round_hook("on_round_end");
    check_exchanges();
    instances.attr("watch")(rule_);
  }
  ~RuleAdapter() override {
    const nb::gil_scoped_acquire lock;
    for (nb::object* one : {&round_start_, &round_end_, &skip_exchanges_, &mixed_, &receive_,
                            &receive_all_, &adapt_, &prepare_, &rule_})
      one->reset();
  }
  RuleAdapter(const RuleAdapter&) = delete;
  RuleAdapter& operator=(const RuleAdapter&) = delete;

  sim::VariableSet variables() const override { return variables_; }
  std::uint32_t period() const override { return period_; }
  std::vector<sim::Exchange> exchanges(const sim::StepKind& kind) const override {
    return exchanges_[place(kind)];
  }
  sim::Mixing mixing() const override { return receive_ || receive_all_ ? sim::ByEdge{} : mixing_; }
  bool decays_parameters() const override { return decays_parameters_; }
  bool adapts_by_layer() const override { return adapts_by_layer_; }
  bool needs_new_statistics() const override { return needs_new_statistics_; }

  std::optional<sim::Refusal> refused_topology(
      const topologies::Topology& topology) const override {
    for (const std::string& name : needs_)
      if (const Needs check = needs().at(name); check != nullptr)
        if (auto refusal = check(topology)) return refusal;
    return {};
  }
  std::optional<sim::Refusal> refused_optimizer(const sim::Optimizer& optimizer) const override {
    if (std::ranges::count(needs_, "no_momentum") == 0) return {};
    return sim::check_no_momentum(optimizer);
  }
  std::function<bool(const RuleStep&)> leaves_out() const override {
    if (!skip_exchanges_) return {};
    return [this](const RuleStep& step) {
      const nb::gil_scoped_acquire lock;
      return nb::cast<bool>(nb::bool_(call_hook(skip_exchanges_, kPrepare, step)));
    };
  }

  void on_round_start(const RuleStep& step, Outbox& outbox) const override {
    if (round_start_) call_rule(round_start_, kRoundStart, outbox, step);
  }
  void on_round_end(const RuleStep& step, Outbox& outbox) const override {
    if (round_end_) call_rule(round_end_, kRoundEnd, outbox, step);
  }
  void prepare(const RuleStep& step, Outbox& outbox) const override {
    if (prepare_) call_rule(prepare_, kPrepare, outbox, step);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override {
    call_rule(adapt_, kAdapt, outbox, step);
    use_->is_from_start |= step.number == 0;
  }
  // The terms of a message don't release it, so that a hook may use each any number of times.
  void mix_with_all(const RuleStep& step, std::span<const sim::Received> messages,
                    Outbox& outbox) const override {
    const auto hook = [](const sim::Received& one) {
      return kReceive + kHooks * (std::uint64_t{one.round} << 32 | one.place);
    };
    const Receiving receiving(messages);
    if (receive_all_)
      call_rule(receive_all_, messages.empty() ? kReceive : hook(messages.front()), outbox, step,
                std::vector(messages.begin(), messages.end()));
    for (const sim::Received& one : messages) {
      if (!receive_all_) call_rule(receive_, hook(one), outbox, step, one);
      outbox.drop(one.version);
    }
  }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override {
    if (mixed_) call_rule(mixed_, kMixed + kHooks * exchange, outbox, step, exchange);
  }

 private:
  static constexpr std::uint64_t kPrepare = 0, kAdapt = 1, kReceive = 2, kMixed = 3, kHooks = 4;
  // Only the hooks for messages and exchanges add multiples of kHooks, so these are free.
  static constexpr std::uint64_t kRoundStart = kPrepare + kHooks, kRoundEnd = kAdapt + kHooks;

  static std::size_t place(const sim::StepKind& kind) {
    return (kind.first ? 2u : 0u) + (kind.periodic ? 1u : 0u);
  }

  void check_exchanges() const {
    bool gossips = false;
    for (const std::vector<sim::Exchange>& of_step : exchanges_)
      for (const sim::Exchange& one : of_step) {
        gossips |= !one.exact;
        if (one.variables.has(sim::kGradient) && (one.exact || !(receive_ || receive_all_)))
          throw base::InputError(
              {.key = "exchanges",
               .what = "mixing would overwrite the gradient, which is read-only",
               .allowed = "exchange a copy: out.combine(self.copy, self.gradient)"});
      }
    if (receive_all_ && !gossips)
      throw base::InputError({.key = "receive_all",
                              .what = "is never called, since no exchange gossips",
                              .allowed = "expected an exchange without exact=True"});
  }

  void declare_all(sim::Variables& variables) {
    for (auto [name, how] : nb::cast<nb::dict>(rule_.attr("_declared")())) {
      const sim::Variable variable = declare(variables, nb::cast<std::string>(name), how);
      nb::setattr(rule_, name, nb::cast(Variable{variable}));
      variables_ = variables_ | variable;
    }
  }

  sim::Mixing mixing_of(nb::handle mixing, sim::Variables& variables) {
    if (nb::isinstance<nb::dict>(mixing))
      return read_as(sim::aggregation_format(), mixing, "mixing");
    enum class Kind : std::uint8_t { kWeights, kPushSum, kRelaySums };
    const auto kinds = description::choice<Kind>({{"weights", Kind::kWeights},
                                                  {"push_sum", Kind::kPushSum},
                                                  {"relay_sums", Kind::kRelaySums}});
    switch (read_as(kinds, mixing, "mixing")) {
      case Kind::kWeights:
        return sim::ByWeights{};
      case Kind::kPushSum:
        return sim::PushSum{};
      case Kind::kRelaySums:
        break;
    }
    const sim::Variable carried = variables.declare("relayed_sum");
    variables_ = variables_ | carried;
    nb::setattr(rule_, "relayed_sum", nb::cast(Variable{carried}));
    return sim::RelaySums{carried};
  }

  // Returns a hook, or null if the class does not override it, so that the call can be skipped.
  nb::object overridden_hook(const char* name) const {
    const nb::object base = rule_module().attr("Rule").attr(name);
    return rule_.type().attr(name).is(base) ? nb::object() : nb::object(rule_.attr(name));
  }

  nb::object round_hook(const char* name) const {
    const nb::object hook = rule_module().attr("_round_hook")(rule_, name);
    return hook.is_none() ? nb::object() : hook;
  }

  template <class... Arguments>
  nb::object call_hook(const nb::object& method, std::uint64_t hook, const RuleStep& step,
                       const Arguments&... more) const {
    running_hook() = {*use_, step, hook, 0, running_hook().messages};
    nb::object result = call(method, step, more...);
    running_hook().step.rounds.reset();
    *use_ = running_hook().use;
    return result;
  }

  template <class... Arguments>
  void call_rule(const nb::object& method, std::uint64_t hook, Outbox& outbox, const RuleStep& step,
                 const Arguments&... more) const {
    const nb::gil_scoped_acquire lock;
    call_hook(method, hook, step, more..., nb::cast(&outbox, nb::rv_policy::reference));
  }

  std::shared_ptr<OptimizerUse> use_;
  nb::object rule_, prepare_, adapt_, receive_, receive_all_, mixed_, skip_exchanges_, round_start_,
      round_end_;
  sim::VariableSet variables_;
  std::uint32_t period_ = 1;
  bool decays_parameters_ = false, needs_new_statistics_ = false, adapts_by_layer_ = false;
  sim::Mixing mixing_;
  std::vector<std::string> needs_;
  std::array<std::vector<sim::Exchange>, 4> exchanges_;
};

}  // namespace

PythonRule::PythonRule(nb::object instances)
    : instances_(std::move(instances)),
      name_(nb::cast<std::string>(instances_.attr("rule").attr("_name")())),
      fixed_exchanges_(
          nb::cast<bool>(instances_.attr("rule").attr("fixed_exchanges")) ||
          nb::cast<bool>(rule_module().attr("_receives_all")(instances_.attr("rule")))),
      decays_parameters_(nb::cast<bool>(instances_.attr("rule").attr("decays_parameters"))) {}

PythonRule::~PythonRule() {
  const nb::gil_scoped_acquire lock;
  instances_.reset();
}

std::unique_ptr<const sim::Rule> PythonRule::make(sim::Variables& variables) const {
  const nb::gil_scoped_acquire lock;
  return std::make_unique<RuleAdapter>(instances_, variables, use_);
}

namespace {

// Returns whether anything but the rule's own updates depends on the learning rate.
bool has_other_use_of_rate(const scenarios::Scenario& scenario) {
  return !scenario.algorithm.control.none() || scenario.algorithm.mixing_scale.from_epoch ||
         std::ranges::any_of(scenario.phase, [](const scenarios::Phase& phase) {
           return phase.until && std::holds_alternative<scenarios::LearningRateDecay>(*phase.until);
         });
}

// Returns the optimizer keys whose values aren't the defaults, outside and inside the phases.
std::vector<std::string> optimizer_keys(const scenarios::Scenario& scenario) {
  scenarios::Scenario plain = scenario;
  plain.optimizer = {};
  for (scenarios::Phase& phase : plain.phase)
    if (phase.optimizer) phase.optimizer = scenarios::PhaseOptimizer{};
  const bool is_sgd = std::holds_alternative<sim::Sgd>(scenario.optimizer.rule);
  std::vector<std::string> keys;
  for (const scenarios::Difference& one : differences(scenario, plain)) {
    constexpr std::string_view kRate = "learning_rate.";
    const std::size_t rate = one.key.find(kRate);
    const std::string key =
        rate == std::string::npos ? one.key : one.key.substr(0, rate + kRate.size() - 1);
    // Another kind stands for its hyperparameters.
    const bool is_listed = is_sgd || key.ends_with("kind") || key.ends_with("learning_rate");
    if (is_listed && std::ranges::find(keys, key) == keys.end()) keys.push_back(key);
  }
  return keys;
}

}  // namespace

std::vector<std::string> notes_on_optimizer(const scenarios::Scenario& scenario) {
  const auto* given = std::get_if<sim::GivenRule::Config>(&scenario.algorithm.rule);
  const auto* rule =
      given == nullptr ? nullptr : dynamic_cast<const PythonRule*>(given->code.get());
  if (rule == nullptr || !rule->use().is_from_start || rule->use().applies ||
      scenario.run.timing_only || std::ranges::any_of(scenario.phase, [](const auto& one) {
        return one.algorithm.has_value();
      }))
    return {};
  std::vector<std::string> of_step, of_rate, notes;
  for (const std::string& key : optimizer_keys(scenario))
    if (key.find("learning_rate") != std::string::npos)
      of_rate.push_back(key);
    else if (key.ends_with("kind") || key.ends_with("momentum") || key.ends_with("nesterov") ||
             key.ends_with("dampening") ||
             (key.ends_with("weight_decay") && rule->decays_parameters()))
      of_step.push_back(key);
  const std::string cause = "the rule never calls out.apply()";
  if (!of_step.empty())
    notes.push_back(
        base::no_effect(of_step, cause + "; only the simulated time includes the optimizer"));
  if (!of_rate.empty() && !rule->use().reads_rate && !has_other_use_of_rate(scenario))
    notes.push_back(base::no_effect(of_rate, cause + " and never reads step.learning_rate"));
  return notes;
}

}  // namespace consim::python
