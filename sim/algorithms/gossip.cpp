#include "sim/algorithms/gossip.h"

#include <algorithm>

#include "base/check.h"

namespace consim::sim {

Gossip::Gossip(std::unique_ptr<const Rule> rule, const topologies::MixingSequence& mixing,
               const Config& config)
    : rule_(std::move(rule)),
      config_(config),
      policy_(config.agreement, config.steps.begin),
      mixing_(rule_->mixing()),
      rounds_(mixing, std::holds_alternative<PushSum>(mixing_),
              static_cast<int>(config.members.size())),
      fixed_(rounds_.fixed()),
      plan_(*rule_, config.steps, policy_, {fixed_ != nullptr, left_out(*rule_, config)}),
      nodes_(static_cast<std::size_t>(mixing.nodes())),
      averages_(plan_, {config.steps, rule_->period(), nodes_.size(),
                        config.members.empty() ? nodes_.size() : config.members.size(),
                        config.quorum, config.weight}),
      welcomes_{config.newcomers, config.steps.begin,
                VariableSet(kModel) | rule_->common_variables()},
      clients_(config.clients_take_turns ? nodes_.size() : 0, config.steps.begin, rule_->period(),
               {!rule_->averages_for_next_clients(), config.has_client_variables}),
      round_ends_(nodes_.size(), config.calls_round_hooks, *rule_) {
  for (NodeState& node : nodes_) node.now = {config.steps.begin, 0};
  policy_ = RoundPolicy(config.agreement, plan_.first_gossip());
  counted_.fill({plan_.first_gossip(), 0});
  if (const auto* sums = std::get_if<RelaySums>(&mixing_)) {
    CONSIM_ASSERT(fixed_ != nullptr, mixing.period());
    relay_.emplace(*fixed_, sums->carried, sums->substitute);
  }
}

RuleStep Gossip::step_of(const Config& config, const StepKind& kind, NodeId node,
                         std::uint32_t step) {
  const auto rate = [&](std::uint32_t at) {
    const OptimizerChange* later = in_force(config.changes, at);
    return (later == nullptr ? config.optimizer : *later).rate(at);
  };
  const auto [begin, end] = config.schedule.value_or(config.steps);
  return {.kind = kind,
          .learning_rate = rate(step),
          .progress = static_cast<double>(step - begin + 1) / (end - begin),
          .last_rate = rate(step == config.steps.begin ? step : step - 1),
          .done = step - begin + 1,
          .steps = end - begin,
          .node = node,
          .number = step,
          .seed = config.seed,
          .rounds = config.rounds};
}

RuleStep Gossip::local_step(NodeId node, std::uint32_t step) const {
  RuleStep found = rule_step(node, step);
  if (!config_.skips || !config_.rounds) return found;
  const Turn turn = found.turn();
  found.kind.periodic = turn.done + 1 == turn.steps;
  return found;
}

std::vector<bool> Gossip::left_out(const Rule& rule, const Config& config) {
  const auto is_left_out = rule.leaves_out();
  if (!is_left_out) return {};
  const auto [begin, end] = config.steps;
  std::vector<bool> steps;
  for (std::uint32_t step = begin; step < end; ++step)
    steps.push_back(
        is_left_out(step_of(config, kind_of(config.steps, rule.period(), step), 0, step)));
  return steps;
}

ExchangePlan Gossip::make_plan() const {
  return {
      *rule_, config_.steps, policy_, {fixed_ != nullptr, left_out(*rule_, config_), ends_round_}};
}

void Gossip::end_at(std::uint32_t steps) {
  config_.schedule = config_.schedule.value_or(config_.steps);
  config_.steps.end = steps;
  averages_.end_at(steps);
  if ((steps - config_.steps.begin) % rule_->period() != 0) plan_ = make_plan();
}

std::int64_t Gossip::rounds_before(std::uint32_t step) const {
  if (policy_.is_decided()) return counted_[step > counted_[1].step ? 0 : 1].before;
  return plan_.gossips_before(step) * matrices_a_step();
}

// Returns the index of the matrix that a round mixes with.
std::int64_t Gossip::place_in_sequence(Tag tag) const {
  const auto [place, round] = plan_.place(tag);
  const Exchange& what = plan_.of(tag.step).exchanges[place];
  const std::int64_t before = rounds_before(tag.step);
  const bool is_late = knows_late_ && before > 0 && what.late.size() > 0;
  return before - (is_late ? policy_.least() : 0) + what.slice.number + round;
}

// Validates the loaded state, and rebuilds what checkpoints don't store.
void Gossip::resume() {
  if (!ends_round_) plan_ = make_plan();
  if (!knows_late_)
    plan_ = ExchangePlan(*rule_, config_.steps, policy_, {.ends_round = ends_round_});
  std::vector<std::int64_t> rounds;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const auto& members = config_.members;
    if (!members.empty() && !std::ranges::binary_search(members, static_cast<NodeId>(i))) continue;
    const NodeState& node = nodes_[i];
    base::require_loaded(node.now.step >= config_.steps.begin &&
                             node.now.step <= config_.steps.end &&
                             (node.waits_for == Waiting::kNothing ||
                              plan_.place(node.now).exchange < plan_.of(node.now.step).size()),
                         "the round of a node");
    rounds.push_back(rounds_behind(node));
  }
  rounds_.resume_at(rounds);
}

