#include "base/table.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/errors.h"
#include "base/file_kinds.h"
#include "base/joined.h"
#include "base/quantity.h"

namespace consim::base {
namespace {

std::optional<double> parse_nanoseconds(std::string_view text) {
  const auto found = parse_duration(text);
  return found ? std::optional(static_cast<double>(found->count())) : std::nullopt;
}

std::optional<double> parse_bytes_per_second(std::string_view text) {
  const auto found = parse_bandwidth(text);
  return found ? std::optional(found->bytes_per_second) : std::nullopt;
}

// Word processors and spreadsheets put a no-break space before a unit.
std::string with_plain_spaces(std::string_view text) {
  std::string plain(text);
  for (const std::string_view space : {"\u00A0", "\u202F"})
    for (auto at = plain.find(space); at != plain.npos; at = plain.find(space, at))
      plain.replace(at, space.size(), " ");
  return plain;
}

// Splits a text without brackets, such as "delay in ms", at the longest unit that ends it.
Heading split_at_unit(std::string_view text, const ColumnKind& kind) {
  constexpr std::size_t kLongestUnit = 24;
  for (std::size_t at = text.size() - std::min(text.size(), kLongestUnit); at < text.size(); ++at) {
    const std::string_view before = text.substr(0, at), unit = text.substr(at);
    if (at > 0 && std::string_view(" _,/").find(before.back()) == text.npos) continue;
    // In "latency_min", the suffix means the minimum.
    if (lowercase(unit) == "min" || !kind.value_of("1", unit)) continue;
    const std::vector<std::string> words = split_name(before);
    const std::string last = words.empty() ? "" : words.back();
    if (read_unit(unit).usual == "s" && (before.ends_with('/') || last == "per"))
      continue;  // a rate
    const bool has_sign = before.ends_with(", ") || !before.ends_with(' ');
    const std::string_view name =
        last == "in" ? before.substr(0, before.find_last_of("iI")) : before;
    return {.name = std::string(name.substr(0, name.find_last_not_of(" _,/") + 1)),
            .unit = std::string(unit),
            .is_marked = at == 0 || last == "in" || before.ends_with('_') ||
                         (has_sign && lowercase(unit) != "us")};  // which may end a list of places
  }
  const std::size_t in = lowercase(text).rfind(" in ");
  return {.name = std::string(text.substr(0, in)),
          .unread = std::string(in == text.npos ? "" : text.substr(in + 4)),
          .is_plain = in == text.npos};
}

}  // namespace

// Bytes outside ASCII count as lowercase letters.
std::vector<std::string> split_name(std::string_view name) {
  enum Sign : char { kOther, kDigit, kSmall, kCapital } before = kOther;
  std::vector<std::string> words;
  for (const char c : with_plain_spaces(name)) {
    Sign sign = ('a' <= c && c <= 'z') || static_cast<unsigned char>(c) >= 0x80 ? kSmall : kOther;
    if ('0' <= c && c <= '9') sign = kDigit;
    if ('A' <= c && c <= 'Z') sign = kCapital;
    const bool continues = sign == before || (before == kCapital && sign == kSmall);
    if (sign != kOther) (continues ? words.back() : words.emplace_back()) += lowercase({&c, 1});
    before = sign;
  }
  return words;
}

int Heading::match(std::string_view wanted) const {
  if (joined(split_name(name), "") != joined(split_name(wanted), "")) return 0;
  return is_plain ? 2 : 1;
}

const ColumnKind kLatencyColumn{"latency", "delay", "expected a duration, such as 5 us", "_ms",
                                parse_nanoseconds};
const ColumnKind kBandwidthColumn{"bandwidth", "capacity",
                                  "expected a bandwidth, such as 10 Gbit/s", "_mbps",
                                  parse_bytes_per_second};

// The first certain unit from a bracket on takes precedence over all others.
Heading ColumnKind::heading(std::string_view text) const {
  const std::string spaced = with_plain_spaces(text);
  text = spaced;
  std::size_t end = std::min(text.find_first_of("(["), text.size());
  Heading found = split_at_unit(trimmed(text.substr(0, end)), *this);
  for (bool is_settled = false; end < text.size();) {
    const std::size_t begin = end + 1;
    end = std::min(text.find_first_of("()[]", begin), text.size());
    const std::string_view written = trimmed(text.substr(begin, end - begin));
    const Heading part = split_at_unit(written, *this);
    found.is_plain &= part.is_plain && part.name.empty();
    if (found.unread.empty() && part.unit.empty()) found.unread = written;
    const bool is_certain = part.is_marked && !read_unit(part.unit).is_doubtful;
    if (is_settled || part.unit.empty() || (!is_certain && !found.unit.empty())) continue;
    found.unit = part.unit;
    found.is_marked = part.is_marked;
    is_settled = is_certain;
  }
  return found;
}

std::optional<double> ColumnKind::value_of(std::string_view text, std::string_view unit,
                                           std::string* note) const {
  const std::size_t end = std::min(text.find_first_not_of("0123456789+-.,eE "), text.size());
  const std::string own = with_plain_spaces(text.substr(end));
  if (!trimmed(own).empty()) unit = trimmed(own);
  const auto [usual, is_doubtful] = read_unit(unit);
  if (is_doubtful && note != nullptr)
    *note = fmt::format("the unit \"{}\" is read as {}, which counts {}", unit, usual,
                        usual == "us"            ? "microseconds"
                        : usual.ends_with("B/s") ? "bytes"
                                                 : "bits");
  return parse(fmt::format("{} {}", text.substr(0, end), usual));
}

std::string ColumnKind::expected(std::string_view header) const {
  const Heading found = heading(header);
  if (!found.unit.empty()) return std::string(allowed);
  if (found.unread.empty())
    return fmt::format("{}, or a unit in the name, as in {:.60}{}", allowed, header, suffix);
  return fmt::format(R"("{:.60}" in "{:.60}" is no known unit of this column; {})", found.unread,
                     header, allowed);
}

std::optional<std::size_t> best_column(std::span<const std::string> headers, const ColumnRank& rank,
                                       std::string_view what, const std::string& file) {
  std::vector<int> ranks;
  for (const std::string& header : headers) ranks.push_back(rank(header));
  const auto best = std::ranges::max_element(ranks);
  if (best == ranks.end() || *best <= 0) return std::nullopt;
  const auto column = [&](auto at) { return static_cast<std::size_t>(at - ranks.begin()); };
  if (const auto other = std::find(best + 1, ranks.end(), *best); other != ranks.end())
    refuse_file(file,
                fmt::format(R"(both "{:.60}" and "{:.60}" may give the {})", headers[column(best)],
                            headers[column(other)], what),
                fmt::format(R"(expected one column called "{}", which a unit may follow)", what));
  return column(best);
}

Table::Table(std::string_view text, const std::string& file, const Wanted& wanted)
    : fields_(text, file) {
  fields_.keep_units(0);
  const auto is_header = [&](const TextTable& line) {
    return (line.separator() == ' ' && wanted.is_column(line.whole_row().text) > 0) ||
           std::ranges::any_of(line.row(), wanted.is_column, &TextTable::Field::text);
  };
  const bool has_header = fields_.find_header(is_header).has_value();
  if (!has_header) refuse_signature(text, file, "a CSV table", FileKinds::kAll);
  if (!has_header && !fields_.next()) fields_.reject(0, "the table is empty", wanted.allowed);
  for (const TextTable::Field& field : fields_.row()) header_.emplace_back(field.text);
  const std::size_t offset = fields_.row()[0].offset;
  if (!has_header)
    fields_.reject(
        offset, fmt::format("found no column {}, only {:.200}", wanted.name, joined(header_, ", ")),
        wanted.allowed);
  TextTable below = fields_;
  if (!below.next()) fields_.reject(offset, "the table has a header, but no values", "");
  if (fields_.lacks_index()) header_.emplace(header_.begin());
  // The spaces in a single column, as in "step time", look like separators.
  if (fields_.separator() == ' ' && below.row().size() == 1)
    header_ = {std::string(fields_.whole_row().text)};
  // So do those of a known name among other columns, if the header would have too many.
  for (std::size_t k = 1; k < header_.size() && header_.size() > below.row().size(); ++k)
    if (const std::string name = header_[k - 1] + ' ' + header_[k];
        fields_.separator() == ' ' && wanted.is_column(name) > 0) {
      header_[k - 1] = name;
      header_.erase(header_.begin() + static_cast<std::ptrdiff_t>(k));
    }
  for (std::size_t k = 0; k < std::min(header_.size(), below.row().size()); ++k) {
    const std::string_view value = below.row()[k].text;
    if (header_[k].empty() && !value.empty() && (k > 0 || !fields_.number(value)))
      header_[k] = fmt::format("column {}", k + 1);
    // pandas invents this name when it reads its own index.
    if (header_[k] == "Unnamed: 0" && fields_.number(value)) header_[k].clear();
  }
}

bool Table::next() {
  if (!fields_.next()) return false;
  row_.assign(fields_.row().begin(), fields_.row().end());
  if (header_.size() == 1 && fields_.separator() == ' ') row_ = {fields_.whole_row()};
  if (row_.size() != header_.size())
    fields_.reject(row_.back().offset,
                   fmt::format("the row has {} value{}", row_.size(), row_.size() == 1 ? "" : "s"),
                   fmt::format("expected {}, as in the header{}", header_.size(),
                               row_.size() > header_.size() && fields_.separator() == ','
                                   ? "; quote values with a decimal comma"
                                   : ""));
  return true;
}

}  // namespace consim::base
