#include "base/files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/random.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <system_error>
#include <vector>

#include "base/errors.h"
#include "base/quantity.h"

namespace consim::base {

namespace {

namespace fs = std::filesystem;
constexpr std::string_view kMark = ".part-";
constexpr std::size_t kDigits = 16;

[[noreturn]] void refuse(const fs::path& path, const char* what, int error) {
  throw InputError({.file = path.string(), .what = fmt::format("{}: {}", what, strerror(error))});
}

fs::path folder_of(const fs::path& file) {
  return file.has_parent_path() ? file.parent_path() : fs::path(".");
}

std::string random_mark() {
  std::uint64_t bits = 0;
  while (getrandom(&bits, sizeof bits, 0) < 0 && errno == EINTR) continue;
  return fmt::format("{}{:016x}", kMark, bits);
}

}  // namespace

PartFile::PartFile(const fs::path& target)
    : target_(target),
      path_(target.string() + part_mark()),
      descriptor_(open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666)) {
  if (descriptor_ < 0 && errno == ENOENT)
    refuse_file(target.string(), "can't be written, since its folder doesn't exist",
                "create the folder first");
  if (descriptor_ < 0) refuse(target, "can't be written", errno);
}

PartFile::~PartFile() {
  close(descriptor_);
  if (!path_.empty()) unlink(path_.c_str());
}

void PartFile::commit() {
  if (fsync(descriptor_) != 0) refuse(target_, "can't be written", errno);
  if (rename(path_.c_str(), target_.c_str()) != 0) refuse(target_, "can't be replaced", errno);
  path_.clear();
  const int folder = open(folder_of(target_).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0) return;
  // Some file systems don't support fsync on a directory.
  const int error = fsync(folder) == 0 ? 0 : errno;
  close(folder);
  if (error != 0 && error != EINVAL) refuse(target_, "can't sync its directory", error);
}

const std::string& part_mark() {
  static const std::string kOwn = random_mark();
  return kOwn;
}

bool is_part_mark(std::string_view text) {
  return text.size() == kMark.size() + kDigits && text.starts_with(kMark) &&
         text.find_first_not_of("0123456789abcdef", kMark.size()) == std::string_view::npos;
}

void remove_parts(const fs::path& output, const std::string& mark) {
  std::error_code error;
  std::vector<fs::path> parts;
  for (fs::directory_iterator entry(folder_of(output), error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename().string();
    if (name.starts_with(output.filename().string()) && name.ends_with(mark))
      parts.push_back(entry->path());
  }
  for (const fs::path& part : parts) fs::remove(part, error);  // a leftover file is harmless
}

namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20;

}  // namespace

std::string read_text_file(const std::filesystem::path& file, std::size_t max_bytes) {
  std::error_code ignored;
  if (std::filesystem::is_directory(file, ignored)) refuse_file(file, "is a directory, not a file");
  errno = 0;
  std::ifstream stream(file, std::ios::binary);
  if (!stream) refuse_file(file, std::string("can't be read: ") + std::strerror(errno));
  const auto too_large = [&] {
    refuse_file(file, "is larger than the limit of " +
                          to_string(Bytes{static_cast<std::int64_t>(max_bytes)}));
  };
  std::string text;
  // Devices and pipes don't report a size.
  if (const auto size = fs::file_size(file, ignored); !ignored) {
    if (size > max_bytes) too_large();
    text.reserve(size + kMiB);
  }
  while (stream && text.size() <= max_bytes) {
    const std::size_t read = text.size();
    text.resize(read + std::min(kMiB, max_bytes + 1 - read));
    stream.read(text.data() + read, static_cast<std::streamsize>(text.size() - read));
    text.resize(read + static_cast<std::size_t>(stream.gcount()));
  }
  if (stream.bad()) refuse_file(file, "can't be read to its end");
  if (text.size() > max_bytes) too_large();
  return text;
}

namespace {

[[noreturn]] void fail(const char* what, const fs::path& path) {
  throw fs::filesystem_error(what, path, std::error_code(errno, std::generic_category()));
}

}  // namespace

TemporaryFolder::TemporaryFolder() {
  std::string pattern = (fs::temp_directory_path() / "consim-XXXXXX").string();
  if (mkdtemp(pattern.data()) == nullptr) fail("can't create a temporary directory", pattern);
  path_ = pattern;
}

TemporaryFolder::~TemporaryFolder() {
  std::error_code ignored;
  fs::remove_all(path_, ignored);
}

fs::path TemporaryFolder::write(const std::string& name, std::string_view text) const {
  std::ofstream stream(file(name), std::ios::binary);
  stream.write(text.data(), static_cast<std::streamsize>(text.size()));
  if (!stream.flush()) fail("can't write", file(name));
  return file(name);
}

fs::path TemporaryFolder::write(const std::string& name,
                                const std::vector<std::uint8_t>& bytes) const {
  return write(name, std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size()));
}

}  // namespace consim::base
