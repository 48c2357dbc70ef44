// Downloads files and verifies their size and checksum.
//
//   download({.address = "https://…/train.en.gz", .file = "data/train.en.gz", .bytes = 568929,
//             .md5 = "0065d13af80720a55ca8153d126e6627"});
//
// Data are written to FILE.part, which is renamed once its size and checksum match. Each attempt,
// also that of a later call, resumes the download. It restarts if the server doesn't support range
// requests, or if the resumed file turns out wrong. An existing file is replaced only when the new
// one is complete. The environment variable SSL_CERT_FILE names the trusted certificates.
//
// A network error, a minute without data, and the HTTP statuses 408, 429 and 5xx (except 501 and
// 505) are retried after 1, 2, 4, 8 and 16 s, or later if Retry-After says so (RFC 9110, 10.2.3).
// New data restart this series, for up to 100 attempts. A server that has never answered gets
// three.
//
// Errors: InputError with the URL if the attempts are used up, for any other failure, or if the
// size or checksum differs (the partial file is then removed).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <thread>

namespace consim::models {

struct Download {
  std::string address;
  std::string file;  ///< missing folders are created
  std::int64_t bytes = 0;
  std::string md5;
  /// Called periodically with the number of bytes downloaded so far.
  std::function<void(std::int64_t bytes)> progress = [](std::int64_t) {};
  /// Waits before the next attempt, given the cause of the last failure.
  std::function<void(std::chrono::seconds delay, const std::string& cause)> wait =
      [](std::chrono::seconds delay, const std::string&) { std::this_thread::sleep_for(delay); };
};

void download(const Download& what);

/// Returns the file's MD5 checksum as 32 hexadecimal digits. Throws InputError if it can't be read.
std::string md5_of(const std::string& file);

/// The outcome of one request. Internal.
struct DownloadAttempt {
  std::string error;  ///< empty if the response has arrived completely
  bool is_network_error = false;
  int status = 0;           ///< HTTP status; 0: none
  bool has_length = false;  ///< whether the response has Content-Length
  std::string retry_after;  ///< value of the header Retry-After
};

/// Function table that the module exports as `consim_download_module`. Internal.
struct DownloadModule {
  std::string (*consim_version)();
  DownloadAttempt (*fetch)(const Download& what);  ///< continues FILE.part
  std::string (*md5_of)(const std::string& file);
};

}  // namespace consim::models
