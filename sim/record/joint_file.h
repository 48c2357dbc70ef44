// Merges the curves of many runs into one HDF5 file.
//
//   write_joint_file("all.h5", {.files = {read_result("ring.h5"), …},
//                               .keys = {{"topology.family", {"ring", "torus"}}}});
//   xarray.open_dataset("all.h5", group="evaluations", engine="h5netcdf")       # in Python
//
// The groups /steps and /evaluations have the same columns as in a result file
// (docs/result-file.md), with `run` as their first dimension. The second dimension is `step` if all
// runs recorded the same steps up to their ends, and `row` otherwise. Shorter runs are padded with
// NaN, or with kNotCounted in integer columns. Each key becomes a column with one value per run,
// which is numeric if all of its values are.
//
// Custom and logged metrics are in /metrics, which has the rows of /evaluations and a third
// dimension `metric`. `metric_name` lists the metrics of all runs; a run that lacks one has NaN.
//
// The values are copied. HDF5's virtual datasets could refer to the runs' files instead, but would
// silently return NaN once a file has been moved.
//
// Complexity: O(runs · columns · longest run). Errors: InputError for a file that can't be written.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "sim/results/reader.h"

namespace consim::record {

struct JointKey {
  std::string name;
  std::vector<std::string> values;  ///< one per run
};

struct JointRuns {
  std::vector<results::ResultFile> files;
  std::vector<JointKey> keys;
};

/// Writes the merged file, replacing any file at `path`.
void write_joint_file(const std::filesystem::path& path, const JointRuns& runs);

}  // namespace consim::record
