// Escapes untrusted text (file contents, names, scenarios) for display in a terminal.
//
//   printable("a\x1b[2J\nb") == "a\\x1b[2J\\nb"      // one line
//   printable_lines("a\x1b\nb") == "a\\x1b\nb"       // keeps line breaks
//   columns("Ξ_max") == 5
//
// Terminals interpret control characters: C0 (below U+0020), U+007F and C1 (U+0080 to U+009F), the
// latter even as single bytes, which are invalid UTF-8. These are escaped as \n, \t, \x1b or
// \u009b, and invalid UTF-8 bytes as \xff. All other text is unchanged, so escaping is idempotent.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace consim::base {

std::string printable(std::string_view text);
std::string printable_lines(std::string_view text);

/// Returns the display width of printable text: two columns per East Asian wide character, none per
/// combining mark, and one per other character.
std::size_t columns(std::string_view text);

/// Returns the longest prefix of printable text that fits in `width` columns.
std::string_view first_columns(std::string_view text, std::size_t width);

}  // namespace consim::base
