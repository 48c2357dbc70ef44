#include "topologies/dense.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/random.h"

// Present only if BLAS is OpenBLAS.
extern "C" {
__attribute__((weak)) void openblas_set_num_threads(int threads);
__attribute__((weak)) int openblas_get_num_threads(void);
}

// LAPACK's Fortran interface: all arguments by pointer, followed by the string lengths.
extern "C" {
void dsyevd_(const char* job, const char* triangle, const int* n, double* a, const int* lda,
             double* values, double* work, const int* work_size, int* whole_work,
             const int* integer_work_size, int* info, std::size_t, std::size_t);
void dgeevx_(const char* balance, const char* left, const char* right, const char* sense,
             const int* n, double* a, const int* lda, double* re, double* im, double* vl,
             const int* ldvl, double* vr, const int* ldvr, int* low, int* high, double* scale,
             double* norm, double* eigenvalue_condition, double* vector_condition, double* work,
             const int* work_size, int* whole_work, int* info, std::size_t, std::size_t,
             std::size_t, std::size_t);
void dgesdd_(const char* job, const int* m, const int* n, double* a, const int* lda, double* values,
             double* u, const int* ldu, double* vt, const int* ldvt, double* work,
             const int* work_size, int* whole_work, int* info, std::size_t);
void dsytrf_(const char* triangle, const int* n, double* a, const int* lda, int* pivots,
             double* work, const int* work_size, int* info, std::size_t);
void dsytrs_(const char* triangle, const int* n, const int* columns, const double* a,
             const int* lda, const int* pivots, double* b, const int* ldb, int* info, std::size_t);
void dgesv_(const int* n, const int* columns, double* a, const int* lda, int* pivots, double* b,
            const int* ldb, int* info);
void dgemm_(const char* transpose_a, const char* transpose_b, const int* m, const int* n,
            const int* k, const double* alpha, const double* a, const int* lda, const double* b,
            const int* ldb, const double* beta, double* c, const int* ldc, std::size_t,
            std::size_t);
}

