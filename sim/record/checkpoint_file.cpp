#include "sim/record/checkpoint_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "base/errors.h"
#include "base/files.h"
#include "sim/results/word_hash.h"

namespace consim::record {

static_assert(std::endian::native == std::endian::little);

namespace {

constexpr std::string_view kMagic = "CONSIMCK";
constexpr std::uint64_t kHeaderBytes = 16;
constexpr std::uint64_t kChecksumBytes = 8;
constexpr std::size_t kBufferBytes = std::size_t{1} << 16;

[[noreturn]] void refuse_at(const std::filesystem::path& path, std::uint64_t offset,
                            std::string what, std::string allowed = "") {
  throw base::InputError({.file = path.string(),
                          .offset = static_cast<std::int64_t>(offset),
                          .what = std::move(what),
                          .allowed = std::move(allowed)});
}

std::string system_error(const char* what) {
  return fmt::format("{}: {}", what, std::strerror(errno));
}

}  // namespace

class NewCheckpoint::Output {
 public:
  explicit Output(const std::filesystem::path& path) : path_(path), part_(path) {}

  void write(std::string_view bytes) {
    if (buffer_.size() + bytes.size() > kBufferBytes) flush();
    if (bytes.size() > kBufferBytes)
      put(bytes);
    else
      buffer_ += bytes;
  }
  void commit() {
    flush();
    const std::uint64_t hash = hash_.result().value();
    put({reinterpret_cast<const char*>(&hash), sizeof hash});
    part_.commit();
  }

