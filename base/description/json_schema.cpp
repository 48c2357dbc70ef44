#include "base/description/json_schema.h"

#include <algorithm>

#include "base/description/document.h"

namespace consim::description {
namespace {

Array texts(const std::vector<std::string>& names) {
  Array array;
  for (const std::string& name : names) array.push_back({name, {}});
  return array;
}

Table any_of(const std::vector<Table>& schemas) {
  if (schemas.size() == 1) return schemas.front();
  Array all;
  for (const Table& schema : schemas) all.push_back({schema, {}});
  return keywords({{"anyOf", std::move(all)}});
}

Table requires_one_of(const KeySchema& key) {
  return any_of(
      {keywords({{"required", texts({key.name})}}), keywords({{"required", texts({key.alias})}})});
}

// Adds the required keys. A key with an alias needs its own condition.
void add_required(Table& table, const std::vector<KeySchema>& keys) {
  Array names, conditions;
  for (const KeySchema& key : keys) {
    if (!key.required) continue;
    if (key.alias.empty())
      names.push_back({key.name, {}});
    else
      conditions.push_back({requires_one_of(key), {}});
  }
  if (!names.empty()) table.set("required", {std::move(names), {}});
  if (!conditions.empty()) table.set("allOf", {std::move(conditions), {}});
}

void add_property(Table& properties, const KeySchema& key, const Value& values) {
  properties.set(key.name, values);
  if (!key.alias.empty()) properties.set(key.alias, values);
}

// Returns the distinct schemas of a key across all options that have it.
std::vector<Table> variants(const std::string& key, const std::vector<OptionSchema>& options) {
  std::vector<Table> found;
  std::vector<std::string> texts;
  for (const OptionSchema& option : options)
    for (const KeySchema& one : option.keys) {
      if (one.name != key) continue;
      const std::string text = print_value({one.values, {}});
      if (std::ranges::contains(texts, text)) continue;
      texts.push_back(text);
      found.push_back(one.values);
    }
  return found;
}

Table tag_values(const OptionSchema& option) {
  const Table names = names_schema(option.names);
  return option.pattern.empty() ? names : either_schema(names, pattern_schema(option.pattern));
}

// Returns the `if` schema, which tests whether a table selects this option.
Table condition(const KeySchema& tag, const std::string& default_tag, const OptionSchema& option) {
  Table properties;
  properties.set(tag.name, {tag_values(option), {}});
  Table table = keywords({{"properties", std::move(properties)}});
  if (!std::ranges::contains(option.names, default_tag))
    table.set("required", {texts({tag.name}), {}});
  return table;
}

// Returns the `then` schema for this option. Keys with the same schema in all options are already
// validated by the top-level `properties`.
Table consequence(const KeySchema& tag, const OptionSchema& option,
                  const std::vector<OptionSchema>& options) {
  Table properties;
  properties.set(tag.name, {true, {}});
  for (const KeySchema& key : option.keys) {
    const bool checked = variants(key.name, options).size() == 1;
    add_property(properties, key, checked ? Value{true, {}} : Value{key.values, {}});
  }
  Table table = keywords({{"properties", std::move(properties)}, {"additionalProperties", false}});
  add_required(table, option.keys);
  return table;
}

}  // namespace

Table keywords(std::initializer_list<std::pair<const char*, Value::Data>> entries) {
  Table table;
  for (const auto& [key, data] : entries) table.set(key, {data, {}});
  return table;
}

Table pattern_schema(const std::string& pattern) {
  return keywords({{"type", "string"}, {"pattern", "^(" + pattern + ")$"}});
}

Table names_schema(const std::vector<std::string>& names) {
  return keywords({{"enum", texts(names)}});
}

Table list_schema(const Table& element, std::size_t least) {
  Table list = keywords({{"type", "array"}, {"items", element}});
  if (least > 0) list.set("minItems", {static_cast<std::int64_t>(least), {}});
  return list;
}

Table either_schema(const Table& first, const Table& second) { return any_of({first, second}); }

Table table_schema(const std::vector<KeySchema>& keys) {
  Table properties;
  for (const KeySchema& key : keys) add_property(properties, key, {key.values, {}});
  Table table = keywords(
      {{"type", "object"}, {"properties", std::move(properties)}, {"additionalProperties", false}});
  add_required(table, keys);
  return table;
}

// Editors take completions from `properties`, so it lists the keys of all options. An if/then/else
// chain restricts which keys go together, so that validation errors name the offending key.
Table tagged_schema(const KeySchema& tag, const std::string& default_tag,
                    const std::vector<OptionSchema>& options) {
  Table properties, chain;
  properties.set(tag.name, {tag.values, {}});
  for (const OptionSchema& option : options)
    for (const KeySchema& key : option.keys)
      if (properties.find(key.name) == nullptr)
        add_property(properties, key, {any_of(variants(key.name, options)), {}});
  for (std::size_t i = options.size(); i-- > 0;) {
    Table link = keywords({{"if", condition(tag, default_tag, options[i])},
                           {"then", consequence(tag, options[i], options)}});
    if (!chain.entries.empty()) link.set("else", {std::move(chain), {}});
    chain = std::move(link);
  }
  Table table = keywords({{"type", "object"}, {"properties", std::move(properties)}});
  if (default_tag.empty()) table.set("required", {texts({tag.name}), {}});
  for (Entry& entry : chain.entries) table.set(entry.key, std::move(entry.value));
  return table;
}

}  // namespace consim::description
