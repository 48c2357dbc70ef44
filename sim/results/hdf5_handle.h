// RAII handles, errors and attributes for HDF5, without including its headers. Used by the modules
// `results` and `record`.
//
// Calls go through HDF5's C interface. A Handle owns an identifier, and a failed call throws
// Hdf5Error with HDF5's description. QuietErrors suppresses HDF5's own printing of errors. The
// library isn't thread-safe, so only one thread at a time may read or write result files.
//
//   QuietErrors quiet;
//   Handle file = own(H5Fopen(name, H5F_ACC_RDONLY, H5P_DEFAULT), H5Fclose, "open the file");
//   require(H5Fflush(file.id(), H5F_SCOPE_GLOBAL), "flush the file");
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/results/header.h"

namespace consim::results {

/// HDF5's hid_t.
using Hdf5Id = std::int64_t;

/// A failed HDF5 call, such as "cannot open the file: unable to lock file". Public functions
/// convert it to an InputError.
struct Hdf5Error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class Handle {
 public:
  using Close = int (*)(Hdf5Id);

  Handle() = default;
  Handle(Hdf5Id id, Close closer) : id_(id), close_(closer) {}
  Handle(Handle&& other) noexcept : id_(std::exchange(other.id_, -1)), close_(other.close_) {}
  Handle& operator=(Handle&& other) noexcept {
    std::swap(id_, other.id_);
    std::swap(close_, other.close_);
    return *this;
  }
  ~Handle() {
    if (id_ >= 0) close_(id_);
  }

  /// Gives up the identifier without closing it.
  void leak() { id_ = -1; }

  Hdf5Id id() const { return id_; }
  explicit operator bool() const { return id_ >= 0; }
  /// Closes the handle, which is empty afterwards in any case. Throws Hdf5Error on failure.
  void close(std::string_view what);

 private:
  Hdf5Id id_ = -1;
  Close close_ = nullptr;
};

/// Takes ownership of an identifier. Throws Hdf5Error("cannot " + what + …) if the call failed.
Handle own(Hdf5Id id, Handle::Close closer, std::string_view what);

/// Throws Hdf5Error if the status or count that a call returned indicates failure.
void require(std::int64_t status, std::string_view what);

/// Returns the file descriptor that HDF5 uses for an open file.
int descriptor_of(Hdf5Id file);

/// Returns the innermost description of the last failed call, such as "unable to open file".
std::string last_hdf5_error();

/// Suppresses HDF5's printing of errors until the end of the scope.
class QuietErrors {
 public:
  QuietErrors();
  ~QuietErrors();
  QuietErrors(const QuietErrors&) = delete;
  QuietErrors& operator=(const QuietErrors&) = delete;

 private:
  int (*print_)(Hdf5Id, void*) = nullptr;
  void* data_ = nullptr;
};

// Attributes of HDF5 objects as plain values: one type for each alternative of AttributeValue.
//
// Strings have a fixed length (UTF-8, zero-padded), integers are signed 64-bit, Booleans are the
// enum that h5py reads as bool, and "not applicable" is an empty dataspace.

/// The data is intact but has an unexpected form, because another program wrote or changed it.
struct UnexpectedForm : Hdf5Error {
  using Hdf5Error::Hdf5Error;
};

/// Returns a fixed-length string type of `width` bytes, at least 1.
Handle text_type(std::size_t width);

/// Creates the attribute. A string gets exactly its own length.
void create_attribute(Hdf5Id object, const Attribute& attribute);
/// Creates an unsigned integer attribute.
void create_unsigned(Hdf5Id object, const std::string& name, std::uint64_t value);
/// Creates a string attribute that can later be set to any string of up to `width` bytes.
void create_text(Hdf5Id object, const Attribute& attribute, std::size_t width);

/// These set existing attributes. A string that is too long is truncated at a character boundary.
void renew_text(Hdf5Id object, const std::string& name, std::string_view text);
void renew_integer(Hdf5Id object, const std::string& name, std::int64_t value);
void renew_number(Hdf5Id object, const std::string& name, double value);

/// Throws Hdf5Error where the attribute is missing, and UnexpectedForm where no alternative fits.
AttributeValue read_attribute(Hdf5Id object, const std::string& name);
std::uint64_t read_unsigned(Hdf5Id object, const std::string& name);
std::string read_text(Hdf5Id object, const std::string& name);
/// All attributes, sorted by name.
std::vector<Attribute> read_attributes(Hdf5Id object);

}  // namespace consim::results
