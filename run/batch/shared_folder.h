// A batch's output folder. Several batches may share one, on this machine or over a shared file
// system: each sweep point is run by the batch that claims it first.
//
//   const SharedFolder folder("results");                        // creates it
//   if (const auto claim = folder.claim("results/ring,seed=1.h5"))   // nobody else runs it now
//     Child child({…, .held_open = claim->descriptor()});
//
// `batch.json` stores the folder's format version, which defines the file names and the files other
// than results. A folder without it is version 1.
//
// A claim is a lock on one byte of `batch.lock` (fcntl with F_OFD_SETLK), which the OS releases
// when its process dies. On a file system without locks, every claim succeeds.
#pragma once

#include <fcntl.h>
#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/locks.h"

namespace consim::run {

/// Describes a lock on a range of bytes. A length of 0 reaches to the end of the file.
struct flock byte_range(short type, off_t begin, off_t length);
/// Sets or releases such a lock. With F_OFD_SETLKW it waits while the range is busy.
base::Locking set_lock(int descriptor, int command, struct flock range);

/// Creates a folder and any missing parents. The destructor removes those that are still empty, so
/// a rejected batch leaves nothing behind.
class CreatedFolder {
 public:
  explicit CreatedFolder(const std::filesystem::path& folder);
  ~CreatedFolder();
  CreatedFolder(const CreatedFolder&) = delete;
  CreatedFolder& operator=(const CreatedFolder&) = delete;

  bool is_new() const { return !made_.empty(); }

 private:
  std::vector<std::filesystem::path> made_;  ///< the innermost first
};

enum class Claims : std::uint8_t {
  /// Each claim has its own descriptor, which the run's process inherits. Even if the batch is
  /// killed, the point can't be claimed again until the run has exited.
  kInherited,
  /// All claims share one descriptor, so their number is unlimited, and they end with this process.
  /// An executor's task that outlives it is protected only by the lock on its result.
  kOfThisProcess,
};

/// An open lock file, or one locked byte of it. Destroying it releases its locks.
class Claim {
 public:
  explicit Claim(int descriptor) : descriptor_(descriptor) {}
  /// Owns the lock on `byte`, but not the descriptor.
  Claim(int descriptor, off_t byte) : descriptor_(descriptor), byte_(byte) {}
  Claim(Claim&& other) noexcept;
  ~Claim();

  int descriptor() const { return descriptor_; }

 private:
  int descriptor_;
  std::optional<off_t> byte_;
};

class SharedFolder {
 public:
  /// Throws InputError if the folder can't be created, or was written by a newer version.
  explicit SharedFolder(const std::filesystem::path& folder, Claims claims = Claims::kInherited);
  ~SharedFolder();
  SharedFolder(const SharedFolder&) = delete;
  SharedFolder& operator=(const SharedFolder&) = delete;

  bool is_new() const { return made_.is_new(); }
  /// Returns whether the file system supports the locks that keep batches and runs apart.
  bool has_locks() const;
  /// Writes batch.json with the format version, if it is missing. Call it just before the batch
  /// runs.
  void mark() const;
  const std::filesystem::path& path() const { return path_; }

  /// Claims the run that produces `result`, a path inside the folder. Returns nothing if another
  /// process holds the claim.
  std::optional<Claim> claim(const std::filesystem::path& result) const;
  /// Call it in a forked process, such as a pool's worker, which would otherwise keep the locks of
  /// Claims::kOfThisProcess after the batch has died.
  void leave_in_fork();

 private:
  std::filesystem::path path_;
  CreatedFolder made_;
  Claim presence_;
  bool has_claims_;
  Claims claims_;
  bool is_fork_ = false;
};

/// Throws InputError if the folder's batch.json was written by a newer version. A foreign one is
/// rejected too, except with Claims::kOfThisProcess: `consim.sweep` leaves it alone.
void require_known_version(const std::filesystem::path& folder, Claims claims);

/// Returns the warning for a folder that has no locks.
std::string note_on_missing_locks(const std::string& folder);

/// Writes a file atomically, so that other batches see the old text or the new one.
void replace_file(const std::filesystem::path& path, const std::string& text);
/// Returns false if the file can't be read.
bool file_starts_with(const std::filesystem::path& path, std::string_view text);

/// Returns whether a batch is currently running in the folder.
bool is_batch_running(const std::filesystem::path& folder);

}  // namespace consim::run
