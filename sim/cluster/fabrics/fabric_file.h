// Reads the links of a fabric from a graph file, and values whose unit is in a header.
//
//   FabricFile file{.path = "links.csv"};
//   read_links(file);                       // fills in the other members
//   kLatencyColumn.value_of("50", "ms");    // 5e7 nanoseconds
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace consim::sim {

struct FabricFile;

/// Reads the file at `fabric.path`. Throws InputError.
void read_links(FabricFile& fabric);

/// A property of a link: its latency in nanoseconds, or its bandwidth in bytes per second.
struct LinkColumn {
  std::string_view name, synonym, allowed;
  std::optional<double> (*parse)(std::string_view text);

  /// Parses a value that has its own unit, or else a plain number in `unit`.
  std::optional<double> value_of(std::string_view text, std::string_view unit) const;
  /// Returns the unit at the end of a header such as "ping (ms)" or "rate_gbps", or "".
  std::string unit_in(std::string_view header) const;
  /// Returns whether a header is the lowercase `word` in any letter case, with or without a unit.
  bool is_called(std::string_view word, std::string_view header) const;
};
extern const LinkColumn kLatencyColumn, kBandwidthColumn;

/// Converts ASCII letters to lowercase.
std::string lowercase_name(std::string_view name);

}  // namespace consim::sim