namespace consim::topologies {

BlasThreads::BlasThreads(int count) {
  if (!openblas_get_num_threads || !openblas_set_num_threads) return;
  before_ = openblas_get_num_threads();
  openblas_set_num_threads(count);
}

BlasThreads::~BlasThreads() {
  if (before_ > 0) openblas_set_num_threads(before_);
}

namespace {

constexpr int kQuery = -1;
constexpr int kOne = 1;
/// Number of BLAS threads for the two decompositions that take seconds at a few thousand nodes.
constexpr int kThreads = 2;

int side(const Eigen::MatrixXd& matrix) {
  CONSIM_ASSERT(matrix.rows() == matrix.cols(), matrix.rows(), matrix.cols());
  return static_cast<int>(matrix.rows());
}

// Calls a LAPACK routine twice: to ask for the size of its workspace, and then to compute.
template <class Call>
void with_workspace(const Call& call) {
  double size = 0;
  call(&size, &kQuery);
  const int work_size = std::max(1, static_cast<int>(size));
  std::vector<double> work(static_cast<std::size_t>(work_size));
  call(work.data(), &work_size);
}

struct Factors {
  Eigen::MatrixXd matrix;
  std::vector<int> pivots;
};

// Factorizes A − σI for σ near the eigenvalue, moving σ farther away if the result is singular.
Factors factor_near(const Eigen::MatrixXd& matrix, double eigenvalue) {
  const int n = side(matrix);
  Factors factors{{}, std::vector<int>(static_cast<std::size_t>(n))};
  int info = 1;
  for (double beside = 8 * std::numeric_limits<double>::epsilon(); info > 0; beside *= 3) {
    factors.matrix = matrix;
    factors.matrix.diagonal().array() -= eigenvalue + beside * std::max(1.0, std::abs(eigenvalue));
    const auto call = [&](double* work, const int* work_size) {
      dsytrf_("L", &n, factors.matrix.data(), &n, factors.pivots.data(), work, work_size, &info, 1);
      CONSIM_ASSERT(info >= 0, info);
    };
    with_workspace(call);
  }
  return factors;
}

}  // namespace

Eigen::MatrixXd to_dense(const MixingMatrix& w) {
  Eigen::MatrixXd dense = Eigen::MatrixXd::Zero(w.nodes(), w.nodes());
  for (int i = 0; i < w.nodes(); ++i)
    for (const MixingWeight& entry : w.row(i)) dense(i, entry.column) = entry.weight;
  return dense;
}

Eigen::VectorXd symmetric_eigenvalues(Eigen::MatrixXd matrix) {
  const int n = side(matrix);
  Eigen::VectorXd values(n);
  if (n == 0) return values;
  const BlasThreads threads(kThreads);
  int info = 0, integer_size = 0;
  double size = 0;
  const auto call = [&](double* work, const int* work_size, int* integer_work,
                        const int* integer_work_size) {
    dsyevd_("N", "L", &n, matrix.data(), &n, values.data(), work, work_size, integer_work,
            integer_work_size, &info, 1, 1);
    CONSIM_ASSERT(info == 0, info, n);
  };
  call(&size, &kQuery, &integer_size, &kQuery);
  const int work_size = static_cast<int>(size);
  std::vector<double> work(static_cast<std::size_t>(work_size));
  std::vector<int> integer_work(static_cast<std::size_t>(integer_size));
  call(work.data(), &work_size, integer_work.data(), &integer_size);
  return values;
}

GeneralEigenvalues general_eigenvalues(Eigen::MatrixXd matrix) {
  const int n = side(matrix);
  GeneralEigenvalues result{Eigen::VectorXcd(n)};
  if (n == 0) return result;
  const BlasThreads threads(1);
  const double size_of_matrix = matrix.norm();
  Eigen::VectorXd re(n), im(n), scale(n), condition(n), unused(n);
  Eigen::MatrixXd left(n, n), right(n, n);
  int info = 0, low = 0, high = 0, integer_work = 0;
  double norm = 0;
  const auto call = [&](double* work, const int* work_size) {
    dgeevx_("B", "V", "V", "E", &n, matrix.data(), &n, re.data(), im.data(), left.data(), &n,
            right.data(), &n, &low, &high, scale.data(), &norm, condition.data(), unused.data(),
            work, work_size, &integer_work, &info, 1, 1, 1, 1);
    CONSIM_ASSERT(info == 0, info, n);
  };
  with_workspace(call);
  result.values.real() = re;
  result.values.imag() = im;
  result.error = std::numeric_limits<double>::epsilon() * size_of_matrix / condition.minCoeff();
  return result;
}

Eigen::VectorXd singular_values(Eigen::MatrixXd matrix) {
  const int n = side(matrix);
  Eigen::VectorXd values(n);
  if (n == 0) return values;
  const BlasThreads threads(1);
  std::vector<int> integer_work(8 * static_cast<std::size_t>(n));
  int info = 0;
  const auto call = [&](double* work, const int* work_size) {
    dgesdd_("N", &n, &n, matrix.data(), &n, values.data(), nullptr, &kOne, nullptr, &kOne, work,
            work_size, integer_work.data(), &info, 1);
    CONSIM_ASSERT(info == 0, info, n);
  };
  with_workspace(call);
  return values;
}

double largest_singular_value(Eigen::MatrixXd matrix) {
  return matrix.size() == 0 ? 0 : singular_values(std::move(matrix))(0);
}

Eigen::MatrixXd solve_linear(Eigen::MatrixXd a, Eigen::MatrixXd b) {
  const int n = side(a), columns = static_cast<int>(b.cols());
  CONSIM_ASSERT(b.rows() == n, b.rows(), n);
  if (n == 0) return b;
  const BlasThreads threads(1);
  std::vector<int> pivots(static_cast<std::size_t>(n));
  int info = 0;
  dgesv_(&n, &columns, a.data(), &n, pivots.data(), b.data(), &n, &info);
  if (info != 0) b.setConstant(std::numeric_limits<double>::quiet_NaN());
  return b;
}

Eigen::MatrixXd product(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b) {
  CONSIM_ASSERT(a.cols() == b.rows(), a.cols(), b.rows());
  const int m = static_cast<int>(a.rows()), n = static_cast<int>(b.cols()),
            k = static_cast<int>(a.cols());
  Eigen::MatrixXd result = Eigen::MatrixXd::Zero(m, n);
  if (m == 0 || n == 0 || k == 0) return result;
  const BlasThreads threads(1);
  const double alpha = 1, beta = 0;
  dgemm_("N", "N", &m, &n, &k, &alpha, a.data(), &m, b.data(), &k, &beta, result.data(), &m, 1, 1);
  return result;
}

Eigen::VectorXd symmetric_eigenvector(const Eigen::MatrixXd& matrix, double eigenvalue,
                                      bool centered) {
  const int n = side(matrix);
  CONSIM_ASSERT(n > (centered ? 1 : 0), n);
  const BlasThreads threads(kThreads);
  const Factors factors = factor_near(matrix, eigenvalue);
  base::RandomStream start(0, base::Purpose::kTopology);
  Eigen::VectorXd vector(n);
  for (double& x : vector) x = start.normal();
  const auto normalize = [&] {
    if (centered) vector.array() -= vector.mean();
    vector.normalize();
  };
  normalize();
  // The first step reduces components outside the eigenspace to about eps / (distance to the next
  // eigenvalue), and the second step squares that factor.
  for (int step = 0; step < 2; ++step) {
    int info = 0;
    dsytrs_("L", &n, &kOne, factors.matrix.data(), &n, factors.pivots.data(), vector.data(), &n,
            &info, 1);
    CONSIM_ASSERT(info == 0, info);
    normalize();
  }
  return vector;
}

}  // namespace consim::topologies
