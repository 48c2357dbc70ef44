#include "topologies/mixing_matrix.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace consim::topologies {

double MixingMatrix::weight(int i, int j) const {
  CONSIM_ASSERT(0 <= i && i < nodes() && 0 <= j && j < nodes(), i, j, nodes());
  const std::span<const MixingWeight> entries = row(i);
  const auto found = std::ranges::lower_bound(entries, j, {}, &MixingWeight::column);
  return found != entries.end() && found->column == j ? found->weight : 0;
}

void MixingMatrix::multiply(std::span<const double> x, std::span<double> result) const {
  CONSIM_ASSERT(static_cast<int>(x.size()) == nodes() && result.size() == x.size(), x.size(),
                nodes());
  for (int i = 0; i < nodes(); ++i) {
    double sum = 0;
    for (const MixingWeight& entry : row(i))
      sum += entry.weight * x[static_cast<std::size_t>(entry.column)];
    result[static_cast<std::size_t>(i)] = sum;
  }
}

void MixingMatrix::multiply_transposed(std::span<const double> x, std::span<double> result) const {
  CONSIM_ASSERT(static_cast<int>(x.size()) == nodes() && result.size() == x.size(), x.size(),
                nodes());
  std::ranges::fill(result, 0);
  for (int i = 0; i < nodes(); ++i)
    for (const MixingWeight& entry : row(i))
      result[static_cast<std::size_t>(entry.column)] +=
          entry.weight * x[static_cast<std::size_t>(i)];
}

MixingSequence::MixingSequence(MixingMatrix fixed) : nodes_(fixed.nodes()) {
  rounds_.push_back(std::move(fixed));
}

MixingSequence::MixingSequence(std::vector<MixingMatrix> period) : rounds_(std::move(period)) {
  CONSIM_ASSERT(!rounds_.empty());
  nodes_ = rounds_.front().nodes();
  for (const MixingMatrix& w : rounds_) CONSIM_ASSERT(w.nodes() == nodes_, w.nodes(), nodes_);
}

MixingSequence::MixingSequence(int nodes, Draw draw) : nodes_(nodes), draw_(std::move(draw)) {}

const MixingMatrix& MixingSequence::at(std::int64_t round) const {
  CONSIM_ASSERT(period() > 0 && round >= 0, period(), round);
  return rounds_[static_cast<std::size_t>(round % period())];
}

MixingMatrix MixingSequence::draw(std::int64_t round) const {
  if (period() > 0) return at(round);
  CONSIM_ASSERT(round >= 0, round);
  MixingMatrix w = draw_(round);
  CONSIM_ASSERT(w.nodes() == nodes_, w.nodes(), nodes_, round);
  return w;
}

}  // namespace consim::topologies
