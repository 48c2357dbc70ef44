// Runs an optimizer step on a node's rows, with a built-in optimizer or with the user's.
#include <algorithm>
#include <future>
#include <utility>

#include "sim/learning/tasks/moments.h"
#include "sim/learning/tasks/store_views.h"

namespace consim::sim {

namespace {

// Returns the output row of the k-th optimizer state, initialized with its previous values or
// zeros.
template <class T>
std::span<T> state_of_step(const OptimizerStep& step, std::size_t k, Store& store,
                           ColumnRange columns) {
  if (step.next_state[k] == kNoRow) return {};
  const std::span<T> next = span_of<T>(store, step.next_state[k], columns);
  if (step.state[k] == kNoRow)
    std::ranges::fill(next, T{0});
  else if (step.state[k] != step.next_state[k])
    std::ranges::copy(span_of<T>(store, step.state[k], columns), next.begin());
  return next;
}

template <class T>
struct Direction {
  std::span<const T> point;  ///< parameters at which it was computed
  std::span<const T> values;
};

// Requires whole blocks if the optimizer updates matrices.
template <class T>
void take_step(const OptimizerStep& step, Store& store, ColumnRange columns,
               const Direction<T>& along) {
  const Optimizer decaying =
      step.is_decayed ? without_decay_in_gradient(*step.optimizer) : *step.optimizer;
  std::int64_t height = 0;
  const auto update_part = [&](bool decays, ColumnRange part, std::size_t place) {
    StepRows<T> rows{.point = along.point.subspan(place, part.size()),
                     .x = span_of<T>(store, step.x, part),
                     .gradient = along.values.subspan(place, part.size()),
                     .out = span_of<T>(store, step.out, part),
                     .height = height};
    for (std::size_t k = 0; k < kMaxStates; ++k)
      rows.state[k] = state_of_step<T>(step, k, store, part);
    std::visit([&](const auto& optimizer) { update(optimizer, step.size, rows); },
               decays ? decaying : without_decay(decaying));
  };
  if (!updates_matrices(decaying)) return for_each_part(store, columns, update_part);
  for (const ParameterBlock& block : store.blocks) {
    if (block.offset < columns.begin || block.offset >= columns.end) continue;
    CONSIM_ASSERT(block.offset + block.size <= columns.end, block.offset, columns.end);
    const auto* muon = std::get_if<Muon>(&decaying);
    const bool is_left = muon != nullptr && muon->leaves_to_adamw(block.name);
    height = block.shape.size() > 1 && !is_left ? block.shape.front() : 0;
    for_each_part(store, {block.offset, block.offset + block.size},
                  [&](bool decays, ColumnRange part, std::size_t) {
                    update_part(decays, part, static_cast<std::size_t>(part.begin - columns.begin));
                  });
  }
}

// Takes the step on all columns, which several threads share if it is element-wise.
template <class T>
void take_shared_step(const OptimizerStep& step, Store& store, const Direction<T>& along) {
  const int threads = updates_matrices(*step.optimizer) ? 1 : store.threads_per_update;
  const auto take_share = [&](int k) {
    const auto edge = [&](int at) {
      return std::min(store.dimension, pieces(store.dimension) * at / threads * kPiece);
    };
    const auto begin = static_cast<std::size_t>(edge(k));
    take_step<T>(step, store, {edge(k), edge(k + 1)},
                 {along.point.subspan(begin), along.values.subspan(begin)});
  };
  std::vector<std::future<void>> others;
  for (int k = 1; k < threads; ++k) others.push_back(std::async(std::launch::async, take_share, k));
  take_share(0);
  for (std::future<void>& other : others) other.get();
}

// Computes out = values + change. An empty `change` counts as 0.
template <class T>
void add_change(std::span<T> out, std::span<const T> values, const std::vector<float>& change) {
  for (std::size_t i = 0; i < out.size(); ++i)
    out[i] = change.empty() ? values[i] : values[i] + static_cast<T>(change[i]);
}

template <class T>
bool is_skipped(const NodeEffects& effects, std::size_t block, std::span<const T> direction) {
  return effects.is_idle(block) && std::ranges::all_of(direction, [](T v) { return v == 0; });
}

// The optimizer gets a copy of the direction, since PyTorch's may overwrite it.
template <class T>
void take_custom_step(const OptimizerStep& step, Store& store, std::span<const T> direction,
                      NodeId node) {
  NodeEffects& effects = store.effects.at(static_cast<std::size_t>(node));
  const std::vector<float> change = std::exchange(effects.last.change, {});
  if (step.out != step.x || !change.empty())
    add_change<T>(store.row(step.out).as<T>(), store.row(step.x).as<T>(), change);
  std::vector<std::int32_t> idle;
  for (const std::int32_t index : effects.last.idle) {
    const auto b = static_cast<std::size_t>(index);
    const ParameterBlock& block = store.blocks.at(b);
    if (is_skipped(effects, b,
                   direction.subspan(static_cast<std::size_t>(block.offset),
                                     static_cast<std::size_t>(block.size))))
      idle.push_back(index);
  }
  TemporaryRow copy = store.pool.temporary();
  std::ranges::copy(direction, store.row(copy).as<T>().begin());
  store.optimizers->update(store.begin_custom_update(step, node, std::move(idle)),
                           store.row(step.out), store.row(copy));
}

// Performs an optimizer step on a whole row, with the formulas of node_effects.h.
template <class T>
void take_step_with_effects(OptimizerStep step, Store& store, Direction<T> along, NodeId node) {
  if (store.optimizers) return take_custom_step<T>(step, store, along.values, node);
  if (effects_of(store, node) == nullptr) return take_shared_step<T>(step, store, along);
  NodeEffects& effects = *effects_of(store, node);
  const std::vector<float> change = std::exchange(effects.last.change, {});
  std::vector<T> changed_point(change.size());
  add_change<T>(changed_point, along.point, change);
  if (!change.empty()) along.point = changed_point;
  add_change<T>(store.row(step.out).as<T>(), store.row(step.x).as<T>(), change);
  step.x = step.out;
  for (std::size_t b = 0; b < store.blocks.size(); ++b) {
    const ParameterBlock& block = store.blocks[b];
    const ColumnRange columns{block.offset, block.offset + block.size};
    const auto at = static_cast<std::size_t>(block.offset);
    const Direction<T> part{along.point.subspan(at, columns.size()),
                            along.values.subspan(at, columns.size())};
    if (is_skipped(effects, b, part.values)) {
      effects.skipped.resize(store.blocks.size());
      ++effects.skipped[b];
      for (std::size_t k = 0; k < kMaxStates; ++k) state_of_step<T>(step, k, store, columns);
      continue;
    }
    OptimizerStep own = step;
    if (!effects.skipped.empty()) own.size.count -= effects.skipped[b];
    take_step<T>(own, store, columns, part);
  }
}

// A client's optimizer brings its own counts of skipped updates, and a new one has none.
template <class T>
void take_whole_step(const OptimizerStep& step, Store& store, Direction<T> along, NodeId node) {
  if (store.effects.empty()) return take_step_with_effects<T>(step, store, along, node);
  auto& skipped = store.effects[static_cast<std::size_t>(node)].skipped;
  if (step.client_skipped != nullptr) skipped.swap(*step.client_skipped);
  if (step.size.count == 1) skipped.clear();
  take_step_with_effects<T>(step, store, along, node);
  if (step.client_skipped != nullptr) skipped.swap(*step.client_skipped);
}

}  // namespace

std::vector<DecayRange> decay_ranges(const ParameterLayout& layout, bool decay_norms_and_biases) {
  if (decay_norms_and_biases) return {{{0, layout.dimension}, true}};
  std::vector<DecayRange> ranges;
  for (const ParameterBlock& block : layout.blocks) {
    const bool decays = block.shape.size() > 1;
    if (ranges.empty() || ranges.back().decays != decays)
      ranges.push_back({{block.offset, block.offset}, decays});
    ranges.back().columns.end = block.offset + block.size;
  }
  return ranges;
}

NodeOptimizers::Update Store::begin_custom_update(const OptimizerStep& step, NodeId node,
                                                  std::vector<std::int32_t> idle) {
  const NodeId owner = step.client < 0 ? node : nodes + step.client;
  if (step.size.count == 1) optimizers->load(owner, {});
  return {owner,           step.number, step.size.count, step.size.learning_rate,
          std::move(idle), node,        buffers(node)};
}

void OptimizerStep::run(Store& store, NodeId node, ConstRow point, ConstRow direction) const {
  with_type(store.scalar, [&]<class T>(T) {
    take_whole_step<T>(*this, store, {point.as<T>(), direction.as<T>()}, node);
  });
}

void StepAlong::run(Store& store, ColumnRange columns) const {
  with_type(store.scalar, [&]<class T>(T) {
    take_step<T>(update, store, columns,
                 {span_of<T>(store, update.x, columns), span_of<T>(store, direction, columns)});
  });
}

void StepAlongMatrices::run(Store& store, Workspace&) const {
  step.update.run(store, node, store.row(step.update.x), store.row(step.direction));
}

}  // namespace consim::sim
