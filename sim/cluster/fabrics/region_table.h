// Finds the regions and the entries in a table of latencies or bandwidths. Internal to this folder.
//
//   ms,b,a          a,0          source,target,latency (ms)
//   a,40,0          b,40,0       a,b,40
//   b,0,45                       b,a,45
//
// The table is a matrix (region_grid.cpp) or a list of pairs (region_pairs.cpp), optionally below
// titles (region_table.cpp). region_fabric.cpp converts the entries and fills the gaps.
//
//   const RegionTable table = read_region_table({.path = "ping.csv"}, kLatencyColumn);
//   table.entries[0][1];   // "40", from table.names[0] to table.names[1]
//
// Throws InputError if the table has another shape, repeats a region, or has more than kMaxRegions.
// O(size + regions²).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/table.h"
#include "sim/cluster/fabrics/region_fabric.h"

namespace consim::sim {

using base::ColumnKind;
using base::kBandwidthColumn;
using base::kLatencyColumn;

inline constexpr std::size_t kMaxRegions = 1024;

using TextRow = std::vector<std::string>;

/// Numbers regions by their names. Letter case and Unicode normalization are ignored, and "1.0" is
/// the same name as "1".
class RegionNames {
 public:
  /// Returns the index of a region, which is appended if it is new.
  std::size_t add(const std::string& name);
  std::optional<std::size_t> find(const std::string& name) const;
  std::size_t size() const { return names_.size(); }
  bool empty() const { return names_.empty(); }
  const std::string& operator[](std::size_t region) const { return names_[region]; }
  /// Returns the quoted name for a message, or "region 3" if there are no names.
  std::string shown(std::size_t region) const;
  /// Returns notes on similar names of different regions, and on a region with several spellings
  /// that differ in more than the case of ASCII letters.
  TextRow notes() const;

 private:
  TextRow names_;
  std::unordered_map<std::string, std::size_t> indices_;
  std::string respelled_;
};

struct RegionTable {
  std::vector<TextRow> entries;  ///< square, with decimal points; "" where the table has none
  RegionNames names;             ///< empty if the regions are only numbered
  TextRow titles;                ///< texts that may give the unit, the most specific first
  std::string comment;           ///< the one above the rows, which may give the unit too
  TextRow notes;
};

RegionTable read_region_table(const RegionMatrix& matrix, const ColumnKind& column);

/// Returns whether a list of rows is laid out like a file with a header.
bool has_region_labels(const std::vector<TextRow>& rows);

/// Reads rows with one pair of regions each. Returns false if they have another layout.
bool read_region_pairs(const std::vector<TextRow>& rows, const ColumnKind& column,
                       RegionTable& table);
/// Reads the rows of a matrix, with or without labels. Requires at least one row.
void read_region_grid(std::vector<TextRow> rows, RegionTable& table);

/// Returns the unit of a title, or "". Any last word won't do: "between eu and us" has no unit.
std::string unit_of_title(std::string_view text, const ColumnKind& column);
/// Rates a header from 0, if nothing suggests the quantity, to 4, if it is its name.
int header_match(std::string_view header, const ColumnKind& column);

/// Returns whether a field is empty or a placeholder such as "N/A".
bool is_missing_entry(const std::string& text);
/// Returns whether a field is neither missing nor a number with an optional unit.
bool is_region_name(const std::string& text);
/// Parses a number without a unit.
std::optional<double> plain_entry(const std::string& text);

void require_square(const std::vector<TextRow>& rows);
[[noreturn]] void reject_matrix(std::string what, std::string allowed);

}  // namespace consim::sim
