#include "python/engine/values.h"

#include <fmt/format.h>
#include <nanobind/stl/string.h>

#include <utility>

#include "base/errors.h"

namespace consim::python {
namespace {

using description::Value;

std::string child(const std::string& key, const std::string& name) {
  return key.empty() ? name : fmt::format("{}.{}", key, name);
}

description::Table table_of(const nb::dict& entries, const std::string& key) {
  description::Table table;
  for (auto [name, entry] : entries) {
    if (!nb::isinstance<nb::str>(name))
      throw base::InputError({.key = key, .what = "the keys of a dict must be strings"});
    const auto text = nb::cast<std::string>(name);
    table.set(text, value_of(entry, child(key, text)));
  }
  return table;
}

description::Array list_of(nb::handle items, const std::string& key) {
  description::Array list;
  for (nb::handle item : items)
    list.push_back(value_of(item, child(key, std::to_string(list.size()))));
  return list;
}

}  // namespace

Value value_of(nb::handle object, const std::string& key) {
  if (nb::isinstance<nb::bool_>(object)) return {nb::cast<bool>(object), {}};
  if (nb::isinstance<nb::int_>(object)) return {nb::cast<std::int64_t>(object), {}};
  if (nb::isinstance<nb::float_>(object)) return {nb::cast<double>(object), {}};
  if (nb::isinstance<nb::str>(object)) return {nb::cast<std::string>(object), {}};
  if (nb::isinstance<nb::dict>(object)) return {table_of(nb::cast<nb::dict>(object), key), {}};
  if (nb::isinstance<nb::list>(object) || nb::isinstance<nb::tuple>(object))
    return {list_of(object, key), {}};
  if (nb::hasattr(object, "__fspath__")) return value_of(object.attr("__fspath__")(), key);
  if (nb::hasattr(object, "tolist")) return value_of(object.attr("tolist")(), key);
  const auto type = nb::cast<std::string>(object.type().attr("__name__"));
  throw base::InputError(
      {.key = key,
       .what = "found a value of type " + type,
       .allowed = "expected a number, a string, a path, a bool, a list or a dict"});
}

std::vector<std::string> settings_of(const nb::dict& set) {
  std::vector<std::string> settings;
  for (auto [key, value] : set) {
    const auto name = nb::cast<std::string>(key);
    settings.push_back(name + "=" + description::print_value(value_of(value, name)));
  }
  return settings;
}

nb::object to_python(const Value& value) {
  return std::visit(
      []<class T>(const T& held) -> nb::object {
        if constexpr (std::is_same_v<T, description::Table>) {
          nb::dict entries;
          for (const description::Entry& entry : held.entries)
            entries[entry.key.c_str()] = to_python(entry.value);
          return entries;
        } else if constexpr (std::is_same_v<T, description::Array>) {
          nb::list items;
          for (const Value& item : held) items.append(to_python(item));
          return items;
        } else if constexpr (std::is_same_v<T, description::Other> ||
                             std::is_same_v<T, description::Remark>) {
          return nb::none();
        } else {
          return nb::cast(held);
        }
      },
      value.data);
}

}  // namespace consim::python
