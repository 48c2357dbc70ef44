#include "models/dataset.h"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <ranges>

#include "base/errors.h"
#include "base/files.h"
#include "loading_problems.h"

using namespace consim;
using models::Dataset;
using models::FashionMnist;
using models::SyntheticImages;
using Bytes = std::vector<std::uint8_t>;

namespace {

Bytes pictures(std::uint8_t count, std::uint8_t height, std::uint8_t width) {
  Bytes bytes = {0, 0, 8, 3, 0, 0, 0, count, 0, 0, 0, height, 0, 0, 0, width};
  for (int i = 0; i < count * height * width; ++i) bytes.push_back(static_cast<std::uint8_t>(i));
  return bytes;
}

Bytes labels(const Bytes& values) {
  Bytes bytes = {0, 0, 8, 1, 0, 0, 0, static_cast<std::uint8_t>(values.size())};
  for (const auto value : values) bytes.push_back(value);
  return bytes;
}

struct SmallSets {
  base::TemporaryFolder folder;

  void write_small_set() const {
    folder.write("train-images-idx3-ubyte", pictures(3, 5, 4));
    folder.write("train-labels-idx1-ubyte", labels({1, 9, 0}));
    folder.write("t10k-images-idx3-ubyte", pictures(2, 5, 4));
    folder.write("t10k-labels-idx1-ubyte", labels({4, 5}));
  }

  // All problems, one a line, without the folder.
  std::string errors() const {
    return tests::loading_problems([&] { load(FashionMnist{.files = {folder.path()}}); });
  }
};

// Accuracy of "the class with the nearest mean picture".
double nearest_mean_accuracy(const Dataset& data) {
  const auto size = static_cast<std::size_t>(data.train.input<std::uint8_t>(0).size());
  std::vector<std::vector<double>> means(10, std::vector<double>(size, 0.0));
  for (std::int64_t i = 0; i < data.train.size(); ++i)
    for (std::size_t p = 0; p < size; ++p)
      means[static_cast<std::size_t>(data.train.classes()[static_cast<std::size_t>(i)])][p] +=
          10.0 * data.train.input<std::uint8_t>(i)[p] / static_cast<double>(data.train.size());
  double right = 0;
  for (std::int64_t i = 0; i < data.test.size(); ++i) {
    std::size_t best = 0;
    double least = 1e300;
    for (std::size_t c = 0; c < 10; ++c) {
      double distance = 0;
      for (std::size_t p = 0; p < size; ++p)
        distance += std::pow(data.test.input<std::uint8_t>(i)[p] - means[c][p], 2);
      if (distance < least) least = distance, best = c;
    }
    right += best == static_cast<std::size_t>(data.test.classes()[static_cast<std::size_t>(i)]);
  }
  return right / static_cast<double>(data.test.size());
}

}  // namespace

BOOST_FIXTURE_TEST_SUITE(dataset, SmallSets)

BOOST_AUTO_TEST_CASE(unzipped_files_are_read_as_they_are) {
  write_small_set();
  const Dataset data = load(FashionMnist{.files = {folder.path()}});
  BOOST_TEST((data.train.shape == models::Shape{1, 5, 4}));
  BOOST_TEST(data.train.size() == 3);
  BOOST_TEST(data.train.input<std::uint8_t>(1)[0] == 20);
  BOOST_TEST(data.train.classes()[1] == 9);
  BOOST_TEST(data.test.classes()[1] == 5);
  // 0 … 59: mean 29.5, variance (60² − 1)/12.
  BOOST_TEST(data.statistics[0].mean == 29.5);
  BOOST_TEST(data.statistics[0].deviation == std::sqrt(3599.0 / 12),
             boost::test_tools::tolerance(1e-14));
}

BOOST_AUTO_TEST_CASE(fewer_samples_are_the_first_ones_with_the_statistics_of_all) {
  write_small_set();
  const Dataset all = load(FashionMnist{.files = {folder.path()}});
  const Dataset first = load(FashionMnist{.files = {folder.path(), 2}});
  BOOST_TEST((first.train.classes() == models::Classes{1, 9}));
  BOOST_TEST(std::get<Bytes>(first.train.inputs).size() == 40U);
  BOOST_TEST(first.statistics[0].deviation == all.statistics[0].deviation);
  BOOST_TEST(first.test.size() == 2);
  BOOST_TEST(tests::loading_problems([&] { load(FashionMnist{.files = {folder.path(), 4}}); }) ==
             ":-1: found 4, but the dataset has only 3 training samples\n");
}

