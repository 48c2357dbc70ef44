#include "apps/batch/shared_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

#include "apps/terminal/json.h"
#include "apps/write_file.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/hash.h"
#include "base/locks.h"
#include "sim/results/file_access.h"

namespace consim::apps {
namespace {

namespace fs = std::filesystem;

// Each batch holds a shared lock on this byte. The other bytes are claims.
constexpr off_t kPresence = 0;

constexpr std::int64_t kFolderVersion = 1;
constexpr std::size_t kMaxBatchJsonBytes = 1U << 16U;

fs::path lock_of(const fs::path& folder) { return folder / "batch.lock"; }

struct flock range(short type, off_t begin, off_t length) {
  struct flock range = {};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  range.l_start = begin;
  range.l_len = length;  // 0: to the end of the file
  return range;
}

[[noreturn]] void refuse(const fs::path& path) {
  base::refuse_file(path.string(), fmt::format("cannot lock it: {}", std::strerror(errno)));
}

// With F_OFD_SETLKW it waits while the range is busy.
base::Locking lock(int descriptor, int command, struct flock range) {
  while (fcntl(descriptor, command, &range) != 0) {
    if (errno == EAGAIN || errno == EACCES) return base::Locking::kBusy;
    if (errno != EINTR) return base::Locking::kUnsupported;
  }
  return base::Locking::kAcquired;
}

// Safe to repeat: a descriptor can reacquire its own lock.
bool announce_presence(const Claim& file) {
  return lock(file.descriptor(), F_OFD_SETLKW, range(F_RDLCK, kPresence, 1)) ==
         base::Locking::kAcquired;
}

Claim open_lock(const fs::path& path) {
  for (;;) {
    Claim opened(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0644));
    if (opened.descriptor() < 0)
      base::refuse_file(path.parent_path().string(),
                        fmt::format("cannot write to this folder: {}", std::strerror(errno)));
    if (results::size_of(opened.descriptor()) > 0)
      base::refuse_file(path.string(), "isn't a consim lock file",
                        "move it away, or choose another --output-dir");
    announce_presence(opened);
    // The last batch may have removed the file just before.
    if (results::is_named(opened.descriptor(), path)) return opened;
  }
}

fs::path description_of(const fs::path& folder) { return folder / "batch.json"; }

void require_known_version(const fs::path& folder) {
  const fs::path file = description_of(folder);
  if (!fs::exists(file)) return;
  const Json found = Json::parse(base::read_text_file(file, kMaxBatchJsonBytes), nullptr, false);
  const bool is_own = found.is_object() && found.contains("batch_version") &&
                      found["batch_version"].is_number_integer();
  if (!is_own)
    base::refuse_file(file, "isn't from consim batch",
                      "move it away, or choose another --output-dir");
  if (found["batch_version"] > kFolderVersion)
    base::refuse_file(
        file, fmt::format("the folder has format version {}", found["batch_version"].dump()),
        fmt::format("this consim supports version {}: use the newer consim that created it",
                    kFolderVersion));
}

Claim enter(const fs::path& folder) {
  require_known_version(folder);
  return open_lock(lock_of(folder));
}

// Hashes the result's name to a byte offset. Two names collide with probability about 2^-62.
off_t byte_of(const fs::path& result, const fs::path& folder) {
  const std::string name =
      fs::absolute(result).lexically_normal().lexically_relative(folder).string();
  base::Hash64 hash;
  hash.add_bytes(name.data(), name.size());
  return 1 + static_cast<off_t>(hash.value() >> 2U);
}

}  // namespace

CreatedFolder::CreatedFolder(const fs::path& folder) {
  std::error_code error;
  if (fs::exists(folder, error) && !fs::is_directory(folder, error))
    throw base::InputError({.file = folder.string(),
                            .what = "isn't a folder",
                            .allowed = "--output-dir needs a folder"});
  for (fs::path one = folder; !one.empty() && !fs::exists(one, error); one = one.parent_path())
    made_.push_back(one);
  fs::create_directories(folder, error);
  if (error)
    throw base::InputError({.file = folder.string(),
                            .what = fmt::format("cannot create this folder: {}", error.message())});
}

CreatedFolder::~CreatedFolder() {
  std::error_code not_empty;
  for (const fs::path& folder : made_) fs::remove(folder, not_empty);
}

Claim::Claim(Claim&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}

Claim& Claim::operator=(Claim&& other) noexcept {
  std::swap(descriptor_, other.descriptor_);
  return *this;
}

Claim::~Claim() {
  if (descriptor_ >= 0) close(descriptor_);
}

SharedFolder::SharedFolder(const fs::path& folder)
    : path_(fs::absolute(folder).lexically_normal()),
      made_(folder),
      presence_(enter(folder)),
      has_claims_(announce_presence(presence_)) {}

bool SharedFolder::has_locks() const { return has_claims_ && base::supports_locks(lock_of(path_)); }

void SharedFolder::mark() const {
  const fs::path file = description_of(path_);
  if (!fs::exists(file))
    write_file(file.string(), Json{{"batch_version", kFolderVersion}}.dump() + "\n", true);
}

// Removes the lock file if nobody else has a lock.
SharedFolder::~SharedFolder() {
  if (lock(presence_.descriptor(), F_OFD_SETLK, range(F_WRLCK, 0, 0)) != base::Locking::kBusy)
    unlink(lock_of(path_).c_str());
}

std::optional<Claim> SharedFolder::claim(const fs::path& result) const {
  if (!has_claims_) return Claim(-1);
  // Each lock needs its own open file description of the same file, even if that was renamed.
  const std::string same = fmt::format("/proc/self/fd/{}", presence_.descriptor());
  Claim claim(open(same.c_str(), O_RDWR | O_CLOEXEC));
  if (claim.descriptor() < 0) refuse(lock_of(path_));
  const base::Locking found =
      lock(claim.descriptor(), F_OFD_SETLK, range(F_WRLCK, byte_of(result, path_), 1));
  if (found == base::Locking::kUnsupported) refuse(lock_of(path_));
  if (found == base::Locking::kBusy) return std::nullopt;
  return claim;
}

bool is_batch_running(const fs::path& folder) {
  const Claim file(open(lock_of(folder).c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct flock found = range(F_WRLCK, kPresence, 1);
  return file.descriptor() >= 0 && fcntl(file.descriptor(), F_OFD_GETLK, &found) == 0 &&
         found.l_type != F_UNLCK;
}

}  // namespace consim::apps
