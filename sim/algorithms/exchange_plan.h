// The exchanges of each step of a phase, and the rounds that they consist of.
//
// The rounds of a step are numbered consecutively across its exchanges, so a Tag identifies both
// the exchange and the round. An exact average counts as one round. The last gossip exchange has as
// many rounds as the round policy decides, and the others have the policy's minimum. Numbers are
// reserved for the maximum, so that tags are known before the decision is made.
//
//   const ExchangePlan plan(rule, {0, 1000}, policy);
//   plan.place({7, 2});             // {.exchange = 0, .round = 2}
//   plan.first({7, 0}, 1);          // the tag with which exchange 1 of step 7 begins
//
// Complexity: O(exchanges per step) per call; O(1) if the variables are split into fragments.
// With a Schedule or skipped steps, the plan takes 8 bytes per step.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <variant>
#include <vector>

#include "sim/algorithms/consensus_control.h"
#include "sim/algorithms/control.h"
#include "sim/algorithms/rule.h"
#include "sim/kernel/algorithm.h"

namespace consim::sim {

// Decides the number of gossip rounds of a step: a fixed number, none because the nodes average
// exactly, or enough to reach a target consensus distance (consensus control).
//
// With control, the decision is made once per step for all nodes. An oracle decides before the
// first round, at no cost. Other estimators test after rounds, each time with a collective that all
// nodes wait for and that takes simulated time. The first test of a step makes the decision. If
// rounds are unpredictable, each test instead decides whether one more round follows.
//
//   RoundPolicy policy({.by = ConsensusControl{TargetDistance{2.5}}}, phase_start);
//   Decision decision = policy.decide(step, measured, rounds);
//   policy.rounds();                       // of the most recently decided step

/// Every exchange has this many rounds.
struct FixedRounds {
  std::uint32_t rounds = 1;
};
/// No gossip: the exact average of all nodes, by an all-reduce.
struct ExactAverage {};

/// How the nodes of a phase communicate to reach consensus.
struct Agreement {
  std::variant<FixedRounds, ExactAverage, ConsensusControl> by = FixedRounds{};
  MixingScale scale = {};  ///< applies to gossip only, not to exact averages
  LearningRate rate = {};  ///< the run's schedule, for `scale` and target schedules
};

class RoundPolicy {
 public:
  /// `start` is the first step with an exchange, where the moving averages of targets begin.
  RoundPolicy(const Agreement& agreement, std::uint32_t start);

  bool averages_exactly() const { return averages_; }
  /// Returns whether the number of rounds is decided in each step.
  bool is_decided() const { return controlled_; }
  /// Returns whether all nodes wait for the decision before the first round.
  bool decides_first() const { return controlled_ && estimates<Oracle>() && !observes(); }
  /// Returns whether a test measures the state before the round that it follows.
  bool tests_before_mixing() const { return controlled_ && estimates<Theta>(); }

  /// Returns the minimum number of rounds per exchange, which is the actual number without control.
  std::uint32_t least() const { return least_; }
  /// Returns the maximum number of rounds per exchange.
  std::uint32_t most() const { return controlled_ ? control()->rounds.most : least_; }
  /// Returns the rounds of the controlled exchange in the most recently decided step.
  std::uint32_t rounds() const { return controlled_ ? decided_ : least_; }
  /// Returns whether the nodes run a test after `made` rounds of the controlled exchange.
  bool tests_after(std::uint32_t made) const {
    if (!controlled_) return false;
    return observes() ? made >= least_
                      : sim::tests_after(control()->estimator, control()->rounds, made);
  }
  /// Returns whether the controlled exchange ends after `made` rounds.
  bool is_over_after(std::uint32_t made) const {
    return controlled_ ? stops_after(made) : made >= least_;
  }
  /// Returns the number of tests in the most recently decided step.
  std::uint32_t tests() const;
  /// Returns the collective for the test after `made` rounds, or for an oracle's decision if it is
  /// 0.
  Join test(Tag tag, std::uint32_t made) const;
  /// Returns the consensus step size γ in x <- x + γ (W − I) x.
  double scale(std::uint32_t step) const { return agreement_.scale.at(step, agreement_.rate); }

  /// Makes a step's decision. `rounds` provides the matrix W_k of its round k. The measurement was
  /// taken for the test after `made` rounds, which matters only if rounds are unpredictable.
  Decision decide(std::uint32_t step, const Measurement& measured, const StepRounds& rounds,
                  std::uint32_t made = 0);

  template <class Archive>
  void persist(Archive& archive) {
    archive(decided_, target_);
    archive.since(10, distance_);
  }
  void check_loaded() const {
    base::require_loaded(controlled_ ? decided_ <= control()->rounds.most : decided_ == 0,
                         "the rounds that were decided on");
  }

 private:
  const ConsensusControl* control() const { return std::get_if<ConsensusControl>(&agreement_.by); }
  template <class Estimate>
  bool estimates() const {
    return std::holds_alternative<Estimate>(control()->estimator);
  }
  bool observes() const { return !control()->is_predictable; }

  Decision observe(const Measurement& measured, std::uint32_t made);
  bool stops_after(std::uint32_t made) const;

