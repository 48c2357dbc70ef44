// Preparations for writing a result file: checking and locking its path, reserving disk space, and
// allocating the datasets of trained models.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sim/record/writer.h"
#include "sim/results/file_access.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/header.h"
#include "sim/results/reader.h"

namespace consim::record {

// Checks whether a run may write to a path.
//
//   results::LockFile lock = lock_output(output, overwrite);
//
// Errors: InputError with the path, and nothing is left behind.

/// Rejects an existing result, or a checkpoint whose result is gone, unless `overwrite` is set.
/// Always rejects a path that isn't a regular file.
void require_writable(const std::filesystem::path& path, bool overwrite);

/// Checks the path like require_writable, creates missing folders and takes the lock. Rejects a
/// path that another run is writing to.
results::LockFile lock_output(const std::filesystem::path& path, bool overwrite);

/// Rejects resuming a result that has fewer rows than its checkpoint has counted.
void require_rows(const results::ResultFile& old, const ResumePoint& point);

// Disk space is reserved past the end of a growing file, so that a full disk is detected while all
// pending data can still be written.

/// Reserves `bytes` past the end of the open file. Returns the reason if the disk is full or the
/// file size limit is reached. Returns nothing on success, or if the file system can't reserve
/// space.
std::optional<std::string> reserve_space(int descriptor, std::int64_t bytes);

/// Releases the space reserved past the end of the open file. Errors are ignored, since they only
/// waste space.
void release_space(int descriptor);

// Upper bounds on the space that a result file needs.

/// Returns the maximum bytes of the empty file: the header's lists and HDF5's structures.
std::int64_t space_of_header(const ResultHeader& header);

/// Returns the maximum bytes that one flush and closing the file can add.
std::int64_t space_to_close(const ResultHeader& header);

// The trained models in a result file: /model and /node_models, with a dataset for each parameter
// and each buffer.
//
// SWMR allows no new datasets, so these are created and allocated at the start, and hold zeros
// until the run ends. The attribute `step` of /model is the step at which the models were stored,
// or 0 before that.

/// Creates the datasets of the models, if they have any tensors.
void create_models(results::Hdf5Id file, const results::ModelRecord& models);

/// Writes the concatenated tensors of a node's model, or of the averaged model if `node` is −1.
/// Each of the `parts` holds whole tensors.
void write_model_parts(results::Hdf5Id file, const results::ModelRecord& models, std::int64_t node,
                       std::vector<std::span<const double>> parts);
/// Adds a tensor that training has changed only after its first steps, with the attribute `late`.
/// Its values are those of the averaged model, followed by those of each stored node. Requires a
/// new file, since a kill could leave a link to a dataset that isn't written yet.
void write_late_tensor(results::Hdf5Id file, results::ModelRecord models,
                       const base::NamedArray& tensor);
/// Creates /client_models, if the record has clients.
void create_client_models(results::Hdf5Id file, const results::ClientModelsRecord& record,
                          bool is_double);
/// Writes the concatenated tensors of one of its rows, in parts that hold whole tensors.
void write_client_model(results::Hdf5Id file, const results::ClientModelsRecord& record,
                        std::int64_t row, std::vector<std::span<const double>> parts);
void renew_step_of_models(results::Hdf5Id file, std::int64_t step);

/// Returns the bytes of all stored models.
std::int64_t space_of_models(const results::ModelRecord& models);

}  // namespace consim::record
