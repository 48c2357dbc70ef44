#include "base/bleu.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <locale>
#include <map>
#include <sstream>

namespace consim::base {
namespace {

bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_stop(char c) { return c == '.' || c == ','; }
// Matches all ASCII punctuation except ' , - .
bool is_always_split(char c) {
  return std::ispunct(c, std::locale::classic()) &&
         std::string("',-.").find(c) == std::string::npos;
}

void replace_all(std::string& text, const std::string& old, const std::string& by) {
  for (std::size_t at = 0; (at = text.find(old, at)) != std::string::npos; at += by.size())
    text.replace(at, old.size(), by);
}

// Replaces each pair of adjacent characters (a, b) that `is_pair` accepts with `pattern`, in which
// 1 stands for a and 2 for b. Scans from left to right, without overlaps.
template <class IsPair>
std::string rewrite_pairs(const std::string& text, const std::string& pattern, IsPair is_pair) {
  std::string result;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (i + 1 == text.size() || !is_pair(text[i], text[i + 1])) {
      result += text[i];
      continue;
    }
    for (const char c : pattern) result += c == '1' ? text[i] : c == '2' ? text[i + 1] : c;
    ++i;
  }
  return result;
}

using Ngram = std::vector<std::string>;

std::map<Ngram, double> count_ngrams(const std::vector<std::string>& words, std::size_t length) {
  std::map<Ngram, double> counts;
  for (std::size_t i = 0; i + length <= words.size(); ++i) {
    const auto first = words.begin() + static_cast<std::ptrdiff_t>(i);
    ++counts[Ngram(first, first + static_cast<std::ptrdiff_t>(length))];
  }
  return counts;
}

}  // namespace

std::vector<std::string> words_of(const std::string& text) {
  std::string line = text;
  for (const char* space : {"\u00a0", "\u2009", "\u202f", "\u3000"}) replace_all(line, space, " ");
  replace_all(line, "<skipped>", "");
  replace_all(line, "&quot;", "\"");
  replace_all(line, "&amp;", "&");
  replace_all(line, "&lt;", "<");
  replace_all(line, "&gt;", ">");
  std::string split = " ";
  for (const char c : line) split += is_always_split(c) ? std::string{' ', c, ' '} : std::string{c};
  split += ' ';
  split = rewrite_pairs(split, "1 2 ", [](char a, char b) { return !is_digit(a) && is_stop(b); });
  split = rewrite_pairs(split, " 1 2", [](char a, char b) { return is_stop(a) && !is_digit(b); });
  split = rewrite_pairs(split, "1 2 ", [](char a, char b) { return is_digit(a) && b == '-'; });
  std::istringstream stream(split);
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

BleuCounts& BleuCounts::operator+=(const BleuCounts& other) {
  for (std::size_t n = 0; n < kLongest; ++n) {
    matches[n] += other.matches[n];
    ngrams[n] += other.ngrams[n];
  }
  words += other.words;
  reference_words += other.reference_words;
  return *this;
}

BleuCounts compare_translation(const std::string& translation, const std::string& reference) {
  const std::vector<std::string> ours = words_of(translation), theirs = words_of(reference);
  BleuCounts counts;
  counts.words = static_cast<double>(ours.size());
  counts.reference_words = static_cast<double>(theirs.size());
  for (std::size_t n = 0; n < BleuCounts::kLongest; ++n) {
    const auto known = count_ngrams(theirs, n + 1);
    for (const auto& [ngram, count] : count_ngrams(ours, n + 1)) {
      counts.ngrams[n] += count;
      if (const auto found = known.find(ngram); found != known.end())
        counts.matches[n] += std::min(count, found->second);
    }
  }
  return counts;
}

double bleu(const BleuCounts& counts) {
  if (counts.reference_words == 0) return std::numeric_limits<double>::quiet_NaN();
  if (counts.matches[0] == 0) return 0;
  double logarithms = 0, unmatched = 1;
  for (std::size_t n = 0; n < BleuCounts::kLongest; ++n) {
    if (counts.ngrams[n] == 0) return 0;
    const double matches = counts.matches[n] > 0 ? counts.matches[n] : 1 / (unmatched *= 2);
    logarithms += std::log(matches / counts.ngrams[n]) / BleuCounts::kLongest;
  }
  const double brevity = std::min(0.0, 1 - counts.reference_words / counts.words);
  return 100 * std::exp(brevity + logarithms);
}

}  // namespace consim::base
