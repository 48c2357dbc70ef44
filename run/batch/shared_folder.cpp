#include "run/batch/shared_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "base/c_locale.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/hash.h"
#include "base/locks.h"
#include "base/option_names.h"
#include "sim/results/file_access.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

// Each batch holds a shared lock on this byte. The other bytes are claims.
constexpr off_t kPresence = 0;

constexpr std::int64_t kFolderVersion = 1;
constexpr std::size_t kMaxBatchJsonBytes = 1U << 16U;

std::string another_folder() { return "choose another " + base::spelled(base::kOutputDirOption); }

fs::path lock_of(const fs::path& folder) { return folder / "batch.lock"; }

[[noreturn]] void refuse_lock(const fs::path& path) {
  base::refuse_file(path.string(), fmt::format("cannot lock it: {}", std::strerror(errno)),
                    another_folder() + " on a file system with locks");
}

// Safe to repeat: a descriptor can reacquire its own lock.
bool announce_presence(const Claim& file) {
  return set_lock(file.descriptor(), F_OFD_SETLKW, byte_range(F_RDLCK, kPresence, 1)) ==
         base::Locking::kAcquired;
}

Claim open_lock(const fs::path& path) {
  for (;;) {
    Claim opened(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0644));
    if (opened.descriptor() < 0)
      base::refuse_file(path.parent_path().string(),
                        fmt::format("cannot write to this folder: {}", std::strerror(errno)),
                        another_folder());
    if (results::size_of(opened.descriptor()) > 0)
      base::refuse_file(path.string(), "isn't a consim lock file",
                        "move it away, or " + another_folder());
    announce_presence(opened);
    // The last batch may have removed the file just before.
    if (results::is_named(opened.descriptor(), path)) return opened;
  }
}

fs::path batch_json_of(const fs::path& folder) { return folder / "batch.json"; }

Claim enter_folder(const fs::path& folder, Claims claims) {
  require_known_version(folder, claims);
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

struct flock byte_range(short type, off_t begin, off_t length) {
  return {.l_type = type, .l_whence = SEEK_SET, .l_start = begin, .l_len = length, .l_pid = 0};
}

base::Locking set_lock(int descriptor, int command, struct flock range) {
  while (fcntl(descriptor, command, &range) != 0) {
    if (errno == EAGAIN || errno == EACCES) return base::Locking::kBusy;
    if (errno != EINTR) return base::Locking::kUnsupported;
  }
  return base::Locking::kAcquired;
}

CreatedFolder::CreatedFolder(const fs::path& folder) {
  std::error_code error;
  if (fs::exists(folder, error) && !fs::is_directory(folder, error))
    throw base::InputError({.file = folder.string(),
                            .what = "isn't a folder",
                            .allowed = base::spelled(base::kOutputDirOption) + " needs a folder"});
  for (fs::path one = folder; !one.empty() && !fs::exists(one, error); one = one.parent_path())
    made_.push_back(one);
  fs::create_directories(folder, error);
  if (error)
    throw base::InputError({.file = folder.string(),
                            .what = fmt::format("cannot create this folder: {}", error.message()),
                            .allowed = another_folder()});
}

CreatedFolder::~CreatedFolder() {
  std::error_code not_empty;
  for (const fs::path& folder : made_) fs::remove(folder, not_empty);
}

Claim::Claim(Claim&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)), byte_(other.byte_) {}

Claim::~Claim() {
  if (descriptor_ < 0) return;
  if (byte_)
    set_lock(descriptor_, F_OFD_SETLK, byte_range(F_UNLCK, *byte_, 1));
  else
    close(descriptor_);
}

SharedFolder::SharedFolder(const fs::path& folder, Claims claims)
    : path_(fs::absolute(folder).lexically_normal()),
      made_(folder),
      presence_(enter_folder(folder, claims)),
      has_claims_(announce_presence(presence_)),
      claims_(claims) {}

