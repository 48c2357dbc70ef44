// Reader for NumPy's .npy array format, from any byte source.
//
//   NpyReader array([&](std::span<std::byte> next) { file.read(next); }, {.file = "w.npy"});
//   array.shape();                                          // {5, 5}
//   const std::vector<double> weights = array.values<double>();
//
// The constructor reads the header. The values can be read only once. Supported dtypes are
// integers, bool and 16-, 32- and 64-bit floats, in either byte order. Values are returned in C
// order (row-major).
//
// Errors: InputError at the location passed to the constructor. If a conversion would help, the
// message names the NumPy function for it. An array larger than the machine's memory is rejected
// before anything is allocated. Complexity: O(size). Reading a Fortran-order array temporarily
// takes twice its memory. Source: numpy2024format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/errors.h"

namespace consim::base {

// An array with a name and a shape, such as a model parameter.

struct NamedArray {
  std::string name;
  std::vector<std::int64_t> shape;
  std::vector<double> values;  ///< row-major
};

class NpyReader {
 public:
  /// Callback that fills the entire span with the next bytes, or throws.
  using Read = std::function<void(std::span<std::byte>)>;

  NpyReader(Read read, Problem place);

  const std::vector<std::int64_t>& shape() const { return shape_; }
  bool has_bytes() const { return type_ == "u1"; }
  bool has_floats() const { return type_.starts_with('f'); }
  /// Returns whether the dtype is a string or `object`, which pandas uses for strings.
  bool has_texts() const {
    return type_.starts_with('U') || type_.starts_with('S') || type_.starts_with('O');
  }

  /// Reads the values and converts them to T (float, double, std::int64_t or std::uint8_t), which
  /// must be able to represent them. Rejects non-numeric dtypes.
  template <class T>
  std::vector<T> values() {
    std::vector<T> all;
    append_to(all);
    return all;
  }
  template <class T>
  void append_to(std::vector<T>& out);

  /// Throws an InputError about the array's dtype, shape or values.
  [[noreturn]] void fail(const std::string& what, const std::string& allowed = {}) const;
  /// Formats a shape: "3 × 32 × 32".
  static std::string text(const std::vector<std::int64_t>& shape);

 private:
  void read_shape(const std::string& header);
  void require_memory(double bytes) const;
  [[noreturn]] void refuse_type() const;

  Read read_;
  Problem place_;
  std::string type_;  // dtype without the byte order, such as "u1" for uint8
  bool big_endian_ = false;
  bool fortran_order_ = false;
  std::vector<std::int64_t> shape_;
};

}  // namespace consim::base
