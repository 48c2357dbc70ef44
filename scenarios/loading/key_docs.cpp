#include "scenarios/loading/key_docs.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string_view>

#include "base/description/fields.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

void add_keys(const std::vector<KeyDoc>& docs, const std::string& prefix,
              std::vector<ScenarioKey>& keys) {
  for (const KeyDoc& doc : docs) {
    if (doc.repeated) continue;
    if (!doc.section || !prefix.empty()) keys.push_back({prefix + doc.name, doc.allowed, doc.doc});
    add_keys(doc.inner, prefix + doc.name + ".", keys);
  }
}

struct OtherName {
  std::string_view other, own;
};

// Names that other tools and papers use for our keys.
constexpr auto kOtherNames = std::to_array<OtherName>({
    {"lr", "learning_rate"},     {"eta", "learning_rate"}, {"wd", "weight_decay"},
    {"beta", "momentum"},        {"batch", "batch_size"},  {"bs", "batch_size"},
    {"num_epochs", "epochs"},    {"n_epochs", "epochs"},   {"max_epochs", "epochs"},
    {"iterations", "steps"},     {"num_steps", "steps"},   {"max_steps", "steps"},
    {"workers", "nodes"},        {"num_workers", "nodes"}, {"num_nodes", "nodes"},
    {"world_size", "nodes"},     {"n", "nodes"},           {"graph", "family"},
    {"topology_name", "family"}, {"network", "model"},     {"arch", "model"},
    {"architecture", "model"},   {"data", "dataset"},      {"random_seed", "seed"},
    {"gpu", "device"},
});

std::string_view own_name(std::string_view word) {
  const auto known = std::ranges::find(kOtherNames, word, &OtherName::other);
  return known == kOtherNames.end() ? word : known->own;
}

}  // namespace

const std::vector<ScenarioKey>& scenario_keys() {
  static const std::vector<ScenarioKey> kKeys = [] {
    std::vector<ScenarioKey> keys;
    add_keys(scenario_format().inner, "", keys);
    return keys;
  }();
  return kKeys;
}

std::string intended_key(const std::string& given) {
  const auto table_of = [](const std::string& path) { return path.substr(0, path.find('.')); };
  const auto last_part = [](const std::string& path) { return path.substr(path.rfind('.') + 1); };
  const std::string_view name = own_name(std::string_view(given).substr(given.rfind('.') + 1));
  // Prefer keys in the same top-level table, then less deeply nested ones.
  std::map<std::pair<bool, std::ptrdiff_t>, std::set<std::string>> by_distance;
  for (const ScenarioKey& key : scenario_keys())
    if (last_part(key.path) == name)
      by_distance[{table_of(key.path) != table_of(given), std::ranges::count(key.path, '.')}]
          .insert(key.path);
  if (by_distance.empty() || by_distance.begin()->second.size() > 1) return "";
  const std::string& found = *by_distance.begin()->second.begin();
  return found == given ? "" : found;
}

Table scenario_schema() {
  Table schema = keywords({{"$schema", "https://json-schema.org/draft/2020-12/schema"},
                           {"title", "A scenario of consim"}});
  for (Entry& entry : scenario_format().schema().entries)
    schema.set(entry.key, std::move(entry.value));
  return schema;
}

}  // namespace consim::scenarios
