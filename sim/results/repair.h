// Closes the file of a killed run.
//
// A run that dies during a flush may leave columns of different lengths, and rows that only SWMR
// readers find. Earlier versions also left the file marked as open for writing (superblock.h).
// `repair` copies the file, clears that mark, truncates all columns to the complete rows, and
// changes the status `running` to `interrupted`. It then verifies the copy by reading all of it and
// renames it over the original, so a complete file exists at every moment.
//
//   RepairReport report = repair("results/ring-32.h5");
//   fmt::print("{}\n", to_string(report));
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "sim/results/file_access.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/rows.h"

namespace consim::results {

// Verifies that other programs can read the whole file.

/// Reads every attribute and every dataset that can be reached from the root. Throws Hdf5Error with
/// the name of the first object that can't be read. O(size of the file); holds one dataset at a
/// time.
void read_everything(Hdf5Id file);

struct RepairReport {
  std::filesystem::path path = {};
  bool changed = false;       ///< false if the file needed no repair
  bool cleared_mark = false;  ///< it was marked as being written
  Status before = Status::kRunning, after = Status::kRunning;
  std::int64_t cut_columns = 0;             ///< columns that had incomplete rows
  std::int64_t steps = 0, evaluations = 0;  ///< rows that the file has now
};

/// Repairs a file, or leaves it untouched if it is intact. Throws InputError if a run is still
/// writing to it, if it is damaged or isn't a result file, or if its folder isn't writable.
RepairReport repair(const std::filesystem::path& path);
/// Repairs a file whose lock the caller already holds.
RepairReport repair(const std::filesystem::path& path, const LockFile& lock);

/// Returns one sentence that says what was done.
std::string to_string(const RepairReport& report);

}  // namespace consim::results
