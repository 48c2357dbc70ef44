// The folder of a batch. Several batches may share one, on this machine or on others that see the
// same files: each point is run by the batch that claims it first.
//
//   const SharedFolder folder("results");                        // makes it
//   if (const auto claim = folder.claim("results/ring,seed=1.h5"))   // nobody else runs it now
//     Child child({…, .held_open = claim->descriptor()});
//
// The file `batch.json` has the version of the folder: how its files are named, and what is in them
// beside results. Folders of earlier programs have none, and are of version 1 too.
//
// A claim is a lock on one byte of the file `batch.lock` (fcntl with F_OFD_SETLK). The system drops
// the locks of a process that dies. A run inherits the lock of its claim: if its batch is killed,
// nobody else claims the point before the run has ended too. On a file system without locks, every
// claim succeeds.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <vector>

namespace consim::apps {

/// A folder and those above it, made where they are missing; those that stay empty are removed in
/// the end, so that a batch that is refused leaves none.
class MadeFolder {
 public:
  explicit MadeFolder(const std::filesystem::path& folder);
  ~MadeFolder();
  MadeFolder(const MadeFolder&) = delete;
  MadeFolder& operator=(const MadeFolder&) = delete;

  bool is_new() const { return !made_.empty(); }

 private:
  std::vector<std::filesystem::path> made_;  ///< the innermost first
};

/// An open lock file, whose locks end with it.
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
  /// Throws InputError if the folder can't be made, or if a later version has made it.
  explicit SharedFolder(const std::filesystem::path& folder);
  ~SharedFolder();
  SharedFolder(const SharedFolder&) = delete;
  SharedFolder& operator=(const SharedFolder&) = delete;

  bool is_new() const { return made_.is_new(); }
  /// Whether its file system supports the locks that keep batches and runs apart.
  bool has_locks() const;
  /// Writes batch.json, which says of which version the folder is, if it isn't there. Call when the
  /// batch is going to run.
  void mark() const;
  /// The right to run what makes this result, which is in the folder or below. None if somebody
  /// else has it.
  std::optional<Claim> claim(const std::filesystem::path& result) const;

 private:
  std::filesystem::path path_;
  MadeFolder made_;
  Claim presence_;
  bool has_claims_;
};

/// Whether a batch is at work there.
bool batch_lives(const std::filesystem::path& folder);

}  // namespace consim::apps
