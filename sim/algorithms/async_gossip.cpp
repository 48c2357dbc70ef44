#include "sim/algorithms/async_gossip.h"

#include <algorithm>

#include "base/check.h"
#include "base/random.h"

namespace consim::sim {

namespace {

/// Draws a neighbor uniformly. Requires that the node has one.
NodeId random_neighbour(const Neighbours& graph, std::uint64_t seed, NodeId node,
                        std::uint32_t step) {
  const auto all = graph.receivers(node);
  base::RandomStream draw(seed, base::Purpose::kNeighbour,
                          {static_cast<std::uint64_t>(node), step});
  return all[draw.below(all.size())];
}

}  // namespace

void PairExchanges::offer(NodeId node, std::uint32_t step, Outbox& outbox) {
  if (partner(node) != kNobody || graph_.receivers(node).empty()) return;
  partner(node) = random_neighbour(graph_, seed_, node, step);
  outbox.combine(variables_.offered, {own(kModel)});
  outbox.send(partner(node), {step, 0});
}

void PairExchanges::receive(NodeId node, const MessageReceived& message, Outbox& outbox) {
  const auto& [offered, difference] = variables_;
  const bool answers = message.kind == EventKind::kReply;
  if (!answers && partner(node) != message.from) {
    outbox.combine(difference, {{message.version, 0.5}, own(kModel, -0.5)});
    outbox.combine(kModel, {own(kModel), own(difference)});
    outbox.send({.to = message.from,
                 .tag = message.tag,
                 .variables = difference,
                 .kind = EventKind::kReply});
    outbox.zero(difference);
    return;
  }
  if (answers)
    outbox.combine(kModel, {own(kModel), {message.version, -1, difference}});
  else  // both nodes have sent to each other simultaneously
    outbox.combine(kModel, {own(kModel), {message.version, 0.5}, own(offered, -0.5)});
  outbox.zero(offered);
  partner(node) = kNobody;
}

LatestExchanges::LatestExchanges(const Neighbours& graph) : graph_(graph) {
  for (NodeId node = 0; node < graph.nodes(); ++node)
    latest_.emplace_back(graph.senders(node).size());
}

void LatestExchanges::offer(NodeId node, std::uint32_t step, Outbox& outbox) {
  const std::span<const NodeId> receivers = graph_.receivers(node);
  for (const NodeId to : receivers) {
    const bool repeats = to != receivers.front();
    outbox.send({.to = to, .tag = {step, 0}, .repeats = repeats});
  }
}

// With network jitter, an older message may arrive after a newer one.
void LatestExchanges::receive(NodeId node, const MessageReceived& message, Outbox& outbox) {
  if (!outbox.learning()) return;
  const auto senders = graph_.senders(node);
  const auto sender = std::ranges::find(senders, message.from, &topologies::MixingWeight::column);
  CONSIM_ASSERT(sender != senders.end(), node, message.from);
  Latest& latest =
      latest_[static_cast<std::size_t>(node)][static_cast<std::size_t>(sender - senders.begin())];
  Latest other{message.tag.step, message.version};
  if (other.step > latest.step) std::swap(latest, other);
  if (other.version != kNoVersion) outbox.drop(static_cast<VersionId>(other.version));
}

void LatestExchanges::end_step(NodeId node, const StepKind& kind, Outbox& outbox) {
  if (!outbox.learning() || !kind.periodic) return;
  const auto senders = graph_.senders(node);
  const std::vector<Latest>& latest = latest_[static_cast<std::size_t>(node)];
  terms_ = {own(kModel, graph_.self_weight(node))};
  for (std::size_t j = 0; j < senders.size(); ++j) {
    const auto version = static_cast<VersionId>(latest[j].version);
    if (version == kNoVersion)
      terms_.front().weight += senders[j].weight;
    else
      terms_.push_back(kept(version, kModel, senders[j].weight));
  }
  outbox.combine(kModel, terms_);
}

void AgedExchanges::offer(NodeId node, std::uint32_t step, Outbox& outbox) {
  if (graph_.receivers(node).empty()) return;
  const std::uint32_t age = ages_[static_cast<std::size_t>(node)];
  outbox.send(random_neighbour(graph_, seed_, node, step), {step, age}, kModel, 1);
}

void AgedExchanges::receive(NodeId node, const MessageReceived& message, Outbox& outbox) {
  std::uint32_t& age = ages_[static_cast<std::size_t>(node)];
  const double mine = age, other = message.tag.round;
  const double part = mine + other == 0 ? 0.5 : other / (mine + other);
  outbox.combine(kModel, {own(kModel, 1 - part), {message.version, part}});
  age = std::max(age, message.tag.round);
}

void PieceExchanges::offer(NodeId node, std::uint32_t step, Outbox& outbox) {
  send(node, step, outbox);
  if (outbox.learning()) mix(node, outbox);
}

void PieceExchanges::send(NodeId node, std::uint32_t step, Outbox& outbox) {
  const auto all = graph_.receivers(node);
  const std::size_t copies = std::min<std::size_t>(pieces_.copies, all.size());
  base::RandomStream draw(seed_, base::Purpose::kNeighbour,
                          {static_cast<std::uint64_t>(node), step});
  receivers_.assign(all.begin(), all.end());
  sends_.clear();
  for (std::uint32_t piece = 0; piece < pieces_.count; ++piece)
    for (std::size_t copy = 0; copy < copies; ++copy) {  // partial Fisher-Yates shuffle
      std::swap(receivers_[copy], receivers_[copy + draw.below(all.size() - copy)]);
      sends_.push_back({.to = receivers_[copy],
                        .tag = {step, piece},
                        .parts = pieces_.count,
                        .expires = pieces_.drops_stale,
                        .repeats = copy > 0 && !pieces_.drops_stale});
    }
  if (pieces_.drops_stale) draw.shuffle(std::span(sends_));  // so that no fragment is always last
  for (const Send& one : sends_) outbox.send(one);
}

void PieceExchanges::receive(NodeId node, const MessageReceived& message, Outbox& outbox) {
  if (!outbox.learning()) return;
  std::vector<Piece>& came = received_[static_cast<std::size_t>(node)];
  Piece piece{message.tag.round, message.from, message.tag.step, message.version};
  const auto same = std::ranges::find_if(came, [&](const Piece& other) {
    return other.number == piece.number && other.from == piece.from;
  });
  if (same == came.end()) return came.push_back(piece);
  if (same->step < piece.step) std::swap(*same, piece);
  outbox.drop(piece.version);
}

// Sums fragments in the order of their senders, independently of the order of arrival.
void PieceExchanges::mix(NodeId node, Outbox& outbox) {
  std::vector<Piece>& came = received_[static_cast<std::size_t>(node)];
  std::ranges::sort(came, {}, [](const Piece& one) { return std::pair(one.number, one.from); });
  for (auto piece = came.begin(); piece != came.end();) {
    const auto next =
        std::ranges::upper_bound(piece, came.end(), piece->number, {}, &Piece::number);
    const double weight = 1.0 / static_cast<double>(next - piece + 1);
    const Slice slice{static_cast<std::uint16_t>(piece->number),
                      static_cast<std::uint16_t>(pieces_.count), pieces_.is_random};
    terms_ = {own(kModel, weight)};
    for (; piece != next; ++piece) terms_.push_back({piece->version, weight});
    outbox.combine(kModel, terms_, slice);
  }
  came.clear();
}

// A node skips this period's contribution if the average that it joined last hasn't started yet, or
// if it still awaits the previous average of this fragment.
void MeanExchanges::offer(NodeId node, std::uint32_t step, Outbox& outbox) {
  Joined& last = joined_[static_cast<std::size_t>(node)];
  const std::uint32_t round = rounds_.next;
  if (step == 0 || step % period_ != 0 || last.round > round) return;
  if (last.taken + means_.parts <= round) return;
  const Slice slice{static_cast<std::uint16_t>(round % means_.parts),
                    static_cast<std::uint16_t>(means_.parts)};
  const auto steps = static_cast<double>(step - last.step);
  outbox.combine(means_.moved, {own(means_.anchor), own(kModel, -1)}, slice);
  rounds_.join(
      {.tag = {round, 0}, .variables = means_.moved, .parts = means_.parts, .weight = steps},
      outbox);
  outbox.zero(means_.moved);
  last.step = step;
  last.round = round + 1;
}

std::size_t MeanExchanges::take(NodeId node, const CollectiveDone& done, Outbox& outbox) {
  ++joined_[static_cast<std::size_t>(node)].taken;
  adopt(done.version, means_.moved, outbox);
  return done.tag.step % means_.parts;
}

namespace {

std::variant<PairExchanges, LatestExchanges, AgedExchanges, PieceExchanges, MeanExchanges>
exchanges_of(const Rule& rule, const Neighbours& graph, std::uint64_t seed) {
  const Mixing mixing = rule.mixing();
  if (const auto* means = std::get_if<QuorumMeans>(&mixing))
    return MeanExchanges(graph.nodes(), *means, rule.period());
  if (const auto* pieces = std::get_if<RandomPieces>(&mixing))
    return PieceExchanges(graph, *pieces, seed);
  if (const auto* pairs = std::get_if<PairAverages>(&mixing))
    return PairExchanges(graph, *pairs, seed);
  if (std::holds_alternative<AgedModels>(mixing)) return AgedExchanges(graph, seed);
  CONSIM_ASSERT(std::holds_alternative<LatestModels>(mixing), mixing.index());
  return LatestExchanges(graph);
}

}  // namespace

AsyncGossip::AsyncGossip(std::unique_ptr<const Rule> rule, const topologies::MixingSequence& mixing,
                         const Config& config)
    : rule_(std::move(rule)),
      config_(config),
      graph_(mixing.at(0)),
      exchanges_(exchanges_of(*rule_, graph_, config.seed)) {
  CONSIM_ASSERT(mixing.fixed(), mixing.period());
}

RuleStep AsyncGossip::rule_step(NodeId node, std::uint32_t step) const {
  const std::int64_t logical = std::min<std::int64_t>(ended_ / graph_.nodes(), config_.steps - 1);
  return {.kind = {step == 0, (step + 1) % rule_->period() == 0},
          .learning_rate = config_.optimizer.rate(logical),
          .progress = static_cast<double>(logical + 1) / config_.steps,
          .node = node,
          .number = step,
          .seed = config_.seed};
}

void AsyncGossip::begin_step(NodeId node, std::uint32_t step, Outbox& outbox) {
  if (step == 0 && std::holds_alternative<MeanExchanges>(exchanges_))
    outbox.join({.tag = {0, 0}, .is_free = true});
  else
    compute(node, step, outbox);
}

void AsyncGossip::take_mean(NodeId node, const CollectiveDone& done, Outbox& outbox) {
  if (done.kind != EventKind::kQuorum) {  // the initial average
    adopt(done.version, kModel, outbox);
    return compute(node, 0, outbox);
  }
  const std::size_t part = std::get<MeanExchanges>(exchanges_).take(node, done, outbox);
  if (outbox.learning()) rule_->mixed(rule_step(node, done.tag.step), part, outbox);
}

void AsyncGossip::compute(NodeId node, std::uint32_t step, Outbox& outbox) {
  std::visit([&](auto& exchanges) { exchanges.offer(node, step, outbox); }, exchanges_);
  if (outbox.learning()) rule_->prepare(rule_step(node, step), outbox);
  outbox.compute(step);
}

void AsyncGossip::on(NodeId node, const Payload& event, Outbox& outbox) {
  if (const auto* message = std::get_if<MessageReceived>(&event)) {
    std::visit([&](auto& exchanges) { exchanges.receive(node, *message, outbox); }, exchanges_);
    return;
  }
  if (const auto* done = std::get_if<CollectiveDone>(&event)) return take_mean(node, *done, outbox);
  const std::uint32_t step = std::get<ComputeDone>(event).step;
  const RuleStep now = rule_step(node, step);
  std::visit([&](auto& exchanges) { exchanges.end_step(node, now.kind, outbox); }, exchanges_);
  if (outbox.learning()) rule_->adapt(now, outbox);
  ++ended_;
  outbox.end_step(step, now.kind.periodic ? 1 : 0);
}

}  // namespace consim::sim
