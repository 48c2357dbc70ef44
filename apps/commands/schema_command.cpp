#include <variant>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "scenarios/loading/key_docs.h"

namespace consim::apps {
namespace {

using description::Value;

struct ToJson {
  Json operator()(const description::Array& values) const {
    Json list = Json::array();
    for (const Value& value : values) list.push_back(std::visit(*this, value.data));
    return list;
  }
  Json operator()(const description::Table& table) const {
    Json object = Json::object();
    for (const description::Entry& entry : table.entries)
      if (entry.value.get<description::Remark>() == nullptr)
        object[entry.key] = std::visit(*this, entry.value.data);
    return object;
  }
  Json operator()(const description::Other& value) const { return value.what; }
  Json operator()(const description::Remark& value) const { return value.text; }
  template <class Plain>
  Json operator()(const Plain& value) const {
    return value;
  }
};

}  // namespace

Command schema_command(CLI::App& program) {
  CLI::App* app = program.add_subcommand(
      "schema", "Print a JSON Schema for completing and validating scenario files in an editor");
  app->footer(
      "Example:\n"
      "  consim schema > scenario.schema.json\n"
      "Then make this the first line of each scenario in the same folder:\n"
      "  #:schema ./scenario.schema.json");
  return {app, [] {
            print_json(ToJson()(scenarios::scenario_schema()));
            return int{kDone};
          }};
}

}  // namespace consim::apps
