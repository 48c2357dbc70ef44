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

/// Splits a dotted key into its components, keeping empty ones.
std::vector<std::string> parts_of(const std::string& key);

/// Sets the key to the value, creating intermediate tables. The key must have no empty components.
void apply_change(Value& root, const Change& change, Report& report);

/// Parses `key=value` strings. The i-th string is assigned source `first` + i.
std::vector<Change> read_overrides(const std::vector<std::string>& overrides, int first,
                                   Report& report);
/// Parses and applies `key=value` strings. They are sources 1, 2, … of `report`.
void apply_overrides(Value& root, const std::vector<std::string>& overrides, Report& report);

// Keys that were in a different table in earlier versions, that is, with a path in Key::former.
// They are moved to their current paths before a document is read, so readers need not handle them.
//
//   const std::vector<MovedKey> moved = moved_keys(scenario_format().inner);
//   current_path("algorithm.collective", moved);     // "cluster.network.collective"
//   move_keys(root, moved, report);

struct MovedKey {
  FormerName former;
  std::string now;  ///< current path
};

std::vector<MovedKey> moved_keys(const std::vector<KeyDoc>& docs);

/// Moves keys from their former paths to their current ones, with a note for each. An override
/// takes precedence over the file under either name. Reports a problem if one source uses both
/// names, or gives different values at several former paths of the same key.
void move_keys(Value& root, const std::vector<MovedKey>& moved, Report& report);

/// Returns the current path of a moved key, or `path` itself if the key hasn't moved.
std::string current_path(const std::string& path, const std::vector<MovedKey>& moved);

}  // namespace consim::description
