#include "models/datasets/multi30k.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <ranges>

#include "base/errors.h"
#include "models/dataset_files.h"
#include "models/files/data_file_keys.h"
#include "models/files/packed_file.h"
#include "models/subwords.h"

namespace consim::models {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kMaxSubwords = 1000;
constexpr const char* kTestSplit = "test_2016_flickr";

std::string file_name(const Multi30k& config, const std::string& split,
                      const std::string& language) {
  return split + (config.tokenised ? ".lc.norm.tok." : ".") + language;
}

// Returns the search paths, each followed by the subfolder that a clone of the repository would
// use.
std::vector<fs::path> places_of(const Multi30k& config) {
  std::vector<fs::path> places;
  for (const fs::path& place : config.files.own_places("multi30k")) {
    places.push_back(place);
    places.push_back(place / "data/task1" / (config.tokenised ? "tok" : "raw"));
  }
  return places;
}

fs::path folder_of(const Multi30k& config) {
  return place_of(places_of(config), file_name(config, "train", config.source));
}

// The sentences of one split in both languages.
class Sentences {
 public:
  Sentences(const Multi30k& config, const std::string& split) {
    base::AllProblems problems;
    for (const std::string& language : {config.source, config.target}) {
      const std::string name = file_name(config, split, language);
      const fs::path folder = folder_of(config);
      files_.push_back(find_file({folder}, name).value_or(""));
      if (files_.back().empty())
        problems.add({.file = (folder / name).string(),
                      .what = "no such file, with or without .gz",
                      .allowed = config.files.describe_search(places_of(config), "multi30k")});
      else
        problems.of([&] { lines_.push_back(read_utf8_lines(files_.back())); });
    }
    problems.throw_if_any();
    if (lines_[0].size() != lines_[1].size())
      base::refuse_file(
          files_[1],
          fmt::format("has {} lines, but {} has {}", lines_[1].size(), files_[0], lines_[0].size()),
          "expected one translation per sentence");
    if (lines_[0].empty()) base::refuse_file(files_[0], "has no lines");
  }

  std::size_t size() const { return lines_.front().size(); }

  /// Appends the source sentences, then the target sentences.
  void append_to(std::vector<std::string>& all) {
    for (auto& lines : lines_) std::ranges::move(lines, std::back_inserter(all));
  }

  /// Validates the tokenized lines, in the order of append_to, and pairs each sentence with its
  /// translation.
  Samples pair(std::span<const Tokens> lines, std::size_t length) const {
    Tokens all;
    for (std::size_t i = 0; i < size(); ++i)
      for (const std::size_t language : {0, 1}) {
        const Tokens& line = lines[language * size() + i];
        if (line.size() > kMaxSubwords)
          throw base::InputError(
              {.file = files_[language],
               .line = static_cast<int>(i) + 1,
               .what = fmt::format("found a sentence of {} subwords", line.size()),
               .allowed = fmt::format("expected at most {}", kMaxSubwords)});
        const std::size_t end = all.size() + length;
        all.push_back(kBegin);
        std::ranges::copy(line, std::back_inserter(all));
        all.push_back(kEnd);
        all.resize(end, kPadding);
      }
    return {{2, static_cast<std::int64_t>(length)}, std::move(all), NextTokens{}};
  }

 private:
  std::vector<std::string> files_;
  std::vector<std::vector<std::string>> lines_;  // one list per language
};

}  // namespace

description::Part<Multi30k> Multi30k::part() {
  using namespace description;
  const auto language =
      choice<std::string>({{"de", "de"}, {"en", "en"}, {"fr", "fr"}, {"cs", "cs"}});
  Fields<Multi30k> keys = DataFiles::keys<Multi30k>("folder of the text files");
  keys.add(&Multi30k::source, language, {.name = "source", .doc = "language to translate from"})
      .add(&Multi30k::target, language, {.name = "target", .doc = "language to translate to"})
      .add(
          &Multi30k::tokenised, flag(),
          {.name = "tokenised",
           .doc =
               "read the lowercased, pretokenized files instead of the raw ones; alias `tokenized`",
           .alias = "tokenized"})
      .add(
          &Multi30k::vocabulary, integer<int>(300, 60'000),
          {.name = "vocabulary", .doc = "size of the subword vocabulary that both languages share"})
      .check([](Multi30k& set, const Given& given) {
        return set.source != set.target || given.refuse("target", "is also the source language",
                                                        "expected a different language");
      });
  return {"multi30k", "30,000 sentences with translations", keys};
}

std::string Multi30k::place() const { return folder_of(*this).string(); }

Dataset Multi30k::all_samples(std::uint64_t /*seed*/) const {
  std::optional<Sentences> read_train, read_test;
  base::AllProblems problems;
  problems.of([&] { read_train.emplace(*this, "train"); });
  problems.of([&] { read_test.emplace(*this, kTestSplit); });
  problems.throw_if_any();
  Sentences &train = *read_train, &test = *read_test;
  LinesToSplit text{.lines = {}, .learnt_from = 2 * train.size(), .size = vocabulary};
  train.append_to(text.lines);
  test.append_to(text.lines);
  SubwordTexts subwords = split_into_subwords(text);
  const std::size_t longest =
      std::ranges::max(subwords.lines | std::views::transform(&Tokens::size));
  const std::span<const Tokens> lines = subwords.lines;
  const std::size_t length = std::min(longest, kMaxSubwords) + 2;
  return {.outputs = vocabulary,
          .train = train.pair(lines.first(text.learnt_from), length),
          .test = test.pair(lines.subspan(text.learnt_from), length),
          .statistics = {},
          .pieces = std::move(subwords.pieces)};
}

Published Multi30k::published() const {
  return {
      .folder = "multi30k",
      .address = "https://raw.githubusercontent.com/multi30k/dataset/master/data/task1/tok/",
      .files = {{"train.lc.norm.tok.en", 1'837'696, "11ac4eac7988e6bd46cabe9755b71d26"},
                {"train.lc.norm.tok.de", 2'150'008, "4380018035b602bd0d0c4f369918dfde"},
                {"test_2016_flickr.lc.norm.tok.en", 63'307, "09aa5360d1e0ae3e03742297eb720d7d"},
                {"test_2016_flickr.lc.norm.tok.de", 71'917, "3054f8453b394c41d17df5c15849b5c8"}},
      .unpacked = {file_name(*this, "train", source)}};
}

std::vector<std::string> files_of(const Multi30k& set) {
  std::vector<std::string> files;
  for (const char* split : {"train", kTestSplit})
    for (const std::string& language : {set.source, set.target})
      if (const auto file = find_file({folder_of(set)}, file_name(set, split, language)))
        files.push_back(*file);
  return files;
}

}  // namespace consim::models
