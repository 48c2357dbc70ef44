// Memory for rows of one size, in RAM or in a memory-mapped file.
//
// Memory that is given back is reused before more is allocated, so `rows()` is the peak number of
// rows in use. With a scratch folder, the rows live in a file there, and the operating system keeps
// in RAM only what fits. The file has no name, so nothing is left behind if the process is killed.
// After `make_mappable`, rows in RAM are in a file too, so that workers can map them (row_owner.h).
//
//   RowMemory memory(d * sizeof(float));
//   std::byte* row = memory.take();      // aligned to 64 bytes; the contents are unspecified
//   memory.give_back(row);
//
// Thread-safe. Errors: std::bad_alloc, or InputError if the scratch folder can't hold the rows.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace consim::sim {

class RowMemory {
 public:
  /// `scratch` is an existing folder, or empty for RAM.
  explicit RowMemory(std::size_t row_bytes, std::string scratch = {});
  ~RowMemory();
  RowMemory(const RowMemory&) = delete;
  RowMemory& operator=(const RowMemory&) = delete;

  /// Keeps rows in a file in RAM, unless they have a file or the system offers none. Requires that
  /// no row has been taken.
  void make_mappable();
  std::byte* take();
  void give_back(std::byte* row);
  /// Returns the peak number of rows in use.
  std::size_t rows() const;

 private:
  void allocate();
  void allocate_in_file();
  void add_rows(std::byte* first, std::size_t bytes);
  std::byte* map(std::size_t bytes);

  std::size_t stride_;  ///< bytes of a row, rounded up to its alignment
  std::string scratch_;
  int file_ = -1;
  std::size_t file_bytes_ = 0;
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<void>> allocations_;
  std::vector<std::byte*> free_;
  std::size_t rows_ = 0, peak_ = 0;
};

/// A row of temporary values, which is given back at the end of the scope.
class TemporaryRow {
 public:
  explicit TemporaryRow(RowMemory& memory) : memory_(memory) {}
  ~TemporaryRow() {
    if (data_ != nullptr) memory_.give_back(data_);
  }
  TemporaryRow(TemporaryRow&& other) noexcept
      : memory_(other.memory_), data_(std::exchange(other.data_, nullptr)) {}
  TemporaryRow& operator=(const TemporaryRow&) = delete;

  /// Takes the memory on first use.
  std::byte* data() { return data_ != nullptr ? data_ : data_ = memory_.take(); }

 private:
  RowMemory& memory_;
  std::byte* data_ = nullptr;
};

}  // namespace consim::sim
