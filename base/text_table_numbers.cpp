// The numbers of a TextTable: decimal signs and thousands separators.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/c_locale.h"
#include "base/text_table.h"

namespace consim::base {
namespace {

std::size_t leading_digits(std::string_view text) {
  const auto is_digit = [](char c) { return '0' <= c && c <= '9'; };
  return static_cast<std::size_t>(std::ranges::find_if_not(text, is_digit) - text.begin());
}

// Returns the thousands separator that starts the text, if exactly three digits follow it.
std::string_view leading_group_mark(std::string_view text) {
  for (const std::string_view mark : {".", ",", " ", "'", "’", "\u00A0", "\u2009", "\u202F"})
    if (text.starts_with(mark) && leading_digits(text.substr(mark.size())) == 3) return mark;
  return {};
}

// The parts of a text that starts with a number, such as "-1.200,5 ms".
struct WrittenNumber {
  explicit WrittenNumber(std::string_view text) {
    const std::size_t first = text.starts_with('-') || text.starts_with('+') ? 1 : 0;
    const std::size_t digits = leading_digits(text.substr(first));
    if (digits == 0) return;
    std::size_t at = first + digits;
    if (digits <= 3 && text[first] != '0') mark = leading_group_mark(text.substr(at));
    for (; !mark.empty() && leading_group_mark(text.substr(at)) == mark; ++groups)
      at += mark.size() + 3;
    if (is_ambiguous() && at < text.size() && (text[at] == 'e' || text[at] == 'E')) {
      at = first + digits;
      groups = 0;
      mark = {};
    }
    integer_end = at;
    if (at < text.size() && (text[at] == '.' || text[at] == ',')) {
      decimal_sign = text[at];
      decimals = leading_digits(text.substr(at + 1));
      at += 1 + decimals;
    }
    is_valid = !mark.starts_with(decimal_sign) && text.find_first_of(".,", at) == text.npos;
    is_in_sentence = text.find(' ', at + 1) != text.npos;
  }

  bool has_punctuated_groups() const { return mark == "." || mark == ","; }
  bool is_ambiguous() const { return groups == 1 && decimal_sign == 0 && has_punctuated_groups(); }
  /// Returns the decimal sign that the number proves, or 0. 10.100.100.200 may be an address.
  char evidence() const {
    if (decimals > 0) return decimal_sign;
    if (groups < 2 || !has_punctuated_groups() || (mark == "." && groups == 3)) return 0;
    return mark == "." ? ',' : '.';
  }

  std::string_view mark;  ///< the possible thousands separator
  std::size_t groups = 0, integer_end = 0, decimals = 0;
  char decimal_sign = 0;
  bool is_valid = false, is_in_sentence = false;
};

// The first number of each kind in a table.
struct NumberSurvey {
  void add(const TextTable::Field& field) {
    const WrittenNumber number(field.text);
    if (!number.is_valid || number.is_in_sentence) return;
    has_hundreds |= field.text.size() == 3 && number.integer_end == 3;
    if (number.evidence() == '.' && point.empty()) point = field.text.substr(0, 60);
    if (number.evidence() == ',' && comma.empty()) comma = field.text.substr(0, 60);
    TextTable::Field& open = number.mark == "." ? open_point : open_comma;
    if (number.is_ambiguous() && open.text.empty()) open = {field.text.substr(0, 60), field.offset};
  }

  std::string_view point, comma;            ///< these prove their decimal sign
  TextTable::Field open_point, open_comma;  ///< 1.200 and 1,200
  bool has_hundreds = false;
};

TextTable::Ambiguity ambiguity_in(const NumberSurvey& seen, char decimal_sign, char separator) {
  const bool is_point = decimal_sign == ',' || (decimal_sign == 0 && seen.open_comma.text.empty());
  const TextTable::Field& open = is_point ? seen.open_point : seen.open_comma;
  if (open.text.empty()) return {};
  const std::string_view sign = is_point ? "point" : "comma";
  const auto says = [&](std::string_view what, bool is_error = false) {
    return TextTable::Ambiguity{fmt::format("the {} in \"{}\" {}", sign, open.text, what),
                                open.offset, is_error};
  };
  if (decimal_sign != 0)
    return says(fmt::format("is read as a thousands separator, because of \"{}\"",
                            is_point ? seen.comma : seen.point));
  constexpr std::string_view kEither = "may be a decimal sign or a thousands separator";
  if (separator == ',') return is_point ? TextTable::Ambiguity() : says(kEither);
  if (!seen.point.empty())
    return says(fmt::format(R"({}, since the file has both "{}" and "{}")", kEither, seen.point,
                            seen.comma),
                true);
  if (!is_point && !seen.open_point.text.empty())
    return says(fmt::format("{}, like the point in \"{}\"", kEither, seen.open_point.text), true);
  // Spreadsheets that group thousands with points separate their fields with semicolons or tabs.
  if (is_point && separator != ';' && !(separator == '\t' && seen.has_hundreds)) return {};
  return says(fmt::format("is read as a decimal {}", sign));
}

}  // namespace

void TextTable::detect_decimal_sign() {
  const auto has = [&](char c) { return text_.contains(c); };
  const bool fields_may_have_commas = has(',') && (separator_ != ',' || has('"') || has('\''));
  if (!fields_may_have_commas && !has('.')) return;
  NumberSurvey seen;
  TextTable ahead = *this;
  while ((fields_may_have_commas || seen.point.empty()) && ahead.next())
    for (const Field& field : ahead.row()) seen.add(field);
  if (!seen.point.empty() && (seen.comma.empty() || separator_ == ',')) decimal_sign_ = '.';
  if (seen.point.empty() && !seen.comma.empty()) decimal_sign_ = ',';
  ambiguity_ = ambiguity_in(seen, decimal_sign_, separator_);
}

std::string TextTable::with_point(std::string_view text) const {
  std::string result(text);
  if (leading_digits(text) == text.size()) return result;
  const WrittenNumber number(text);
  if (!number.is_valid) return result;
  if (number.has_punctuated_groups() && number.decimal_sign == 0 &&
      (decimal_sign_ == 0 || number.mark.starts_with(decimal_sign_))) {
    if (number.is_ambiguous() && (decimal_sign_ != 0 || separator_ != ','))
      result[number.integer_end - 4] = '.';
    return result;
  }
  if (number.decimal_sign != 0) result[number.integer_end] = '.';
  if (number.groups == 0) return result;
  std::string integer = result.substr(0, number.integer_end);
  std::erase_if(integer, [&](char c) { return number.mark.contains(c); });
  return integer + result.substr(number.integer_end);
}

std::optional<double> TextTable::number(std::string_view text) const {
  std::string digits = with_point(text);
  if (digits.starts_with('+') && !digits.starts_with("+-")) digits.erase(0, 1);
  const auto value = parse_number<double>(digits);
  return value && std::isfinite(*value) ? value : std::nullopt;
}

bool TextTable::is_line_of_numbers() const {
  constexpr std::string_view kSeparators = " \t,;|\"";
  const std::string_view line = lines_.line();
  int numbers = 0;
  for (std::size_t at = 0; numbers < 2; ++numbers) {
    const std::size_t begin = line.find_first_not_of(kSeparators, at);
    if (begin == std::string_view::npos) break;
    at = line.find_first_of(kSeparators, begin);
    if (!number(line.substr(begin, at - begin))) return false;
  }
  return numbers > 0;
}

}  // namespace consim::base
