#include "base/description/spellings.h"

#include <algorithm>
#include <locale>

namespace consim::description {
namespace {

void collect_spellings(const std::vector<KeyDoc>& docs, const std::string& prefix,
                       std::vector<Spelling>& found) {
  const auto add = [&](const Spelling& one) {
    if (std::ranges::find(found, one) == found.end()) found.push_back(one);
  };
  for (const KeyDoc& doc : docs) {
    const std::string key = prefix + doc.name;
    for (const FormerName& former : doc.former)
      if (former.silent) add({key, former.name, doc.name});
    for (const auto& [former, now] : doc.former_values) add({key, former, now, true});
    collect_spellings(doc.inner, key + ".", found);
  }
}

// Removes and returns the first word of a non-empty text, or else its first character.
std::string_view take_word(std::string_view& text) {
  const auto end = std::ranges::find_if_not(
      text, [](char c) { return std::isalnum(c, std::locale::classic()) || c == '_'; });
  const auto length = static_cast<std::size_t>(end - text.begin());
  const std::string_view word = text.substr(0, std::max<std::size_t>(length, 1));
  text.remove_prefix(word.size());
  return word;
}

}  // namespace

std::vector<Spelling> spellings(const std::vector<KeyDoc>& docs) {
  std::vector<Spelling> found;
  collect_spellings(docs, "", found);
  return found;
}

bool spelled_alike(std::string_view a, std::string_view b, const std::vector<Spelling>& known) {
  while (!a.empty() && !b.empty()) {
    const std::string_view first = take_word(a), second = take_word(b);
    const auto relates = [&](const Spelling& one) {
      return (one.former == first && one.now == second) ||
             (one.former == second && one.now == first);
    };
    if (first != second && std::ranges::none_of(known, relates)) return false;
  }
  return a.empty() && b.empty();
}

}  // namespace consim::description
