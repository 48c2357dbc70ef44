#include "base/quantity.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <initializer_list>
#include <span>
#include <string>

#include "base/c_locale.h"
#include "base/text_table.h"

namespace consim::base {
namespace {

struct Unit {
  std::string_view name;
  double factor;
};

// Sizes are printed in the first unit that divides them, so those after B are only read.
constexpr std::array kByteUnits = {
    Unit{"GiB", 1073741824.0}, Unit{"MiB", 1048576.0}, Unit{"KiB", 1024.0}, Unit{"GB", 1e9},
    Unit{"MB", 1e6},           Unit{"kB", 1e3},        Unit{"B", 1.0},      Unit{"TiB", 0x1p40},
    Unit{"TB", 1e12}};
constexpr std::array kBandwidthUnits = {
    Unit{"Gbit/s", 1.25e8}, Unit{"Mbit/s", 1.25e5}, Unit{"kbit/s", 125.0}, Unit{"GB/s", 1e9},
    Unit{"MB/s", 1e6},      Unit{"kB/s", 1e3},      Unit{"bit/s", 0.125},  Unit{"B/s", 1.0}};
// These are read but never printed.
constexpr std::array kOtherBandwidthUnits = {Unit{"TB/s", 1e12}, Unit{"Tbit/s", 1.25e11},
                                             Unit{"GiB/s", 0x1p30}, Unit{"MiB/s", 0x1p20},
                                             Unit{"KiB/s", 0x1p10}};
constexpr std::array kFlopUnits = {Unit{"TFLOP/s", 1e12}, Unit{"GFLOP/s", 1e9},
                                   Unit{"MFLOP/s", 1e6}, Unit{"FLOP/s", 1.0}};

using Spellings = std::initializer_list<std::string_view>;

// Removes the first of the words that starts the text, and returns it.
std::string_view take_prefix(std::string_view& text, Spellings words) {
  for (const std::string_view word : words)
    if (text.starts_with(word)) {
      text.remove_prefix(word.size());
      return word;
    }
  return {};
}

bool is_any_of(std::string_view text, Spellings words) {
  return std::ranges::count(words, text) > 0;
}
bool is_second(std::string_view text) {
  return is_any_of(text, {"s", "sec", "secs", "second", "seconds"});
}

// `rest` is `spelling` in lowercase.
UnitReading read_data_unit(std::string_view spelling, std::string_view rest) {
  const auto prefix = take_prefix(
      rest, {"kilo", "mega", "giga", "tera", "ki", "mi", "gi", "ti", "k", "m", "g", "t"});
  const auto word = take_prefix(rest, {"bytes", "byte", "bits", "bit", "b"});
  const auto per = take_prefix(rest, {"/", " / ", " per ", "_per_", "_", "p"});
  if (word.empty() || (per.empty() ? !rest.empty() : !is_second(rest))) return {};
  // A text that was converted to one case has lost the difference between b and B. "mbps" and
  // "MBPS" are customary for bits.
  const bool is_capital = spelling[prefix.size()] == 'B';
  const bool is_upper = is_capital && !per.empty() && spelling.back() != rest.back();
  const bool is_lower = !is_capital && per != "p" && spelling.find_first_of("mgt") == 0;
  const bool is_bytes =
      word == "b" ? is_capital && !(is_upper && per == "p") : word.starts_with("byte");
  if (per.empty() && !is_bytes) return {};
  std::string usual(prefix.substr(0, prefix.size() == 2 ? 2 : 1));
  if (!usual.empty() && usual != "k") usual[0] = static_cast<char>(usual[0] - 'a' + 'A');
  return {usual + (is_bytes ? "B" : "bit") + (per.empty() ? "" : "/s"),
          word == "b" && (is_upper || is_lower)};
}

std::optional<double> parse_with(std::string_view text, std::span<const Unit> units) {
  const auto number = split_number_and_unit(text);
  if (!number) return std::nullopt;
  for (const Unit& unit : units)
    if (unit.name == number->unit) return number->value * unit.factor;
  return std::nullopt;
}

bool parses_back(std::string_view text, double value, std::span<const Unit> units) {
  const auto parsed = parse_with(text, units);
  return parsed && *parsed == value;
}

// Formats with the first unit that gives a number of at least 1 and parses back exactly. Falls back
// to the last unit, which is the base unit.
std::string print_with(double value, std::span<const Unit> units) {
  for (const Unit& unit : units) {
    const std::string text = fmt::format("{} {}", value / unit.factor, unit.name);
    if (value >= unit.factor && parses_back(text, value, units)) return text;
  }
  return fmt::format("{} {}", value, units.back().name);
}

// Replaces a decimal comma with a point. A comma followed by exactly three digits could be a
// thousands separator and is left unchanged, unless the integer part is zero.
std::string with_point(std::string_view text) {
  std::string changed(text);
  const std::size_t comma = text.find(',');
  if (comma == std::string_view::npos) return changed;
  const std::size_t end = text.find_first_not_of("0123456789", comma + 1);
  const std::size_t digits = std::min(end, text.size()) - comma - 1;
  const bool has_thousands = text.substr(0, comma).find_first_of("123456789") != text.npos;
  if (digits > 0 && (digits != 3 || !has_thousands)) changed[comma] = '.';
  return changed;
}

bool positive_and_finite(double value) { return value > 0 && std::isfinite(value); }

}  // namespace

UnitReading read_unit(std::string_view spelling) {
  if (spelling == "GbE") return {"Gbit/s"};
  if (spelling == "GFLOPS" || spelling == "TFLOPS") return {spelling[0] + std::string("FLOP/s")};
  const std::string lower = lowercase(spelling);
  if (is_any_of(lower, {"min", "mins", "minute", "minutes"})) return {"min"};
  if (spelling == "h" || is_any_of(lower, {"hr", "hrs", "hour", "hours"})) return {"h"};
  std::string_view rest = lower;
  // The micro sign, and the Greek letter in both cases.
  const bool is_micro = !take_prefix(rest, {"micro", "u", "µ", "μ", "Μ"}).empty();
  const auto prefix = is_micro ? "u" : take_prefix(rest, {"nano", "milli", "n", "m"}).substr(0, 1);
  if (!is_second(rest)) return read_data_unit(spelling, lower);
  return {std::string(prefix) + 's', spelling == "US"};
}

std::optional<NumberAndUnit> split_number_and_unit(std::string_view text) {
  text = trimmed(text);
  NumberAndUnit result;
  const std::string number = with_point(text);
  const char *const begin = number.data(), *const end = begin + number.size();
  const auto [rest, error] = std::from_chars(begin, end, result.value);
  if (error != std::errc{} || !std::isfinite(result.value)) return std::nullopt;
  std::int64_t whole = 0;
  if (const auto read = std::from_chars(begin, end, whole);
      read.ec == std::errc{} && read.ptr == rest)
    result.whole = whole;
  text = trimmed(text.substr(static_cast<std::size_t>(rest - begin)));
  const UnitReading unit = read_unit(text);
  result.unit = unit.usual.empty() || unit.is_doubtful ? text : unit.usual;
  return result;
}

std::optional<std::int64_t> multiply(const NumberAndUnit& number, std::int64_t factor) {
  if (number.whole) {
    std::int64_t product = 0;
    if (__builtin_mul_overflow(*number.whole, factor, &product)) return std::nullopt;
    return product;
  }
  const double product = number.value * static_cast<double>(factor);
  if (!(product < 0x1p63)) return std::nullopt;
  return std::llround(product);
}

std::optional<Bytes> parse_bytes(std::string_view text) {
  const auto number = split_number_and_unit(text);
  if (!number || number->value < 0) return std::nullopt;
  for (const Unit& unit : kByteUnits) {
    if (unit.name != number->unit) continue;
    const auto count = multiply(*number, static_cast<std::int64_t>(unit.factor));
    // 1.001 kB is 1001 B although the product of the doubles is not: allow for its rounding.
    const double exact = number->value * unit.factor;
    if (!count || std::abs(exact - std::round(exact)) > 0x1p-51 * exact) return std::nullopt;
    return Bytes{*count};
  }
  return std::nullopt;
}

std::optional<Bandwidth> parse_bandwidth(std::string_view text) {
  auto value = parse_with(text, kBandwidthUnits);
  if (!value) value = parse_with(text, kOtherBandwidthUnits);
  if (!value || !positive_and_finite(*value)) return std::nullopt;
  return Bandwidth{*value};
}

std::optional<FlopRate> parse_flop_rate(std::string_view text) {
  const auto value = parse_with(text, kFlopUnits);
  if (!value || !positive_and_finite(*value)) return std::nullopt;
  return FlopRate{*value};
}

std::string to_string(Bytes size) {
  for (const Unit& unit : kByteUnits) {
    const auto factor = static_cast<std::int64_t>(unit.factor);
    if (size.count != 0 && size.count % factor == 0)
      return fmt::format("{} {}", size.count / factor, unit.name);
  }
  return fmt::format("{} B", size.count);
}

std::string to_string(Bandwidth rate) { return print_with(rate.bytes_per_second, kBandwidthUnits); }
std::string to_string(FlopRate rate) { return print_with(rate.flop_per_second, kFlopUnits); }

std::string bytes_text(double bytes, int digits) {
  constexpr std::array kUnits = {"B", "kB", "MB", "GB", "TB", "PB"};
  // Rounds first, because rounding may carry into the next unit.
  bytes = rounded(bytes, digits);
  std::size_t unit = 0;
  for (; std::abs(bytes) >= 1000 && unit + 1 < kUnits.size(); ++unit) bytes /= 1000;
  return fmt::format("{:.{}g} {}", bytes, std::max(digits, 3), kUnits[unit]);
}

Duration transfer_time(Bytes size, Bandwidth rate) {
  return round_seconds(static_cast<double>(size.count) / rate.bytes_per_second);
}

}  // namespace consim::base
