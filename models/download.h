// Downloads files and verifies their size and checksum.
//
//   download({.address = "https://…/train.en.gz", .file = "data/train.en.gz", .bytes = 568929,
//             .md5 = "0065d13af80720a55ca8153d126e6627"});
//
// Data are written to FILE.part, which is renamed once its size and checksum match. After an
// interruption, the next call resumes the download, or restarts it if the server doesn't support
// range requests. An existing file is replaced only when the new one is complete.
//
// Errors: InputError with the URL if the server is unreachable or doesn't have the file, or if the
// size or checksum differs (the partial file is then removed). A transfer times out after a minute
// without data.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace consim::models {

struct Download {
  std::string address;
  std::string file;  ///< missing folders are created
  std::int64_t bytes = 0;
  std::string md5;
  /// Called periodically with the number of bytes downloaded so far.
  std::function<void(std::int64_t bytes)> progress = [](std::int64_t) {};
};

void download(const Download& what);

/// Returns the file's MD5 checksum as 32 hexadecimal digits. Throws InputError if it can't be read.
std::string md5_of(const std::string& file);

/// Function table that the module exports as `consim_download_module`. Internal.
struct DownloadModule {
  std::string (*consim_version)();
  void (*fetch)(const Download& what);  ///< downloads to FILE.part
  std::string (*md5_of)(const std::string& file);
};

}  // namespace consim::models
