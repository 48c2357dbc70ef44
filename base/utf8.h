// Decodes UTF-8.
//
//   first_character("Ξ_max")         // {U'Ξ', 2}
//   utf8_prefix("Z\xfcrich")         // "Z": the file is in Latin-1
#pragma once

#include <cstddef>
#include <string_view>

namespace consim::base {

struct Character {
  char32_t code = 0;
  std::size_t bytes = 0;  ///< 0 if the text doesn't begin with valid UTF-8
};

/// Decodes the first character of a text that isn't empty. Overlong forms and surrogates are
/// invalid UTF-8.
Character first_character(std::string_view text);

/// Returns the longest prefix that is valid UTF-8.
std::string_view utf8_prefix(std::string_view text);

}  // namespace consim::base
