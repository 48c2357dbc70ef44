#include "sim/algorithms/control.h"

#include <fmt/format.h>

#include <cmath>

#include "base/description/fields.h"
#include "base/description/tagged.h"

namespace consim::sim {

double MixingScale::decayed(std::uint32_t step, const LearningRate& rate) const {
  const std::uint32_t first = rate.run.step_of_epoch(*from_epoch);
  if (step < first) return 1;
  return least + (1 - least) * std::pow(rate.at(step) / rate.at(first), power);
}

description::Format<MixingScale> MixingScale::format() {
  using namespace description;
  Fields<MixingScale> fields;
  fields
      .add(&MixingScale::value, number({.above = 0, .most = 1}),
           {.name = "value", .doc = "consensus step size γ; constant unless `from_epoch` is set"})
      .add(
          &MixingScale::from_epoch,
          optional(number({.least = 0, .most = 1e9}), "γ is `value` in all steps"),
          {.name = "from_epoch",
           .doc =
               "epoch from which γ follows the learning rate: γ is 1 before it, and then `minimum` "
               "+ (1 − `minimum`) (learning rate / learning rate at this epoch)^`power`"})
      .add(&MixingScale::least, number({.least = 0, .most = 1}),
           {.name = "minimum", .doc = "value of γ at a learning rate of 0"})
      .add(&MixingScale::power, number({.least = 0, .most = 100}),
           {.name = "power", .doc = "exponent with which γ follows the learning rate"});
  return table(fields, {.section = false, .shorthand = "value"});
}

using namespace description;

namespace {

struct RuleOf {
  double distance;
  std::optional<TargetRule> operator()(const NoControl&) const { return std::nullopt; }
  std::optional<TargetRule> operator()(const RoundBudget&) const { return std::nullopt; }
  std::optional<TargetRule> operator()(const FractionOfMax&) const {
    return TargetDistance{distance};
  }
  template <class Rule>
  std::optional<TargetRule> operator()(const Rule& rule) const {
    return rule;
  }
};

struct Text {
  std::string operator()(const NoControl&) const { return ""; }
  std::string operator()(const TargetDistance& target) const {
    return fmt::format("target {}", target.distance);
  }
  std::string operator()(const FractionOfMax& part) const {
    return fmt::format("fraction_of_max {}", part.fraction);
  }
  std::string operator()(const TargetSchedule&) const { return "schedule"; }
  std::string operator()(const AdaptiveTarget& adaptive) const {
    return fmt::format("adaptive {}", adaptive.fraction);
  }
  std::string operator()(const CriticalTarget& critical) const {
    return fmt::format("critical {}", critical.fraction);
  }
  std::string operator()(const RoundBudget& budget) const {
    return "budget " +
           (budget.bytes ? base::to_string(*budget.bytes) : base::to_string(*budget.time));
  }
};

template <class Test>
Fields<Test> tests() {
  return Fields<Test>().add(&Test::every, integer<std::uint32_t>(1, 1'000'000),
                            {.name = "every", .doc = "number of gossip rounds between two tests"});
}

Format<Estimator> estimator_format() {
  Fields<Sketch> sketch = tests<Sketch>();
  sketch.add(&Sketch::rows, integer<std::uint32_t>(1, 65536),
             {.name = "rows",
              .doc = "sketch size r; the relative standard deviation of the estimated distance is "
                     "at most sqrt(1/(2r))"});
  Tagged<Estimator> tagged("kind", "how the nodes estimate the consensus distance");
  tagged.option("oracle", Fields<Oracle>(), "the exact distance, at no simulated cost")
      .option("theta", tests<Theta>(),
              "an upper bound from how far a gossip round moves the nodes; never stops too early, "
              "but uses more rounds; each test costs 8 bytes per node; requires a fixed doubly "
              "stochastic W")
      .option("sketch", sketch,
              "an estimate from random projections; each test costs 8 (r + 1) bytes per node");
  return tagged.format({.section = false, .default_tag = "oracle", .bare = true});
}

Fields<TargetDistance> distance() {
  return Fields<TargetDistance>().add(
      &TargetDistance::distance, number({.least = 0}),
      {.name = "distance",
       .doc = "maximum consensus distance after each step's mixing; 0: exact averaging",
       .required = true});
}

// "pilot" and "arm:NAME" must not be made absolute like paths. "./pilot" is a path.
Format<std::string> reference() {
  Format<std::string> format = path("the path of a result file, \"pilot\" or \"arm:NAME\"");
  const auto read = [plain = format.read](const Value& value, const At& at, std::string& out) {
    const auto* text = value.get<std::string>();
    if (text == nullptr ||
        (*text != FractionOfMax::kPilot && !text->starts_with(FractionOfMax::kArm)))
      return plain(value, at, out);
    out = *text;
    return true;
  };
  format.read = read;
  return format;
}

Fields<FractionOfMax> fraction_of_max() {
  Fields<FractionOfMax> fields;
  fields
      .add(&FractionOfMax::fraction, number({.least = 0, .most = 1e6}),
           {.name = "fraction",
            .doc = "the target as a fraction of the reference run's maximum consensus distance in "
                   "the same phase; 0: exact averaging"})
      .add(&FractionOfMax::reference, reference(),
           {.name = "reference",
            .doc = "result file of the same run without control in this phase, where `{seed}` "
                   "stands for the seed; `pilot`: `consim run` makes that run first; `arm:NAME`: "
                   "another arm of a sweep",
            .required = true});
  return fields;
}

Fields<TargetSchedule> schedule() {
  Fields<TargetSchedule> fields;
  fields
      .add(&TargetSchedule::epochs, list_of(number({.least = 0, .most = 1e9})),
           {.name = "epochs",
            .doc = "epochs of the run at which `distances` gives the target, in ascending order",
            .required = true})
      .add(&TargetSchedule::distances, list_of(number({.above = 0})),
           {.name = "distances",
            .doc = "target distance at each of the `epochs`; interpolated linearly between them, "
                   "and constant before the first and after the last",
            .required = true});
  return fields;
}

Fields<AdaptiveTarget> adaptive() {
  Fields<AdaptiveTarget> fields;
  fields
      .add(&AdaptiveTarget::fraction, number({.above = 0, .most = 1e6}),
           {.name = "fraction",
            .doc = "the target as a fraction of the moving average of sqrt((1/n) Σ ‖g_i‖²), where "
                   "g_i are the nodes' gradients",
            .required = true})
      .add(&AdaptiveTarget::decay, number({.least = 0, .below = 1}),
           {.name = "decay",
            .doc = "decay rate of the exponential moving average; 0: use only the current step's "
                   "gradients"});
  return fields;
}

Fields<CriticalTarget> critical() {
  Fields<CriticalTarget> fields;
  fields
      .add(&CriticalTarget::fraction, number({.above = 0, .most = 1e6}),
           {.name = "fraction",
            .doc = "the target as a fraction of the estimated critical consensus distance Γ"})
      .add(&CriticalTarget::decay, number({.least = 0, .below = 1}),
           {.name = "decay", .doc = "decay rate of the estimates' exponential moving averages"});
  return fields;
}

Fields<RoundBudget> budget() {
  Fields<RoundBudget> fields;
  fields
      .add(&RoundBudget::bytes, optional(bytes(), "time is given instead"),
           {.name = "bytes",
            .doc = "maximum number of bytes that a node sends per step, on average"})
      .add(&RoundBudget::time, optional(duration(Zero::kRefused), "bytes are given instead"),
           {.name = "time",
            .doc = "maximum gossip time per step, assuming identical nodes that start together"});
  return fields;
}

template <class Kind>
Option<Control> kind(const std::string& name, const Fields<Kind>& keys, const std::string& doc) {
  const auto by = [](Control& control) -> auto& { return std::get<Kind>(control.by); };
  return alternative_option<Control>({name, doc, keys.template inside<Control>(by)}, {.by = Kind{}},
                                     &Control::by);
}

// Adds the keys that all controls with a target share.
template <class Rule>
Option<Control> target_kind(const std::string& name, const Fields<Rule>& keys,
                            const std::string& doc) {
  Option<Control> option = kind(name, keys, doc);
  option.fields
      .add(&Control::estimator, estimator_format(),
           {.name = "estimator", .doc = "how the nodes test whether they have reached the target"})
      .add(&Control::max_rounds, integer<std::uint32_t>(1, 1'000'000),
           {.name = "max_rounds",
            .doc = "maximum number of gossip rounds per step; if the target needs more, the run "
                   "fails with the reason `target_unreachable`"});
  return option;
}

}  // namespace

std::optional<TargetRule> Control::target(double distance) const {
  return std::visit(RuleOf{distance}, by);
}

std::string Control::text() const {
  std::string text = std::visit(Text{}, by);
  if (target() && !std::holds_alternative<Oracle>(estimator))
    text += std::holds_alternative<Theta>(estimator) ? " by theta" : " by sketch";
  return text;
}

Format<Control> Control::format() {
  Tagged<Control> tagged("kind", "how the number of gossip rounds per step is chosen");
  tagged.option(kind("none", Fields<NoControl>(), "always `gossip_rounds`"))
      .option(target_kind("target", distance(),
                          "enough rounds to keep the consensus distance at or below "
                          "`distance`"))
      .option(target_kind("fraction_of_max", fraction_of_max(),
                          "target a fraction of another run's maximum consensus distance"))
      .option(target_kind("schedule", schedule(), "target a distance that depends on the epoch"))
      .option(target_kind("adaptive", adaptive(), "target a fraction of the gradient norm"))
      .option(target_kind("critical", critical(),
                          "target a fraction of the estimated critical consensus distance"))
      .option(kind("budget", budget(), "as many rounds as fit into a budget of bytes or time"));
  return tagged.format({.default_tag = "none"});
}

}  // namespace consim::sim
