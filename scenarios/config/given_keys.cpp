#include "scenarios/config/given_keys.h"

namespace consim::scenarios {

GivenKeys GivenKeys::in(const description::Value& document) {
  GivenKeys found;
  found.collect(document, "");
  return found;
}

// Returns whether `key` is overridden. A key that leaves its value to consim doesn't count.
bool GivenKeys::collect(const description::Value& value, const std::string& key) {
  const auto* word = value.get<std::string>();
  if (word != nullptr && *word == (key.ends_with("topology.seed") ? "run" : "auto")) return false;
  bool is_overridden = value.place.source > 0;
  if (const auto* table = value.get<description::Table>())
    for (const description::Entry& entry : table->entries)
      is_overridden |= collect(entry.value, key.empty() ? entry.key : key + "." + entry.key);
  if (const auto* list = value.get<description::Array>())
    for (std::size_t i = 0; i < list->size() && (*list)[i].get<description::Table>(); ++i)
      is_overridden |= collect((*list)[i], key + "." + std::to_string(i));
  return is_overridden_[key] = is_overridden;
}

}  // namespace consim::scenarios
