// Decodes UTF-8 one character at a time.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

namespace consim::base {

struct Character {
  char32_t code = 0;
  std::size_t bytes = 0;  ///< 0 if the text doesn't begin with valid UTF-8
};

/// Decodes the first character of a text that isn't empty. Overlong forms and surrogates are
/// invalid UTF-8.
inline Character first_character(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  if (lead < 0x80) return {lead, 1};
  const std::size_t bytes = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
  if (lead < 0xc2 || lead > 0xf4 || text.size() < bytes) return {};
  char32_t code = lead & (0x7fU >> bytes);
  for (const char c : text.substr(1, bytes - 1)) {
    const auto next = static_cast<unsigned char>(c);
    if ((next & 0xc0U) != 0x80) return {};
    code = code << 6U | (next & 0x3fU);
  }
  constexpr std::array<char32_t, 5> kMinCode = {0, 0, 0x80, 0x800, 0x10000};
  if (code < kMinCode[bytes] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) return {};
  return {code, bytes};
}

}  // namespace consim::base
