// Quantities with units, and their parsing and formatting: "32 MiB", "10 Gbit/s", "15.7 TFLOP/s".
// Text is parsed once, when input is read. Internally, a number always carries its unit in its type
// or its name.
//
//   Bytes size = *parse_bytes("4 MiB");                    // 4,194,304 bytes
//   Bandwidth link = *parse_bandwidth("10 Gbit/s");        // 1.25e9 bytes per second
//   Duration wire = transfer_time(size, link);             // nearest nanosecond
//
// Prefixes: k M G T are powers of 1000, Ki Mi Gi Ti powers of 1024. B means bytes, bit means bits.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"

namespace consim::base {

struct Bytes {
  std::int64_t count = 0;
  auto operator<=>(const Bytes&) const = default;
};

/// A positive rate in bytes per second. If it is infinite, a transfer costs only the latency.
struct Bandwidth {
  double bytes_per_second = 0;
  auto operator<=>(const Bandwidth&) const = default;
};

/// Floating-point operations per second.
struct FlopRate {
  double flop_per_second = 0;
  auto operator<=>(const FlopRate&) const = default;
};

inline constexpr std::string_view kBytesSyntax =
    "a number and a unit (B, kB, MB, GB, TB, KiB, MiB, GiB or TiB), such as \"4 MiB\"";
inline constexpr std::string_view kBandwidthSyntax =
    "a number and a unit (kbit/s, Mbit/s, Gbit/s, kB/s, MB/s or GB/s), such as \"10 Gbit/s\"";
inline constexpr std::string_view kFlopRateSyntax =
    "a number and a unit (GFLOP/s or TFLOP/s), such as \"15.7 TFLOP/s\"";

/// Returns nullopt if the text is malformed, negative or a fractional number of bytes.
std::optional<Bytes> parse_bytes(std::string_view text);
/// Returns nullopt if the text is malformed, or the value is not positive and finite.
std::optional<Bandwidth> parse_bandwidth(std::string_view text);
std::optional<FlopRate> parse_flop_rate(std::string_view text);

/// Formats a size exactly, so that it parses back to the same value: "4 MiB", "1500 B".
std::string to_string(Bytes size);
/// Returns the shortest text that parses back to the same value: "10 Gbit/s".
std::string to_string(Bandwidth rate);
std::string to_string(FlopRate rate);
/// Formats a byte count for a reader, such as "1.217 GB", with `digits` >= 1 significant digits.
std::string bytes_text(double bytes, int digits = 4);

/// Returns a / b, rounded up. Requires a >= 0 and b > 0.
constexpr std::int64_t divide_up(std::int64_t a, std::int64_t b) { return a / b + (a % b != 0); }

/// Returns size / rate, rounded to the nearest nanosecond. It must not exceed kMaxModeledDuration.
Duration transfer_time(Bytes size, Bandwidth rate);

/// The meaning of a unit's spelling.
struct UnitReading {
  std::string usual = {};  ///< empty if the text is no unit
  /// Whether the letter case leaves a doubt: "MBPS" and "mb/s" may count bits or bytes, and "US"
  /// may be a place. Scenarios reject such units, and tables read them with a note.
  bool is_doubtful = false;
};

/// The grammar of units, for scenarios and tables alike. Letter case only tells b from B.
///
///   time       [n | u | µ | m | nano | micro | milli] (s | sec | second), min, h, and plurals
///   size       [k | M | G | T | Ki | Mi | Gi | Ti | kilo | mega | giga | tera] (B | byte | bytes)
///   bandwidth  a size, or one in b | bit | bits, then (/ | p | _ | per) and (s | sec | second)
UnitReading read_unit(std::string_view spelling);

/// A finite decimal number and its unit, without the spaces between them: "12 ms" is {12, "ms"}.
/// Alternative spellings of units are normalized: µs becomes us, Gb/s becomes Gbit/s.
struct NumberAndUnit {
  double value = 0;
  std::string unit;
  std::optional<std::int64_t> whole;  ///< the exact value, if written as an integer
};
std::optional<NumberAndUnit> split_number_and_unit(std::string_view text);

/// Returns `number` times `factor`: exactly if the number is written as an integer, otherwise
/// rounded to the nearest integer. Returns nullopt if the product is 2^63 or more. Both must be
/// nonnegative.
std::optional<std::int64_t> multiply(const NumberAndUnit& number, std::int64_t factor);

}  // namespace consim::base
