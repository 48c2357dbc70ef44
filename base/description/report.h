// Collects the problems of a scenario or profile with their locations, and non-fatal notes.
#pragma once

#include <functional>
#include <map>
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

  /// Notes the use of a renamed key: "f.toml:12:1: a.old is now called a.new". Problems added later
  /// for this key in the same source also mention the former name.
  void note_name(const Place& place, const std::string& former, const std::string& now,
                 const std::string& remark);
  /// Adds notes about other files. They are listed last.
  void add_notes(const std::vector<std::string>& notes);
  /// Returns the distinct notes sorted by location, omitting sources before `first_source`.
  std::vector<std::string> notes(int first_source = 0) const;

 private:
  std::vector<std::string> sources_;
  std::vector<std::pair<Place, base::Problem>> problems_;
  std::set<std::string, std::less<>> keys_;  // keys that have a problem
  std::vector<base::Problem> elsewhere_;
  std::vector<std::pair<Place, std::string>> notes_;
  std::map<std::pair<int, std::string>, std::string> former_;  // former names, by source and key
};

}  // namespace consim::description
