#include "sim/algorithms/gossip.h"

#include <algorithm>

#include "base/check.h"

namespace consim::sim {
namespace {

// The round in the tag of a message that transfers the model to a newly sampled client.
constexpr std::uint32_t kClientTransfer = 0xffffffff;
// The round in the tag of a message that initializes a node that joins the run.
constexpr std::uint32_t kWelcome = kClientTransfer - 1;

std::uint32_t first_gossip(const Rule& rule, StepRange steps, const std::vector<bool>& left_out) {
  const auto gossips = [](const Exchange& exchange) { return !exchange.exact; };
  const std::uint32_t period = rule.period();
  const bool at_once = std::ranges::any_of(rule.exchanges({true, period == 1}), gossips);
  std::uint32_t step = steps.begin + (at_once ? 0 : period - 1);
  const std::uint32_t apart = std::ranges::any_of(rule.exchanges({}), gossips) ? 1 : period;
  while (!left_out.empty() && step < steps.end && left_out[step - steps.begin]) step += apart;
  return step;
}

}  // namespace

Gossip::Gossip(std::unique_ptr<const Rule> rule, const topologies::MixingSequence& mixing,
               const Config& config)
    : Gossip{left_out(*rule, config), std::move(rule), mixing, config} {
}  // braces guarantee left-to-right evaluation

Gossip::Gossip(const std::vector<bool>& left_out, std::unique_ptr<const Rule> rule,
               const topologies::MixingSequence& mixing, const Config& config)
    : rule_(std::move(rule)),
      config_(config),
      policy_(config.agreement, first_gossip(*rule_, config.steps, left_out)),
      mixing_(rule_->mixing()),
      rounds_(mixing, std::holds_alternative<PushSum>(mixing_),
              static_cast<int>(config.members.size())),
      fixed_(rounds_.fixed()),
      plan_(*rule_, config.steps, policy_, {fixed_ != nullptr, left_out}),
      nodes_(static_cast<std::size_t>(mixing.nodes())),
      quorum_(config.quorum.fraction == 1
                  ? 0
                  : nodes_of(config.quorum.fraction,
                             config.members.empty() ? nodes_.size() : config.members.size())) {
  CONSIM_ASSERT(quorum_ == 0 || plan_.gossips_before(config.steps.end) == 0, quorum_);
  for (NodeState& node : nodes_) node.now = {config.steps.begin, 0};
  if (config.clients_take_turns) awaits_model_.resize(nodes_.size());
  if (plan_.has_delays()) averages_.resize(nodes_.size());
  counted_.fill({first_gossip(*rule_, config.steps, left_out), 0});
  if (const auto* sums = std::get_if<RelaySums>(&mixing_)) {
    CONSIM_ASSERT(fixed_ != nullptr, mixing.period());
    relay_.emplace(*fixed_, sums->carried);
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
          .seed = config.seed};
}

std::vector<bool> Gossip::left_out(const Rule& rule, const Config& config) {
  const auto is_left_out = rule.leaves_out();
  if (!is_left_out) return {};
  const auto [begin, end] = config.steps;
  std::vector<bool> steps;
  for (std::uint32_t step = begin; step < end; ++step) {
    const StepKind kind{step == begin, (step - begin + 1) % rule.period() == 0};
    steps.push_back(is_left_out(step_of(config, kind, 0, step)));
  }
  return steps;
}

std::int64_t Gossip::rounds_before(std::uint32_t step) const {
  if (policy_.is_decided()) return counted_[step == counted_[0].step ? 0 : 1].before;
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

void Gossip::load(base::Loader& loader) {
  knows_late_ = false;
  persist(loader);
  if (!knows_late_) plan_ = ExchangePlan(*rule_, config_.steps, policy_);
  base::require_loaded(awaits_model_.size() == (config_.clients_take_turns ? nodes_.size() : 0),
                       "the pending client transfers");
  base::require_loaded(averages_.size() == (plan_.has_delays() ? nodes_.size() : 0),
                       "the pending averages");
  std::vector<std::int64_t> rounds;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const auto& members = config_.members;
    if (!members.empty() && !std::ranges::binary_search(members, static_cast<NodeId>(i))) continue;
    const NodeState& node = nodes_[i];
    base::require_loaded(
        node.now.step >= config_.steps.begin && node.now.step <= config_.steps.end &&
            (!node.exchanging || plan_.place(node.now).exchange < plan_.of(node.now.step).size()),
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
  NodeState& state = at(node);
  CONSIM_ASSERT(state.now == Tag(step, 0) && config_.steps.contains(step), node, state.now.step,
                step);
  if (step == config_.steps.begin) welcome(node, outbox);
  if (has_new_clients(step))
    send_to_next_client(node, outbox);
  else
    enter_step(node, outbox);
}

bool Gossip::has_new_clients(std::uint32_t step) const {
  if (!config_.clients_take_turns || step == 0) return false;
  return step == config_.steps.begin || plan_.kind(step - 1).periodic;
}

// The model may have arrived before the node was ready for it.
void Gossip::send_to_next_client(NodeId node, Outbox& outbox) {
  outbox.send((node + 1) % static_cast<NodeId>(std::ssize(nodes_)),
              {at(node).now.step, kClientTransfer});
  if (++awaits_model_[static_cast<std::size_t>(node)] <= 0) enter_step(node, outbox);
}

void Gossip::receive_as_client(NodeId node, const MessageReceived& message, Outbox& outbox) {
  if (message.version != kNoVersion) outbox.drop(message.version);
  const bool has_arrived = --awaits_model_[static_cast<std::size_t>(node)] == 0;
  if (has_arrived && config_.steps.contains(at(node).now.step)) enter_step(node, outbox);
}

void Gossip::welcome(NodeId sponsor, Outbox& outbox) {
  for (const Newcomer& one : config_.newcomers)
    if (one.sponsor == sponsor)
      outbox.send(one.node, {config_.steps.begin, kWelcome},
                  VariableSet(kModel) | rule_->common_variables());
}

void Gossip::enter_run(NodeId node, const MessageReceived& message, Outbox& outbox) {
  (VariableSet(kModel) | rule_->common_variables()).for_each([&](Variable variable) {
    outbox.combine(variable, {{message.version, 1.0, variable}});
  });
  enter_step(node, outbox);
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
    if (message->tag.round == kClientTransfer) return receive_as_client(node, *message, outbox);
    if (message->tag.round == kWelcome) return enter_run(node, *message, outbox);
    receive(node, {message->tag, message->from, message->version});
  } else if (const auto* done = std::get_if<CollectiveDone>(&event)) {
    collective_done(node, *done, outbox);
  } else {
    NodeState& state = at(node);
    state.computing = false;
    if (!state.exchanging) adapt(node, outbox);
  }
  mix_while_complete(node, outbox);
}

void Gossip::compute(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  const ExchangePlan::Step& plan = plan_.of(state.now.step);
  const std::size_t next = plan_.place(state.now).exchange;
  state.computing = true;
  if (outbox.learning()) rule_->prepare(rule_step(node, state.now.step), outbox);
  outbox.compute(state.now.step);
  if (next < plan.size() && plan.exchanges[next].order == Order::kCombineThenAdapt)
    begin_exchange(node, outbox);
}

void Gossip::adapt(NodeId node, Outbox& outbox) {
  const Tag now = at(node).now;
  if (outbox.learning()) {
    RuleStep step = rule_step(node, now.step);
    if (std::holds_alternative<PushSum>(mixing_)) step.weight = push_weight(node, now.step);
    rule_->adapt(step, outbox);
  }
  if (plan_.place(now).exchange < plan_.of(now.step).size())
    begin_exchange(node, outbox);
  else
    end_step(node, outbox);
}

double Gossip::push_weight(NodeId node, std::uint32_t step) {
  const ExchangePlan::Step& plan = plan_.of(step);
  if (!plan.gossips()) return 1;
  if (policy_.is_decided()) count_rounds_before(step);
  const bool mixed = plan.exchanges.front().order != Order::kAdaptThenCombine;
  return rounds_.weight(rounds_before(step) + (mixed ? policy_.rounds() : 0), node);
}

void Gossip::begin_exchange(NodeId node, Outbox& outbox) {
  NodeState& state = at(node);
  const ExchangePlan::Step& plan = plan_.of(state.now.step);
  const std::size_t place = plan_.place(state.now).exchange;
  const Exchange& what = plan.exchanges[place];
  state.exchanging = true;
  if (place == plan.measured) outbox.enter_mixing(state.now.step);
  if (policy_.is_decided() && !what.exact) count_rounds_before(state.now.step);
  state.joined = what.exact || (policy_.decides_first() && place == plan.controlled);
  if (what.exact)
    join_average(node, what, outbox);
  else if (state.joined)
    outbox.join(policy_.test(state.now, 0));
  else if (place == 0 || !sends_next(plan, place - 1))
    for (std::size_t next = place; next == place || sends_next(plan, next - 1); ++next)
      send_to_all(node, plan_.first(state.now.step, next), outbox);
  if (what.delay == 0) return;
  state.joined = false;
  averages_[static_cast<std::size_t>(node)].pending.push_back({state.now});
  end_exchange(node, outbox);
}

// The first average of a phase ignores the quorum unless the phase began with an average: a node
// may still be in the previous phase, or be waiting for its initial parameters. A node that misses
// a quorum waits for the mean of the others.
void Gossip::join_average(NodeId node, const Exchange& what, Outbox& outbox) {
  const Tag now = at(node).now;
  if (now.step < averaged_) return;
  const std::uint32_t begin = config_.steps.begin;
  const std::vector<Exchange>& first = plan_.of(begin).exchanges;
  const bool are_together = begin == 0 || now.step >= begin + rule_->period() ||
                            (!first.empty() && first.front().order == Order::kCombineThenCompute);
  const bool awaits_all = what.order != Order::kAdaptThenCombine || !are_together;
  outbox.join({.tag = now,
               .variables = what.variables,
               .parts = what.slice.count,
               .quorum = awaits_all ? 0 : quorum_,
               .grace = config_.quorum.grace});
}

// Advances a straggler to an average that the others have completed without it.
void Gossip::catch_up(NodeId node, Tag average, Outbox& outbox) {
  NodeState& state = at(node);
  CONSIM_ASSERT(state.now <= average, node, state.now.step, average.step);
  while (state.now.step < average.step) end_step(node, outbox);
  state.computing = false;
  begin_exchange(node, outbox);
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
                         policy_.scale(tag.step)});
}

