#include "base/description/overrides.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "base/description/document.h"

namespace consim::description {

namespace {

std::string trimmed(const std::string& text) {
  const std::size_t begin = text.find_first_not_of(' ');
  if (begin == std::string::npos) return {};
  return text.substr(begin, text.find_last_not_of(' ') + 1 - begin);
}

// Parses an override's value. Text that starts like a string, list or table must be valid TOML. Any
// other invalid TOML is treated as an unquoted string.
std::optional<Value> value_of(const std::string& text, const Place& place) {
  if (std::optional<Value> value = parse_value(text, place)) return value;
  const std::string word = trimmed(text);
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
  result.key = trimmed(text.substr(0, equals));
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
  std::size_t index = 0;
  const auto [end, error] = std::from_chars(part.data(), part.data() + part.size(), index);
  const bool good =
      error == std::errc{} && end == part.data() + part.size() && index < array.size();
  return good ? &array[index] : nullptr;
}

Entry& entry(Table& table, const std::string& part, const Place& place) {
  if (Entry* found = table.find(part)) return *found;
  table.entries.push_back({part, Value{Table{}, place}, place, false});
  return table.entries.back();
}

}  // namespace

std::vector<std::string> parts_of(const std::string& key) {
  std::vector<std::string> parts;
  std::size_t begin = 0;
  for (std::size_t dot = key.find('.'); dot != std::string::npos; dot = key.find('.', begin)) {
    parts.push_back(key.substr(begin, dot - begin));
    begin = dot + 1;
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

namespace {

void collect(const std::vector<KeyDoc>& docs, const std::string& prefix,
             std::vector<MovedKey>& moved) {
  for (const KeyDoc& doc : docs) {
    for (const FormerName& former : doc.former)
      if (former.is_path()) moved.push_back({former, prefix + doc.name});
    collect(doc.inner, prefix + doc.name + ".", moved);
  }
}

/// A value that has been taken out of the document.
struct Taken {
  std::string path;
  Entry entry;
};

// Removes the entries that match `path` from the document and appends them to `taken`.
void take(Value& value, std::string_view path, const std::string& walked,
          std::vector<Taken>& taken) {
  const std::size_t dot = path.find('.');
  const std::string_view part = path.substr(0, dot), rest = path.substr(std::min(dot, path.size()));
  if (Array* array = value.get<Array>(); array != nullptr && part == "*") {
    for (std::size_t i = 0; i < array->size(); ++i)
      take((*array)[i], rest.substr(1), fmt::format("{}{}.", walked, i), taken);
    return;
  }
  Table* table = value.get<Table>();
  Entry* entry = table == nullptr ? nullptr : table->find(part);
  if (entry == nullptr) return;
  const std::string here = walked + entry->key;
  if (!rest.empty()) return take(entry->value, rest.substr(1), here + ".", taken);
  taken.push_back({here, std::move(*entry)});
  table->entries.erase(table->entries.begin() + (entry - table->entries.data()));
}

/// The current path of a key, and the path under which the document sets it.
struct Target {
  std::string now;
  std::string given_as;
};

void put(Value& root, const Taken& taken, Target& target, Report& report) {
  const Place& place = taken.entry.place;
  const Value* there = find_value(root, target.now);
  if (there == nullptr || there->place.source < place.source) {
    apply_change(root, {target.now, place, taken.entry.value}, report);
    target.given_as = taken.path;
  } else if (there->place.source == place.source) {
    const bool both = target.given_as == target.now;
    if (!both && print_value(*there) == print_value(taken.entry.value)) return;
    report.add(place, {.key = taken.path,
                       .what = both ? "given twice" : "conflicts with " + target.given_as,
                       .allowed = "it is the former name of " + target.now});
  }
}

}  // namespace

std::vector<MovedKey> moved_keys(const std::vector<KeyDoc>& docs) {
  std::vector<MovedKey> moved;
  collect(docs, "", moved);
  return moved;
}

void move_keys(Value& root, const std::vector<MovedKey>& moved, Report& report) {
  std::map<std::string, Target> targets;
  for (const auto& [former, now] : moved) {
    std::vector<Taken> all;
    take(root, former.name, "", all);
    Target& target = targets.try_emplace(now, Target{now, now}).first->second;
    for (const Taken& taken : all) {
      report.note_name(taken.entry.place, taken.path, now, former.remark_text());
      put(root, taken, target, report);
    }
  }
}

std::string current_path(const std::string& path, const std::vector<MovedKey>& moved) {
  const std::vector<std::string> parts = parts_of(path);
  for (const auto& [former, now] : moved)
    if (std::ranges::equal(parts, parts_of(former.name), [](const auto& part, const auto& pattern) {
          return pattern == "*" || part == pattern;
        }))
      return now;
  return path;
}

}  // namespace consim::description
