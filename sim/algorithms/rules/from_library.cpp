#include "sim/algorithms/rules/from_library.h"

#include <algorithm>
#include <utility>
#include "base/check.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "sim/algorithms/any_rule.h"

namespace consim::sim {

using namespace description;

namespace {

using Settings = std::shared_ptr<const AnyRule>;

// The keys of the settings are known only once the library has been loaded.
Format<Settings> settings_format() {
  const std::string allowed = "a table with the keys of that algorithm";
  const auto read = [=](const Value& value, const At& at, Settings&) {
    return value.get<Table>() != nullptr || at.unexpected(value, allowed);
  };
  const auto write = [](const Settings& settings) {
    return settings ? settings->write() : Value{Remark{"the algorithm's defaults"}, {}};
  };
  const auto schema = [] {
    Table table;
    table.set("type", Value{std::string("object"), {}});
    return table;
  };
  return {allowed, schema, read, write};
}

// The settings of a library that isn't loaded, as a result has stored them.
class UnloadedRule final : public AnyRule {
 public:
  UnloadedRule(std::string file, Value settings)
      : file_(std::move(file)), settings_(std::move(settings)) {}

  std::string name() const override { return "library"; }
  std::string doc() const override { return {}; }
  std::vector<KeyDoc> keys() const override { return {}; }
  bool has_fixed_exchanges() const override { return false; }
  std::unique_ptr<const Rule> make(Variables&) const override {
    base::refuse_file(file_, "isn't loaded, since only a stored run names this library");
  }
  Value write() const override { return settings_; }
  Settings read(const Value& settings, const At&) const override {
    return std::make_shared<UnloadedRule>(file_, settings);
  }

 private:
  std::string file_;
  Value settings_;
};

bool open_library(FromLibrary::Config& config, const Given& given) {
  const StoredPaths* stored = given.at("file").reading.stored;
  try {
    if (stored == nullptr || std::ranges::count(stored->loaded, config.file) > 0)
      config.settings = rule_in(config.file);
    else
      config.settings = std::make_shared<UnloadedRule>(config.file, Value{Table{}, {}});
  } catch (const base::InputError& error) {
    return given.refuse("file", to_string(error.problems().front()));
  }
  if (const Value* settings = given.find("settings"))
    config.settings = config.settings->read(*settings, given.at("settings"));
  return config.settings != nullptr;
}

}  // namespace

Part<FromLibrary::Config> FromLibrary::Config::part() {
  Fields<Config> keys;
  keys.add(&Config::file, path("the path of a file"),
           {.name = "file", .doc = "the shared library", .required = true})
      .add(
          &Config::settings, settings_format(),
          {.name = "settings",
           .doc = "hyperparameters of the algorithm; `consim list algorithms FILE` describes them"})
      .check(open_library);
  return {"library", "a custom algorithm from a shared library", keys};
}

bool FromLibrary::Config::operator==(const Config& other) const {
  const auto text = [](const Config& one) {
    return one.settings ? print_value(one.settings->write()) : std::string();
  };
  return file == other.file && text(*this) == text(other);
}

std::unique_ptr<const Rule> FromLibrary::Config::make(Variables& variables) const {
  CONSIM_ASSERT(settings != nullptr, file);
  return settings->make(variables);
}

}  // namespace consim::sim
