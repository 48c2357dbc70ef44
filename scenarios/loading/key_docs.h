// Documentation of the scenario keys, generated from the schema that parses them: a list of all
// keys, and a JSON Schema for editors.
#pragma once

#include <string>
#include <vector>

#include "base/description/document.h"

namespace consim::scenarios {

struct ScenarioKey {
  std::string path;     ///< "optimizer.learning_rate"
  std::string allowed;  ///< "a number in [0, 1)"
  std::string doc;      ///< description of the key
};

/// Returns all keys outside [[phase]] in the order of docs/scenario.md, without the top-level
/// tables themselves. For a table with several kinds, it includes the keys of every kind.
const std::vector<ScenarioKey>& scenario_keys();

/// Suggests a replacement for an unknown key that belongs to another table or uses another tool's
/// name: "lr" and "optimizer.lr" give "optimizer.learning_rate". Returns an empty string if there
/// is no unique match.
std::string intended_key(const std::string& given);

/// Returns the JSON Schema (draft 2020-12) of scenario files.
description::Table scenario_schema();

}  // namespace consim::scenarios
