#include "models/download.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "base/errors.h"
#include "base/locks.h"
#include "models/module_file.h"

namespace consim::models {
namespace {

namespace fs = std::filesystem;

const DownloadModule& downloads() {
  return open_module<DownloadModule>(
      {.name = "libconsim_download.so", .table = "consim_download_module", .what = "libcurl is"});
}

/// Locks a partial download, so that two processes don't write to the same file.
class PartLock {
 public:
  explicit PartLock(const fs::path& part)
      : descriptor_(::open(part.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644)) {
    if (descriptor_ < 0) base::refuse_file(part, std::strerror(errno));
    if (base::try_lock(descriptor_, LOCK_EX) == base::Locking::kBusy) {
      ::close(descriptor_);
      base::refuse_file(part, "is being downloaded by another process");
    }
  }
  ~PartLock() { ::close(descriptor_); }
  PartLock(const PartLock&) = delete;
  PartLock& operator=(const PartLock&) = delete;

 private:
  int descriptor_;
};

std::int64_t size_of(const fs::path& file) {
  std::error_code absent;
  const auto size = fs::file_size(file, absent);
  return absent ? 0 : static_cast<std::int64_t>(size);
}

}  // namespace

void download(const Download& what) {
  const fs::path file = what.file, part = what.file + ".part";
  std::error_code error;
  if (file.has_parent_path()) fs::create_directories(file.parent_path(), error);
  if (error) base::refuse_file(file, "its folder can't be created: " + error.message());
  const PartLock lock(part);
  if (size_of(part) > what.bytes) fs::resize_file(part, 0, error);
  try {
    if (size_of(part) < what.bytes) downloads().fetch(what);
  } catch (const base::InputError&) {
    if (size_of(part) == 0) fs::remove(part, error);
    throw;
  }
  const std::int64_t size = size_of(part);
  const std::string found = size == what.bytes ? downloads().md5_of(part.string()) : "";
  if (found != what.md5) {
    fs::remove(part, error);
    throw base::InputError({.file = what.address,
                            .what = size == what.bytes
                                        ? fmt::format("the file has the checksum {}", found)
                                        : fmt::format("the file has {} bytes", size),
                            .allowed = fmt::format("expected {} bytes with the MD5 checksum {}; "
                                                   "run the command again to restart the download",
                                                   what.bytes, what.md5)});
  }
  fs::rename(part, file, error);
  if (error) base::refuse_file(file, error.message());
}

std::string md5_of(const std::string& file) { return downloads().md5_of(file); }

}  // namespace consim::models
