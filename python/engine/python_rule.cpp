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
#include "python/engine/callback.h"
#include "python/engine/values.h"
#include "run/unused_keys.h"
#include "scenarios/load.h"
#include "sim/kernel/outbox.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using sim::Outbox;
using sim::RuleStep;

/// Wraps sim::Variable for Python, since an enum can't be bound without listing its values.
struct Variable {
  sim::Variable id = sim::kModel;
};

// The uses of the hook that this thread is running. Outbox and Step can't hold them.
OptimizerUse& use_in_hook() {
  thread_local OptimizerUse use;
  return use;
}

// Converts a Term, a variable, or a pair (variable, weight).
sim::Term term_of(nb::handle value) {
  if (nb::isinstance<sim::Term>(value)) return nb::cast<sim::Term>(value);
  if (nb::isinstance<Variable>(value)) return sim::own(nb::cast<Variable>(value).id);
  double weight = 0;
  if (nb::isinstance<nb::tuple>(value) && nb::len(value) == 2 &&
      nb::isinstance<Variable>(value[0]) && nb::try_cast(value[1], weight))
    return sim::own(nb::cast<Variable>(value[0]).id, weight);
  throw nb::type_error(
      "a term must be a variable or a pair (variable, weight), such as (self.x, 0.5)");
}

void combine(Outbox& outbox, Variable out, const nb::args& terms) {
  if (out.id == sim::kGradient) throw nb::value_error("the gradient is read-only");
  std::vector<sim::Term> all;
  all.reserve(terms.size());
  for (nb::handle term : terms) all.push_back(term_of(term));
  outbox.combine(out.id, all);
}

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
  return {.variables = variables,
          .order = read_as(sim::order_format(), one.attr("order"), "order"),
          .exact = nb::cast<bool>(one.attr("exact")),
          .late = set_of(one.attr("late"))};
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

sim::Compression compression_of(const nb::dict& settings, const std::string& key) {
  const auto kind = nb::cast<std::string>(nb::str(settings.get("kind", nb::str(""))));
  if (kind != "low_rank" && kind != "threshold")
    return read_as(sim::compression_format(), settings, key);
  nb::dict rest;
  rest.update(settings);
  nb::del(rest["kind"]);
  if (kind == "threshold") return read_as(description::table(threshold_fields()), rest, key);
  return read_as(description::table(low_rank_fields()), rest, key);
}

