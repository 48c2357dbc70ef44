#include "base/description/document.h"

#include <fmt/format.h>
// Without NDEBUG, where toml++ has no compiled library, its parser would abort on "[\n".
#define TOML_ASSERT(condition) static_assert(true)
#include <toml++/toml.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <vector>

#include "base/c_locale.h"
#include "base/errors.h"
#include "base/file_kinds.h"

namespace consim::description {

namespace {

// Measures nesting depth. It skips strings and comments by TOML's rules, so that a stray quote
// can't hide a dot. After a syntax error its result doesn't matter, because the parser stops there.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : text_(text) {}

  // Returns whether the nesting depth (dots in keys plus open brackets) stays within kMaxDepth. If
  // not, sets `place` to where the limit is exceeded.
  bool within(Place& place) {
    while (at_ < text_.size()) {
      if (!step()) {
        place.line = line_;
        place.column = static_cast<int>(at_ - line_start_);  // the character just read
        return false;
      }
    }
    return true;
  }

 private:
  bool step() {
    const char c = text_[at_];
    if (c == '"' || c == '\'') return skip_string(c);
    if (c == '#') {
      while (at_ < text_.size() && text_[at_] != '\n') ++at_;
      return true;
    }
    if (c == '\n') new_line();
    if (c == '{' || c == '[') open_.push_back(0);
    if ((c == '}' || c == ']') && open_.size() > 1) close();
    if (c == ',' || (c == '\n' && open_.size() == 1)) forget();
    if (c == '.') {
      ++open_.back();
      ++dots_;
    }
    ++at_;
    return dots_ + static_cast<int>(open_.size()) - 1 <= kMaxDepth;
  }

  // A key's dots count until its value ends, because the value is nested that many levels deep.
  void forget() {
    dots_ -= open_.back();
    open_.back() = 0;
  }

  void close() {
    dots_ -= open_.back();
    open_.pop_back();
  }

  void new_line() {
    ++line_;
    line_start_ = at_ + 1;
  }

  bool skip_string(char quote) {
    const std::array<char, 3> three = {quote, quote, quote};
    const bool multi = text_.substr(at_, 3) == std::string_view(three.data(), 3);
    at_ += multi ? 3 : 1;
    while (at_ < text_.size()) {
      const char c = text_[at_];
      if (c == '\n') {
        if (!multi) return true;
        new_line();
      }
      if (c == '\\' && quote == '"' && at_ + 1 < text_.size() && text_[at_ + 1] != '\n') ++at_;
      ++at_;
      if (c != quote) continue;
      if (!multi) return true;
      if (text_.substr(at_, 2) != std::string_view(three.data(), 2)) continue;
      at_ += 2;
      while (at_ < text_.size() && text_[at_] == quote) ++at_;
      return true;
    }
    return true;
  }

  std::string_view text_;
  std::size_t at_ = 0;
  std::size_t line_start_ = 0;
  int line_ = 1;
  int dots_ = 0;                 ///< total over all open levels
  std::vector<int> open_ = {0};  ///< dots in the current key or value, per open bracket
};

std::string quoted(const std::string& text) {
  constexpr std::size_t kShown = 60;
  std::string shown = "\"";
  for (const char c : text.substr(0, kShown)) {
    const auto code = static_cast<unsigned char>(c);
    if (code < 0x20 || code == 0x7f) {
      shown += fmt::format("\\x{:02x}", code);
    } else {
      shown += c;
    }
  }
  return shown + (text.size() > kShown ? "…\"" : "\"");
}

struct Shown {
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(std::int64_t value) const { return fmt::format("{}", value); }
  std::string operator()(double value) const { return number_text(value); }
  std::string operator()(const std::string& value) const { return quoted(value); }
  std::string operator()(const Other& value) const { return value.what; }
  std::string operator()(const Remark&) const { return "nothing"; }
  std::string operator()(const Array& value) const {
    return value.empty() ? "an empty list" : fmt::format("a list of {}", value.size());
  }
  std::string operator()(const Table&) const { return "a table"; }
};

struct Found {
  const Value* value = nullptr;
  Place place;
};

Found descend(const Value& value, std::string_view key) {
  if (const Table* table = value.get<Table>()) {
    const Entry* entry = table->find(key);
    for (const Entry& other : table->entries)
      if (entry == nullptr && !key.empty() && other.alias == key) entry = &other;
    return entry == nullptr ? Found{nullptr, value.place}
                            : Found{&entry->value, entry->value.place};
  }
  if (const Array* array = value.get<Array>()) {
    const auto index = base::parse_number<std::size_t>(key);
    if (index && *index < array->size()) return {&(*array)[*index], (*array)[*index].place};
  }
  return {nullptr, value.place};
}

Found find(const Value& root, std::string_view path) {
  Found found{&root, root.place};
  while (!path.empty() && found.value != nullptr) {
    const std::size_t dot = std::min(path.find('.'), path.size());
    found = descend(*found.value, path.substr(0, dot));
    path.remove_prefix(std::min(dot + 1, path.size()));
  }
  return found;
}

}  // namespace

