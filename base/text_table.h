// Parser for delimited text (CSV, TSV): fields separated by semicolons, tabs, commas or spaces.
//
//   TextTable table("source;target;weight\n1;2;0,5\n");
//   table.next();  table.row()[2].text;              // "weight"
//   table.next();  table.number(table.row()[2]);     // 0.5
//
// The separator is detected from the first rows. A separator inside quotes or braces is part of its
// field. Enclosing quotes are stripped, a doubled quote inside them stands for one, and a quoted
// field may span several lines.
//
// Whether "1.200" and "1,200" have a decimal sign or a thousands separator is decided once per
// table, by its numbers that leave no doubt, such as "0,5" or "1,200,000". If it has none, both are
// decimal signs, except that "1,200" isn't a number in a comma-separated table. Readers pass
// ambiguity() on to the user. Spaces and apostrophes may also separate thousands.
//
// The parser skips a byte-order mark, comments (lines that start with # or %, and in
// space-separated tables everything from a field that starts with #), Markdown code fences (```),
// empty rows, and an empty last field if all rows have one.
//
// Complexity: at most two passes. Memory: one row, plus the fields that contain escaped quotes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <filesystem>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace consim::base {

/// Reads a whole file. UTF-16 with a byte-order mark (Excel's "Unicode Text", PowerShell's output)
/// is converted to UTF-8. Throws InputError like read_text_file (base/files.h), for text in any
/// other encoding, and for binary formats such as spreadsheets, with advice on how to export them.
std::string read_table_file(const std::filesystem::path& file, std::size_t max_bytes);
/// Does the same for the content of a file.
std::string table_text(std::string bytes, const std::string& file);

/// Converts ASCII letters to lowercase.
std::string lowercase(std::string_view text);
/// Removes spaces and tabs from both ends.
std::string_view trimmed(std::string_view text);

// Iteration over the lines of a text, and line and column numbers for error messages.
//
//   Lines lines(text);
//   while (lines.next()) use(lines.line(), lines.offset());
//
//   place_in("a\nbc", 3);      // line 2, column 2

/// Returns `text` without a leading UTF-8 byte-order mark.
inline std::string_view without_bom(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  return text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
}

/// Returns the line terminator: '\r' if the text has '\r' but no '\n' (Excel's Macintosh CSV),
/// otherwise '\n'. O(first line).
inline char line_end(std::string_view text) {
  return !text.contains('\n') && text.contains('\r') ? '\r' : '\n';
}

/// Iterates over lines, without their terminators ("\n", "\r\n" or "\r"). The text must outlive
/// this object.
class Lines {
 public:
  /// `begin` is the offset of the first line.
  explicit Lines(std::string_view text, std::size_t begin = 0)
      : text_(text), newline_(line_end(text)), end_(begin) {}
  bool next() {
    if (end_ >= text_.size()) return false;
    begin_ = end_;
    number_ = count_ + 1;
    end_at(std::min(text_.find(newline_, begin_), text_.size()));
    return true;
  }
  /// Appends the next line to the current one. Returns false if there is none.
  bool join_next() {
    if (end_ >= text_.size()) return false;
    end_at(std::min(text_.find(newline_, end_), text_.size()));
    return true;
  }
  std::string_view line() const { return line_; }
  /// Returns the offset of the current line in the text.
  std::size_t offset() const { return begin_; }
  int number() const { return number_; }

 private:
  void end_at(std::size_t newline) {
    line_ = text_.substr(begin_, newline - begin_);
    if (line_.ends_with('\r')) line_.remove_suffix(1);
    end_ = newline + 1;
    ++count_;
  }

  std::string_view text_, line_;
  char newline_;
  std::size_t begin_ = 0, end_ = 0;
  int number_ = 0, count_ = 0;
};

struct TextPlace {
  int line = 1, column = 1;
};