// Returns the number of rounds that the node has finished in this phase.
std::int64_t Gossip::rounds_behind(const NodeState& node) const {
  const auto [step, round] = node.now;
  const bool is_counted = !policy_.is_decided() || step <= counted_[0].step;
  const std::int64_t before =
      is_counted ? rounds_before(step) : counted_[0].before + policy_.rounds();
  if (!config_.steps.contains(step) || !plan_.of(step).gossips()) return before;
  const auto [place, in_exchange] = plan_.place(node.now);
  const std::size_t controlled = plan_.of(step).controlled;
  if (plan_.pieces() > 1)
    return before + static_cast<std::int64_t>(std::min<std::size_t>(place, plan_.pieces()));
  if (place == controlled) return before + in_exchange;
  return before + (place > controlled ? policy_.rounds() : 0);
}

// By the time the first node reaches a step, the previous step's rounds have been decided.
void Gossip::count_rounds_before(std::uint32_t step) {
  if (step <= counted_[0].step) return;
  counted_[1] = counted_[0];
  counted_[0] = {step, counted_[1].before + policy_.rounds()};
}

void Gossip::begin_step(NodeId node, std::uint32_t step, Outbox& outbox) {
  CONSIM_ASSERT(at(node).now == Tag(step, 0) && config_.steps.contains(step), node, step);
  welcomes_.send(node, step, outbox);
  if (clients_.hand_over(node, step, outbox)) enter_step(node, outbox);
}

// With a quorum, a client may have been advanced past the last step while it waited.
void Gossip::receive_model(NodeId node, const MessageReceived& message, Outbox& outbox) {
  if (message.kind == EventKind::kWelcome)
    welcomes_.receive(message, outbox);
  else if (!clients_.receive(node, message, outbox))
    return;
  if (config_.steps.contains(at(node).now.step)) enter_step(node, outbox);
}

void Gossip::enter_step(NodeId node, Outbox& outbox) {
  const ExchangePlan::Step& plan = plan_.of(at(node).now.step);
  if (plan.size() > 0 && plan.exchanges.front().order == Order::kCombineThenCompute)
    begin_exchange(node, outbox);
  else
    compute(node, outbox);
  mix_while_complete(node, outbox);
}

void Gossip::on(NodeId node, const Payload& event, Outbox& outbox) {
  if (const auto* message = std::get_if<MessageReceived>(&event)) {
    if (message->kind != EventKind::kPlain) return receive_model(node, *message, outbox);
    receive(node, {message->tag, message->from, message->version});
  } else if (const auto* done = std::get_if<CollectiveDone>(&event)) {
    if (!clients_.is_barrier(done->tag))
      collective_done(node, *done, outbox);
    else if (clients_.send(node, done->tag.step, outbox))
      enter_step(node, outbox);
  } else {
    NodeState& state = at(node);
    // An average with a quorum may have overtaken a skipped step.
    if (config_.skips && std::get<ComputeDone>(event).step < state.now.step) return;
    state.computing = false;
    if (state.waits_for == Waiting::kNothing) adapt(node, outbox);
  }
  mix_while_complete(node, outbox);
  if (round_ends_.any()) round_ends_.watch(node, outbox);
}

void Gossip::compute(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  const ExchangePlan::Step& plan = plan_.of(state.now.step);
  const std::size_t next = plan_.place(state.now).exchange;
  state.computing = true;
  if (skips(node, state.now.step)) return outbox.skip(state.now.step);
  if (outbox.learning()) {
    const RuleStep step = local_step(node, state.now.step);
    if (plan_.begins_round(state.now.step)) {
      rule_->on_round_start(step, outbox);
      if (config_.calls_round_hooks) outbox.call_round_hook(RoundEdge::kStart);
    }
    const std::size_t first = outbox.intents().size();
    rule_->prepare(step, outbox);
    round_ends_.after_adapt(node, first, false, outbox);
  }
  outbox.compute(state.now.step);
  if (next == plan.size()) return;
  if (plan.exchanges[next].order == Order::kCombineThenAdapt)
    begin_exchange(node, outbox);
  else if (config_.early.size() > 0)
    overlap(node, plan.exchanges[next], outbox);
}

