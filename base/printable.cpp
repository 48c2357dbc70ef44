#include "base/printable.h"

#include <fmt/format.h>
#include <utf8proc.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/utf8.h"

namespace consim::base {
namespace {

std::string escaped(char32_t code) {
  if (code == '\n') return "\\n";
  if (code == '\t') return "\\t";
  const auto number = static_cast<std::uint32_t>(code);
  return code < 0x80 ? fmt::format("\\x{:02x}", number) : fmt::format("\\u{:04x}", number);
}

// Removes the printable ASCII characters from the start of the text, and returns them.
std::string_view take_plain(std::string_view& text) {
  std::size_t count = 0;
  while (count < text.size() && ' ' <= text[count] && text[count] <= '~') ++count;
  return std::exchange(text, text.substr(count)).substr(0, count);
}

std::string without_controls(std::string_view text, bool lines) {
  std::string result(take_plain(text));
  for (; !text.empty(); result += take_plain(text)) {
    const auto [code, bytes] = first_character(text);
    if (bytes == 0)
      result += fmt::format("\\x{:02x}", static_cast<unsigned char>(text[0]));
    else if ((code < 0x20 || (code >= 0x7f && code < 0xa0)) && !(lines && code == '\n'))
      result += escaped(code);
    else
      result += text.substr(0, bytes);
    text.remove_prefix(std::max<std::size_t>(bytes, 1));
  }
  return result;
}

std::size_t columns_of(char32_t code) {
  return static_cast<std::size_t>(utf8proc_charwidth(static_cast<utf8proc_int32_t>(code)));
}

}  // namespace

std::string printable(std::string_view text) { return without_controls(text, false); }
std::string printable_lines(std::string_view text) { return without_controls(text, true); }

std::string_view first_columns(std::string_view text, std::size_t width) {
  std::size_t end = 0;
  while (end < text.size()) {
    const auto [code, bytes] = first_character(text.substr(end));
    if (columns_of(code) > width) break;
    width -= columns_of(code);
    end += std::max<std::size_t>(bytes, 1);
  }
  return text.substr(0, end);
}

std::size_t columns(std::string_view text) {
  std::size_t count = take_plain(text).size();
  for (; !text.empty(); count += take_plain(text).size()) {
    const auto [code, bytes] = first_character(text);
    count += columns_of(code);
    text.remove_prefix(std::max<std::size_t>(bytes, 1));
  }
  return count;
}

}  // namespace consim::base
