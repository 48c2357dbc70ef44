// Binary serialization of state, with a single function for both saving and loading.
//
// A serializable type defines
//
//   template <class Archive> void persist(Archive& archive) { archive(a_, b_, c_); }
//
// and, if some values are invalid,
//
//   void check_loaded() const { base::require_loaded(a_ >= 0, "a negative count"); }
//
// which a Loader calls after persist. It should validate sizes, indices and ranges, so that
// corrupted data can't cause out-of-bounds accesses. Detecting corruption is the job of a checksum.
//
// A Saver writes the bytes in order. A Loader reads the same sequence back and throws ArchiveError
// if the data is truncated. Trivially copyable values without persist() are copied bytewise (so
// padding should be zero); vectors and strings are prefixed with their length. With a Sink or a
// Source, the data is streamed without buffering. The format isn't portable between architectures,
// and the caller is responsible for storing a checksum and the format version.
//
//   Saver saver;   saver(state);          std::string bytes = saver.take();
//   Loader loader(bytes);  State copy;    loader(copy);   // copy == state
//
// A Loader is given the format version, so that it can load state saved by older releases. A member
// that was added in version 5 is serialized with
//
//   archive.since(5, d_);                 // left unchanged when loading an older version
#pragma once

#include <cstdint>
#include <cstring>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace consim::base {

struct ArchiveError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Throws ArchiveError unless `condition`, an invariant of every saved state, holds.
inline void require_loaded(bool condition, const char* otherwise) {
  if (!condition) throw ArchiveError(std::string("the saved state is invalid: ") + otherwise);
}

/// Types that can be copied bytewise, in bulk.
template <class T, class Archive>
concept Plain = std::is_trivially_copyable_v<T> &&
                !requires(T& value, Archive& archive) { value.persist(archive); };

class Saver {
 public:
  static constexpr bool kLoading = false;
  /// Callback that receives the next chunk of bytes, of any size.
  using Sink = std::function<void(std::string_view bytes)>;

  /// Collects the bytes for `take`.
  Saver() = default;
  explicit Saver(Sink sink) : sink_(std::move(sink)) {}

  template <class... Values>
  void operator()(Values&... values) {
    (save(values), ...);
  }
  /// Saves vectors whose size is determined by the configuration.
  template <class... Values>
  void in_place(std::vector<Values>&... values) {
    (save(values), ...);
  }
  /// Saves values that were added in the given format version.
  template <class... Values>
  void since(std::uint32_t, Values&... values) {
    (save(values), ...);
  }
  void bytes(const void* data, std::size_t size) {
    const std::string_view bytes(static_cast<const char*>(data), size);
    if (sink_)
      sink_(bytes);
    else
      bytes_ += bytes;
  }
  std::string take() { return std::move(bytes_); }

 private:
  template <class T>
  void save(T& value) {
    if constexpr (requires { value.persist(*this); }) {
      value.persist(*this);
    } else {
      static_assert(std::is_trivially_copyable_v<T>, "give the type a persist() member");
      bytes(&value, sizeof value);
    }
  }
  template <class T>
  void save(std::vector<T>& values) {
    std::uint64_t size = values.size();
    save(size);
    if constexpr (Plain<T, Saver>) {
      bytes(values.data(), values.size() * sizeof(T));
    } else {
      for (T& value : values) save(value);
    }
  }
  void save(std::string& text) {
    std::uint64_t size = text.size();
    save(size);
    bytes(text.data(), text.size());
  }

  Sink sink_;
  std::string bytes_;
};

class Loader {
 public:
  static constexpr bool kLoading = true;
  static constexpr std::uint32_t kNewest = ~std::uint32_t{0};
  /// Callback that reads the next `size` > 0 bytes. It is never asked to read past the end.
  using Source = std::function<void(char* to, std::size_t size)>;

  /// `version` is the format version that the state was saved in.
  Loader(std::uint64_t size, Source source, std::uint32_t version = kNewest)
      : left_(size), source_(std::move(source)), version_(version) {}
  /// `bytes` must outlive the loader.
  explicit Loader(std::string_view bytes, std::uint32_t version = kNewest)
      : Loader(
            bytes.size(),
            [bytes](char* to, std::size_t size) mutable {
              std::memcpy(to, bytes.data(), size);
              bytes.remove_prefix(size);
            },
            version) {}

  template <class... Values>
  void operator()(Values&... values) {
    (load(values), ...);
  }
  /// Loads vectors whose size is determined by the configuration, without allocating. Rejects any
  /// other size.
  template <class... Values>
  void in_place(std::vector<Values>&... values) {
    (load_in_place(values), ...);
  }
  std::uint32_t version() const { return version_; }
  /// Loads values that were added in `version`. Leaves them unchanged if the state is older.
  template <class... Values>
  void since(std::uint32_t version, Values&... values) {
    if (version_ >= version) (load(values), ...);
  }
  void bytes(void* data, std::size_t size) {
    if (size > left_) throw ArchiveError("the saved state ends too early");
    left_ -= size;
    if (size > 0) source_(static_cast<char*>(data), size);
  }
  /// Returns the number of unread bytes.
  std::uint64_t left() const { return left_; }
  bool at_end() const { return left_ == 0; }

 private:
  template <class T>
  static void check(const T& value) {
    if constexpr (requires { value.check_loaded(); }) value.check_loaded();
  }
  template <class T>
  void load(T& value) {
    if constexpr (requires { value.persist(*this); }) {
      value.persist(*this);
    } else {
      static_assert(std::is_trivially_copyable_v<T>, "give the type a persist() member");
      bytes(&value, sizeof value);
    }
    check(value);
  }
  // A bool that holds anything but 0 or 1 is undefined behavior.
  void load(bool& value) {
    std::uint8_t byte = 0;
    load(byte);
    require_loaded(byte <= 1, "a flag is neither true nor false");
    value = byte == 1;
  }
  std::uint64_t load_size(std::size_t element) {
    std::uint64_t size = 0;
    load(size);
    if (size > left_ / element) throw ArchiveError("the saved state ends too early");
    return size;
  }
  template <class T>
  void load_elements(std::vector<T>& values) {
    if constexpr (Plain<T, Loader>) {
      bytes(values.data(), values.size() * sizeof(T));
      for (const T& value : values) check(value);
    } else {
      for (T& value : values) load(value);
    }
  }
  template <class T>
  void load_in_place(std::vector<T>& values) {
    require_loaded(load_size(1) == values.size(), "it belongs to a different configuration");
    load_elements(values);
  }
  template <class T>
  void load(std::vector<T>& values) {
    if constexpr (Plain<T, Loader>) {
      values.resize(load_size(sizeof(T)));
      load_elements(values);
    } else {
      // Grow one element at a time, because a corrupted length could request a huge allocation.
      const std::uint64_t size = load_size(1);
      values.clear();
      while (values.size() < size) load(values.emplace_back());
    }
  }
  void load(std::string& text) {
    text.resize(load_size(1));
    bytes(text.data(), text.size());
  }

  std::uint64_t left_;
  Source source_;
  std::uint32_t version_;
};

}  // namespace consim::base