/// Returns the line and column of text[offset]. O(offset).
inline TextPlace place_in(std::string_view text, std::size_t offset) {
  const std::string_view before = text.substr(0, std::min(offset, text.size()));
  const char end = line_end(text);
  const std::size_t newline = before.rfind(end);
  const std::size_t start = newline == std::string_view::npos ? 0 : newline + 1;
  return {static_cast<int>(std::ranges::count(before, end)) + 1,
          static_cast<int>(before.size() - start) + 1};
}

/// Throws an InputError with the line and column of text[offset]. O(offset).
[[noreturn]] void refuse_at(const std::string& file, std::string_view text, std::size_t offset,
                            std::string what, std::string_view allowed);

class TextTable {
 public:
  struct Field {
    std::string_view text = {};  ///< trimmed; valid for the lifetime of the table
    std::size_t offset = 0;      ///< position in the whole text
    bool is_quoted = false;
  };

  /// A note on how a number such as "1.200" is read.
  struct Ambiguity {
    static constexpr const char* kAllowed = "expected one decimal sign and no thousands separators";
    std::string text = {};  ///< empty if there is no doubt
    std::size_t offset = 0;
    bool is_error = false;  ///< whether the table contradicts itself
  };

  /// The text must outlive the table. Throws InputError, which names `file`, if the numbers
  /// contradict each other about the decimal sign.
  explicit TextTable(std::string_view text, std::string file = "");
  [[noreturn]] void reject(std::size_t offset, std::string what, std::string_view allowed) const {
    refuse_at(file_, text_, offset, std::move(what), allowed);
  }

  /// Keeps spaces from splitting "latency (ms)" and, from the given column on, "5 ms".
  void keep_units(std::size_t first_column) { units_from_ = first_column; }
  /// Advances to the header, and returns the number of titles above it. It is the last row before
  /// the values that `is_header` accepts or, without one, such a comment, as numpy.savetxt writes
  /// it. Stays at the start and returns nullopt if there is none. Rejects numbers among the titles.
  std::optional<int> find_header(const std::function<bool(const TextTable&)>& is_header);
  /// Returns whether the next row starts with an index for which the current one, a header, has no
  /// field, as in R's files and in aligned text.
  bool lacks_index() const;

  /// Advances to the next row, which on request may be a comment, without its # or %. Returns false
  /// at the end of the table.
  bool next(bool with_comments = false);
  bool is_comment() const;
  std::span<const Field> row() const { return row_; }
  /// Returns the row as a single field.
  Field whole_row() const;
  /// Returns the number of the row's first line.
  int line() const { return lines_.number(); }
  /// Returns the detected separator: semicolon, tab, comma or space.
  char separator() const { return separator_; }

  /// Parses a finite number. Returns nullopt for any other text.
  std::optional<double> number(std::string_view text) const;
  /// Gives the leading number of a field a decimal point, and removes its thousands separators.
  std::string with_point(std::string_view text) const;
  const Ambiguity& ambiguity() const { return ambiguity_; }
  /// Returns whether the current line is a number or starts with two, whatever separates them. Such
  /// a line is never a title.
  bool is_line_of_numbers() const;

 private:
  void read_row();
  bool continues_with_unit(const Field& field) const;
  void split();
  Field field_at(std::size_t& at);
  std::size_t separator_from(std::size_t at) const;
  std::size_t after_quoted(std::size_t at) const;
  void detect_separator();
  void detect_decimal_sign();

  std::string_view text_;
  std::string file_;
  Lines lines_;
  std::optional<std::size_t> units_from_;
  char separator_ = ' ';
  bool ends_empty_ = false;  ///< all rows end with a separator
  char decimal_sign_ = 0;    ///< 0 if the numbers leave it open
  Ambiguity ambiguity_;
  std::vector<Field> row_;
  std::deque<std::string> unquoted_;  ///< storage for fields with escaped quotes
};

/// Escapes a field for a CSV file. Quotes it if it contains commas, quotes or line breaks, and
/// prefixes an apostrophe if a spreadsheet would interpret it as a formula.
std::string csv_field(const std::string& text);

}  // namespace consim::base
