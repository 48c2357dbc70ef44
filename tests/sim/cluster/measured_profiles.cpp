// Built-in profiles against published measurements. Unless a comment names another source, a figure
// comes from the one in the profile's `sources`, and the profile is fitted to it.
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <string>

#include "sim/cluster/nodes/profiles.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(measured_profiles)
namespace {

constexpr double kMebibyte = 1 << 20;

double deviation(double predicted, double measured) { return std::abs(predicted / measured - 1); }

double seconds_on(const std::string& name, const OperatorWork& work) {
  return operator_time(load_device(name), work).seconds;
}

OperatorWork half_kernel(MatrixKernel kernel, double flops, double elements) {
  return {.flops = flops,
          .bytes = 2 * elements,
          .multiplies_matrices = true,
          .matrix_kernel = kernel,
          .mode = {.precision = Precision::kMixed}};
}

double product_tflops(const std::string& name, double m, double n, double k) {
  const auto work = half_kernel(MatrixKernel::kProduct, 2 * m * n * k, m * k + k * n + m * n);
  return work.flops / seconds_on(name, work) / 1e12;
}

// Returns the rate of attention if a query attends to `keys` keys on average. Per element of the
// queries, the forward pass has 4 FLOP for each key and moves about 4 elements. The backward pass
// has nearly the same ratio.
double attention_tflops(const std::string& name, double keys) {
  const auto work = half_kernel(MatrixKernel::kAttention, 4 * keys, 4);
  return work.flops / seconds_on(name, work) / 1e12;
}

double float32_tflops(const std::string& name) {
  return 1 / seconds_on(name, {.flops = 1e12, .multiplies_matrices = true});
}

double memory_gb_per_second(const std::string& name) {
  return 1 / seconds_on(name, {.bytes = 1e9});
}

// Counts the convolutions, ReLUs and pooling layers of a forward pass. In large batches, the
// weights and the classifier add less than 1 %.
double vgg16_images_per_second(const std::string& name) {
  double total = 0, inputs = 3, pixels = 224 * 224;
  for (const double width : {64, 128, 256, 512, 512}) {
    for (int layer = 0; layer < (width < 256 ? 2 : 3); ++layer) {
      total += seconds_on(name, half_kernel(MatrixKernel::kOther, 18 * inputs * width * pixels,
                                            (inputs + width) * pixels));
      total += seconds_on(name, {.bytes = 4 * width * pixels});
      inputs = width;
    }
    total += seconds_on(name, {.bytes = 2.5 * width * pixels});
    pixels /= 4;
  }
  return 1 / total;
}

double memory_mib(const std::string& name) {
  return static_cast<double>(load_device(name).memory.value().count) / kMebibyte;
}

// Returns the time that the transfers of a ring take, without the start of the collective.
double ring_microseconds(const std::string& link, int hops, double chunk_mib) {
  const NcclRates rates = load_link(link).nccl.value();
  return 1e6 * hops *
         (base::seconds(rates.latency) + chunk_mib * kMebibyte / rates.bandwidth.bytes_per_second);
}

// Measurements of one shape differ by a fifth: at size 8192, aiconfigurator has 187 to 223 TFLOP/s
// for the L40S.
BOOST_AUTO_TEST_CASE(large_products_run_at_the_measured_rates) {
  BOOST_TEST(deviation(product_tflops("rtx-4090", 4096, 4096, 4096), 153.6) < 0.2);
  BOOST_TEST(deviation(product_tflops("rtx-5090", 4096, 4096, 4096), 177.05) < 0.2);
  BOOST_TEST(deviation(product_tflops("l40s-48gb", 4096, 4096, 4096), 223.9) < 0.2);
  BOOST_TEST(deviation(product_tflops("l40s-48gb", 8192, 8192, 8192), 207.1) < 0.2);
  BOOST_TEST(deviation(product_tflops("b200-sxm-180gb", 2048, 2048, 2048), 1077.67) < 0.2);
  BOOST_TEST(deviation(product_tflops("b200-sxm-180gb", 8192, 8192, 8192), 1414.29) < 0.2);
  BOOST_TEST(deviation(product_tflops("mi300x-192gb", 16384, 8192, 1280), 487.2) < 0.2);
  BOOST_TEST(deviation(product_tflops("mi300x-192gb", 10240, 15360, 8192), 668.4) < 0.2);
  // Not fitted: mag-/gpu_benchmark, and SGLang in ai-dynamo/aiconfigurator.
  BOOST_TEST(deviation(product_tflops("rtx-4090", 15360, 6784, 8192), 178.5) < 0.2);
  BOOST_TEST(deviation(product_tflops("b200-sxm-180gb", 4096, 4096, 4096), 1494.9) < 0.2);
}

// The tolerance is as above. The H100 sustains less in training than in these short benchmarks, so
// its rate is compared with that of a wide product.
BOOST_AUTO_TEST_CASE(narrow_products_run_at_the_measured_rates) {
  const auto narrow = [](const std::string& gpu) { return product_tflops(gpu, 8192, 1024, 1024); };
  BOOST_TEST(deviation(narrow("a100-sxm4-80gb"), 182.8) < 0.2);
  BOOST_TEST(deviation(narrow("l40s-48gb"), 223.6) < 0.2);
  const double wide = product_tflops("h100-sxm5-80gb", 8192, 8192, 8192);
  BOOST_TEST(deviation(narrow("h100-sxm5-80gb") / wide, 665.9 / 713.2) < 0.2);
}

// The model ignores the number of heads, which changes the RTX 4090's rate by 12 %.
BOOST_AUTO_TEST_CASE(attention_runs_at_the_rates_of_flash_attention_2) {
  BOOST_TEST(deviation(attention_tflops("rtx-4090", 8192), 163) < 0.12);
  BOOST_TEST(deviation(attention_tflops("rtx-5090", 8192), 190.58) < 0.12);
  BOOST_TEST(deviation(attention_tflops("l40s-48gb", 2048), 141.8) < 0.12);  // causal, 4096 tokens
  BOOST_TEST(deviation(attention_tflops("l40s-48gb", 4096), 169.0) < 0.12);  // causal, 8192 tokens
  BOOST_TEST(deviation(attention_tflops("b200-sxm-180gb", 1024), 299.37) < 0.12);
  BOOST_TEST(deviation(attention_tflops("b200-sxm-180gb", 8192), 332.97) < 0.12);
  BOOST_TEST(deviation(attention_tflops("mi300x-192gb", 16384), 230.54) < 0.12);
}

// The same efficiency also has to fit ResNet-50, which leaves an error of up to a tenth.
BOOST_AUTO_TEST_CASE(convolutions_run_at_the_measured_rates) {
  BOOST_TEST(deviation(vgg16_images_per_second("rtx-4090"), 2235.61) < 0.1);
  BOOST_TEST(deviation(vgg16_images_per_second("rtx-5090"), 3417.92) < 0.1);
}

// Each figure has its own efficiency, so the tolerance only allows for rounding to two digits.
BOOST_AUTO_TEST_CASE(float32_products_and_memory_run_at_the_published_rates) {
  BOOST_TEST(deviation(float32_tflops("rtx-4090"), 54.67) < 0.01);
  BOOST_TEST(deviation(float32_tflops("rtx-5090"), 67.57) < 0.01);
  BOOST_TEST(deviation(float32_tflops("l40s-48gb"), 46.88) < 0.01);
  BOOST_TEST(deviation(float32_tflops("b200-sxm-180gb"), 66.24) < 0.01);
  BOOST_TEST(deviation(float32_tflops("mi300x-192gb"), 94.1) < 0.01);
  BOOST_TEST(deviation(memory_gb_per_second("rtx-4090"), 921) < 0.01);
  BOOST_TEST(deviation(memory_gb_per_second("rtx-5090"), 1529) < 0.01);
  BOOST_TEST(deviation(memory_gb_per_second("l40s-48gb"), 721) < 0.01);
  BOOST_TEST(deviation(memory_gb_per_second("b200-sxm-180gb"), 6436) < 0.01);
  BOOST_TEST(deviation(memory_gb_per_second("mi300x-192gb"), 3921) < 0.01);
}

// A description ends in the nominal size. The L40S loses the most, 7.5 %.
BOOST_AUTO_TEST_CASE(every_gpu_has_a_little_less_than_its_nominal_memory) {
  for (const std::string& name : device_names()) {
    if (name.starts_with("cpu")) continue;
    const std::string text = load_device(name).description;
    const double share = memory_mib(name) / 1024 / std::stod(text.substr(text.rfind(',') + 1));
    BOOST_TEST((share > 0.92 && share < 1), name << " has " << share << " of its nominal memory");
  }
  // The totals of nvidia-smi: ai-dynamo/aiconfigurator, and
  // github.com/NVIDIA/cudnn-frontend/issues/98.
  BOOST_TEST(memory_mib("l40s-48gb") <= 46068.0);
  BOOST_TEST(memory_mib("h100-sxm5-80gb") <= 81559.0);
}

// For each link, an all-gather and an all-reduce of 512 MiB. The tolerance allows for the start
// (7 % of the shortest time), and for one bandwidth standing for two that are up to 20 % apart.
BOOST_AUTO_TEST_CASE(links_have_the_rates_of_large_nccl_collectives) {
  BOOST_TEST(deviation(ring_microseconds("nvlink5", 7, 64), 761.42) < 0.12);
  BOOST_TEST(deviation(ring_microseconds("nvlink5", 6, 128), 1270.83) < 0.12);
  BOOST_TEST(deviation(ring_microseconds("pcie4-x16", 1, 256), 13698) < 0.12);
  BOOST_TEST(deviation(ring_microseconds("pcie4-x16", 2, 256), 26700) < 0.12);
  BOOST_TEST(deviation(ring_microseconds("pcie5-x16", 1, 256), 8305.61) < 0.12);
  BOOST_TEST(deviation(ring_microseconds("pcie5-x16", 2, 256), 13900.5) < 0.12);
}

// Not fitted: from 1 to 4 GiB, eight B200 GPUs reach a bus bandwidth of 723 to 741 GB/s
// (stas00/ml-engineering). That counts 14/8 of the tensor, of which a link carries 9/8.
BOOST_AUTO_TEST_CASE(the_switch_of_nvlink_5_reduces_at_the_measured_rate) {
  const base::Bandwidth rate = load_link("nvlink5").nccl.value().switch_reduction.value();
  const double bus = rate.bytes_per_second * 14 / 9;
  BOOST_TEST(bus > 723e9);
  BOOST_TEST(bus < 741e9);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