BOOST_AUTO_TEST_CASE(a_folder_named_fashion_mnist_inside_the_data_folder_will_do) {
  std::filesystem::create_directory(folder.file("fashion-mnist"));
  write_small_set();
  for (const char* name : {"train-images-idx3-ubyte", "train-labels-idx1-ubyte",
                           "t10k-images-idx3-ubyte", "t10k-labels-idx1-ubyte"})
    std::filesystem::rename(folder.file(name), folder.file(std::string("fashion-mnist/") + name));
  BOOST_TEST(load(FashionMnist{.files = {folder.path()}}).test.size() == 2);
}

// Files of Fashion-MNIST have the same names as those of MNIST.
BOOST_AUTO_TEST_CASE(in_the_default_places_only_a_folder_with_the_sets_name_counts) {
  const char* before = std::getenv("CONSIM_DATA");
  const std::string kept = before == nullptr ? "" : before;
  write_small_set();
  setenv("CONSIM_DATA", folder.path().c_str(), 1);
  BOOST_TEST(models::Mnist().place() != folder.path());
  BOOST_TEST(FashionMnist().place() != folder.path());
  std::filesystem::create_directory(folder.file("mnist"));
  std::filesystem::rename(folder.file("train-images-idx3-ubyte"),
                          folder.file("mnist/train-images-idx3-ubyte"));
  BOOST_TEST(models::Mnist().place() == folder.file("mnist"));
  setenv("CONSIM_DATA", kept.c_str(), 1);
}

BOOST_AUTO_TEST_CASE(all_problems_of_all_files_come_in_one_report) {
  write_small_set();
  std::filesystem::remove(folder.file("train-images-idx3-ubyte"));
  folder.write("train-labels-idx1-ubyte", labels({1, 10, 0}));
  folder.write("t10k-images-idx3-ubyte", {0, 0, 8, 3, 0});
  folder.write("t10k-labels-idx1-ubyte", {1, 2, 3, 4});
  BOOST_TEST(errors() ==
             "train-images-idx3-ubyte:-1: no such file, with or without "
             ".gz\ntrain-labels-idx1-ubyte:9: found label 10\nt10k-images-idx3-ubyte:5: ends "
             "within the header of an IDX file\nt10k-labels-idx1-ubyte:0: isn't an IDX file of "
             "this kind: it begins with 01 02 03 04\n");
}

BOOST_AUTO_TEST_CASE(files_that_dont_fit_each_other_are_refused) {
  write_small_set();
  folder.write("t10k-images-idx3-ubyte", pictures(2, 4, 5));
  BOOST_TEST(errors() ==
             "t10k-images-idx3-ubyte:8: has images of 4 × 5, but the training images are 5 × 4\n");
  folder.write("t10k-labels-idx1-ubyte", labels({4}));
  BOOST_TEST(errors() == "t10k-labels-idx1-ubyte:4: has 1 labels for 2 images\n");
}

BOOST_AUTO_TEST_CASE(an_empty_folder_names_the_places_searched) {
  try {
    load(FashionMnist{.files = {folder.path()}});
    BOOST_TEST(false, "no error");
  } catch (const base::InputError& error) {
    BOOST_TEST(error.problems().size() == 1U);
    BOOST_TEST(error.problems()[0].allowed == "looked in " + folder.path().string() + ", " +
                                                  folder.file("fashion-mnist").string());
  }
}

// The repository that publishes them tells how many there are of each class.
BOOST_AUTO_TEST_CASE(digits_are_those_that_were_published) {
  const Dataset data = load(models::Digits());
  BOOST_TEST((data.train.shape == models::Shape{1, 8, 8}));
  BOOST_TEST(data.train.size() == 1437);
  BOOST_TEST(data.test.size() == 360);
  std::vector<int> counts(10);
  for (const models::Samples* samples : {&data.train, &data.test}) {
    for (const std::int32_t digit : samples->classes()) ++counts[static_cast<std::size_t>(digit)];
    for (int digit = 0; digit < 10; ++digit)
      BOOST_TEST(std::abs(10 * std::ranges::count(samples->classes(), digit) - samples->size()) <
                 samples->size() / 10);
    BOOST_TEST(std::ranges::max(std::get<Bytes>(samples->inputs)) == 16);
  }
  BOOST_TEST(counts == (std::vector{178, 182, 177, 183, 181, 182, 181, 179, 174, 180}),
             boost::test_tools::per_element());
  // Each picture has its own class.
  BOOST_TEST(nearest_mean_accuracy(data) > 0.8);
  BOOST_TEST(load(models::Digits{.train_samples = 100}).train.size() == 100);
}

