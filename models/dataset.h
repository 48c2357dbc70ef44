// The list of built-in datasets, and functions to load them.
//
//   const DatasetConfig config = Cifar{.classes = 10};      // in a scenario: dataset = "cifar10"
//   const Dataset data = load(config, seed);                // 50,000 + 10,000 samples
//
// `Digits` and `SyntheticImages` need no files.
//
// Each dataset has a header and a source file in models/datasets/. The header defines a struct of
// options with these members:
//
//   static description::Part<Cifar> part();                 name, documentation and scenario keys
//   Dataset all_samples(std::uint64_t seed) const;          reads or generates the samples
//   std::int64_t train_samples;                             number used; may be std::optional
//   std::string place() const;                              folder or file; omitted if generated
//
// A downloadable dataset has two members instead of `train_samples`:
//
//   DataFiles files;                                        the keys `data_dir` and `train_samples`
//   static constexpr std::int64_t kTrainSamples;            size of the published training set
//
// To add a dataset, write both files, include the header here and add the struct to DatasetConfig.
// CMake finds the source file from the include. Scenario parsing, validation and the reference
// documentation pick it up automatically.
//
// Data are validated on loading. Errors: InputError that names the file or the key, and lists
// several problems at once where possible. Every label is less than the number of classes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/large_variant.h"
#include "models/datasets/arrays.h"
#include "models/datasets/cifar.h"
#include "models/datasets/digits.h"
#include "models/datasets/given.h"
#include "models/datasets/imagenet.h"
#include "models/datasets/mnist.h"
#include "models/datasets/multi30k.h"
#include "models/datasets/synthetic_images.h"
#include "models/datasets/text_file.h"
#include "models/samples.h"

namespace consim::models {

using DatasetConfig =
    base::LargeVariant<std::variant<Digits, FashionMnist, Mnist, Cifar, Imagenet, Multi30k, Arrays,
                                    TextFile, SyntheticImages, GivenData>>;

/// Loads the first `train_samples` training samples and all test samples. Normalization statistics
/// cover all training samples that were read, including unused ones. Throws InputError for invalid
/// files or options.
Dataset load(const DatasetConfig& config, std::uint64_t seed = 1);

/// Moves `samples` training samples into a validation set, which replaces the test set. The choice
/// doesn't depend on the seed, so it is the same in every run. Throws InputError if no training
/// samples would remain.
void hold_out(Dataset& data, std::int64_t samples);

/// Returns a mask of the samples that hold_out takes from `all` training samples. Throws like
/// hold_out.
std::vector<bool> held_out(std::int64_t all, std::int64_t samples);

/// Returns the number of training samples used, or nullopt if that requires reading the files.
std::optional<std::int64_t> known_train_samples(const DatasetConfig& config);

/// Returns the folder or file that the data are read from, or nullopt for generated data.
std::optional<std::string> data_place(const DatasetConfig& config);

}  // namespace consim::models

extern template class consim::base::LargeVariant<consim::models::DatasetConfig::Variant>;
