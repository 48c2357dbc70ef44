// CIFAR-10 and CIFAR-100: 50,000 training and 10,000 test images, 32 × 32 RGB, in 10 or 100
// classes. Source: krizhevsky2009learning.
//
// Reads the binary versions. A record is a label followed by 3 × 32 × 32 bytes (red, green, blue;
// row by row). In CIFAR-100 it is preceded by one of 20 coarse labels, which is ignored.
//
//                 CIFAR-10                                            CIFAR-100
//   files         data_batch_1.bin … data_batch_5.bin, test_batch.bin train.bin, test.bin
//   archive       cifar-10-binary.tar.gz                              cifar-100-binary.tar.gz
//   folder        cifar-10-batches-bin                                cifar-100-binary
//
// `data_dir` is the folder of these files, or the downloaded archive (.tar.gz or .tar) with any
// internal folder names. By default, the folder and the archive are looked for in the search paths
// of models/files/data_files.h.
//
// The number of samples is taken from the files. Errors: InputError that lists all problems with
// file and byte offset: a missing file, a truncated record, an invalid label, or a corrupt archive.
// Loading takes about 0.5 s from files and 2 s from the archive. Memory: 184 MB, and 440 MB while
// reading an archive.
#pragma once

#include <cstdint>
#include <string>

#include "base/description/forward.h"
#include "models/files/data_files.h"
#include "models/samples.h"

namespace consim::models {

struct Cifar {
  int classes = 10;  ///< or 100
  DataFiles files = {};
  bool operator==(const Cifar&) const = default;

  static constexpr std::int64_t kTrainSamples = 50'000;
  static description::Part<Cifar> part();
  std::string place() const;
  Published published() const;
  Dataset all_samples(std::uint64_t seed) const;
};

}  // namespace consim::models
