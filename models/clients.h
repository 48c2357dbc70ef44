// Client sampling, as in federated learning: each client has its own shard, and in each round one
// client is sampled for each node.
//
// In the round that begins at step s, node i runs client π_s(i), where π_s is a pseudo-random
// permutation of all clients (models/draws.h). Sampling is thus uniform and without replacement
// within a round. Alternatively, the caller lists the clients of each round. State stays with the
// node, unless it is declared to belong to the client (sim/learning/client_states.h and
// client_models.h).
//
//   const ClientSampler sampler({.clients = 100, .seed = 1}, {{.start = 0, .steps = 20}});
//   sampler.client({.node = 3, .step = 45});       // the client in steps 40 to 59
//   auto learner = on_nodes(std::move(learner_of_100_nodes), 10, sampler);
//
// Requires at least as many clients as nodes. Complexity: O(log phases) per mini-batch.
// Source: mcmahan2017communication.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "sim/learning/learner/learner.h"
#include "sim/learning/learner/rounds.h"

namespace consim::models {

class ClientSampler {
 public:
  struct Config {
    int clients = 1;
    std::uint64_t seed = 1;
    /// The client of each node in each round, instead of sampled ones. The list is repeated.
    std::vector<std::vector<int>> given = {};
  };
  /// A phase of equally long rounds, which lasts from step `start` until the next phase.
  struct Rounds {
    std::int64_t start = 0;
    std::int64_t steps = 1;  ///< steps per round
  };

  /// Requires phases sorted by `start`, with the first starting at step 0.
  ClientSampler(const Config& config, const std::vector<Rounds>& rounds);

  sim::NodeId client(sim::BatchPlace place) const;

 private:
  Config config_;
  sim::Rounds rounds_;
};

/// Returns a learner with `nodes` nodes that train on the mini-batches of the sampled clients.
/// `of_clients` is a learner with one node per client.
std::unique_ptr<sim::Learner> on_nodes(std::unique_ptr<sim::Learner> of_clients, int nodes,
                                       const ClientSampler& sampler);
/// Returns a learner that also has `servers`, which are ascending and must compute no gradients.
/// The k-th of the other nodes is node k of `of_workers`.
std::unique_ptr<sim::Learner> with_servers(std::unique_ptr<sim::Learner> of_workers,
                                           std::span<const sim::NodeId> servers);

}  // namespace consim::models
