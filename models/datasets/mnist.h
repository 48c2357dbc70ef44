// MNIST and Fashion-MNIST: 60,000 training and 10,000 test images of digits or clothes, 28 × 28
// grayscale, in 10 classes. Sources: lecun1998gradient, xiao2017fashion.
//
// Four IDX files, each plain or gzipped (".gz"):
//   train-images-idx3-ubyte, train-labels-idx1-ubyte,
//   t10k-images-idx3-ubyte, t10k-labels-idx1-ubyte
// `data_dir` contains them directly or in a subfolder "mnist" or "fashion-mnist". By default, that
// subfolder is looked for in the search paths of models/files/data_files.h, where the Debian
// package dataset-fashion-mnist installs it.
//
// Any ten-class dataset in this format works (KMNIST, for example), since sizes are taken from the
// files. Errors: InputError that lists all problems of the four files, with file and byte offset.
// Loading the gzipped files takes about 0.3 s.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "models/files/data_files.h"
#include "models/samples.h"

namespace consim::models {

// The IDX format of MNIST and its relatives: an array of unsigned bytes, plain or gzipped.
//
//   offset 0   bytes 0, 0, 8 (unsigned byte), rank
//   offset 4   rank sizes, 32-bit big-endian, then the bytes
//
// An IdxArray has exactly the size that its header declares. Missing or extra data and invalid gzip
// raise InputError with the byte offset (in the compressed data for gzip errors, otherwise in the
// decompressed data). Memory use follows the actual data, never the size that a header claims.

struct IdxArray {
  std::vector<std::int64_t> sizes;
  std::vector<std::uint8_t> values;  ///< row-major
};

/// Reads an array with `rank` dimensions. Throws InputError if the file is invalid.
IdxArray read_idx(const std::string& file, int rank);

struct Mnist {
  DataFiles files = {};
  bool operator==(const Mnist&) const = default;

  static constexpr std::int64_t kTrainSamples = 60'000;
  static description::Part<Mnist> part();
  std::string place() const;
  Published published() const;
  Dataset all_samples(std::uint64_t seed) const;
};

struct FashionMnist {
  DataFiles files = {};
  bool operator==(const FashionMnist&) const = default;

  static constexpr std::int64_t kTrainSamples = 60'000;
  static description::Part<FashionMnist> part();
  std::string place() const;
  Published published() const;
  Dataset all_samples(std::uint64_t seed) const;
};

}  // namespace consim::models