// Announces the first round after the gradient, if it can start during the backward pass.
void Gossip::overlap(NodeId node, const Exchange& what, Outbox& outbox) {
  const bool is_whole = plan_.pieces() == 1 && !std::holds_alternative<InGroups>(mixing_);
  if (!overlaps(what, config_.early) || !is_whole || policy_.decides_first()) return;
  const Tag round = at(node).now;
  if (policy_.is_decided()) count_rounds_before(round.step);
  outbox.overlap(round, what.variables, neighbours(round).receivers(node));
}

void Gossip::adapt(NodeId node, Outbox& outbox) {
  const Tag now = at(node).now;
  if (outbox.learning()) {
    RuleStep step = local_step(node, now.step);
    if (std::holds_alternative<PushSum>(mixing_)) step.weight = push_weight(node, now.step);
    if (const std::size_t first = outbox.intents().size(); !skips(node, now.step)) {
      rule_->adapt(step, outbox);
      round_ends_.after_adapt(node, first, step.kind.periodic, outbox);
    }
    if (step.kind = plan_.kind(now.step); step.kind.periodic) {
      round_ends_.end_round(node, plan_.of(now.step).exchanges, outbox);
      const std::size_t first = outbox.intents().size();
      rule_->on_round_end(step, outbox);
      round_ends_.after_round_end(node, first, plan_.of(now.step).exchanges, outbox);
    }
  }
  if (plan_.place(now).exchange < plan_.of(now.step).size())
    begin_exchange(node, outbox);
  else
    end_step(node, outbox);
}

double Gossip::push_weight(NodeId node, std::uint32_t step) {
  const ExchangePlan::Step& plan = plan_.of(step);
  if (!plan.gossips()) return rounds_.weight(rounds_behind(at(node)), node);
  if (policy_.is_decided()) count_rounds_before(step);
  const auto advances = [&](const Exchange& one) {
    const bool counts = one.variables.has(kModel) || &one == &plan.exchanges[plan.controlled];
    return counts && !one.exact && one.order != Order::kAdaptThenCombine;
  };
  const bool mixed = std::ranges::any_of(plan.exchanges, advances);
  return rounds_.weight(rounds_before(step) + (mixed ? policy_.rounds() : 0), node);
}

void Gossip::begin_exchange(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  const ExchangePlan::Step& plan = plan_.of(state.now.step);
  const std::size_t place = plan_.place(state.now).exchange;
  const Exchange& what = plan.exchanges[place];
  if (place == plan.measured) outbox.enter_mixing(state.now.step);
  if (policy_.is_decided() && !what.exact) count_rounds_before(state.now.step);
  const bool joins = what.exact || (policy_.decides_first() && place == plan.controlled);
  state.waits_for = joins ? Waiting::kCollective : Waiting::kNeighbors;
  if (what.exact)
    averages_.join(node, state.now, plan_, outbox);
  else if (joins)
    outbox.join(policy_.test(state.now, 0));
  else if (place == 0 || !sends_next(plan, place - 1))
    for (std::size_t next = place; next == place || sends_next(plan, next - 1); ++next)
      send_to_all(node, plan_.first(state.now.step, next), outbox);
  if (what.delay > 0) end_exchange(node, outbox);
}

// The parts of an exchange are independent, so their messages are sent at the same time.
bool Gossip::sends_next(const ExchangePlan::Step& plan, std::size_t place) const {
  return plan.of_rule[place] == ExchangePlan::kNone && !plan.exchanges[place].exact &&
         !(policy_.decides_first() && place + 1 == plan.controlled);
}

// Decides the rounds of the exchange that all nodes are about to enter, or have just tested in.
Decision Gossip::decide(Tag tag, const Measurement& measured) {
  return policy_.decide(tag.step, measured,
                        {[&](std::uint32_t k) -> const Neighbours& {
                           return rounds_.at(rounds_before(tag.step) + k);
                         },
                         policy_.scale(tag.step)},
                        plan_.place(tag).round + 1);
}