const Entry* Table::find(std::string_view key) const {
  const auto found = std::ranges::find(entries, key, &Entry::key);
  return found == entries.end() ? nullptr : &*found;
}

Entry* Table::find(std::string_view key) {
  const auto found = std::ranges::find(entries, key, &Entry::key);
  return found == entries.end() ? nullptr : &*found;
}

void Table::set(std::string key, Value value) {
  const Place place = value.place;
  if (Entry* entry = find(key)) {
    entry->value = std::move(value);
    entry->place = place;
  } else {
    entries.push_back({std::move(key), std::move(value), place, false});
  }
}

std::string number_text(double value) {
  const std::string text = fmt::format("{}", value);
  return text.find_first_of(".eni") == std::string::npos ? text + ".0" : text;
}

std::string found_text(const Value& value) { return std::visit(Shown{}, value.data); }

Place find_place(const Value& root, std::string_view path) { return find(root, path).place; }

const Value* find_value(const Value& root, std::string_view path) { return find(root, path).value; }

namespace {

Place place_of(const toml::source_region& region) {
  if (region.begin.line == 0) return {};
  return {0, static_cast<int>(region.begin.line), static_cast<int>(region.begin.column)};
}

Value convert(const toml::node& node);

Value convert_array(const toml::array& array) {
  Array values;
  for (const toml::node& element : array) values.push_back(convert(element));
  return {std::move(values), {}};
}

Value convert_table(const toml::table& source) {
  Table table;
  table.section = !source.is_inline();
  for (const auto& [key, node] : source)
    table.entries.push_back({std::string(key.str()), convert(node), place_of(key.source()), false});
  // toml++ iterates alphabetically.
  std::ranges::sort(table.entries, {}, &Entry::place);
  return {std::move(table), {}};
}

Value convert(const toml::node& node) {
  Value value;
  if (const auto* table = node.as_table()) value = convert_table(*table);
  if (const auto* array = node.as_array()) value = convert_array(*array);
  if (const auto* text = node.as_string()) value.data = text->get();
  if (const auto* whole = node.as_integer()) value.data = whole->get();
  if (const auto* number = node.as_floating_point()) value.data = number->get();
  if (const auto* flag = node.as_boolean()) value.data = flag->get();
  if (node.is_date()) value.data = Other{"a date"};
  if (node.is_time()) value.data = Other{"a time of day"};
  if (node.is_date_time()) value.data = Other{"a date and time"};
  value.place = place_of(node.source());
  return value;
}

}  // namespace

std::optional<double> as_number(const Value& value) {
  if (const auto* whole = value.get<std::int64_t>()) return static_cast<double>(*whole);
  if (const auto* found = value.get<double>()) return *found;
  return std::nullopt;
}

void set_places(Value& value, const Place& place) {
  value.place = place;
  if (Table* table = value.get<Table>())
    for (Entry& entry : table->entries) {
      entry.place = place;
      set_places(entry.value, place);
    }
  if (Array* array = value.get<Array>())
    for (Value& element : *array) set_places(element, place);
}

