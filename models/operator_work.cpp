#include "models/operator_work.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <optional>
#include <span>
#include <utility>

namespace consim::models {
namespace {

double elements(const TensorShape& tensor) { return static_cast<double>(tensor.elements); }
double bytes(const TensorShape& tensor) { return static_cast<double>(tensor.bytes); }
double element_bytes(const TensorShape& tensor) {
  return bytes(tensor) / std::max(elements(tensor), 1.0);
}

// A negative dimension counts from the end.
double size(const TensorShape& tensor, std::ptrdiff_t dimension) {
  const std::ptrdiff_t i = dimension < 0 ? std::ssize(tensor.sizes) + dimension : dimension;
  CONSIM_ASSERT(i >= 0 && i < std::ssize(tensor.sizes), dimension, tensor.sizes.size());
  return static_cast<double>(tensor.sizes[static_cast<std::size_t>(i)]);
}

// Returns the fraction of a tensor's elements that are stored: 1 unless it is sparse.
double density(const TensorShape& tensor) {
  double all = 1;
  for (const std::int64_t one : tensor.sizes) all *= static_cast<double>(one);
  return all == 0 ? 1 : elements(tensor) / all;
}

double total_bytes(const std::vector<TensorShape>& tensors) {
  double sum = 0;
  for (const TensorShape& tensor : tensors) sum += bytes(tensor);
  return sum;
}

// Returns the cost of a single kernel that reads each input and writes each output once.
sim::OperatorWork one_kernel(const OperatorCall& call, double flops) {
  return {.kind = call.name,
          .flops = flops,
          .bytes = total_bytes(call.inputs) + total_bytes(call.outputs),
          .kernels = 1,
          .calls = 1};
}

const TensorShape& input(const OperatorCall& call, std::size_t i) {
  CONSIM_ASSERT(i < call.inputs.size(), call.name, i, call.inputs.size());
  return call.inputs[i];
}
const TensorShape& output(const OperatorCall& call) {
  CONSIM_ASSERT(!call.outputs.empty(), call.name);
  return call.outputs.front();
}

double convolution_flops(const TensorShape& result, const TensorShape& weight) {
  return 2 * elements(result) * elements(weight) / static_cast<double>(weight.sizes.front());
}

sim::OperatorWork convolution(const OperatorCall& call) {
  const bool biased = call.inputs.size() > 2;
  auto work = one_kernel(
      call, convolution_flops(call.transposed ? input(call, 0) : output(call), input(call, 1)));
  if (biased) {
    work.flops += elements(output(call));
    work.kernels += 1;
  }
  return work;
}

sim::OperatorWork convolution_backward(const OperatorCall& call) {
  const TensorShape& grad_output = input(call, 0);
  const TensorShape& operand = input(call, 1);
  const TensorShape& weight = input(call, 2);
  const double flops = convolution_flops(call.transposed ? operand : grad_output, weight);
  sim::OperatorWork work{.kind = call.name, .calls = 1};
  const auto add = [&](double more_flops, double more_bytes) {
    work.flops += more_flops;
    work.bytes += more_bytes;
    work.kernels += 1;
  };
  const double kernel_bytes = bytes(grad_output) + bytes(operand) + bytes(weight);
  if (call.output_mask[0]) add(flops, kernel_bytes);
  if (call.output_mask[1]) add(flops, kernel_bytes);
  if (call.output_mask[2])
    add(elements(grad_output),
        bytes(grad_output) + size(grad_output, 1) * element_bytes(grad_output));
  return work;
}

// `left` is the index of the first factor among the inputs.
double product_flops(const OperatorCall& call, std::size_t left) {
  const double stored = density(input(call, left)) * density(input(call, left + 1));
  return std::round(2 * elements(output(call)) * size(input(call, left), -1) * stored);
}

sim::OperatorWork mm(const OperatorCall& call) { return one_kernel(call, product_flops(call, 0)); }

sim::OperatorWork addmm(const OperatorCall& call) {
  return one_kernel(call, product_flops(call, 1) + elements(output(call)));
}

sim::OperatorWork addbmm(const OperatorCall& call) {
  return one_kernel(call,
                    size(input(call, 1), 0) * product_flops(call, 1) + elements(output(call)));
}

// If both factors are matrices, the groups divide the dimension that is summed over.
sim::OperatorWork grouped_mm(const OperatorCall& call) {
  const TensorShape& left = input(call, 0);
  const TensorShape& right = input(call, 1);
  if (left.sizes.size() != 2 || right.sizes.size() != 2) return mm(call);
  return one_kernel(call, 2 * elements(left) * size(right, 1));
}

// Returns the fraction of the scores that a causal kernel computes. Query i needs i + 1 keys, and
// the kernel rounds that up to whole blocks, which adds half a block on average.
double causal_share(double queries, double keys) {
  constexpr double kBlock = 128;
  const double masked = std::clamp(keys - kBlock / 2, 0.0, queries);  // queries that skip any
  if (masked == 0) return 1;
  const double scores = masked * (masked + kBlock) / 2 + (queries - masked) * keys;
  return keys <= kBlock ? 1 : scores / (queries * keys);
}

// Returns the FLOP of the two products: query × key, and weights × value.
std::pair<double, double> attention_flops(const OperatorCall& call) {
  const TensorShape& key = input(call, 1);
  const double queries = elements(output(call)) / std::max(size(output(call), -1), 1.0);
  const double keys =
      size(key, -2) * (call.causal ? causal_share(size(output(call), -2), size(key, -2)) : 1);
  return {2 * queries * keys * size(key, -1), 2 * elements(output(call)) * keys};
}

sim::OperatorWork attention(const OperatorCall& call) {
  const auto [scores, mixing] = attention_flops(call);
  return one_kernel(call, scores + mixing);
}

sim::OperatorWork attention_backward(const OperatorCall& call) {
  const auto [scores, mixing] = attention_flops(call);
  const auto [query, key, value] = call.output_mask;
  auto work = one_kernel(call, (1 + query + key) * scores + ((query || key) + value) * mixing);
  work.bytes += bytes(output(call));  // gradient of the output
  for (std::size_t i = 0; i < 3; ++i)
    if (call.output_mask[i]) work.bytes += elements(input(call, i)) * element_bytes(output(call));
  return work;
}

// The inputs of a recurrent operator are the sequences, their batch sizes if they are packed, the
// initial states, and the weights and biases of each cell (one layer in one direction).
class RecurrentLayers {
 public:
  explicit RecurrentLayers(const OperatorCall& call)
      : work_{.kind = call.name, .calls = 1}, element_(element_bytes(output(call))) {
    const bool packed = input(call, 1).sizes.size() == 1;
    const TensorShape& state = input(call, packed ? 2 : 1);
    cells_ = static_cast<std::size_t>(size(state, 0));
    directions_ = static_cast<std::size_t>(size(output(call), -1) / size(state, -1));
    batch_ = size(state, 1);
    rows_ = elements(output(call)) / size(output(call), -1);
    steps_ = packed ? size(input(call, 1), 0) : rows_ / std::max(batch_, 1.0);
    std::copy_if(call.inputs.begin() + 1, call.inputs.end(), std::back_inserter(matrices_),
                 [](const TensorShape& tensor) { return tensor.sizes.size() == 2; });
  }

