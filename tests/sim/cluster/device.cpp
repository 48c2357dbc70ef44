// The time of a training step on a device, against the arithmetic of the roofline in whole numbers.
#include <rapidcheck.h>

#include <algorithm>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>

#include "base/check.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(device)
namespace {

namespace data = boost::unit_test::data;
using base::Duration;
using base::NodeId;

constexpr std::int64_t kFlopPerNs = 5000;  // half of 10 TFLOP/s
constexpr std::int64_t kBytesPerNs = 600;  // three quarters of 800 GB/s
constexpr std::int64_t kKernel = 5'000;    // ns
constexpr std::int64_t kCall = 7'000;      // ns

Device device() {
  return {.description = "device",
          .peak_fp32 = {10e12},
          .memory_bandwidth = {800e9},
          .flop_efficiency = 0.5,
          .memory_efficiency = 0.75,
          .kernel_time = Duration{kKernel},
          .call_time = Duration{kCall}};
}

struct Counts {
  double flops = 0, bytes = 0;
  std::int64_t kernels = 0, calls = 0;
};

std::int64_t time_of(const std::vector<Counts>& counts, const Device& on = device()) {
  StepWork work;
  for (const Counts& of : counts)
    work.operators.push_back(
        {.flops = of.flops, .bytes = of.bytes, .kernels = of.kernels, .calls = of.calls});
  return step_time(on, work).count();
}

BOOST_AUTO_TEST_CASE(a_compute_bound_step_takes_its_flops_over_the_reached_peak) {
  // 10 GFLOP at 5 TFLOP/s are 2 ms, 6 MB at 600 GB/s 10 us, 3 kernels 15 us, 2 calls 14 us.
  BOOST_TEST(time_of({{.flops = 1e10, .bytes = 6e6, .kernels = 3, .calls = 2}}) == 2'000'000);
}

BOOST_AUTO_TEST_CASE(a_memory_bound_step_takes_its_bytes_over_the_reached_bandwidth) {
  // 5 MFLOP are 1 us, 600 MB 1 ms, one kernel 5 us, a call 7 us.
  BOOST_TEST(time_of({{.flops = 5e6, .bytes = 6e8, .kernels = 1, .calls = 1}}) == 1'000'000);
}

BOOST_AUTO_TEST_CASE(small_kernels_take_their_shortest_time) {
  // 100 kernels are 500 us, more than 200 us of work; 20 calls take 140 us meanwhile.
  BOOST_TEST(time_of({{.flops = 1e9, .bytes = 6e3, .kernels = 100, .calls = 20}}) == 500'000);
  BOOST_TEST(time_of({{.kernels = 4}}) == 20'000);
}

BOOST_AUTO_TEST_CASE(the_host_sets_the_pace_if_it_is_slower_than_the_device) {
  // 100 calls take 700 us; the device has 500 us of work.
  BOOST_TEST(time_of({{.kernels = 100, .calls = 100}}) == 700'000);
  BOOST_TEST(time_of({{.calls = 4}}) == 28'000);
}

// Each operator has its own limit: 2 ms of arithmetic, 1 ms of memory and 750 us of kernels.
BOOST_AUTO_TEST_CASE(the_times_of_the_operators_add_up) {
  const Counts compute{.flops = 1e10, .bytes = 6e6, .kernels = 250, .calls = 1};
  const Counts memory{.flops = 5e6, .bytes = 6e8, .kernels = 100, .calls = 1};
  const Counts small{.kernels = 150, .calls = 1};
  BOOST_TEST(time_of({compute, memory}) == 3'000'000);
  BOOST_TEST(time_of({memory, compute}) == 3'000'000);
  BOOST_TEST(time_of({compute, memory, small}) == 3'750'000);
}

// A product at a fifth of 100 TFLOP/s takes 500 us, and half of 600 MB as long; without tensor
// cores 2 ms and 1 ms. The optimizer's bytes stay.
// The tolerance is for the rounding of a few doubles.
BOOST_AUTO_TEST_CASE(mixed_precision_multiplies_faster_and_moves_half_as_much) {
  Device mixed = device();
  mixed.peak_half = {100e12};
  mixed.matrix_efficiency = 0.2;
  const OperatorWork product{.flops = 1e10, .multiplies_matrices = true};
  const OperatorWork sum{.flops = 1e10, .bytes = 6e8};
  const OperatorWork step{.layer = kOptimizerLayer, .bytes = 6e8};
  const auto time = [&](const OperatorWork& work) { return operator_time(mixed, work).seconds; };
  BOOST_TEST(time(product) == 2e-3, boost::test_tools::tolerance(1e-12));
  mixed.precision = Precision::kMixed;
  BOOST_TEST(time(product) == 5e-4, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(time(sum) == 2e-3, boost::test_tools::tolerance(1e-12));  // its arithmetic
  BOOST_TEST(time({.bytes = 6e8}) == 5e-4, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(time(step) == 1e-3, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(mixed.supports(Precision::kMixed));
  BOOST_TEST(!mixed.supports(Precision::kTf32));
}

// On tensor cores, the products have 1 ms of arithmetic and 2 ms of memory time, or the reverse.
// The tolerance is for the rounding of a few doubles.
BOOST_AUTO_TEST_CASE(the_overlap_hides_a_part_of_the_shorter_of_a_products_times,
                     *boost::unit_test::tolerance(1e-12)) {
  Device gpu = device();
  gpu.peak_half = {10e12};
  gpu.matrix_efficiency = 1;
  const OperatorWork narrow{.flops = 1e10,
                            .bytes = 1.2e9,
                            .multiplies_matrices = true,
                            .matrix_kernel = MatrixKernel::kProduct,
                            .mode = {.precision = Precision::kMixed}};
  OperatorWork wide = narrow, convolution = narrow, float32 = narrow;
  wide.flops *= 2;
  wide.bytes /= 2;
  convolution.matrix_kernel = MatrixKernel::kOther;
  float32.mode = {};
  const auto time = [&](const OperatorWork& work) { return operator_time(gpu, work).seconds; };
  BOOST_TEST(time(narrow) == 2e-3);
  gpu.product_efficiency = 1;
  BOOST_TEST(time(narrow) == 3e-3);
  gpu.product_overlap = 0.75;
  BOOST_TEST(time(narrow) == 2.25e-3);
  BOOST_TEST(time(wide) == 2.25e-3);
  gpu.product_efficiency.reset();
  BOOST_TEST(time(narrow) == 2.25e-3);
  BOOST_TEST(time(convolution) == 2e-3);
  BOOST_TEST(time(float32) == 2e-3);
}

BOOST_AUTO_TEST_CASE(no_work_takes_no_time) {
  BOOST_TEST(time_of({}) == 0);
  BOOST_TEST(time_of({Counts{}}) == 0);
}

// The ridge is at 5000/600 flops a byte: below it only bytes count, above it only flops.
BOOST_DATA_TEST_CASE(the_roof_has_its_ridge_where_flops_and_bytes_take_equally_long,
                     data::make({0, 500, 990, 1000, 1010, 2000, 100'000}), thousandths) {
  constexpr std::int64_t kMemoryTime = 1'000'000;
  const std::int64_t flop_time = kMemoryTime / 1000 * thousandths;
  const Counts work{.flops = static_cast<double>(flop_time * kFlopPerNs),
                    .bytes = static_cast<double>(kMemoryTime * kBytesPerNs)};
  BOOST_TEST(time_of({work}) == std::max(kMemoryTime, flop_time));
}

// Three times 0.4 ns: one by one they would be 0 or 3 ns.
BOOST_AUTO_TEST_CASE(a_step_is_rounded_once) {
  const Counts work{.flops = 0.4 * kFlopPerNs};
  BOOST_TEST(time_of({work}) == 0);
  BOOST_TEST(time_of({work, work}) == 1);
  BOOST_TEST(time_of({work, work, work}) == 1);
  BOOST_TEST(time_of({work, work, work, work}) == 2);
}

struct WholeWork {
  std::int64_t flop_time = 0, byte_time = 0, kernels = 0, calls = 0;

  Counts counted() const {
    return {.flops = static_cast<double>(flop_time * kFlopPerNs),
            .bytes = static_cast<double>(byte_time * kBytesPerNs),
            .kernels = kernels,
            .calls = calls};
  }
};

std::vector<WholeWork> any_work() {
  std::vector<WholeWork> work(*rc::gen::inRange<std::size_t>(0, 20));
  for (WholeWork& op : work)
    op = {*rc::gen::inRange<std::int64_t>(0, 1'000'000),
          *rc::gen::inRange<std::int64_t>(0, 1'000'000), *rc::gen::inRange<std::int64_t>(0, 200),
          *rc::gen::inRange<std::int64_t>(0, 50)};
  return work;
}

std::vector<Counts> counted(const std::vector<WholeWork>& work) {
  std::vector<Counts> operators;
  for (const WholeWork& op : work) operators.push_back(op.counted());
  return operators;
}

BOOST_AUTO_TEST_CASE(any_step_equals_the_formula_in_whole_nanoseconds) {
  BOOST_TEST(rc::check([] {
    const auto work = any_work();
    std::int64_t device = 0, host = 0;
    for (const WholeWork& op : work) {
      device += std::max({op.flop_time, op.byte_time, kKernel * op.kernels});
      host += kCall * op.calls;
    }
    RC_ASSERT(time_of(counted(work)) == std::max(device, host));
  }));
}

BOOST_AUTO_TEST_CASE(no_count_makes_a_step_shorter) {
  BOOST_TEST(rc::check([] {
    auto operators = counted(any_work());
    RC_PRE(!operators.empty());
    const auto before = time_of(operators);
    Counts& op = operators[*rc::gen::inRange<std::size_t>(0, operators.size())];
    switch (*rc::gen::inRange(0, 4)) {
      case 0:
        op.flops += *rc::gen::inRange(1, 1'000'000'000);
        break;
      case 1:
        op.bytes += *rc::gen::inRange(1, 1'000'000'000);
        break;
      case 2:
        op.kernels += *rc::gen::inRange(1, 1000);
        break;
      default:
        op.calls += *rc::gen::inRange(1, 1000);
    }
    RC_ASSERT(time_of(operators) >= before);
  }));
}

// Speeds enter as reached fractions: half the efficiency of twice the peak is the same device.
BOOST_AUTO_TEST_CASE(efficiencies_scale_the_peaks) {
  const Counts compute{.flops = 1e10};
  const Counts memory{.bytes = 6e8};
  Device other = device();
  other.peak_fp32.flop_per_second *= 2;
  other.flop_efficiency /= 2;
  other.memory_bandwidth.bytes_per_second *= 4;
  other.memory_efficiency /= 4;
  BOOST_TEST(time_of({compute, memory}, other) == 3'000'000);
  other.flop_efficiency /= 2;
  BOOST_TEST(time_of({compute, memory}, other) == 5'000'000);
  other.memory_efficiency /= 2;
  BOOST_TEST(time_of({compute, memory}, other) == 6'000'000);
}

// Layer a takes 2 ms for arithmetic and 1 ms for memory; layer b 20 us for four kernels and 1 us
// for arithmetic. The tolerance allows for rounding.
BOOST_AUTO_TEST_CASE(layers_have_the_sum_of_their_operators_and_the_limit_of_most_of_their_time) {
  const StepWork work{.operators = {{.layer = "a", .flops = 1e10, .kernels = 1, .calls = 1},
                                    {.layer = "b", .kernels = 4, .calls = 2},
                                    {.layer = "a", .bytes = 6e8, .kernels = 1, .calls = 1},
                                    {.layer = "b", .flops = 5e6, .kernels = 0, .calls = 1}}};
  const std::vector<LayerTime> layers = layer_times(device(), work);
  BOOST_REQUIRE(layers.size() == 2u);
  BOOST_TEST(layers[0].work.layer == "a");
  BOOST_TEST(layers[0].work.flops == 1e10);
  BOOST_TEST(layers[0].work.bytes == 6e8);
  BOOST_TEST(layers[0].seconds == 3e-3, boost::test_tools::tolerance(1e-12));
  BOOST_TEST((layers[0].limit == Limit::kFlops));
  BOOST_TEST(layers[1].work.kernels == 4);
  BOOST_TEST(layers[1].work.calls == 3);
  BOOST_TEST(layers[1].seconds == 21e-6, boost::test_tools::tolerance(1e-12));
  BOOST_TEST((layers[1].limit == Limit::kKernels));
}

BOOST_AUTO_TEST_CASE(a_step_beyond_the_clock_is_refused) {
  BOOST_CHECK_THROW(time_of({{.flops = 1e30}}), base::LogicError);
}

// The time of a local step: the nominal time of its node times the drawn factor, rounded once.

// The place of seed 1 with 1 − u = 5.6e-10, which no other of 4e8 exceeds.
constexpr NodeId kExtremeNode = 0;
constexpr std::uint32_t kExtremeStep = 297'772'857;

constexpr std::int64_t kMillisecond = 1'000'000;
constexpr std::int64_t kHour = 3'600'000'000'000;
constexpr std::int64_t kEndOfClock = std::int64_t{1} << 62;

Distribution any_jitter() {
  const double unit = *rc::gen::inRange(0, 1001) / 1000.0;
  switch (*rc::gen::inRange(0, 5)) {
    case 0:
      return LogNormal{2 * unit};
    case 1:
      return Exponential{};
    case 2:
      return ShiftedExponential{unit};
    case 3:
      return Pareto{1 + 1e-9 + 10 * unit * unit};
    default:
      return Uniform{1e-9, 1e-9 + 5 * unit};
  }
}

BOOST_AUTO_TEST_CASE(a_time_is_never_negative_and_the_nearest_to_nominal_times_factor) {
  BOOST_TEST(rc::check([] {
    const auto nominal = *rc::gen::inRange<std::int64_t>(0, 1'000 * kMillisecond);
    const auto node = *rc::gen::inRange<NodeId>(0, 1'000'000);
    const auto step = *rc::gen::arbitrary<std::uint32_t>();
    const Cluster cluster{.nodes = 1'000'000,
                          .seed = *rc::gen::arbitrary<std::uint64_t>(),
                          .step_time = {Duration{nominal}},
                          .jitter = any_jitter()};
    const auto time = compute_time(cluster, node, step).count();
    const long double exact =
        static_cast<long double>(nominal) * draw(cluster.jitter, cluster.seed, node, step);
    RC_ASSERT(time >= 0);
    // Half a nanosecond, and the rounding of the product in double.
    RC_ASSERT(std::abs(static_cast<long double>(time) - exact) <= 0.5L + exact * 0x1p-53L);
  }));
}

BOOST_AUTO_TEST_CASE(times_below_half_a_nanosecond_are_zero) {
  const Cluster cluster{.nodes = 1, .step_time = {Duration{1}}, .jitter = Uniform{0.1, 0.49}};
  for (std::uint32_t step = 0; step < 100; ++step)
    BOOST_TEST(compute_time(cluster, 0, step).count() == 0);
}

// More digits than a double has: without jitter nothing is computed.
BOOST_AUTO_TEST_CASE(without_jitter_a_time_is_exactly_nominal) {
  const std::int64_t longest = kEndOfClock - 1;
  const Cluster cluster{.nodes = 1, .step_time = {Duration{longest}}};
  BOOST_TEST(compute_time(cluster, 0, 17).count() == longest);
}

BOOST_AUTO_TEST_CASE(one_nominal_time_is_for_all_nodes_and_a_list_has_one_a_node) {
  const Cluster equal{.nodes = 3, .step_time = {Duration{7}}};
  const Cluster unequal{
      .nodes = 3, .step_time = {Duration{5}, Duration{70}, Duration{900}}, .jitter = Constant{}};
  const std::int64_t expected[] = {5, 70, 900};
  for (NodeId node = 0; node < 3; ++node) {
    BOOST_TEST(compute_time(equal, node, 0).count() == 7);
    BOOST_TEST(compute_time(unequal, node, 0).count() == expected[node]);
  }
}

BOOST_AUTO_TEST_CASE(jitter_multiplies_the_nominal_time_of_the_same_node) {
  const Cluster cluster{.nodes = 2,
                        .seed = 3,
                        .step_time = {Duration{kHour}, Duration{kMillisecond}},
                        .jitter = Uniform{0.5, 1.5}};
  for (NodeId node = 0; node < 2; ++node) {
    const double nominal = node == 0 ? kHour : kMillisecond;
    const double factor = draw(cluster.jitter, 3, node, 40);
    const auto time = static_cast<double>(compute_time(cluster, node, 40).count());
    BOOST_TEST(std::abs(time - nominal * factor) <= 0.5 + nominal * 0x1p-52);
  }
}

BOOST_AUTO_TEST_CASE(an_extreme_tail_of_a_common_step_fits_the_clock) {
  for (const double shape : {1 + 1e-9, 1.01, 1.5}) {
    const Cluster cluster{
        .nodes = 1, .seed = 1, .step_time = {Duration{12 * kMillisecond}}, .jitter = Pareto{shape}};
    const double expected = 12 * kMillisecond * std::pow(5.62992e-10, -1 / shape);
    const auto time = static_cast<double>(compute_time(cluster, 0, kExtremeStep).count());
    // 5.62992e-10 has six digits.
    BOOST_TEST(std::abs(time - expected) <= 1e-5 * expected, time << " is not " << expected);
  }
}

// No time wraps round to a wrong one.
BOOST_DATA_TEST_CASE(a_time_beyond_the_clock_is_as_long_as_the_clock,
                     data::make({1.0 + 1e-9, 1.1, 2.0}) *
                         data::make({kHour, std::int64_t{1} << 60, (std::int64_t{1} << 62) + 3}),
                     shape, nominal) {
  const Cluster cluster{
      .nodes = 1, .seed = 1, .step_time = {Duration{nominal}}, .jitter = Pareto{shape}};
  int beyond = 0;
  const auto check = [&](NodeId node, std::uint32_t step) {
    const double drawn = static_cast<double>(nominal) * draw(cluster.jitter, 1, node, step);
    if (drawn >= static_cast<double>(kEndOfClock)) {
      BOOST_TEST(compute_time(cluster, node, step).count() == kEndOfClock);
      ++beyond;
    } else {
      BOOST_TEST(static_cast<double>(compute_time(cluster, node, step).count()) ==
                 std::round(drawn));
    }
  };
  check(kExtremeNode, kExtremeStep);
  for (std::uint32_t step = 0; step < 1000; ++step) check(1, step);
  if (shape < 2 || nominal > kHour) BOOST_TEST(beyond > 0);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
