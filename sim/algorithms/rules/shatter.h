// Shatter: D-SGD that splits the model into fragments, and gossips each with different neighbors.
//
//   X_k <- W_k (X − ηU)_k        for each fragment k = 1, …, K, with its own matrix W_k
//
// The W_k differ if the graph is resampled in each round. A node then mixes with more peers, and
// rarely sees the whole model of any. On a periodic topology, fragment k uses the matrix of k
// rounds later. On a fixed graph, Shatter is D-SGD. The fragments of a step are sent concurrently.
// Traffic: as for D-SGD.
//
//   Gossip run(std::make_unique<Shatter>(16), epidemic, {.steps = {0, 1000}});
//
// Source: biswas2025noiseless. Checked against the authors' code (sacs-epfl/shatter), which differs
// in two ways. It draws one regular graph on nK virtual nodes, so that a node receives each
// fragment a random number of times and takes the plain mean; the W_k here mix faster. Its
// fragments are random subsets of each tensor, whereas they are contiguous here. `divshare` is an
// asynchronous counterpart.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Shatter final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    int pieces = 8;  ///< K, the key `fragments`
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const {
      return std::make_unique<Shatter>(static_cast<std::uint16_t>(pieces));
    }
  };

  /// Requires pieces >= 1.
  explicit Shatter(std::uint16_t pieces) : pieces_(pieces) {}
  Mixing mixing() const override { return ByPieces{pieces_}; }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  std::uint16_t pieces_;
};

}  // namespace consim::sim
