#include "models/datasets/arrays.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <locale>
#include <optional>
#include <span>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/file_kinds.h"
#include "models/dataset_files.h"
#include "models/files/npy_file.h"

namespace consim::models {
namespace {

constexpr std::int64_t kMaxClasses = 1'000'000;

NpyArray open(const ZipArchive& archive, const std::string& name) {
  std::error_code ignored;
  if (std::filesystem::is_directory(archive.name, ignored)) return {archive.name, name};
  return {archive, name};
}

// Rejects the formats in which tabular data usually come, with advice on converting them.
void reject_other_formats(const std::string& file) {
  constexpr struct {
    std::string_view extensions, what, reader;
  } kFormats[] = {
      {".csv .tsv .txt ", "a table", "pandas.read_csv"},
      {".xls .xlsx ", "a spreadsheet", "pandas.read_excel"},
      {".json .jsonl ", "JSON", "pandas.read_json"},
      {".parquet ", "a Parquet table", "pandas.read_parquet"},
      {".mat ", "a MATLAB file", "scipy.io.loadmat"},
      {".libsvm .svm .svmlight ", "a LIBSVM file", "sklearn.datasets.load_svmlight_file"}};
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return;
  std::string start(2, ' '), extension = std::filesystem::path(file).extension().string();
  std::ifstream(file, std::ios::binary).read(start.data(), 2);
  for (char& c : extension) c = std::tolower(c, std::locale::classic());
  if (extension == ".npz" || (start == "PK" && extension != ".xlsx")) return;
  std::string_view what = "not an .npz archive", reader = "Python";
  for (const auto& format : kFormats)
    if (!extension.empty() && format.extensions.find(extension + " ") != std::string_view::npos) {
      what = format.what;
      reader = format.reader;
    }
  if (reader == "Python")
    base::refuse_known_data_file(file, "an .npz archive with x_train, y_train, x_test and y_test");
  throw base::InputError(
      {.key = "file",
       .what = fmt::format("{} is {}", file, what),
       .allowed =
           fmt::format("expected four arrays: load it with {}, split it, and call numpy.savez("
                       "\"data.npz\", x_train=…, y_train=…, x_test=…, y_test=…)",
                       reader)});
}

// Returns the shape of one sample, without the leading dimension.
Shape shape_of_one(const NpyArray& array) {
  const Shape& shape = array.shape();
  if (shape.empty() && array.has_texts())
    array.fail("is a single Python object",
               "expected an array: for a sparse matrix, use .toarray()");
  if (shape.empty() || count_of(shape) == 0)
    array.fail(fmt::format("has no samples: its shape is ({})", NpyArray::text(shape)));
  return {shape.begin() + 1, shape.end()};
}

void read_inputs(NpyArray array, Samples& samples) {
  samples.shape = shape_of_one(array);
  if (samples.shape.empty()) samples.shape = {1};
  if (!array.has_bytes()) {
    samples.inputs = array.floats();
    return;
  }
  if (samples.shape.size() == 2) samples.shape.insert(samples.shape.begin(), 1);
  const Shape& shape = samples.shape;
  constexpr std::int64_t kColours = 4;
  if (shape.size() == 3 && shape.back() <= kColours && shape.front() > kColours)
    array.fail(fmt::format("has images of shape {}", NpyArray::text(shape)),
               "expected channels × height × width: use x.transpose(0, 3, 1, 2)");
  Bytes bytes;
  array.append_bytes(bytes);
  samples.inputs = std::move(bytes);
}

Classes classes_of(NpyArray& array) {
  const std::vector<std::int64_t> labels = array.integers();
  const auto wrong = std::ranges::find_if(
      labels, [](std::int64_t label) { return label < 0 || label >= kMaxClasses; });
  if (wrong != labels.end())
    array.fail(fmt::format("value {} is {}", wrong - labels.begin(), *wrong),
               fmt::format("expected classes from 0 to {}", kMaxClasses - 1));
  return {labels.begin(), labels.end()};
}

// Converts one-hot rows to class labels. Returns nullopt if any row isn't one-hot.
template <class T>
std::optional<Classes> labels_of_one_hot(const std::vector<T>& rows, std::int64_t width) {
  Classes places;
  const auto size = static_cast<std::size_t>(width);
  for (std::size_t at = 0; at < rows.size(); at += size) {
    const auto row = std::span(rows).subspan(at, size);
    const auto one = std::ranges::find(row, T{1});
    if (one == row.end() || std::ranges::count(row, T{0}) != std::ssize(row) - 1)
      return std::nullopt;
    places.push_back(static_cast<std::int32_t>(one - row.begin()));
  }
  return places;
}

// Reads the targets and returns the number of values per sample.
std::int64_t read_targets(NpyArray array, Samples& samples) {
  const std::int64_t width = count_of(shape_of_one(array));
  if (array.has_texts())
    array.fail("has strings or other objects",
               "expected numbers; for classes, y_train, y_test = numpy.split(numpy.unique("
               "numpy.append(y_train, y_test), return_inverse=True)[1], [len(y_train)])");
  const std::int64_t inputs =
      std::visit([](const auto& all) { return std::ssize(all); }, samples.inputs) /
      count_of(samples.shape);
  if (inputs > 0 && array.shape().front() != inputs)
    array.fail(fmt::format("has {} targets for {} inputs", array.shape().front(), inputs),
               "expected one target per input");
  if (array.has_floats()) {
    samples.targets = array.floats();
  } else if (width == 1) {
    samples.targets = classes_of(array);
  } else {
    auto classes = labels_of_one_hot<std::int64_t>(array.integers(), width);
    if (!classes)
      array.fail(fmt::format("has {} integers per sample", width),
                 "expected a class label, a one-hot row, or floats: use .astype('float32')");
    samples.targets = *std::move(classes);
  }
  return width;
}

std::string fitting(const Dataset& data) {
  if (data.train.shape != data.test.shape)
    return fmt::format("samples of x_train have the shape ({}), those of x_test ({})",
                       NpyArray::text(data.train.shape), NpyArray::text(data.test.shape));
  if (data.train.inputs.index() != data.test.inputs.index())
    return "one of x_train and x_test has bytes, the other one doesn't";
  if (data.train.targets.index() != data.test.targets.index())
    return "one of y_train and y_test has floats, the other one doesn't";
  return "";
}

}  // namespace

description::Part<Arrays> Arrays::part() {
  using namespace description;
  Fields<Arrays> keys;
  keys.add(&Arrays::file, path("a path"),
           {.name = "file",
            .doc = "an .npz archive, or a folder of .npy files, with the arrays x_train, y_train, "
                   "x_test and y_test",
            .required = true})
      .add(&Arrays::train_samples, optional(integer<std::int64_t>(1, 1'000'000'000), "all of them"),
           {.name = "train_samples", .doc = "use only this many training samples, from the start"});
  return {"arrays", "a custom dataset from NumPy arrays", keys};
}

Dataset Arrays::all_samples(std::uint64_t /*seed*/) const {
  reject_other_formats(file);
  const ZipArchive archive{.name = file};
  Dataset data{.outputs = 0, .train = {}, .test = {}};
  base::AllProblems problems;
  const auto read = [&](const std::string& split, Samples& samples) {
    std::int64_t width = 0;
    problems.of([&] { read_inputs(open(archive, "x_" + split), samples); });
    problems.of([&] { width = read_targets(open(archive, "y_" + split), samples); });
    return width;
  };
  data.outputs = read("train", data.train);
  const std::int64_t of_test = read("test", data.test);
  problems.throw_if_any();
  std::string wrong = fitting(data);
  if (wrong.empty() && of_test != data.outputs)
    wrong = "y_train and y_test have different numbers of values per sample";
  if (!wrong.empty())
    throw base::InputError({.key = "file",
                            .what = wrong,
                            .allowed = "save the training and test sets in the same form"});
  // The largest label of either split determines the number of classes.
  if (data.has_classes() && data.outputs == 1)
    data.outputs =
        1 + std::max(std::ranges::max(data.train.classes()), std::ranges::max(data.test.classes()));
  return data;
}

std::string floats_like_classes(const Samples& samples) {
  const auto* values = std::get_if<Floats>(&samples.targets);
  if (values == nullptr) return "";
  const std::int64_t width = std::ssize(*values) / samples.size();
  if (width == 1 && std::ranges::all_of(*values, [](float y) { return std::abs(y) == 1; }))
    return "y_train has only -1 and +1, saved as floats; for classes use (y > 0).astype(int)";
  std::vector<bool> found;
  for (const float value : *values) {
    constexpr float kMax = 100;
    if (value < 0 || value >= kMax || value != std::floor(value)) return "";
    const auto number = static_cast<std::size_t>(value);
    if (number >= found.size()) found.resize(number + 1);
    found[number] = true;
  }
  if (width == 1 && found.size() > 2 && !found[0] && std::ranges::count(found, false) == 1)
    return fmt::format(
        "y_train has only the integers 1 to {}, saved as floats; for classes use "
        "(y - 1).astype(int)",
        found.size() - 1);
  if (found.size() < 2 || std::ranges::count(found, false) > 0 ||
      (width > 1 && !labels_of_one_hot(*values, width)))
    return "";
  return fmt::format("y_train has only the integers 0 to {}, saved as floats; for classes use {}",
                     found.size() - 1, width == 1 ? ".astype(int)" : ".argmax(axis=1)");
}

std::vector<std::string> files_of(const Arrays& set) {
  if (is_file(set.file)) return {set.file};
  std::vector<std::string> files;
  for (const char* name : {"x_train", "y_train", "x_test", "y_test"})
    files.push_back(fmt::format("{}/{}.npy", set.file, name));
  return files;
}

}  // namespace consim::models
