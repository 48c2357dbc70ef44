// DivShare: asynchronous nodes send fragments of their models to random neighbors.
//
//   in each step     each of the K fragments of x_i is sent to J random neighbors
//                    x_i[k] <- the mean of x_i[k] and the fragments k received since the last
//                    step; then the gradient at x_i is computed
//                    x_i <- x_i − ηu_i
//
// Even slow links deliver some fragments in time. Traffic: J models per step. If a sender's
// fragment arrives twice before the same step, the newer one is used.
//
//   AsyncGossip run(std::make_unique<DivShare>(DivShare::Config()), w, {.steps = 1000});
//
// A node sends its fragments one at a time in random order, whatever the network's `sharing`, and
// drops those that are still queued when its step ends (sim/kernel/send_queues.h). They can still
// queue up on links that several senders share. A fragment is a random subset of each tensor. The
// published method runs on a complete graph. It also aborts the fragment in transit, which consim
// completes.
// Source: biswas2025divshare.
#pragma once

#include <memory>
#include <optional>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class DivShare final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    int pieces = 10;                 ///< K, the key `fragments`
    std::optional<int> copies = {};  ///< J; default: ⌈log₂ n⌉
    bool random_fragments = true;
    bool drop_stale = true;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const { return std::make_unique<DivShare>(*this); }
  };

  explicit DivShare(const Config& config) : config_(config) {}
  Mixing mixing() const override {
    return RandomPieces{static_cast<std::uint32_t>(config_.pieces),
                        static_cast<std::uint32_t>(config_.copies.value_or(0)),
                        config_.random_fragments, config_.drop_stale};
  }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  Config config_;
};

}  // namespace consim::sim
