// Tensor work for metrics: running moments over nodes (moments.h), and distances between rows.
//
//   fold_waiting(work, segments, step, step.after,
//                [](std::int64_t begin, std::span<const double> mean) { … });
//
// The tasks Fold, Deviation, Displacement and GramPart of tensor_task.h are implemented here too.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "sim/learning/tasks/moments.h"
#include "sim/learning/tasks/tensor_work.h"

namespace consim::sim {

/// Columns of one task of fold_waiting. Their mean takes 256 KiB, which stays in the cache.
inline constexpr std::int64_t kFoldedColumns = 32 * kPiece;

/// Receives a part of a mean over nodes, which starts at column `begin`.
using UseMean = std::function<void(std::int64_t begin, std::span<const double> mean)>;

/// Returns the backend's job for a fold.
Backend::Moments moments_of(const Store& store, const Fold& fold);

/// Submits tasks that fold in a stage's waiting rows and release them. The final mean isn't stored,
/// so the stage must get no further rows; `use` receives its parts one at a time, in order. Returns
/// false, and does nothing, if no rows wait. Requires the lock. On a device, `use` isn't called:
/// the backend measures the norms of the mean, and keeps that of `step.after` as the averaged
/// model.
bool fold_waiting(TensorWork& work, const LayerSegments& segments, StepMoments& step,
                  StageMoments& stage, const UseMean& use = {});

/// Submits a task that does the work of Deviation for all rows on the device, and releases them. It
/// skips kNoRow. Requires the lock, and that the backend's averaged model is the step's final mean.
void deviations_on_device(TensorWork& work, StepMoments& step, const std::vector<RowId>& rows);

/// Adds `values` to a running mean, as its k-th sample.
void add_to_mean(ConstRow values, std::span<double> mean, std::int64_t k);

/// Adds ‖after − before‖² to `squares`, which has one entry per summation piece of a whole row.
void add_displacement(Store& store, RowId before, RowId after, ColumnRange columns,
                      double* squares);

}  // namespace consim::sim
