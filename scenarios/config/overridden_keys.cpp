#include "scenarios/config/overridden_keys.h"

namespace consim::scenarios {

OverriddenKeys OverriddenKeys::in(const description::Value& document) {
  OverriddenKeys found;
  found.collect(document, "");
  return found;
}

// Returns whether `key` is overridden.
bool OverriddenKeys::collect(const description::Value& value, const std::string& key) {
  bool is_overridden = value.place.source > 0;
  if (const auto* table = value.get<description::Table>())
    for (const description::Entry& entry : table->entries)
      is_overridden |= collect(entry.value, key.empty() ? entry.key : key + "." + entry.key);
  if (is_overridden) keys_.insert(key);
  return is_overridden;
}

}  // namespace consim::scenarios
