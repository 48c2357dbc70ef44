// Reads a mixing matrix from a CSV file, a .npy file (numpy.save) or, for sparse matrices, a Matrix
// Market file (scipy.io.mmwrite).
//
// A CSV file is either dense, with n lines of n numbers and w_ij in line i, or sparse, with the
// header `row,column,weight` (in any order) and one line per nonzero weight. Nodes are numbered
// from 0. For separators, see base/text_table.h. Titles are skipped, and columns are matched with
// rows that have the same labels. Weights may be negative, and check_mixing checks the sums.
//
//   MixingMatrix w = read_mixing_matrix("w.csv", 32);
//
// Throws InputError if the file is unreadable or larger than kMaxMixingBytes, a value isn't a
// finite number, a line has the wrong length, a node index is out of range, or an entry is
// duplicated. The error gives the line and column in the file, or the row and column of the array.
// O(size).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "topologies/mixing_matrix.h"

namespace consim::topologies {

inline constexpr std::size_t kMaxMixingBytes = std::size_t{1} << 28;

/// Requires nodes >= 1.
MixingMatrix read_mixing_matrix(const std::string& path, int nodes);
/// Parses a matrix from a string. `name` is the file name to use in error messages.
MixingMatrix parse_mixing_matrix(std::string_view text, const std::string& name, int nodes);

/// Sums that are this close to 1 are attributed to rounding, for example to float32.
inline constexpr double kRoundedSums = 1e-6;
/// Rescales W so that its rows sum to 1, and its columns too if their sums are within kRoundedSums
/// of 1. Returns nullopt if W needs no correction or isn't within that tolerance. Takes at most 100
/// passes of O(nonzeros).
std::optional<MixingMatrix> with_exact_sums(const MixingMatrix& w);

}  // namespace consim::topologies
