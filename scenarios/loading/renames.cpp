#include "scenarios/loading/renames.h"

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "base/joined.h"
#include "scenarios/schema/scenario_schema.h"
#include "scenarios/schema/sweep_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

struct Rename {
  std::string_view table;        ///< also stands for that table of each phase
  std::string_view former, now;  ///< one of the table's keys, or a value of its `kind`
};

constexpr Rename kRenames[] = {
    {"algorithm", "parts", "fragments"},
    {"algorithm", "pieces", "fragments"},
    {"algorithm", "kept", "local_weight"},
    {"algorithm.compression", "cosine_top_k", "dct_top_k"},
    {"algorithm.compression", "kept", "k"},
    {"algorithm.compression", "side", "block_size"},
    {"algorithm.mixing_scale", "least", "minimum"},
    {"cluster.attackers", "a_little", "alie"},
    {"cluster.attackers", "copied", "mimic"},
    {"cluster.attackers", "flipped_labels", "label_flipping"},
    {"cluster.attackers", "flipped_signs", "sign_flipping"},
    {"cluster.attackers", "inner_product", "ipm"},
    {"cluster.attackers", "old", "stale"},
    {"cluster.attackers", "deviation", "std"},
    {"cluster.attackers", "deviations", "z"},
    {"cluster.device", "launch_overhead", "kernel_time"},
    {"cluster.device", "operator_overhead", "call_time"},
    {"cluster.members", "given", "scheduled"},
    {"cluster.outages", "given", "scheduled"},
    {"cluster.outages", "lasting", "duration"},
};

// Returns the `table` of a path: "algorithm" for "phase.0.algorithm" and for "algorithm.kind".
std::string table_of(const std::string& path) {
  std::vector<std::string> parts = parts_of(path);
  std::erase_if(parts, [](const std::string& part) {
    return part == "phase" || part == "kind" || part.find_first_not_of("0123456789") == part.npos;
  });
  return base::joined(parts, ".");
}

// Calls visit(path, value) for a value and then for everything inside it.
void for_each_value(Value& value, const std::string& path, const auto& visit) {
  visit(path, value);
  if (Array* list = value.get<Array>())
    for (std::size_t i = 0; i < list->size(); ++i)
      for_each_value((*list)[i], path + "." + std::to_string(i), visit);
  if (Table* table = value.get<Table>())
    for (Entry& entry : table->entries) for_each_value(entry.value, path + "." + entry.key, visit);
}

// Replaces the row's former name in the value at `path`. Returns the paths at which it was found.
std::vector<std::string> rename_in(Value& outer, const std::string& path, const Rename& row) {
  std::vector<std::string> found;
  for_each_value(outer, path, [&](const std::string& at, Value& value) {
    std::string* word = value.get<std::string>();
    if (Table* table = value.get<Table>(); table != nullptr && table->find(row.former) != nullptr)
      word = &table->find(row.former)->key;
    if (word == nullptr || *word != row.former || table_of(at) != row.table) return;
    *word = row.now;
    found.push_back(at);
  });
  return found;
}

Rename reversed(const Rename& row) { return {row.table, row.now, row.former}; }

// Replaces whole words in a dotted key, or in a part of a run's name.
std::string with_new_word(std::string text, const Rename& row) {
  const auto is_boundary = [&](std::size_t i) {
    return i >= text.size() || std::string_view(".=+-").find(text[i]) != text.npos;
  };
  for (auto at = text.find(row.former); at != text.npos; at = text.find(row.former, at + 1))
    if (is_boundary(at - 1) && is_boundary(at + row.former.size()))
      text.replace(at, row.former.size(), row.now);
  return text;
}

// The one key that has moved: each algorithm table could have what is now the network's
// `collective`. A table that contradicts the first one keeps it, and is rejected.
bool move_collective(Value& root) {
  std::optional<Value> first;
  for_each_value(root, "", [&](const std::string& at, Value& value) {
    Table* table = value.get<Table>();
    const Entry* entry = table == nullptr ? nullptr : table->find("collective");
    if (entry == nullptr || table_of(at) != "algorithm") return;
    if (!first) first = entry->value;
    if (same_value(*first, entry->value))
      table->entries.erase(table->entries.begin() + (entry - table->entries.data()));
  });
  Report ignored({""});  // the scenario's reader reports a `cluster` that isn't a table
  if (first) apply_change(root, {"cluster.network.collective", first->place, *first}, ignored);
  return first.has_value();
}

}  // namespace

bool apply_renames(Value& root) {
  bool has_changed = move_collective(root);
  std::set<std::string, std::less<>> words;  // most documents have few of the former names
  for_each_value(root, "", [&](const std::string& at, Value& value) {
    words.insert(at.substr(at.rfind('.') + 1));
    if (const std::string* word = value.get<std::string>()) words.insert(*word);
  });
  for (const Rename& row : kRenames)
    if (has_changed || words.contains(row.former)) has_changed |= !rename_in(root, "", row).empty();
  return has_changed;
}

std::string current_name(const std::string& name, const Scenario& scenario) {
  std::vector<std::string> parts = parts_of(name, ',');
  for (const Rename& row : kRenames) {
    if (name.find(row.former) == name.npos) continue;
    Value root = scenario_format().write(scenario);
    for (const std::string& at : rename_in(root, "", reversed(row)))
      for (std::string& part : parts) {
        // The axis was the renamed key, or a table that has it. Names show the end of its path.
        const std::string key = part.substr(0, part.find('='));
        const std::string path = at + "." + std::string(row.former) + ".";
        if (key != part && path.find("." + key + ".") != path.npos &&
            find_value(root, "params." + key) == nullptr)
          part = with_new_word(part, row);
      }
  }
  return base::joined(parts, ",");
}

StoredNames::StoredNames(const std::filesystem::path& directory) {
  std::error_code absent;
  for (const std::filesystem::path& folder : {directory, directory / "trials"})
    for (const auto& entry : std::filesystem::directory_iterator(folder, absent)) {
      const std::string file = entry.path().filename().string();
      const std::size_t end = std::min(file.rfind(".h5"), file.rfind(".pilot-"));
      if (end == std::string::npos) continue;
      const std::vector<std::string> parts = parts_of(file.substr(0, end), ',');
      parts_[is_arm_name(parts[0]) ? parts[0] : ""].insert(parts.begin(), parts.end());
    }
}

std::string StoredNames::part(const std::string& arm, const std::string& short_key,
                              const Change& value) const {
  const auto label = [](const Change& one) { return one.key + "=" + value_label(one.value); };
  std::vector<Change> forms = {{short_key, value.place, value.value}};
  const auto stored = parts_.find(arm);
  if (stored == parts_.end()) return label(forms[0]);
  // Version 0.2.0 accepted former and current names in any combination.
  for (const Rename& row : kRenames)
    for (Change form : std::vector(forms)) {
      const bool is_key =
          table_of(value.key) == std::string(row.table) + "." + std::string(row.now);
      if (is_key) form.key = with_new_word(form.key, reversed(row));
      if (is_key || !rename_in(form.value, value.key, reversed(row)).empty()) forms.push_back(form);
    }
  for (const Change& form : forms)
    if (stored->second.contains(label(form))) return label(form);
  return label(forms[0]);
}

}  // namespace consim::scenarios
