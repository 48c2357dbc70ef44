// A user's program for an earlier version: a run without learning.
#include <type_traits>

#include "scenarios/execute.h"
#include "scenarios/loading/load.h"
#include "sim/algorithms/gossip.h"
#include "sim/kernel/engine.h"
#include "sim/learning/executor.h"
#include "sim/learning/swarm.h"
#include "topologies/families/star.h"
#include "topologies/sequence.h"
#include "topologies/spec.h"

namespace sim = consim::sim;
static_assert(std::is_move_constructible_v<sim::Engine>);
static_assert(std::is_move_constructible_v<sim::Store>);
static_assert(sim::kWithQuorum == 1);

sim::Event event_of(sim::NodeId node) { return {.target = node}; }

sim::Gossip::Config with_newcomer(sim::Gossip::Newcomer one) {
  return {.steps = {5, 10},
          .clients_take_turns = false,
          .newcomers = {one},
          .begins_with_others = true};
}

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const auto star = consim::topologies::parse_topology_spec("star:n=5");
  if (!consim::topologies::make_topology(star).mixing.fixed()) return 4;
  const auto scenario = consim::scenarios::load_scenario(argv[1], {"run.steps=5"});
  const auto summary = consim::scenarios::Run(scenario, {.output = argv[2]}).execute();
  return summary.steps_done == 5 ? 0 : 3;
}
