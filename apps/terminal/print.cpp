#include "apps/terminal/print.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/printable.h"

namespace consim::apps {

void print_text(std::string_view lines, std::FILE* to) {
  const std::string shown = base::printable_lines(lines);
  std::fwrite(shown.data(), 1, shown.size(), to);
}

void print_line(std::string_view line) { print_text(base::printable(line) + '\n'); }

void print_columns(const NamedLines& lines) {
  std::size_t width = 0;
  for (const auto& [name, text] : lines) width = std::max(width, name.size());
  for (const auto& [name, text] : lines) print_line(fmt::format("{:<{}}  {}", name, width, text));
}

void print_json(const Json& object) {
  print_text(object.dump(2, ' ', true, Json::error_handler_t::replace) + '\n');
}

void print_note(std::string_view line) { print_text(base::printable(line) + '\n', stderr); }

void print_one_note(const std::string& note) { print_note("consim: " + note); }

void print_notes(const std::vector<std::string>& notes) {
  std::ranges::for_each(notes, print_one_note);
}

void note_missing_locks() {
  print_note(
      "consim: this file system doesn't support locks, so a run that is shown as killed may still "
      "be running");
}

}  // namespace consim::apps
