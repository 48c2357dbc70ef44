#include "sim/learning/measures.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <numeric>
#include <ranges>
#include <set>
#include <utility>

#include "base/check.h"
#include "sim/learning/schedules/measurement.h"
#include "sim/learning/tasks/metric_tasks.h"

namespace consim::sim {
namespace {

// The most bytes of one stage's rows that may wait only because one pass over them is faster.
// More would leave the cache before that pass.
constexpr std::size_t kWaitingBytes = std::size_t{8} << 20;

// Splits the columns into enough parts to keep threads busy, or fewer if the partial matrices would
// be large. The split depends only on n and d.
std::vector<ColumnRange> gram_parts(std::int64_t dimension, std::int64_t nodes) {
  constexpr std::int64_t kMaxParts = 16, kMaxElements = std::int64_t{1} << 22;
  const std::int64_t all = pieces(dimension);
  const std::int64_t count =
      std::clamp<std::int64_t>(kMaxElements / (nodes * nodes), 1, std::min(kMaxParts, all));
  std::vector<ColumnRange> parts;
  for (std::int64_t k = 0; k < count; ++k)
    parts.push_back(
        {all * k / count * kPiece, std::min(dimension, all * (k + 1) / count * kPiece)});
  return parts;
}

std::vector<TaskRef> submit_gram(TensorWork& work, std::span<const RowId> rows, GramState& state) {
  Store& store = work.store;
  std::vector<TaskRef> after, tasks;
  for (const RowId row : rows) after.push_back(store.writer(row));
  state.columns = gram_parts(store.dimension, store.nodes);
  state.parts.assign(work.device() ? 1 : state.columns.size(),
                     std::vector<double>(rows.size() * rows.size() + 1));
  if (work.device()) {
    const auto compute = [rows, &state](Backend& backend) {
      backend.gram({rows.begin(), rows.end()}, state.parts.front());
    };
    return {work.submit(CallFunction{.on_backend = compute}, after)};
  }
  for (const RowId row : rows) state.rows.push_back(store.pool.data(row));
  for (std::size_t part = 0; part < state.parts.size(); ++part)
    tasks.push_back(work.submit(GramPart{&state, part}, after));
  return tasks;
}

UseMean add_square_to(StageMoments& stage) {
  return [&sum = stage.square_of_mean](std::int64_t, std::span<const double> mean) {
    sum = std::inner_product(mean.begin(), mean.end(), mean.begin(), sum);
  };
}

// Sums the parts, which are lower triangles, into the symmetric Gram matrix.
void add_up(const GramState& state, Measurement& result) {
  const std::size_t n = result.nodes;
  result.gram.resize(n * n);
  for (const std::vector<double>& part : state.parts) {
    for (std::size_t k = 0; k < n * n; ++k) result.gram[k] += part[k];
    result.mean_norm += part.back();
  }
  for (std::size_t i = 0; i < n; ++i)
    for (std::size_t j = 0; j < i; ++j) result.gram[j * n + i] = result.gram[i * n + j];
  result.mean_norm = std::sqrt(result.mean_norm);
}

NodeSnapshot copy_of_model(Store& store, NodeId node, RowId x) {
  const std::byte* parameters = store.pool.data(x);
  const auto* buffers = static_cast<const std::byte*>(store.buffers(node).data());
  return {node,
          {parameters, parameters + store.pool.row_bytes()},
          {buffers, buffers + store.bytes_of_buffers()}};
}

}  // namespace

Measures::Measures(TensorWork& work, const Config& config)
    : work_(work), config_(config), segments_(work.learner.layout()) {}

void Measures::begin(TensorWork::Lock& lock, std::span<const RowId> points) {
  StepMoments initial;
  initial.loss.resize(points.size());
  prepare_spread(initial);
  initial.members = config_.members.count(0);
  for (NodeId node = 0; node < work_.store.nodes; ++node) {
    if (!config_.members.has(node, 0)) continue;
    const RowId point = points[static_cast<std::size_t>(node)];
    fold(initial, initial.after, point, node);
    keep_row(initial, node, point);
  }
  mean_.resize(static_cast<std::size_t>(work_.store.dimension));
  settle(lock, initial);
  spread_ = measure_spread(initial, segments_);
  mask_absent(0, spread_);
  mean_buffers_ = std::move(initial.after.buffers);
}

WatchedGradients Measures::watched(std::int64_t step) const {
  WatchedGradients result;
  for (const WatchedGradients& from : config_.gradients)
    if (from.start <= step) result = from;
  return result;
}

NodeId Measures::probing_node(std::int64_t step) const {
  const auto [start, gradients] = watched(step);
  if (gradients != Gradients::kSpread || (step - start) % Plan::kProbeEvery != 0) return -1;
  return static_cast<NodeId>((step - start) / Plan::kProbeEvery % work_.store.nodes);
}

StepMoments& Measures::at(std::uint32_t step) {
  const auto [found, created] = open_steps_.try_emplace(step);
  StepMoments& result = found->second;
  if (!created) return result;
  const Plan& plan = config_.plan;
  const auto n = static_cast<std::size_t>(work_.store.nodes);
  result.loss.resize(n);
  if (work_.learner.layout().has_effects) result.values.resize(n);
  result.members = config_.members.count(step);
  result.recorded = plan.recorded(step);
  result.probed = probing_node(step) >= 0;
  if (result.recorded || watched(step).gradients != Gradients::kRecorded)
    result.gradient_square.resize(n);
  if (measures_mixing(step))
    result.displacement.resize(n * static_cast<std::size_t>(pieces(work_.store.dimension)));
  if (plan.evaluated_locally(step)) result.local_test.resize(n);
  if (plan.evaluated_locally(step) && plan.before_mixing) result.local_test_before_mixing.resize(n);
  if (plan.evaluated(step)) prepare_spread(result);
  return result;
}

StepMoments* Measures::logged_moments(NodeId node, std::int64_t step) {
  const bool is_recorded =
      !has_stopped_ && step < config_.plan.steps && config_.plan.recorded(step);
  if (!is_recorded || !(config_.members.has(node, step) || is_server(node))) return nullptr;
  StepMoments& moments = at(static_cast<std::uint32_t>(step));
  if (moments.values.empty()) moments.values.resize(moments.loss.size());
  return &moments;
}

void Measures::keep_models(std::span<const RowId> points) {
  keeps_models_ = true;
  for (NodeId node = 0; node < work_.store.nodes; ++node)
    if (config_.members.has(node, 0))
      models_.push_back(copy_of_model(work_.store, node, points[static_cast<std::size_t>(node)]));
}

// The node's next gradient waits for this task, since it changes the buffers.
void Measures::keep_model(StepMoments& step, NodeId node, RowId x) {
  Store& store = work_.store;
  if (step.models.empty()) step.models.resize(step.loss.size());
  const auto copy = [&store, &model = step.models[static_cast<std::size_t>(node)], node, x] {
    model = copy_of_model(store, node, x);
    model.attributes = store.attributes(node);
  };
  store.pool.use(x);
  ++step.pending;
  Store::BufferTasks& buffers = store.buffer_tasks(node);
  buffers.evaluation = work_.submit(CallFunction{copy, {x}, &step},
                                    {store.writer(x), buffers.writer, buffers.evaluation});
}

// Parameters before and after a step's exchange are in memory until all nodes are there, unless a
// node is a step ahead. Other rows wait while they are no larger than the running mean would be.
// Without the need to save memory, all rows wait if the running means would leave the cache.
bool Measures::can_wait(const StepMoments& step, const StageMoments& stage) const {
  const auto is_this = [&](const auto& open) { return &open.second == &step; };
  const Store& store = work_.store;
  const bool is_early =
      open_steps_.empty() || std::ranges::any_of(open_steps_ | std::views::take(2), is_this);
  if (work_.device()) return is_early;
  if (&stage == &step.gradient && step.probed) return false;
  if (!store.saves_memory)
    return is_early && store.dimension >= kFoldedColumns &&
           store.pool.row_bytes() * static_cast<std::size_t>(store.nodes) <= kWaitingBytes;
  const auto first =
      std::ranges::find_if(open_steps_, [](const auto& open) { return !open.second.is_settled; });
  if (first != open_steps_.end() && &first->second != &step) return false;
  if (&stage == &step.before_mixing || &stage == &step.after) return true;
  const std::set<RowId> distinct(stage.waiting.begin(), stage.waiting.end());
  const std::size_t rows =
      &stage == &step.gradient ? static_cast<std::size_t>(step.members) : distinct.size();
  return stage.mean.empty() && rows * size_of(work_.store.scalar) <= sizeof(double);
}

TaskRef Measures::fold(StepMoments& step, StageMoments& stage, RowId row, NodeId buffers_of) {
  Store& store = work_.store;
  stage.squares.resize(static_cast<std::size_t>(pieces(store.dimension)));
  store.pool.use(row);
  stage.waiting.push_back(row);
  ++stage.folded;
  if (buffers_of >= 0) fold_buffers(step, stage, buffers_of);
  if (can_wait(step, stage)) return {};
  stage.mean.resize(static_cast<std::size_t>(store.dimension));
  std::int64_t k = stage.folded - std::ssize(stage.waiting);
  for (const RowId next : stage.waiting) {
    ++step.pending;
    stage.last =
        work_.submit(Fold{next, &step, &stage, &segments_, ++k}, {stage.last, store.writer(next)});
  }
  stage.waiting.clear();
  return stage.last;
}

// The node's next gradient waits for this task, since it changes the buffers.
void Measures::fold_buffers(StepMoments& step, StageMoments& stage, NodeId node) {
  Store& store = work_.store;
  if (store.buffer_size == 0 && !store.models) return;
  stage.buffers.resize(static_cast<std::size_t>(store.buffer_size));
  const auto add = [&store, &step, &stage, node, k = stage.folded] {
    add_to_mean(store.buffers(node), stage.buffers, k);
    if (store.models) store.models->add_to_mean(node, step.attributes, k);
  };
  ++step.pending;
  step.last_buffers = work_.submit(CallFunction{.work = add, .moments = &step},
                                   {step.last_buffers, store.buffer_tasks(node).writer});
  store.buffer_tasks(node).fold = step.last_buffers;
}

void Measures::add_displacement(StepMoments& step, NodeId node, RowId before, RowId after) {
  Store& store = work_.store;
  store.pool.use(before);
  store.pool.use(after);
  ++step.pending;
  work_.submit(Displacement{before, after, displacement(step, node), &step},
               {store.writer(before), store.writer(after)});
}

void Measures::enter_mixing(NodeId node, std::uint32_t step, RowId x) {
  if (!measures(node, step)) return;
  StepMoments& to = at(step);
  fold(to, to.before_mixing, x);
  if (to.before_mixing.folded == to.members) fold_waiting(work_, segments_, to, to.before_mixing);
  if (!to.local_test_before_mixing.empty()) evaluate_node(to, {step, node, x, true});
}

void Measures::end_step(NodeId node, std::uint32_t step, RowId x) {
  StepMoments& to = at(step);
  if (!measures(node, step)) return;
  fold(to, to.after, x, config_.plan.evaluated(step) ? node : -1);
  if (!to.local_test.empty()) evaluate_node(to, {step, node, x, false});
  if (!to.kept.empty()) keep_row(to, node, x);
  if (keeps_models_ && config_.plan.evaluated(step)) keep_model(to, node, x);
}

EvaluateNode Measures::evaluation_of(const NodeModel& model, StepMoments& moments,
                                     WeightedScore& score) {
  ++moments.pending;
  const PartRange parts = work_.learner.local_parts({model.node, model.step});
  return {.model = model,
          .buffers = work_.store.buffers(model.node),
          .parts = parts.count,
          .score = &score,
          .moments = &moments,
          .unscored = &unscored_,
          .first_part = parts.first};
}

// The score depends on the current row and buffers, so the task is issued immediately and releases
// the row when it finishes. The node's next gradient, which updates the buffers, waits for it.
void Measures::evaluate_node(StepMoments& step, const NodeModel& model) {
  if (work_.learner.evaluation_parts(Split::kLocalTest) == 0) return;
  Store& store = work_.store;
  Store::BufferTasks& buffers = store.buffer_tasks(model.node);
  std::vector<WeightedScore>& scores =
      model.before_mixing ? step.local_test_before_mixing : step.local_test;
  store.pool.use(model.row);
  buffers.evaluation =
      work_.submit(evaluation_of(model, step, scores[static_cast<std::size_t>(model.node)]),
                   {store.writer(model.row), buffers.writer, buffers.evaluation});
}

// Zeroes the contributions of nodes that are not measured, such as Byzantine nodes.
void Measures::exclude_unmeasured(std::uint32_t step, StepMoments& moments) const {
  if (config_.members.are_all()) return;
  for (std::size_t i = 0; i < moments.loss.size(); ++i) {
    if (config_.members.has(static_cast<NodeId>(i), step)) continue;
    if (!moments.values.empty() && !is_server(static_cast<NodeId>(i))) moments.values[i].clear();
    for (std::vector<double>* values :
         {&moments.loss, &moments.gradient_square, &moments.displacement}) {
      const std::size_t each = values->size() / moments.loss.size();
      std::fill_n(values->begin() + static_cast<std::ptrdiff_t>(i * each), each, 0.0);
    }
  }
}

void Measures::mask_absent(std::uint32_t step, Spread& spread) const {
  if (config_.members.are_all() || spread.distance.empty()) return;
  for (NodeId node = 0; node < work_.store.nodes; ++node)
    if (!config_.members.has(node, step))
      for (auto* values : {&spread.theta, &spread.distance, &spread.local_test_accuracy,
                           &spread.local_test_accuracy_before_mixing})
        (*values)[static_cast<std::size_t>(node)] = kNotMeasured;
}

void Measures::score_rest(TensorWork::Lock& lock) {
  const auto is_open = [&](const UnscoredModel& one) {
    return open_steps_.contains(one.model.step);
  };
  const auto rest = std::partition(unscored_.begin(), unscored_.end(), is_open);
  std::vector<UnscoredModel> left(std::make_move_iterator(rest),
                                  std::make_move_iterator(unscored_.end()));
  unscored_.erase(rest, unscored_.end());
  const auto score_of = [&](const NodeModel& model) -> WeightedScore& {
    return (model.before_mixing ? local_test_before_mixing_
                                : local_test_)[static_cast<std::size_t>(model.node)];
  };
  StepMoments scored;
  for (auto& [model, buffers, attributes] : left) {
    EvaluateNode task = evaluation_of(model, scored, score_of(model));
    task.buffers = work_.store.buffers_in(buffers);
    task.attributes = std::make_shared<std::string>(std::move(attributes));
    work_.submit(task, {});
  }
  work_.help_until(lock, [&] { return scored.pending == 0; });
  for (const auto& [model, buffers, attributes] : left)
    (model.before_mixing ? spread_.local_test_accuracy_before_mixing
                         : spread_.local_test_accuracy)[static_cast<std::size_t>(model.node)] =
        score_of(model).score.accuracy();
}

// Whether a step retains rows is decided when its first node starts it, from the steps open then.
void Measures::prepare_spread(StepMoments& step) {
  const auto n = static_cast<std::size_t>(work_.store.nodes);
  step.after.by_segment.resize(segments_.size());
  const auto keeps = [](const auto& open) { return !open.second.deviation.empty(); };
  const auto others = static_cast<std::size_t>(std::ranges::count_if(open_steps_, keeps));
  const bool fits = others <= 1 || (others + 1) * n * work_.store.pool.row_bytes() <= kKeptBytes;
  if (!fits && !keeps_all_rows_) return;
  step.deviation.resize(n * static_cast<std::size_t>(pieces(work_.store.dimension)));
  step.kept.assign(n, kNoRow);
}

// The last step needs no extra rows, because the nodes never replace their final parameters.
std::size_t Measures::kept_rows() const {
  std::size_t rows = unscored_.size();
  for (const auto& [step, moments] : open_steps_) {
    if (!moments.deviation.empty() && !config_.plan.last(step))
      rows += static_cast<std::size_t>(work_.store.nodes);
    if (!work_.store.saves_memory)
      rows += moments.before_mixing.waiting.size() + moments.after_mixing.waiting.size() +
              moments.after.waiting.size() + moments.gradient.waiting.size();
  }
  return rows;
}

void Measures::keep_row(StepMoments& step, NodeId node, RowId x) {
  work_.store.pool.use(x);
  step.kept[static_cast<std::size_t>(node)] = x;
}

void Measures::measure_deviations(StepMoments& step) {
  double* squares = step.deviation.data();
  for (const RowId row : std::exchange(step.kept, {})) {
    if (row != kNoRow) {  // else the node isn't measured
      ++step.pending;
      work_.submit(Deviation{row, &step, squares, mean().data()}, {work_.store.writer(row)});
    }
    squares += pieces(work_.store.dimension);
  }
}

void Measures::settle(TensorWork::Lock& lock, std::uint32_t step) {
  const auto found = open_steps_.find(step);
  if (found != open_steps_.end()) settle(lock, found->second);
}

// The norms are summed over the columns in order, whether the mean arrives whole or in parts.
void Measures::settle(TensorWork::Lock& lock, StepMoments& step) {
  if (std::exchange(step.is_settled, true)) return;
  const UseMean replace_mean = [this, &step](std::int64_t begin, std::span<const double> mean) {
    double* previous = mean_.data() + begin;
    double square = step.after.square_of_mean, moved = step.square_of_update;
    for (std::size_t i = 0; i < mean.size(); ++i) {
      square += mean[i] * mean[i];
      moved += (mean[i] - previous[i]) * (mean[i] - previous[i]);
      previous[i] = mean[i];
    }
    step.after.square_of_mean = square;
    step.square_of_update = moved;
  };
  fold_waiting(work_, segments_, step, step.before_mixing);
  fold_waiting(work_, segments_, step, step.after_mixing);
  const bool uses_after = fold_waiting(work_, segments_, step, step.after, replace_mean);
  if (!fold_waiting(work_, segments_, step, step.gradient, add_square_to(step.gradient))) {
    work_.wait_for(lock, std::array{step.gradient.last});
    add_square_to(step.gradient)(0, step.gradient.mean);
  }
  work_.help_until(lock, [&] { return step.pending == 0; });
  if (!uses_after) replace_mean(0, step.after.mean);
  is_mean_stale_ |= work_.device() && uses_after;
  for (StageMoments* stage : {&step.before_mixing, &step.after_mixing, &step.after, &step.gradient})
    if (stage != &step.gradient || !step.probed) stage->mean = std::vector<double>();
  if (work_.device() && uses_after && work_.learner.device() != "cpu")
    deviations_on_device(work_, step, std::exchange(step.kept, {}));
  else
    measure_deviations(step);
  work_.help_until(lock, [&] { return step.pending == 0; });
}

void Measures::download_mean() const {
  if (std::exchange(is_mean_stale_, false)) work_.device()->download_mean(mean_);
}

void Measures::upload_mean() {
  if (work_.device()) work_.device()->upload_mean(mean_);
}

std::vector<RowId> Measures::rows_in_use() const {
  std::vector<RowId> rows;
  for (const auto& [step, moments] : open_steps_) {
    std::ranges::remove_copy(moments.kept, std::back_inserter(rows), kNoRow);
    for (const StageMoments* stage :
         {&moments.before_mixing, &moments.after_mixing, &moments.after, &moments.gradient})
      rows.insert(rows.end(), stage->waiting.begin(), stage->waiting.end());
  }
  for (const UnscoredModel& one : unscored_) rows.push_back(one.model.row);
  return rows;
}

// Validates the sizes of the variable-length data loaded from a checkpoint.
void Measures::require_sizes() const {
  const Store& store = work_.store;
  const auto n = static_cast<std::size_t>(store.nodes);
  const auto numbers = static_cast<std::size_t>(pieces(store.dimension));
  const auto require = [](const auto& values, std::size_t size, bool needed = false) {
    base::require_loaded(values.size() == size || (values.empty() && !needed),
                         "a metric has the wrong size");
  };
  const auto buffers = static_cast<std::size_t>(store.buffer_size);
  require(mean_buffers_, buffers);
  const auto require_models = [&](const std::vector<NodeSnapshot>& models) {
    for (const NodeSnapshot& one : models) {
      require(one.parameters, store.pool.row_bytes());
      require(one.buffers, store.bytes_of_buffers(), !one.parameters.empty());
      base::require_loaded(one.node >= 0 && one.node < store.nodes, "a model of an unknown node");
    }
  };
  require_models(models_);
  for (const auto& [step, moments] : open_steps_) {
    for (const StageMoments* stage :
         {&moments.before_mixing, &moments.after_mixing, &moments.after, &moments.gradient}) {
      require(stage->mean, mean_.size());
      require(stage->squares, numbers, stage->folded > 0 || !stage->waiting.empty());
      require(stage->buffers, buffers);
    }
    require(moments.deviation, n * numbers, !moments.kept.empty());
    require(moments.kept, n);
    require(moments.values, n);
    require(moments.models, n);
    require_models(moments.models);
    const auto ended = std::ssize(moments.kept) - std::ranges::count(moments.kept, kNoRow);
    base::require_loaded(moments.kept.empty() || ended == moments.after.folded,
                         "wrong number of models retained for metrics");
  }
  for (const auto* values : {&spread_.theta, &spread_.distance, &spread_.local_test_accuracy,
                             &spread_.local_test_accuracy_before_mixing})
    require(*values, n, !spread_.distance.empty());
  for (const auto& [model, bytes, attributes] : unscored_) {
    const auto open = open_steps_.find(model.step);
    const bool is_open = open != open_steps_.end();
    const std::vector<WeightedScore>& scores =
        model.before_mixing
            ? (is_open ? open->second.local_test_before_mixing : local_test_before_mixing_)
            : (is_open ? open->second.local_test : local_test_);
    require(bytes, store.bytes_of_buffers(), true);
    require(scores, n, true);
    base::require_loaded(model.node >= 0 && model.node < store.nodes,
                         "an evaluation refers to an unknown node");
  }
}

Measurement Measures::measure_all(TensorWork::Lock& lock, std::uint32_t step,
                                  std::span<const RowId> rows) {
  Store& store = work_.store;
  const std::size_t n = rows.size();
  GramState state;
  std::vector<TaskRef> tasks = submit_gram(work_, rows, state);
  StepMoments& of_step = at(step);
  const bool spread = of_step.probed && of_step.gradient.folded == of_step.members;
  if (spread)
    fold_waiting(work_, segments_, of_step, of_step.gradient, add_square_to(of_step.gradient));
  if (spread) tasks.push_back(of_step.gradient.last);
  work_.wait_for(lock, tasks);
  if (std::cmp_less(n, store.nodes)) {  // the other nodes' gradients may still be running
    work_.help_until(lock, [&] { return of_step.pending == 0; });
    exclude_unmeasured(step, of_step);
  }
  Measurement result;
  result.nodes = n;
  result.rounding = std::ldexp(1.0, store.scalar == Scalar::kFloat ? -24 : -53);
  if (spread) result.gradients = gradient_spread(of_step);
  if (of_step.gradients == of_step.members)
    result.local_gradient_norm = local_gradient_norm(of_step);
  add_up(state, result);
  return result;
}

StepMeasurement Measures::measure(TensorWork::Lock& lock, std::uint32_t step) {
  const auto found = open_steps_.find(step);
  CONSIM_ASSERT(found == open_steps_.begin() && found != open_steps_.end(), step);
  StepMoments& moments = found->second;
  CONSIM_ASSERT(moments.after.folded == moments.members || !config_.plan.measured(step), step,
                moments.after.folded);
  settle(lock, moments);
  exclude_unmeasured(step, moments);
  StepMeasurement result = sim::measure(moments);
  if (!config_.plan.measured(step)) result.parameter_norm = result.update_norm = kNotMeasured;
  if (step > 0 && !config_.plan.measured(step - 1)) result.update_norm = kNotMeasured;
  spread_ = config_.plan.evaluated(step) ? measure_spread(moments, segments_) : Spread{};
  mask_absent(step, spread_);
  mean_buffers_ = std::move(moments.after.buffers);
  mean_attributes_ = std::move(moments.attributes);
  models_ = std::move(moments.models);
  std::erase_if(models_, [](const NodeSnapshot& one) { return one.parameters.empty(); });
  if (std::ssize(models_) != moments.members) models_.clear();
  steps_done_ = std::int64_t{step} + 1;
  local_test_ = std::move(moments.local_test);
  local_test_before_mixing_ = std::move(moments.local_test_before_mixing);
  open_steps_.erase(found);
  return result;
}

}  // namespace consim::sim
