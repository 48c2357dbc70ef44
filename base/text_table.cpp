#include "base/text_table.h"

#include <iconv.h>

#include <algorithm>

#include "base/c_locale.h"
#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/files.h"
#include "base/quantity.h"
#include "base/utf8.h"

namespace consim::base {

namespace {

constexpr std::string_view kBlanks = " \t";
constexpr int kFirstRows = 200;
constexpr int kMaxTitles = 10;

// Returns whether a line has two or more space-separated fields made only of numeric characters.
bool is_row_of_numbers(std::string_view line) {
  return line.find_first_not_of("0123456789+-.,eE \t") == std::string_view::npos &&
         trimmed(line).find_first_of(kBlanks) != std::string_view::npos;
}

// Converts text that begins with a byte-order mark. Returns nullopt if it isn't UTF-16.
std::optional<std::string> utf16_to_utf8(std::string& text) {
  std::string result(text.size() / 2 * 3, '\0');
  char *from = text.data(), *to = result.data();
  std::size_t unread = text.size(), room = result.size();
  iconv_t converter = iconv_open("UTF-8", "UTF-16");
  iconv(converter, &from, &unread, &to, &room);
  iconv_close(converter);
  if (unread > 0) return std::nullopt;
  result.resize(result.size() - room);
  return result;
}

}  // namespace

std::string read_table_file(const std::filesystem::path& file, std::size_t max_bytes) {
  return table_text(read_text_file(file, max_bytes), file.string());
}

std::string table_text(std::string bytes, const std::string& file) {
  constexpr std::string_view kExpected = "a text file, such as a CSV table";
  refuse_signature(bytes, file, kExpected, FileKinds::kZip | FileKinds::kDocument);
  if (bytes.starts_with("\xFF\xFE") || bytes.starts_with("\xFE\xFF")) {
    if (auto converted = utf16_to_utf8(bytes)) return std::move(*converted);
    refuse_file(file, "begins like UTF-16, but isn't", "save it as UTF-8");
  }
  // No text has null bytes, but UTF-16 without a mark does.
  const std::size_t valid = std::min(utf8_prefix(bytes).size(), bytes.find('\0'));
  if (valid == bytes.size()) return bytes;
  refuse_signature(bytes, file, kExpected,
                   FileKinds::kNumpy | FileKinds::kGzip | FileKinds::kBinary);
  refuse_at(file, bytes, valid, "isn't UTF-8", "save it as UTF-8, which Excel calls \"CSV UTF-8\"");
}

std::string lowercase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if ('A' <= c && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::string_view trimmed(std::string_view text) {
  while (text.starts_with(' ') || text.starts_with('\t')) text.remove_prefix(1);
  while (text.ends_with(' ') || text.ends_with('\t')) text.remove_suffix(1);
  return text;
}

void refuse_at(const std::string& file, std::string_view text, std::size_t offset, std::string what,
               std::string_view allowed) {
  const auto [line, column] = place_in(text, offset);
  throw InputError(Problem{.file = file,
                           .line = line,
                           .column = column,
                           .what = std::move(what),
                           .allowed = std::string(allowed)});
}

TextTable::TextTable(std::string_view text, std::string file)
    : text_(text), file_(std::move(file)), lines_(text, text.size() - without_bom(text).size()) {
  const Lines all = lines_;
  detect_separator();
  lines_ = all;
  detect_decimal_sign();
  if (ambiguity_.is_error) reject(ambiguity_.offset, ambiguity_.text, Ambiguity::kAllowed);
}

std::optional<int> TextTable::find_header(const std::function<bool(const TextTable&)>& is_header) {
  const auto is_value = [&](const Field& field) {
    return split_number_and_unit(field.text).has_value();
  };
  const auto is_unit = [](const Field& field) {
    return field.text.empty() || field.text == "-" || !read_unit(field.text).usual.empty();
  };
  Lines header = lines_;
  std::optional<int> titles;
  std::optional<std::size_t> numbers;  // offset of the first line of numbers
  bool is_row = false;                 // whether the header so far is no comment
  bool is_closed = false;              // whether values follow it
  for (int rows = 0; rows <= kMaxTitles && !(is_row && is_closed) && next(!is_row);) {
    // A row of units below the header must not replace it.
    const bool has_values = std::ranges::any_of(row_, is_value) ||
                            (is_row && row_.size() > 1 && std::ranges::all_of(row_, is_unit));
    const bool may_be_header = !titles || !(is_comment() ? is_closed : has_values);
    if (may_be_header && is_header(*this)) {
      header = lines_;
      titles = rows;
      is_row = !is_comment();
      is_closed = false;
    } else if (!is_comment()) {
      is_closed |= titles && has_values;
      if (!numbers && is_line_of_numbers()) numbers = row_[0].offset;
    }
    if (!is_comment()) ++rows;
  }
  lines_ = header;
  if (!titles) return titles;
  if (numbers && *numbers < header.offset())
    reject(*numbers, "found a line of numbers above the header",
           "expected values below it; start a comment with #");
  split();
  return titles;
}

bool TextTable::lacks_index() const {
  TextTable below = *this;
  if (!below.next() || below.row_.size() != row_.size() + 1) return false;
  const Field& first = below.row_[0];
  if (first.is_quoted) return number(first.text).has_value();
  return separator_ == ' ' && row_.size() > 1 && (first.text == "0" || first.text == "1");
}

TextTable::Field TextTable::whole_row() const {
  if (row_.size() == 1) return row_[0];
  return {trimmed(lines_.line().substr(row_[0].offset - lines_.offset())), row_[0].offset};
}

// Excel's separator hints, such as sep=; also count as comments.
bool TextTable::is_comment() const {
  const std::string_view line = trimmed(lines_.line());
  if (line.starts_with("#N/A")) return false;  // a spreadsheet's missing value
  return line.starts_with('#') || line.starts_with('%') || line.starts_with("```") ||
         (line.starts_with("sep=") && line.size() <= 5);
}

bool TextTable::next(bool with_comments) {
  while (lines_.next()) {
    if (is_comment() && !with_comments) continue;
    read_row();
    if (std::ranges::any_of(row_, [](const Field& field) { return !field.text.empty(); }))
      return true;
  }
  row_.clear();
  return false;
}

// Picks the first of semicolon, tab and comma that occurs in at least half of the rows, and
// otherwise spaces. Space-separated numbers may also contain commas or tabs, as in "1 2 0,5". Tabs
// count as spaces if only half of the rows have them.
void TextTable::detect_separator() {
  struct Seen {
    char separator;
    int rows = 0, at_the_end = 0;
  };
  Seen all[] = {{';'}, {'\t'}, {','}};
  int rows = 0;
  for (int seen = 0; seen < kFirstRows && lines_.next(); ++seen) {
    if (is_comment() || trimmed(lines_.line()).find_first_of(" \t,;") == std::string_view::npos)
      continue;
    ++rows;
    for (Seen& one : all) {
      separator_ = one.separator;
      split();
      if (row_.size() < 2) continue;
      const bool apart_by_blanks = one.separator != ';' && is_row_of_numbers(lines_.line()) &&
                                   std::ranges::any_of(row_, [](const Field& field) {
                                     return field.text.find_first_of(kBlanks) != field.text.npos;
                                   });
      if (apart_by_blanks) continue;
      ++one.rows;
      if (row_.back().text.empty()) ++one.at_the_end;
    }
  }
  const auto* chosen = std::ranges::find_if(all, [&](const Seen& one) {
    return one.rows > 0 && (one.separator == '\t' ? 2 * one.rows > rows : 2 * one.rows >= rows);
  });
  separator_ = chosen == std::end(all) ? ' ' : chosen->separator;
  ends_empty_ = chosen != std::end(all) && chosen->at_the_end == chosen->rows;
}

// An unclosed quote may be closed on one of the following lines.
void TextTable::read_row() {
  constexpr int kMaxLines = 20;
  const auto is_open = [](const Field& field) {
    return !field.is_quoted && field.text.starts_with('"');
  };
  split();
  if (is_comment() || !std::ranges::any_of(row_, is_open)) return;
  const Lines one = lines_;
  const auto is_even = [&] { return std::ranges::count(lines_.line(), '"') % 2 == 0; };
  for (int more = 1; more < kMaxLines && lines_.join_next(); ++more) {
    if (!is_even()) continue;
    split();
    if (!std::ranges::any_of(row_, is_open)) return;
  }
  lines_ = one;
  split();
}

bool TextTable::continues_with_unit(const Field& field) const {
  if (!units_from_ || separator_ != ' ' || row_.empty() || row_.back().is_quoted || field.is_quoted)
    return false;
  return field.text.find_first_of("([") == 0 ||
         (row_.size() > *units_from_ && !read_unit(field.text).usual.empty() &&
          number(row_.back().text));
}

void TextTable::split() {
  const std::string_view line = lines_.line();
  row_.clear();
  for (std::size_t at = is_comment() ? line.find_first_not_of(" #%") : 0; at <= line.size();) {
    if (separator_ == ' ') {
      at = line.find_first_not_of(kBlanks, at);
      if (at == std::string_view::npos || (at > 0 && line[at] == '#')) break;
    }
    const Field field = field_at(at);
    if (continues_with_unit(field))
      row_.back().text =
          text_.substr(row_.back().offset, field.offset + field.text.size() - row_.back().offset);
    else
      row_.push_back(field);
  }
  if (ends_empty_ && !row_.empty() && row_.back().text.empty()) row_.pop_back();
}

// Returns the position of the next separator outside braces, or the end of the line.
std::size_t TextTable::separator_from(std::size_t at) const {
  const std::string_view line = lines_.line();
  for (; at < line.size(); ++at) {
    const char c = line[at];
    if (c == separator_ || (separator_ == ' ' && c == '\t')) return at;
    if (c == '{') at = std::min(line.find('}', at), line.size() - 1);
  }
  return line.size();
}

// If a quoted field begins at `at`, returns the position after its closing quote. Otherwise returns
// `at`; a leading quote is then an ordinary character, as in 't Hooft.
std::size_t TextTable::after_quoted(std::size_t at) const {
  const std::string_view line = lines_.line();
  if (at >= line.size() || (line[at] != '"' && line[at] != '\'')) return at;
  std::size_t last = line.find(line[at], at + 1);
  while (last != std::string_view::npos && last + 1 < line.size() && line[last + 1] == line[at])
    last = line.find(line[at], last + 2);
  if (last == std::string_view::npos) return at;
  const std::string_view rest = line.substr(last + 1, separator_from(last + 1) - last - 1);
  return trimmed(rest).empty() ? last + 1 : at;
}

// Parses the field at `at`, and advances `at` past the following separator.
TextTable::Field TextTable::field_at(std::size_t& at) {
  const std::string_view line = lines_.line();
  // Don't skip tabs if they are the separator, because the field may be empty.
  const std::string_view blanks = separator_ == '\t' ? " " : kBlanks;
  const std::size_t first = std::min(line.find_first_not_of(blanks, at), line.size());
  const std::size_t quoted = after_quoted(first);
  const std::size_t end = separator_from(std::max(at, quoted));
  Field field{trimmed(line.substr(at, end - at)), lines_.offset() + first};
  at = end + 1;
  if (quoted == first) return field;
  const char mark = line[first];
  field.is_quoted = true;
  field.text = field.text.substr(1, field.text.size() - 2);
  if (!field.text.contains(mark)) return field;
  std::string& text = unquoted_.emplace_back();
  for (std::size_t i = 0; i < field.text.size(); ++i) {
    text += field.text[i];
    if (field.text[i] == mark) ++i;
  }
  field.text = text;
  return field;
}

std::string csv_field(const std::string& text) {
  const bool is_formula = !text.empty() && !parse_number<double>(text) &&
                          std::string_view("=+-@\t\r").find(text[0]) != std::string::npos;
  std::string shown = (is_formula ? "'" : "") + text;
  if (shown.find_first_of(",\"\r\n") == std::string::npos) return shown;
  std::string field = "\"";
  for (const char c : shown) field += c == '"' ? std::string("\"\"") : std::string(1, c);
  return field + '"';
}

}  // namespace consim::base
