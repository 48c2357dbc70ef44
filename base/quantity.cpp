#include "base/quantity.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <iterator>
#include <span>
#include <string>
#include <utility>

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
constexpr std::array kOtherBandwidthUnits = {Unit{"TB/s", 1e12},   Unit{"Tbit/s", 1.25e11},
                                             Unit{"Gbps", 1.25e8}, Unit{"Mbps", 1.25e5},
                                             Unit{"kbps", 125.0},  Unit{"bps", 0.125}};
constexpr std::array kFlopUnits = {Unit{"TFLOP/s", 1e12}, Unit{"GFLOP/s", 1e9},
                                   Unit{"MFLOP/s", 1e6}, Unit{"FLOP/s", 1.0}};

// Alternative spellings of units. Lowercase b means bits, uppercase B means bytes.
constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {{"µs", "us"},
                                                                         {"μs", "us"},
                                                                         {"usec", "us"},
                                                                         {"microseconds", "us"},
                                                                         {"msec", "ms"},
                                                                         {"milliseconds", "ms"},
                                                                         {"nsec", "ns"},
                                                                         {"nanoseconds", "ns"},
                                                                         {"sec", "s"},
                                                                         {"secs", "s"},
                                                                         {"second", "s"},
                                                                         {"seconds", "s"},
                                                                         {"mins", "min"},
                                                                         {"minute", "min"},
                                                                         {"minutes", "min"},
                                                                         {"hr", "h"},
                                                                         {"hrs", "h"},
                                                                         {"hour", "h"},
                                                                         {"hours", "h"},
                                                                         {"byte", "B"},
                                                                         {"bytes", "B"},
                                                                         {"KB", "kB"},
                                                                         {"KB/s", "kB/s"},
                                                                         {"kb/s", "kbit/s"},
                                                                         {"Kb/s", "kbit/s"},
                                                                         {"Kbit/s", "kbit/s"},
                                                                         {"Kbps", "kbit/s"},
                                                                         {"Mb/s", "Mbit/s"},
                                                                         {"MBit/s", "Mbit/s"},
                                                                         {"mbit/s", "Mbit/s"},
                                                                         {"Gb/s", "Gbit/s"},
                                                                         {"GBit/s", "Gbit/s"},
                                                                         {"gbit/s", "Gbit/s"},
                                                                         {"GbE", "Gbit/s"},
                                                                         {"MBps", "MB/s"},
                                                                         {"GBps", "GB/s"},
                                                                         {"Kbits/sec", "kbit/s"},
                                                                         {"Mbits/sec", "Mbit/s"},
                                                                         {"Gbits/sec", "Gbit/s"},
                                                                         {"GFLOPS", "GFLOP/s"},
                                                                         {"TFLOPS", "TFLOP/s"}};

std::string_view usual_name(std::string_view unit) {
  const auto* other =
      std::ranges::find(kOtherNames, unit, &std::pair<std::string_view, std::string_view>::first);
  return other == std::end(kOtherNames) ? unit : other->second;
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

std::optional<NumberAndUnit> split_number_and_unit(std::string_view text) {
  const auto skip_blanks = [&] {
    while (!text.empty() && text.front() == ' ') text.remove_prefix(1);
    while (!text.empty() && text.back() == ' ') text.remove_suffix(1);
  };
  skip_blanks();
  NumberAndUnit result;
  const std::string number = with_point(text);
  const char *const begin = number.data(), *const end = begin + number.size();
  const auto [rest, error] = std::from_chars(begin, end, result.value);
  if (error != std::errc{} || !std::isfinite(result.value)) return std::nullopt;
  std::int64_t whole = 0;
  if (const auto read = std::from_chars(begin, end, whole);
      read.ec == std::errc{} && read.ptr == rest)
    result.whole = whole;
  text.remove_prefix(static_cast<std::size_t>(rest - begin));
  skip_blanks();
  result.unit = usual_name(text);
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
  const std::string rounded = fmt::format("{:.{}g}", bytes, digits);
  std::from_chars(rounded.data(), rounded.data() + rounded.size(), bytes);
  std::size_t unit = 0;
  for (; std::abs(bytes) >= 1000 && unit + 1 < kUnits.size(); ++unit) bytes /= 1000;
  return fmt::format("{:.{}g} {}", bytes, std::max(digits, 3), kUnits[unit]);
}

Duration transfer_time(Bytes size, Bandwidth rate) {
  return round_seconds(static_cast<double>(size.count) / rate.bytes_per_second);
}

}  // namespace consim::base
