// Conversions that don't depend on the locale, which a program that embeds consim may have set.
//
// strtod, stod and scanf follow LC_NUMERIC, so that they read "0.35" as 0 in German. isalpha,
// tolower and fnmatch follow LC_CTYPE. Use std::from_chars, fmt, the functions below, and the
// overloads that take std::locale::classic(). .ci/checks/caller.py enforces this.
//
//   rounded(0.024961, 3)   // 0.025
//   const CLocale neutral;   // for a library that consults the locale itself
#pragma once

#include <fmt/format.h>

#include <charconv>
#include <clocale>
#include <optional>
#include <string>
#include <string_view>

namespace consim::base {

/// Parses a number that fills the whole text. Returns nullopt for any other text, or if the number
/// is out of range.
template <class Number>
std::optional<Number> parse_number(std::string_view text) {
  Number value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// Rounds to `digits` significant decimal digits. Infinities, NaN and values that would overflow
/// are returned unchanged.
inline double rounded(double value, int digits) {
  const std::string text = fmt::format("{:.{}g}", value, digits);
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

/// Selects the C locale for the calling thread during its lifetime. Don't call the user's code
/// meanwhile.
class CLocale {
 public:
  CLocale() {
    static const locale_t kLocale = newlocale(LC_ALL_MASK, "C", nullptr);
    before_ = uselocale(kLocale);
  }
  CLocale(const CLocale&) = delete;
  CLocale& operator=(const CLocale&) = delete;
  ~CLocale() { uselocale(before_); }

 private:
  locale_t before_;
};

}  // namespace consim::base