Value parse_document(std::string_view text, const std::string& file) {
  Place place;
  const auto problem = [&](const std::string& what, const std::string& allowed) {
    return base::InputError({.file = file,
                             .line = place.line,
                             .column = place.column,
                             .what = what,
                             .allowed = allowed});
  };
  if (!Scanner(text).within(place))
    throw problem("the document is nested too deeply",
                  fmt::format("expected at most {} levels of keys, tables and lists", kMaxDepth));
  try {
    Value root = convert(toml::parse(text));
    root.place = {};
    return root;
  } catch (const toml::parse_error& error) {
    base::refuse_signature(text, file, "a TOML file",
                           ~(base::FileKinds::kGraph | base::FileKinds::kMarkup));
    place = place_of(error.source());
    const auto says = [&](std::string_view part) {
      return error.description().find(part) != std::string_view::npos;
    };
    throw problem(fmt::format("not valid TOML: {}", error.description()),
                  says("determine value type") ? "strings need quotes, such as \"ring\""
                  : says("saw ','") || says("expected '=', saw '}'")
                      ? "numbers use a decimal point, such as a = 0.1"
                      : "");
  }
}

std::optional<Value> parse_value(std::string_view text, const Place& place) {
  Place deep;
  const std::string document = fmt::format("value = {}", text);
  if (!Scanner(document).within(deep)) return std::nullopt;
  try {
    const toml::table table = toml::parse(document);
    if (table.size() != 1 || text.find('#') < text.find_first_of("\"'")) return std::nullopt;
    Value value = convert(*table.get("value"));
    set_places(value, place);
    return value;
  } catch (const toml::parse_error&) {
    return std::nullopt;
  }
}

namespace {

std::string toml_string(const std::string& text) {
  std::ostringstream stream;
  const toml::value<std::string> value(text);
  stream << toml::toml_formatter{value, toml::format_flags::none};
  return stream.str();
}

std::string print_key(const std::string& key) {
  const bool bare =
      !key.empty() && key.find_first_not_of(
                          "abcdefghijklmnopqrstuvwxyz"
                          "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-") == std::string::npos;
  return bare ? key : toml_string(key);
}

struct Printed {
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(std::int64_t value) const { return fmt::format("{}", value); }
  std::string operator()(double value) const { return number_text(value); }
  std::string operator()(const std::string& value) const { return toml_string(value); }
  std::string operator()(const Other& value) const { return value.what; }
  std::string operator()(const Remark& value) const { return value.text; }
  std::string operator()(const Array& values) const {
    std::string text;
    for (const Value& value : values) text += (text.empty() ? "" : ", ") + print_value(value);
    return "[" + text + "]";
  }
  std::string operator()(const Table& table) const {
    std::string text;
    for (const Entry& entry : table.entries)
      if (entry.value.get<Remark>() == nullptr)
        text +=
            (text.empty() ? " " : ", ") + print_key(entry.key) + " = " + print_value(entry.value);
    return "{" + text + " }";
  }
};

bool is_section(const Value& value) {
  const Table* table = value.get<Table>();
  return table != nullptr && table->section;
}

bool is_list_of_sections(const Value& value) {
  const Array* array = value.get<Array>();
  return array != nullptr && !array->empty() && is_section(array->front());
}

void print_keys(const Table& table, std::string& text) {
  for (const Entry& entry : table.entries) {
    if (is_section(entry.value) || is_list_of_sections(entry.value)) continue;
    if (const Remark* remark = entry.value.get<Remark>()) {
      text += fmt::format("# {}: {}\n", print_key(entry.key), remark->text);
    } else {
      text += fmt::format("{} = {}\n", print_key(entry.key), print_value(entry.value));
    }
  }
}

void print_sections(const Table& table, const std::string& prefix, std::string& text) {
  for (const Entry& entry : table.entries) {
    const std::string header = prefix + print_key(entry.key);
    const auto print = [&](const Table& section) {
      print_keys(section, text);
      print_sections(section, header + ".", text);
    };
    if (is_section(entry.value)) {
      text += fmt::format("\n[{}]\n", header);
      print(*entry.value.get<Table>());
    } else if (is_list_of_sections(entry.value)) {
      for (const Value& section : *entry.value.get<Array>()) {
        text += fmt::format("\n[[{}]]\n", header);
        print(*section.get<Table>());
      }
    }
  }
}

}  // namespace

std::string print_value(const Value& value) { return std::visit(Printed{}, value.data); }

std::string print_document(const Table& root) {
  std::string text;
  print_keys(root, text);
  print_sections(root, "", text);
  return text;
}

}  // namespace consim::description
