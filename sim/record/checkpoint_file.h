// A checkpoint on disk: a few texts by name, which say what it is of, and a state; whole or not
// there.
//
//   NewCheckpoint fresh("ring.h5.checkpoint", {{"program", version}, {"scenario", text}});
//   fresh.state()(engine, recorder);
//   fresh.commit();
//   if (auto checkpoint = read_checkpoint("ring.h5.checkpoint")) {
//     checkpoint->text("program");
//     checkpoint->state()(engine, recorder);
//   }
//
// Whoever adds something to a state raises kCheckpointVersion, and saves and loads it with
// `archive.since(version, …)` (base/archive.h). So checkpoints of older programs can still be read.
//
// The state goes to the file as it is saved and comes from there as it is loaded, so neither takes
// memory beyond a small buffer.
//
// Layout, little-endian: 8 bytes "CONSIMCK"; 32 bits of format version and 32 bits 0; the texts and
// the state as a base::Saver writes them; 64 bits of Hash64 over all bytes before it. A change of
// up to 8 bytes within an aligned word never goes unnoticed.
//
// Guarantees: a new checkpoint takes the old one's place by a rename, after its bytes and then the
// folder have been synchronised with the disk, so at every moment, a power failure included, the
// old or the new one is there, whole.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/archive.h"

namespace consim::record {

/// Of the format that this program writes.
inline constexpr std::uint32_t kCheckpointVersion = 9;
/// The oldest that it reads.
inline constexpr std::uint32_t kOldestCheckpointVersion = 4;

struct CheckpointText {
  std::string name = {};
  std::string text = {};
  bool operator==(const CheckpointText&) const = default;
  template <class Archive>
  void persist(Archive& archive) {
    archive(name, text);
  }
};
using CheckpointTexts = std::vector<CheckpointText>;

/// `<output>.checkpoint`
std::filesystem::path checkpoint_path(const std::filesystem::path& output);

/// One that is being written, beside an older one of the same path. All functions throw InputError
/// where the file can't be written; the older one is then untouched.
class NewCheckpoint {
 public:
  /// `version`: of the state's format; another one only for a state that is copied.
  NewCheckpoint(const std::filesystem::path& path, CheckpointTexts texts,
                std::uint32_t version = kCheckpointVersion);
  NewCheckpoint(NewCheckpoint&&) noexcept;
  NewCheckpoint& operator=(NewCheckpoint&&) noexcept;
  /// Without `commit` nothing is left of it.
  ~NewCheckpoint();

  /// Where the state goes.
  base::Saver& state() { return state_; }
  /// Takes the place of an older one. Call once, at last.
  void commit();

 private:
  class Output;
  std::unique_ptr<Output> output_;
  base::Saver state_;
};

/// One that was found whole.
class Checkpoint {
 public:
  const CheckpointTexts& texts() const { return texts_; }
  /// Of its format: kOldestCheckpointVersion to kCheckpointVersion.
  std::uint32_t version() const { return version_; }
  /// Throws InputError where there is none of this name.
  const std::string& text(std::string_view name) const;
  /// The state from its beginning; the Loader knows the version. Requires that no other Loader of
  /// it is read any more.
  base::Loader state() const;

 private:
  friend std::optional<Checkpoint> read_checkpoint(const std::filesystem::path& path);
  std::filesystem::path path_;
  std::shared_ptr<std::ifstream> file_;  ///< stays that file, whatever takes its name
  std::uint32_t version_ = 0;
  std::uint64_t begin_ = 0, end_ = 0;  ///< of the state
  CheckpointTexts texts_;
};

/// Nothing if there is no such file. Throws InputError with the byte offset for a file that is cut
/// off, too long, foreign, of a version that this program doesn't read, or changed. One pass over
/// the file.
std::optional<Checkpoint> read_checkpoint(const std::filesystem::path& path);

/// The same checkpoint in another place, of the same version, written as a new one is.
void copy_checkpoint(const Checkpoint& checkpoint, const std::filesystem::path& path);

/// The format version of a checkpoint, whatever else is in it; nothing if there is no such file or
/// it isn't a checkpoint.
std::optional<std::uint32_t> checkpoint_version(const std::filesystem::path& path);
/// Whether this program reads such a version.
constexpr bool is_readable(std::uint32_t version) {
  return kOldestCheckpointVersion <= version && version <= kCheckpointVersion;
}

}  // namespace consim::record
