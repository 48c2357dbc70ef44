#include "models/files/packed_file.h"

#include <archive.h>
#include <archive_entry.h>
#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <locale>
#include <memory>
#include <ranges>

#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/joined.h"
#include "base/text_table.h"
#include "base/utf8.h"
#include "models/files/data_files.h"

namespace consim::models {

namespace {

using Bytes = std::vector<std::uint8_t>;

[[noreturn]] void fail(const std::string& file, std::string what, std::int64_t offset = -1) {
  throw base::InputError({.file = file, .offset = offset, .what = std::move(what)});
}

Bytes read_file(const std::string& file) {
  std::error_code error;
  const auto status = std::filesystem::status(file, error);
  if (!std::filesystem::exists(status)) fail(file, "no such file");
  if (!std::filesystem::is_regular_file(status)) fail(file, "isn't a regular file");
  std::ifstream stream(file, std::ios::binary);
  if (!stream) fail(file, fmt::format("cannot be opened: {}", std::strerror(errno)));
  const auto size = std::filesystem::file_size(file, error);
  if (error) fail(file, fmt::format("cannot be read: {}", error.message()));
  Bytes bytes(static_cast<std::size_t>(size));
  stream.read(reinterpret_cast<char*>(bytes.data()), static_cast<std::streamsize>(size));
  if (!stream) fail(file, "cannot be read to its end", static_cast<std::int64_t>(stream.gcount()));
  return bytes;
}

bool is_gzip(const Bytes& bytes, std::size_t at = 0) {
  return bytes.size() >= at + 2 && bytes[at] == 0x1f && bytes[at + 1] == 0x8b;
}

struct InflateEnd {
  void operator()(z_stream* stream) const {
    inflateEnd(stream);
    delete stream;
  }
};

class Unpacker {
 public:
  Unpacker(const std::string& file, Bytes packed)
      : file_(file), packed_(std::move(packed)), stream_(new z_stream{}) {
    constexpr int kGzipOnly = 15 + 16;
    if (inflateInit2(stream_.get(), kGzipOnly) != Z_OK) fail(file_, "zlib cannot be started");
  }

  /// Decompresses and verifies the whole stream, but stops after `max_bytes` bytes.
  Bytes unpack(std::size_t max_bytes) {
    Bytes output;
    while (output.size() < max_bytes) {
      const int result = inflate_some(output, max_bytes);
      if (result == Z_STREAM_END) {
        if (offset() == packed_.size()) break;
        if (!is_gzip(packed_, offset())) fail_here("has extra data after the gzip stream");
        inflateReset(stream_.get());
      } else if (result == Z_BUF_ERROR && offset() == packed_.size()) {
        fail_here("the gzip stream is truncated");
      } else if (result != Z_OK) {
        fail_here(fmt::format("the gzip stream is damaged: {}",
                              stream_->msg ? stream_->msg : zError(result)));
      }
    }
    return output;
  }

 private:
  std::size_t offset() const { return consumed_; }
  [[noreturn]] void fail_here(std::string what) const {
    fail(file_, std::move(what), static_cast<std::int64_t>(offset()));
  }

  int inflate_some(Bytes& output, std::size_t max_bytes) {
    constexpr std::size_t kPiece = std::size_t{1} << 20;
    const std::size_t before = output.size();
    output.resize(before + std::min(kPiece, max_bytes - before));
    const std::size_t room = output.size() - before;
    const std::size_t input = std::min<std::size_t>(packed_.size() - consumed_, 1u << 30);
    stream_->next_in = packed_.data() + consumed_;
    stream_->avail_in = static_cast<uInt>(input);
    stream_->next_out = output.data() + before;
    stream_->avail_out = static_cast<uInt>(room);
    const int result = inflate(stream_.get(), Z_NO_FLUSH);
    consumed_ += input - stream_->avail_in;
    output.resize(before + room - stream_->avail_out);
    return result;
  }

