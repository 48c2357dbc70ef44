// Simulated time, in integer nanoseconds.
//
// A Time is a point on `SimulatedClock`, which has no `now()`: only the engine advances time, by
// popping events. A Duration is a difference of Times. Both are 64-bit integers (range ±292 years),
// so sums are exact and a result can't depend on the order of additions.
//
//   Duration step = *parse_duration("12 ms");       // 12,000,000 ns
//   Time end = kStart + 3 * step;
//   seconds(end) == 0.036;  to_string(step) == "12 ms";
//
// Rounding rule of the whole project: a modeled duration (bytes / bandwidth, work / speed, a
// jittered compute time) is computed in double and rounded ONCE to the nearest nanosecond (ties
// away from zero) by `round_seconds`; from there on only integers are added. Formulas therefore
// hold to the nanosecond.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace consim::base {

using Duration = std::chrono::duration<std::int64_t, std::nano>;

struct SimulatedClock {
  using rep = std::int64_t;
  using period = std::nano;
  using duration = Duration;
  using time_point = std::chrono::time_point<SimulatedClock>;
  static constexpr bool is_steady = true;
};

using Time = SimulatedClock::time_point;

inline constexpr Time kStart{};
/// Exclusive upper bound on times: 2^62 ns, 146 years.
inline constexpr Time kEndOfTime{Duration{std::int64_t{1} << 62}};

/// Maximum modeled duration: 2^60 ns, 36 years. Adding a few of these to any time can't overflow.
inline constexpr Duration kMaxModeledDuration{std::int64_t{1} << 60};

struct Interval {
  Time begin = kStart, end = kStart;
};

/// Rounds to the nearest nanosecond. Requires a finite value of at most kMaxModeledDuration.
Duration round_seconds(double seconds);

constexpr double seconds(Duration d) { return static_cast<double>(d.count()) / 1e9; }
constexpr double seconds(Time t) { return seconds(t.time_since_epoch()); }

/// Describes the syntax of `parse_duration`, for error messages.
inline constexpr std::string_view kDurationSyntax =
    "a number and a unit (ns, us, ms, s, min or h), such as \"12 ms\"";

/// Parses a duration such as "5 us", "0.5 ms" or "1e-3 s". Returns nullopt if the text is
/// malformed, or the value is negative, not finite or out of the clock's range.
std::optional<Duration> parse_duration(std::string_view text);

/// Returns the shortest exact representation, such as "12 ms" or "1500 ns", so that
/// parse_duration(to_string(d)) == d for d >= 0.
std::string to_string(Duration d);
/// Formats a time in seconds with nine decimals: "0.036000000 s".
std::string to_string(Time t);

}  // namespace consim::base
