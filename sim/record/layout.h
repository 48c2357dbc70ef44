// Creates the empty result file. HDF5's single-writer, multiple-reader mode (SWMR) requires all
// groups, datasets, scales and attributes to exist before it starts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "sim/record/writer.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/schema.h"

namespace consim::record {

// Building blocks: groups, datasets and dimension scales.
//
//   const FixedGroup group(file, "work");                     // datasets that the schema describes
//   group.write("flops", std::vector<double>{1e9, 3e7});

struct Shape {
  results::Hdf5Id type = -1;
  std::vector<std::uint64_t> extent = {};  ///< empty for a scalar
  std::uint64_t chunk = 0;                 ///< rows per chunk; 0 for a fixed extent
  std::uint64_t part = 0;                  ///< rows written at a time; 0: all
  bool is_reserved = false;                ///< allocate the space now, for later values
  bool is_contiguous = false;              ///< without chunks, and so without a checksum
};

struct Text {
  std::string_view name, units, description;
};

/// Returns creation properties that make the file's bytes reproducible.
results::Handle creation_properties(results::Hdf5Id property_class);
results::Handle create_group(results::Hdf5Id file, std::string_view name);
results::Handle open_group(results::Hdf5Id file, std::string_view name);
results::Handle create_dataset(results::Hdf5Id group, const Text& text, const Shape& shape);

/// Returns the variable-length UTF-8 string type, which h5py also uses.
results::Handle any_text_type();
/// Writes a complete list of strings, with a checksum attribute.
results::Handle write_texts(results::Hdf5Id group, const Text& text,
                            const std::vector<std::string>& values);
/// Writes a single string.
void write_text(results::Hdf5Id group, const Text& text, const std::string& value);

void make_scale(results::Hdf5Id dataset, std::string_view name);
results::Handle open_scale(results::Hdf5Id group, const std::string& name);
void attach_scale(results::Hdf5Id dataset, const results::Handle& scale, unsigned dimension);

results::Hdf5Id file_type(double);
results::Hdf5Id file_type(std::int64_t);
results::Hdf5Id file_type(std::int32_t);
results::Hdf5Id memory_type(double);
results::Hdf5Id memory_type(std::int64_t);
results::Hdf5Id memory_type(std::int32_t);

/// A group of fixed-size datasets that are written once. Write a scale before its datasets.
class FixedGroup {
 public:
  FixedGroup(results::Hdf5Id file, std::string_view name);

  results::Hdf5Id id() const { return group_.id(); }

  template <class Value>
  void write(std::string_view name, const std::vector<Value>& values) const {
    write(name, {file_type(Value{}), {values.size()}}, memory_type(Value{}), values.data());
  }
  void write(std::string_view name, const std::vector<std::string>& texts) const;
  void write_single(std::string_view name, std::int64_t value) const;
  /// Writes the index 0, 1, …, size − 1.
  void write_index(std::string_view name, std::size_t size) const;
  void write(std::string_view name, const Shape& shape, results::Hdf5Id type,
             const void* data) const;

 private:
  void attach_scales(results::Hdf5Id dataset, const results::DatasetText& text) const;

  std::string_view name_;
  results::Handle group_;
};

/// Bytes reserved for the attribute `reason`.
inline constexpr std::size_t kReasonWidth = 256;

/// Creates (or replaces) the file `path`, writes all of the header into it and closes it. Throws
/// results::Hdf5Error.
void create_layout(const std::filesystem::path& path, const ResultHeader& header);

/// These update the attributes of the root group.
void renew_totals(results::Hdf5Id file, const results::Totals& totals);
void renew_unreached(results::Hdf5Id file, const results::Unreached& unreached);

}  // namespace consim::record
