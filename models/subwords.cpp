#include "models/subwords.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>

#include "base/errors.h"
#include "base/files.h"
#include "base/hash.h"
#include "models/module_file.h"

namespace consim::models {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kLargestModel = std::size_t{1} << 28;
constexpr ModuleFile kSubwordsModule = {.name = "libconsim_subwords.so",
                                        .table = "consim_subwords_module",
                                        .what = "the SentencePiece module is",
                                        .variable = "CONSIM_SUBWORDS_MODULE"};

std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::uint64_t hash_of(const std::string& text) {
  base::Hash64 hash;
  hash.add_bytes(text.data(), text.size());
  return hash.value();
}

// Returns the path of the cached tokenizer, or nullopt if there is no cache folder.
std::optional<fs::path> cache_file(const LinesToSplit& text, const std::string& method) {
  fs::path folder = environment("XDG_CACHE_HOME");
  if (folder.empty() && !environment("HOME").empty())
    folder = fs::path(environment("HOME")) / ".cache";
  if (!folder.is_absolute()) return std::nullopt;
  base::Hash64 hash(hash_of(method));
  hash.add(static_cast<std::uint64_t>(text.size));
  for (std::size_t i = 0; i < text.learnt_from; ++i)
    hash.add_bytes(text.lines[i].data(), text.lines[i].size());
  return folder / "consim" / fmt::format("subwords-{:016x}", hash.value());
}

// A cache file ends with the hash of its content. If it is corrupt, the tokenizer is retrained.
std::optional<std::string> read_model(const fs::path& file) {
  try {
    std::string content = base::read_text_file(file, kLargestModel);
    constexpr std::size_t kDigits = 16;
    if (content.size() < kDigits) return std::nullopt;
    const std::string hash = content.substr(content.size() - kDigits);
    content.resize(content.size() - kDigits);
    if (hash == fmt::format("{:016x}", hash_of(content))) return content;
  } catch (const base::InputError&) {  // Not cached yet.
  }
  return std::nullopt;
}

// SentencePiece crashes on very long words and skips lines of more than 4192 bytes. Long lines are
// therefore split at word boundaries, and an overlong word is passed separately.
std::vector<std::string> texts_to_learn_from(const LinesToSplit& text) {
  constexpr std::size_t kLongest = 4000;
  std::vector<std::string> parts;
  for (std::size_t i = 0; i < text.learnt_from; ++i) {
    const std::string& line = text.lines[i];
    for (std::size_t begin = 0, end = 0; begin < line.size(); begin = end) {
      end = line.size();
      if (end - begin > kLongest) end = line.rfind(' ', begin + kLongest);
      if (end == std::string::npos || end <= begin)
        end = std::min(line.find(' ', begin + 1), line.size());
      parts.push_back(line.substr(begin, end - begin));
    }
  }
  return parts;
}

void keep_model(const fs::path& file, const std::string& model) {
  std::error_code ignored;
  fs::create_directories(file.parent_path(), ignored);
  try {
    base::PartFile part(file);
    std::ofstream stream(part.path(), std::ios::binary);
    stream << model << fmt::format("{:016x}", hash_of(model));
    stream.close();
    if (stream) part.commit();
  } catch (const base::InputError&) {  // The cache is optional.
  }
}

}  // namespace

SubwordTexts split_into_subwords(const LinesToSplit& text) {
  const auto& module = open_module<SubwordsModule>(kSubwordsModule);
  const std::optional<fs::path> kept = cache_file(text, module.method());
  std::optional<std::string> model = kept ? read_model(*kept) : std::nullopt;
  if (!model) {
    model = module.learn(texts_to_learn_from(text), text.size);
    if (kept) keep_model(*kept, *model);
  }
  return module.split(*model, text.lines);
}

void keep_subwords_module() { keep_module(kSubwordsModule); }

std::string text_of(std::span<const Token> tokens, const std::vector<std::string>& pieces) {
  std::string text;
  for (const Token token : tokens) {
    if (token == kEnd) break;
    text += pieces[token];
  }
  return text;
}

}  // namespace consim::models
