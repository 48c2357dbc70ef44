#include "python/engine/python_rule.h"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <array>
#include <map>
#include <optional>
#include <utility>

#include "base/description/tagged.h"
#include "python/engine/callback.h"
#include "python/engine/values.h"
#include "sim/kernel/outbox.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using sim::Outbox;
using sim::RuleStep;

/// A variable as Python sees it; enumerations can't be bound without a list of their values.
struct Variable {
  sim::Variable id = sim::kModel;
};

// A term, a variable, or a pair of one and its weight.
sim::Term term_of(nb::handle value) {
  if (nb::isinstance<sim::Term>(value)) return nb::cast<sim::Term>(value);
  if (nb::isinstance<Variable>(value)) return sim::own(nb::cast<Variable>(value).id);
  double weight = 0;
  if (nb::isinstance<nb::tuple>(value) && nb::len(value) == 2 &&
      nb::isinstance<Variable>(value[0]) && nb::try_cast(value[1], weight))
    return sim::own(nb::cast<Variable>(value[0]).id, weight);
  throw nb::type_error("a term is a variable, or a pair of one and its weight: (self.x, 0.5)");
}

void combine(Outbox& outbox, Variable out, const nb::args& terms) {
  if (out.id == sim::kGradient) throw nb::value_error("the gradient can only be read");
  std::vector<sim::Term> all;
  all.reserve(terms.size());
  for (nb::handle term : terms) all.push_back(term_of(term));
  outbox.combine(out.id, all);
}