  Agreement agreement_;
  std::uint32_t start_;
  // Cached from agreement_, since every message reads them.
  bool averages_, controlled_;
  std::uint32_t least_;
  std::uint32_t decided_ = 0;
  TargetState target_;
  double distance_ = 0;  ///< target of the most recently decided step
};

class ExchangePlan {
 public:
  static constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();

  /// The plan for one kind of step.
  struct Step {
    std::vector<Exchange> exchanges;
    /// For each exchange, the index of the rule's exchange that it completes; kNone if more parts
    /// follow.
    std::vector<std::size_t> of_rule;
    std::vector<std::uint32_t> first;  ///< first round of each exchange, then the end
    std::size_t controlled = kNone;    ///< the last exchange that gossips
    std::size_t measured = kNone;      ///< the last exchange of x, or else the first
    bool gossips() const { return controlled != kNone; }
    std::size_t size() const { return exchanges.size(); }
  };
  struct Place {
    std::size_t exchange = 0;  ///< size() after the last one
    std::uint32_t round = 0;   ///< counted within the exchange
  };

  struct Options {
    /// Whether the graph is the same in all rounds. If not, an exchange with both late and current
    /// variables is split in two, since they go to different neighbors.
    bool fixed = true;
    /// For each step, whether its exchanges are skipped; empty if none are.
    std::vector<bool> left_out = {};
    bool ends_round = true;  ///< whether the last step is periodic even if its round is short
  };

  ExchangePlan(const Rule& rule, StepRange steps, const RoundPolicy& policy, Options options);
  ExchangePlan(const Rule& rule, StepRange steps, const RoundPolicy& policy)
      : ExchangePlan(rule, steps, policy, Options()) {}

  StepKind kind(std::uint32_t step) const {
    return {step == begin_, period_ == 1 || (step - begin_ + 1) % period_ == 0 || step + 1 == cut_};
  }
  bool begins_round(std::uint32_t step) const {
    return period_ == 1 || (step - begin_) % period_ == 0;
  }
  const Step& of(std::uint32_t step) const {
    if (same_) return steps_.front();
    return listed_.empty() ? steps_[index(kind(step))] : distinct_[listed_[step - begin_].plan];
  }
  Place place(Tag tag) const {
    if (rounds_of_one_ > tag.round) [[likely]]
      return {0, tag.round};
    const Step& step = of(tag.step);
    if (pieces_ > 1 && step.first.back() == step.size()) return {tag.round, 0};
    std::size_t exchange = 0;
    while (exchange < step.size() && tag.round >= step.first[exchange + 1]) ++exchange;
    return {exchange, tag.round - step.first[exchange]};
  }
  const Exchange& exchange(Tag tag) const { return of(tag.step).exchanges[place(tag).exchange]; }
  /// Returns whether any variables are mixed with the previous step's matrices.
  bool is_late() const { return is_late_; }
  /// Returns the number of fragments, each of which is mixed with its own matrix.
  std::uint32_t pieces() const { return pieces_; }
  /// Returns whether any average is applied with a delay.
  bool has_delays() const { return has_delays_; }
  /// Returns the tag of an exchange's first round. `exchange` may be one past the last.
  Tag first(std::uint32_t step, std::size_t exchange) const {
    return {step, of(step).first[exchange]};
  }
  /// Returns the number of steps with gossip that precede `step` in the phase.
  std::int64_t gossips_before(std::uint32_t step) const {
    if (!listed_.empty()) return listed_[step - begin_].gossips_before;
    if (step == cut_ && cut_ > 0)
      return gossips_before(step - 1) + (of(step - 1).gossips() ? 1 : 0);
    const std::int64_t before = step - begin_, periods = before / period_;
    return (gossips_ ? before - periods : 0) + (gossips_at_period_ ? periods : 0) +
           (before > 0 ? more_at_first_ : 0);
  }
  /// Returns the first step with gossip, or the first step if there is none.
  std::uint32_t first_gossip() const;

 private:
  static std::size_t index(const StepKind& kind) {
    return (kind.first ? 2u : 0u) + (kind.periodic ? 1u : 0u);
  }

  struct Listed {
    std::uint32_t plan = 0;  ///< index in distinct_
    std::uint32_t gossips_before = 0;
  };
  void list_steps(const Rule& rule, const std::vector<bool>& left_out,
                  const std::function<Step(const std::vector<Exchange>&)>& plan_of);

  std::uint32_t begin_, end_, period_;
  std::uint32_t cut_;          ///< end_ if it cuts a round short, or else 0
  std::array<Step, 4> steps_;  ///< by kind, unless the steps are listed
  bool same_ = false;          ///< whether all steps have the same plan
  /// With a Schedule or skipped steps: an entry for each step, and one for the end.
  std::vector<Listed> listed_;
  std::vector<Step> distinct_;
  std::uint32_t rounds_of_one_ = 0;  ///< rounds per step, if every step has one exchange
  std::uint32_t pieces_ = 1;
  int more_at_first_ = 0;  ///< 1 or −1 if the first step differs from its like in gossiping
  bool gossips_ = false, gossips_at_period_ = false, is_late_ = false, has_delays_ = false;
};

}  // namespace consim::sim
