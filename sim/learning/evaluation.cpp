#include "sim/learning/evaluation.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <numeric>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "sim/learning/schedules/measurement.h"
#include "sim/learning/tasks/moments.h"
#include "topologies/lanczos.h"

namespace consim::sim {

namespace {

constexpr int kMinIterations = 15, kMaxIterations = 40;
constexpr int kProbes = 16;
constexpr double kTolerance = 0.01;
constexpr double kRounding = 1e-6;  // relative error of Hessian-vector products in float32

using Vector = std::vector<double>;

double dot(const Vector& a, const Vector& b) {
  return std::inner_product(a.begin(), a.end(), b.begin(), 0.0);
}

// Returns a Rademacher vector (random ±1 entries).
Vector signs(std::uint64_t probe, std::size_t dimension) {
  base::RandomStream random(0, base::Purpose::kSharpness, {probe});
  Vector z(dimension);
  for (double& value : z) value = random() % 2 == 0 ? 1 : -1;
  return z;
}

// Lanczos iteration, β_{j+1} v_{j+1} = H v_j − α_j v_j − β_j v_{j−1}. Omitting reorthogonalization
// only duplicates eigenvalues, which is harmless here (topologies/lanczos.h).
double largest_eigenvalue(const HessianProduct& multiply, Vector v) {
  const double length = std::sqrt(dot(v, v));
  for (double& value : v) value /= length;
  Vector before(v.size());
  topologies::Tridiagonal tridiagonal;
  for (double beside = 0;;) {
    Vector next = v;
    multiply(next);
    const double alpha = dot(next, v);
    for (std::size_t j = 0; j < v.size(); ++j) next[j] -= alpha * v[j] + beside * before[j];
    beside = std::sqrt(dot(next, next));
    if (!std::isfinite(beside)) return kNotMeasured;
    tridiagonal.diagonal.push_back(alpha);
    const auto ritz = topologies::extreme_pair(tridiagonal, topologies::End::kHigh);
    const double residual = beside * std::abs(ritz.vector.back());
    const auto iterations = static_cast<int>(std::ssize(tridiagonal.diagonal));
    const bool is_exact = beside <= kRounding * std::abs(ritz.value);
    const bool is_close = residual <= kTolerance * std::abs(ritz.value);
    if (is_exact || (is_close && iterations >= kMinIterations) || iterations == kMaxIterations)
      return ritz.value;
    tridiagonal.beside.push_back(beside);
    for (double& value : next) value /= beside;
    before = std::exchange(v, std::move(next));
  }
}

}  // namespace

Sharpness sharpness(const HessianProduct& multiply, std::int64_t dimension) {
  CONSIM_ASSERT(dimension >= 1, dimension);
  const auto size = static_cast<std::size_t>(dimension);
  Sharpness result{.eigenvalue = largest_eigenvalue(multiply, signs(0, size))};
  double mean = 0, squares = 0;
  for (int k = 1; k <= kProbes; ++k) {
    const Vector z = signs(static_cast<std::uint64_t>(k), size);
    Vector product = z;
    multiply(product);
    const double off = dot(z, product) - mean;
    if (!std::isfinite(off)) return result;
    mean += off / k;
    squares += off * off * (k - 1) / k;
  }
  result.trace = mean;
  result.trace_error = std::sqrt(squares / (kProbes - 1) / kProbes);
  return result;
}

namespace {

std::vector<std::byte> narrow(Scalar scalar, const std::vector<double>& values) {
  std::vector<std::byte> bytes(values.size() * size_of(scalar));
  round_into(values, {scalar, bytes.data(), std::ssize(values)});
  return bytes;
}

void add_row(ConstRow row, std::vector<double>& sum) {
  with_type(row.scalar(), [&]<class T>(T) {
    const std::span<const T> values = row.as<T>();
    for (std::size_t c = 0; c < sum.size(); ++c) sum[c] += static_cast<double>(values[c]);
  });
}

template <class Part>
Part total(const std::vector<Part>& scores, Part sum = {}) {
  for (const Part& score : scores) sum += score;
  return sum;
}

// Removes the empty scores of nodes that do not take part.
std::vector<WeightedScore> of_members(std::vector<WeightedScore> scores) {
  std::erase_if(scores, [](const WeightedScore& one) { return one.score.samples == 0; });
  return scores;
}

// Returns the mean accuracy over one score per node, or NaN if there are none.
double mean_accuracy(const std::vector<WeightedScore>& scores) {
  double mean = scores.empty() ? kNotMeasured : 0;
  for (const WeightedScore& one : scores)
    mean += one.score.accuracy() / static_cast<double>(scores.size());
  return mean;
}

// A summary of one value per local model. All of it is NaN if one value is, or if there are none.
struct OverModels {
  double mean = kNotMeasured, min = kNotMeasured, max = kNotMeasured;
  double weighted = kNotMeasured;  // by test samples
};

template <class ValueOf>
OverModels over_models(const std::vector<WeightedScore>& scores, const ValueOf& value_of) {
  std::vector<double> values;
  double weighted = 0, samples = 0;
  for (const WeightedScore& one : scores) {
    values.push_back(value_of(one));
    weighted += static_cast<double>(one.score.samples) * values.back();
    samples += static_cast<double>(one.score.samples);
  }
  const double sum = std::accumulate(values.begin(), values.end(), 0.0);
  if (values.empty() || std::isnan(sum)) return {};
  return {sum / static_cast<double>(values.size()), std::ranges::min(values),
          std::ranges::max(values), weighted / samples};
}

void add_local_models(const AveragedModel& model, Evaluation& row) {
  const std::vector<WeightedScore> scores = of_members(model.local_test);
  row.local_test_accuracy_mean = mean_accuracy(scores);
  row.local_test_accuracy_before_mixing = mean_accuracy(of_members(model.local_test_before_mixing));
  if (scores.empty()) return;
  const auto accuracy = [](const WeightedScore& one) { return one.score.accuracy(); };
  const auto [least, greatest] = std::ranges::minmax(scores, {}, accuracy);
  row.local_test_accuracy_min = accuracy(least);
  row.local_test_accuracy_max = accuracy(greatest);
  row.local_test_accuracy_weighted = over_models(scores, accuracy).weighted;
  const OverModels loss = over_models(scores, std::mem_fn(&WeightedScore::mean_loss));
  row.local_test_loss_mean = loss.mean;
  row.local_test_loss_min = loss.min;
  row.local_test_loss_max = loss.max;
  row.local_test_loss_weighted = loss.weighted;
}

results::MetricRow metrics_of(const Score& test, const std::vector<WeightedScore>& local_test) {
  const std::vector<WeightedScore> scores = of_members(local_test);
  results::MetricRow row{.test = test.metrics};
  for (std::size_t k = 0; k < test.metrics.size(); ++k) {
    const OverModels metric =
        over_models(scores, [k](const WeightedScore& one) { return one.score.metrics.at(k); });
    row.local_test_mean.push_back(metric.mean);
    row.local_test_min.push_back(metric.min);
    row.local_test_max.push_back(metric.max);
    row.local_test_weighted.push_back(metric.weighted);
  }
  return row;
}

// Recomputes the buffers on training data. Returns nullopt if the learner does not do that.
std::optional<std::vector<double>> recomputed_buffers(TensorWork& work, TensorWork::Lock& lock,
                                                      EvaluationState& state) {
  const std::int64_t parts = work.learner.statistics_parts();
  if (parts == 0) return std::nullopt;
  state.statistics.assign(static_cast<std::size_t>(parts), state.buffers);
  std::vector<TaskRef> tasks;
  for (std::int64_t part = 0; part < parts; ++part)
    tasks.push_back(work.submit(Statistics{&state, part}, {}));
  work.wait_for(lock, tasks);
  std::vector<double> sum(static_cast<std::size_t>(work.store.buffer_size));
  for (std::vector<std::byte>& one : state.statistics) add_row(work.store.buffers_in(one), sum);
  for (double& value : sum) value /= static_cast<double>(parts);
  return sum;
}

// Returns the mean gradient over the gradient sample or, if state.direction is set, the mean
// Hessian-vector product. Parts are summed in order, in double.
std::vector<double> mean_over_sample(TensorWork& work, TensorWork::Lock& lock,
                                     EvaluationState& state) {
  const std::int64_t parts = work.learner.gradient_parts();
  std::vector<double> sum(static_cast<std::size_t>(work.store.dimension));
  std::int64_t samples = 0;
  const std::int64_t at_once = std::ssize(state.gradient_samples);
  for (std::int64_t first = 0; first < parts && !work.is_stopped(); first += at_once) {
    const auto count = static_cast<std::size_t>(std::min(at_once, parts - first));
    std::vector<TaskRef> tasks;
    for (std::size_t slot = 0; slot < count; ++slot)
      tasks.push_back(
          work.submit(SampleGradient{&state, first + static_cast<std::int64_t>(slot), slot}, {}));
    work.wait_for(lock, tasks);
    for (std::size_t slot = 0; slot < count; ++slot) {
      samples += state.gradient_samples[slot];
      add_row(state.gradients[slot], sum);
    }
  }
  for (double& value : sum) value /= static_cast<double>(samples);
  return sum;
}

double l2_norm(const std::vector<double>& values) { return std::sqrt(dot(values, values)); }

void add_sharpness(TensorWork& work, TensorWork::Lock& lock, EvaluationState& state,
                   Evaluation& row) {
  const auto multiply = [&](std::vector<double>& v) {
    state.direction = narrow(work.store.scalar, v);
    v = mean_over_sample(work, lock, state);
    if (work.is_stopped()) v.front() = kNotMeasured;  // NaN aborts the measurement
  };
  const Sharpness found = sharpness(multiply, work.store.dimension);
  row.hessian_eigenvalue = found.eigenvalue;
  row.hessian_trace = found.trace;
  row.hessian_trace_error = found.trace_error;
}

// To save memory, the model and its gradients take rows that training has freed. Otherwise they
// take rows of `extra`. Returns the rows.
std::deque<TemporaryRow> allocate(TensorWork& work, EvaluationState& state, RowMemory& extra) {
  Store& store = work.store;
  const auto at_once = static_cast<std::size_t>(std::min<std::int64_t>(
      work.learner.gradient_parts(), store.saves_memory ? work.threads() : 16));
  state.gradient_samples.resize(at_once);
  std::deque<TemporaryRow> rows;
  const auto take = [&] {
    return store.row(
        rows.emplace_back(store.saves_memory ? store.pool.temporary() : TemporaryRow(extra)));
  };
  state.parameters = take();
  while (state.gradients.size() < at_once) state.gradients.push_back(take());
  return rows;
}

void score_splits(TensorWork& work, TensorWork::Lock& lock, EvaluationState& state) {
  std::vector<TaskRef> tasks;
  for (const Split split : {Split::kTest, Split::kTrain}) {  // the longest task first
    const std::int64_t parts = work.learner.evaluation_parts(split);
    const bool is_one_task = split == Split::kTest && !work.learner.metric_names().empty();
    const std::int64_t count = is_one_task ? parts : 1;
    state.scores(split).resize(static_cast<std::size_t>(parts));
    for (std::int64_t part = 0; part < parts; part += count)
      tasks.push_back(work.submit(Evaluate{&state, split, part, count}, {}));
  }
  work.wait_for(lock, tasks);
}

}  // namespace

std::optional<Evaluation> evaluate(TensorWork& work, TensorWork::Lock& lock,
                                   const AveragedModel& model, std::vector<double>& buffers) {
  CONSIM_ASSERT(std::ssize(buffers) == work.store.buffer_size, buffers.size(),
                work.store.buffer_size);
  EvaluationState state{.buffers = narrow(work.store.scalar, buffers), .choice = model.choice};
  RowMemory extra(work.store.pool.row_bytes());
  const std::deque<TemporaryRow> rows = allocate(work, state, extra);
  round_into(model.parameters, state.parameters);
  auto recomputed = recomputed_buffers(work, lock, state);
  if (recomputed) state.buffers = narrow(work.store.scalar, *recomputed);
  score_splits(work, lock, state);
  if (work.is_stopped()) return std::nullopt;
  const WeightedScore train = total(state.train, {.log_loss = 0});
  const WeightedScore test = total(state.test, {.log_loss = 0});
  Evaluation result;
  result.train_loss = train.mean_loss();
  result.train_accuracy = train.score.accuracy();
  result.test_loss = test.mean_loss();
  result.test_accuracy = test.score.accuracy();
  result.generalization_gap = result.train_accuracy - result.test_accuracy;
  result.test_top5_accuracy = test.score.top5_accuracy();
  result.test_bleu = bleu(test.score.translations);
  add_local_models(model, result);
  if (model.metrics != nullptr) *model.metrics = metrics_of(test.score, model.local_test);
  const double log_loss = test.log_loss / static_cast<double>(test.score.samples);
  result.test_perplexity = std::exp(work.learner.predicts_text() ? result.test_loss : log_loss);
  if (work.learner.gradient_parts() > 0) {
    result.mean_model_gradient_norm = l2_norm(mean_over_sample(work, lock, state));
    if (model.measure_sharpness) add_sharpness(work, lock, state, result);
    if (work.is_stopped()) return std::nullopt;
  }
  if (recomputed) buffers = std::move(*recomputed);
  return result;
}

void Evaluate::run(Store& store, Workspace& workspace) const {
  workspace.worker->choose_model(evaluation->choice);
  for (std::int64_t p = part; p < part + count && !workspace.is_stopped(); ++p) {
    if (p + 1 == part + count) workspace.before_last_call();
    evaluation->scores(split)[static_cast<std::size_t>(p)] = workspace.worker->evaluate_weighted(
        split, p, evaluation->parameters, store.buffers_in(evaluation->buffers));
  }
}

void Statistics::run(Store& store, Workspace& workspace) const {
  if (workspace.is_stopped()) return;
  workspace.worker->choose_model(evaluation->choice);
  workspace.before_last_call();
  workspace.worker->statistics(
      part, evaluation->parameters,
      store.buffers_in(evaluation->statistics[static_cast<std::size_t>(part)]));
}

void SampleGradient::run(Store& store, Workspace& workspace) const {
  if (workspace.is_stopped()) return;
  workspace.worker->choose_model(evaluation->choice);
  LearnerWorker& worker = *workspace.worker;
  const Row x = evaluation->parameters;
  const Row buffers = store.buffers_in(evaluation->buffers);
  const Row out = evaluation->gradients[slot];
  std::ranges::copy(evaluation->direction, static_cast<std::byte*>(out.data()));
  workspace.before_last_call();
  evaluation->gradient_samples[slot] = evaluation->direction.empty()
                                           ? worker.sample_gradient(part, x, buffers, out)
                                           : worker.hessian_product(part, x, buffers, out);
}

void EvaluateNode::run(Store& store, Workspace& workspace) const {
  if (!attributes) attributes = std::make_shared<std::string>(store.attributes(model.node));
  workspace.worker->choose_model(
      {.node = model.node, .steps = std::int64_t{model.step} + 1, .attributes = *attributes});
  std::vector<WeightedScore> scores;
  if (parts > 0) workspace.before_last_call();
  for (std::int64_t p = first_part; p < first_part + parts && !workspace.is_stopped(); ++p)
    scores.push_back(
        workspace.worker->evaluate_weighted(Split::kLocalTest, p, store.row(model.row), buffers));
  if (!workspace.is_stopped()) *score = total(scores);
}

// The node's next gradient has not run yet, so the buffers are still unchanged.
void EvaluateNode::finish(RowPool& pool) const {
  --moments->pending;
  if (score->score.samples > 0) return pool.release(model.row);
  const auto* begin = static_cast<const std::byte*>(buffers.data());
  unscored->push_back(
      {model,
       {begin, begin + static_cast<std::size_t>(buffers.size()) * size_of(buffers.scalar())},
       attributes ? *attributes : ""});
}

}  // namespace consim::sim
