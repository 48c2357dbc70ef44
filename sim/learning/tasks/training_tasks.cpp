// Tasks for training and mixing: gradients, linear combinations and averages.
#include <algorithm>
#include <array>
#include <cmath>

#include "base/errors.h"
#include "sim/learning/operations/compression.h"
#include "sim/learning/schedules/measurement.h"
#include "sim/learning/tasks/metric_tasks.h"
#include "sim/learning/tasks/moments.h"
#include "sim/learning/tasks/store_views.h"

namespace consim::sim {

namespace {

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
  if (!task.probes) workspace.before_last_call();
  task.moments->loss[place] += workspace.worker->loss_and_gradient(
      {task.node, task.batch}, store.row(task.point), store.buffers(task.node), out);
  if (!store.effects.empty()) {
    StepEffects effects = workspace.worker->effects();
    task.moments->take_values(task.node, effects);
    store.keep_effects(task.node, std::move(effects));
  }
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

// Metrics use the unclipped gradient. With clipping, only `copy` holds it.
void LocalStep::run(Store& store, Workspace& workspace) const {
  const bool measures_used = gradient.copy != kNoRow && gradient.clip_norm == 0;
  TemporaryRow scratch = store.pool.temporary();
  const Row g = measures_used ? store.row(gradient.copy) : store.row(scratch);
  with_type(store.scalar, [&]<class T>(T) {
    take_gradient<T>(gradient, store, workspace, g);
    clip<T>(g, gradient.clip_norm);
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
    clip<T>(g, gradient.clip_norm);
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
    case Function::kMultiply:
      each([](T p, T q) { return p * q; });
      return;
    case Function::kMaximum:
      each([&](T p, T q) { return std::max({p, q, floor}); });
      return;
    case Function::kDivSqrt:
      each([&](T p, T q) { return p / std::sqrt(std::max(q, floor)); });
      return;
    case Function::kSign:
      each([](T p, T) { return p > 0 ? T{1} : p < 0 ? T{-1} : p; });
      return;
    case Function::kNormalize: {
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

void WeightedSum::run(Store& store, ColumnRange block) const {
  with_type(store.scalar, [&]<class T>(T) {
    const ColumnRange summed = common(block, columns);
    if (summed.size() > 0) add_up<T>(store, summed);
    if (summed.size() < block.size()) {
      keep<T>(store, common(block, {0, columns.begin}));
      keep<T>(store, common(block, {columns.end, store.dimension}));
    }
  });
  if (displacement != nullptr) add_displacement(store, replaced, out, block, displacement);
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
