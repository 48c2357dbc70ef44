// Byzantine attacks. Byzantine nodes follow the protocol, but send forged values or train on wrong
// labels. Metrics cover only the honest nodes. Instead of each variable x, a Byzantine node sends:
//
//   sign_flipping    −s x      the negated and scaled value
//   noise            x + σz    z is standard normal, drawn for each step and variable
//   stale            x_0       the node's initial parameters
//   mimic            x_h       the value of the first honest node
//   alie             m − zσ    m and σ are the coordinate-wise mean and standard deviation over the
//                              honest nodes; close enough to look honest ("A Little Is Enough")
//   ipm              −εm       inner product manipulation
//   label_flipping   x         trained on class C − 1 − c instead of c
//
// Byzantine nodes are omniscient: they see what all honest nodes send in the same round
// (lock_step.h; run/notes/algorithm_notes.h has the exceptions). They send the same value to all
// receivers. Some algorithms hold a variable only while sending it; if an attack needs it from
// honest nodes and none holds it, the node sends its own value.
//
//   const std::vector<NodeId> nodes = attackers(FlippedSigns{.fraction = 0.2}, 10, seed);
//
// Source: xie2020fall (IPM), baruch2019little (ALIE), karimireddy2022byzantine (mimic).
#pragma once

#include <cstdint>
#include <span>
#include <variant>
#include <vector>

#include "base/description/forward.h"
#include "base/node.h"
#include "sim/learning/operations/compression.h"

namespace consim::sim {

/// Selects the Byzantine nodes: those listed in `nodes`, or else round(fraction·n) drawn from the
/// seed.
struct AttackingNodes {
  double fraction = 0.1;
  std::vector<int> nodes = {};
  bool operator==(const AttackingNodes&) const = default;
};

struct NoAttack {
  bool operator==(const NoAttack&) const = default;
  static description::Part<NoAttack> part();
};
struct FlippedSigns : AttackingNodes {
  double scale = 1;  ///< s
  bool operator==(const FlippedSigns&) const = default;
  static description::Part<FlippedSigns> part();
};
struct AddedNoise : AttackingNodes {
  double deviation = 1;  ///< σ
  bool operator==(const AddedNoise&) const = default;
  static description::Part<AddedNoise> part();
};
struct OldModels : AttackingNodes {
  bool operator==(const OldModels&) const = default;
  static description::Part<OldModels> part();
};
struct CopiedModels : AttackingNodes {
  bool operator==(const CopiedModels&) const = default;
  static description::Part<CopiedModels> part();
};
struct ALittle : AttackingNodes {
  static constexpr double kAuto = 0;  ///< "auto" in a scenario; the run replaces it by alie_z()
  double deviations = 1.5;            ///< z
  bool unbiased = false;  ///< divide the variance by one less than the number of honest nodes
  bool operator==(const ALittle&) const = default;
  static description::Part<ALittle> part();
};
struct InnerProduct : AttackingNodes {
  double scale = 0.5;  ///< ε
  bool operator==(const InnerProduct&) const = default;
  static description::Part<InnerProduct> part();
};
struct FlippedLabels : AttackingNodes {
  bool operator==(const FlippedLabels&) const = default;
  static description::Part<FlippedLabels> part();
};

using Attack = std::variant<NoAttack, FlippedSigns, AddedNoise, OldModels, CopiedModels, ALittle,
                            InnerProduct, FlippedLabels>;

/// Returns the Byzantine nodes in ascending order. At least one node stays honest. Requires that
/// listed nodes exist.
std::vector<base::NodeId> attackers(const Attack& attack, int nodes, std::uint64_t seed);

/// Returns ALIE's z = Φ⁻¹((n − f − s)/(n − f)) for f of n nodes, where s = ⌊n/2⌋ + 1 − f honest
/// ones are missing for a majority. It is 0 or negative for f <= 2 if n is even, and for f = 1 if n
/// is odd. Returns NaN unless n >= 3 and f <= n/2.
double alie_z(int nodes, int byzantine);

/// Whether the attack sends something other than the node's own values.
inline bool forges(const Attack& attack) {
  return !std::holds_alternative<NoAttack>(attack) &&
         !std::holds_alternative<FlippedLabels>(attack);
}

/// Whether the forged value depends on the honest nodes' values.
inline bool needs_others(const Attack& attack) {
  return std::holds_alternative<CopiedModels>(attack) || std::holds_alternative<ALittle>(attack) ||
         std::holds_alternative<InnerProduct>(attack);
}

/// Inputs and output of an attack, all of the same length.
template <class T>
struct AttackRows {
  std::span<const T> own;
  std::span<const T* const> honest;  ///< rows of the honest nodes, at least one
  std::span<T> out;                  ///< sent instead of `own`
};

/// Computes the forged row, for the attacks FlippedSigns, AddedNoise, ALittle and InnerProduct.
template <class T>
void forge(const Attack& attack, const CompressionPlace& place, const AttackRows<T>& rows);

}  // namespace consim::sim
