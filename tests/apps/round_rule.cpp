// A custom algorithm with the hooks of a round: client c of round r scales its update by
// (c + 1) / (r + its number of steps).
#include "sim/algorithms/any_rule.h"

namespace {

using namespace consim::sim;

class ScaledUpdates final : public Rule {
 public:
  struct Config {
    static consim::description::Part<Config> part() {
      return {"scaled_updates", "FedAvg with scaled updates",
              consim::description::Fields<Config>()};
    }
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<ScaledUpdates>(variables.declare_node("start"));
    }
  };

  explicit ScaledUpdates(Variable start) : start_(start) {}

  VariableSet variables() const override { return start_; }
  std::vector<Exchange> exchanges(const StepKind& kind) const override {
    return kind.periodic ? std::vector<Exchange>{{.exact = true}} : std::vector<Exchange>();
  }
  void on_round_start(const RuleStep&, Outbox& outbox) const override {
    outbox.combine(start_, {own(kModel)});
  }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(kGradient); }
  void on_round_end(const RuleStep& step, Outbox& outbox) const override {
    const Turn turn = step.turn();
    const double scale = (turn.client + 1) / static_cast<double>(step.round() + turn.steps);
    outbox.combine(kModel, {own(start_, 1 - scale), own(kModel, scale)});
  }

 private:
  Variable start_;
};

}  // namespace

CONSIM_ALGORITHM(ScaledUpdates)
