// The interface of a graph family. A family is a struct of its parameters, with
//
//   static description::Part<Ring> part();    // name and keys, for scenarios and commands
//   FamilyFacts facts() const;
//
// and free functions that build it: make_graph, round_graph, native_weights or native_rounds
// (spec.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/description/forward.h"
#include "topologies/graph_structure.h"
#include "topologies/mixing.h"

namespace consim::topologies {

/// The seed of a random graph. If it is empty, a run fills in its own (with_seed in spec.h), and
/// kDefaultSeed applies outside of runs.
using GraphSeed = std::optional<std::uint64_t>;
inline constexpr std::uint64_t kDefaultSeed = 1;

/// Whether a family defines its own mixing weights, and whether they are its default.
enum class Native : std::uint8_t { kNone, kAllowed, kDefault };

/// Properties of a topology that are known without building it.
struct FamilyFacts {
  int nodes = 1;
  bool directed = false;
  Symmetry symmetry = Symmetry::kNone;
  std::int64_t period = 1;  ///< rounds after which the graphs repeat; 0 if aperiodic
  Native native = Native::kNone;
  /// For random sequences with the default mixing rule: the smallest 1 − p such that E‖WX − X̄‖² <=
  /// (1 − p) ‖X − X̄‖² for every X. In most families this holds with equality.
  std::optional<double> mean_square_contraction = {};
  /// Expected traffic per round, for random sequences in which it varies between rounds.
  std::optional<RoundTraffic> traffic = {};
  std::string note = {};  ///< added to the note of the topology report
};

}  // namespace consim::topologies
