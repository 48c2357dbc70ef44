#include "sim/learning/tasks/metric_tasks.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <memory>
#include <utility>

#include "sim/learning/operations/gram.h"

namespace consim::sim {
namespace {

template <class Work>
void for_each_piece(ColumnRange columns, const Work& work) {
  for (std::int64_t begin = columns.begin; begin < columns.end; begin += kPiece)
    work(ColumnRange{begin, std::min(columns.end, begin + kPiece)});
}

// If a piece spans several layers, each layer's segment is summed again separately, starting from
// the previous mean. This leaves the summation order of the piece's own total unchanged.
template <class T>
void fold_piece(const Fold& task, Store& store, ColumnRange piece, double* piece_mean) {
  StageMoments& stage = *task.stage;
  const std::int64_t number = piece.begin / kPiece;
  const double reciprocal = 1.0 / static_cast<double>(task.k);
  const std::span<const T> x(store.block<T>(task.row, piece), piece.size());
  const std::span<double> mean(piece_mean, x.size());
  const auto add = [&] {
    const double square = fold<T>(x, mean, reciprocal);
    stage.squares[static_cast<std::size_t>(number)] += square;
    return square;
  };
  if (stage.by_segment.empty()) {
    add();
    return;
  }
  const auto segments = task.segments->of_piece(number);
  if (segments.size() == 1) {
    stage.by_segment[segments.front()] += add();
    return;
  }
  std::array<double, kPiece> before;
  std::ranges::copy(mean, before.begin());
  add();
  for (const std::size_t segment : segments) {
    const ColumnRange part = task.segments->columns(segment);
    const auto begin = static_cast<std::size_t>(part.begin - piece.begin);
    stage.by_segment[segment] += fold<T>(x.subspan(begin, part.size()),
                                         std::span(before).subspan(begin, part.size()), reciprocal);
  }
}

// Returns the final mean of these columns, after the folds.
std::vector<double> folded_mean(std::span<const Fold> folds, Store& store, ColumnRange columns) {
  const std::vector<double>& so_far = folds.front().stage->mean;
  std::vector<double> mean(columns.size());
  if (!so_far.empty()) std::copy_n(so_far.begin() + columns.begin, mean.size(), mean.begin());
  with_type(store.scalar, [&]<class T>(T) {
    for_each_piece(columns, [&](ColumnRange piece) {
      for (const Fold& one : folds)
        fold_piece<T>(one, store, piece, mean.data() + (piece.begin - columns.begin));
    });
  });
  return mean;
}

// Completes a stage, which may have waiting rows, a running mean, or both.
bool fold_on_device(TensorWork& work, const LayerSegments& segments, StepMoments& step,
                    StageMoments& stage) {
  if (stage.waiting.empty() && stage.mean.empty()) return false;
  std::vector<TaskRef> writers = {stage.last};
  for (const RowId row : stage.waiting) writers.push_back(work.store.writer(row));
  const auto complete = [&, rows = stage.waiting](Backend& backend) {
    if (rows.empty() && stage.mean.empty()) return;  // an earlier task has completed it
    const Fold first{kNoRow, &step, &stage, &segments, stage.folded - std::ssize(rows) + 1};
    Backend::Moments job = moments_of(work.store, first);
    job.rows = rows;
    job.square_of_mean = &stage.square_of_mean;
    if (&stage == &step.after) job.square_of_update = &step.square_of_update;
    backend.moments(job);
    stage.mean = std::vector<double>();
  };
  ++step.pending;
  stage.last =
      work.submit(CallFunction{{}, std::exchange(stage.waiting, {}), &step, complete}, writers);
  return true;
}

}  // namespace

// Each sum goes to the first of its pieces or segments.
Backend::Moments moments_of(const Store& store, const Fold& fold) {
  StageMoments& stage = *fold.stage;
  Backend::Moments job{.rows = {fold.row},
                       .squares = stage.squares.data(),
                       .running_mean = stage.mean,
                       .earlier = fold.k - 1};
  for (std::size_t s = 0; s < stage.by_segment.size(); ++s)
    if (const std::size_t block = job.by_block.size();
        block < store.blocks.size() &&
        fold.segments->columns(s).begin == store.blocks[block].offset)
      job.by_block.push_back(&stage.by_segment[s]);
  return job;
}

bool fold_waiting(TensorWork& work, const LayerSegments& segments, StepMoments& step,
                  StageMoments& stage, const UseMean& use) {
  if (work.device()) return fold_on_device(work, segments, step, stage);
  if (stage.waiting.empty()) return false;
  Store& store = work.store;
  const auto folds = std::make_shared<std::vector<Fold>>();
  std::vector<TaskRef> writers = {stage.last};
  std::int64_t k = stage.folded - std::ssize(stage.waiting);
  for (const RowId row : stage.waiting) {
    folds->push_back({row, &step, &stage, &segments, ++k});
    writers.push_back(store.writer(row));
  }
  const TaskRef written = work.submit(CallFunction{}, writers);
  for (std::int64_t begin = 0; begin < store.dimension; begin += kFoldedColumns) {
    const ColumnRange columns{begin, std::min(store.dimension, begin + kFoldedColumns)};
    const auto mean = std::make_shared<std::vector<double>>();
    const auto compute = [=, &store] { *mean = folded_mean(*folds, store, columns); };
    const auto pass_on = [=] {
      const std::vector<double> part = std::move(*mean);
      if (use) use(begin, part);
    };
    stage.last = work.submit(CallFunction{pass_on},
                             {stage.last, work.submit(CallFunction{compute}, {written})});
  }
  ++step.pending;
  stage.last = work.submit(CallFunction{{}, std::exchange(stage.waiting, {}), &step}, {stage.last});
  return true;
}

void deviations_on_device(TensorWork& work, StepMoments& step, const std::vector<RowId>& rows) {
  constexpr RowId kAveragedModel = -2;  // MEAN_ROW of python/consim/_backend/measures.py
  std::vector<Backend::Distance> jobs;
  std::vector<RowId> reads;
  std::vector<TaskRef> writers;
  double* squares = step.deviation.data();
  for (const RowId row : rows) {
    if (row != kNoRow) {
      jobs.push_back({row, kAveragedModel, squares});
      reads.push_back(row);
      writers.push_back(work.store.writer(row));
    }
    squares += pieces(work.store.dimension);
  }
  if (jobs.empty()) return;
  const auto measure = [jobs](Backend& backend) { backend.distances(jobs); };
  ++step.pending;
  work.submit(CallFunction{{}, std::move(reads), &step, measure}, writers);
}

void add_to_mean(ConstRow values, std::span<double> mean, std::int64_t k) {
  with_type(values.scalar(), [&]<class T>(T) {
    const std::span<const T> x = values.as<T>();
    for (std::size_t i = 0; i < x.size(); ++i) {
      const auto value = static_cast<double>(x[i]);
      // An attention mask holds −∞, which the difference would turn into NaN.
      mean[i] += std::isinf(mean[i]) ? value : (value - mean[i]) / static_cast<double>(k);
    }
  });
}

void add_displacement(Store& store, RowId before, RowId after, ColumnRange columns,
                      double* squares) {
  with_type(store.scalar, [&]<class T>(T) {
    for_each_piece(columns, [&](ColumnRange piece) {
      squares[piece.begin / kPiece] +=
          squared_distance<T>({store.block<T>(after, piece), piece.size()},
                              {store.block<T>(before, piece), piece.size()});
    });
  });
}

void Displacement::run(Store& store, Workspace&) const {
  add_displacement(store, before, after, {0, store.dimension}, squares);
}

void Displacement::finish(RowPool& pool) const {
  pool.release(before);
  pool.release(after);
  --moments->pending;
}

void CallFunction::finish(RowPool& pool) const {
  for (const RowId row : reads) pool.release(row);
  if (moments != nullptr) --moments->pending;
}

void Fold::run(Store& store, ColumnRange columns) const {
  with_type(store.scalar, [&]<class T>(T) {
    for_each_piece(columns, [&](ColumnRange piece) {
      fold_piece<T>(*this, store, piece, stage->mean.data() + piece.begin);
    });
  });
}

void Fold::finish(RowPool& pool) const {
  pool.release(row);
  --moments->pending;
}

void Deviation::run(Store& store, ColumnRange columns) const {
  with_type(store.scalar, [&]<class T>(T) {
    for_each_piece(columns, [&](ColumnRange piece) {
      squares[piece.begin / kPiece] = squared_distance_to_mean<T>(
          {store.block<T>(row, piece), piece.size()}, {mean + piece.begin, piece.size()});
    });
  });
}

void Deviation::finish(RowPool& pool) const {
  pool.release(row);
  --moments->pending;
}

void GramPart::run(Store& store, Workspace&) const {
  std::vector<double>& out = state->parts[part];
  with_type(store.scalar, [&]<class T>(T) {
    std::vector<const T*> rows;
    for (const std::byte* row : state->rows) rows.push_back(reinterpret_cast<const T*>(row));
    out.back() =
        add_gram<T>(rows, state->columns[part], std::span(out).first(rows.size() * rows.size()));
  });
}

}  // namespace consim::sim
