#include "base/utf8.h"

#include <utf8proc.h>

namespace consim::base {

Character first_character(std::string_view text) {
  if (const auto lead = static_cast<unsigned char>(text[0]); lead < 0x80) return {lead, 1};
  utf8proc_int32_t code = 0;
  const auto bytes = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                      std::ssize(text), &code);
  if (bytes < 0) return {};
  return {static_cast<char32_t>(code), static_cast<std::size_t>(bytes)};
}

std::string_view utf8_prefix(std::string_view text) {
  std::size_t end = 0;
  for (std::size_t bytes = 1; bytes > 0 && end < text.size(); end += bytes)
    bytes = first_character(text.substr(end)).bytes;
  return text.substr(0, end);
}

}  // namespace consim::base
