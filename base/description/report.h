// Collects the problems of a scenario or profile with their locations.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/description/document.h"
#include "base/errors.h"

namespace consim::description {

class Report {
 public:
  /// `sources[0]` is the name of the file, and `sources[i]` the name of the i-th override.
  explicit Report(std::vector<std::string> sources) : sources_(std::move(sources)) {}

  /// Adds `problem`, filling in its file, line and column from `place`.
  void add(const Place& place, base::Problem problem);
  /// Adds problems in other files, such as a profile that the scenario uses. They are listed last.
  void add_elsewhere(const std::vector<base::Problem>& problems);

  /// Returns true if neither the key nor its ancestors or descendants have a problem. O(log
  /// problems).
  bool sound(std::string_view key) const;

  /// Returns the problems sorted by location, followed by the problems in other files.
  std::vector<base::Problem> sorted() const;
  void throw_if_any() const;

 private:
  std::vector<std::string> sources_;
  std::vector<std::pair<Place, base::Problem>> problems_;
  std::set<std::string, std::less<>> keys_;  // keys that have a problem
  std::vector<base::Problem> elsewhere_;
};

}  // namespace consim::description
