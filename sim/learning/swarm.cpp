#include "sim/learning/swarm.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <limits>
#include <numeric>
#include <utility>

#include "base/check.h"
#include "sim/learning/evaluation.h"

namespace consim::sim {
namespace {

// Hashes rows as if they were contiguous in memory.
class JoinedRows {
 public:
  explicit JoinedRows(base::Hash64& hash) : hash_(hash) {}
  ~JoinedRows() { hash_.add_bytes(&word_, filled_); }
  JoinedRows(const JoinedRows&) = delete;
  JoinedRows& operator=(const JoinedRows&) = delete;

  void add(const std::byte* data, std::size_t size) {
    while (size > 0) {
      const std::size_t part = std::min(size, sizeof word_ - filled_);
      std::memcpy(reinterpret_cast<std::byte*>(&word_) + filled_, data, part);
      data += part;
      size -= part;
      filled_ += part;
      if (filled_ < sizeof word_) continue;
      hash_.add(word_);
      word_ = filled_ = 0;
    }
  }

 private:
  base::Hash64& hash_;
  std::uint64_t word_ = 0;
  std::size_t filled_ = 0;  ///< bytes of word_ filled so far
};

std::vector<MembershipSpan> without_attackers(std::vector<MembershipSpan> stays,
                                              std::span<const NodeId> attackers) {
  constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();
  for (const NodeId node : attackers) {
    std::erase_if(stays, [&](const MembershipSpan& stay) { return stay.node == node; });
    stays.push_back({.node = node, .from = kNever});
  }
  return stays;
}

}  // namespace

// A row has one reference for each node variable and each message variable that it holds, and one
// for each task that reads it. A task holds no reference to its output row, so code that releases a
// row must either run after the row's writer or know that another reference remains.

Swarm::Swarm(const Learner& learner, const Config& config)
    : Swarm(learner, config, config.variables) {}

Swarm::Swarm(const Learner& learner, const Config& config, Variables all)
    : config_(config),
      measured_(learner.nodes(),
                config.client ? config.stays : without_attackers(config.stays, config.attackers)),
      work_(learner, config.threads),
      states_(declare_states(all, config.optimizer, config.changes)),
      versions_(learner.nodes(), all.size()),
      measures_(work_, {config.plan, config.gradients, measured_}),
      nodes_(static_cast<std::size_t>(learner.nodes())) {
  work_.store.decay = decay_ranges(learner.layout(), config.decay_norms_and_biases);
  work_.store.clip_norm = config.clip_norm;
  auto guard = work_.lock();
  std::vector<RowId> points;
  const Members members(learner.nodes(), config.stays);
  for (NodeId i = 0; i < learner.nodes(); ++i) {
    points.push_back(row_of(i, kModel) = take(guard));
    nodes_[static_cast<std::size_t>(i)].step = members.first_step(i);
    learner.initial_point(i, work_.store.row(points.back()), work_.store.buffers(i));
  }
  measures_.begin(guard, points);
}

std::size_t Swarm::max_rows() const {
  const std::size_t kept = states_.size() + config_.variables.count_private();
  const std::size_t exchanged = versions_.variables() - 1 - kept;  // all but the gradient
  const std::size_t per_node = 3 * exchanged + kept;
  return per_node * nodes_.size() + measures_.kept_rows();
}

// Returns a fresh row. At the limit, it waits until tasks have freed a batch of rows, which also
// bounds how far issuing runs ahead. If messages in flight hold more rows, the pool grows.
RowId Swarm::take(Lock& guard) {
  const RowPool& pool = work_.store.pool;
  const std::size_t limit = max_rows();
  const std::size_t enough = limit - (nodes_.size() + 1) / 2;
  if (pool.in_use() >= limit) work_.help_until(guard, [&] { return pool.in_use() <= enough; });
  return work_.store.take();
}

// Returns a new row of zeros, for a variable that has not been written yet.
RowId Swarm::zeros(Lock& guard) {
  const RowId row = take(guard);
  WeightedSum nothing{.columns = {0, work_.store.dimension}};
  nothing.out = row;
  work_.store.writer(row) = work_.submit(std::move(nothing), {});
  return row;
}

bool Swarm::can_release(RowId row) {
  return row == kNoRow || work_.store.pool.uses(row) > 1 ||
         !work_.is_pending(work_.store.writer(row));
}

// Releases a reference. If it is the last one, waits for the row's writer first.
void Swarm::retire(Lock& guard, RowId row) {
  if (row == kNoRow) return;
  if (!can_release(row)) work_.wait_for(guard, std::array{work_.store.writer(row)});
  work_.store.pool.release(row);
}

void Swarm::compute(NodeId id, std::uint32_t batch) {
  auto guard = work_.lock();
  Node& node = at(id);
  CONSIM_ASSERT(node.pending == 0, id, batch);
  RowId& gradient = row_of(id, kGradient);
  retire(guard, gradient);
  gradient = row_of(id, kModel);
  work_.store.pool.use(gradient);
  node.batch = batch;
  node.pending = 1;
}

// Describes the pending gradient, and takes over the reference to its parameters.
NodeGradient Swarm::pending_gradient(Lock& guard, NodeId id) {
  Node& node = at(id);
  CONSIM_ASSERT(node.pending == 1, id);
  StepMoments& moments = measures_.at(static_cast<std::uint32_t>(node.step));
  const bool is_measured = measured_.has(id, node.step);
  NodeGradient gradient{.node = id,
                        .batch = static_cast<std::uint32_t>(node.batch),
                        .point = std::exchange(row_of(id, kGradient), kNoRow),
                        .probes = is_measured && measures_.probing_node(node.step) == id,
                        .moments = &moments};
  if (is_measured && (moments.probed || moments.recorded)) gradient.copy = take(guard);
  node.pending = 0;
  if (is_measured) ++moments.gradients;
  return gradient;
}

// A node's gradients run sequentially, because they update its buffers.
TaskRef Swarm::submit_gradient(const NodeGradient& gradient, TensorTask&& task) {
  Store& store = work_.store;
  Store::BufferTasks& buffers = store.buffer_tasks(gradient.node);
  after_.insert(after_.end(),
                {store.writer(gradient.point), buffers.writer, buffers.fold, buffers.evaluation});
  ++gradient.moments->pending;
  const TaskRef ref = work_.submit(std::move(task), after_);
  buffers.writer = ref;
  if (gradient.copy == kNoRow) return ref;
  store.writer(gradient.copy) = ref;
  measures_.fold(*gradient.moments, gradient.moments->gradient, gradient.copy);
  store.pool.release(gradient.copy);
  return ref;
}

// Materializes the pending gradient as a row, if there is one.
void Swarm::take_gradient(Lock& guard, NodeId id) {
  if (at(id).pending == 0) return;
  const std::int64_t step = at(id).step;
  TakeGradient task{
      .gradient = pending_gradient(guard, id),
      .out = take(guard),
      .weight_decay = decays_parameters(step) ? 0 : decay_in_gradient(optimizer(step)),
      .learning_rate = learning_rate(step)};
  row_of(id, kGradient) = task.out;
  after_.clear();
  work_.store.writer(task.out) = submit_gradient(task.gradient, task);
}

// With combine-then-adapt, the current x is the result of mixing, so it is measured here. The
// update waits for this fold, so that it can still overwrite x in place.
TaskRef Swarm::fold_mixed(NodeId id) {
  const Node& node = at(id);
  if (node.entered_step != node.step || !measured_.has(id, node.step)) return {};
  StepMoments& moments = measures_.at(static_cast<std::uint32_t>(node.step));
  return measures_.fold(moments, moments.after_mixing, row_of(id, kModel));
}

OptimizerStep Swarm::optimizer_step(Lock& guard, NodeId id, bool in_place) {
  const std::int64_t at_step = at(id).step;
  RowId& x = row_of(id, kModel);
  OptimizerStep step{.optimizer = &optimizer(at_step),
                     .size = {learning_rate(at_step), ++at(id).updates},
                     .x = x,
                     .out = x};
  if (!in_place) x = step.out = take(guard);
  for (std::size_t k = 0; k < states_.size(); ++k) {
    RowId& row = row_of(id, states_[k]);
    step.state[k] = row;
    if (row == kNoRow || work_.store.pool.uses(row) > 1) row = take(guard);
    step.next_state[k] = row;
  }
  return step;
}

void Swarm::apply(NodeId id, Variable direction) {
  auto guard = work_.lock();
  Store& store = work_.store;
  const Node& node = at(id);
  if (row_of(id, direction) == kNoRow) {
    CONSIM_ASSERT(direction != kGradient, id);
    row_of(id, direction) = zeros(guard);
  }
  const RowId x = row_of(id, kModel), v = row_of(id, direction);
  const bool fused = direction == kGradient && node.pending == 1;
  const bool probes =
      fused && measured_.has(id, node.step) && measures_.probing_node(node.step) == id;
  const bool in_place = store.pool.uses(x) == (fused && v == x ? 2 : 1) && !probes;
  const TaskRef mixed = fold_mixed(id);
  OptimizerStep update = optimizer_step(guard, id, in_place);
  // The fold releases its reference before x is overwritten, so the update needs its own.
  update.holds_out = in_place && mixed.sequence != 0;
  if (update.holds_out) store.pool.use(x);
  after_ = {mixed, store.writer(x)};
  for (const RowId state : update.state)
    if (state != kNoRow) after_.push_back(store.writer(state));
  TaskRef ref;
  if (fused) {
    const NodeGradient gradient = pending_gradient(guard, id);
    ref = submit_gradient(gradient, LocalStep{gradient, update});
  } else {
    update.is_decayed = !decays_parameters(node.step);
    store.pool.use(v);
    after_.push_back(store.writer(v));
    const StepAlong step{update, v};
    const bool has_effects = !store.effects.empty();
    if (has_effects) after_.push_back(store.buffer_tasks(id).writer);
    ref = has_effects || updates_matrices(*update.optimizer)
              ? work_.submit(StepAlongMatrices{step, id}, after_)
              : work_.submit(step, after_);
    if (has_effects) store.buffer_tasks(id).writer = ref;
  }
  store.writer(update.out) = ref;
  for (const RowId state : update.next_state)
    if (state != kNoRow) store.writer(state) = ref;
}

std::vector<WeightedVersion> Swarm::sources(Lock& guard, NodeId id, std::span<const Term> terms) {
  std::vector<WeightedVersion> rows;
  rows.reserve(terms.size());
  for (const auto& [version, weight, variable, is_kept] : terms) {
    const bool is_own = version == kNoVersion;
    if (is_own && variable == kGradient) take_gradient(guard, id);
    const RowId row = is_own    ? row_of(id, variable)
                      : is_kept ? versions_.look(version, variable)
                                : versions_.take(version, variable);
    CONSIM_ASSERT(!is_own || variable != kGradient || row != kNoRow,
                  id);  // consumed by a fused step
    if (row == kNoRow) continue;
    if (is_own || is_kept) work_.store.pool.use(row);
    rows.push_back({row, weight});
  }
  return rows;
}

void Swarm::drop(VersionId version) {
  auto guard = work_.lock();
  versions_.shared_variables(version).for_each(
      [&](Variable variable) { retire(guard, versions_.take(version, variable)); });
}

void Swarm::combine(NodeId id, Out out, std::span<const Term> terms) {
  combine(id, out, terms, nullptr);
}

void Swarm::aggregate(NodeId id, std::span<const Term> terms, const Aggregation& by) {
  combine(id, {kModel}, terms, &by);
}

void Swarm::combine(NodeId id, Out to, std::span<const Term> terms, const Aggregation* by) {
  const auto [out, slice] = to;
  auto guard = work_.lock();
  Node& node = at(id);
  CONSIM_ASSERT(out != kGradient, id);
  const std::int64_t measured = out == kModel ? node.mixing_step : -1;
  if (out == kModel && slice.number + 1 == slice.count) node.mixing_step = -1;
  if (terms.size() == 1 && terms.front() == own(out)) return;
  const bool measures = measured >= 0 && measures_.measures_mixing(measured);
  WeightedSum task{.terms = sources(guard, id, terms),
                   .columns = columns_of(slice, work_.store.dimension),
                   .replaced = row_of(id, out)};
  const bool renames = task.terms.size() == 1 && task.terms.front().weight == 1;
  if (slice.is_whole() &&
      (task.terms.empty() || (renames && !measures && can_release(task.replaced)))) {
    row_of(id, out) = task.terms.empty() ? kNoRow : task.terms.front().row;
    retire(guard, task.replaced);
    return;
  }
  task.out = take(guard);
  if (measures) {
    task.moments = &measures_.at(static_cast<std::uint32_t>(measured));
    task.displacement = measures_.displacement(*task.moments, id);
    ++task.moments->pending;
  }
  after_.clear();
  if (task.replaced != kNoRow) after_.push_back(work_.store.writer(task.replaced));
  for (const WeightedVersion& term : task.terms) after_.push_back(work_.store.writer(term.row));
  const RowId row = row_of(id, out) = task.out;
  if (by == nullptr)
    work_.store.writer(row) = work_.submit(std::move(task), after_);
  else
    work_.store.writer(row) = work_.submit(AggregateRows{std::move(task), *by}, after_);
}

// Waits for the value. The other nodes will be tested next, so their gradients are started now.
bool Swarm::is_above(Lock& guard, NodeId id, Variable variable, double norm) {
  for (NodeId other = 0; other < work_.store.nodes; ++other)
    if (at(other).step == at(id).step) take_gradient(guard, other);
  const RowId row = row_of(id, variable);
  work_.wait_for(guard, std::array{work_.store.writer(row)});
  const ConstRow values = work_.store.row(row);
  if (guard.owns_lock()) guard.unlock();
  const double square =
      with_type(work_.store.scalar, [&]<class T>(T) { return squared_norm<T>(values.as<T>()); });
  if (guard.mutex() != nullptr) guard.lock();
  return !(square <= norm * norm);  // NaN counts as above
}

void Swarm::compress(NodeId id, Variable variable, Variable factors) {
  auto guard = work_.lock();
  const Compression* by = config_.variables.compression(variable);
  CONSIM_ASSERT(by != nullptr, id, index_of(variable));
  RowId& row = row_of(id, variable);
  if (row == kNoRow) return;
  if (const auto* threshold = std::get_if<Threshold>(by)) {
    if (!is_above(guard, id, variable, threshold->least)) retire(guard, std::exchange(row, kNoRow));
    return;
  }
  const auto batch = static_cast<std::uint32_t>(at(id).batch);
  CompressRow task{.by = by,
                   .layout = &work_.learner.layout(),
                   .place = {config_.seed, id, batch},
                   .from = row,
                   .out = take(guard)};
  row = task.out;
  after_ = {work_.store.writer(task.from)};
  if (std::holds_alternative<LowRank>(*by)) {
    if (row_of(id, factors) == kNoRow) row_of(id, factors) = zeros(guard);
    task.factors = row_of(id, factors);
    CONSIM_ASSERT(factors != kModel && work_.store.pool.uses(task.factors) == 1, id);
    after_.push_back(work_.store.writer(task.factors));
  }
  const TaskRef ref = work_.store.writer(task.out) = work_.submit(task, after_);
  if (task.factors != kNoRow) work_.store.writer(task.factors) = ref;
}

void Swarm::map(NodeId id, Variable out, const Mapped& from) {
  auto guard = work_.lock();
  CONSIM_ASSERT(out != kGradient, id);
  const auto read = [&](Variable variable) {
    if (variable == kGradient) take_gradient(guard, id);
    RowId& row = row_of(id, variable);
    CONSIM_ASSERT(variable != kGradient || row != kNoRow, id);  // consumed by a fused step
    if (row == kNoRow) row = zeros(guard);
    work_.store.pool.use(row);
    return row;
  };
  MapRows task{from.function, from.least, read(from.a), read(from.b), row_of(id, out)};
  row_of(id, out) = task.out = take(guard);
  after_ = {work_.store.writer(task.a), work_.store.writer(task.b)};
  if (task.replaced != kNoRow) after_.push_back(work_.store.writer(task.replaced));
  work_.store.writer(task.out) = work_.submit(task, after_);
}

void Swarm::forget(NodeId id, Variable variable) {
  auto guard = work_.lock();
  retire(guard, std::exchange(row_of(id, variable), kNoRow));
}

VersionId Swarm::share(NodeId id, VariableSet variables) {
  auto guard = work_.lock();
  if (variables.has(kGradient)) take_gradient(guard, id);
  Versions::Shared shared{variables};
  const bool is_forged = is_attacker(id, at(id).step) && forges(config_.attack);
  variables.for_each([&](Variable variable) {
    const RowId row = is_forged ? forged(guard, id, variable) : row_of(id, variable);
    shared.rows[variables.place(variable)] = row;
    if (row != kNoRow && !is_forged) work_.store.pool.use(row);
  });
  return versions_.add(shared, 1);
}

VersionId Swarm::snapshot(NodeId id) {
  auto guard = work_.lock();
  Versions::Shared shared{kModel};
  work_.store.pool.use(shared.rows[0] = row_of(id, kModel));
  return versions_.add(shared, 1);
}

// Returns the row that a Byzantine node sends. The caller owns the reference.
RowId Swarm::forged(Lock& guard, NodeId id, Variable variable) {
  Store& store = work_.store;
  const RowId own = row_of(id, variable);
  if (own == kNoRow) return kNoRow;
  const auto step = static_cast<std::uint32_t>(at(id).step);
  ForgeRow task{&config_.attack, {config_.seed + index_of(variable), id, step}, own};
  after_ = {store.writer(own)};
  for (NodeId other = 0; other < store.nodes; ++other) {
    const RowId row = row_of(other, variable);
    if (row == kNoRow || !measured_.has(other, step) || is_attacker(other, step)) continue;
    task.honest.push_back(row);
    after_.push_back(store.writer(row));
  }
  const bool is_old = std::holds_alternative<OldModels>(config_.attack);
  const bool copies = std::holds_alternative<CopiedModels>(config_.attack);
  const bool lacks_honest_rows = task.honest.empty() && needs_others(config_.attack);
  if (copies || lacks_honest_rows || (is_old && variable != kModel)) {
    const RowId row = copies && !lacks_honest_rows ? task.honest.front() : own;
    store.pool.use(row);
    return row;
  }
  for (const RowId row : task.honest) store.pool.use(row);
  store.pool.use(own);
  const RowId out = task.out = take(guard);
  if (is_old) task.learner = &work_.learner;
  store.writer(out) = work_.submit(std::move(task), after_);
  return out;
}

// The weights are normalized to sum to 1.
TaskRef Swarm::submit_mean(std::vector<RowId> rows, std::span<const double> weights, RowId out) {
  if (std::ranges::adjacent_find(weights, std::not_equal_to()) == weights.end())
    return work_.submit(Average{std::move(rows), out}, after_);
  const double sum = std::accumulate(weights.begin(), weights.end(), 0.0);
  WeightedSum task{.columns = {0, work_.store.dimension}};
  task.out = out;
  for (std::size_t i = 0; i < rows.size(); ++i) task.terms.push_back({rows[i], weights[i] / sum});
  return work_.submit(std::move(task), after_);
}

VersionId Swarm::average(std::span<const VersionId> versions, const Mean& how) {
  auto guard = work_.lock();
  const auto receivers =
      static_cast<std::int32_t>(how.receivers > 0 ? how.receivers : std::ssize(versions));
  Versions::Shared means{versions_.shared_variables(versions.front())};
  means.variables.for_each([&](Variable variable) {
    std::vector<RowId> rows;
    for (const VersionId version : versions) rows.push_back(versions_.take(version, variable));
    if (std::ranges::count(rows, kNoRow) == std::ssize(rows)) return;
    for (RowId& row : rows)
      if (row == kNoRow) row = zeros(guard);
    after_.clear();
    for (const RowId row : rows) after_.push_back(work_.store.writer(row));
    const RowId mean = take(guard);
    if (receivers > 1) work_.store.pool.use(mean, receivers - 1);
    work_.store.writer(mean) = submit_mean(std::move(rows), how.weights, mean);
    means.rows[means.variables.place(variable)] = mean;
  });
  return versions_.add(means, receivers);
}

Measurement Swarm::measure_all(std::uint32_t step, std::span<const VersionId> versions) {
  auto guard = work_.lock();
  CONSIM_ASSERT(versions.size() == nodes_.size(), versions.size(), nodes_.size());
  std::vector<RowId> rows;
  for (NodeId id = 0; id < work_.store.nodes; ++id) {
    rows.push_back(versions_.take(versions[static_cast<std::size_t>(id)], kModel));
    if (measured_.has(id, step)) continue;
    retire(guard, rows.back());
    rows.pop_back();
  }
  Measurement result = measures_.measure_all(guard, step, rows);
  result.setting = {reach(optimizer(step), learning_rate(step)), static_cast<int>(rows.size())};
  for (const RowId row : rows) work_.store.pool.release(row);
  return result;
}

void Swarm::leave_gradient(NodeId id) {
  auto guard = work_.lock();
  take_gradient(guard, id);
}

void Swarm::drop_gradient(NodeId id) {
  auto guard = work_.lock();
  if (std::exchange(at(id).pending, 0) == 1)
    retire(guard, std::exchange(row_of(id, kGradient), kNoRow));
}

void Swarm::enter_mixing(NodeId id, std::uint32_t step) {
  auto guard = work_.lock();
  at(id).mixing_step = at(id).entered_step = step;
  measures_.enter_mixing(id, step, row_of(id, kModel));
}

void Swarm::end_step(NodeId id, std::uint32_t step) {
  auto guard = work_.lock();
  at(id).mixing_step = -1;
  at(id).step = std::int64_t{step} + 1;
  measures_.end_step(id, step, row_of(id, kModel));
}

StepMeasurement Swarm::measure(std::uint32_t step) {
  auto guard = work_.lock();
  return measures_.measure(guard, step);
}

std::optional<Evaluation> Swarm::evaluate() {
  auto guard = work_.lock();
  measures_.score_rest(guard);
  const AveragedModel model{measures_.mean(), measures_.local_test(),
                            measures_.local_test_before_mixing(), config_.plan.sharpness};
  return sim::evaluate(work_, guard, model, measures_.mean_buffers());
}

void Swarm::drain() {
  auto guard = work_.lock();
  work_.drain(guard);
}

std::vector<double> Swarm::values(NodeId id, Variable variable) {
  drain();
  return values_of(row_of(id, variable));
}

std::vector<std::vector<double>> Swarm::received(VersionId version) {
  drain();
  std::vector<std::vector<double>> rows;
  versions_.shared_variables(version).for_each(
      [&](Variable variable) { rows.push_back(values_of(versions_.look(version, variable))); });
  return rows;
}

std::vector<double> Swarm::values_of(RowId row) {
  std::vector<double> result(static_cast<std::size_t>(work_.store.dimension));
  if (row != kNoRow)
    with_type(work_.store.scalar, [&]<class T>(T) {
      std::ranges::copy(ConstRow(work_.store.row(row)).as<T>(), result.begin());
    });
  return result;
}

std::vector<double> Swarm::buffers(NodeId id) {
  drain();
  std::vector<double> result;
  with_type(work_.store.scalar, [&]<class T>(T) {
    const auto row = ConstRow(work_.store.buffers(id)).as<T>();
    result.assign(row.begin(), row.end());
  });
  return result;
}

base::Hash64 Swarm::hash() {
  drain();
  base::Hash64 result;
  const std::size_t size = work_.store.pool.row_bytes();
  for (NodeId id = 0; id < work_.store.nodes; ++id)
    result.add_bytes(work_.store.pool.data(row_of(id, kModel)), size);
  {
    JoinedRows others(result);
    for (std::size_t place = index_of(kGradient) + 1; place < versions_.variables(); ++place)
      for (NodeId id = 0; id < work_.store.nodes; ++id)
        if (const RowId row = row_of(id, static_cast<Variable>(place)); row != kNoRow)
          others.add(work_.store.pool.data(row), size);
  }
  result.add_bytes(work_.store.all_buffers.data(), work_.store.all_buffers.size());
  return result;
}

template <class Archive>
void Swarm::persist(Archive& archive) {
  archive(work_.store.pool, versions_);
  archive.in_place(nodes_, work_.store.all_buffers);
  archive(measures_);
  for (NodeEffects& effects : work_.store.effects) archive.since(9, effects);
}

void Swarm::save(base::Saver& saver) {
  drain();
  persist(saver);
}

// All tasks finish before a state is saved, so a checkpoint contains no tasks.
void Swarm::load(base::Loader& loader) {
  drain();
  persist(loader);
  for (NodeId i = 0; i < work_.store.nodes; ++i)
    base::require_loaded(
        row_of(i, kModel) != kNoRow && (at(i).pending == 0 || row_of(i, kGradient) != kNoRow),
        "a node has no parameters");
  for (const std::vector<RowId>& rows : {versions_.rows_in_use(), measures_.rows_in_use()})
    for (const RowId row : rows)
      base::require_loaded(work_.store.pool.has(row), "a referenced tensor is missing");
  for (const NodeEffects& effects : work_.store.effects)
    effects.require_fit(work_.learner.layout());
  work_.store.forget_tasks();
}

}  // namespace consim::sim