sim::VariableSet set_of(nb::handle variables) {
  sim::VariableSet set;
  for (nb::handle one : variables) {
    if (!nb::isinstance<Variable>(one))
      throw nb::type_error("an exchange is of variables: consim.Exchange([self.x])");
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

// Compressions of two built-in algorithms, which scenarios don't name.
description::Fields<sim::LowRank> low_rank_fields() {
  using namespace description;
  return Fields<sim::LowRank>()
      .add(&sim::LowRank::rank, whole<int>(1, 1000), {.name = "rank", .doc = "r"})
      .add(&sim::LowRank::side,
           choice<sim::Side>({{"right", sim::Side::kRight}, {"left", sim::Side::kLeft}}),
           {.name = "side", .doc = "which factor is sent"});
}

description::Fields<sim::Threshold> threshold_fields() {
  return description::Fields<sim::Threshold>().add(
      &sim::Threshold::least, description::number({.least = 0}),
      {.name = "least", .doc = "the norm above which all is sent"});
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
      {"fixed_w", sim::changing_w},
      {"doubly_stochastic_w", sim::not_doubly_stochastic},
      {"connected_graph", sim::disconnected},
      {"no_momentum", nullptr}};  // of the optimizer
  return kAll;
}

class Made final : public sim::Rule {
 public:
  Made(nb::handle pattern, sim::Variables& variables)
      : rule_(nb::module_::import_("copy").attr("copy")(pattern)) {
    declare_all(variables);
    period_ = nb::cast<std::uint32_t>(rule_.attr("period"));
    decays_parameters_ = nb::cast<bool>(rule_.attr("decays_parameters"));
    needs_new_statistics_ = nb::cast<bool>(rule_.attr("needs_new_statistics"));
    mixing_ = mixing_of(rule_.attr("mixing"), variables);
    for (nb::handle need : rule_.attr("needs")) {
      const auto name = nb::cast<std::string>(need);
      if (!needs().contains(name))
        throw base::InputError({.key = "needs", .what = "unknown need \"" + name + "\""});
      needs_.push_back(name);
    }
    for (const bool is_first : {false, true})
      for (const bool is_periodic : {false, true})
        for (nb::handle one : rule_.attr("exchanges")(is_first, is_periodic))
          exchanges_[place({is_first, is_periodic})].push_back(exchange_of(one));
    prepare_ = own_method("prepare");
    adapt_ = rule_.attr("adapt");
    receive_ = own_method("receive");
    mixed_ = own_method("mixed");
    leaves_out_ = own_method("leaves_out");
  }
  ~Made() override {
    const nb::gil_scoped_acquire lock;
    for (nb::object* one : {&leaves_out_, &mixed_, &receive_, &adapt_, &prepare_, &rule_})
      one->reset();
  }
  Made(const Made&) = delete;
  Made& operator=(const Made&) = delete;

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
    return sim::own_momentum(optimizer);
  }
  std::function<bool(const RuleStep&)> leaves_out() const override {
    if (!leaves_out_) return {};
    return [this](const RuleStep& step) {
      const nb::gil_scoped_acquire lock;
      return nb::cast<bool>(nb::bool_(call(leaves_out_, step)));
    };
  }

  void prepare(const RuleStep& step, Outbox& outbox) const override {
    if (prepare_) call_rule(prepare_, outbox, step);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override {
    call_rule(adapt_, outbox, step);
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

  // Null if the class hasn't changed it, so that it needn't be called.
  nb::object own_method(const char* name) const {
    const nb::object base = nb::module_::import_("consim.rule").attr("Rule").attr(name);
    return rule_.type().attr(name).is(base) ? nb::object() : nb::object(rule_.attr(name));
  }

  template <class... Arguments>
  static void call_rule(const nb::object& method, Outbox& outbox, const RuleStep& step,
                        const Arguments&... more) {
    const nb::gil_scoped_acquire lock;
    call(method, step, more..., nb::cast(&outbox, nb::rv_policy::reference));
  }

  nb::object rule_, prepare_, adapt_, receive_, mixed_, leaves_out_;
  sim::VariableSet variables_;
  std::uint32_t period_ = 1;
  bool decays_parameters_ = false, needs_new_statistics_ = false;
  sim::Mixing mixing_;
  std::vector<std::string> needs_;
  std::array<std::vector<sim::Exchange>, 4> exchanges_;
};

}  // namespace

PythonRule::PythonRule(nb::object pattern)
    : pattern_(std::move(pattern)),
      name_(nb::cast<std::string>(pattern_.attr("_name")())),
      fixed_exchanges_(nb::cast<bool>(pattern_.attr("fixed_exchanges"))) {}

PythonRule::~PythonRule() {
  const nb::gil_scoped_acquire lock;
  pattern_.reset();
}

std::unique_ptr<const sim::Rule> PythonRule::make(sim::Variables& variables) const {
  const nb::gil_scoped_acquire lock;
  return std::make_unique<Made>(pattern_, variables);
}

namespace {

void bind_outbox(nb::module_& module) {
  using sim::Function;
  const auto of_two = [](Function function) {
    return [function](Outbox& outbox, Variable out, Variable a, Variable b, double least) {
      outbox.map(out.id, {function, a.id, b.id, least});
    };
  };
  const auto of_one = [](Function function) {
    return [function](Outbox& outbox, Variable out, Variable a) {
      outbox.map(out.id, {function, a.id, a.id});
    };
  };
  nb::class_<Outbox>(module, "Outbox", "What a rule asks for: done later, in this order.")
      .def(
          "apply", [](Outbox& outbox, Variable direction) { outbox.apply(direction.id); },
          "direction"_a = Variable{sim::kGradient},
          "x <- x - η·(the optimizer's update along the direction, by default the gradient)")
      .def("combine", &combine,
           "out <- the sum of terms: variables, or pairs (variable, weight)\n\n"
           "    out.combine(self.v, (self.v, 0.9), self.gradient)      # v <- 0.9 v + g")
      .def(
          "forget", [](Outbox& outbox, Variable variable) { outbox.forget(variable.id); },
          "variable <- 0; it takes no memory any more")
      .def(
          "compress",
          [](Outbox& outbox, Variable variable, Variable factors) {
            outbox.compress(variable.id, factors.id);
          },
          "variable"_a, "factors"_a = Variable{sim::kModel},
          "variable <- Q(variable), as it is declared")
      .def(
          "product",
          [](Outbox& outbox, Variable out, Variable a, Variable b) {
            outbox.map(out.id, {Function::kProduct, a.id, b.id});
          },
          "out"_a, "a"_a, "b"_a, "out <- a·b, number by number")
      .def("greatest", of_two(Function::kGreatest), "out"_a, "a"_a, "b"_a, "least"_a = 0.0,
           "out <- max(a, b, least)")
      .def("over_root", of_two(Function::kOverRoot), "out"_a, "a"_a, "b"_a, "least"_a = 0.0,
           "out <- a / √max(b, least)")
      .def("sign", of_one(Function::kSign), "out"_a, "a"_a, "out <- sign(a)")
      .def("unit", of_one(Function::kUnit), "out"_a, "a"_a, "out <- a / ‖a‖₂");
}

}  // namespace

void bind_rules(nb::module_& module) {
  nb::class_<Variable>(module, "Variable").def("__repr__", [](Variable variable) {
    return "<variable " + std::to_string(sim::index_of(variable.id)) + ">";
  });
  const nb::class_<sim::Term> term(module, "Term");
  module.attr("x") = Variable{sim::kModel};
  module.attr("gradient") = Variable{sim::kGradient};

  nb::class_<RuleStep>(
      module, "Step",
      "What a rule sees of a node's step.\n\n"
      "node, number        the node, and the step of the run, both from 0\n"
      "first, periodic     whether it is the phase's first step, and the last of `period` steps\n"
      "learning_rate       η; last_learning_rate is that of the step before\n"
      "done, steps         steps of the phase, with this one, and all; progress is their quotient\n"
      "weight              that goes with x, where mixing is \"push_sum\"")
      .def_prop_ro("first", [](const RuleStep& step) { return step.kind.first; })
      .def_prop_ro("periodic", [](const RuleStep& step) { return step.kind.periodic; })
      .def_ro("learning_rate", &RuleStep::learning_rate)
      .def_ro("last_learning_rate", &RuleStep::last_rate)
      .def_ro("progress", &RuleStep::progress)
      .def_ro("done", &RuleStep::done)
      .def_ro("steps", &RuleStep::steps)
      .def_ro("weight", &RuleStep::weight)
      .def_ro("node", &RuleStep::node)
      .def_ro("number", &RuleStep::number)
      .def("per_rate", &RuleStep::per_rate, "part"_a = 1.0,
           "part / η, which turns differences of parameters into gradients; 0 if η = 0")
      .def("per_last_rate", &RuleStep::per_last_rate, "part"_a = 1.0,
           "the same for what x has moved in the step before")
      .def("change_of_rate", &RuleStep::change_of_rate, "η divided by that of the step before")
      .def("random", &RuleStep::random, "k"_a = 0,
           "the k-th random number of the node's step, uniform on [0, 1); the same each time")
      .def("common_random", &RuleStep::common_random, "k"_a = 0, "the same for all nodes");

  nb::class_<sim::Received>(module, "Message")
      .def_ro("sender", &sim::Received::from)
      .def_ro("place", &sim::Received::place)
      .def_ro("weight", &sim::Received::weight)
      .def(
          "term",
          [](const sim::Received& message, Variable variable, double weight) {
            return sim::Term{message.version, weight, variable.id};
          },
          "variable"_a, "weight"_a = 1.0);
  bind_outbox(module);
}

}  // namespace consim::python
