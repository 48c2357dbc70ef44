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
// On the family `epidemic`, each step draws one regular graph on nK virtual nodes, as in the
// authors' code. A node then receives each fragment a random number of times and takes the plain
// mean (topologies/virtual_nodes.h). This preserves the average only in expectation, and mixes more
// slowly than the topology's own matrices, which the result's spectral gap describes. A fragment
// crosses the network once per receiving node; hops between a node and its virtual nodes are free.
// A fragment is a random subset of each tensor. `divshare` is an asynchronous counterpart.
// Source: biswas2025noiseless.
#pragma once

#include <memory>
#include <optional>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Shatter final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    int pieces = 8;  ///< K, the key `fragments`
    bool random_fragments = true;
    std::optional<bool> virtual_nodes = {};  ///< default: on the family `epidemic`
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const { return std::make_unique<Shatter>(*this); }
  };

  /// Requires pieces >= 1.
  explicit Shatter(std::uint16_t pieces) : pieces_{pieces} {}
  explicit Shatter(const Config& config)
      : pieces_{static_cast<std::uint16_t>(config.pieces), config.random_fragments,
                config.virtual_nodes.value_or(true)},
        needs_epidemic_(config.virtual_nodes == true) {}
  Mixing mixing() const override { return pieces_; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  ByPieces pieces_;
  bool needs_epidemic_ = false;
};

}  // namespace consim::sim