sim::Variable declare(sim::Variables& variables, const std::string& name, nb::handle how) {
  if (how.is_none()) return variables.declare(name);
  if (nb::isinstance<nb::dict>(how))
    return variables.declare(name, compression_of(nb::cast<nb::dict>(how), name));
  enum class Kind : std::uint8_t { kPrivate, kEarly };
  const auto kinds =
      description::choice<Kind>({{"private", Kind::kPrivate}, {"early", Kind::kEarly}});
  return read_as(kinds, how, name) == Kind::kPrivate ? variables.declare_private(name)
                                                     : variables.declare_early(name);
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

class RuleAdapter final : public sim::Rule {
 public:
  RuleAdapter(nb::handle instances, sim::Variables& variables, std::shared_ptr<OptimizerUse> use)
      : use_(std::move(use)), rule_(instances.attr("make")()) {
    declare_all(variables);
    period_ = nb::cast<std::uint32_t>(rule_.attr("period"));
    decays_parameters_ = nb::cast<bool>(rule_.attr("decays_parameters"));
    needs_new_statistics_ = nb::cast<bool>(rule_.attr("needs_new_statistics"));
    mixing_ = mixing_of(rule_.attr("mixing"), variables);
    for (nb::handle need : rule_.attr("needs")) {
      const auto name = nb::cast<std::string>(need);
      if (!needs().contains(name))
        throw base::InputError({.key = "needs", .what = "unknown requirement \"" + name + "\""});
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
    const nb::object hook = nb::module_::import_("consim.rule").attr("_skip_hook")(rule_);
    if (!hook.is_none()) skip_exchanges_ = hook;
    instances.attr("watch")(rule_);
  }
  ~RuleAdapter() override {
    const nb::gil_scoped_acquire lock;
    for (nb::object* one : {&skip_exchanges_, &mixed_, &receive_, &adapt_, &prepare_, &rule_})
      one->reset();
  }
  RuleAdapter(const RuleAdapter&) = delete;
  RuleAdapter& operator=(const RuleAdapter&) = delete;

  sim::VariableSet variables() const override { return variables_; }
  std::uint32_t period() const override { return period_; }
  std::vector<sim::Exchange> exchanges(const sim::StepKind& kind) const override {
    return exchanges_[place(kind)];
  }
  sim::Mixing mixing() const override { return receive_ ? sim::ByEdge{} : mixing_; }
  bool decays_parameters() const override { return decays_parameters_; }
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
      return nb::cast<bool>(nb::bool_(call_hook(skip_exchanges_, step)));
    };
  }

  void prepare(const RuleStep& step, Outbox& outbox) const override {
    if (prepare_) call_rule(prepare_, outbox, step);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override {
    call_rule(adapt_, outbox, step);
    use_->is_from_start |= step.number == 0;
  }
  void mix_with(const RuleStep& step, const sim::Received& received,
                Outbox& outbox) const override {
    call_rule(receive_, outbox, step, received);
  }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override {
    if (mixed_) call_rule(mixed_, outbox, step, exchange);
  }

 private:
  static std::size_t place(const sim::StepKind& kind) {
    return (kind.first ? 2u : 0u) + (kind.periodic ? 1u : 0u);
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
    const nb::object base = nb::module_::import_("consim.rule").attr("Rule").attr(name);
    return rule_.type().attr(name).is(base) ? nb::object() : nb::object(rule_.attr(name));
  }

  template <class... Arguments>
  nb::object call_hook(const nb::object& method, const Arguments&... arguments) const {
    use_in_hook() = *use_;
    nb::object result = call(method, arguments...);
    *use_ = use_in_hook();
    return result;
  }

  template <class... Arguments>
  void call_rule(const nb::object& method, Outbox& outbox, const RuleStep& step,
                 const Arguments&... more) const {
    const nb::gil_scoped_acquire lock;
    call_hook(method, step, more..., nb::cast(&outbox, nb::rv_policy::reference));
  }

  std::shared_ptr<OptimizerUse> use_;
  nb::object rule_, prepare_, adapt_, receive_, mixed_, skip_exchanges_;
  sim::VariableSet variables_;
  std::uint32_t period_ = 1;
  bool decays_parameters_ = false, needs_new_statistics_ = false;
  sim::Mixing mixing_;
  std::vector<std::string> needs_;
  std::array<std::vector<sim::Exchange>, 4> exchanges_;
};

}  // namespace

PythonRule::PythonRule(nb::object instances)
    : instances_(std::move(instances)),
      name_(nb::cast<std::string>(instances_.attr("rule").attr("_name")())),
      fixed_exchanges_(nb::cast<bool>(instances_.attr("rule").attr("fixed_exchanges"))),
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
        run::no_effect(of_step, cause + "; only the simulated time includes the optimizer"));
  if (!of_rate.empty() && !rule->use().reads_rate && !has_other_use_of_rate(scenario))
    notes.push_back(run::no_effect(of_rate, cause + " and never reads step.learning_rate"));
  return notes;
}

