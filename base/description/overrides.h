// Overrides: values given outside the file (such as `--set`), applied to the document before
// reading.
#pragma once

#include <string>
#include <vector>

#include "base/description/format.h"
#include "base/description/report.h"

namespace consim::description {

/// An assignment to a key. The key is a dotted path, in which list elements are addressed by index.
struct Change {
  std::string key;
  Place place;  ///< location of the key
  Value value;
};

/// Splits a key into its components, keeping empty ones.
std::vector<std::string> parts_of(const std::string& key, char separator = '.');

/// Sets the key to the value, creating intermediate tables. The key must have no empty components.
void apply_change(Value& root, const Change& change, Report& report);

/// Parses `key=value` strings. The i-th string is assigned source `first` + i.
std::vector<Change> read_overrides(const std::vector<std::string>& overrides, int first,
                                   Report& report);
/// Parses and applies `key=value` strings. They are sources 1, 2, … of `report`.
void apply_overrides(Value& root, const std::vector<std::string>& overrides, Report& report);

}  // namespace consim::description
