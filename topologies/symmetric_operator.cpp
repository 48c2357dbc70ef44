#include "topologies/symmetric_operator.h"

#include <Eigen/CholmodSupport>
#include <Eigen/Core>
#include <Eigen/SparseCore>
#include <algorithm>
#include <cmath>
#include <ranges>
#include <vector>

#include "base/check.h"
#include "topologies/dense.h"

namespace consim::topologies {

BlockLoop::BlockLoop(std::size_t rows, int threads) : rows_(rows) {
  CONSIM_ASSERT(threads >= 1, threads);
  const std::size_t used = std::min(static_cast<std::size_t>(threads), blocks() / 2);
  if (used <= 1) return;
  barrier_.emplace(static_cast<std::ptrdiff_t>(used));
  for (std::size_t i = 1; i < used; ++i) threads_.emplace_back([this] { work(); });
}

BlockLoop::~BlockLoop() {
  if (threads_.empty()) return;
  f_ = nullptr;  // tells the workers to exit
  barrier_->arrive_and_wait();
}

void BlockLoop::run(const std::function<void(std::size_t)>& f) {
  if (threads_.empty()) {
    for (std::size_t block = 0; block < blocks(); ++block) f(block);
    return;
  }
  f_ = &f;
  next_ = 0;
  barrier_->arrive_and_wait();
  take_blocks();
  barrier_->arrive_and_wait();
}

void BlockLoop::take_blocks() {
  for (std::size_t block = next_++; block < blocks(); block = next_++) (*f_)(block);
}

void BlockLoop::work() {
  for (;;) {
    barrier_->arrive_and_wait();
    if (f_ == nullptr) return;
    take_blocks();
    barrier_->arrive_and_wait();
  }
}

double total(std::span<const double> parts) {
  double sum = 0;
  for (const double part : parts) sum += part;
  return sum;
}

LaplacianOperator::LaplacianOperator(const MixingMatrix& w, BlockLoop& loop) : loop_(loop) {
  const auto n = static_cast<std::size_t>(w.nodes());
  CONSIM_ASSERT(loop.rows() == n, loop.rows(), n);
  start_.reserve(n + 1);
  columns_.reserve(static_cast<std::size_t>(w.nonzeros()));
  bool all_equal = true;
  for (int i = 0; i < w.nodes(); ++i) {
    for (const MixingWeight& entry : w.row(i)) {
      if (entry.column == i) continue;
      if (columns_.empty()) equal_ = entry.weight;
      all_equal = all_equal && entry.weight == equal_;
      columns_.push_back(static_cast<std::uint32_t>(entry.column));
    }
    start_.push_back(static_cast<std::int64_t>(columns_.size()));
  }
  parts_.resize(loop.blocks());
  if (all_equal) return;
  weights_.reserve(columns_.size());
  for (int i = 0; i < w.nodes(); ++i)
    for (const MixingWeight& entry : w.row(i))
      if (entry.column != i) weights_.push_back(entry.weight);
}

template <bool kEqual>
double LaplacianOperator::row_of_l(const std::vector<double>& x, std::size_t i) const {
  const auto first = static_cast<std::size_t>(start_[i]);
  const auto last = static_cast<std::size_t>(start_[i + 1]);
  const double own = x[i];
  double sum = 0;
  for (std::size_t k = first; k < last; ++k) {
    if constexpr (kEqual)
      sum += own - x[columns_[k]];
    else
      sum += weights_[k] * (own - x[columns_[k]]);
  }
  return kEqual ? equal_ * sum : sum;
}

double LaplacianOperator::apply(const ScaledVector& v, double c, ScaledVector& y) {
  const double factor = c * y.scale;
  const auto run = [&](auto row) {
    loop_.run([&](std::size_t block) {
      double product = 0;
      for (std::size_t i = loop_.first(block); i < loop_.last(block); ++i) {
        const double value = v.scale * row(i) - factor * (y.x[i] - y.mean);
        product += (v.x[i] - v.mean) * value;
        y.x[i] = value;
      }
      parts_[block] = product;
    });
  };
  if (weights_.empty())
    run([&](std::size_t i) { return row_of_l<true>(v.x, i); });
  else
    run([&](std::size_t i) { return row_of_l<false>(v.x, i); });
  y.scale = 1;
  y.mean = 0;
  return v.scale * total(parts_);
}

double LaplacianOperator::rayleigh_quotient(const std::vector<double>& v) const {
  CompensatedSum energy, square;
  for (std::size_t i = 0; i < size(); ++i) {
    square.add(v[i] * v[i]);
    for (auto k = static_cast<std::size_t>(start_[i]); k < static_cast<std::size_t>(start_[i + 1]);
         ++k) {
      const double difference = v[i] - v[columns_[k]];
      energy.add(0.5 * (weights_.empty() ? equal_ : weights_[k]) * difference * difference);
    }
  }
  return energy.value() / square.value();
}

double LaplacianOperator::largest_row() const {
  double largest = 0;
  for (std::size_t i = 0; i < size(); ++i) {
    double sum = 0;
    for (auto k = static_cast<std::size_t>(start_[i]); k < static_cast<std::size_t>(start_[i + 1]);
         ++k)
      sum += std::abs(weights_.empty() ? equal_ : weights_[k]);
    largest = std::max(largest, sum);
  }
  return largest;
}

ContractionOperator::ContractionOperator(std::vector<const MixingMatrix*> rounds)
    : rounds_(std::move(rounds)) {
  CONSIM_ASSERT(!rounds_.empty());
  forward_.resize(size());
  back_.resize(size());
}

std::size_t ContractionOperator::size() const {
  return static_cast<std::size_t>(rounds_.front()->nodes());
}

// J W = W J = J, so on centered vectors W and W − J are the same.
double ContractionOperator::apply(const ScaledVector& v, double c, ScaledVector& y) {
  for (std::size_t i = 0; i < size(); ++i) forward_[i] = v.scale * (v.x[i] - v.mean);
  for (const MixingMatrix* w : rounds_) {
    w->multiply(forward_, back_);
    forward_.swap(back_);
  }
  for (const MixingMatrix* w : rounds_ | std::views::reverse) {
    w->multiply_transposed(forward_, back_);
    forward_.swap(back_);
  }
  const double factor = c * y.scale;
  double product = 0;
  for (std::size_t i = 0; i < size(); ++i) {
    const double value = forward_[i] - factor * (y.x[i] - y.mean);
    product += v.scale * (v.x[i] - v.mean) * value;
    y.x[i] = value;
  }
  y.scale = 1;
  y.mean = 0;
  return product;
}

namespace {

using SparseMatrix = Eigen::SparseMatrix<double>;

// Returns the lower triangle of sign·L + shift·I, restricted to the first `size` nodes.
SparseMatrix lower_triangle(const MixingMatrix& w, int size, double sign, double shift) {
  std::vector<Eigen::Triplet<double>> entries;
  entries.reserve(static_cast<std::size_t>(w.nonzeros() / 2 + size));
  for (int i = 0; i < size; ++i) {
    CompensatedSum others;
    for (const MixingWeight& entry : w.row(i)) {
      if (entry.column == i) continue;
      others.add(entry.weight);
      if (entry.column < i) entries.emplace_back(i, entry.column, -sign * entry.weight);
    }
    entries.emplace_back(i, i, sign * others.value() + shift);
  }
  SparseMatrix matrix(size, size);
  matrix.setFromTriplets(entries.begin(), entries.end());
  return matrix;
}

}  // namespace

struct InverseOperator::Factors {
  Eigen::CholmodDecomposition<SparseMatrix, Eigen::Lower> solver;
  int nodes = 0;
  Eigen::VectorXd right_side;

