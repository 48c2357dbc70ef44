// Subword tokenization by byte-pair encoding (BPE).
// Source: sennrich2016neural
//
//   SubwordTexts texts = split_into_subwords({.lines = all, .learnt_from = 29'000, .size = 8000});
//   texts.lines[0]         // {1312, 7, 88}
//   texts.pieces[1312]     // " mann": the text of the token
//
// SentencePiece learns a vocabulary of `size` subwords from the first `learnt_from` lines. Byte
// fallback lets it encode any text. Concatenating a line's pieces restores the line, with a leading
// space. Tokenization is deterministic.
//
// Training the tokenizer takes 3 s for 58,000 sentences. The result is cached in the folder
// `consim` of $XDG_CACHE_HOME (default: ~/.cache), keyed by a hash of all its inputs. If the cache
// isn't writable, the tokenizer is retrained each time.
//
// Errors: InputError with the key `vocabulary` if the text has fewer than `size` subwords, or if
// SentencePiece isn't installed.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "models/samples.h"

namespace consim::models {

struct LinesToSplit {
  std::vector<std::string> lines;  ///< UTF-8 text
  std::size_t learnt_from = 0;     ///< number of leading lines that train the tokenizer
  int size = 0;                    ///< vocabulary size
};

struct SubwordTexts {
  std::vector<Tokens> lines;
  std::vector<std::string> pieces;  ///< text of each token; empty for special tokens
};

SubwordTexts split_into_subwords(const LinesToSplit& text);

/// Pins the SentencePiece module's current file through $CONSIM_SUBWORDS_MODULE (see keep_module).
void keep_subwords_module();

/// Decodes the tokens up to the first kEnd.
std::string text_of(std::span<const Token> tokens, const std::vector<std::string>& pieces);

/// Function table that the module exports as `consim_subwords_module`. Internal.
struct SubwordsModule {
  std::string (*consim_version)();
  std::string (*method)();  ///< version and settings, for the cache key
  /// Trains a tokenizer with `size` subwords on texts of less than 4192 bytes each. Returns the
  /// serialized model for `split`.
  std::string (*learn)(const std::vector<std::string>& texts, int size);
  SubwordTexts (*split)(const std::string& model, const std::vector<std::string>& lines);
};

}  // namespace consim::models
