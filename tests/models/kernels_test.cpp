// The kernels for each kind of processor that this one can stand in for, against plain sums in
// double precision. Shapes are random, so that all remainders of rows and columns occur.
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <vector>

#include "base/random.h"
#include "models/kernels/convolution.h"

BOOST_AUTO_TEST_SUITE(kernels)

namespace {

namespace own = consim::models::kernels;
using Floats = std::vector<float>;
using Exact = std::vector<double>;

struct Processor {
  const own::Convolution &winograd, &patches;
  own::Multiply product;
};

std::vector<Processor> processors() {
  std::vector<Processor> all;
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma"))
    all.push_back({own::avx2::kWinograd, own::avx2::kPatches, own::avx2::product});
  if (__builtin_cpu_supports("avx512f"))
    all.push_back({own::avx512::kWinograd, own::avx512::kPatches, own::avx512::product});
#endif
  return all;
}

boost::test_tools::assertion_result has_kernels(boost::unit_test::test_unit_id) {
  return !processors().empty();
}

struct Chance {
  explicit Chance(std::uint64_t trial) : stream(trial, consim::base::Purpose::kNetwork, {}) {}

  std::int64_t between(std::int64_t least, std::int64_t most) {
    return least + static_cast<std::int64_t>(stream.bits64() >> 1) % (most - least + 1);
  }
  Floats numbers(std::int64_t count) {
    Floats all(static_cast<std::size_t>(count));
    for (float& one : all) one = static_cast<float>(between(-1'000'000, 1'000'000)) * 1e-6F;
    return all;
  }

