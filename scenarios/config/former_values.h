// Keeps a renamed value, such as "alie", in its former spelling where the user has written that.
//
// Scripts written against an earlier release select results by the former spelling. So a scenario
// remembers which ones it was read with, and its result file stores them. In a table, one such
// result decides for all, so that equal values still form one group.
//
//   FormerValues former;
//   for (const Scenario& scenario : compared) former.add(scenario.former_values);
//   former.respelled("cluster.attackers.kind", "alie");    // "a_little" or "alie"
#pragma once

#include <string>
#include <vector>

#include "base/description/document.h"
#include "base/description/spellings.h"

namespace consim::scenarios {

class FormerValues {
 public:
  /// Returns the former spellings that a scenario's document uses.
  static FormerValues in(description::Value document);
  void add(const FormerValues& other);

  /// Respells what value_of or heading_of has returned for `key`.
  std::string respelled(const std::string& key, std::string value) const;
  /// Respells all values of a scenario's document.
  description::Value respelled(description::Value document) const;

  /// Always true: the spelling makes no difference to a run.
  bool operator==(const FormerValues&) const { return true; }

 private:
  std::vector<description::Spelling> used_;
};

}  // namespace consim::scenarios
