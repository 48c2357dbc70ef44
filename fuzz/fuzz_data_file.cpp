// Fuzzes the dataset file reader selected by DATA_FORMAT. The result must be consistent with the
// input bytes, or the reader must throw an InputError that names the file.
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string>

#include "base/errors.h"
#include "models/datasets/mnist.h"
#include "models/files/npy_file.h"
#include "models/files/packed_file.h"

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size);

namespace {

using namespace consim::models;

enum class Format { kIdx, kNpy, kText, kTar };

void require(bool holds) {
  if (!holds) std::abort();
}

bool is_gzipped(const std::string& bytes) { return bytes.starts_with("\x1f\x8b"); }

void read_idx(const std::string& file, const std::string& bytes) {
  const IdxArray array = consim::models::read_idx(file, 3);
  if (is_gzipped(bytes)) return;
  require(array.sizes.size() == 3 && array.values.size() == bytes.size() - 16);
  require(std::equal(array.values.begin(), array.values.end(), bytes.begin() + 16,
                     [](std::uint8_t a, char b) { return a == static_cast<std::uint8_t>(b); }));
}

void read_npy(const std::string& folder) {
  NpyArray array(folder, "fuzzed");
  const std::int64_t numbers = count_of(array.shape());
  if (array.has_floats())
    require(std::ssize(array.floats()) == numbers);
  else
    require(std::ssize(array.integers()) == numbers);
}

void read_text(const std::string& file, const std::string& bytes) {
  const std::size_t mark = bytes.starts_with("\xEF\xBB\xBF") ? 3 : 0;
  require(read_utf8_file(file) == bytes.substr(mark) || is_gzipped(bytes));
}

void read_tar(const std::string& file) {
  constexpr std::size_t kMaxBytes = std::size_t{1} << 20;
  for (const ArchiveMember& member : read_archive(file, {"a.bin", "b.bin"}, kMaxBytes))
    require(member.bytes.size() <= kMaxBytes);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size) {
  static const std::string folder = "/dev/shm/consim-fuzz-" + std::to_string(getpid());
  static const std::string file = folder + "/fuzzed.npy";
  static const bool is_made = std::system(("mkdir -p " + folder).c_str()) == 0;
  require(is_made);
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  std::ofstream(file, std::ios::binary) << bytes;
  try {
    switch (Format::DATA_FORMAT) {
      case Format::kIdx:
        read_idx(file, bytes);
        break;
      case Format::kNpy:
        read_npy(folder);
        break;
      case Format::kText:
        read_text(file, bytes);
        break;
      case Format::kTar:
        read_tar(file);
        break;
    }
  } catch (const consim::base::InputError& error) {
    require(!error.problems().front().file.empty());
  }
  return 0;
}
