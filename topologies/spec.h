// The specification of a topology: a graph family with its parameters, and a mixing rule.
//
// topology_format() reads both the scenario's [topology] table and the command-line form
// `torus:rows=4,cols=8,mixing=uniform`. The keys are `family`, the family's own keys (see its
// part()) and `mixing`. `n` is short for `nodes`, and `file` for `path`. If a path is given, the
// family defaults to `file`. The command-line form can't express a path that contains a comma.
//
// The default mixing rule is native if the family defines its own weights, and otherwise metropolis
// for undirected graphs and uniform for directed ones.
//
//   TopologySpec spec = parse_topology_spec("ring:n=32");   // InputError lists all problems
//   to_string(spec);                                        // "ring:nodes=32", parses back
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "base/description/forward.h"
#include "base/errors.h"
#include "base/large_variant.h"
#include "topologies/families/alternating.h"
#include "topologies/families/base_graph.h"
#include "topologies/families/cliques.h"
#include "topologies/families/de_bruijn.h"
#include "topologies/families/equitopo.h"
#include "topologies/families/expanders.h"
#include "topologies/families/exponential.h"
#include "topologies/families/graph_file.h"
#include "topologies/families/hypercube.h"
#include "topologies/families/matcha.h"
#include "topologies/families/random_graphs.h"
#include "topologies/families/random_pairs.h"
#include "topologies/families/ring.h"
#include "topologies/families/social_networks.h"
#include "topologies/families/torus.h"
#include "topologies/families/trees.h"
#include "topologies/graph_structure.h"
#include "topologies/mixing.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

using Family = base::LargeVariant<std::variant<
    Ring, Path, Star, Complete, Torus, Hypercube, Exponential, BalancedTree, BinaryTree,
    RandomRegular, ErdosRenyi, WattsStrogatz, BarabasiAlbert, RandomGeometric, StochasticBlock,
    RingOfCliques, Barbell, Margulis, Paley, DeBruijn, Kautz, Karate, DavisWomen,
    OnePeerExponential, InnerOuterExponential, OnePeerHypercube, BipartiteExponential,
    RandomMatching, Epidemic, BaseGraph, EquiStatic, EquiDyn, Matcha, Alternating, GraphFile>>;

struct TopologySpec {
  Family family;
  Mixing mixing;
  bool operator==(const TopologySpec&) const = default;
};

/// Returns the format of a topology table. Relative paths are resolved against the reader's
/// directory; if there is none, they stay relative.
description::Format<TopologySpec> topology_format();

/// A key and its value, as given on the command line.
struct TopologyOption {
  std::string key;
  std::string value;
};

/// Parses `family:key=value,…`. Options in `overrides` (such as --mixing) replace those with the
/// same key. Throws InputError, with `text` as the file name. Relative paths are resolved
/// against `directory`.
TopologySpec parse_topology_spec(std::string_view text,
                                 std::span<const TopologyOption> overrides = {},
                                 const std::string& directory = {});

/// Parses a spec that is the value of a key, with the directory and the file access of `at`.
TopologySpec parse_nested_spec(std::string_view text, const description::At& at);
/// Returns the paths of all graph and weight files that a spec names, including nested specs.
std::vector<std::string> files_of(const TopologySpec& spec);

/// Returns the spec with `seed` for each random graph that has no seed, including nested ones.
/// Throws InputError if MATCHA can't use the resulting base graph.
TopologySpec with_seed(TopologySpec spec, std::uint64_t seed);

/// Returns whether the family has a seed, and leaves it to the run.
bool uses_run_seed(const TopologySpec& spec);

/// Returns the command-line form, without keys at their defaults. It parses back to the same spec.
std::string to_string(const TopologySpec& spec);

FamilyFacts facts(const TopologySpec& spec);
/// Returns the default mixing rule of a family.
Mixing default_mixing(const FamilyFacts& facts);
/// Returns whether a path contains a comma, in which case to_string(spec) can't be parsed back.
bool has_comma_in_path(const TopologySpec& spec);
std::string family_name(const TopologySpec& spec);
int nodes(const TopologySpec& spec);
bool is_directed(const TopologySpec& spec);

/// Returns the graph of a round, which is always the same for a static topology. Requires round >=
/// 0.
Graph make_graph(const TopologySpec& spec, std::int64_t round = 0);
/// Returns the mixing matrix of a round. Requires round >= 0.
MixingMatrix mixing_matrix(const TopologySpec& spec, std::int64_t round = 0);

/// A spec together with the graph and the mixing matrices built from it.
struct Topology {
  TopologySpec spec;
  Graph graph;  ///< union of the edges over one period; round 0 if aperiodic
  MixingSequence mixing;
  std::string note = {};  ///< describes any adjustment to weights read from a file
};

/// Builds a topology, in O(n + E) time and memory per round of the period (4 bytes per edge
/// endpoint, 16 per weight). Throws InputError if a file in the spec is unreadable or doesn't match
/// the graph.
Topology make_topology(const TopologySpec& spec);

/// Checks all rounds of a period and returns the worst values. The topology counts as connected if
/// the union of its rounds is. For an aperiodic sequence, only round 0 is checked, and connectivity
/// is assumed.
MixingCheck check_mixing(const Topology& topology);

}  // namespace consim::topologies

extern template class consim::base::LargeVariant<consim::topologies::Family::Variant>;
