// Compression of messages: what is kept, what it weighs, and that it is a contraction.
#include <Eigen/Core>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numeric>
#include <vector>

#include "base/random.h"
#include "sim/learning/operations/column_kernels.h"
#include "sim/learning/operations/compression.h"
#include "sim/learning/operations/cosine_blocks.h"
#include "sim/learning/operations/low_rank.h"
#include "tests/support/decompositions.h"
#include "tests/support/toy_learner.h"

BOOST_AUTO_TEST_SUITE(compression)
namespace {

using namespace consim;
namespace data = boost::unit_test::data;
using sim::kPiece;
using sim::LayerSegments;

// Two tensors, of 1000 and 10 numbers.
const sim::ParameterLayout kLayout{.dimension = 1010,
                                   .blocks = {{"a", {1000}, 0, 1000}, {"b", {10}, 1000, 10}}};

std::vector<float> numbers(std::uint32_t step) {
  base::RandomStream random(7, base::Purpose::kTest, {0, step});
  std::vector<float> values(1010);
  for (float& value : values) value = static_cast<float>(random.normal());
  return values;
}

std::vector<float> compressed(const sim::Compression& by, std::vector<float> values,
                              const sim::CompressionPlace& place = {}) {
  sim::compress<float>(by, kLayout, place, values);
  return values;
}

BOOST_AUTO_TEST_CASE(top_k_keeps_the_largest_of_each_tensor) {
  const std::vector<float> values = numbers(0), found = compressed(sim::TopK{0.05}, values);
  for (const auto& [begin, end, kept] :
       {std::array{0u, 1000u, 50u}, std::array{1000u, 1010u, 1u}}) {
    std::vector<float> sizes;
    for (std::size_t i = begin; i < end; ++i) sizes.push_back(std::abs(values[i]));
    std::ranges::sort(sizes, std::greater<>());
    for (std::size_t i = begin; i < end; ++i)
      BOOST_TEST(found[i] == (std::abs(values[i]) >= sizes[kept - 1] ? values[i] : 0));
  }
}

BOOST_AUTO_TEST_CASE(of_equal_numbers_top_k_keeps_as_many_as_it_should) {
  const std::vector<float> found = compressed(sim::TopK{0.1}, std::vector<float>(1010, -2.0F));
  BOOST_TEST(std::ranges::count(found, -2.0F) == 101);
}

// Of each chunk of 4 numbers three are sent, and those with equal signs on one side of the mean
// magnitude as their mean.
BOOST_AUTO_TEST_CASE(chunked_top_k_sends_means_of_groups) {
  std::vector<double> v = {1, 3, -8, 0.5, 2, -2, 2, 0};
  const sim::ParameterLayout layout{.dimension = 8, .blocks = {{"a", {8}, 0, 8}}};
  sim::compress<double>(sim::ChunkedTopK{.fraction = 0.75, .chunk = 4}, layout, {}, v);
  BOOST_TEST(v == (std::vector<double>{2, 2, -8, 0, 2, -2, 2, 0}),
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(random_k_keeps_other_numbers_in_each_step) {
  const std::vector<float> values = numbers(0);
  const auto first = compressed(sim::RandomK{0.1}, values, {1, 2, 3});
  BOOST_TEST(std::ranges::count(first, 0.0F) == 909);
  BOOST_TEST((first == compressed(sim::RandomK{0.1}, values, {1, 2, 3})));
  BOOST_TEST((first != compressed(sim::RandomK{0.1}, values, {1, 2, 4})));
  for (std::size_t i = 0; i < values.size(); ++i)
    BOOST_TEST((first[i] == 0 || first[i] == values[i]));
}

// A tensor of 6 × 4 in blocks of 3 × 4, each of which is a sum of two products of cosines: keeping
// two numbers leaves it as it is, keeping one leaves the larger part. Roundings of numbers of
// size 3.
BOOST_AUTO_TEST_CASE(cosine_top_k_keeps_the_largest_waves_of_each_block) {
  const auto wave = [](int k, int n, int j) { return std::cos(std::acos(-1) * (j + 0.5) * k / n); };
  std::vector<double> large(24), both(24);
  for (int i = 0; i < 6; ++i)
    for (int j = 0; j < 4; ++j) {
      const auto place = static_cast<std::size_t>(4 * i + j);
      large[place] = 3 * wave(2, 3, i % 3) * wave(1, 4, j);
      both[place] = large[place] - wave(0, 3, i % 3) * wave(3, 4, j);
    }
  const sim::CosineBlocks blocks({6, 2, 2}, 5);
  BOOST_TEST(blocks.count() == 2);
  BOOST_TEST(blocks.size() == 12);
  const auto distance = [&](std::int64_t kept, const std::vector<double>& expected) {
    std::vector<double> found = both;
    blocks.keep_largest<double>(kept, found);
    double most = 0;
    for (std::size_t i = 0; i < 24; ++i) most = std::max(most, std::abs(found[i] - expected[i]));
    return most;
  };
  BOOST_TEST(distance(2, both) < 1e-14);
  BOOST_TEST(distance(1, large) < 1e-14);
}

BOOST_AUTO_TEST_CASE(the_sizes_are_those_of_the_formulas) {
  const auto bytes = [](const sim::Compression& by) { return bytes_on_wire(by, kLayout).count; };
  BOOST_TEST(bytes(sim::TopK{0.01}) == 8 * (10 + 1));
  BOOST_TEST(bytes(sim::RandomK{0.01}) == 4 * (10 + 1));
  BOOST_TEST(bytes(sim::Sign{}) == 125 + 4 + 2 + 4);  // 1.25 bytes, rounded up in the sum
  BOOST_TEST(bytes(sim::Quantized{15}) == (5 * 1000 + 5 * 10 + 7) / 8 + 8);
  // Chunks of 512, 488 and 10 numbers, of which 5, 5 and 1 are kept; a place takes 9 bits.
  BOOST_TEST(bytes(sim::ChunkedTopK{0.01, 512}) == (11 * 11 + 7) / 8 + 3 * 16);
  BOOST_TEST(bytes(sim::ChunkedTopK{0.01, 512, false}) == (11 * 41 + 7) / 8);
  // Blocks of 50 numbers and of 10.
  BOOST_TEST(bytes(sim::CosineTopK{.kept = 2, .side = 64}) == 12 * 2 * (20 + 1));
}

// Error feedback needs E ‖Q(v) − v‖² < ‖v‖². Of normal numbers, sign leaves 1 − 2/π = 0.363 of the
// square, random_k with half of them 0.5, each to 1/√1010 or so. top_k leaves 0.072,
// and numbers of two bits at most 0.12 more: so much if all that are kept got their mean size.
BOOST_AUTO_TEST_CASE(all_are_contractions) {
  const auto left = [](const sim::Compression& by) {
    double error = 0, all = 0;
    for (std::uint32_t step = 0; step < 50; ++step) {
      const std::vector<float> v = numbers(step), q = compressed(by, v, {1, 0, step});
      for (std::size_t i = 0; i < v.size(); ++i) {
        error += std::pow(q[i] - v[i], 2);
        all += std::pow(v[i], 2);
      }
    }
    return error / all;
  };
  BOOST_TEST(std::abs(left(sim::RandomK{0.5}) - 0.5) < 0.02);
  BOOST_TEST(std::abs(left(sim::Sign{}) - 0.363) < 0.02);
  BOOST_TEST(left(sim::TopK{0.5}) < 0.1);
  BOOST_TEST(left(sim::ChunkedTopK{0.5, 256}) < 0.2);
  BOOST_TEST(left(sim::CosineTopK{.kept = 25, .side = 50}) < 0.1);
  BOOST_TEST(left(sim::Quantized{4}) < 1);
  BOOST_TEST(left(sim::Quantized{1000}) < 0.01);
}

// Segments cover the columns in order, within one layer and one summation piece each.

sim::ParameterLayout layout(const std::vector<std::int64_t>& sizes) {
  const auto dimension = std::accumulate(sizes.begin(), sizes.end(), std::int64_t{0});
  return tests::ToyLearner({.dimension = dimension, .layers = sizes}).layout();
}

BOOST_AUTO_TEST_CASE(segments_cover_the_columns_and_cross_no_border) {
  for (const std::vector<std::int64_t>& sizes : {std::vector<std::int64_t>{1},
                                                 {5000},
                                                 {kPiece, kPiece},
                                                 {1000, 100},
                                                 {1, 1, 3000, 7, 1087}}) {
    const sim::ParameterLayout blocks = layout(sizes);
    const LayerSegments segments(blocks);
    std::int64_t next = 0;
    for (std::int64_t piece = 0; piece < sim::pieces(blocks.dimension); ++piece) {
      BOOST_TEST(next == piece * kPiece);
      for (const std::size_t segment : segments.of_piece(piece)) {
        const auto [begin, end] = segments.columns(segment);
        BOOST_TEST(begin == next);
        BOOST_TEST((begin / kPiece == piece && (end - 1) / kPiece == piece));
        next = end;
      }
    }
    BOOST_TEST(next == blocks.dimension);
  }
}

// The number of columns of each segment, summed by layer, is the layer's size.
BOOST_AUTO_TEST_CASE(sums_by_layer_are_the_layers) {
  const std::vector<std::int64_t> sizes = {1, 1, 3000, 7, 1087};
  const LayerSegments segments(layout(sizes));
  std::vector<double> widths;
  for (std::size_t segment = 0; segment < segments.size(); ++segment)
    widths.push_back(static_cast<double>(segments.columns(segment).end) -
                     static_cast<double>(segments.columns(segment).begin));
  BOOST_TEST(segments.by_layer(widths) == std::vector<double>(sizes.begin(), sizes.end()),
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(with_one_layer_segments_are_pieces) {
  const LayerSegments segments(layout({3 * kPiece + 1}));
  BOOST_TEST(segments.size() == 4u);
}

BOOST_AUTO_TEST_CASE(a_layout_without_blocks_has_no_segments) {
  sim::ParameterLayout blocks;
  blocks.dimension = 5000;
  const LayerSegments segments(blocks);
  BOOST_TEST(segments.size() == 0u);
  BOOST_TEST(segments.by_layer({}).empty());
}

BOOST_AUTO_TEST_CASE(a_layout_with_gaps_is_wrong_code) {
  sim::ParameterLayout blocks = layout({10, 10});
  blocks.blocks[1].offset = 11;
  BOOST_CHECK_THROW(LayerSegments{blocks}, base::LogicError);
  blocks = layout({10, 10});
  blocks.dimension = 21;
  BOOST_CHECK_THROW(LayerSegments{blocks}, base::LogicError);
}

// Power iterations against the singular value decomposition.

using Matrix = Eigen::Matrix<double, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;

Matrix rank_numbers(Eigen::Index rows, Eigen::Index columns) {
  base::RandomStream random(3, base::Purpose::kTest, {0, 0});
  Matrix result(rows, columns);
  for (double& value : result.reshaped()) value = random.normal();
  return result;
}

BOOST_AUTO_TEST_CASE(steps_on_both_sides_find_the_best_matrix_of_their_rank) {
  const auto [u, others, v] = tests::singular_triples(rank_numbers(8, 6));
  const Eigen::VectorXd values{{8, 4, 1, 0.5, 0.2, 0.1}};
  const Matrix m = u * values.asDiagonal() * v.transpose();
  const Matrix best = u.leftCols(2) * values.head(2).asDiagonal() * v.leftCols(2).transpose();
  std::vector<double> factors(48);
  Matrix found;
  for (int i = 0; i < 40; ++i) {
    found = m;
    sim::power_step<double>({2, i % 2 == 0 ? sim::Side::kRight : sim::Side::kLeft}, {8, 3, 2},
                            std::span(found.data(), 48), factors);
  }
  // What else there is shrinks by (1/4)² in each step on both sides, to less than rounding.
  BOOST_TEST((found - best).norm() < 1e-13);
}

BOOST_AUTO_TEST_CASE(a_node_sends_a_row_or_a_column_for_each_rank) {
  const std::vector<std::int64_t> shape = {64, 32, 3, 3};
  BOOST_TEST(sim::numbers_sent({1, sim::Side::kRight}, shape) == 288);
  BOOST_TEST(sim::numbers_sent({2, sim::Side::kLeft}, shape) == 128);
  BOOST_TEST(sim::numbers_sent({1, sim::Side::kRight}, {10}) == 10);
  BOOST_TEST(sim::numbers_sent({2, sim::Side::kLeft}, {3, 4}) == 12);
}

BOOST_AUTO_TEST_CASE(a_matrix_of_0_gives_0_and_leaves_the_search_able_to_begin) {
  std::vector<double> factors(24), zeros(24);
  sim::power_step<double>({1, sim::Side::kRight}, {6, 4}, zeros, factors);
  BOOST_TEST(zeros == std::vector<double>(24), boost::test_tools::per_element());
  const Matrix all = Eigen::VectorXd::Ones(6) * Eigen::RowVectorXd::Ones(4);
  Matrix found;
  for (const sim::Side side : {sim::Side::kLeft, sim::Side::kRight}) {
    found = all;
    sim::power_step<double>({1, side}, {6, 4}, std::span(found.data(), 24), factors);
  }
  BOOST_TEST((found - all).norm() < 1e-14);  // a few roundings of numbers of size 1
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
