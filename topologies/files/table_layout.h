// Detects from the header and the first rows whether a table is an edge list, an adjacency list or
// an adjacency matrix. Internal: only .cpp files include it.
//
//   named_columns(row of "id,source,target", "weight");            // from 1 to 2
//   layout_of(table of "0 1 1\n1 0 1\n1 1 0\n").kind;              // kMatrix
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/text_table.h"

namespace consim::topologies {

/// Indices of the columns of an edge list.
struct Columns {
  std::size_t from = 0, to = 1, weight = 2;
  bool are_named = false;
  bool may_be_weight = false;  ///< a third column has an unrecognized name
};

/// Finds the columns by the words in their names, in any order and among other columns: from_node
/// and to_node, Source and Target, id1 and id2. `number` is the name of the weight column.
std::optional<Columns> named_columns(std::span<const base::TextTable::Field> row,
                                     std::string_view number);

/// Returns whether the current row, which looks like a header, actually names nodes: a later row
/// repeats one of the names, or has a similar one (node7 after node1 and node2). O(rest of the
/// text).
bool are_nodes(base::TextTable table, const Columns& columns);

enum class LayoutKind : std::uint8_t {
  kEdges,
  kRelations,   ///< edges with a relation between the nodes: a -> b
  kNeighbours,  ///< adjacency list: a b c, or a: b c
  kMatrix,
  kUnknown
};
struct Layout {
  LayoutKind kind = LayoutKind::kEdges;
  std::size_t above = 0;  ///< header rows above a matrix
  std::size_t left = 0;   ///< label columns of a matrix, or relation fields after the first node
};

/// Detects the layout of the remaining rows, for tables without a header. Reads up to 1000 rows.
Layout layout_of(const base::TextTable& table);

/// Matches the columns of a matrix with its rows by their labels: exactly, or else loosely
/// (base/names.h). The table's current row is the header. Returns the row of each column, or
/// nothing if the labels differ. O(text).
std::vector<std::size_t> rows_of_columns(base::TextTable table);

/// Returns the index of the first column with this name, ignoring case, or row.size() if none.
std::size_t place_of(std::span<const base::TextTable::Field> row, std::string_view name);

/// Returns the position of the colon in "a: b" or "a:", or npos if there is none.
std::size_t colon_in(std::string_view text);

}  // namespace consim::topologies
