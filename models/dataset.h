// The list of all data sets.
//
//   const DatasetConfig config = Cifar{.classes = 10};      // in a scenario: dataset = "cifar10"
//   const Dataset data = load(config, seed);                // 50,000 + 10,000 samples
//
// `Digits` and `SyntheticImages` need no files.
//
// A data set consists of a header and a source in models/datasets/. The header has a struct of its
// settings, with
//
//   static description::Part<Cifar> part();                 name, documentation and keys
//   Dataset all_samples(std::uint64_t seed) const;          reads or generates them
//   std::int64_t train_samples;                             how many are used; may be std::optional
//   std::string place() const;                              the folder or file; not if generated
//
// A published data set has two members in place of `train_samples`:
//
//   DataFiles files;                                        the keys `data_dir` and `train_samples`
//   static constexpr std::int64_t kTrainSamples;            how many the published files have
//
// To add a data set, write both files, include the header here and add the struct to DatasetConfig.
// CMake finds the source by the include. Scenarios, their checks and the documentation follow.
//
// Everything is checked when it is read. Errors: InputError with the file or the key, and with
// several problems at once where they can be found together. Every label is below the number of
// classes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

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

using DatasetConfig = std::variant<Digits, FashionMnist, Mnist, Cifar, Imagenet, Multi30k, Arrays,
                                   TextFile, SyntheticImages, GivenData>;

/// The training samples that are used, and all test samples. The statistics are those of all
/// training samples that were read, also of those that aren't used. Throws InputError if files or
/// values are wrong.
Dataset load(const DatasetConfig& config, std::uint64_t seed = 1);

/// Takes so many training samples as test samples, in place of those that there were. They are
/// chosen by a fixed order, so they are the same in every run. Throws InputError unless training
/// samples are left.
void hold_out(Dataset& data, std::int64_t samples);

/// Which of `all` training samples hold_out takes. Throws as it does.
std::vector<bool> held_out(std::int64_t all, std::int64_t samples);

/// How many training samples are used; nothing where only the files tell.
std::optional<std::int64_t> known_train_samples(const DatasetConfig& config);

/// The folder or file that the data are read from; nothing for generated ones.
std::optional<std::string> data_place(const DatasetConfig& config);

}  // namespace consim::models
