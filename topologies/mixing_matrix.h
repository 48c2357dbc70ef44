// The mixing matrix W of gossip averaging, x_i <- Σ_j w_ij x_j, in compressed sparse rows.
//
// Row i holds the weights that node i averages with, in ascending column order. The self-weight
// w_ii is always stored, even if it is 0. A stored weight in column j != i means that j sends to i.
// W is doubly stochastic unless its mixing rule says otherwise.
//
//   MixingMatrix w = mix(graph, MixingRule::kMetropolis);
//   for (const MixingWeight& entry : w.row(3)) use(entry.column, entry.weight);
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

namespace consim::topologies {

struct MixingWeight {
  std::int32_t column = 0;
  double weight = 0;
  bool operator==(const MixingWeight&) const = default;
};

class MixingMatrix {
 public:
  MixingMatrix() = default;
  /// Requires row_start of size n + 1, ascending from 0 to entries.size(), and each row as
  /// described above.
  MixingMatrix(std::vector<std::int64_t> row_start, std::vector<MixingWeight> entries)
      : row_start_(std::move(row_start)), entries_(std::move(entries)) {}

  int nodes() const { return static_cast<int>(row_start_.size()) - 1; }
  std::int64_t nonzeros() const { return static_cast<std::int64_t>(entries_.size()); }
  std::span<const MixingWeight> row(int i) const {
    const auto index = static_cast<std::size_t>(i);
    const auto first = static_cast<std::size_t>(row_start_[index]);
    return std::span(entries_).subspan(first,
                                       static_cast<std::size_t>(row_start_[index + 1]) - first);
  }
  /// Returns a row whose weights may be changed, but not its columns.
  std::span<MixingWeight> mutable_row(int i) {
    return {entries_.data() + row_start_[static_cast<std::size_t>(i)], row(i).size()};
  }
  /// Returns w_ij, or 0 if it isn't stored. O(log row length).
  double weight(int i, int j) const;
  /// Compute result <- W x and result <- Wᵀ x. Both spans have n entries and must not alias.
  /// O(nonzeros).
  void multiply(std::span<const double> x, std::span<double> result) const;
  void multiply_transposed(std::span<const double> x, std::span<double> result) const;

  bool operator==(const MixingMatrix&) const = default;

 private:
  std::vector<std::int64_t> row_start_ = {0};
  std::vector<MixingWeight> entries_;
};

// A possibly time-varying sequence of mixing matrices, one per gossip round: W_0, W_1, W_2, …
//
// A sequence is either static (one W), periodic (W_0, …, W_{T−1}, repeated) or aperiodic, such as
// random matchings. An aperiodic W_k is a pure function of k, so rounds can be generated in any
// order and are bitwise reproducible.
//
//   MixingSequence fixed(w);                       // period() == 1
//   MixingSequence turns(std::vector{w0, w1, w2}); // W_k is turns.at(k)
//   MixingSequence drawn(32, [](std::int64_t k) { return w_of_round(seed, k); });
//   if (drawn.period() == 0) use(drawn.draw(1000));
//
// All rounds must have the same number of nodes. Memory: the matrices of one period. Aperiodic
// sequences store none, and generate the matrix on every call.

class MixingSequence {
 public:
  /// Generates the matrix of a round. Must depend only on `round` and be thread-safe.
  using Draw = std::function<MixingMatrix(std::int64_t round)>;

  explicit MixingSequence(MixingMatrix fixed);
  /// Requires at least one matrix.
  explicit MixingSequence(std::vector<MixingMatrix> period);
  MixingSequence(int nodes, Draw draw);

  int nodes() const { return nodes_; }
  /// Number of rounds after which the matrices repeat, or 0 if the sequence is aperiodic.
  std::int64_t period() const { return static_cast<std::int64_t>(rounds_.size()); }
  bool fixed() const { return period() == 1; }
  /// Returns W_0, …, W_{T−1}. Empty if the sequence is aperiodic.
  std::span<const MixingMatrix> rounds() const { return rounds_; }

  /// Returns W_k of a static or periodic sequence. Requires period() > 0 and round >= 0.
  const MixingMatrix& at(std::int64_t round) const;
  /// Returns W_k of any sequence, by copying or generating it. Requires round >= 0.
  MixingMatrix draw(std::int64_t round) const;

 private:
  int nodes_ = 0;
  std::vector<MixingMatrix> rounds_;
  Draw draw_;
};

}  // namespace consim::topologies
