// Reads HDF5 datasets into vectors. Before allocating, it checks that the file holds what its
// headers promise, since HDF5 itself reads zeros past the end of a truncated file. Errors are
// Hdf5Error.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/results/hdf5_handle.h"

namespace consim::results {

// Reads variable-length strings directly from the global heap of an open HDF5 file.
//
// HDF5 1.10 can read them too, but it trusts the lengths that it finds there, and the heap has no
// checksum: a single wrong bit lets it write past its memory.
//
//   HeapTexts texts(descriptor);
//   texts.at(reference)                        // "conv1.weight"
//
// Format: "Global Heap" and "Variable-Length" in the HDF5 File Format Specification, version 3.0,
// with addresses and lengths of 8 bytes.

/// A dataset's entry for a string: its length and heap address. All zeros is the empty string.
using TextReference = std::array<char, 16>;

class HeapTexts {
 public:
  /// The file must stay open for the lifetime of this object.
  explicit HeapTexts(int descriptor) : descriptor_(descriptor) {}

  /// Returns the string, or throws Hdf5Error if the heap lacks it. Reads each collection only once.
  const std::string& at(const TextReference& reference);

 private:
  using Collection = std::map<std::uint32_t, std::string>;  // by the index in a reference
  Collection read(std::uint64_t address) const;

  int descriptor_;
  std::map<std::uint64_t, Collection> collections_;  // by address
};

/// Reads `size` bytes at `address`. Throws Hdf5Error if the file is too short.
std::string bytes_at(int descriptor, std::uint64_t address, std::uint64_t size);

/// A dataset of an open file.
class DatasetReader {
 public:
  /// `name` is the path from the root, such as "steps/epoch".
  DatasetReader(Hdf5Id file, const std::string& name);

  /// The extent; empty for a scalar.
  const std::vector<std::uint64_t>& shape() const { return shape_; }

  /// Throws unless the file holds the first `rows` rows. A scalar counts as one row.
  void require_stored(std::uint64_t rows) const;
  /// Returns the number of leading rows that the file holds. On a full disk, a writer may have
  /// extended a column without storing its last chunk.
  std::uint64_t held_rows() const;
  struct Rows {
    std::uint64_t first, count;
  };
  /// Reads rows of a one-dimensional dataset, or of a two-dimensional one into vectors.
  void read(std::vector<double>& values, Rows rows) const;
  void read(std::vector<std::int64_t>& values, Rows rows) const;
  void read(std::vector<std::string>& values, Rows rows) const;
  void read(std::vector<std::vector<double>>& values, Rows rows) const;
  /// Returns all values of a dataset of any shape, in row-major order.
  std::vector<double> numbers() const;
  std::vector<std::int64_t> integers() const;
  std::string bytes() const;
  /// Returns the values at one index of the first dimension, which must exist.
  std::vector<double> numbers_of_row(std::uint64_t row) const;
  /// The bytes per value.
  std::size_t width() const;
  std::int64_t integer() const;
  std::string text() const;
  /// Reads all values, whatever their type is; throws where that isn't possible.
  void require_readable() const;

 private:
  std::uint64_t stored_bytes(std::uint64_t rows) const;
  std::uint64_t stored_rows(std::uint64_t rows) const;
  struct Chunk {
    std::uint64_t address, bytes;
  };
  std::optional<Chunk> chunk_at(const std::vector<std::uint64_t>& place) const;
  /// Reads variable-length strings. A dataset with a checksum is read all at once.
  void read_from_heap(std::vector<std::string>& values, Rows rows) const;
  std::vector<TextReference> references(Rows rows) const;
  void read_rows(Hdf5Id memory_type, void* values, Rows rows) const;
  void require_class(int type_class, const char* expected) const;
  /// The number of values in `rows` rows.
  std::uint64_t elements(std::uint64_t rows) const;

  Hdf5Id file_;
  Handle dataset_, properties_, type_;
  mutable std::uint64_t checked_rows_ = 0;  ///< by require_stored()
  std::vector<std::uint64_t> shape_;
};

/// Whether the file has the group or dataset, such as "steps" or "steps/epoch".
bool exists(Hdf5Id file, const std::string& name);
/// Returns the sorted names of a group's members.
std::vector<std::string> names_in(Hdf5Id file, const std::string& group);
/// Returns the name of a member that is a soft or external link, or "".
std::string link_in(Hdf5Id file, const std::string& group);
/// Whether the object is a dataset that can grow, such as "steps/epoch".
bool is_column(Hdf5Id file, const std::string& name);

}  // namespace consim::results