void Gossip::collective_done(NodeId node, const CollectiveDone& done, Outbox& outbox) {
  if (exchange(done.tag).delay > 0) return on_delayed_average(node, done, outbox);
  NodeState& state = at(node);
  if (!state.joined) catch_up(node, done.tag, outbox);
  CONSIM_ASSERT(state.joined && state.now == done.tag, node, done.tag.step);
  state.joined = false;
  const Exchange& what = exchange(state.now);
  if (what.exact) {
    what.variables.for_each(
        [&](Variable variable) { outbox.combine(variable, {{done.version, 1.0, variable}}); });
    end_exchange(node, outbox);
  } else if (policy_.decides_first()) {
    send_to_all(node, state.now, outbox);
  } else {
    leave_round(node, outbox);
  }
}

void Gossip::on_delayed_average(NodeId node, const CollectiveDone& done, Outbox& outbox) {
  auto& [pending, is_blocking] = averages_[static_cast<std::size_t>(node)];
  const auto found = std::ranges::find(pending, done.tag, &Average::tag);
  CONSIM_ASSERT(found != pending.end(), node, done.tag.step);
  found->version = done.version;
  found->has_arrived = 1;
  if (std::exchange(is_blocking, false)) end_step(node, outbox);
}

// Applies the delayed averages that are due at the end of this step. Returns false if one is
// pending.
bool Gossip::take_averages(NodeId node, Outbox& outbox) {
  auto& [pending, is_blocking] = averages_[static_cast<std::size_t>(node)];
  const std::uint32_t step = at(node).now.step;
  const bool ends_phase = step + 1 == config_.steps.end;
  while (!pending.empty()) {
    const auto [tag, version, has_arrived] = pending.front();
    const Exchange& what = exchange(tag);
    if (!ends_phase && step < tag.step + what.delay) break;
    is_blocking = has_arrived == 0;
    if (is_blocking) return false;
    what.variables.for_each(
        [&, version = version](Variable one) { outbox.combine(one, {{version, 1.0, one}}); });
    if (outbox.learning())
      rule_->mixed(rule_step(node, tag.step), plan_.of(tag.step).of_rule[plan_.place(tag).exchange],
                   outbox);
    pending.erase(pending.begin());
  }
  return true;
}

