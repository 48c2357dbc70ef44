// The parts of a Store that training tasks and optimizer steps work on.
//
//   for_each_part(store, columns, [&](bool decays, ColumnRange part, std::size_t) {
//     const std::span<float> x = span_of<float>(store, row, part);
//   });
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>

#include "sim/learning/tasks/store.h"

namespace consim::sim {

template <class T>
std::span<T> span_of(Store& store, RowId row, ColumnRange columns) {
  return {store.block<T>(row, columns), columns.size()};
}

/// Splits `columns` by whether weight decay applies, and calls use(decays, part, offset) on each
/// part.
template <class Use>
void for_each_part(const Store& store, ColumnRange columns, const Use& use) {
  for (const DecayRange& range : store.decay) {
    const ColumnRange part{std::max(range.columns.begin, columns.begin),
                           std::min(range.columns.end, columns.end)};
    if (part.begin < part.end)
      use(range.decays, part, static_cast<std::size_t>(part.begin - columns.begin));
  }
}

/// Returns the node's side effects, or null if its steps had none.
inline NodeEffects* effects_of(Store& store, NodeId node) {
  if (store.effects.empty()) return nullptr;
  NodeEffects& effects = store.effects[static_cast<std::size_t>(node)];
  return effects.any() ? &effects : nullptr;
}

}  // namespace consim::sim