bool SharedFolder::has_locks() const { return has_claims_ && base::supports_locks(lock_of(path_)); }

void SharedFolder::mark() const {
  const fs::path file = batch_json_of(path_);
  if (!fs::exists(file))
    replace_file(file, nlohmann::ordered_json{{"batch_version", kFolderVersion}}.dump() + "\n");
}

// Removes the lock file if nobody else has a lock.
SharedFolder::~SharedFolder() {
  if (!is_fork_ && set_lock(presence_.descriptor(), F_OFD_SETLK, byte_range(F_WRLCK, 0, 0)) !=
                       base::Locking::kBusy)
    unlink(lock_of(path_).c_str());
}

std::optional<Claim> SharedFolder::claim(const fs::path& result) const {
  if (!has_claims_) return Claim(-1);
  const off_t byte = byte_of(result, path_);
  const auto acquires = [&](int descriptor) {
    const base::Locking found = set_lock(descriptor, F_OFD_SETLK, byte_range(F_WRLCK, byte, 1));
    if (found == base::Locking::kUnsupported) refuse_lock(lock_of(path_));
    return found == base::Locking::kAcquired;
  };
  if (claims_ == Claims::kOfThisProcess) {
    if (!acquires(presence_.descriptor())) return std::nullopt;
    return Claim(presence_.descriptor(), byte);
  }
  // Each lock needs its own open file description of the same file, even if that was renamed.
  const std::string same = fmt::format("/proc/self/fd/{}", presence_.descriptor());
  Claim claim(open(same.c_str(), O_RDWR | O_CLOEXEC));
  if (claim.descriptor() < 0) refuse_lock(lock_of(path_));
  if (!acquires(claim.descriptor())) return std::nullopt;
  return claim;
}

// The descriptor is redirected and not closed, since claims still have its number.
void SharedFolder::leave_in_fork() {
  const Claim nothing(open("/dev/null", O_RDONLY | O_CLOEXEC));
  dup3(nothing.descriptor(), presence_.descriptor(), O_CLOEXEC);
  is_fork_ = true;
}

void require_known_version(const fs::path& folder, Claims claims) {
  const fs::path file = batch_json_of(folder);
  if (!fs::exists(file)) return;
  const base::CLocale neutral;
  const auto found =
      nlohmann::ordered_json::parse(base::read_text_file(file, kMaxBatchJsonBytes), nullptr, false);
  const bool is_own = found.is_object() && found.contains("batch_version") &&
                      found["batch_version"].is_number_integer();
  if (!is_own && claims == Claims::kOfThisProcess) return;
  if (!is_own)
    base::refuse_file(file, "isn't from consim batch", "move it away, or " + another_folder());
  if (found["batch_version"] > kFolderVersion)
    base::refuse_file(
        file, fmt::format("the folder has format version {}", found["batch_version"].dump()),
        fmt::format("this consim supports version {}: use the newer consim that created it",
                    kFolderVersion));
}

std::string note_on_missing_locks(const std::string& folder) {
  return fmt::format(
      "the file system of {} doesn't support locks: don't start a second batch there while this "
      "one is running",
      folder);
}

void replace_file(const fs::path& path, const std::string& text) {
  base::PartFile part(path);
  if (std::ofstream file(part.path(), std::ios::binary); !(file << text << std::flush))
    base::refuse_file(path.string(), "can't be written", "check that the disk has free space");
  part.commit();
}

bool file_starts_with(const fs::path& path, std::string_view text) {
  std::ifstream file(path, std::ios::binary);
  std::string start(text.size(), '\0');
  return file.read(start.data(), std::ssize(start)) && start == text;
}

bool is_batch_running(const fs::path& folder) {
  const Claim file(open(lock_of(folder).c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct flock found = byte_range(F_WRLCK, kPresence, 1);
  return file.descriptor() >= 0 && fcntl(file.descriptor(), F_OFD_GETLK, &found) == 0 &&
         found.l_type != F_UNLCK;
}

}  // namespace consim::run