  sim::OperatorWork forward() && {
    for (std::size_t i = 0; i < matrices_.size(); ++i) {
      multiply(matrices_[i], rows_, role(i) == kOfInput ? 1 : steps_);
      if (role(i) == kOfState) apply_gates(matrices_[i]);
    }
    return work_;
  }

  sim::OperatorWork backward(const std::array<bool, 3>& wanted) && {
    const auto [sequences, state, weights] = wanted;
    for (std::size_t i = 0; i < matrices_.size(); ++i) {
      const TensorShape& matrix = matrices_[i];
      if (weights) multiply(matrix, rows_, 1);
      if (role(i) == kOfState) apply_gates(matrix);
      if (role(i) == kOfState && !state)
        multiply(matrix, rows_ - batch_, steps_ - 1);
      else if (role(i) != kOfInput)
        multiply(matrix, rows_, steps_);
      else if (sequences || i / per_cell() >= directions_)
        multiply(matrix, rows_, 1);
    }
    return work_;
  }

 private:
  static constexpr std::size_t kOfInput = 0, kOfState = 1;  // a third matrix is a projection

  std::size_t per_cell() const { return matrices_.size() / cells_; }
  std::size_t role(std::size_t matrix) const { return matrix % per_cell(); }

  // Each kernel reads the matrix again.
  void multiply(const TensorShape& matrix, double rows, double kernels) {
    work_.flops += 2 * rows * elements(matrix);
    work_.bytes +=
        element_ * (rows * (size(matrix, 0) + size(matrix, 1)) + kernels * elements(matrix));
    work_.kernels += static_cast<std::int64_t>(kernels);
  }

  // Reads both products and the state; writes the gates and the next state.
  void apply_gates(const TensorShape& matrix) {
    work_.flops += 4 * rows_ * size(matrix, 0);
    work_.bytes += element_ * rows_ * (3 * size(matrix, 0) + 2 * size(matrix, 1));
    work_.kernels += static_cast<std::int64_t>(steps_);
  }

