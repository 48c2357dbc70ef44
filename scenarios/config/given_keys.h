// Records which keys of a scenario the user gave, in the file or by an override such as `--set`.
//
// A key that wasn't given may take its value from elsewhere: the batch size from a DataLoader, or a
// former default from the run that is resumed (scenarios/loading/stored.h). A stored scenario gives
// all keys, so only an override shows that the user wants a default value to have an effect
// (run/notes/unused_keys.h).
//
//   const GivenKeys given = load_scenario("ring.toml", {"algorithm.kind=dsgd"}).given;
//   given.contains("topology.nodes");    // true
//   given.is_overridden("algorithm");    // true
#pragma once

#include <map>
#include <string>

#include "base/description/document.h"

namespace consim::scenarios {

/// A key is a dotted path, with indices for lists of tables: "phase.0.algorithm.kind".
class GivenKeys {
 public:
  static GivenKeys in(const description::Value& document);

  /// Returns whether the file or an override has set this key or a key inside it.
  bool contains(const std::string& key) const { return is_overridden_.contains(key); }
  /// Returns whether an override has set this key or a key inside it.
  bool is_overridden(const std::string& key) const {
    return contains(key) && is_overridden_.at(key);
  }

  /// Always true: the origin of a value makes no difference to a run.
  bool operator==(const GivenKeys&) const { return true; }

 private:
  bool collect(const description::Value& value, const std::string& key);

  std::map<std::string, bool> is_overridden_;  ///< has an entry for each given key
};

}  // namespace consim::scenarios
