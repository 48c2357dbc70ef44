#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/files.h"
#include "loading_problems.h"
#include "models/batch_assembly.h"
#include "models/dataset.h"
#include "models/subwords.h"

using namespace consim;
using namespace consim::models;

namespace {

const std::vector<std::string> kEnglish = {"a man sleeps .", "two men sleep  on a green sofa .",
                                           "a dog runs ."};
const std::vector<std::string> kGerman = {
    "ein mann schläft .", "zwei männer schlafen auf einem grünen sofa .", "ein hund läuft ."};

struct TextFiles {
  base::TemporaryFolder folder;

  TextFiles() {
    BOOST_REQUIRE(setenv("XDG_CACHE_HOME", folder.path().c_str(), 1) == 0);
    write("train.lc.norm.tok.en", kEnglish);
    write("train.lc.norm.tok.de", kGerman);
    write("test_2016_flickr.lc.norm.tok.en", {"un été \xf0\x9f\x98\x80", "men run ."});
    write("test_2016_flickr.lc.norm.tok.de", {"männer", "männer laufen ."});
  }

  void write(const std::string& name, const std::vector<std::string>& lines) const {
    std::string text;
    for (const std::string& line : lines) text += line + "\n";
    folder.write(name, text);
  }

  std::string path(const std::string& name) const { return folder.file(name).string(); }
  Multi30k translations() const { return {.vocabulary = 320, .files = {folder.path()}}; }
  std::string errors() const {
    return tests::loading_problems([&] { load(translations()); });
  }
};

// The text of part `language` of a sample, which begins with kBegin.
std::string text(const Dataset& data, const Samples& samples, std::int64_t sample, int language) {
  const auto length = static_cast<std::size_t>(samples.shape[1]);
  const auto tokens =
      samples.input<Token>(sample).subspan(static_cast<std::size_t>(language) * length, length);
  BOOST_TEST(tokens.front() == kBegin);
  return text_of(tokens.subspan(1), data.pieces);
}

}  // namespace

BOOST_FIXTURE_TEST_SUITE(texts, TextFiles)

// Also letters that the training sentences don't have.
BOOST_AUTO_TEST_CASE(tokens_stand_for_the_sentences_as_they_are) {
  const Dataset data = load(translations());
  BOOST_TEST(data.outputs == 320);
  BOOST_TEST(data.train.size() == 3);
  for (std::size_t i = 0; i < 3; ++i) {
    BOOST_TEST(text(data, data.train, static_cast<std::int64_t>(i), 0) == " " + kEnglish[i]);
    BOOST_TEST(text(data, data.train, static_cast<std::int64_t>(i), 1) == " " + kGerman[i]);
  }
  BOOST_TEST(text(data, data.test, 0, 0) == " un été \xf0\x9f\x98\x80");
}

// As Windows writes them: a byte-order mark first, and lines that end in CR LF.
BOOST_AUTO_TEST_CASE(marks_of_windows_are_no_part_of_a_text) {
  const Dataset plain = load(translations());
  for (const char* name : {"train.lc.norm.tok.en", "train.lc.norm.tok.de"}) {
    std::string text = "\xEF\xBB\xBF";
    for (const char c : base::read_text_file(path(name), 1 << 20))
      text += c == '\n' ? std::string("\r\n") : std::string(1, c);
    folder.write(name, text);
  }
  BOOST_TEST((std::get<Tokens>(load(translations()).train.inputs) ==
              std::get<Tokens>(plain.train.inputs)));
}

BOOST_AUTO_TEST_CASE(subwords_that_were_kept_are_the_same_and_damaged_ones_are_learnt_anew) {
  const Tokens first = std::get<Tokens>(load(translations()).train.inputs);
  const auto file = std::filesystem::directory_iterator(path("consim"))->path();
  const std::string content = base::read_text_file(file, 1 << 24);
  const auto written = std::filesystem::last_write_time(file);
  BOOST_TEST((std::get<Tokens>(load(translations()).train.inputs) == first));
  BOOST_TEST((std::filesystem::last_write_time(file) == written));
  std::fstream(file, std::ios::in | std::ios::out | std::ios::binary).seekp(1000).put('\x7f');
  BOOST_TEST((std::get<Tokens>(load(translations()).train.inputs) == first));
  BOOST_TEST(base::read_text_file(file, 1 << 24) == content);
}

