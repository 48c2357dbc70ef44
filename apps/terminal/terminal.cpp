#include "apps/terminal/terminal.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "base/joined.h"
#include "base/printable.h"

namespace consim::apps {
namespace {

constexpr const char* kClear = "\033[J";  // erases from the cursor to the end of the screen

}  // namespace

Room room() {
  winsize size{};
  const bool has_size = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0;
  const std::size_t columns = has_size && size.ws_col > 0 ? size.ws_col : 80;
  const std::size_t rows = has_size && size.ws_row > 0 ? size.ws_row : 24;
  return {columns - 1, rows - 1};
}

std::string fitted(std::vector<Part> parts, std::size_t columns) {
  std::string line;
  for (;;) {
    line.clear();
    for (const Part& part : parts) line += base::printable(part.text);
    const auto least = std::ranges::max_element(parts, {}, &Part::rank);
    if (base::columns(line) <= columns || least == parts.end() || least->rank == 0) break;
    parts.erase(least);
  }
  return std::string(base::first_columns(line, columns));
}

void LiveText::draw(const std::vector<std::string>& lines) {
  std::string text = kClear + fmt::format("{}\r", base::joined(lines, "\n"));
  if (lines.size() > 1) text += fmt::format("\033[{}A", lines.size() - 1);
  std::fputs(text.c_str(), stderr);
  drawn_ = true;
}

void LiveText::clear() {
  if (drawn_) std::fputs(kClear, stderr);
  drawn_ = false;
}

}  // namespace consim::apps
