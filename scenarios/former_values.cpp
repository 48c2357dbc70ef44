#include "scenarios/former_values.h"

#include <algorithm>

namespace consim::scenarios {

void FormerValues::add(const Scenario& scenario, const std::string& stored) {
  for (const description::Spelling& one : scenario_spellings()) {
    const bool is_mentioned = stored.find('"' + one.former + '"') != std::string::npos ||
                              scenario.name.find('=' + one.former) != std::string::npos;
    if (!one.is_value || !is_mentioned || std::ranges::count(used_, one) > 0) continue;
    // Another key may have the former word as its value.
    const bool is_other_key = scenario.name.find('=' + one.former) == std::string::npos &&
                              stored.find('"' + one.now + '"') != std::string::npos;
    if (!is_other_key && value_of(scenario, one.key) == one.now) used_.push_back(one);
  }
}

std::string FormerValues::respelled(const std::string& key, std::string value) const {
  for (const description::Spelling& one : used_)
    if ((one.key == key || one.key == key + ".kind") &&
        (value == one.now || value.starts_with(one.now + ",")))
      return value.replace(0, one.now.size(), one.former);
  return value;
}

}  // namespace consim::scenarios
