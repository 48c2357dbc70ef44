#include "models/datasets/text_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "models/files/packed_file.h"
#include "models/subwords.h"

namespace consim::models {
namespace {

constexpr int kBytes = 256;

struct Text {
  Tokens tokens;
  std::vector<std::string> pieces;
};

Text bytes_of(const std::string& file) {
  const std::string text = read_utf8_file(file);
  if (const std::size_t zero = text.find('\0'); zero != std::string::npos)
    throw base::InputError({.file = file,
                            .offset = static_cast<std::int64_t>(zero),
                            .what = "has a zero byte",
                            .allowed = "expected text"});
  Text bytes{.tokens = Tokens(text.size()), .pieces = {}};
  std::ranges::transform(text, bytes.tokens.begin(),
                         [](char c) { return static_cast<std::uint8_t>(c); });
  for (int byte = 0; byte < kBytes; ++byte) bytes.pieces.emplace_back(1, static_cast<char>(byte));
  return bytes;
}

Text subwords_of(const std::string& file, int vocabulary) {
  LinesToSplit lines{.lines = read_utf8_lines(file), .learnt_from = 0, .size = vocabulary};
  lines.learnt_from = lines.lines.size();
  if (lines.lines.empty()) base::refuse_file(file, "is empty");
  SubwordTexts split = split_into_subwords(lines);
  split.pieces[kEnd] = std::string(1, '\n');
  Text text{.tokens = {}, .pieces = std::move(split.pieces)};
  for (const Tokens& line : split.lines) {
    std::ranges::copy(line, std::back_inserter(text.tokens));
    text.tokens.push_back(kEnd);
  }
  return text;
}

}  // namespace

description::Part<TextFile> TextFile::part() {
  using namespace description;
  Fields<TextFile> keys;
  keys.add(&TextFile::file, path("a path"),
           {.name = "file", .doc = "UTF-8 text file, which may be gzipped", .required = true})
      .add(&TextFile::context, integer<std::int64_t>(2, 65'536),
           {.name = "context", .doc = "context length in tokens"})
      .add(&TextFile::vocabulary, optional(integer<int>(300, 60'000), "byte-level tokens"),
           {.name = "vocabulary", .doc = "size of the subword (BPE) vocabulary"})
      .add(&TextFile::train_samples,
           optional(integer<std::int64_t>(1, 1'000'000'000), "all of them"),
           {.name = "train_samples", .doc = "use only this many training samples, from the start"});
  return {"text", "a custom text file, for language modeling", keys};
}

Dataset TextFile::all_samples(std::uint64_t /*seed*/) const {
  const Text text = vocabulary ? subwords_of(file, *vocabulary) : bytes_of(file);
  // Consecutive samples overlap by one token, so that every token but the first is predicted.
  const std::int64_t samples = (std::ssize(text.tokens) - 1) / context;
  if (samples < 2)
    base::refuse_file(file, fmt::format("has {} tokens", text.tokens.size()),
                      fmt::format("expected at least {}", 2 * context + 1));
  const std::int64_t train = std::min(samples - 1, samples - samples / 10);
  const auto cut = [&](std::int64_t first, std::int64_t end) {
    Tokens tokens;
    tokens.reserve(static_cast<std::size_t>((end - first) * (context + 1)));
    for (std::int64_t i = first; i < end; ++i) {
      const auto begin = text.tokens.begin() + i * context;
      tokens.insert(tokens.end(), begin, begin + context + 1);
    }
    return Samples{{context + 1}, std::move(tokens), NextTokens{}};
  };
  return {.outputs = std::ssize(text.pieces),
          .train = cut(0, train),
          .test = cut(train, samples),
          .statistics = {},
          .pieces = text.pieces};
}

}  // namespace consim::models
