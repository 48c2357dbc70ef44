// Tasks for training and mixing: gradients, optimizer steps, linear combinations and averages.
#include <algorithm>
#include <array>
#include <cmath>
#include <future>

#include "base/errors.h"
#include "sim/learning/compression.h"
#include "sim/learning/measurement.h"
#include "sim/learning/metric_tasks.h"
#include "sim/learning/moments.h"
#include "sim/learning/store.h"

namespace consim::sim {

namespace {

template <class T>
std::span<T> span_of(Store& store, RowId row, ColumnRange columns) {
  return {store.block<T>(row, columns), columns.size()};
}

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

// Splits `columns` by whether weight decay applies, and calls use(decays, part, offset) on each
// part.
template <class Use>
void for_each_part(const Store& store, ColumnRange columns, const Use& use) {
  for (const DecayRange& range : store.decay) {
    const ColumnRange part{std::max(range.columns.begin, columns.begin),
                           std::min(range.columns.end, columns.end)};
    if (part.begin < part.end)
      use(range.decays, part, static_cast<std::size_t>(part.begin - columns.begin));
  }
}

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

// Returns the node's side effects, or null if its steps had none.
NodeEffects* effects_of(Store& store, NodeId node) {
  if (store.effects.empty()) return nullptr;
  NodeEffects& effects = store.effects[static_cast<std::size_t>(node)];
  return effects.any() ? &effects : nullptr;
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

// Corrects the weight decay term: it uses the changed parameters, and is 0 in idle blocks.
template <class T>
void correct_decay(const TakeGradient& task, Store& store, const NodeEffects& effects) {
  const std::span<T> g = store.row(task.out).as<T>();
  const std::vector<float>& change = effects.last.change;
  for (const DecayRange& range : store.decay)
    if (range.decays && !change.empty())
      for (auto i = static_cast<std::size_t>(range.columns.begin);
           i < static_cast<std::size_t>(range.columns.end); ++i)
        g[i] += static_cast<T>(task.weight_decay) * static_cast<T>(change[i]);
  for (std::size_t b = 0; b < store.blocks.size(); ++b)
    if (effects.is_idle(b))
      std::fill_n(g.begin() + store.blocks[b].offset, store.blocks[b].size, T{0});
}

void finish_update(const OptimizerStep& step, RowPool& pool) {
  if (step.out != step.x) pool.release(step.x);
  if (step.holds_out) pool.release(step.out);
  for (std::size_t k = 0; k < kMaxStates; ++k)
    if (step.state[k] != kNoRow && step.state[k] != step.next_state[k]) pool.release(step.state[k]);
}

void finish_gradient(const NodeGradient& gradient, RowPool& pool) {
  pool.release(gradient.point);
  --gradient.moments->pending;
}

// Clips the gradient norm as torch.nn.utils.clip_grad_norm_ does.
template <class T>
void clip(Row gradient, double max_norm) {
  if (max_norm == 0) return;
  const std::span<T> values = gradient.as<T>();
  const double norm = std::sqrt(squared_norm<T>(values));
  const double factor = max_norm / (norm + 1e-6);
  if (factor >= 1) return;
  for (T& value : values) value *= static_cast<T>(factor);
}

// Computes the gradient and records its loss and norm. A node's gradients never run concurrently.
template <class T>
void take_gradient(const NodeGradient& task, Store& store, Workspace& workspace, Row out) {
  const auto place = static_cast<std::size_t>(task.node);
  workspace.worker->choose_model({.node = task.node, .is_own = true});
  task.moments->loss[place] += workspace.worker->loss_and_gradient(
      {task.node, task.batch}, store.row(task.point), store.buffers(task.node), out);
  if (!store.effects.empty()) store.keep_effects(task.node, workspace.worker->effects());
  if (!task.moments->gradient_square.empty())
    task.moments->gradient_square[place] += measured_square(ConstRow(out).as<T>());
  if (task.copy != kNoRow && store.row(task.copy).data() != out.data())
    std::ranges::copy(ConstRow(out).as<T>(), store.row(task.copy).as<T>().begin());
}

struct ProbedGradient {
  ConstRow values;
  ConstRow other_point;  ///< parameters after the local step
};

// Computes a probe's two extra gradients on the step's mini-batch. They use copies of the node's
// buffers and model.
template <class T>
void take_probe(const NodeGradient& task, Store& store, Workspace& workspace,
                const ProbedGradient& gradient) {
  const BatchPlace place{task.node, task.batch};
  const std::span<const T> g = gradient.values.as<T>();
  TemporaryRow memory = store.pool.temporary();
  const Row other = store.row(memory);
  std::vector<std::byte>& buffers = workspace.other_buffers;
  const auto scratch_buffers = [&] {
    const auto* from = static_cast<const std::byte*>(store.buffers(task.node).data());
    buffers.assign(from, from + store.bytes_of_buffers());
    return store.buffers_in(buffers);
  };
  const ConstRow point = store.row(task.point);
  Probe& result = task.moments->probe;
  result = {};
  const std::string attributes = store.attributes(task.node);
  workspace.worker->choose_model({.node = task.node, .attributes = attributes});
  workspace.worker->loss_and_gradient(place, gradient.other_point, scratch_buffers(), other);
  result.secant = std::sqrt(squared_distance<T>(ConstRow(other).as<T>(), g) /
                            squared_distance<T>(gradient.other_point.as<T>(), point.as<T>()));
  const double share = workspace.half_batch_share;
  if (share <= 0) return;
  workspace.worker->half_gradient(place, point, scratch_buffers(), other);
  result.noise = squared_distance<T>(ConstRow(other).as<T>(), g) * share / (1 - share);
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

void Store::keep_effects(NodeId node, StepEffects last) {
  if (effects.empty()) return;
  StepEffects& kept = effects[static_cast<std::size_t>(node)].last;
  if (!kept.change.empty())
    throw base::InputError(
        {.key = "model",
         .what = "its forward pass modifies trainable parameters in place, but the algorithm takes "
                 "a step without an optimizer update, so the change would be lost",
         .allowed = "express the constraint with torch.nn.utils.parametrize instead"});
  kept = std::move(last);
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

// Metrics use the unclipped gradient. With clipping, only `copy` holds it.
void LocalStep::run(Store& store, Workspace& workspace) const {
  const bool measures_used = gradient.copy != kNoRow && store.clip_norm == 0;
  TemporaryRow scratch = store.pool.temporary();
  const Row g = measures_used ? store.row(gradient.copy) : store.row(scratch);
  with_type(store.scalar, [&]<class T>(T) {
    take_gradient<T>(gradient, store, workspace, g);
    clip<T>(g, store.clip_norm);
  });
  update.run(store, gradient.node, store.row(gradient.point), g);
  if (gradient.probes) probe(store, workspace);
}

void LocalStep::probe(Store& store, Workspace& workspace) const {
  with_type(store.scalar, [&]<class T>(T) {
    take_probe<T>(gradient, store, workspace, {store.row(gradient.copy), store.row(update.out)});
  });
}

void LocalStep::finish(RowPool& pool) const {
  finish_gradient(gradient, pool);
  finish_update(update, pool);
}

// With weight decay, the raw gradient goes to scratch memory first.
void TakeGradient::run(Store& store, Workspace& workspace) const {
  with_type(store.scalar, [&]<class T>(T) {
    TemporaryRow scratch = store.pool.temporary();
    const Row g = weight_decay == 0 ? store.row(out) : store.row(scratch);
    take_gradient<T>(gradient, store, workspace, g);
    clip<T>(g, store.clip_norm);
    const std::span<const T> point = ConstRow(store.row(gradient.point)).as<T>();
    const T* values = ConstRow(g).as<T>().data();
    if (weight_decay != 0)
      for_each_part(store, {0, store.dimension},
                    [&](bool decays, ColumnRange part, std::size_t at) {
                      const std::span<T> to = span_of<T>(store, out, part);
                      const WeightedRow<T> plain{T{1}, values + at},
                          decay{static_cast<T>(weight_decay), &point[at]};
                      if (decays)
                        combine<T>(to, std::array{plain, decay});
                      else
                        combine<T>(to, std::array{plain});
                    });
    if (const NodeEffects* effects = effects_of(store, gradient.node); effects && weight_decay != 0)
      correct_decay<T>(*this, store, *effects);
  });
  if (gradient.probes) probe(store, workspace);
}

void TakeGradient::probe(Store& store, Workspace& workspace) const {
  with_type(store.scalar, [&]<class T>(T) {
    TemporaryRow other_point = store.pool.temporary();
    const std::span<const T> point = ConstRow(store.row(gradient.point)).as<T>();
    const ConstRow plain = store.row(gradient.copy);
    const Row other = store.row(other_point);
    combine<T>(other.as<T>(),
               std::array{WeightedRow<T>{T{1}, point.data()},
                          WeightedRow<T>{static_cast<T>(-learning_rate), plain.as<T>().data()}});
    take_probe<T>(gradient, store, workspace, {plain, other});
  });
}

void TakeGradient::finish(RowPool& pool) const { finish_gradient(gradient, pool); }

void CompressRow::run(Store& store, Workspace&) const {
  with_type(store.scalar, [&]<class T>(T) {
    const std::span<T> values = store.row(out).as<T>();
    std::ranges::copy(ConstRow(store.row(from)).as<T>(), values.begin());
    const auto* low_rank = std::get_if<LowRank>(by);
    if (low_rank == nullptr) {
      compress<T>(*by, *layout, place, values);
      return;
    }
    const std::span<T> all_factors = store.row(factors).as<T>();
    for (const ParameterBlock& block : layout->blocks) {
      const auto begin = static_cast<std::size_t>(block.offset);
      const auto size = static_cast<std::size_t>(block.size);
      power_step<T>(*low_rank, block.shape, values.subspan(begin, size),
                    all_factors.subspan(begin, size));
    }
  });
}

void ForgeRow::run(Store& store, Workspace&) const {
  if (learner != nullptr) {
    std::vector<std::byte> buffers(store.bytes_of_buffers());
    learner->initial_point(place.node, store.row(out), store.buffers_in(buffers));
    return;
  }
  with_type(store.scalar, [&]<class T>(T) {
    std::vector<const T*> rows;
    for (const RowId row : honest) rows.push_back(ConstRow(store.row(row)).as<T>().data());
    forge<T>(*attack, place, {ConstRow(store.row(own)).as<T>(), rows, store.row(out).as<T>()});
  });
}

void ForgeRow::finish(RowPool& pool) const {
  pool.release(own);
  for (const RowId row : honest) pool.release(row);
}

template <class T>
void MapRows::evaluate(std::span<const T> x, std::span<const T> y, std::span<T> result) const {
  const auto floor = static_cast<T>(least);
  const auto each = [&](const auto& f) { std::ranges::transform(x, y, result.begin(), f); };
  switch (function) {
    case Function::kProduct:
      each([](T p, T q) { return p * q; });
      return;
    case Function::kGreatest:
      each([&](T p, T q) { return std::max({p, q, floor}); });
      return;
    case Function::kOverRoot:
      each([&](T p, T q) { return p / std::sqrt(std::max(q, floor)); });
      return;
    case Function::kSign:
      each([](T p, T) { return p > 0 ? T{1} : p < 0 ? T{-1} : p; });
      return;
    case Function::kUnit: {
      const double norm = std::sqrt(squared_norm<T>(x));
      const double scale = norm > 0 ? 1 / norm : 0;
      each([&](T p, T) { return static_cast<T>(scale * static_cast<double>(p)); });
      return;
    }
  }
}

void MapRows::run(Store& store, Workspace&) const {
  with_type(store.scalar, [&]<class T>(T) {
    evaluate<T>(ConstRow(store.row(a)).as<T>(), ConstRow(store.row(b)).as<T>(),
                store.row(out).as<T>());
  });
}

void MapRows::finish(RowPool& pool) const {
  for (const RowId row : {a, b, replaced})
    if (row != kNoRow) pool.release(row);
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

void StepAlong::finish(RowPool& pool) const {
  finish_update(update, pool);
  pool.release(direction);
}

// Terms with weight 0 are skipped, since 0·x would propagate NaN and infinity and affect signed
// zeros.
template <class T>
void WeightedSum::add_up(Store& store, ColumnRange some) const {
  std::vector<WeightedRow<T>> rows;
  rows.reserve(terms.size());
  for (const auto& [row, weight] : terms)
    if (weight != 0) rows.push_back({static_cast<T>(weight), store.block<T>(row, some)});
  const std::span<T> result = span_of<T>(store, out, some);
  if (rows.empty())
    std::ranges::fill(result, T{0});
  else
    combine<T>(result, rows);
  if (fragment_of == nullptr) return;
  const T* before = replaced == kNoRow ? nullptr : store.block<T>(replaced, some);
  const std::uint16_t* owner = fragment_of + some.begin;
  for (std::size_t k = 0; k < result.size(); ++k)
    if (owner[k] != fragment) result[k] = before == nullptr ? T{0} : before[k];
}

template <class T>
void WeightedSum::keep(Store& store, ColumnRange some) const {
  const std::span<T> result = span_of<T>(store, out, some);
  if (replaced == kNoRow)
    std::ranges::fill(result, T{0});
  else
    std::ranges::copy(span_of<T>(store, replaced, some), result.begin());
}

template <class T>
void WeightedSum::measure_displacement(Store& store, ColumnRange block) const {
  if (displacement != nullptr) add_displacement(store, replaced, out, block, displacement);
}

void WeightedSum::run(Store& store, ColumnRange block) const {
  with_type(store.scalar, [&]<class T>(T) {
    const ColumnRange summed = common(block, columns);
    if (summed.size() > 0) add_up<T>(store, summed);
    if (summed.size() < block.size()) {
      keep<T>(store, common(block, {0, columns.begin}));
      keep<T>(store, common(block, {columns.end, store.dimension}));
    }
    measure_displacement<T>(store, block);
  });
}

void WeightedSum::finish(RowPool& pool) const {
  if (replaced != kNoRow) pool.release(replaced);
  for (const WeightedVersion& term : terms) pool.release(term.row);
  if (moments != nullptr) --moments->pending;
}

void AggregateRows::run(Store& store, Workspace&) const {
  const ColumnRange all{0, store.dimension};
  with_type(store.scalar, [&]<class T>(T) {
    std::vector<WeightedRow<T>> from;
    from.reserve(rows.terms.size());
    for (const auto& [row, weight] : rows.terms)
      from.push_back({static_cast<T>(weight), store.block<T>(row, all)});
    aggregate<T>(by, from, span_of<T>(store, rows.out, all));
  });
  if (rows.displacement != nullptr)
    add_displacement(store, rows.replaced, rows.out, all, rows.displacement);
}

void Average::run(Store& store, ColumnRange columns) const {
  with_type(store.scalar, [&]<class T>(T) {
    std::vector<const T*> from;
    from.reserve(rows.size());
    for (const RowId row : rows) from.push_back(store.block<T>(row, columns));
    average<T>(span_of<T>(store, out, columns), from);
  });
}

void Average::finish(RowPool& pool) const {
  for (const RowId row : rows) pool.release(row);
}

}  // namespace consim::sim
