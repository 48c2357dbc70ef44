// Former spellings of keys and values, which are accepted without a note.
//
// A key declares one with `.former = {spelled("lasting")}`, and an option of a tagged table with
// `formerly("a_little")`. Readers accept both spellings and writers use the current one, so parsed
// documents compare equal. This header is for text that is never parsed, such as the file names of
// a sweep and the labels of a table.
//
//   const std::vector<Spelling> all = spellings(scenario_format().inner);
//   spelled_alike("kind=a_little", "kind=alie", all);     // true
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/description/format.h"

namespace consim::description {

/// A key's name, or one of its values, in both spellings.
struct Spelling {
  std::string key;  ///< current dotted path of the key
  std::string former;
  std::string now;
  bool is_value = false;

  /// Returns the former dotted path of a renamed key.
  std::string former_key() const { return key.substr(0, key.size() - now.size()) + former; }
  bool operator==(const Spelling&) const = default;
};

/// Collects the former spellings in `docs` and in their nested tables, without duplicates.
std::vector<Spelling> spellings(const std::vector<KeyDoc>& docs);

/// Returns whether two texts are equal except for words that are two spellings of the same name.
/// A word is a run of letters, digits and underscores.
bool spelled_alike(std::string_view a, std::string_view b, const std::vector<Spelling>& known);

}  // namespace consim::description
