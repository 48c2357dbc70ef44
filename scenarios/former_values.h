// Shows a renamed value, such as "alie", in its former spelling if the compared results used that.
//
// Scripts written against an earlier release select rows by the former spelling. A result has used
// it if that release wrote the file, or if its sweep's axis was spelled that way. One such result
// decides for the whole table, so that equal values still form one group.
//
//   FormerValues former;
//   for (const Run& run : runs) former.add(run.scenario, run.stored_text);
//   former.respelled("cluster.attackers.kind", "alie");    // "a_little" or "alie"
#pragma once

#include <string>
#include <vector>

#include "scenarios/load.h"

namespace consim::scenarios {

class FormerValues {
 public:
  /// Notes the former spellings that a result has used. `stored` is the text of its scenario.
  void add(const Scenario& scenario, const std::string& stored);
  /// Respells what value_of or heading_of has returned for `key`.
  std::string respelled(const std::string& key, std::string value) const;

 private:
  std::vector<description::Spelling> used_;
};

}  // namespace consim::scenarios
