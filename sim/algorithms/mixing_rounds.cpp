#include "sim/algorithms/mixing_rounds.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "topologies/mixing.h"

namespace consim::sim {

using base::NodeId;
using topologies::MixingWeight;

Neighbours::Neighbours(const topologies::MixingMatrix& w) {
  const int n = w.nodes();
  CONSIM_ASSERT(n >= 1, n);
  self_weight_.resize(static_cast<std::size_t>(n));
  first_.resize(static_cast<std::size_t>(n) + 1);
  for (NodeId i = 0; i < n; ++i)
    for (const MixingWeight& entry : w.row(i)) {
      CONSIM_ASSERT(entry.column >= 0 && entry.column < n, i, entry.column, n);
      if (entry.column == i) {
        self_weight_[static_cast<std::size_t>(i)] = entry.weight;
        continue;
      }
      senders_.push_back(entry);
      ++first_[static_cast<std::size_t>(i) + 1].sender;
      ++first_[static_cast<std::size_t>(entry.column) + 1].receiver;
    }
  for (std::size_t i = 1; i < first_.size(); ++i) {
    first_[i].sender += first_[i - 1].sender;
    first_[i].receiver += first_[i - 1].receiver;
  }
  receivers_.resize(senders_.size());
  mean_degree_ = senders_.size() / self_weight_.size();
  std::vector<First> next = first_;
  for (NodeId i = 0; i < n; ++i)
    for (const MixingWeight& entry : senders(i))
      receivers_[next[static_cast<std::size_t>(entry.column)].receiver++] = i;
  for (NodeId i = 0; i < n; ++i) sort_receivers(i);
}

// Receivers were added in ascending order, so sorting them by distance is a rotation.
void Neighbours::sort_receivers(NodeId node) {
  const auto begin = receivers_.begin();
  const First& first = first_[static_cast<std::size_t>(node)];
  const First& end = first_[static_cast<std::size_t>(node) + 1];
  const auto from = begin + static_cast<std::ptrdiff_t>(first.receiver);
  const auto to = begin + static_cast<std::ptrdiff_t>(end.receiver);
  std::rotate(from, std::upper_bound(from, to, node), to);
}

DrawnRounds::DrawnRounds(topologies::MixingSequence sequence, int members)
    : sequence_(std::move(sequence)), members_(members > 0 ? members : sequence_.nodes()) {
  CONSIM_ASSERT(sequence_.period() == 0, sequence_.period());
}

const Neighbours& DrawnRounds::at(std::int64_t round) {
  auto found = open_.find(round);
  if (found == open_.end())
    found = open_.emplace(round, Round{Neighbours(sequence_.draw(round))}).first;
  return found->second.neighbours;
}

void DrawnRounds::leave(std::int64_t round) {
  const auto found = open_.find(round);
  if (found == open_.end()) return;
  if (++found->second.left == members_) open_.erase(open_.begin(), std::next(found));
}

namespace {

using topologies::MixingMatrix;
using topologies::MixingWeight;

// Returns P w.
std::vector<double> pushed(const MixingMatrix& p, const std::vector<double>& weights) {
  std::vector<double> result(weights.size());
  for (base::NodeId i = 0; i < p.nodes(); ++i)
    for (const MixingWeight& entry : p.row(i))
      result[static_cast<std::size_t>(i)] +=
          entry.weight * weights[static_cast<std::size_t>(entry.column)];
  return result;
}

MixingMatrix on_estimates(const MixingMatrix& p, const std::vector<double>& before,
                          const std::vector<double>& after) {
  std::vector<std::int64_t> first = {0};
  std::vector<MixingWeight> entries;
  for (base::NodeId i = 0; i < p.nodes(); ++i) {
    for (const MixingWeight& entry : p.row(i))
      entries.push_back(
          {entry.column, entry.weight * before[static_cast<std::size_t>(entry.column)] /
                             after[static_cast<std::size_t>(i)]});
    first.push_back(std::ssize(entries));
  }
  return {std::move(first), std::move(entries)};
}

}  // namespace

const PushSumRounds::Round& PushSumRounds::made(std::int64_t round) {
  CONSIM_ASSERT(round >= first_, round, first_);
  while (round >= first_ + std::ssize(open_)) {
    const MixingMatrix p = sequence_.draw(first_ + std::ssize(open_));
    const bool all_one = std::ranges::all_of(weights_, [](double weight) { return weight == 1; });
    if (all_one && topologies::check_mixing(p).row_stochastic()) {
      open_.push_back({Neighbours(p), weights_});
      continue;
    }
    std::vector<double> after = pushed(p, weights_);
    open_.push_back({Neighbours(on_estimates(p, weights_, after)), std::move(weights_)});
    weights_ = std::move(after);
  }
  return open_[static_cast<std::size_t>(round - first_)];
}

// Nodes leave rounds in order, so the oldest round is the first to be left by all of them.
void PushSumRounds::leave(std::int64_t round) {
  made(round);
  if (++open_[static_cast<std::size_t>(round - first_)].left < members_) return;
  CONSIM_ASSERT(round == first_, round, first_);
  open_.pop_front();
  ++first_;
}

void PushSumRounds::resume_at(std::span<const std::int64_t> rounds) {
  const auto n = static_cast<std::size_t>(sequence_.nodes());
  base::require_loaded(first_ == std::ranges::min(rounds) && weights_.size() == n,
                       "push-sum's weights");
  for (std::int64_t round = first_; round < std::ranges::max(rounds); ++round) {
    made(round);
    open_.back().left = static_cast<int>(
        std::ranges::count_if(rounds, [&](std::int64_t reached) { return reached > round; }));
  }
}

namespace {

// Returns the number of nodes within distance 1, 2, … of `node`.
std::vector<double> nodes_within(const Neighbours& tree, NodeId node) {
  struct Visit {
    NodeId node, from;
  };
  std::vector<Visit> ring = {{node, -1}};
  std::vector<double> within;
  double all = 1;
  while (true) {
    std::vector<Visit> next;
    for (const auto& [at, from] : ring)
      for (const NodeId to : tree.receivers(at))
        if (to != from) next.push_back({to, at});
    if (next.empty()) break;
    all += static_cast<double>(next.size());
    within.push_back(all);
    ring = std::move(next);
  }
  if (within.empty()) within.push_back(1);
  return within;
}

}  // namespace

RelaySum::RelaySum(const Neighbours& tree, Variable outgoing, std::optional<Variable> substitute)
    : tree_(tree),
      outgoing_(outgoing),
      substitute_(substitute),
      last_(static_cast<std::size_t>(tree.nodes())) {
  for (NodeId node = 0; node < tree.nodes(); ++node) reached_.push_back(nodes_within(tree, node));
}

void RelaySum::send(NodeId node, Tag tag, Outbox& outbox) {
  std::vector<Received>& last = last_[static_cast<std::size_t>(node)];
  std::vector<Term> terms;
  for (const NodeId to : tree_.receivers(node)) {
    terms = {own(kModel)};
    for (const Received& one : last)
      if (one.from != to) terms.push_back(kept(one.version, outgoing_));
    outbox.combine(outgoing_, terms);
    outbox.send(
        {.to = to, .tag = tag, .variables = outgoing_, .numbers = 1, .is_synchronous = true});
  }
  outbox.zero(outgoing_);
  for (const Received& one : last) outbox.drop(one.version);
  last.clear();
}

void RelaySum::mix(NodeId node, const Round& round, Outbox& outbox) {
  const auto place = static_cast<std::size_t>(node);
  const std::vector<double>& reached = reached_[place];
  const std::int64_t at = std::min<std::int64_t>(round.round, std::ssize(reached) - 1);
  const double arrived = reached[static_cast<std::size_t>(at)];
  const double missing = substitute_ ? reached.back() - arrived : 0;
  const double part = 1 / (arrived + missing);
  std::vector<Term> terms = {own(kModel, part)};
  for (const Received& one : round.received) terms.push_back(kept(one.version, outgoing_, part));
  if (missing > 0) terms.push_back(own(*substitute_, missing * part));
  outbox.combine(kModel, terms);
  if (substitute_ && missing == 0) outbox.zero(*substitute_);
  if (round.is_last)
    for (const Received& one : round.received) outbox.drop(one.version);
  else
    last_[place].assign(round.received.begin(), round.received.end());
}

}  // namespace consim::sim
