// Multi30k: 29,000 English image captions with translations, and the 1,000 of the 2016 test set.
// Source: elliott2016multi30k
//
// Files, each plain or gzipped (".gz"), with one sentence per line:
//   tokenised   train.lc.norm.tok.LANGUAGE, test_2016_flickr.lc.norm.tok.LANGUAGE: lower case,
//               with punctuation split off
//   raw         train.LANGUAGE, test_2016_flickr.LANGUAGE
// `data_dir` is their folder, or a clone of github.com/multi30k/dataset. The default is the folder
// "multi30k" in the search paths of models/files/data_files.h.
//
// Both languages share one subword vocabulary (models/subwords.h), learned from the training
// sentences. A sample is a sentence and its translation, each between kBegin and kEnd.
//
// Errors: InputError that lists all problems of the four files: invalid UTF-8, different numbers of
// lines, or sentences of more than 1000 subwords.
#pragma once

#include <cstdint>
#include <string>

#include "base/description/forward.h"
#include "models/files/data_files.h"
#include "models/samples.h"

namespace consim::models {

struct Multi30k {
  std::string source = "en";  ///< language: de, en, fr or cs
  std::string target = "de";
  bool tokenised = true;
  int vocabulary = 8000;  ///< size of the shared subword vocabulary
  DataFiles files = {};
  bool operator==(const Multi30k&) const = default;

  static constexpr std::int64_t kTrainSamples = 29'000;
  static description::Part<Multi30k> part();
  std::string place() const;
  Published published() const;
  Dataset all_samples(std::uint64_t seed) const;
};

}  // namespace consim::models
