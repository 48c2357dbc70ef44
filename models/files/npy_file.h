// Reads NumPy arrays from a file NAME.npy, or from a member NAME.npy of an .npz archive (stored or
// deflated).
//
//   NpyArray array({.name = "train.npz"}, "labels");
//   array.shape();                                          // {1000}
//   const std::vector<std::int64_t> labels = array.integers();
//
// The constructor reads the header; the values can be read only once. See base/npy_reader.h for
// dtypes, memory orders and errors. Messages name the file and the array.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/npy_reader.h"
#include "models/files/packed_file.h"

namespace consim::models {

class NpyArray : public base::NpyReader {
 public:
  /// If the archive's `content` is given, it must outlive this object.
  NpyArray(const ZipArchive& archive, const std::string& name);
  /// Opens the file `name`.npy in `folder`.
  NpyArray(const std::string& folder, const std::string& name);

  /// Appends the values to `out`. Requires has_bytes().
  void append_bytes(Bytes& out);
  /// Returns the values rounded to float. Infinities and NaNs are rejected.
  Floats floats();
  /// Returns the values as integers. Requires !has_floats().
  std::vector<std::int64_t> integers();

 private:
  NpyArray(std::shared_ptr<ZipMember> file, const std::string& name);

  std::shared_ptr<ZipMember> file_;
};

// Writes an uncompressed .npz archive for numpy.load.
//
//   write_npz("model.npz", {{"conv1.weight", {16, 3, 3, 3}, values}}, /*as_double=*/false);
//
// The output is bitwise reproducible. Errors: InputError with the file. Source: numpy2024format.

/// Writes the arrays as float64 or float32, replacing any existing file.
void write_npz(const std::string& file, const std::vector<base::NamedArray>& arrays,
               bool as_double);

}  // namespace consim::models