void Gossip::collective_done(NodeId node, const CollectiveDone& done, Outbox& outbox) {
  const Exchange& what = plan_.exchange(done.tag);
  if (what.delay > 0) {
    if (averages_.store(node, done)) end_step(node, outbox);
    return;
  }
  NodeState& state = at(node);
  if (state.waits_for != Waiting::kCollective) {  // a straggler, without which the quorum was met
    while (state.now.step < done.tag.step) end_step(node, outbox);
    state.computing = false;
    begin_exchange(node, outbox);
  }
  CONSIM_ASSERT(state.waits_for == Waiting::kCollective && state.now == done.tag, node,
                done.tag.step);
  state.waits_for = Waiting::kNeighbors;
  if (what.exact) {
    adopt(done.version, what.variables, outbox);
    end_exchange(node, outbox);
  } else if (policy_.decides_first()) {
    send_to_all(node, state.now, outbox);
  } else {
    leave_round(node, outbox);
  }
}

// Notifies the rule if the exchange completes one of its own.
void Gossip::mixed(NodeId node, Tag exchange, Outbox& outbox) {
  const std::size_t of_rule = plan_.of(exchange.step).of_rule[plan_.place(exchange).exchange];
  const std::size_t first = outbox.intents().size();
  if (of_rule != ExchangePlan::kNone) rule_->mixed(rule_step(node, exchange.step), of_rule, outbox);
  round_ends_.after_mixed(node, first, plan_.of(at(node).now.step).exchanges, outbox);
}

void Gossip::send_to_all(NodeId node, Tag round, Outbox& outbox) {
  outbox.receive(round);
  if (relay_) {
    relay_->send(node, round, outbox);
    return;
  }
  const Exchange& what = plan_.exchange(round);
  const std::uint32_t numbers = extra_numbers(mixing_);
  const std::span<const NodeId> receivers = neighbours(round).receivers(node);
  const bool is_scattered = std::holds_alternative<InGroups>(mixing_);
  const std::uint16_t parts =
      is_scattered ? static_cast<std::uint16_t>(receivers.size() + 1) : what.slice.count;
  for (const NodeId to : receivers)
    outbox.send({to, round, what.variables, numbers, parts, EventKind::kPlain, false,
                 !is_scattered && to != receivers.front(), true});
}

void Gossip::receive(NodeId node, const Message& message) {
  NodeState& state = at(node);
  CONSIM_ASSERT(message.tag >= state.now, node, message.from, message.tag.step, message.tag.round);
  const bool early = message.tag != state.now;
  if (!early) ++state.received;
  if (early || message.version != kNoVersion) state.kept.push_back(message);
}

void Gossip::mix_while_complete(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  while (state.waits_for == Waiting::kNeighbors &&
         state.received == neighbours(state.now).senders(node).size()) {
    const bool controlled = is_controlled(state.now);
    const std::uint32_t round = plan_.place(state.now).round;
    const bool tests = controlled && policy_.tests_after(round + 1);
    if (tests && policy_.tests_before_mixing()) test(node, outbox);
    mix(node, outbox);
    if (tests && !policy_.tests_before_mixing()) test(node, outbox);
    if (!tests) leave_round(node, outbox);
  }
}

void Gossip::test(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  outbox.join(policy_.test(state.now, plan_.place(state.now).round + 1));
  state.waits_for = Waiting::kCollective;
}

void Gossip::leave_round(NodeId node, Outbox& outbox) {
  const Tag now = at(node).now;
  const std::uint32_t made = plan_.place(now).round + 1;
  const bool controlled = is_controlled(now);
  if (fixed_ == nullptr && (controlled || plan_.pieces() > 1)) {
    const bool again = knows_late_ && plan_.is_late();  // the next step's late variables reuse it
    const std::int64_t left = place_in_sequence(now) - (again ? policy_.least() : 0);
    if (left >= 0) rounds_.leave(left);
  }
  if (controlled ? policy_.is_over_after(made) : made == policy_.least()) {
    end_exchange(node, outbox);
    return;
  }
  next_round(node, {now.step, now.round + 1});
  send_to_all(node, at(node).now, outbox);
}

void Gossip::end_exchange(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  const std::uint32_t step = state.now.step;
  const ExchangePlan::Step& plan = plan_.of(step);
  const std::size_t ended = plan_.place(state.now).exchange, next = ended + 1;
  const Order order = plan.exchanges[ended].order;
  if (outbox.learning() && plan.exchanges[ended].delay == 0) mixed(node, state.now, outbox);
  state.waits_for = Waiting::kNothing;
  next_round(node, plan_.first(step, next));
  if (next < plan.size() && plan.exchanges[next].order == order)
    begin_exchange(node, outbox);
  else if (order == Order::kCombineThenCompute)
    compute(node, outbox);
  else if (order == Order::kAdaptThenCombine)
    end_step(node, outbox);
  else if (!state.computing)
    adapt(node, outbox);
}

