// The methods that a comparison tries by default, and their candidates on a cluster.
//
//   ddp                 gradient accumulation: 1, 2, 4, … mini-batches in a step
//   gossip              D-SGD on the one-peer exponential graph, overlapped with the computation
//   local               local SGD: the period, and 8 or 32 bits
//   ddp-then-local      the same after DDP in the first phase
//   diloco              the period, the outer rate and momentum, and 8 or 32 bits
//   streaming-diloco    the same, with 2 or 4 fragments that each overlap with a whole period
//   sparseloco          the period, the outer rate, and the fraction of the entries that is sent
//
// The scenario's own algorithm takes part as it is. Periods and accumulation double until
// communication adds at most 5 % to the compute time, and 8 bits are a candidate only where the
// transfer matters beside the latency.
//
//   with_all_methods(design, {.steps = 160}, {.latency = 2, .transfer = 8, .waiting = 9.5});
#pragma once

#include <cstddef>

#include "run/compare/design.h"
#include "run/compare/method.h"

namespace consim::run {

inline constexpr std::size_t kMaxDefaultMethods = 7;  ///< that with_all_methods() adds

/// What communication costs on a cluster, in compute times of a step.
struct Overheads {
  double latency = 0, transfer = 0;  ///< of one exact average
  double waiting = 0;                ///< in each step of the baseline
};

/// Returns DDP without accumulation.
Method plain_ddp(const scenarios::Scenario& base);

/// Gives the built-in DDP its candidates, and adds the built-in methods that the options ask for,
/// except those whose names the design has. Notes name the methods that the scenario rules out, and
/// those with another workload or cluster than the baseline.
ComparisonDesign with_all_methods(ComparisonDesign design, const GivenLength& given,
                                  const Overheads& overheads);

}  // namespace consim::run
