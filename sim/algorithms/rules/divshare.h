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
// With `drop_stale`, a node sends its fragments one at a time in random order, and drops those that
// are still queued when its step ends (sim/kernel/send_queues.h). Otherwise they pile up on a slow
// link, and all count as traffic. With `random_fragments`, a fragment is a random subset of each
// tensor instead of a contiguous range. The published method has both, on a complete graph with
// J = ⌈log₂ n⌉. It also aborts the fragment in transit, which consim completes.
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
    int pieces = 10;  ///< K, the key `fragments`
    int copies = 1;   ///< J
    bool random_fragments = false;
    std::optional<bool> drop_stale = {};  ///< unset: false, with a note on slow links
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const { return std::make_unique<DivShare>(*this); }
  };

  explicit DivShare(const Config& config) : config_(config) {}
  Mixing mixing() const override {
    return RandomPieces{static_cast<std::uint32_t>(config_.pieces),
                        static_cast<std::uint32_t>(config_.copies), config_.random_fragments,
                        config_.drop_stale.value_or(false)};
  }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  Config config_;
};

}  // namespace consim::sim