SyntheticImages small(std::int64_t train, std::int64_t test) {
  return {.train_samples = train, .test_samples = test, .channels = 3, .height = 8, .width = 12};
}

BOOST_AUTO_TEST_CASE(synthetic_images_are_a_function_of_their_seed_and_index) {
  const Dataset data = load(small(50, 20), 1);
  const Dataset more = load(small(70, 10), 1);
  const Dataset other = load(small(50, 20), 2);
  const auto bytes = [](const models::Samples& samples) { return std::get<Bytes>(samples.inputs); };
  BOOST_TEST(bytes(data.train).size() == 50U * 3 * 8 * 12);
  BOOST_TEST(
      std::ranges::equal(bytes(data.train), bytes(more.train) | std::views::take(50 * 3 * 8 * 12)));
  BOOST_TEST((data.train.inputs != other.train.inputs));
  BOOST_TEST(
      !std::ranges::equal(data.test.input<std::uint8_t>(0), data.train.input<std::uint8_t>(0)));
  for (std::int32_t i = 0; i < 50; ++i)
    BOOST_TEST(data.train.classes()[static_cast<std::size_t>(i)] == i % 10);
}

BOOST_AUTO_TEST_CASE(synthetic_images_have_as_many_classes_as_asked_for) {
  const Dataset data = load(SyntheticImages{.train_samples = 50, .test_samples = 1, .classes = 7});
  BOOST_TEST(data.outputs == 7);
  for (std::int32_t i = 0; i < 50; ++i)
    BOOST_TEST(data.train.classes()[static_cast<std::size_t>(i)] == i % 7);
}

BOOST_AUTO_TEST_CASE(synthetic_images_can_be_learnt_but_not_at_once) {
  const double accuracy =
      nearest_mean_accuracy(load(SyntheticImages{.train_samples = 3000, .test_samples = 1000}));
  BOOST_TEST_MESSAGE("nearest mean: " << accuracy);
  BOOST_TEST(accuracy > 0.4);  // chance is 0.1
  BOOST_TEST(accuracy < 0.85);
}

BOOST_AUTO_TEST_CASE(impossible_synthetic_sizes_are_reported_at_once) {
  std::string keys;
  for (const auto& problem : check(SyntheticImages{
           .train_samples = 0, .test_samples = -1, .channels = 0, .height = 3, .width = 100000}))
    keys += problem.key + " ";
  BOOST_TEST(keys == "train_samples test_samples channels height width ");
  BOOST_CHECK_THROW(load(SyntheticImages{
                        .train_samples = 100'000'000, .channels = 3, .height = 512, .width = 512}),
                    base::InputError);
}

BOOST_AUTO_TEST_CASE(held_out_samples_keep_their_targets_and_leave_the_others_as_they_were) {
  constexpr std::int32_t kAll = 100, kHeld = 30;
  Dataset data{.outputs = kAll, .train = {{2}, models::Floats{}, models::Classes{}}, .test = {}};
  for (std::int32_t i = 0; i < kAll; ++i) {
    auto& inputs = std::get<models::Floats>(data.train.inputs);
    inputs.insert(inputs.end(), {static_cast<float>(i), static_cast<float>(-i)});
    std::get<models::Classes>(data.train.targets).push_back(i);
  }
  models::hold_out(data, kHeld);
  BOOST_TEST(data.test.size() == kHeld);
  BOOST_TEST(data.train.size() == kAll - kHeld);
  models::Classes seen;
  for (const models::Samples* samples : {&data.train, &data.test}) {
    BOOST_TEST(std::ranges::is_sorted(samples->classes()));
    for (std::int64_t i = 0; i < samples->size(); ++i) {
      const std::int32_t target = samples->classes()[static_cast<std::size_t>(i)];
      seen.push_back(target);
      BOOST_TEST(samples->input<float>(i)[0] == static_cast<float>(target));
      BOOST_TEST(samples->input<float>(i)[1] == static_cast<float>(-target));
    }
  }
  std::ranges::sort(seen);
  for (std::int32_t i = 0; i < kAll; ++i) BOOST_TEST(seen[static_cast<std::size_t>(i)] == i);
  // They come from everywhere: fewer than 2 or more than 28 of 30 draws are in a half with a
  // probability below 1e-7.
  const auto early = std::ranges::count_if(data.test.classes(), [](int c) { return c < kAll / 2; });
  BOOST_TEST((early >= 2 && early <= kHeld - 2));
  BOOST_CHECK_THROW(models::hold_out(data, kAll - kHeld), base::InputError);
}

BOOST_AUTO_TEST_SUITE_END()
