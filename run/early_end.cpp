#include "run/early_end.h"

#include <algorithm>
#include <variant>

#include "run/assembly/assemble.h"
#include "run/assembly/client_rounds.h"
#include "run/assembly/federated.h"

namespace consim::run {
namespace {

// Pauses a run at the first step that reaches a budget.
struct BudgetWatch final : sim::Observer {
  explicit BudgetWatch(const sim::StopWhen& conditions) : stop_when(conditions) {}
  bool on_step_end(const sim::StepEnd& end) override {
    if (found.steps > 0) return true;
    found.reason = stop_when.reached({.simulated_time = end.time, .bytes_sent = end.bytes_sent});
    if (!found.reason.empty()) found.steps = std::int64_t{end.step} + 1;
    return found.steps > 0;
  }
  const sim::StopWhen& stop_when;
  record::EarlyEnd found{.is_foreseen = true};
};

bool branches_on_values(const PhaseParts& phase) {
  return (phase.algorithm.control.target() && gossips(phase)) ||
         std::holds_alternative<sim::ByEvents>(rule_of(phase.algorithm)->mixing());
}

}  // namespace

std::int64_t furthest_step(const sim::Engine& engine, int nodes) {
  std::int64_t furthest = 0;
  for (base::NodeId id = 0; id < nodes; ++id)
    furthest = std::max(furthest, engine.steps_behind(id));
  return furthest;
}

EarlyEnds::EarlyEnds(const sim::StopWhen& stop_when, const Assembly& parts, sim::Engine& engine,
                     record::RunRecorder& recorder, const std::atomic<bool>* stop)
    : stop_when_(stop_when), parts_(parts), engine_(engine), recorder_(recorder), stop_(stop) {
  recorder.on_stop(
      [this](std::int64_t done, bool is_measured) { return earliest_end(done, is_measured); },
      [this](std::int64_t steps) { engine_.end_at(static_cast<std::uint32_t>(steps)); });
}

// A loaded end is computed again, since it may be that of a run with other phases or fewer steps.
void EarlyEnds::plan(bool is_new) {
  record::EarlyEnd end = recorder_.early_end();
  if (end.steps == 0 || (end.is_foreseen && end.steps >= first_free_end())) {
    end = foresee();
    if (end.steps >= parts_.plan.steps || (!is_new && end.steps < first_free_end())) end = {};
  }
  recorder_.end_at(end);
}

record::EarlyEnd EarlyEnds::foresee() const {
  if (!stop_when_.has_budget() || std::ranges::any_of(parts_.phases, branches_on_values)) return {};
  sim::Variables variables;
  const auto algorithm = make_algorithm(parts_, variables);
  if (variables.conditional().size() > 0) return {};
  BudgetWatch watch(stop_when_);
  sim::Engine engine(parts_.machine.cluster,
                     {*algorithm, nullptr, watch, stop_, message_sizes(parts_, variables)});
  engine.start();
  engine.run();
  if (watch.found.steps > 0) watch.found.steps = with_whole_round(watch.found.steps);
  return watch.found;
}

std::int64_t EarlyEnds::earliest_end(std::int64_t done, bool is_measured) const {
  if (is_measured && done == stop_when_.steps) return done;
  if (engine_.is_asynchronous())
    return is_measured ? done : done + (parts_.plan.measures_all_steps ? 1 : 2);
  if (is_measured && parts_.rounds->at(done - 1).end == done &&
      std::ranges::none_of(all_exchanges(*rule_of(parts_.phase_at(done - 1).algorithm)),
                           &sim::Exchange::delay))
    return done;
  return with_whole_round(first_free_end());
}

// Returns the earliest end that changes no step that a node has begun. The step before the last is
// measured too, for the update norm.
std::int64_t EarlyEnds::first_free_end() const {
  const std::int64_t begun = engine_.is_asynchronous()
                                 ? recorder_.steps_ended()
                                 : furthest_step(engine_, parts_.machine.cluster.nodes);
  return begun + (parts_.plan.measures_all_steps ? 2 : 3);
}

std::int64_t EarlyEnds::with_whole_round(std::int64_t steps) const {
  const bool is_fixed = !engine_.is_asynchronous() && has_fixed_rounds(parts_, steps - 1);
  return is_fixed ? parts_.rounds->at(steps - 1).end : steps;
}

}  // namespace consim::run
