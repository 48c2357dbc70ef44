#include "scenarios/loading/key_docs.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string_view>

#include "base/description/fields.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::scenarios {

using namespace description;

namespace {

std::string capitalized(std::string text) {
  if (!text.empty() && text[0] >= 'a' && text[0] <= 'z')
    text[0] = static_cast<char>(text[0] - 'a' + 'A');
  return text;
}

void add_rows(const std::vector<KeyDoc>& docs, const std::string& prefix, std::string& text) {
  for (const KeyDoc& doc : docs) {
    if (doc.section && prefix.empty()) continue;  // it gets its own heading
    const std::string condition =
        doc.condition.empty() ? "" : fmt::format(" *({})*", doc.condition);
    text += fmt::format("| `{}{}`{} | {} | {} | {} |\n", prefix, doc.name, condition, doc.allowed,
                        doc.default_text, doc.doc);
    // A section inside an inline table, such as `fabric.graph`, reuses another section's keys.
    if (!doc.section) add_rows(doc.inner, prefix + doc.name + ".", text);
  }
}

void add_table(const std::vector<KeyDoc>& docs, std::string& text) {
  text += "| key | value | default | meaning |\n|---|---|---|---|\n";
  add_rows(docs, "", text);
}

void add_sections(const std::vector<KeyDoc>& docs, const std::string& prefix, std::string& text) {
  for (const KeyDoc& doc : docs) {
    if (!doc.section) continue;
    const std::string condition = doc.condition.empty() ? "" : fmt::format(" ({})", doc.condition);
    const std::string required = doc.default_text == "required" ? " Required." : "";
    const std::string name = fmt::format("[{}{}]", prefix, doc.name);
    const std::string header = doc.repeated ? fmt::format("[{}]", name) : name;
    text +=
        fmt::format("\n### `{}`{}\n\n{}.{}\n\n", header, condition, capitalized(doc.doc), required);
    add_table(doc.inner, text);
    add_sections(doc.inner, prefix + doc.name + ".", text);
  }
}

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

std::string scenario_reference() {
  std::string text = "## Keys of a scenario\n\n### Top level\n\n";
  const std::vector<KeyDoc> docs = scenario_format().inner;
  add_table(docs, text);
  add_sections(docs, "", text);
  text += "\n## Keys of a device profile\n\n";
  add_table(table(sim::Device::keys()).inner, text);
  text += "\n## Keys of a link profile\n\n";
  add_table(table(sim::LinkProfile::keys()).inner, text);
  return text;
}

Table scenario_schema() {
  Table schema = keywords({{"$schema", "https://json-schema.org/draft/2020-12/schema"},
                           {"title", "A scenario of consim"}});
  for (Entry& entry : scenario_format().schema().entries)
    schema.set(entry.key, std::move(entry.value));
  return schema;
}

}  // namespace consim::scenarios
