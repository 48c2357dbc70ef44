// Readers for plain and gzipped files, zip and tar archives, and UTF-8 text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "models/samples.h"

struct archive;

namespace consim::models {

// Reads a whole file into memory, decompressing it if it is gzipped.
//
// Throws InputError with the file and offset if a gzip checksum is wrong or data follow the last
// gzip member. It also throws if the content exceeds `limit` bytes, so the result is never
// truncated. Memory: the file, plus at most `limit` + 1 decompressed bytes.

std::vector<std::uint8_t> read_file_unpacked(const std::string& file, std::size_t limit);
/// Like read_file_unpacked, for a file that is already in memory.
std::vector<std::uint8_t> unpacked(const std::string& file, std::vector<std::uint8_t> bytes,
                                   std::size_t limit);

// Streams a plain file or a member of a zip archive.
//
//   ZipMember labels({.name = "train.npz"}, "labels.npy");
//   labels.read(bytes);                                     // the next bytes.size() bytes
//
// The archive may be in memory, for example if it is nested in another archive. Errors: InputError
// with the file and offset if the archive is corrupt or truncated, or lacks the member. A member's
// checksum has been verified once `end()` returns.

struct ZipArchive {
  std::string name;                   ///< file name; also names `content` in messages
  std::optional<Bytes> content = {};  ///< default: read from the file
};

class ZipMember {
 public:
  /// Opens the member with this base name. If `zip.content` is given,
  /// it must outlive this object.
  ZipMember(const ZipArchive& zip, const std::string& member);
  /// Opens a plain file.
  explicit ZipMember(const std::string& file);
  /// Returns the base names of all members.
  static std::vector<std::string> names(const ZipArchive& zip);

  /// Returns the name of the file or archive.
  const std::string& name() const { return file_; }

  /// Fills `bytes`.
  void read(std::span<std::byte> bytes);
  /// Reads all remaining bytes. Throws if there are more than `limit`.
  Bytes rest(std::size_t limit);
  /// Finishes reading. Throws if unread data remain or the checksum is wrong.
  void end();

  [[noreturn]] void fail(const std::string& what, const std::string& allowed = {}) const;

 private:
  struct Free {
    void operator()(archive* reader) const;
  };

  std::size_t read_some(std::span<std::byte> bytes);

  std::string file_;
  std::string member_;
  std::unique_ptr<archive, Free> archive_;
};

// Reads files from a tar archive, which may be gzipped.
//
//   std::vector<ArchiveMember> files = read_archive("cifar.tar.gz", {"test_batch.bin"}, limit);
//
// Members are matched by base name, and nothing is written to disk. The gzip checksum is verified.
// Tar has checksums only for its headers, so the caller must validate the contents of a plain .tar.
// Errors: InputError with the archive and offset (in the compressed data for gzip errors, otherwise
// in the decompressed data) if the archive is truncated or malformed, a member appears twice, or
// the archive or a member exceeds `limit` decompressed bytes. Memory: the decompressed archive plus
// the returned members.

struct ArchiveMember {
  std::string name;
  std::vector<std::uint8_t> bytes;
};

/// Returns the members listed in `names` that exist, in archive order.
std::vector<ArchiveMember> read_archive(const std::string& file,
                                        const std::vector<std::string>& names, std::size_t limit);

// Reads UTF-8 text files, plain or gzipped. A byte-order mark is dropped.
//
// Errors: InputError with the file and, for invalid UTF-8, the offset in the decompressed text.

std::string read_utf8_file(const std::string& file);

/// Returns the lines without their terminators ("\n" or "\r\n").
std::vector<std::string> read_utf8_lines(const std::string& file);

}  // namespace consim::models