BOOST_AUTO_TEST_CASE(a_batch_has_the_length_of_its_longest_text) {
  const Samples samples{{2, 6},
                        Tokens{2, 7, 3, 0, 0, 0, 2, 8, 9, 3, 0, 0,  //
                               2, 5, 5, 5, 5, 3, 2, 6, 3, 0, 0, 0},
                        NextTokens{}};
  const BatchAssembler assembler(samples, {});
  const std::vector<std::int64_t> first = {0}, both = {1, 0};
  using Numbers = std::vector<std::int64_t>;
  const TextBatch one = assembler.texts(first);
  BOOST_TEST(one.length == 3);
  BOOST_TEST((one.inputs == Numbers{7, 3, 0, 2, 8, 9}));
  BOOST_TEST((one.targets == Numbers{8, 9, 3}));
  const TextBatch two = assembler.texts(both);
  BOOST_TEST(two.length == 5);
  BOOST_TEST((two.inputs == Numbers{5, 5, 5, 5, 3, 2, 6, 0, 0, 0, 7, 3, 0, 0, 0, 2, 8, 9, 0, 0}));
  BOOST_TEST((two.targets == Numbers{6, 3, 8, 9, 3}));
}

BOOST_AUTO_TEST_CASE(each_token_of_a_text_is_predicted_once) {
  std::string written;
  for (int i = 0; i < 40; ++i) written += kGerman[static_cast<std::size_t>(i) % 3] + "\n";
  folder.write("mine.txt", written);
  for (const std::optional<int> vocabulary : {std::optional<int>{}, std::optional(320)}) {
    const Dataset data =
        load(TextFile{.file = path("mine.txt"), .context = 16, .vocabulary = vocabulary});
    BOOST_TEST(data.outputs == vocabulary.value_or(256));
    std::string read = data.pieces[data.train.input<Token>(0).front()];
    for (const Samples* samples : {&data.train, &data.test})
      for (std::int64_t i = 0; i < samples->size(); ++i)
        for (const Token token : samples->input<Token>(i).subspan(1)) read += data.pieces[token];
    if (vocabulary)  // A line begins with a space.
      for (std::size_t at = 0; (at = read.find("\n ", at)) != std::string::npos;)
        read.erase(++at, 1);
    read.erase(0, read.find_first_not_of(' '));
    BOOST_TEST(written.starts_with(read));
    BOOST_TEST(read.size() > written.size() - 100);  // What is left has fewer than 16 tokens.
    BOOST_TEST(data.test.size() == (data.train.size() + data.test.size()) / 10);
  }
}

BOOST_AUTO_TEST_CASE(a_byte_order_mark_is_no_token) {
  std::string content;
  for (int i = 0; i < 9; ++i) content += kEnglish[0] + "\n";
  folder.write("mine.txt", "\xEF\xBB\xBF" + content);
  const Dataset data = load(TextFile{.file = path("mine.txt"), .context = 16});
  // A token is a byte.
  const auto first = data.train.input<Token>(0);
  BOOST_TEST(std::ranges::equal(first, content.substr(0, first.size())));
}

// SentencePiece itself crashes on words of more than 32,768 letters.
BOOST_AUTO_TEST_CASE(very_long_words_are_split_too) {
  write("long.txt", {std::string(100'000, 'x'), std::string(5000, 'y') + " ein mann", "ein mann"});
  const Dataset data = load(TextFile{.file = path("long.txt"), .context = 64, .vocabulary = 270});
  BOOST_TEST(data.train.size() > 100);
}

BOOST_AUTO_TEST_CASE(what_is_wrong_with_the_files_is_told) {
  write("train.lc.norm.tok.de", {"nur ein satz"});
  BOOST_TEST(errors().find("train.lc.norm.tok.de:-1: has 1 lines, but ") == 0);
  BOOST_TEST(errors().find("train.lc.norm.tok.en has 3\n") != std::string::npos);
  folder.write("train.lc.norm.tok.de", "ein mann\nein \xc3( kind\nzwei\n");
  folder.write("train.lc.norm.tok.en", "a man\xff\na child\ntwo\n");
  BOOST_TEST(errors() ==
             "train.lc.norm.tok.en:5: isn't UTF-8\ntrain.lc.norm.tok.de:13: isn't UTF-8\n");
  folder.write("train.lc.norm.tok.en", "\uFEFFa man\xff\na child\ntwo\n");  // a 3-byte mark
  BOOST_TEST(errors().starts_with("train.lc.norm.tok.en:8: isn't UTF-8\n"));
  std::filesystem::remove(path("train.lc.norm.tok.de"));
  write("train.lc.norm.tok.en", kEnglish);
  BOOST_TEST(errors() == "train.lc.norm.tok.de:-1: no such file, with or without .gz\n");
  write("train.lc.norm.tok.de", kGerman);
  BOOST_TEST(tests::loading_problems([&] {
               load(Multi30k{.vocabulary = 5000, .files = {folder.path()}});
             }).find("SentencePiece can't learn the subwords") != std::string::npos);
  folder.write("zero.txt", std::string("ab\0cd", 5));
  BOOST_TEST(tests::loading_problems([&] { load(TextFile{.file = path("zero.txt")}); }) ==
             "zero.txt:2: has a zero byte\n");
  folder.write("short.txt", "ab");
  BOOST_TEST(tests::loading_problems([&] { load(TextFile{.file = path("short.txt")}); }) ==
             "short.txt:-1: has 2 tokens\n");
}

BOOST_AUTO_TEST_SUITE_END()
