#include "models/download.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <iomanip>
#include <locale>
#include <sstream>
#include <system_error>

#include "base/errors.h"
#include "base/locks.h"
#include "models/module_file.h"

namespace consim::models {
namespace {

namespace fs = std::filesystem;
using std::chrono::seconds;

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

// OpenSSL would ignore a missing file, and then reject the server's certificate.
void check_certificate_file(const std::string& address) {
  const char* file = std::getenv("SSL_CERT_FILE");
  if (!address.starts_with("https:") || file == nullptr || *file == '\0') return;
  if (::access(file, R_OK) != 0)
    base::refuse_file(file, fmt::format("SSL_CERT_FILE can't be read: {}", std::strerror(errno)));
}

/// Parses Retry-After, which is a number of seconds or a date. Returns 0 for anything else.
seconds requested_delay(const std::string& retry_after) {
  // RFC 9110, 5.6.7, has three formats of dates.
  for (const char* format :
       {"%a, %d %b %Y %H:%M:%S", "%A, %d-%b-%y %H:%M:%S", "%a %b %d %H:%M:%S %Y"}) {
    std::tm date{};
    std::istringstream text(retry_after);
    text.imbue(std::locale::classic());
    if (text >> std::get_time(&date, format)) return seconds(::timegm(&date) - std::time(nullptr));
  }
  return seconds(std::strtoll(retry_after.c_str(), nullptr, 10));
}

bool is_transient(const DownloadAttempt& attempt) {
  const int status = attempt.status;
  if (status < 400) return attempt.is_network_error;
  return status == 408 || status == 429 || (status >= 500 && status != 501 && status != 505);
}

/// Decides whether and when a failed attempt is repeated.
class Retries {
 public:
  explicit Retries(const Download& what) : what_(what), part_(what.file + ".part") {}

  /// Waits for the next attempt, or throws InputError if there is none.
  void after(const DownloadAttempt& attempt) {
    constexpr int kMaxAttempts = 100;
    constexpr seconds kMaxDelay{600};
    if (!is_transient(attempt)) give_up(attempt.error, "");
    if (size_of(part_) > most_bytes_) failures_ = 0;
    most_bytes_ = std::max(most_bytes_, size_of(part_));
    has_answered_ = has_answered_ || attempt.status != 0;
    const std::string advice = "run the command again to resume the download";
    if (++attempts_ == kMaxAttempts || failures_ == (has_answered_ ? 5 : 2))
      give_up(fmt::format("{} ({} attempts)", attempt.error, attempts_), advice);
    const seconds delay = std::max(seconds(1 << failures_++), requested_delay(attempt.retry_after));
    if (delay > kMaxDelay)
      give_up(fmt::format("{}, and asks to wait {} s", attempt.error, delay.count()), advice);
    what_.wait(delay, attempt.error);
  }

 private:
  [[noreturn]] void give_up(const std::string& cause, const std::string& advice) const {
    throw base::InputError(base::Problem{
        .file = what_.address, .what = "can't be downloaded: " + cause, .allowed = advice});
  }

  const Download& what_;
  fs::path part_;
  std::int64_t most_bytes_ = size_of(part_);
  int attempts_ = 0;
  int failures_ = 0;  ///< since the last new data
  bool has_answered_ = false;
};

/// Downloads the rest of FILE.part. Returns whether the file has bytes from before the last
/// request.
bool complete_part(const Download& what) try {
  const fs::path part = what.file + ".part";
  Retries retries(what);
  while (size_of(part) < what.bytes) {
    const bool is_resumed = size_of(part) > 0;
    DownloadAttempt attempt = downloads().fetch(what);
    if (attempt.status == 416 && is_resumed) return true;  // the server's file is shorter
    if (attempt.status >= 400) attempt.error = fmt::format("the server says {}", attempt.status);
    if (attempt.error.empty()) {
      // Without a length, a broken connection looks like the end. A range may be served in parts.
      const bool may_have_more = attempt.status == 206 || !attempt.has_length;
      if (size_of(part) >= what.bytes || !may_have_more) return is_resumed;
      attempt.error = fmt::format("the response ended at byte {}", size_of(part));
      attempt.is_network_error = true;
    }
    if (size_of(part) < what.bytes) retries.after(attempt);
  }
  return true;
} catch (const base::InputError&) {
  std::error_code ignored;
  if (size_of(what.file + ".part") == 0) fs::remove(what.file + ".part", ignored);
  throw;
}

/// Describes how FILE.part differs from the published file. Returns "" if it doesn't.
std::string mismatch(const Download& what) {
  const std::string part = what.file + ".part";
  if (size_of(part) != what.bytes) return fmt::format("the file has {} bytes", size_of(part));
  const std::string found = downloads().md5_of(part);
  return found == what.md5 ? "" : "the file has the checksum " + found;
}

}  // namespace

void download(const Download& what) {
  check_certificate_file(what.address);
  const fs::path file = what.file, part = what.file + ".part";
  std::error_code error;
  if (file.has_parent_path()) fs::create_directories(file.parent_path(), error);
  if (error) base::refuse_file(file, "its folder can't be created: " + error.message());
  const PartLock lock(part);
  if (size_of(part) > what.bytes) fs::resize_file(part, 0, error);
  // The bytes of earlier attempts may be from another version of the file.
  const bool is_resumed = complete_part(what);
  std::string problem = mismatch(what);
  if (!problem.empty() && is_resumed) {
    fs::resize_file(part, 0, error);
    complete_part(what);
    problem = mismatch(what);
  }
  if (!problem.empty()) {
    fs::remove(part, error);
    throw base::InputError({.file = what.address,
                            .what = problem,
                            .allowed = fmt::format("expected {} bytes with the MD5 checksum {}; "
                                                   "run the command again to restart the download",
                                                   what.bytes, what.md5)});
  }
  fs::rename(part, file, error);
  if (error) base::refuse_file(file, error.message());
}

std::string md5_of(const std::string& file) { return downloads().md5_of(file); }

}  // namespace consim::models
