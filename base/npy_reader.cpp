#include "base/npy_reader.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>
#include <ranges>

#include "base/file_kinds.h"
#include "base/joined.h"
#include "base/quantity.h"

namespace consim::base {

namespace {

// Number of values read at a time.
constexpr std::size_t kChunkValues = std::size_t{1} << 16;

// IEEE 754 half precision: 1 sign bit, 5 exponent bits, 10 mantissa bits.
struct Half {
  std::uint16_t bits = 0;

  operator float() const {
    const int exponent = bits >> 10 & 31, mantissa = bits & 1023;
    float size = std::ldexp(static_cast<float>(exponent == 0 ? mantissa : mantissa + 1024),
                            std::max(exponent, 1) - 25);
    if (exponent == 31)
      size = mantissa == 0 ? std::numeric_limits<float>::infinity()
                           : std::numeric_limits<float>::quiet_NaN();
    return bits >> 15 == 0 ? size : -size;
  }
};

// Returns the text after 'key': in the header (a Python dict), or "" if the key is missing.
std::string_view value_of(std::string_view header, const std::string& key) {
  const std::size_t at = header.find("'" + key + "':");
  if (at == std::string_view::npos) return {};
  std::string_view value = header.substr(at + key.size() + 3);
  value.remove_prefix(std::min(value.find_first_not_of(' '), value.size()));
  return value;
}

// Calls `use` with a value of the C++ type that corresponds to a NumPy dtype.
template <class Use>
bool with_type(const std::string& type, const Use& use) {
  if (type == "u1" || type == "b1") return use(std::uint8_t{}), true;
  if (type == "i1") return use(std::int8_t{}), true;
  if (type == "u2") return use(std::uint16_t{}), true;
  if (type == "i2") return use(std::int16_t{}), true;
  if (type == "u4") return use(std::uint32_t{}), true;
  if (type == "i4") return use(std::int32_t{}), true;
  if (type == "u8") return use(std::uint64_t{}), true;
  if (type == "i8") return use(std::int64_t{}), true;
  if (type == "f2") return use(Half{}), true;
  if (type == "f4") return use(float{}), true;
  if (type == "f8") return use(double{}), true;
  return false;
}

template <class T>
void swap_bytes(std::span<T> values) {
  for (T& value : values) std::ranges::reverse(std::as_writable_bytes(std::span(&value, 1)));
}

// Converts a flat index in C order to the flat index in Fortran order.
std::size_t place_in_fortran(std::size_t place, std::span<const std::int64_t> shape) {
  std::size_t found = 0;
  for (const std::int64_t length : shape | std::views::reverse) {
    const auto size = static_cast<std::size_t>(length);
    found = found * size + place % size;
    place /= size;
  }
  return found;
}

// Converts from Fortran order to C order. Processes several indices of the first axis at a time,
// because their values are contiguous.
template <class T>
void sort_for_c(std::span<T> values, std::span<const std::int64_t> shape) {
  if (shape.size() < 2 || values.empty()) return;
  constexpr std::size_t kTogether = 16;
  const std::vector<T> from(values.begin(), values.end());
  const auto firsts = static_cast<std::size_t>(shape.front());
  const std::size_t others = values.size() / firsts;
  for (std::size_t begin = 0; begin < firsts; begin += kTogether)
    for (std::size_t other = 0; other < others; ++other) {
      const std::size_t at = firsts * place_in_fortran(other, shape.subspan(1));
      for (std::size_t i = begin; i < std::min(begin + kTogether, firsts); ++i)
        values[i * others + other] = from[at + i];
    }
}

}  // namespace

NpyReader::NpyReader(Read read, Problem place) : read_(std::move(read)), place_(std::move(place)) {
  unsigned char magic[8];
  read_(std::as_writable_bytes(std::span(magic)));
  if (std::memcmp(magic, "\x93NUMPY", 6) != 0 || magic[6] < 1 || magic[6] > 3) {
    // An archive is the right kind of file, even if this member isn't.
    refuse_known_data_file(place_.file, "a NumPy array (.npy)",
                           ~(FileKinds::kNumpy | FileKinds::kZip));
    fail("isn't a NumPy array", "expected a file written by numpy.save");
  }
  unsigned char size[4] = {};
  read_(std::as_writable_bytes(std::span(size).first(magic[6] == 1 ? 2 : 4)));
  const std::size_t length = size[0] + (std::size_t{size[1]} << 8) + (std::size_t{size[2]} << 16) +
                             (std::size_t{size[3]} << 24);
  constexpr std::size_t kMaxHeaderBytes = 10'000;  // NumPy's own limit
  if (length > kMaxHeaderBytes)
    fail(fmt::format("has a header of {} bytes", length), "expected a file written by numpy.save");
  std::string header(length, '\0');
  read_(std::as_writable_bytes(std::span(header)));

  std::string_view type = value_of(header, "descr");
  if (type.starts_with('\'')) {
    type = type.substr(1, type.find('\'', 1) - 1);
    big_endian_ = type.starts_with('>');
    type.remove_prefix(std::min(type.find_first_not_of("<>=|"), type.size()));
  }
  type_ = type.substr(0, type.find(", '"));
  fortran_order_ = value_of(header, "fortran_order").starts_with("True");
  read_shape(header);
}

void NpyReader::read_shape(const std::string& header) {
  std::string_view sizes = value_of(header, "shape");
  sizes = sizes.substr(0, sizes.find(')'));
  double count = 1;
  while (!sizes.empty()) {
    sizes.remove_prefix(1);  // ( or , or a space
    std::int64_t size = 0;
    const auto [end, error] = std::from_chars(sizes.data(), sizes.data() + sizes.size(), size);
    if (end == sizes.data()) continue;
    if (error != std::errc() || size < 0)
      fail("has an invalid shape", "expected a file written by numpy.save");
    shape_.push_back(size);
    count *= static_cast<double>(std::max<std::int64_t>(size, 1));
    sizes.remove_prefix(static_cast<std::size_t>(end - sizes.data()));
  }
  require_memory(count);
}

void NpyReader::require_memory(double bytes) const {
  static const double kAll =
      static_cast<double>(sysconf(_SC_PHYS_PAGES)) * static_cast<double>(sysconf(_SC_PAGESIZE));
  if (bytes > kAll)
    fail(fmt::format("needs {}, more than this machine's memory", bytes_text(bytes, 3)));
}

template <class T>
void NpyReader::append_to(std::vector<T>& out) {
  std::size_t count = 1;
  for (const std::int64_t size : shape_) count *= static_cast<std::size_t>(size);
  require_memory(static_cast<double>(count) * sizeof(T));
  const std::size_t begin = out.size(), end = begin + count;
  const bool has_numbers = with_type(type_, [&]<class Stored>(Stored) {
    std::vector<Stored> piece(std::min(count, kChunkValues));
    while (out.size() < end) {
      const std::size_t at = out.size();
      const auto next = std::span(piece).first(std::min(end - at, kChunkValues));
      read_(std::as_writable_bytes(next));
      if (big_endian_) swap_bytes(next);
      // Reserve only after the first chunk was read: a corrupted header may claim any size.
      out.reserve(end);
      out.resize(at + next.size());
      std::ranges::transform(next, out.begin() + static_cast<std::ptrdiff_t>(at),
                             [](Stored value) { return static_cast<T>(value); });
    }
  });
  if (!has_numbers) refuse_type();
  if (fortran_order_) sort_for_c(std::span(out).subspan(begin), shape_);
}

template void NpyReader::append_to(std::vector<std::uint8_t>&);
template void NpyReader::append_to(std::vector<std::int64_t>&);
template void NpyReader::append_to(std::vector<float>&);
template void NpyReader::append_to(std::vector<double>&);

void NpyReader::refuse_type() const {
  if (has_texts())
    fail(type_ == "O" ? "has Python objects" : "has strings",
         "expected numbers: use .astype(float) if the values are numeric");
  if (type_.starts_with('['))
    fail("is a structured array with named columns",
         "use numpy.lib.recfunctions.structured_to_unstructured");
  fail(fmt::format("has values of type {}", type_),
       "expected integers, or floats of up to 64 bits: use .astype(float)");
}

void NpyReader::fail(const std::string& what, const std::string& allowed) const {
  Problem problem = place_;
  problem.what = what;
  problem.allowed = allowed;
  throw InputError(std::move(problem));
}

std::string NpyReader::text(const std::vector<std::int64_t>& shape) { return joined(shape, " × "); }

}  // namespace consim::base
