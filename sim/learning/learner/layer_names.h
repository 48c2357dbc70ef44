// Selects parameters by name, for keys that treat some layers differently.
//
//   is_in_layer("blocks.0", "blocks.0.norm.weight");      // true
//   is_in_layer("blocks.1", "blocks.10.norm.weight");     // false
#pragma once

#include <algorithm>
#include <span>
#include <string>

namespace consim::sim {

/// Whether `name` is the parameter's name, or that of a layer that contains it.
inline bool is_in_layer(const std::string& name, const std::string& parameter) {
  return parameter == name || parameter.starts_with(name + ".");
}

inline bool is_in_layers(std::span<const std::string> names, const std::string& parameter) {
  return std::ranges::any_of(names, [&](const auto& name) { return is_in_layer(name, parameter); });
}

}  // namespace consim::sim
