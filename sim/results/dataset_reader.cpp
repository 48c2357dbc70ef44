#include "sim/results/dataset_reader.h"

#include <fmt/format.h>
#include <hdf5.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>

#include "sim/results/file_access.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/schema.h"

namespace consim::results {

namespace {

constexpr std::size_t kHead = 16;  // header bytes of a collection and of each string

template <class Number>
Number number_in(std::string_view bytes, std::size_t place) {
  Number number{};
  std::memcpy(&number, bytes.data() + place, sizeof number);
  return number;
}

[[noreturn]] void refuse() { throw Hdf5Error("refers to texts that the file doesn't hold"); }

}  // namespace

std::string bytes_at(int descriptor, std::uint64_t address, std::uint64_t size) {
  const std::uint64_t end = size_of(descriptor);
  if (address > end || size > end - address) refuse();
  std::string bytes(size, '\0');
  const auto read = ::pread(descriptor, bytes.data(), size, static_cast<off_t>(address));
  if (read != static_cast<ssize_t>(size)) refuse();
  return bytes;
}

const std::string& HeapTexts::at(const TextReference& reference) {
  static const std::string kEmpty;
  const std::string_view bytes(reference.data(), reference.size());
  const auto length = number_in<std::uint32_t>(bytes, 0);
  const auto address = number_in<std::uint64_t>(bytes, 4);
  if (length == 0) return kEmpty;
  if (!collections_.contains(address)) collections_[address] = read(address);
  const Collection& collection = collections_[address];
  const auto text = collection.find(number_in<std::uint32_t>(bytes, 12));
  if (text == collection.end() || text->second.size() != length) refuse();
  return text->second;
}

HeapTexts::Collection HeapTexts::read(std::uint64_t address) const {
  const std::string head = bytes_at(descriptor_, address, kHead);
  if (!head.starts_with("GCOL\x01")) refuse();
  const std::string bytes = bytes_at(descriptor_, address, number_in<std::uint64_t>(head, 8));
  Collection texts;
  for (std::size_t place = kHead; place + kHead <= bytes.size();) {
    const auto number = number_in<std::uint16_t>(bytes, place);
    if (number == 0) break;  // the rest is free
    const auto size = number_in<std::uint64_t>(bytes, place + 8);
    place += kHead;
    if (size > bytes.size() - place) refuse();
    texts[number] = bytes.substr(place, size);
    place += (size + 7) / 8 * 8;
  }
  return texts;
}

namespace {

// The maximum compression ratio of deflate; a file that claims more is corrupt.
constexpr std::uint64_t kLargestCompression = 1100;

[[noreturn]] void refuse(const std::string& what) { throw UnexpectedForm(what); }

// H5Fget_filesize would return the expected size if that exceeds the actual one.
std::uint64_t file_bytes(Hdf5Id file) { return size_of(descriptor_of(file)); }

// Rejects a dataset whose values are in other files, or need a filter that HDF5 would load.
// Returns its creation properties.
Handle require_own_values(Hdf5Id dataset) {
  Handle properties = own(H5Dget_create_plist(dataset), H5Pclose, "read how it is stored");
  const Hdf5Id id = properties.id();
  bool is_own = H5Pget_layout(id) != H5D_VIRTUAL && H5Pget_external_count(id) == 0;
  for (int i = 0; i < H5Pget_nfilters(id); ++i)
    is_own &= H5Pget_filter2(id, static_cast<unsigned>(i), nullptr, nullptr, nullptr, 0, nullptr,
                             nullptr) <= H5Z_FILTER_SCALEOFFSET;
  if (!is_own) refuse("is stored in a way that result files don't use");
  return properties;
}

}  // namespace

DatasetReader::DatasetReader(Hdf5Id file, const std::string& name) : file_(file) {
  dataset_ = own(H5Dopen2(file, name.c_str(), H5P_DEFAULT), H5Dclose, "open it");
  properties_ = require_own_values(dataset_.id());
  type_ = own(H5Dget_type(dataset_.id()), H5Tclose, "read its type");
  const Handle space = own(H5Dget_space(dataset_.id()), H5Sclose, "read its extent");
  if (H5Sget_simple_extent_type(space.id()) == H5S_NULL) refuse("has no values");
  const int rank = H5Sget_simple_extent_ndims(space.id());
  require(rank, "read its extent");
  std::vector<hsize_t> extent(static_cast<std::size_t>(rank));
  require(H5Sget_simple_extent_dims(space.id(), extent.data(), nullptr), "read its extent");
  shape_.assign(extent.begin(), extent.end());
}

void DatasetReader::read(std::vector<double>& values, Rows rows) const {
  if (H5Tget_class(type_.id()) != H5T_INTEGER) require_class(H5T_FLOAT, "numbers");
  require_stored(rows.first + rows.count);
  values.resize(rows.count);
  read_rows(H5T_NATIVE_DOUBLE, values.data(), rows);
}

void DatasetReader::read(std::vector<std::int64_t>& values, Rows rows) const {
  require_class(H5T_INTEGER, "integers");
  require_stored(rows.first + rows.count);
  values.resize(rows.count);
  read_rows(H5T_NATIVE_INT64, values.data(), rows);
}

void DatasetReader::read(std::vector<std::string>& values, Rows rows) const {
  require_class(H5T_STRING, "texts");
  require_stored(rows.first + rows.count);
  if (H5Tis_variable_str(type_.id()) > 0) return read_from_heap(values, rows);
  const std::size_t width = H5Tget_size(type_.id());
  std::string padded(width * rows.count, '\0');
  read_rows(type_.id(), padded.data(), rows);
  values.resize(rows.count);
  for (std::size_t i = 0; i < rows.count; ++i) {
    const std::string_view text = std::string_view(padded).substr(i * width, width);
    values[i] = text.substr(0, text.find('\0'));
  }
}

void DatasetReader::read_from_heap(std::vector<std::string>& values, Rows rows) const {
  HeapTexts texts(descriptor_of(file_));
  values.clear();
  for (const TextReference& reference : references(rows)) values.push_back(texts.at(reference));
  if (H5Aexists(dataset_.id(), kTextChecksum) > 0 &&
      read_attribute(dataset_.id(), kTextChecksum) != AttributeValue(checksum_of(values)))
    throw Hdf5Error("was changed");
}

std::vector<TextReference> DatasetReader::references(Rows rows) const {
  std::vector<TextReference> references(rows.count);
  // Reads `count` contiguous rows, starting at `begin`.
  const auto take = [&](std::uint64_t begin, std::uint64_t count, std::uint64_t address) {
    const std::uint64_t size = count * sizeof(TextReference);
    std::memcpy(&references[begin - rows.first],
                bytes_at(descriptor_of(file_), address, size).data(), size);
  };
  if (rows.count == 0) return references;
  const H5D_layout_t layout = H5Pget_layout(properties_.id());
  if (H5Pget_nfilters(properties_.id()) > 0 || layout == H5D_COMPACT ||
      (layout == H5D_CHUNKED && shape_.size() != 1))
    refuse("is stored in a way that result files don't use");
  if (layout == H5D_CONTIGUOUS) {
    take(rows.first, rows.count, H5Dget_offset(dataset_.id()) + rows.first * sizeof(TextReference));
    return references;
  }
  hsize_t chunk = 0;
  require(H5Pget_chunk(properties_.id(), 1, &chunk), "read how it is stored");
  const std::uint64_t end = rows.first + rows.count;
  for (std::uint64_t row = rows.first, next = 0; row < end; row = next) {
    const std::uint64_t before = row % chunk;  // offset in its chunk
    next = std::min<std::uint64_t>(end, row - before + chunk);
    const std::optional<Chunk> stored = chunk_at({row - before});
    if (!stored) throw Hdf5Error("is cut off: the file doesn't hold all of its values");
    take(row, next - row, stored->address + before * sizeof(TextReference));
  }
  return references;
}

void DatasetReader::read(std::vector<std::vector<double>>& values, Rows rows) const {
  require_class(H5T_FLOAT, "numbers");
  require_stored(rows.first + rows.count);
  std::vector<double> flat(elements(rows.count));
  read_rows(H5T_NATIVE_DOUBLE, flat.data(), rows);
  const std::size_t width = rows.count == 0 ? 0 : flat.size() / rows.count;
  values.assign(rows.count, {});
  for (std::size_t i = 0; i < rows.count; ++i) {
    const auto begin = flat.begin() + static_cast<std::ptrdiff_t>(i * width);
    values[i].assign(begin, begin + static_cast<std::ptrdiff_t>(width));
  }
}

std::vector<double> DatasetReader::numbers() const {
  require_class(H5T_FLOAT, "numbers");
  const std::uint64_t rows = shape_.empty() ? 1 : shape_.front();
  require_stored(rows);
  std::vector<double> values(elements(rows));
  read_rows(H5T_NATIVE_DOUBLE, values.data(), {0, rows});
  return values;
}

std::vector<double> DatasetReader::numbers_of_row(std::uint64_t row) const {
  require_class(H5T_FLOAT, "numbers");
  require_stored(row + 1);
  std::vector<double> values(elements(1));
  read_rows(H5T_NATIVE_DOUBLE, values.data(), {row, 1});
  return values;
}

std::size_t DatasetReader::width() const { return H5Tget_size(type_.id()); }

std::vector<std::int64_t> DatasetReader::integers() const {
  require_class(H5T_INTEGER, "integers");
  const std::uint64_t rows = shape_.empty() ? 1 : shape_.front();
  require_stored(rows);
  std::vector<std::int64_t> values(elements(rows));
  read_rows(H5T_NATIVE_INT64, values.data(), {0, rows});
  return values;
}

std::string DatasetReader::bytes() const {
  require_class(H5T_INTEGER, "integers");
  const std::uint64_t rows = shape_.empty() ? 1 : shape_.front();
  require_stored(rows);
  std::string values(elements(rows), '\0');
  read_rows(H5T_NATIVE_UINT8, values.data(), {0, rows});
  return values;
}

std::int64_t DatasetReader::integer() const {
  if (!shape_.empty()) refuse("isn't a single number");
  return integers().front();
}

std::string DatasetReader::text() const {
  if (!shape_.empty()) refuse("isn't a single text");
  std::vector<std::string> values;
  read(values, {0, 1});
  return values.front();
}

void DatasetReader::require_readable() const {
  const std::uint64_t rows = shape_.empty() ? 1 : shape_.front();
  require_stored(rows);
  if (H5Tis_variable_str(type_.id()) > 0) {
    std::vector<std::string> texts;
    return read_from_heap(texts, {0, elements(rows)});
  }
  std::vector<char> values(elements(rows) * H5Tget_size(type_.id()));
  read_rows(type_.id(), values.data(), {0, rows});
}

void DatasetReader::require_class(int type_class, const char* expected) const {
  if (H5Tget_class(type_.id()) != type_class) refuse(fmt::format("doesn't hold {}", expected));
}

std::uint64_t DatasetReader::elements(std::uint64_t rows) const {
  std::uint64_t product = rows;
  for (std::size_t k = 1; k < shape_.size(); ++k) {
    if (__builtin_mul_overflow(product, shape_[k], &product))
      throw Hdf5Error("has an impossible extent");
  }
  return product;
}

void DatasetReader::require_stored(std::uint64_t rows) const {
  std::uint64_t needed = 0;
  const std::uint64_t width = H5Tget_size(type_.id());
  const std::uint64_t count = elements(rows);
  if (count == 0 || rows <= checked_rows_) return;
  if (__builtin_mul_overflow(count, width, &needed) || needed > stored_bytes(rows)) {
    throw Hdf5Error("is cut off: the file doesn't hold all of its values");
  }
  checked_rows_ = rows;
}

std::uint64_t DatasetReader::stored_bytes(std::uint64_t rows) const {
  const std::uint64_t storage = H5Dget_storage_size(dataset_.id());
  switch (H5Pget_layout(properties_.id())) {
    case H5D_COMPACT:
      return storage;
    case H5D_CONTIGUOUS: {
      const haddr_t address = H5Dget_offset(dataset_.id());
      const std::uint64_t end = file_bytes(file_);
      return address != HADDR_UNDEF && address <= end && storage <= end - address ? storage : 0;
    }
    case H5D_CHUNKED: {
      if (stored_rows(rows) < rows) return 0;
      return storage * (H5Pget_nfilters(properties_.id()) > 0 ? kLargestCompression : 1);
    }
    default:
      refuse("is stored in a way that result files don't use");
  }
}

std::uint64_t DatasetReader::held_rows() const {
  if (H5Pget_layout(properties_.id()) != H5D_CHUNKED) return shape_.front();
  return stored_rows(shape_.front());
}

// Returns the number of leading rows that the file holds; a truncated file lacks the last chunks.
// Only a few chunks are looked up, since each lookup makes HDF5 scan all earlier ones. Row
// checksums reveal other missing chunks. Only the second dimension may have several chunks per row.
std::uint64_t DatasetReader::stored_rows(std::uint64_t rows) const {
  const std::size_t rank = shape_.size();
  if (rank == 0) refuse("has no dimensions");
  std::vector<hsize_t> chunk(rank);
  require(H5Pget_chunk(properties_.id(), static_cast<int>(rank), chunk.data()),
          "read how it is stored");
  if (std::ranges::count(chunk, 0u) > 0) refuse("has empty chunks");
  for (std::size_t k = 2; k < rank; ++k)
    if (chunk[k] < shape_[k]) refuse("is stored in a way that result files don't use");
  const auto is_stored = [&](std::uint64_t row) {
    std::vector<std::uint64_t> place(rank);
    place.front() = row / chunk[0] * chunk[0];
    if (rank == 1) return chunk_at(place).has_value();
    for (; place[1] < shape_[1]; place[1] += chunk[1])
      if (!chunk_at(place)) return false;
    return true;
  };
  if (rows == 0 || is_stored(rows - 1)) return rows;
  std::uint64_t stored = 0, missing = (rows - 1) / chunk[0];  // chunks
  while (stored < missing) {
    const std::uint64_t middle = stored + (missing - stored) / 2;
    if (is_stored(middle * chunk[0]))
      stored = middle + 1;
    else
      missing = middle;
  }
  return stored * chunk[0];
}

// Looks up the chunk that starts at this offset, if the file holds it.
std::optional<DatasetReader::Chunk> DatasetReader::chunk_at(
    const std::vector<std::uint64_t>& place) const {
  const std::uint64_t end = file_bytes(file_);
  // Versions of HDF5 differ in which 64-bit type hsize_t is.
  const std::vector<hsize_t> begin(place.begin(), place.end());
  unsigned mask = 0;
  haddr_t address = HADDR_UNDEF;
  hsize_t size = 0;
  require(H5Dget_chunk_info_by_coord(dataset_.id(), begin.data(), &mask, &address, &size),
          "find its values");
  if (address == HADDR_UNDEF || address > end || size > end - address) return std::nullopt;
  return Chunk{address, size};
}

void DatasetReader::read_rows(Hdf5Id memory_type, void* values, Rows rows) const {
  if (elements(rows.count) == 0) return;
  if (rows.first == 0 && (shape_.empty() || rows.count == shape_.front()))
    return require(H5Dread(dataset_.id(), memory_type, H5S_ALL, H5S_ALL, H5P_DEFAULT, values),
                   "read its values");
  const Handle selected = own(H5Dget_space(dataset_.id()), H5Sclose, "read its extent");
  std::vector<hsize_t> start(shape_.size(), 0), count(shape_.begin(), shape_.end());
  if (!shape_.empty()) {
    start.front() = rows.first;
    count.front() = rows.count;
    require(H5Sselect_hyperslab(selected.id(), H5S_SELECT_SET, start.data(), nullptr, count.data(),
                                nullptr),
            "select rows");
  }
  // If the shapes in memory and in the file differ, HDF5 looks up a chunk for every element.
  const Handle memory = own(H5Screate_simple(static_cast<int>(count.size()), count.data(), nullptr),
                            H5Sclose, "create a dataspace");
  require(H5Dread(dataset_.id(), memory_type, memory.id(), selected.id(), H5P_DEFAULT, values),
          "read its values");
}

bool exists(Hdf5Id file, const std::string& name) {
  const auto has = [file](const std::string& path) {
    const htri_t found = H5Lexists(file, path.c_str(), H5P_DEFAULT);
    if (found < 0) throw Hdf5Error(fmt::format("the names beside /{} can't be read", path));
    return found > 0;
  };
  const auto slash = name.find('/');
  return has(name.substr(0, slash)) && (slash == std::string::npos || has(name));
}

std::vector<std::string> names_in(Hdf5Id file, const std::string& group_name) {
  const Handle group = own(H5Gopen2(file, group_name.c_str(), H5P_DEFAULT), H5Gclose, "open it");
  std::vector<std::string> names;
  const auto collect = [](hid_t, const char* name, const H5L_info_t*, void* all) -> herr_t {
    static_cast<std::vector<std::string>*>(all)->emplace_back(name);
    return 0;
  };
  require(H5Literate(group.id(), H5_INDEX_NAME, H5_ITER_NATIVE, nullptr, collect, &names),
          "list what is in it");
  std::ranges::sort(names);
  return names;
}

std::string link_in(Hdf5Id file, const std::string& group) {
  std::string found;
  const auto look = [](hid_t, const char* name, const H5L_info_t* link, void* first) -> herr_t {
    if (link->type != H5L_TYPE_HARD) *static_cast<std::string*>(first) = name;
    return link->type != H5L_TYPE_HARD;
  };
  require(H5Literate_by_name(file, group.c_str(), H5_INDEX_NAME, H5_ITER_NATIVE, nullptr, look,
                             &found, H5P_DEFAULT),
          "list what is in it");
  return found;
}

bool is_column(Hdf5Id file, const std::string& name) {
  const Handle object = own(H5Oopen(file, name.c_str(), H5P_DEFAULT), H5Oclose, "open it");
  if (H5Iget_type(object.id()) != H5I_DATASET) return false;
  require_own_values(object.id());
  const Handle space = own(H5Dget_space(object.id()), H5Sclose, "read its extent");
  std::array<hsize_t, H5S_MAX_RANK> most{};
  const int rank = H5Sget_simple_extent_dims(space.id(), nullptr, most.data());
  require(rank, "read its extent");
  return rank > 0 && most.front() == H5S_UNLIMITED;
}

}  // namespace consim::results
