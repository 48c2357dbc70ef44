// Corpus-level BLEU-4: the n-gram overlap of translations with their references, from 0 to 100.
// Source: papineni2002bleu
//
//   BLEU = 100 · min(1, exp(1 − r/c)) · (p_1 p_2 p_3 p_4)^¼
//
// where c and r are the total numbers of tokens in the translations and in the references, and p_n
// is the modified n-gram precision: the fraction of the translations' n-grams that also occur in
// the references, with each count clipped to the count in the reference.
//
// Tokenization and smoothing match sacreBLEU's defaults (post2018call): punctuation is split off as
// in mteval-v13a, and the k-th p_n without a match is replaced by 1/(2^k · n-grams).
//
//   BleuCounts counts;
//   counts += compare_translation("ein mann schläft .", "ein mann schläft auf einem sofa .");
//   double score = bleu(counts);
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <vector>

namespace consim::base {

/// Sufficient statistics of BLEU, summed over sentences.
struct BleuCounts {
  static constexpr std::size_t kLongest = 4;
  std::array<double, kLongest> matches = {};  ///< clipped n-gram matches, for n = 1 to 4
  std::array<double, kLongest> ngrams = {};   ///< n-grams in the translations, for n = 1 to 4
  double words = 0;
  double reference_words = 0;

  BleuCounts& operator+=(const BleuCounts& other);
};

BleuCounts compare_translation(const std::string& translation, const std::string& reference);

/// Returns the BLEU score, or NaN if nothing was compared.
double bleu(const BleuCounts& counts);

/// Tokenizes like mteval-v13a: "Hello, world." has four tokens.
std::vector<std::string> words_of(const std::string& text);

}  // namespace consim::base