void Gossip::mix(NodeId node, Outbox& outbox) {
  if (!outbox.learning()) return;
  NodeState& state = at(node);
  std::ranges::sort(state.kept);  // this round's messages first, by sender
  const auto end = std::ranges::upper_bound(state.kept, state.now, {}, &Message::tag);
  const std::span<const Message> received(state.kept.begin(), end);
  const std::uint32_t step = state.now.step;
  if (relay_)
    relay_->mix(node, {rounds_before(step), step + 1 == config_.steps.end, received}, outbox);
  else if (std::holds_alternative<ByEdge>(mixing_))
    mix_by_edge(node, received, outbox);
  else
    mix_by_weights(node, received, outbox);
  state.kept.erase(state.kept.begin(), state.kept.begin() + std::ssize(received));
}

void Gossip::mix_by_edge(NodeId node, std::span<const Message> received, Outbox& outbox) {
  const Tag now = at(node).now;
  const auto row = neighbours(now).senders(node);
  CONSIM_ASSERT(received.size() == row.size(), node, received.size(), row.size());
  std::vector<Received> messages;
  for (std::size_t j = 0; j < row.size(); ++j)
    messages.push_back({node, row[j].column, j, row[j].weight, received[j].version, now.round,
                        plan_.exchange(now).variables});
  rule_->mix_with_all(rule_step(node, now.step), messages, outbox);
}

void Gossip::mix_by_weights(NodeId node, std::span<const Message> received, Outbox& outbox) {
  const Tag now = at(node).now;
  const Neighbours& graph = neighbours(now);
  const auto row = graph.senders(node);
  const double scale = policy_.scale(now.step);
  const double self =
      scale == 1 ? graph.self_weight(node) : 1 - scale + scale * graph.self_weight(node);
  const auto* robust = std::get_if<Aggregation>(&mixing_);
  const Exchange& what = plan_.exchange(now);
  what.variables.for_each([&](Variable variable) {
    terms_.clear();
    if (self != 0 || robust != nullptr) terms_.push_back(own(variable, self));
    auto next = received.begin();
    for (const topologies::MixingWeight& from : row) {
      const bool came = next != received.end() && next->from == from.column;
      terms_.push_back({came ? next++->version : kNoVersion, scale * from.weight, variable});
    }
    CONSIM_ASSERT(next == received.end(), node, now.step, now.round);
    if (config_.weight) weight_terms(node, terms_.size() > row.size(), row);
    if (robust != nullptr)
      outbox.aggregate(terms_, *robust);
    else
      outbox.combine(variable, terms_, what.slice);
  });
}

// Scales each term by the weight of its client, and keeps their sum.
void Gossip::weight_terms(NodeId node, bool has_self,
                          std::span<const topologies::MixingWeight> row) {
  const std::size_t first = has_self ? 1 : 0;
  double before = 0, after = 0;
  for (std::size_t k = 0; k < terms_.size(); ++k) {
    before += terms_[k].weight;
    terms_[k].weight *= config_.weight(k < first ? node : row[k - first].column, at(node).now.step);
    after += terms_[k].weight;
  }
  for (Term& term : terms_) term.weight *= before / after;
}

void Gossip::next_round(NodeId node, Tag tag) {
  NodeState& state = at(node);
  state.now = tag;
  state.received = 0;
  std::erase_if(state.kept, [&](const Message& message) {
    if (message.tag != tag) return false;
    ++state.received;
    return message.version == kNoVersion;
  });
}

void Gossip::end_step(NodeId node, Outbox& outbox) {
  const std::uint32_t step = at(node).now.step;
  const auto applied = [&](Tag average) {
    if (outbox.learning()) mixed(node, average, outbox);
  };
  if (plan_.has_delays() && !averages_.apply_due(node, step, plan_, outbox, applied)) return;
  if (round_ends_.any() && plan_.kind(step).periodic)
    round_ends_.close_round(node, plan_.of(step).exchanges, outbox);
  const bool gossips = plan_.of(step).gossips();
  outbox.end_step(step, gossips ? policy_.rounds() : 0, gossips ? policy_.tests() : 0);
  next_round(node, {step + 1, 0});
}

}  // namespace consim::sim
