// Two classic real-world social networks.
#pragma once

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// Zachary's karate club: 34 members and 78 friendships, with two communities around nodes 0 and 33.
//
// Nodes are in the paper's order, numbered from 0. Source: zachary1977information.
//
//   Graph graph = make_graph(Karate{});

struct Karate {
  bool operator==(const Karate&) const = default;

  static description::Part<Karate> part();
  FamilyFacts facts() const;
};

/// Returns the graph, with 34 nodes and 78 edges.
Graph make_graph(const Karate& graph);

// The Davis Southern Women graph: 18 women (nodes 0 to 17) and the 14 events (18 to 31) they
// attended, 89 edges, bipartite.
//
// The women are in the order of the book's table, followed by the events in order of date. The
// reference study uses this graph. Source: davis1941deep, kong2021consensus.
//
//   Graph graph = make_graph(DavisWomen{});

struct DavisWomen {
  bool operator==(const DavisWomen&) const = default;

  static description::Part<DavisWomen> part();
  FamilyFacts facts() const;
};

/// Returns the graph, with 32 nodes and 89 edges.
Graph make_graph(const DavisWomen& graph);

}  // namespace consim::topologies
