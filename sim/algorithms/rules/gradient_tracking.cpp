#include "sim/algorithms/rules/gradient_tracking.h"

#include "base/description/tagged.h"

namespace consim::sim {

GradientTracking::GradientTracking(Form form, Variables& variables)
    : form_(form),
      tracker_(variables.declare("tracker")),
      last_gradient_(variables.declare("last_gradient")) {}

std::vector<Exchange> GradientTracking::exchanges(const StepKind&) const {
  if (form_ == Form::kDsgt)
    return {{{kModel, tracker_}, Order::kCombineThenAdapt, false, tracker_}};
  return {{.variables = tracker_, .late = tracker_}, {kModel}};
}

void GradientTracking::adapt(const RuleStep&, Outbox& outbox) const {
  outbox.combine(tracker_, {own(tracker_), own(kGradient), own(last_gradient_, -1)});
  outbox.combine(last_gradient_, {own(kGradient)});
  if (form_ == Form::kDsgt) outbox.apply(tracker_);
}

void GradientTracking::mixed(const RuleStep&, std::size_t exchange, Outbox& outbox) const {
  if (form_ == Form::kAdaptThenCombine && exchange == 0) outbox.apply(tracker_);
}

description::Part<GradientTracking::Config> GradientTracking::Config::part() {
  using namespace description;
  return {
      "gradient_tracking",
      "each node tracks the global mean gradient, which removes the bias of non-IID data; "
      "sends two variables; needs a doubly stochastic W",
      Fields<Config>().add(
          &Config::form,
          choice<Form>({{"dsgt", Form::kDsgt}, {"adapt_then_combine", Form::kAdaptThenCombine}}),
          {.name = "form",
           .doc = "`dsgt`: X ← WX − ηY, sent in one message while the gradient is computed; "
                  "`adapt_then_combine`: X ← W(X − ηY), two exchanges one after the other, "
                  "stable with larger learning rates"})};
}

}  // namespace consim::sim
