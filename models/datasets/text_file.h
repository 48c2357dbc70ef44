// A custom text file, for language modeling.
//
//   dataset = "text", file = "shakespeare.txt", context = 128
//
// The text is cut into samples of `context` tokens, and each token is predicted from the preceding
// ones in its sample. The last tenth of the samples is the test set. An incomplete final sample is
// dropped.
//
// Tokens are bytes (a vocabulary of 256), or `vocabulary` subwords learned from the whole text
// (models/subwords.h). With subwords, a line break is a token of its own.
//
// The file may be gzipped. Errors: InputError if it isn't UTF-8, is too short for two samples or,
// without `vocabulary`, contains a zero byte.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/description/forward.h"
#include "models/samples.h"

namespace consim::models {

struct TextFile {
  std::string file;
  std::int64_t context = 128;
  std::optional<int> vocabulary = {};              ///< default: byte-level tokens
  std::optional<std::int64_t> train_samples = {};  ///< use only the first n; default: all
  bool operator==(const TextFile&) const = default;

  static description::Part<TextFile> part();
  std::string place() const { return file; }
  Dataset all_samples(std::uint64_t seed) const;
};

}  // namespace consim::models