 private:
  void flush() {
    put(buffer_);
    buffer_.clear();
  }
  void put(std::string_view bytes) {
    hash_.add(bytes);
    while (!bytes.empty()) {
      const ::ssize_t written = ::write(part_.descriptor(), bytes.data(), bytes.size());
      if (written < 0 && errno == EINTR) continue;
      if (written < 0) base::refuse_file(path_, system_error("can't be written"));
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
  }

  std::filesystem::path path_;
  base::PartFile part_;
  std::string buffer_;
  results::WordHash hash_;
};

NewCheckpoint::NewCheckpoint(const std::filesystem::path& path, CheckpointTexts texts,
                             std::uint32_t version)
    : output_(std::make_unique<Output>(path)),
      state_([output = output_.get()](std::string_view bytes) { output->write(bytes); }) {
  output_->write(kMagic);
  std::uint64_t header = version;
  state_(header, texts);
}

NewCheckpoint::NewCheckpoint(NewCheckpoint&&) noexcept = default;
NewCheckpoint& NewCheckpoint::operator=(NewCheckpoint&&) noexcept = default;
NewCheckpoint::~NewCheckpoint() = default;

void NewCheckpoint::commit() { output_->commit(); }

std::filesystem::path checkpoint_path(const std::filesystem::path& output) {
  return output.string() + ".checkpoint";
}

std::filesystem::path extension_path(const std::filesystem::path& output) {
  return output.string() + ".end.checkpoint";
}

namespace {

std::uint64_t size_of(const std::filesystem::path& path, std::ifstream& file) {
  if (!file.is_open()) base::refuse_file(path, system_error("can't be read"));
  file.seekg(0, std::ios::end);
  return static_cast<std::uint64_t>(file.tellg());
}

// Returns the format version.
std::uint32_t read_header(const std::filesystem::path& path, std::ifstream& file,
                          std::uint64_t size) {
  std::string header(std::min(size, kHeaderBytes), '\0');
  file.seekg(0);
  file.read(header.data(), std::ssize(header));
  const std::string_view start = std::string_view(header).substr(0, kMagic.size());
  if (start != kMagic.substr(0, start.size())) refuse_at(path, 0, "is not a consim checkpoint");
  if (size < kHeaderBytes + kChecksumBytes) refuse_at(path, size, "is cut off");
  std::uint32_t version = 0;
  std::memcpy(&version, header.data() + kMagic.size(), sizeof version);
  if (!is_readable(version))
    refuse_at(path, kMagic.size(),
              fmt::format("is of format version {}{}; this program reads versions {} to {}",
                          version, version > kCheckpointVersion ? ", from a newer consim" : "",
                          kOldestCheckpointVersion, kCheckpointVersion));
  return version;
}

// Verifies the checksum in one pass. The header has been checked already.
void require_unchanged(const std::filesystem::path& path, std::ifstream& file, std::uint64_t size) {
  results::WordHash hash;
  std::string buffer(kBufferBytes, '\0');
  file.seekg(0);
  for (std::uint64_t left = size - kChecksumBytes; left > 0; left -= buffer.size()) {
    buffer.resize(std::min<std::uint64_t>(left, kBufferBytes));
    file.read(buffer.data(), std::ssize(buffer));
    hash.add(buffer);
  }
  std::uint64_t stored = 0;
  file.read(reinterpret_cast<char*>(&stored), sizeof stored);
  if (!file) base::refuse_file(path, system_error("can't be read"));
  if (hash.result().value() != stored)
    refuse_at(path, size - kChecksumBytes, "was changed or cut off: the checksum differs",
              "to start over, remove it and its result");
}

}  // namespace

std::optional<Checkpoint> read_checkpoint(const std::filesystem::path& path) {
  std::error_code unknown;
  const auto status = std::filesystem::status(path, unknown);
  if (status.type() == std::filesystem::file_type::not_found) return std::nullopt;
  // Opening a pipe would block until its other end is opened.
  if (std::filesystem::exists(status) && !std::filesystem::is_regular_file(status))
    base::refuse_file(path, "is not a regular file");
  Checkpoint found;
  found.path_ = path;
  found.file_ = std::make_shared<std::ifstream>(path, std::ios::binary);
  const std::uint64_t size = size_of(path, *found.file_);
  found.version_ = read_header(path, *found.file_, size);
  require_unchanged(path, *found.file_, size);
  found.begin_ = kHeaderBytes;
  found.end_ = size - kChecksumBytes;
  try {
    base::Loader loader = found.state();
    loader(found.texts_);
    found.begin_ = found.end_ - loader.left();
  } catch (const base::ArchiveError& error) {
    base::refuse_file(path, error.what());
  }
  return found;
}

const std::string& Checkpoint::text(std::string_view name) const {
  for (const CheckpointText& text : texts_)
    if (text.name == name) return text.text;
  throw base::InputError({.key = std::string(name), .what = "the checkpoint lacks this part"});
}

base::Loader Checkpoint::state() const {
  file_->seekg(static_cast<std::streamoff>(begin_));
  return {end_ - begin_,
          [file = file_, path = path_](char* to, std::size_t size) {
            if (!file->read(to, static_cast<std::streamsize>(size)))
              base::refuse_file(path, system_error("can't be read"));
          },
          version_};
}

void copy_checkpoint(const Checkpoint& checkpoint, const std::filesystem::path& path) {
  NewCheckpoint copy(path, checkpoint.texts(), checkpoint.version());
  base::Loader from = checkpoint.state();
  std::string buffer;
  while (!from.at_end()) {
    buffer.resize(std::min<std::uint64_t>(from.left(), kBufferBytes));
    from.bytes(buffer.data(), buffer.size());
    copy.state().bytes(buffer.data(), buffer.size());
  }
  copy.commit();
}

std::optional<std::uint32_t> checkpoint_version(const std::filesystem::path& path) {
  std::error_code absent;
  if (!std::filesystem::is_regular_file(path, absent)) return std::nullopt;
  std::ifstream file(path, std::ios::binary);
  std::array<char, kMagic.size() + sizeof(std::uint32_t)> start{};
  if (!file.read(start.data(), start.size())) return std::nullopt;
  if (std::string_view(start.data(), kMagic.size()) != kMagic) return std::nullopt;
  std::uint32_t version = 0;
  std::memcpy(&version, start.data() + kMagic.size(), sizeof version);
  return version;
}

std::string text_of(const CheckpointTexts& texts, std::string_view name) {
  const auto found = std::ranges::find(texts, name, &CheckpointText::name);
  return found == texts.end() ? "" : found->text;
}

}  // namespace consim::record
