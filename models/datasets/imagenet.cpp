#include "models/datasets/imagenet.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>

#include "base/errors.h"
#include "models/dataset_files.h"
#include "models/files/data_file_keys.h"
#include "models/files/npy_file.h"

namespace consim::models {
namespace {

namespace fs = std::filesystem;

constexpr int kImagenetClasses = 1000;
constexpr int kBatches = 10;

std::string batch_name(int batch) { return fmt::format("train_data_batch_{}.npz", batch); }

// Returns the name of the archive that contains a training file.
std::string archive_name(int side, int batch) {
  const char* part = side == 32 ? "" : batch <= kBatches / 2 ? "_part1" : "_part2";
  return fmt::format("Imagenet{}_train{}_npz.zip", side, part);
}

constexpr const char* kTestName = "val_data.npz";

std::string test_archive_name(int side) { return fmt::format("Imagenet{}_val_npz.zip", side); }

std::string folder_name(int side) { return fmt::format("imagenet{}", side); }

// Finds the extracted file, either directly in `folder` or in a subfolder named after its archive.
std::optional<fs::path> unpacked(const fs::path& folder, const std::string& archive,
                                 const std::string& name) {
  for (const fs::path& file : {folder / name, folder / fs::path(archive).stem() / name})
    if (is_file(file)) return file;
  return std::nullopt;
}

// Returns the first folder that has training images, or else the first folder.
fs::path chosen_folder(const std::vector<fs::path>& places, int side) {
  const auto has_data = [&](const fs::path& place) {
    const std::string archive = archive_name(side, 1);
    return unpacked(place, archive, batch_name(1)) || is_file(place / archive);
  };
  const auto found = std::ranges::find_if(places, has_data);
  return found == places.end() ? places.front() : *found;
}

class ImagenetReader {
 public:
  explicit ImagenetReader(const Imagenet& config)
      : config_(config),
        searched_(config.files.places(folder_name(config.side))),
        folder_(chosen_folder(searched_, config.side)) {}

  Dataset read() {
    const Shape shape = {3, config_.side, config_.side};
    Dataset data{.outputs = kImagenetClasses,
                 .train = {shape, Bytes{}, Classes{}},
                 .test = {shape, Bytes{}, Classes{}}};
    base::AllProblems problems;
    problems.of([&] { read_training(data.train); });
    problems.of([&] { append(open(test_archive_name(config_.side), kTestName), data.test); });
    problems.throw_if_any();
    return data;
  }

 private:
  void read_training(Samples& samples) const {
    const std::int64_t wanted =
        config_.files.train_samples.value_or(std::numeric_limits<std::int64_t>::max());
    for (int batch = 1; batch <= kBatches && samples.size() < wanted; ++batch) {
      const ZipArchive archive = open(archive_name(config_.side, batch), batch_name(batch),
                                      "; to read only the first files, set train_samples");
      if (batch == 1)
        std::get<Bytes>(samples.inputs)
            .reserve(static_cast<std::size_t>(std::min(wanted, Imagenet::kTrainSamples) *
                                              count_of(samples.shape)));
      append(archive, samples);
    }
  }

  // Returns the file's path, or its content if it is inside an archive.
  ZipArchive open(const std::string& outer, const std::string& name,
                  const char* advice = "") const {
    if (const auto file = unpacked(folder_, outer, name)) return {.name = file->string()};
    const ZipArchive archive{.name = (folder_ / outer).string()};
    if (!is_file(archive.name))
      throw base::InputError({.file = (folder_ / name).string(),
                              .what = "no such file",
                              .allowed = config_.files.describe_search(searched_) + advice});
    constexpr std::size_t kLargestFile = std::size_t{1} << 33;
    return {.name = archive.name + "/" + name,
            .content = ZipMember(archive, name).rest(kLargestFile)};
  }

  void append(const ZipArchive& archive, Samples& samples) const {
    NpyArray data(archive, "data");
    const std::int64_t size = count_of(samples.shape);
    if (!data.has_bytes() || data.shape().size() != 2 || data.shape()[0] == 0 ||
        data.shape()[1] != size)
      data.fail(fmt::format("has the shape ({})", NpyArray::text(data.shape())),
                fmt::format("expected N × {} bytes", size));
    data.append_bytes(std::get<Bytes>(samples.inputs));

    NpyArray labels(archive, "labels");
    if (labels.has_floats() || labels.shape() != Shape{data.shape()[0]})
      labels.fail(fmt::format("has the shape ({})", NpyArray::text(labels.shape())),
                  fmt::format("expected {} integers", data.shape()[0]));
    for (const std::int64_t label : labels.integers()) {
      if (label < 1 || label > kImagenetClasses)
        labels.fail(fmt::format("found label {}", label),
                    fmt::format("expected 1 to {}", kImagenetClasses));
      std::get<Classes>(samples.targets).push_back(static_cast<std::int32_t>(label - 1));
    }
  }

  const Imagenet& config_;
  std::vector<fs::path> searched_;
  fs::path folder_;
};

}  // namespace

description::Part<Imagenet> Imagenet::part() {
  const auto of_side = [](int side) {
    return side == 32 || side == 64 ? std::optional(Imagenet{.side = side}) : std::nullopt;
  };
  return {.name = "imagenet",
          .doc = "1.3 million color images, 32 × 32 or 64 × 64, in 1000 classes",
          .keys = DataFiles::keys<Imagenet>("folder of the .npz files, or of the archives (.zip)"),
          .numbered = {.usual = {32, 64}, .make = of_side, .number = &Imagenet::side}};
}

std::string Imagenet::place() const {
  return chosen_folder(files.places(folder_name(side)), side).string();
}

Dataset Imagenet::all_samples(std::uint64_t /*seed*/) const { return ImagenetReader(*this).read(); }

Published Imagenet::published() const {
  return {.folder = folder_name(side),
          .address = "https://image-net.org/download-images.php",
          .by_hand = "needs an account at image-net.org",
          .unpacked = {batch_name(1), archive_name(side, 1)}};
}

std::vector<std::string> files_of(const Imagenet& set) {
  const fs::path folder = set.place();
  const auto file = [&](const std::string& archive, const std::string& name) {
    return unpacked(folder, archive, name).value_or(folder / archive).string();
  };
  std::vector<std::string> files = {file(test_archive_name(set.side), kTestName)};
  for (int batch = 1; batch <= kBatches; ++batch)
    if (std::string one = file(archive_name(set.side, batch), batch_name(batch));
        one != files.back())
      files.push_back(std::move(one));
  return files;
}

}  // namespace consim::models
