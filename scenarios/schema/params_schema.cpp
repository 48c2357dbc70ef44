// The table [params], whose keys the user chooses.
#include <algorithm>
#include <utility>

#include "base/description/fields.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

constexpr const char* kParamsAllowed = "a table of strings, numbers, Booleans, and lists of them";
constexpr const char* kParamsDoc =
    "your own hyperparameters, which Python functions read from "
    "[their context](python.md#hyperparameters)";

bool is_param(const Value& value) {
  if (const auto* items = value.get<Array>()) return std::ranges::all_of(*items, is_param);
  return value.get<Table>() == nullptr && value.get<Other>() == nullptr;
}

bool read_params(const Value& value, const At& at, Scenario& out) {
  const auto* table = value.get<Table>();
  if (table == nullptr) return at.unexpected(value, kParamsAllowed);
  for (const Entry& entry : table->entries) {
    if (!is_param(entry.value))
      return at.child(entry.key).unexpected(entry.value, "a string, a number, a Boolean or a list");
    out.params[entry.key] = print_value(entry.value);
  }
  return true;
}

}  // namespace

Format<Scenario> with_params(const Format<Scenario>& others) {
  Format<Scenario> format = others;
  format.read = [read = others.read](const Value& root, const At& at, Scenario& out) {
    const Value* given = find_value(root, "params");
    if (given == nullptr) return read(root, at, out);
    Value rest = root;
    std::erase_if(rest.get<Table>()->entries, [](const Entry& one) { return one.key == "params"; });
    const bool is_valid = read(rest, at, out);
    return read_params(*given, at.child("params"), out) && is_valid;
  };
  format.write = [write = others.write](const Scenario& scenario) {
    Value root = write(scenario);
    Table table{.entries = {}, .section = true};
    for (const auto& [name, text] : scenario.params) table.set(name, parse_value(text, {}).value());
    if (!table.entries.empty()) root.get<Table>()->set("params", {std::move(table), {}});
    return root;
  };
  format.schema = [schema = others.schema] {
    Table all = schema();
    const Table own = keywords({{"type", "object"}, {"description", kParamsDoc}});
    all.find("properties")->value.get<Table>()->set("params", {own, {}});
    return all;
  };
  format.inner.push_back({"params", kParamsAllowed, "none", kParamsDoc, "", {}, false});
  return format;
}

}  // namespace consim::scenarios
