#include "models/datasets/mnist.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <utility>

#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/joined.h"
#include "models/dataset_files.h"
#include "models/files/data_file_keys.h"
#include "models/files/packed_file.h"

namespace consim::models {

namespace {

constexpr std::int64_t kMaxValues = std::int64_t{1} << 31;

[[noreturn]] void fail(const std::string& file, std::size_t offset, std::string what,
                       std::string allowed = {}) {
  throw base::InputError({.file = file,
                          .offset = static_cast<std::int64_t>(offset),
                          .what = std::move(what),
                          .allowed = std::move(allowed)});
}

void check_magic(const std::string& file, const std::vector<std::uint8_t>& bytes, int rank) {
  const std::uint8_t expected[] = {0, 0, 8, static_cast<std::uint8_t>(rank)};
  if (bytes.size() < 4) fail(file, bytes.size(), "ends within the header of an IDX file");
  for (std::size_t i = 0; i < 4; ++i)
    if (bytes[i] != expected[i]) {
      base::refuse_known_data_file(file, "an IDX file", ~base::FileKinds::kGzip);
      fail(file, i,
           fmt::format("isn't an IDX file of this kind: it begins with {}",
                       base::joined(std::span(bytes).first(4), " ", "{:02x}")),
           "expected " + base::joined(expected, " ", "{:02x}"));
    }
}

std::int64_t big_endian(const std::vector<std::uint8_t>& bytes, std::size_t at) {
  std::int64_t value = 0;
  for (std::size_t i = 0; i < 4; ++i) value = value * 256 + bytes[at + i];
  return value;
}

}  // namespace

IdxArray read_idx(const std::string& file, int rank) {
  const std::size_t header = 4 + 4 * static_cast<std::size_t>(rank);
  auto bytes = read_file_unpacked(file, header + static_cast<std::size_t>(kMaxValues));
  check_magic(file, bytes, rank);
  if (bytes.size() < header) fail(file, bytes.size(), "ends within the header of an IDX file");

  IdxArray array;
  std::int64_t count = 1;
  for (std::size_t at = 4; at < header; at += 4) {
    const std::int64_t size = big_endian(bytes, at);
    if (size == 0 || size > kMaxValues / count)
      fail(file, at, fmt::format("the header declares the size {}", size),
           fmt::format("expected sizes of at least 1 with a product of at most {}", kMaxValues));
    count *= size;
    array.sizes.push_back(size);
  }
  const std::size_t expected = header + static_cast<std::size_t>(count);
  if (bytes.size() < expected)
    fail(file, bytes.size(), fmt::format("is truncated: the header declares {} bytes", expected),
         "download it again");
  if (bytes.size() > expected)
    fail(file, expected, "has extra data after the array", "download it again");
  bytes.erase(bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(header));
  array.values = std::move(bytes);
  return array;
}

namespace {

namespace fs = std::filesystem;

constexpr int kMnistClasses = 10;
constexpr std::int64_t kLongestSide = 1024;
constexpr std::int64_t kLabelHeader = 8;

constexpr std::array kFiles = {"train-images-idx3-ubyte", "train-labels-idx1-ubyte",
                               "t10k-images-idx3-ubyte", "t10k-labels-idx1-ubyte"};

std::vector<std::string> idx_files(const fs::path& folder) {
  std::vector<std::string> files;
  for (const char* name : kFiles)
    if (const auto file = find_file({folder}, name)) files.push_back(*file);
  return files;
}

class IdxReader {
 public:
  IdxReader(const DataFiles& files, const std::vector<fs::path>& places, const std::string& name)
      : searched_(files.describe_search(places, name)), place_{place_of(places, kFiles.front())} {
    const auto exists = [&](const char* file) { return find_file(place_, file).has_value(); };
    if (std::ranges::none_of(kFiles, exists))
      base::refuse_file(place_.front().string(),
                        fmt::format("found none of the files {} … {}, with or without .gz",
                                    kFiles.front(), kFiles.back()),
                        searched_);
  }

  Dataset read() {
    Dataset data{.outputs = kMnistClasses, .train = samples("train"), .test = samples("t10k")};
    compare(data.train.shape, data.test.shape);
    problems_.throw_if_any();
    return data;
  }

 private:
  Samples samples(const std::string& prefix) {
    Samples set{.shape = {}, .inputs = Bytes{}, .targets = Classes{}};
    auto images = array(prefix + "-images-idx3-ubyte", 3);
    const auto labels = array(prefix + "-labels-idx1-ubyte", 1);
    if (images && sides_are_possible(*images)) {
      set.shape = {1, images->data.sizes[1], images->data.sizes[2]};
      set.inputs = std::move(images->data.values);
    }
    if (labels && labels_are_possible(*labels))
      set.targets = Classes(labels->data.values.begin(), labels->data.values.end());
    if (images && labels && images->data.sizes[0] != labels->data.sizes[0])
      add(labels->file, 4,
          fmt::format("has {} labels for {} images", labels->data.sizes[0], images->data.sizes[0]));
    return set;
  }

