// Atomic file writes, size-limited reading of text files, and temporary directories.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace consim::base {

// A temporary file that atomically replaces its target. Until then, an existing target is
// untouched.
//
//   PartFile part("ring.h5");   // creates the empty file ring.h5.part-3f2a9c0d51b84756
//   write_all(part.path());     // or write to part.descriptor()
//   part.commit();              // renames it to ring.h5; without this call it is deleted
//
// The data is synced to disk before the rename, so a power failure leaves either the old or the new
// file, intact.
//
// The temporary name contains 64 random bits and the file is created exclusively, so it never
// overwrites another file or follows a symbolic link. A killed process leaves its temporary file
// behind; remove_parts() finds it by its suffix, part_mark(), which the process must have recorded.
//
// Errors: InputError with the path.

class PartFile {
 public:
  /// Requires that this process has no other PartFile for the same target.
  explicit PartFile(const std::filesystem::path& target);
  ~PartFile();
  PartFile(const PartFile&) = delete;
  PartFile& operator=(const PartFile&) = delete;

  const std::filesystem::path& path() const { return path_; }
  int descriptor() const { return descriptor_; }
  /// Renames the file to its target, replacing any existing file. Must be the last call.
  void commit();

 private:
  std::filesystem::path target_, path_;
  int descriptor_;
};

/// Returns the suffix of this process's temporary files: ".part-" and 16 hexadecimal digits.
const std::string& part_mark();
bool is_part_mark(std::string_view text);

/// Deletes the temporary files whose names begin with the name of `output` and end with `mark`.
/// Requires that the process that created them is no longer running.
void remove_parts(const std::filesystem::path& output, const std::string& mark);

// Reading a whole file into a string.
//
//   std::string text = read_text_file("edges.csv", std::size_t{1} << 28);
//
// Throws InputError if the path is a directory, can't be read (with the reason), or exceeds the
// size limit. Reading stops at the limit, so devices and pipes are bounded too. O(size).

/// Returns the file's bytes unchanged. Requires max_bytes >= 1. The error message states the limit
/// in MiB if it is a multiple of 1 MiB.
std::string read_text_file(const std::filesystem::path& file, std::size_t max_bytes);

// A new temporary directory, which the destructor deletes with all its contents.
//
//   const TemporaryFolder folder;
//   run({"neato", "-o", folder.file("graph.txt"), folder.write("graph.dot", text)});
//
// It is created in the system's temporary directory ($TMPDIR). Throws
// std::filesystem::filesystem_error if it can't be created or written to.

class TemporaryFolder {
 public:
  TemporaryFolder();
  ~TemporaryFolder();
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;

  const std::filesystem::path& path() const { return path_; }
  /// Returns the path of a file in the directory. The file need not exist.
  std::filesystem::path file(const std::string& name) const { return path_ / name; }
  /// Writes a file and returns its path.
  std::filesystem::path write(const std::string& name, std::string_view text) const;
  std::filesystem::path write(const std::string& name,
                              const std::vector<std::uint8_t>& bytes) const;

 private:
  std::filesystem::path path_;
};

}  // namespace consim::base
