// Explains a run's simulated time from its result file: the parts of its critical path
// (sim/kernel/critical_path.h), and the traffic on its links.
//
//   const Explanation explanation = explain(read_result("ring.h5"));
//   explanation.parts.front().place;       // "region eu – region us"
//   fmt::print("{}", to_text(explanation));
//
// Guarantee: the causes add up to total_ns, and so do the parts.
// Errors: InputError, which says what is missing, if the result has no critical path.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/results/reader.h"

namespace consim::analysis {

struct PathPart {
  results::PathRow row;
  std::string place;  ///< such as "node 3", "host 3 – switch 0" or "all links"; empty for waiting
};

struct NamedLink {
  results::LinkRow row;
  std::string one, other;  ///< its ends, such as "host 3" and "region eu"
};

/// The run's time after one change to its cluster.
struct WhatIf {
  std::string change;
  double seconds = 0, saved_seconds = 0;
  double saved_once_seconds = 0;  ///< the part of the saving that a longer run doesn't repeat
  std::optional<double> exchanges = {};     ///< per node and step, for an asynchronous algorithm
  std::vector<std::string> overrides = {};  ///< make the change; each is `key=value`
  std::string overrides_json = "{}";        ///< their values by key
};

struct Explanation {
  std::int64_t total_ns = 0;
  std::vector<std::pair<std::string, std::int64_t>> causes;  ///< nanoseconds, the longest first
  std::vector<PathPart> parts;                               ///< the longest first
  std::vector<NamedLink> links;                              ///< by falling utilization
  std::vector<WhatIf> what_if;                               ///< see run/timing/what_if.h
  std::vector<std::string> notes;
  std::int64_t steps = 0;
  std::int64_t once_ns = 0;  ///< the part of total_ns that is paid once; see run/timing/what_if.h
};

/// Returns why the result can't be explained, or "" if it can.
std::string missing_for_explanation(const results::ResultFile& file);
Explanation explain(const results::ResultFile& file);

/// Returns the share of each cause, such as "81.2 % latency, 18.8 % compute".
std::string causes_text(const Explanation& explanation);
/// Returns a header and a line for each of the `most` longest parts, and one for the rest.
std::vector<std::vector<std::string>> part_cells(const Explanation& explanation, std::size_t most);
/// Returns the text as one word of a POSIX shell.
std::string shell_word(const std::string& text);
/// Returns an indented line `--set 'key=value'` for each override, quoted for a POSIX shell.
std::string set_options_text(const std::vector<std::string>& overrides);
/// Returns the output of `consim explain`, without the notes.
std::string to_text(const Explanation& explanation);
/// Returns the JSON object of `consim explain --json`.
std::string to_json_text(const Explanation& explanation);

}  // namespace consim::analysis
