// Splits a model into K fragments that each hold a random 1/K of every tensor.
//
// The split depends only on the seed, K and the tensors' sizes, so all nodes and steps share it.
// The fragments' sizes differ by at most one element, within each tensor and in total.
//
//   const auto fragment_of = random_fragments(layout, 8, seed);
//   fragment_of[column] == 3;       // whether fragment 3 has this parameter
//
// Complexity: O(d) time, and 2 bytes per parameter.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/random.h"
#include "sim/learning/learner/learner.h"

namespace consim::sim {

/// Returns the fragment of each column. Requires count >= 1.
inline std::vector<std::uint16_t> random_fragments(const ParameterLayout& layout,
                                                   std::uint16_t count, std::uint64_t seed) {
  std::vector<std::uint16_t> fragment_of(static_cast<std::size_t>(layout.dimension));
  for (std::size_t column = 0; column < fragment_of.size(); ++column)
    fragment_of[column] = static_cast<std::uint16_t>(column % count);
  base::RandomStream random(seed, base::Purpose::kFragments);
  for (const ParameterBlock& block : layout.blocks)
    random.shuffle(
        std::span(fragment_of.data() + block.offset, static_cast<std::size_t>(block.size)));
  return fragment_of;
}

}  // namespace consim::sim