  void compare(const Shape& train, const Shape& test) {
    if (problems_.all().empty() && train != test)
      add(*find_file(place_, "t10k-images-idx3-ubyte"), 8,
          fmt::format("has images of {} × {}, but the training images are {} × {}", test[1],
                      test[2], train[1], train[2]));
  }

  struct File {
    std::string file;
    IdxArray data;
  };

  std::optional<File> array(const std::string& name, int rank) {
    const auto file = find_file(place_, name);
    if (!file) {
      problems_.add({.file = (place_.front() / name).string(),
                     .what = "no such file, with or without .gz",
                     .allowed = searched_});
      return std::nullopt;
    }
    std::optional<File> array;
    problems_.of([&] { array = File{*file, read_idx(*file, rank)}; });
    return array;
  }

  bool sides_are_possible(const File& images) {
    for (std::size_t side : {std::size_t{1}, std::size_t{2}}) {
      if (images.data.sizes[side] <= kLongestSide) continue;
      add(images.file, 4 + 4 * static_cast<std::int64_t>(side),
          fmt::format("the header declares the size {}", images.data.sizes[side]),
          fmt::format("expected at most {}", kLongestSide));
      return false;
    }
    return true;
  }

  bool labels_are_possible(const File& labels) {
    for (std::size_t i = 0; i < labels.data.values.size(); ++i) {
      if (labels.data.values[i] < kMnistClasses) continue;
      add(labels.file, kLabelHeader + static_cast<std::int64_t>(i),
          fmt::format("found label {}", labels.data.values[i]),
          fmt::format("expected 0 to {}", kMnistClasses - 1));
      return false;
    }
    return true;
  }

  void add(const std::string& file, std::int64_t offset, std::string what,
           std::string allowed = {}) {
    problems_.add(
        {.file = file, .offset = offset, .what = std::move(what), .allowed = std::move(allowed)});
  }

  std::string searched_;  ///< searched folders, for error messages
  std::vector<fs::path> place_;
  base::AllProblems problems_;
};

}  // namespace

description::Part<Mnist> Mnist::part() {
  return {"mnist", "70,000 grayscale images of digits, 28 × 28",
          DataFiles::keys<Mnist>("folder of the IDX files")};
}

std::string Mnist::place() const {
  return place_of(files.own_places("mnist"), kFiles.front()).string();
}

Dataset Mnist::all_samples(std::uint64_t /*seed*/) const {
  return IdxReader(files, files.own_places("mnist"), "mnist").read();
}

description::Part<FashionMnist> FashionMnist::part() {
  return {"fashion_mnist", "70,000 grayscale images of clothes, 28 × 28",
          DataFiles::keys<FashionMnist>("folder of the IDX files")};
}

std::string FashionMnist::place() const {
  return place_of(files.own_places("fashion-mnist"), kFiles.front()).string();
}

Dataset FashionMnist::all_samples(std::uint64_t /*seed*/) const {
  return IdxReader(files, files.own_places("fashion-mnist"), "fashion_mnist").read();
}

Published Mnist::published() const {
  return {.folder = "mnist",
          .address = "https://ossci-datasets.s3.amazonaws.com/mnist/",
          .files = {{"train-images-idx3-ubyte.gz", 9'912'422, "f68b3c2dcbeaaa9fbdd348bbdeb94873"},
                    {"train-labels-idx1-ubyte.gz", 28'881, "d53e105ee54ea40749a09fcbcd1e9432"},
                    {"t10k-images-idx3-ubyte.gz", 1'648'877, "9fb629c4189551a2d022fa330f9573f3"},
                    {"t10k-labels-idx1-ubyte.gz", 4'542, "ec29112dd5afa0611ce80d1b7f02629c"}},
          .unpacked = {kFiles.front()}};
}

Published FashionMnist::published() const {
  return {.folder = "fashion-mnist",
          .address = "http://fashion-mnist.s3-website.eu-central-1.amazonaws.com/",
          .files = {{"train-images-idx3-ubyte.gz", 26'421'880, "8d4fb7e6c68d591d4c3dfef9ec88bf0d"},
                    {"train-labels-idx1-ubyte.gz", 29'515, "25c81989df183df01b3e8a0aad5dffbe"},
                    {"t10k-images-idx3-ubyte.gz", 4'422'102, "bef4ecab320f06d8554ea6380940ec79"},
                    {"t10k-labels-idx1-ubyte.gz", 5'148, "bb300cfdad3c16e7a12a480ee83cd310"}},
          .unpacked = {kFiles.front()}};
}

std::vector<std::string> files_of(const Mnist& set) { return idx_files(set.place()); }
std::vector<std::string> files_of(const FashionMnist& set) { return idx_files(set.place()); }

}  // namespace consim::models