void Gossip::send_to_all(NodeId node, Tag round, Outbox& outbox) {
  if (relay_) {
    relay_->send(node, round, outbox);
    return;
  }
  const Exchange& what = exchange(round);
  const std::uint32_t numbers = extra_numbers(mixing_);
  for (const NodeId to : neighbours(round).receivers(node))
    outbox.send({to, round, what.variables, numbers, what.slice.count});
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
  while (state.exchanging && !state.joined &&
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
  state.joined = true;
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
  const bool is_mixed =
      plan.of_rule[ended] != ExchangePlan::kNone && plan.exchanges[ended].delay == 0;
  if (outbox.learning() && is_mixed)
    rule_->mixed(rule_step(node, step), plan.of_rule[ended], outbox);
  state.exchanging = false;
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
  for (std::size_t j = 0; j < row.size(); ++j)
    rule_->mix_with(rule_step(node, now.step),
                    {node, row[j].column, j, row[j].weight, received[j].version}, outbox);
}

void Gossip::mix_by_weights(NodeId node, std::span<const Message> received, Outbox& outbox) {
  const Tag now = at(node).now;
  const Neighbours& graph = neighbours(now);
  const auto row = graph.senders(node);
  const double scale = policy_.scale(now.step);
  const double self =
      scale == 1 ? graph.self_weight(node) : 1 - scale + scale * graph.self_weight(node);
  const auto* robust = std::get_if<Aggregation>(&mixing_);
  const Exchange& what = exchange(now);
  what.variables.for_each([&](Variable variable) {
    terms_.clear();
    if (self != 0 || robust != nullptr) terms_.push_back(own(variable, self));
    auto next = received.begin();
    for (const topologies::MixingWeight& from : row) {
      const bool came = next != received.end() && next->from == from.column;
      terms_.push_back({came ? next++->version : kNoVersion, scale * from.weight, variable});
    }
    CONSIM_ASSERT(next == received.end(), node, now.step, now.round);
    if (robust != nullptr)
      outbox.aggregate(terms_, *robust);
    else
      outbox.combine(variable, terms_, what.slice);
  });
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
  if (!averages_.empty() && !take_averages(node, outbox)) return;
  const std::uint32_t step = at(node).now.step;
  const bool gossips = plan_.of(step).gossips();
  outbox.end_step(step, gossips ? policy_.rounds() : 0, gossips ? policy_.tests() : 0);
  next_round(node, {step + 1, 0});
}

}  // namespace consim::sim