  const std::string& file_;
  Bytes packed_;
  std::size_t consumed_ = 0;
  std::unique_ptr<z_stream, InflateEnd> stream_;
};

}  // namespace

std::vector<std::uint8_t> read_file_unpacked(const std::string& file, std::size_t limit) {
  return unpacked(file, read_file(file), limit);
}

std::vector<std::uint8_t> unpacked(const std::string& file, Bytes bytes, std::size_t limit) {
  if (is_gzip(bytes)) bytes = Unpacker(file, std::move(bytes)).unpack(limit + 1);
  if (bytes.size() > limit) fail(file, fmt::format("is larger than the limit of {} bytes", limit));
  return bytes;
}

namespace {

constexpr std::size_t kPieceRead = std::size_t{1} << 20;

void require_file(const std::string& file) {
  if (!is_file(file)) throw base::InputError({.file = file, .what = "no such file"});
}

int open_zip(archive* reader, const ZipArchive& zip) {
  archive_read_support_format_zip(reader);
  if (zip.content)
    return archive_read_open_memory(reader, zip.content->data(), zip.content->size());
  require_file(zip.name);
  return archive_read_open_filename(reader, zip.name.c_str(), kPieceRead);
}

// Returns the entry's base name.
std::string name_of(archive_entry* entry) {
  const char* path = archive_entry_pathname(entry);
  return std::filesystem::path(path == nullptr ? "" : path).filename().string();
}

// Compares case-insensitively, since inputs are often named X_train.
bool is_like(const std::string& found, const std::string& member) {
  const auto small = [](char c) { return std::tolower(c, std::locale::classic()); };
  return std::ranges::equal(found, member, {}, small, small);
}

// Returns the member's name in the archive: an exact match, or else the first case-insensitive one.
std::string name_in(const ZipArchive& zip, const std::string& member) {
  const std::vector<std::string> names = ZipMember::names(zip);
  if (std::ranges::contains(names, member)) return member;
  const auto like =
      std::ranges::find_if(names, [&](const std::string& name) { return is_like(name, member); });
  return like == names.end() ? member : *like;
}

void refuse_other_than_zip(const ZipArchive& zip) {
  base::refuse_known_data_file(zip.name, "an .npz or zip archive", ~base::FileKinds::kZip);
}

constexpr int kMaxNamed = 10;  // members listed in a message

}  // namespace

void ZipMember::Free::operator()(archive* reader) const { archive_read_free(reader); }

ZipMember::ZipMember(const ZipArchive& zip, const std::string& member)
    : file_(zip.name), member_(member + ": "), archive_(archive_read_new()) {
  const std::string name = name_in(zip, member);
  const int opened = open_zip(archive_.get(), zip);
  archive_entry* entry = nullptr;
  std::vector<std::string> found = {""};
  for (int result = opened; found.back() != name;) {
    if (result == ARCHIVE_OK) result = archive_read_next_header(archive_.get(), &entry);
    if (result == ARCHIVE_EOF || result < ARCHIVE_WARN) refuse_other_than_zip(zip);
    if (result == ARCHIVE_EOF)
      fail(fmt::format("isn't in the archive, which has{}",
                       base::joined(found | std::views::take(kMaxNamed + 1), " ")));
    if (result < ARCHIVE_WARN) fail("isn't a readable zip archive");
    found.push_back(name_of(entry));
    result = ARCHIVE_OK;
  }
}

std::vector<std::string> ZipMember::names(const ZipArchive& zip) {
  const std::unique_ptr<archive, Free> reader(archive_read_new());
  std::vector<std::string> names;
  archive_entry* entry = nullptr;
  int result = open_zip(reader.get(), zip);
  while (result == ARCHIVE_OK &&
         (result = archive_read_next_header(reader.get(), &entry)) == ARCHIVE_OK)
    names.push_back(name_of(entry));
  if (result == ARCHIVE_EOF) return names;
  refuse_other_than_zip(zip);
  base::refuse_file(zip.name, "isn't a readable zip archive");
}

ZipMember::ZipMember(const std::string& file) : file_(file), archive_(archive_read_new()) {
  require_file(file_);
  archive_read_support_format_raw(archive_.get());
  archive_entry* entry = nullptr;
  if (archive_read_open_filename(archive_.get(), file_.c_str(), kPieceRead) != ARCHIVE_OK ||
      archive_read_next_header(archive_.get(), &entry) != ARCHIVE_OK)
    fail("is empty or can't be read");
}

std::size_t ZipMember::read_some(std::span<std::byte> bytes) {
  const la_ssize_t read = archive_read_data(archive_.get(), bytes.data(), bytes.size());
  if (read < 0) {
    const char* reason = archive_error_string(archive_.get());
    fail(fmt::format("is damaged: {}", reason == nullptr ? "no reason" : reason));
  }
  return static_cast<std::size_t>(read);
}

void ZipMember::read(std::span<std::byte> bytes) {
  while (!bytes.empty()) {
    const std::size_t read = read_some(bytes);
    if (read == 0) fail("is truncated", "copy or save it again");
    bytes = bytes.subspan(read);
  }
}

Bytes ZipMember::rest(std::size_t limit) {
  Bytes bytes;
  for (;;) {
    const std::size_t before = bytes.size();
    bytes.resize(before + kPieceRead);
    const std::size_t read = read_some(std::as_writable_bytes(std::span(bytes).subspan(before)));
    bytes.resize(before + read);
    if (read == 0) return bytes;
    if (bytes.size() > limit) fail(fmt::format("is larger than the limit of {} bytes", limit));
  }
}

void ZipMember::end() {
  std::byte one[1];
  if (read_some(one) != 0) fail("has extra data after the array", "expected one array per file");
}

void ZipMember::fail(const std::string& what, const std::string& allowed) const {
  throw base::InputError({.file = file_,
                          .offset = archive_filter_bytes(archive_.get(), -1),
                          .what = member_ + what,
                          .allowed = allowed});
}

namespace {

struct FreeArchive {
  void operator()(archive* reader) const { archive_read_free(reader); }
};

class TarReader {
 public:
  // Decompresses the file itself, because libarchive doesn't verify the gzip checksum.
  TarReader(const std::string& file, std::size_t limit)
      : file_(file), tar_(read_file_unpacked(file, limit)), archive_(archive_read_new()) {
    archive_read_support_format_tar(archive_.get());
    if (archive_read_open_memory(archive_.get(), tar_.data(), tar_.size()) != ARCHIVE_OK) fail();
  }

