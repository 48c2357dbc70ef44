#include "base/description/format.h"

#include <fmt/format.h>

#include <algorithm>

namespace consim::description {
namespace {

Table range_schema(const NumberRange& range) {
  Table schema = keywords({{"type", "number"}});
  const auto bound = [&](const char* keyword, double value) {
    if (std::isfinite(value)) schema.set(keyword, {value, {}});
  };
  bound("minimum", range.least);
  bound("exclusiveMinimum", range.above);
  bound("maximum", range.most);
  bound("exclusiveMaximum", range.below);
  return schema;
}

std::string range_text(const NumberRange& range) {
  const bool low = std::isfinite(range.least) || std::isfinite(range.above);
  const bool high = std::isfinite(range.most) || std::isfinite(range.below);
  const bool open_low = std::isfinite(range.above);
  const bool open_high = std::isfinite(range.below);
  const double bottom = open_low ? range.above : range.least;
  const double top = open_high ? range.below : range.most;
  if (low && high)
    return fmt::format("a number in {}{}, {}{}", open_low ? '(' : '[', bottom, top,
                       open_high ? ')' : ']');
  if (low) return fmt::format("a number {} {}", open_low ? ">" : ">=", bottom);
  if (high) return fmt::format("a number {} {}", open_high ? "<" : "<=", top);
  return "a finite number";
}

bool printable(const std::string& text) {
  return std::ranges::none_of(text, [](char c) {
    const auto code = static_cast<unsigned char>(c);
    return code < 0x20 || code == 0x7f;
  });
}

constexpr const char* kTime = "ns|us|ms|s|min|h";
constexpr const char* kSize = "([kMG]|[KMG]i)?B";
constexpr const char* kRate = "[kMG]?((bit|B)/s|bps)";
constexpr const char* kFlops = "[MGT]?FLOP/s";

Table quantity_schema(const std::string& units) {
  return pattern_schema(" *[0-9.]+([eE][-+]?[0-9]+)? *(" + units + ") *");
}

template <class Q>
Format<Q> quantity(const Allowed& allowed, std::optional<Q> (*parse)(std::string_view)) {
  return plain_format<Q>(
      allowed,
      [parse](const Value& value, const At&) {
        const auto* text = value.get<std::string>();
        return text == nullptr ? std::nullopt : parse(*text);
      },
      [](const Q& found) { return Value{base::to_string(found), {}}; });
}

}  // namespace

void At::problem(const Place& place, base::Problem problem) const {
  problem.key = key;
  reading.report.add(place, std::move(problem));
}

bool At::unexpected(const Value& value, const std::string& allowed,
                    const std::string& suggestion) const {
  problem(value.place, {.what = "found " + found_text(value),
                        .allowed = "expected " + allowed,
                        .suggestion = suggestion});
  return false;
}

Allowed integer_range(std::int64_t least, std::int64_t most) {
  Table schema = keywords({{"type", "integer"}, {"minimum", least}});
  if (most == std::numeric_limits<std::int64_t>::max())
    return {fmt::format("an integer >= {}", least), schema};
  schema.set("maximum", {most, {}});
  if (least == most) return {fmt::format("{}", least), schema};
  return {fmt::format("an integer from {} to {}", least, most), schema};
}

std::string one_of_text(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " or " : ", ";
    text += '"' + names[i] + '"';
  }
  return text;
}

Format<double> number(const NumberRange& range) {
  return plain_format<double>(
      {range_text(range), range_schema(range)},
      [range](const Value& value, const At&) -> std::optional<double> {
        const std::optional<double> found = as_number(value);
        if (!found || !std::isfinite(*found) || *found < range.least || *found <= range.above ||
            *found > range.most || *found >= range.below)
          return std::nullopt;
        return found;
      },
      [](const double& found) { return Value{found, {}}; });
}

Format<bool> flag() {
  return plain_format<bool>(
      {"true or false", keywords({{"type", "boolean"}})},
      [](const Value& value, const At&) {
        const bool* found = value.get<bool>();
        return found == nullptr ? std::nullopt : std::optional(*found);
      },
      [](const bool& found) { return Value{found, {}}; });
}

Format<std::string> any_text() {
  return plain_format<std::string>(
      {"a quoted string", keywords({{"type", "string"}})},
      [](const Value& value, const At&) {
        const auto* text = value.get<std::string>();
        return text == nullptr ? std::nullopt : std::optional(*text);
      },
      [](const std::string& text) { return Value{text, {}}; });
}

Format<std::string> file_name() {
  return plain_format<std::string>(
      {"a string of 1 to 200 characters without \"/\"",
       pattern_schema("[^/\\x00-\\x1f\\x7f]{1,200}")},
      [](const Value& value, const At&) -> std::optional<std::string> {
        const auto* text = value.get<std::string>();
        if (text == nullptr || !is_file_name(*text)) return std::nullopt;
        return *text;
      },
      [](const std::string& text) { return Value{text, {}}; });
}

bool is_file_name(const std::string& text) {
  return !text.empty() && text.size() <= 200 && !text.contains('/') && printable(text);
}

Format<std::string> path(const std::string& what) {
  return plain_format<std::string>(
      {what, pattern_schema("[^\\x00-\\x1f\\x7f]+")},
      [](const Value& value, const At& at) -> std::optional<std::string> {
        const auto* text = value.get<std::string>();
        if (text == nullptr || text->empty() || !printable(*text)) return std::nullopt;
        const std::string whole = (at.reading.directory / *text).lexically_normal().string();
        const StoredPaths* stored = at.reading.stored;
        return stored != nullptr && stored->locate ? stored->locate(whole) : whole;
      },
      [](const std::string& text) { return Value{text, {}}; });
}

Format<base::Duration> duration(Zero zero) {
  const std::string bound = zero == Zero::kAllowed ? "" : ", above 0";
  return plain_format<base::Duration>(
      {fmt::format("{}{}, at most {}", base::kDurationSyntax, bound, base::to_string(kMaxDuration)),
       quantity_schema(kTime)},
      [zero](const Value& value, const At&) -> std::optional<base::Duration> {
        const auto* text = value.get<std::string>();
        if (text == nullptr) return std::nullopt;
        const auto found = base::parse_duration(*text);
        if (!found || *found > kMaxDuration) return std::nullopt;
        if (zero == Zero::kRefused && found->count() == 0) return std::nullopt;
        return found;
      },
      [](const base::Duration& found) { return Value{base::to_string(found), {}}; });
}

Format<base::Bytes> bytes() {
  return quantity({std::string(base::kBytesSyntax), quantity_schema(kSize)}, base::parse_bytes);
}
Format<base::Bandwidth> bandwidth() {
  return quantity({std::string(base::kBandwidthSyntax), quantity_schema(kRate)},
                  base::parse_bandwidth);
}
Format<base::FlopRate> flop_rate() {
  return quantity({std::string(base::kFlopRateSyntax), quantity_schema(kFlops)},
                  base::parse_flop_rate);
}

}  // namespace consim::description
