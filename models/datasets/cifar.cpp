#include "models/datasets/cifar.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/errors.h"
#include "base/file_kinds.h"
#include "models/dataset_files.h"
#include "models/files/data_file_keys.h"
#include "models/files/packed_file.h"

namespace consim::models {
namespace {

namespace fs = std::filesystem;

const Shape kShape = {3, 32, 32};
constexpr std::size_t kPixels = 3 * 32 * 32;
constexpr std::size_t kMaxBytes = std::size_t{1} << 30;  // per file

// File layout of CIFAR-10 or CIFAR-100.
struct Version {
  std::string folder;
  std::string archive;
  std::vector<std::string> names;  // file names, with the test file last
  std::size_t labels;              // label bytes per record; the last one is used

  std::size_t record() const { return labels + kPixels; }
};

Version version(int classes) {
  if (classes == 100)
    return {"cifar-100-binary", "cifar-100-binary.tar", {"train.bin", "test.bin"}, 2};
  return {"cifar-10-batches-bin",
          "cifar-10-binary.tar",
          {"data_batch_1.bin", "data_batch_2.bin", "data_batch_3.bin", "data_batch_4.bin",
           "data_batch_5.bin", "test_batch.bin"},
          1};
}

bool is_archive(const fs::path& path) {
  const std::string name = path.filename().string();
  return name.ends_with(".tar") || name.ends_with(".tar.gz") || name.ends_with(".tgz");
}

// Returns a folder that has the first file, or an archive, or else the first search path.
fs::path chosen_place(const std::vector<fs::path>& places, const Version& version) {
  for (const fs::path& place : places) {
    std::error_code ignored;
    if (is_archive(place) && is_file(place)) return place;
    if (fs::exists(place / version.names.front(), ignored)) return place;
    for (const char* ending : {".gz", ""})
      if (const fs::path archive = place / (version.archive + ending); is_file(archive))
        return archive;
  }
  return places.front();
}

class CifarReader {
 public:
  explicit CifarReader(const Cifar& config)
      : config_(config),
        version_(version(config.classes)),
        searched_(config.files.places(version_.folder)),
        place_(chosen_place(searched_, version_)),
        packed_(is_file(place_)) {
    if (packed_) members_ = read_archive(place_.string(), version_.names, kMaxBytes);
    const auto exists = [&](const std::string& name) { return is_file(place_ / name); };
    if (!packed_ && std::ranges::none_of(version_.names, exists))
      throw base::InputError({.file = place_.string(),
                              .what = fmt::format("found none of the files {} … {}",
                                                  version_.names.front(), version_.names.back()),
                              .allowed = looked_in()});
  }

  Dataset read() {
    Dataset data{.outputs = config_.classes,
                 .train = {kShape, Bytes{}, Classes{}},
                 .test = {kShape, Bytes{}, Classes{}}};
    for (const std::string& name : version_.names)
      append(name, name == version_.names.back() ? data.test : data.train);
    problems_.throw_if_any();
    return data;
  }

 private:
  void append(const std::string& name, Samples& set) {
    const std::optional<Bytes> bytes = bytes_of(name);
    if (!bytes) return;
    const std::size_t size = version_.record();
    const std::size_t count = bytes->size() / size;
    const std::string allowed = fmt::format("expected images of {} bytes", size);
    if (bytes->size() % size != 0) {
      // Raw pixels could resemble the shorter signatures.
      base::refuse_known_data_file((place_ / name).string(), "a binary CIFAR file",
                                   base::FileKinds::kStandIn);
      add(name, bytes->size(), fmt::format("ends within image {}", count), allowed);
    }
    if (bytes->empty()) add(name, 0, "has no images", allowed);
    Bytes& pixels = std::get<Bytes>(set.inputs);
    for (std::size_t i = 0; i < count; ++i) {
      const std::uint8_t* record = bytes->data() + i * size;
      const std::uint8_t* image = record + version_.labels;
      const int label = image[-1];
      if (label >= config_.classes)
        return add(name, i * size + version_.labels - 1, fmt::format("found label {}", label),
                   fmt::format("expected 0 to {}", config_.classes - 1));
      std::get<Classes>(set.targets).push_back(label);
      pixels.insert(pixels.end(), image, image + kPixels);
    }
  }

  std::optional<Bytes> bytes_of(const std::string& name) {
    if (packed_) {
      const auto found = std::ranges::find(members_, name, &ArchiveMember::name);
      if (found != members_.end()) return std::move(found->bytes);
      add(name, 0, "is missing in the archive");
      return std::nullopt;
    }
    std::error_code ignored;
    if (!fs::exists(place_ / name, ignored)) {
      problems_.add(
          {.file = (place_ / name).string(), .what = "no such file", .allowed = looked_in()});
      return std::nullopt;
    }
    std::optional<Bytes> bytes;
    problems_.of([&] { bytes = read_file_unpacked((place_ / name).string(), kMaxBytes); });
    return bytes;
  }

  std::string looked_in() const {
    return fmt::format(
        "{}; {}.gz is also accepted",
        config_.files.describe_search(searched_, fmt::format("cifar{}", config_.classes)),
        version_.archive);
  }

  // Records a problem. Offsets are relative to the file, even if it is inside an archive.
  void add(const std::string& name, std::size_t offset, std::string what,
           std::string allowed = {}) {
    problems_.add({.file = (place_ / name).string(),
                   .offset = static_cast<std::int64_t>(offset),
                   .what = std::move(what),
                   .allowed = std::move(allowed)});
  }

  const Cifar& config_;
  Version version_;
  std::vector<fs::path> searched_;
  fs::path place_;
  bool packed_;
  std::vector<ArchiveMember> members_;
  base::AllProblems problems_;
};

}  // namespace

description::Part<Cifar> Cifar::part() {
  const auto of_classes = [](int classes) {
    return classes == 10 || classes == 100 ? std::optional(Cifar{.classes = classes})
                                           : std::nullopt;
  };
  return {.name = "cifar",
          .doc = "60,000 color images, 32 × 32, in 10 or 100 classes",
          .keys = DataFiles::keys<Cifar>(
              "folder of the binary version's files, or its archive (.tar.gz)"),
          .numbered = {.usual = {10, 100}, .make = of_classes, .number = &Cifar::classes}};
}

std::string Cifar::place() const {
  const Version which = version(classes);
  return chosen_place(files.places(which.folder), which).string();
}

Dataset Cifar::all_samples(std::uint64_t /*seed*/) const { return CifarReader(*this).read(); }

Published Cifar::published() const {
  const bool few = classes == 10;
  const Version which = version(classes);
  return {.folder = "",
          .address = "https://www.cs.toronto.edu/~kriz/",
          .files = {{.name = which.archive + ".gz",
                     .bytes = few ? 170'052'171 : 168'513'733,
                     .md5 = few ? "c32a1d4ab5d03f1284b67883e8d87530"
                                : "03b5dce01913d631647c71ecec9e9cb8"}},
          .unpacked = {which.names.front()}};
}

std::vector<std::string> files_of(const Cifar& set) {
  const fs::path place = set.place();
  if (is_file(place)) return {place.string()};
  std::vector<std::string> files;
  for (const std::string& name : version(set.classes).names)
    files.push_back((place / name).string());
  return files;
}

}  // namespace consim::models
