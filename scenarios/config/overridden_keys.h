// Records which keys of a scenario were set by an override, such as `--set`.
//
// A default value in a file says nothing about the user's intent, since a stored scenario lists all
// keys. In an override it does, so it deserves a note if it has no effect
// (run/notes/unused_keys.h).
//
//   load_scenario("ring.toml", {"algorithm.kind=dsgd"}).overridden.contains("algorithm")   // true
#pragma once

#include <set>
#include <string>

#include "base/description/document.h"

namespace consim::scenarios {

class OverriddenKeys {
 public:
  /// Returns the keys whose values don't come from the document's own file.
  static OverriddenKeys in(const description::Value& document);

  /// Returns whether an override has set this dotted key or a key inside it. Lists aren't searched.
  bool contains(const std::string& key) const { return keys_.contains(key); }

  /// Always true: the origin of a value makes no difference to a run.
  bool operator==(const OverriddenKeys&) const { return true; }

 private:
  bool collect(const description::Value& value, const std::string& key);

  std::set<std::string> keys_;
};

}  // namespace consim::scenarios
