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
// when its process dies. A run inherits the lock of its claim, so even if its batch is killed, the
// point cannot be claimed again until the run has exited. On a file system without locks, every
// claim succeeds.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <vector>

namespace consim::apps {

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

/// An open lock file. Destroying it releases its locks.
class Claim {
 public:
  explicit Claim(int descriptor) : descriptor_(descriptor) {}
  Claim(Claim&& other) noexcept;
  Claim& operator=(Claim&& other) noexcept;
  ~Claim();

  int descriptor() const { return descriptor_; }

 private:
  int descriptor_;
};

class SharedFolder {
 public:
  /// Throws InputError if the folder can't be created, or was written by a newer version.
  explicit SharedFolder(const std::filesystem::path& folder);
  ~SharedFolder();
  SharedFolder(const SharedFolder&) = delete;
  SharedFolder& operator=(const SharedFolder&) = delete;

  bool is_new() const { return made_.is_new(); }
  /// Returns whether the file system supports the locks that keep batches and runs apart.
  bool has_locks() const;
  /// Writes batch.json with the format version, if it is missing. Call it just before the batch
  /// runs.
  void mark() const;
  /// Claims the run that produces `result`, a path inside the folder. Returns nothing if another
  /// process holds the claim.
  std::optional<Claim> claim(const std::filesystem::path& result) const;

 private:
  std::filesystem::path path_;
  CreatedFolder made_;
  Claim presence_;
  bool has_claims_;
};

/// Returns whether a batch is currently running in the folder.
bool is_batch_running(const std::filesystem::path& folder);

}  // namespace consim::apps