  // Returns false if the budget would be exceeded or the matrix isn't positive definite.
  bool factorize(const SparseMatrix& matrix, const FactorBudget& budget) {
    const BlasThreads threads(1);
    solver.cholmod().print = 0;
    solver.cholmod().quick_return_if_not_posdef = 1;
    solver.analyzePattern(matrix);
    if (solver.info() != Eigen::Success || solver.cholmod().fl > budget.operations ||
        solver.cholmod().lnz > budget.nonzeros)
      return false;
    solver.factorize(matrix);
    right_side.resize(matrix.rows());
    return solver.info() == Eigen::Success;
  }
};

InverseOperator::InverseOperator(std::unique_ptr<Factors> factors) : factors_(std::move(factors)) {}
InverseOperator::InverseOperator(InverseOperator&&) noexcept = default;
InverseOperator& InverseOperator::operator=(InverseOperator&&) noexcept = default;
InverseOperator::~InverseOperator() = default;

std::optional<InverseOperator> InverseOperator::grounded(const MixingMatrix& w,
                                                         const FactorBudget& budget) {
  CONSIM_ASSERT(w.nodes() >= 2, w.nodes());
  auto factors = std::make_unique<Factors>();
  factors->nodes = w.nodes();
  if (!factors->factorize(lower_triangle(w, w.nodes() - 1, 1, 0), budget)) return std::nullopt;
  return InverseOperator(std::move(factors));
}

std::optional<InverseOperator> InverseOperator::shifted(const MixingMatrix& w, double shift,
                                                        const FactorBudget& budget) {
  auto factors = std::make_unique<Factors>();
  factors->nodes = w.nodes();
  if (!factors->factorize(lower_triangle(w, w.nodes(), -1, shift), budget)) return std::nullopt;
  return InverseOperator(std::move(factors));
}

std::size_t InverseOperator::size() const { return static_cast<std::size_t>(factors_->nodes); }

double InverseOperator::apply(const ScaledVector& v, double c, ScaledVector& y) {
  const BlasThreads threads(1);
  Eigen::VectorXd& b = factors_->right_side;
  for (Eigen::Index i = 0; i < b.size(); ++i)
    b[i] = v.scale * (v.x[static_cast<std::size_t>(i)] - v.mean);
  const Eigen::VectorXd solution = factors_->solver.solve(b);
  const double mean = solution.sum() / static_cast<double>(size());
  const double factor = c * y.scale;
  double product = 0;
  for (std::size_t i = 0; i < size(); ++i) {
    const auto row = static_cast<Eigen::Index>(i);
    const double solved = row < solution.size() ? solution[row] : 0;  // the grounded node is 0
    const double value = solved - mean - factor * (y.x[i] - y.mean);
    product += v.scale * (v.x[i] - v.mean) * value;
    y.x[i] = value;
  }
  y.scale = 1;
  y.mean = 0;
  return product;
}

}  // namespace consim::topologies
