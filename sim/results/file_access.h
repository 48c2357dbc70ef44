// Opening an existing HDF5 file: plainly if it is closed, else in SWMR mode, which also reads what
// a writer has half flushed.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "sim/results/hdf5_handle.h"

namespace consim::results {

// Who writes a result file is told by a lock on the file beside it, `<output>.lock`.
//
// A run holds the lock (flock) from before it looks at its output until it has closed it and
// removed its checkpoint. The system drops the lock of a process that dies, so an old lock file
// without a lock means nothing. It holds the mark of its owner's part files (base/files.h):
// whoever takes over the lock of a dead process removes the parts that it has left.
//
// Where the file system has no locks (base/locks.h), everybody acquires it, and no writer is known.
//
//   std::optional<LockFile> lock = LockFile::acquire("ring.h5");
//   if (!lock) …            // another run is writing ring.h5

class LockFile {
 public:
  /// Nothing if somebody else holds the lock. Throws InputError where the lock file can't be made,
  /// or where a file of that name is somebody else's.
  static std::optional<LockFile> acquire(const std::filesystem::path& output);

  LockFile(LockFile&& other) noexcept;
  LockFile& operator=(LockFile&& other) noexcept;
  /// Removes the lock file and drops the lock.
  ~LockFile();

  /// Whether it keeps other runs out; false on a file system without locks.
  bool is_enforced() const { return is_enforced_; }

 private:
  LockFile(std::filesystem::path path, int descriptor, bool is_enforced);

  std::filesystem::path path_;
  int descriptor_ = -1;
  bool is_enforced_;
};

/// `<output>.lock`
std::filesystem::path lock_path(const std::filesystem::path& output);

/// Whether some run is writing the file now.
bool writer_lives(const std::filesystem::path& output);

// Whether a file that is open still has its name, and a new name for one that lost it.
//
//   if (!is_named(descriptor, "ring.h5")) …        // somebody removed or replaced it
//   KeptFile kept(descriptor);                     // its bytes live on when others close it
//   kept.put_back("ring.h5");                      // "ring.h5", or "ring.h5.rescued"

/// Whether `path` names the file that is open as `descriptor`.
bool is_named(int descriptor, const std::filesystem::path& path);

/// Length in bytes of an open file.
std::uintmax_t size_of(int descriptor);

/// A second hold on an open file.
class KeptFile {
 public:
  explicit KeptFile(int descriptor);
  ~KeptFile();
  KeptFile(const KeptFile&) = delete;
  KeptFile& operator=(const KeptFile&) = delete;

  int descriptor() const { return descriptor_; }
  /// Copies it to `path`, or where another file has that name by now to `path`.rescued,
  /// `path`.rescued-2, …; missing folders are made. Returns the name. Throws
  /// std::filesystem::filesystem_error.
  std::filesystem::path put_back(const std::filesystem::path& path) const;

 private:
  int descriptor_;
};

/// kSwmr: a writer has the file open, or was killed before it could close it.
enum class Access : std::uint8_t { kPlain, kSwmr };

struct OpenFile {
  Handle file;
  Access access = Access::kPlain;
};

/// Whether a regular file begins as HDF5, whatever its name is.
bool is_hdf5(const std::filesystem::path& path);

/// What to do about a file whose contents can't be read: nothing beside a writer that is alive.
std::string advice_about(const std::filesystem::path& path);

/// Throws InputError for what isn't there, can't be read or doesn't begin as HDF5.
void require_hdf5(const std::filesystem::path& path);

/// Throws InputError for what isn't there, isn't HDF5 or is cut off.
OpenFile open_for_reading(const std::filesystem::path& path);

/// Bytes that a write has wholly or not at all. Everything in a result file begins at a multiple.
inline constexpr std::int64_t kPage = 4096;

/// HDF5's default access properties, with file locking only if this existing file supports it.
Handle locking_properties(const std::filesystem::path& path);

/// How a result file is created and repaired: in the format of HDF5 1.10, the first with SWMR, and
/// locked where locks work.
Handle file_access_properties(const std::filesystem::path& path = {});

}  // namespace consim::results
