// Shared ownership of rows, for views that may outlive a run, such as NumPy arrays.
//
//   const std::shared_ptr<void> owner = owner_of_row(row.data());
//
// The owner keeps the memory readable and writable after its RowMemory is destroyed. It doesn't
// reserve the row: until then, the run reuses it for other values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

namespace consim::sim {

/// Returns the allocation that contains the address, or null if no RowMemory has it. An allocation
/// is one row, or up to 16 MiB of small ones. Thread-safe; O(log allocations).
std::shared_ptr<void> owner_of_row(const void* address);

/// A position in the open file that holds rows. The descriptor is valid as long as their RowMemory.
struct FilePlace {
  int descriptor;
  std::int64_t offset;  ///< in bytes; a multiple of the page size for a row of at least 2 MiB
};
/// Returns the place of the address, or nullopt unless a RowMemory has it in a file. Thread-safe.
std::optional<FilePlace> file_of_row(const void* address);

}  // namespace consim::sim