  /// Advances to the next regular file and returns its base name, or "" at the end.
  std::string next() {
    for (;;) {
      archive_entry* entry = nullptr;
      const int result = archive_read_next_header(archive_.get(), &entry);
      if (result == ARCHIVE_EOF) return "";
      if (result != ARCHIVE_OK) fail();
      const char* path = archive_entry_pathname(entry);
      if (archive_entry_filetype(entry) == AE_IFREG && path != nullptr)
        return std::filesystem::path(path).filename().string();
    }
  }

  std::vector<std::uint8_t> bytes(const std::string& name, std::size_t limit) {
    constexpr std::size_t kPiece = std::size_t{1} << 20;
    std::vector<std::uint8_t> bytes;
    for (;;) {
      const std::size_t before = bytes.size();
      bytes.resize(before + kPiece);
      const la_ssize_t read = archive_read_data(archive_.get(), bytes.data() + before, kPiece);
      if (read < 0) fail();
      bytes.resize(before + static_cast<std::size_t>(read));
      if (read == 0) return bytes;
      if (bytes.size() > limit) fail(fmt::format("{} is larger than {} bytes", name, limit));
    }
  }

  [[noreturn]] void fail(std::string what) const {
    throw base::InputError({.file = file_,
                            .offset = archive_filter_bytes(archive_.get(), -1),
                            .what = std::move(what)});
  }

 private:
  [[noreturn]] void fail() const {
    base::refuse_known_data_file(file_, "a tar archive", ~base::FileKinds::kGzip);
    const char* reason = archive_error_string(archive_.get());
    fail(fmt::format("isn't a readable tar archive: {}", reason == nullptr ? "no reason" : reason));
  }

  const std::string& file_;
  std::vector<std::uint8_t> tar_;
  std::unique_ptr<archive, FreeArchive> archive_;
};

}  // namespace

std::vector<ArchiveMember> read_archive(const std::string& file,
                                        const std::vector<std::string>& names, std::size_t limit) {
  TarReader reader(file, limit);
  std::vector<ArchiveMember> found;
  for (std::string name = reader.next(); !name.empty(); name = reader.next()) {
    if (!std::ranges::contains(names, name)) continue;
    if (std::ranges::contains(found, name, &ArchiveMember::name))
      reader.fail(fmt::format("contains {} twice", name));
    std::vector<std::uint8_t> bytes = reader.bytes(name, limit);
    found.push_back({std::move(name), std::move(bytes)});
  }
  return found;
}

namespace {

void refuse_binary_file(const std::string& file) {
  using Kinds = base::FileKinds;
  base::refuse_known_data_file(file, "a text file in UTF-8",
                               Kinds::kNumpy | Kinds::kZip | Kinds::kDocument | Kinds::kBinary);
}

}  // namespace

std::string read_utf8_file(const std::string& file) {
  constexpr std::size_t kMaxBytes = std::size_t{1} << 36;
  const std::vector<std::uint8_t> bytes = read_file_unpacked(file, kMaxBytes);
  std::string text(bytes.begin(), bytes.end());
  if (const std::string_view valid = base::utf8_prefix(text); valid.size() < text.size()) {
    refuse_binary_file(file);
    throw base::InputError({.file = file,
                            .offset = std::ssize(valid),
                            .what = "isn't UTF-8",
                            .allowed = "convert it, for example with iconv"});
  }
  text.erase(0, text.size() - base::without_bom(text).size());
  return text;
}

std::vector<std::string> read_utf8_lines(const std::string& file) {
  const std::string text = read_utf8_file(file);
  std::vector<std::string> lines;
  for (std::size_t begin = 0; begin < text.size();) {
    const std::size_t end = std::min(text.find('\n', begin), text.size());
    lines.push_back(text.substr(begin, end - begin));
    if (lines.back().ends_with('\r')) lines.back().pop_back();
    begin = end + 1;
  }
  return lines;
}

}  // namespace consim::models