  sim::OperatorWork work_;
  double element_;  // bytes per element
  std::size_t cells_ = 0, directions_ = 0;
  double batch_ = 0, rows_ = 0, steps_ = 0;  // rows_ is summed over all time steps
  std::vector<TensorShape> matrices_;
};

sim::OperatorWork recurrent(const OperatorCall& call) { return RecurrentLayers(call).forward(); }
sim::OperatorWork recurrent_backward(const OperatorCall& call) {
  return RecurrentLayers(call).backward(call.output_mask);
}

sim::OperatorWork per_operand_element(const OperatorCall& call, double factor) {
  return one_kernel(call, factor * elements(input(call, 0)));
}

sim::OperatorWork batch_norm(const OperatorCall& call) {
  return per_operand_element(call, call.training ? 7 : 3);
}
sim::OperatorWork group_norm(const OperatorCall& call) { return per_operand_element(call, 7); }
sim::OperatorWork norm_backward(const OperatorCall& call) { return per_operand_element(call, 9); }
sim::OperatorWork rms_norm(const OperatorCall& call) { return per_operand_element(call, 4); }
sim::OperatorWork rms_norm_backward(const OperatorCall& call) {
  auto work = per_operand_element(call, 7);
  work.bytes += bytes(output(call));  // gradient of the output
  return work;
}
sim::OperatorWork transfer(const OperatorCall& call) {
  return {.kind = call.name, .kernels = 1, .calls = 1, .host_bytes = bytes(input(call, 0))};
}
sim::OperatorWork softmax(const OperatorCall& call) { return per_operand_element(call, 5); }
sim::OperatorWork softmax_backward(const OperatorCall& call) {
  return per_operand_element(call, 4);
}
sim::OperatorWork variance(const OperatorCall& call) { return per_operand_element(call, 4); }
sim::OperatorWork reduction(const OperatorCall& call) { return per_operand_element(call, 1); }
sim::OperatorWork movement(const OperatorCall& call) { return one_kernel(call, 0); }
sim::OperatorWork elementwise(const OperatorCall& call) {
  return one_kernel(call, elements(output(call)));
}
sim::OperatorWork sum_of_two(const OperatorCall& call) {
  return one_kernel(call, (call.scaled ? 2 : 1) * elements(output(call)));
}

// x + factor · a · b, or a / b
sim::OperatorWork sum_with_product(const OperatorCall& call) {
  return one_kernel(call, 3 * elements(output(call)));
}

struct Rule {
  std::string_view name;
  sim::OperatorWork (*work)(const OperatorCall& call);
  std::optional<sim::MatrixKernel> matrix_kernel = {};  ///< empty: it doesn't use tensor cores
};

using enum sim::MatrixKernel;

constexpr Rule kRules[] = {
    {"aten::convolution", convolution, kOther},
    {"aten::convolution_backward", convolution_backward, kOther},
    {"aten::addmm", addmm, kProduct},
    {"aten::mm", mm, kProduct},
    {"aten::baddbmm", addmm, kProduct},
    {"aten::bmm", mm, kProduct},
    {"aten::addmm_", addmm, kProduct},
    {"aten::baddbmm_", addmm, kProduct},
    {"aten::addbmm", addbmm, kProduct},
    {"aten::addbmm_", addbmm, kProduct},
    {"aten::_int_mm", mm, kProduct},
    {"aten::_scaled_mm", mm, kProduct},
    {"aten::_grouped_mm", grouped_mm, kProduct},
    {"aten::mv", mm},
    {"aten::dot", mm},
    {"aten::addmv", addmm},
    {"aten::addmv_", addmm},
    {"aten::_sparse_addmm", addmm},
    {"aten::_sparse_mm_reduce_impl", mm},
    {"aten::sparse_sampled_addmm", addmm},
    {"aten::scaled_dot_product_attention", attention, kAttention},
    {"aten::scaled_dot_product_attention_backward", attention_backward, kAttention},
    {"aten::lstm", recurrent, kOther},
    {"aten::lstm_backward", recurrent_backward, kOther},
    {"aten::gru", recurrent, kOther},
    {"aten::gru_backward", recurrent_backward, kOther},
    {"aten::rnn_tanh", recurrent, kOther},
    {"aten::rnn_tanh_backward", recurrent_backward, kOther},
    {"aten::rnn_relu", recurrent, kOther},
    {"aten::rnn_relu_backward", recurrent_backward, kOther},
    {"aten::native_batch_norm", batch_norm},
    {"aten::native_batch_norm_backward", norm_backward},
    {"aten::native_group_norm", group_norm},
    {"aten::native_group_norm_backward", norm_backward},
    {"aten::native_layer_norm", group_norm},
    {"aten::native_layer_norm_backward", norm_backward},
    {"aten::rms_norm", rms_norm},
    {"aten::rms_norm_backward", rms_norm_backward},
    {"aten::_log_softmax", softmax},
    {"aten::_log_softmax_backward_data", softmax_backward},
    {"aten::_softmax", softmax},
    {"aten::_softmax_backward_data", softmax_backward},
    {"aten::max_pool2d_with_indices", reduction},
    {"aten::max_pool2d_with_indices_backward", movement},
    {"aten::embedding", movement},
    {"aten::embedding_dense_backward", movement},
    {"aten::var", variance},
    {"aten::nll_loss_forward", reduction},
    {"aten::nll_loss_backward", movement},
    {"aten::mean", reduction},
    {"aten::sum", reduction},
    {"aten::add", sum_of_two},
    {"aten::add_", sum_of_two},
    {"aten::sub", sum_of_two},
    {"aten::sub_", sum_of_two},
    {"aten::mul", elementwise},
    {"aten::mul_", elementwise},
    {"aten::div", elementwise},
    {"aten::div_", elementwise},
    {"aten::addcmul_", sum_with_product},
    {"aten::addcdiv_", sum_with_product},
    {"aten::relu", elementwise},
    {"aten::relu_", elementwise},
    {"aten::elu_", elementwise},
    {"aten::hardsigmoid_", elementwise},
    {"aten::hardswish_", elementwise},
    {"aten::hardtanh_", elementwise},
    {"aten::leaky_relu_", elementwise},
    {"aten::mish_", elementwise},
    {"aten::silu_", elementwise},
    {"aten::threshold_backward", elementwise},
    {"aten::fill_", movement},
    {"aten::zero_", movement},
    {"aten::ones_like", movement},
    {"aten::zeros_like", movement},
    {"aten::copy_", movement},
    {"aten::clone", movement},
    {"consim::transfer", transfer},
};

const Rule* find(std::string_view name) {
  const auto* rule = std::find_if(std::begin(kRules), std::end(kRules),
                                  [&](const Rule& r) { return r.name == name; });
  return rule == std::end(kRules) ? nullptr : rule;
}

// These use only the shape of their first input, or overwrite it.
constexpr std::string_view kNotReading[] = {
    "aten::copy_",     "aten::fill_",      "aten::zero_",     "aten::normal_",   "aten::uniform_",
    "aten::ones_like", "aten::zeros_like", "aten::full_like", "aten::rand_like", "aten::randn_like",
    "aten::new_ones",  "aten::new_zeros",  "aten::new_full"};
constexpr std::string_view kLookups[] = {"aten::embedding", "aten::index", "aten::index_select",
                                         "aten::gather", "aten::take"};
constexpr std::string_view kScatters[] = {"aten::index_put_", "aten::_index_put_impl_",
                                          "aten::index_add_", "aten::index_copy_",
                                          "aten::scatter_",   "aten::scatter_add_"};

// Returns the bytes of the call's tensors that its kernel doesn't access.
double untouched_bytes(const OperatorCall& call) {
  const auto is_among = [&](std::span<const std::string_view> names) {
    return std::ranges::contains(names, call.name);
  };
  if (call.inputs.empty()) return 0;
  const TensorShape& first = input(call, 0);
  const auto beyond = [&](double used) {
    return std::max(0.0, bytes(first) - used * element_bytes(first));
  };
  if (is_among(kNotReading)) return bytes(first);
  if (is_among(kLookups)) return beyond(elements(output(call)));
  if (call.name == "aten::nll_loss_forward") return beyond(elements(input(call, 1)));
  if (call.name == "aten::nll_loss_backward") return bytes(input(call, 1));
  if (!is_among(kScatters) || call.inputs.size() < 2) return 0;
  return 2 * beyond(elements(std::ranges::max(std::span(call.inputs).subspan(1), {}, elements)));
}

}  // namespace

bool is_canonical(std::string_view name) { return find(name) != nullptr; }

bool is_recurrent(std::string_view name) {
  const Rule* rule = find(name);
  return rule != nullptr && rule->work == recurrent;
}

sim::OperatorWork operator_work(const OperatorCall& call) {
  const Rule* rule = find(call.name);
  sim::OperatorWork work = rule == nullptr ? elementwise(call) : rule->work(call);
  work.bytes -= untouched_bytes(call);
  work.mode = call.mode;
  if (rule == nullptr || !rule->matrix_kernel) return work;
  work.matrix_kernel = *rule->matrix_kernel;
  // Sparse products don't run on tensor cores.
  work.multiplies_matrices = std::ranges::all_of(
      call.inputs, [](const TensorShape& tensor) { return density(tensor) == 1; });
  return work;
}

}  // namespace consim::models
