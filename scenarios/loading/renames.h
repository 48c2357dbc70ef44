// Reads the keys and values that earlier versions stored under other names.
//
// renames.cpp has the one table of them. Nothing else knows a former name, so in a user's file it
// is an unknown key or value. Stored files have them in two places:
// * in the scenario of a result or checkpoint, which stored.h reads, and
// * in the names of a sweep's runs. Their files keep those names, and tables show today's.
//
//   apply_renames(root);                                // kind = "a_little" becomes "alie"
//   current_name("kind=a_little,seed=1", scenario);     // "kind=alie,seed=1"
//   StoredNames("results").part("", "kind", {"cluster.attackers.kind", {}, alie});
//                                                       // "kind=a_little", if results has it
#pragma once

#include <filesystem>
#include <map>
#include <set>
#include <string>

#include "base/description/overrides.h"
#include "scenarios/config/scenario.h"

namespace consim::scenarios {

/// Gives the keys and values of a stored scenario today's names. Returns whether any has changed.
bool apply_renames(description::Value& root);

/// Returns the name of a sweep's run as it would be today. A word is replaced only if the run's
/// `scenario` has the renamed key or value, so `params.age = "old"` doesn't become "age=stale".
std::string current_name(const std::string& name, const Scenario& scenario);

/// The names of the results in a sweep's folder, so that an upgraded sweep file finds its runs.
class StoredNames {
 public:
  explicit StoredNames(const std::filesystem::path& directory);

  /// Returns the part "short_key=value" of a run's name for the value of an axis. It has former
  /// names if the arm's results have only those.
  std::string part(const std::string& arm, const std::string& short_key,
                   const description::Change& value) const;

 private:
  std::map<std::string, std::set<std::string>> parts_;  ///< by arm
};

}  // namespace consim::scenarios
