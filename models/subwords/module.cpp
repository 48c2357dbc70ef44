// The module libconsim_subwords.so, which implements models/subwords.h with SentencePiece.
#include <cstdint>  // first, since SentencePiece 0.1.97 needs it but doesn't include it

#include <fmt/format.h>
#include <sentencepiece_processor.h>
#include <sentencepiece_trainer.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <unordered_map>

#include "base/errors.h"
#include "models/subwords.h"

namespace consim::models {
namespace {

class Texts final : public sentencepiece::SentenceIterator {
 public:
  explicit Texts(const std::vector<std::string>& texts) : texts_(texts) {}
  bool done() const override { return next_ == texts_.size(); }
  void Next() override { ++next_; }
  const std::string& value() const override { return texts_[next_]; }
  sentencepiece::util::Status status() const override { return {}; }

 private:
  const std::vector<std::string>& texts_;
  std::size_t next_ = 0;
};

[[noreturn]] void fail(const sentencepiece::util::Status& status) {
  const std::string message = status.ToString();  // "Internal: file(line) [condition] reason"
  const std::size_t end = message.rfind("] ");
  // Drop SentencePiece's advice, which names options that consim doesn't have.
  const std::size_t advice = message.find(" Increase vocab_size");
  throw base::InputError(
      {.key = "vocabulary",
       .what = "SentencePiece can't learn the subwords",
       .allowed = message.substr(end == std::string::npos ? 0 : end + 2, advice - end - 2)});
}

std::string consim_version() { return CONSIM_VERSION; }

const std::map<std::string, std::string> kSettings = {{"model_type", "bpe"},
                                                      {"character_coverage", "1.0"},
                                                      {"byte_fallback", "true"},
                                                      {"normalization_rule_name", "identity"},
                                                      {"remove_extra_whitespaces", "false"},
                                                      {"pad_id", std::to_string(kPadding)},
                                                      {"unk_id", std::to_string(kUnknown)},
                                                      {"bos_id", std::to_string(kBegin)},
                                                      {"eos_id", std::to_string(kEnd)},
                                                      {"minloglevel", "2"}};

std::string method() {
  std::string text = SENTENCEPIECE_VERSION;
  for (const auto& [name, value] : kSettings) text += fmt::format(" {}={}", name, value);
  return text;
}

std::string learn(const std::vector<std::string>& texts, int size) {
  std::unordered_map<std::string, std::string> settings(kSettings.begin(), kSettings.end());
  settings["vocab_size"] = std::to_string(size);
  Texts lines(texts);
  std::string model;
  const auto status = sentencepiece::SentencePieceTrainer::Train(settings, &lines, &model);
  if (!status.ok()) fail(status);
  return model;
}

// Returns a token's text: "▁mann" becomes " mann", and "<0xC3>" a single byte.
std::string text_of_piece(const sentencepiece::SentencePieceProcessor& model, int token) {
  if (model.IsControl(token) || model.IsUnknown(token)) return "";
  std::string piece = model.IdToPiece(token);
  if (model.IsByte(token)) return {static_cast<char>(std::stoi(piece.substr(3, 2), nullptr, 16))};
  const std::string space = "\xe2\x96\x81";
  for (std::size_t at = 0; (at = piece.find(space, at)) != std::string::npos; ++at)
    piece.replace(at, space.size(), 1, ' ');
  return piece;
}

// Tokenizes word by word, with a cache. This is exact because no subword crosses a word boundary.
class Splitter {
 public:
  explicit Splitter(const sentencepiece::SentencePieceProcessor& model) : model_(model) {}

  Tokens tokens_of(const std::string& line) {
    Tokens tokens;
    for (std::size_t begin = 0, end = 0; begin < line.size(); begin = end + 1) {
      end = end_of_word(line, begin);
      std::ranges::copy(tokens_of_word(line.substr(begin, end - begin)),
                        std::back_inserter(tokens));
    }
    return tokens;
  }

 private:
  static constexpr std::size_t kMaxKnown = 300'000;

  // Returns the position of the space that ends a word; SentencePiece prepends one space to each
  // text itself. Additional spaces belong to the following word, and trailing spaces to the last
  // word.
  static std::size_t end_of_word(const std::string& line, std::size_t begin) {
    const std::size_t end = line.find(' ', line.find_first_not_of(' ', begin));
    return end >= line.size() - 1 ? line.size() : end;
  }

  const std::vector<int>& tokens_of_word(const std::string& word) {
    if (const auto found = known_.find(word); found != known_.end()) return found->second;
    if (const auto status = model_.Encode(word, &tokens_); !status.ok()) fail(status);
    return known_.size() < kMaxKnown ? known_[word] = tokens_ : tokens_;
  }

  const sentencepiece::SentencePieceProcessor& model_;
  std::unordered_map<std::string, std::vector<int>> known_;
  std::vector<int> tokens_;
};

SubwordTexts split(const std::string& model, const std::vector<std::string>& lines) {
  sentencepiece::SentencePieceProcessor processor;
  if (const auto status = processor.LoadFromSerializedProto(model); !status.ok()) fail(status);
  SubwordTexts texts;
  for (int token = 0; token < processor.GetPieceSize(); ++token)
    texts.pieces.push_back(text_of_piece(processor, token));
  Splitter splitter(processor);
  for (const std::string& line : lines) texts.lines.push_back(splitter.tokens_of(line));
  return texts;
}

}  // namespace
}  // namespace consim::models

extern "C" {
__attribute__((
    visibility("default"))) extern const consim::models::SubwordsModule consim_subwords_module;
const consim::models::SubwordsModule consim_subwords_module = {
    .consim_version = consim::models::consim_version,
    .method = consim::models::method,
    .learn = consim::models::learn,
    .split = consim::models::split,
};
}