namespace {

// Binds former names as aliases of the current ones.
void keep_former_names(nb::handle type,
                       std::initializer_list<std::pair<const char*, const char*>> names) {
  for (const auto& [former, now] : names) nb::setattr(type, former, nb::getattr(type, now));
}

void bind_elementwise(nb::class_<Outbox>& type) {
  using sim::Function;
  const auto binary = [](Function function) {
    return [function](Outbox& outbox, Variable out, Variable a, Variable b, double lowest) {
      outbox.map(out.id, {function, a.id, b.id, lowest});
    };
  };
  const auto unary = [](Function function) {
    return [function](Outbox& outbox, Variable out, Variable a) {
      outbox.map(out.id, {function, a.id, a.id});
    };
  };
  type.def(
          "multiply",
          [](Outbox& outbox, Variable out, Variable a, Variable b) {
            outbox.map(out.id, {Function::kMultiply, a.id, b.id});
          },
          "out"_a, "a"_a, "b"_a, "Multiplies elementwise: out ← a · b.")
      .def("maximum", binary(Function::kMaximum), "out"_a, "a"_a, "b"_a, "floor"_a = 0.0,
           "Takes the elementwise maximum: out ← max(a, b, floor).")
      .def("div_sqrt", binary(Function::kDivSqrt), "out"_a, "a"_a, "b"_a, "floor"_a = 0.0,
           "Divides by a square root elementwise: out ← a / √max(b, floor).")
      .def("sign", unary(Function::kSign), "out"_a, "a"_a,
           "Takes the elementwise sign: out ← sign(a).")
      .def("normalize", unary(Function::kNormalize), "out"_a, "a"_a,
           "Scales to unit norm: out ← a / ‖a‖₂.")
      // These two are not plain aliases, since their keyword has its former name too.
      .def("greatest", binary(Function::kMaximum), "out"_a, "a"_a, "b"_a, "least"_a = 0.0,
           "Former name of `maximum`.")
      .def("over_root", binary(Function::kDivSqrt), "out"_a, "a"_a, "b"_a, "least"_a = 0.0,
           "Former name of `div_sqrt`.");
}

void bind_outbox(nb::module_& module) {
  nb::class_<Outbox> type(
      module, "Outbox",
      "Queue of operations on one node's variables, which the engine later executes in order.");
  type.def(
          "apply",
          [](Outbox& outbox, Variable direction) {
            use_in_hook().applies = true;
            outbox.apply(direction.id);
          },
          "direction"_a = Variable{sim::kGradient},
          "Takes an optimizer step on x, with `direction` as the gradient.")
      .def("combine", &combine,
           "Sets the first argument to the sum of the others: variables, pairs (variable, weight) "
           "or terms of a message.\n\n"
           "    out.combine(self.v, (self.v, 0.9), self.gradient)      # v ← 0.9 v + g")
      .def(
          "zero", [](Outbox& outbox, Variable variable) { outbox.zero(variable.id); },
          "Sets a variable to zero and releases its memory.")
      .def(
          "compress",
          [](Outbox& outbox, Variable variable, Variable factors) {
            outbox.compress(variable.id, factors.id);
          },
          "variable"_a, "factors"_a = Variable{sim::kModel},
          "Compresses a variable in place, with the compressor that `Rule.variables` gives it. "
          "Low-rank compression keeps its factors in the variable `factors`.");
  bind_elementwise(type);
  keep_former_names(type, {{"forget", "zero"}, {"product", "multiply"}, {"unit", "normalize"}});
}

// Wraps a member of RuleStep that depends on the learning rate, and records that it is read.
template <class... Arguments>
auto of_rate(auto member) {
  return [member](const RuleStep& step, Arguments... arguments) -> double {
    use_in_hook().reads_rate = true;
    return std::invoke(member, step, arguments...);
  };
}

void bind_step(nb::module_& module) {
  nb::class_<RuleStep> type(module, "Step", "Read-only information about a node's current step.");
  type.def_ro("node", &RuleStep::node, "Index of the node, from 0.")
      .def_ro("number", &RuleStep::number, "Index of the step in the run, from 0.")
      .def_prop_ro(
          "first", [](const RuleStep& step) { return step.kind.first; },
          "Whether this is the first step of its phase.")
      .def_prop_ro(
          "periodic", [](const RuleStep& step) { return step.kind.periodic; },
          "Whether this is the last of `Rule.period` steps.")
      .def_prop_ro("learning_rate", of_rate(&RuleStep::learning_rate),
                   "Learning rate η of this step.")
      .def_prop_ro("last_learning_rate", of_rate(&RuleStep::last_rate),
                   "Learning rate of the previous step.")
      .def_ro("done", &RuleStep::done, "Number of steps of the phase so far, including this one.")
      .def_ro("steps", &RuleStep::steps, "Total number of steps of the phase.")
      .def_ro("progress", &RuleStep::progress, "Completed fraction of the phase: done / steps.")
      .def_ro("weight", &RuleStep::weight, "Push-sum weight of x, if `Rule.mixing` is push_sum.")
      .def("div_lr", of_rate<double>(&RuleStep::div_lr), "part"_a = 1.0,
           "Returns part / η, which turns a parameter difference into a gradient; 0 if η = 0.")
      .def("div_last_lr", of_rate<double>(&RuleStep::div_last_lr), "part"_a = 1.0,
           "Like `div_lr`, with the learning rate of the previous step.")
      .def("lr_ratio", of_rate(&RuleStep::lr_ratio),
           "Returns η divided by the learning rate of the previous step; 0 if that is 0.")
      .def("random", &RuleStep::random, "k"_a = 0,
           "Returns the k-th random number of this node and step, uniform on [0, 1). Repeated "
           "calls return the same number.")
      .def("shared_random", &RuleStep::shared_random, "k"_a = 0,
           "Like `random`, but identical on all nodes.");
  keep_former_names(type, {{"per_rate", "div_lr"},
                           {"per_last_rate", "div_last_lr"},
                           {"change_of_rate", "lr_ratio"},
                           {"common_random", "shared_random"}});
}

void bind_variable(nb::module_& module) {
  static constexpr const char* kNoTensor =
      "a rule's variable is a handle, not a tensor; queue operations on it in the Outbox, as in "
      "out.combine(self.x, self.x, (self.gradient, -0.1)) for x -= 0.1 * gradient";
  nb::class_<Variable> type(module, "Variable", "Handle of a per-node buffer of the model's size.");
  type.def("__repr__", [](Variable variable) {
    return "<variable " + std::to_string(sim::index_of(variable.id)) + ">";
  });
  type.def("__getattr__", [](Variable, const std::string& name) {
    throw nb::attribute_error((name + ": " + kNoTensor).c_str());
  });
  for (const char* name :
       {"__add__", "__radd__", "__sub__", "__rsub__", "__mul__", "__rmul__", "__truediv__",
        "__rtruediv__", "__pow__", "__matmul__", "__neg__", "__abs__"})
    type.def(name, [](Variable, const nb::args&) { throw nb::type_error(kNoTensor); });
}

}  // namespace

void bind_rules(nb::module_& module) {
  bind_variable(module);
  const nb::class_<sim::Term> term(module, "Term", "A weighted variable for `Outbox.combine`.");
  module.attr("x") = Variable{sim::kModel};
  module.attr("gradient") = Variable{sim::kGradient};
  bind_step(module);

  nb::class_<sim::Received>(module, "Message", "A neighbor's message, as `Rule.receive` gets it.")
      .def_ro("sender", &sim::Received::from, "Index of the sending node.")
      .def_ro("index", &sim::Received::place, "Position among the node's senders, from 0.")
      .def_ro("place", &sim::Received::place, "Former name of `index`.")
      .def_ro("weight", &sim::Received::weight, "Mixing weight w_ij of the sender.")
      .def(
          "term",
          [](const sim::Received& message, Variable variable, double weight) {
            return sim::Term{message.version, weight, variable.id};
          },
          "variable"_a, "weight"_a = 1.0,
          "Returns the sender's variable times `weight`, as a term for `Outbox.combine`.");
  bind_outbox(module);
}

}  // namespace consim::python