  consim::base::RandomStream stream;
};

// A kernel that reads one of these before it has written it spoils its results.
Floats unwritten(std::int64_t count) { return Floats(static_cast<std::size_t>(count), NAN); }

// Rounding moves these results by up to 1.5e-6 of their norm. A row or column of a tile that is
// missing moves them by far more than 1e-5.
void check_close(const Floats& found, const Exact& exact) {
  double error = 0, norm = 0;
  for (std::size_t i = 0; i < exact.size(); ++i) {
    error += std::pow(found[i] - exact[i], 2);
    norm += std::pow(exact[i], 2);
  }
  BOOST_TEST(std::sqrt(error) <= 1e-5 * std::sqrt(norm));
}

std::int64_t size_of(const own::BatchShape& p) { return p.count * p.height * p.width * p.channels; }

// Calls each(index in x, index in the filters, index in y) for all terms of the convolution.
template <class Each>
void for_each_term(const own::Layer& layer, const Each& each) {
  const auto [x, y, size, stride, padding, filters] = layer;
  for (std::int64_t pixel = 0; pixel < y.count * y.height * y.width; ++pixel)
    for (std::int64_t tap = 0; tap < size * size; ++tap) {
      const std::int64_t picture = pixel / (y.height * y.width),
                         top = pixel / y.width % y.height * stride + tap / size - padding,
                         left = pixel % y.width * stride + tap % size - padding;
      if (top < 0 || top >= x.height || left < 0 || left >= x.width) continue;
      for (std::int64_t k = 0; k < y.channels; ++k)
        for (std::int64_t c = 0; c < x.channels; ++c)
          each(((picture * x.height + top) * x.width + left) * x.channels + c,
               (k * x.channels + c) * size * size + tap, pixel * y.channels + k);
    }
}

own::Layer random_layer(Chance& chance, bool is_winograd) {
  const std::int64_t size = is_winograd ? 2 * chance.between(1, 2) + 1 : chance.between(1, 7),
                     stride = is_winograd ? 1 : chance.between(1, 3),
                     padding = chance.between(0, size - 1),
                     least = std::max<std::int64_t>(1, size - 2 * padding);
  const own::BatchShape x{chance.between(1, 3), chance.between(least, 12),
                          chance.between(least, 20),
                          is_winograd ? 16 * chance.between(1, 3) : chance.between(1, 20)};
  const auto after = [&](std::int64_t length) {
    return (length + 2 * padding - size) / stride + 1;
  };
  const own::BatchShape y{x.count, after(x.height), after(x.width), 16 * chance.between(1, 7)};
  return {x, y, size, stride, padding, nullptr};
}

void check_convolution(Chance& chance, bool is_winograd) {
  own::Layer layer = random_layer(chance, is_winograd);
  const Floats x = chance.numbers(size_of(layer.x)), dy = chance.numbers(size_of(layer.y)),
               g = chance.numbers(layer.x.channels * layer.y.channels * layer.size * layer.size);
  layer.filters = g.data();
  Exact exact_y(dy.size()), exact_dx(x.size()), exact_dg(g.size());
  for_each_term(layer, [&](std::size_t in, std::size_t weight, std::size_t out) {
    exact_y[out] += double{x[in]} * g[weight];
    exact_dx[in] += double{dy[out]} * g[weight];
    exact_dg[weight] += double{dy[out]} * x[in];
  });
  for (const Processor& processor : processors()) {
    const own::Convolution& method = is_winograd ? processor.winograd : processor.patches;
    Floats y = unwritten(std::ssize(dy)), dx = unwritten(std::ssize(x)),
           dg = unwritten(std::ssize(g));
    method.forward(layer, x.data(), y.data(), unwritten(method.memory(layer)).data());
    method.backward(layer, x.data(), {dy.data(), dx.data(), dg.data()},
                    unwritten(method.memory(layer)).data());
    check_close(y, exact_y);
    check_close(dx, exact_dx);
    check_close(dg, exact_dg);
  }
}

// Stored by rows or by columns.
own::Factor factor_in(const Floats& numbers, std::int64_t rows, Chance& chance) {
  const std::int64_t columns = std::ssize(numbers) / rows;
  return chance.between(0, 1) == 0 ? own::Factor{numbers.data(), rows, columns, columns}
                                   : own::Factor{numbers.data(), columns, rows, rows}.transposed();
}

void check_product(Chance& chance) {
  const std::int64_t rows = chance.between(1, 200), terms = chance.between(1, 300),
                     columns = chance.between(1, 200);
  const Floats a = chance.numbers(rows * terms), b = chance.numbers(terms * columns),
               bias = chance.numbers(chance.between(0, 1) * columns);
  const own::Factor left = factor_in(a, rows, chance), right = factor_in(b, terms, chance);
  Exact exact;
  for (std::int64_t i = 0; i < rows; ++i)
    for (std::int64_t j = 0; j < columns; ++j) {
      exact.push_back(bias.empty() ? 0 : bias[static_cast<std::size_t>(j)]);
      for (std::int64_t k = 0; k < terms; ++k)
        exact.back() += double{left.first[i * left.row_step + k * left.step]} *
                        right.first[k * right.row_step + j * right.step];
    }
  for (const Processor& processor : processors()) {
    Floats found = unwritten(rows * columns);
    processor.product(left, right, bias.empty() ? nullptr : bias.data(), found.data());
    check_close(found, exact);
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(convolutions_and_their_slopes_are_the_plain_sums,
                     *boost::unit_test::precondition(has_kernels)) {
  for (std::uint64_t trial = 0; trial < 120; ++trial) {
    BOOST_TEST_INFO_SCOPE("trial " << trial);
    Chance chance(trial);
    check_convolution(chance, /*is_winograd=*/trial % 3 == 0);
  }
}

BOOST_AUTO_TEST_CASE(products_are_the_plain_sums, *boost::unit_test::precondition(has_kernels)) {
  for (std::uint64_t trial = 0; trial < 100; ++trial) {
    BOOST_TEST_INFO_SCOPE("trial " << trial);
    Chance chance(trial);
    check_product(chance);
  }
}

BOOST_AUTO_TEST_SUITE_END()
