// Cost model for tensor operators: the FLOP, memory traffic and kernel launches of one call,
// computed from its tensor shapes.
//
// Costs are attached to canonical operators (convolution, addmm, native_batch_norm, …), whichever
// backend runs them; operators that they call internally aren't counted again. A multiply-add is 2
// FLOP. Memory traffic counts each tensor read or written once per kernel (a tensor expanded with
// stride 0 counts only its storage). Below, x is the input, w the weight and y the output.
//
//   convolution              2 · |y| · |w|/C_out   (+ |y| and a kernel for a bias)
//                            with |x| and C_in instead of |y| and C_out if it is transposed
//   convolution_backward     the same for each requested gradient (input, weight), |y| for a bias;
//                            one kernel each
//   addmm (m×k · k×n), mm    2·m·k·n (+ m·n for addmm); the same for each matrix of bmm, baddbmm,
//                            addbmm and _grouped_mm, and for vectors; a sparse operand counts with
//                            the elements that it stores
//   native_batch_norm        7 per element in training (mean 1, variance 3, normalize and scale 3),
//                            3 otherwise; group and layer norm 7
//   their backward           9 per element (x̂ 2, Σdy 1, Σdy·x̂ 2, dx 4)
//   softmax, _log_softmax    5 per element (exp and log count 1), 4 backward
//   var                      4 per input element
//   max_pool2d               1 per input element, 0 backward
//   add, sub                 1 per output element, 2 with a factor; other elementwise operators 1
//   addcmul, addcdiv         3 per element
//   sum, mean                1 per input element
//   rms_norm                 4 per element, 7 backward
//   fills and copies         0
//
// Fills and copies don't read their destination. Lookups (embedding, index, gather, nll_loss) read
// only the elements that they select, and in-place scatters touch only those that they change.
// "consim::transfer" copies its input between the device and the host.
//
// Attention and recurrent layers are one call each, forward and backward (name + "_backward", with
// the same tensors), as on a GPU. Backward, only the gradients in `output_mask` count.
//
//   scaled_dot_product_attention   One kernel, which never writes the L × S scores to memory. It
//       has the FLOP of the two products, 2·L·S·(E + E_v) for each head. The backward kernel also
//       recomputes the scores, and has 2.5 times as many. Causal attention skips the blocks of
//       128 × 128 scores that are completely masked (dao2023flashattention2).
//   lstm, gru, rnn_tanh, rnn_relu  For each layer and direction, one product with the inputs of all
//       time steps. Then, in each time step, a product with the state (and with the projection) and
//       a pointwise kernel, 4 FLOP per gate. Backward, the same kernels in reverse, and one product
//       for the gradient of each weight matrix.
//
// Complexity: O(number of tensors).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sim/learning/learner/learner.h"

namespace consim::models {

struct TensorShape {
  std::vector<std::int64_t> sizes;
  std::int64_t elements = 0;  ///< number of elements; only stored ones if sparse
  std::int64_t bytes = 0;
};

struct OperatorCall {
  std::string name;                      ///< "aten::convolution", without its overload
  std::vector<TensorShape> inputs = {};  ///< the defined tensors among the arguments, in order
  std::vector<TensorShape> outputs = {};
  /// The gradients that a backward operator computes. Convolution: input, weight, bias. Attention:
  /// query, key, value. Recurrent layers: input, initial state, weights.
  std::array<bool, 3> output_mask = {false, false, false};
  bool training = true;     ///< for native_batch_norm
  bool scaled = false;      ///< for add and sub: whether `alpha` differs from 1
  bool transposed = false;  ///< for convolution and convolution_backward
  bool causal = false;      ///< for attention
  sim::OperatorMode mode = {};
};

/// Whether the operator is canonical, meaning that its cost includes all operators that it calls.
bool is_canonical(std::string_view name);

/// Whether the operator is a whole recurrent layer, or a stack of them.
bool is_recurrent(std::string_view name);

/// Returns the cost of a canonical operator. Any other operator counts as elementwise, with 1 FLOP
/// per output element.
sim::OperatorWork operator_work(const OperatorCall& call);

}  // namespace consim::models
