#include "base/description/overrides.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>
#include <utility>

#include "base/c_locale.h"
#include "base/description/document.h"
#include "base/text_table.h"

namespace consim::description {

namespace {

// Parses an override's value. Text that starts like a string, list or table must be valid TOML. Any
// other invalid TOML is treated as an unquoted string.
std::optional<Value> value_of(const std::string& text, const Place& place) {
  if (std::optional<Value> value = parse_value(text, place)) return value;
  const std::string word(base::trimmed(text));
  if (!word.empty() && std::string_view("\"'[{").find(word.front()) != std::string_view::npos)
    return std::nullopt;
  return Value{word, place};
}

std::optional<Change> read_override(const std::string& text, int source, Report& report) {
  Change result{.key = {}, .place = {source, 1, 1}, .value = {}};
  const std::size_t equals = text.find('=');
  if (equals == std::string::npos) {
    report.add(result.place, {.what = "found no \"=\"",
                              .allowed = "expected key=value, such as topology.nodes=8"});
    return std::nullopt;
  }
  result.key = base::trimmed(text.substr(0, equals));
  const std::vector<std::string> path = parts_of(result.key);
  if (path.size() > static_cast<std::size_t>(kMaxDepth)) {
    report.add(result.place, {.what = "the key has too many parts",
                              .allowed = fmt::format("expected at most {}", kMaxDepth)});
    return std::nullopt;
  }
  for (const std::string& part : path)
    if (part.empty()) {
      report.add(result.place,
                 {.key = result.key,
                  .what = "a part of the key is empty",
                  .allowed = "expected names joined by dots, such as topology.nodes"});
      return std::nullopt;
    }
  const Place place{source, 1, static_cast<int>(equals) + 2};
  std::optional<Value> value = value_of(text.substr(equals + 1), place);
  if (!value) {
    report.add(
        place,
        {.key = result.key,
         .what = "the value isn't valid TOML",
         .allowed = "check its quotes, brackets and braces, which the shell may have removed"});
    return std::nullopt;
  }
  result.value = std::move(*value);
  return result;
}

// Returns the list element at the index given by `part`, or null if there is none.
Value* element(Array& array, const std::string& part) {
  const auto index = base::parse_number<std::size_t>(part);
  return index && *index < array.size() ? &array[*index] : nullptr;
}

Entry& entry(Table& table, const std::string& part, const Place& place) {
  if (Entry* found = table.find(part)) return *found;
  table.entries.push_back({part, Value{Table{}, place}, place, false});
  return table.entries.back();
}

}  // namespace

std::vector<std::string> parts_of(const std::string& key, char separator) {
  std::vector<std::string> parts;
  std::size_t begin = 0;
  for (auto end = key.find(separator); end != std::string::npos; end = key.find(separator, begin)) {
    parts.push_back(key.substr(begin, end - begin));
    begin = end + 1;
  }
  parts.push_back(key.substr(begin));
  return parts;
}

void apply_change(Value& root, const Change& change, Report& report) {
  Value* at = &root;
  std::string walked;
  const std::vector<std::string> path = parts_of(change.key);
  for (const std::string& part : path) {
    Value* next = nullptr;
    if (Table* table = at->get<Table>()) {
      Entry& found = entry(*table, part, change.place);
      if (&part == &path.back()) found.place = change.place;
      next = &found.value;
    } else if (Array* array = at->get<Array>()) {
      next = element(*array, part);
      if (next == nullptr)
        return report.add(change.place,
                          {.key = change.key,
                           .what = fmt::format("\"{}\" is {}", walked, found_text(*at)),
                           .allowed = "its elements are indexed from 0"});
    } else {
      return report.add(
          change.place,
          {.key = change.key,
           .what = fmt::format("\"{}\" is {}, neither a table nor a list", walked, found_text(*at)),
           .allowed = "set its value as a whole"});
    }
    walked += (walked.empty() ? "" : ".") + part;
    at = next;
  }
  *at = change.value;
}

std::vector<Change> read_overrides(const std::vector<std::string>& overrides, int first,
                                   Report& report) {
  std::vector<Change> changes;
  for (std::size_t i = 0; i < overrides.size(); ++i)
    if (std::optional<Change> change =
            read_override(overrides[i], first + static_cast<int>(i), report))
      changes.push_back(std::move(*change));
  return changes;
}

void apply_overrides(Value& root, const std::vector<std::string>& overrides, Report& report) {
  for (const Change& change : read_overrides(overrides, 1, report))
    apply_change(root, change, report);
}

}  // namespace consim::description
