// What a tensor operator costs: the FLOP, bytes and kernels of one call, from the shapes of its
// tensors.
//
// Costs are attached to canonical operators (convolution, addmm, native_batch_norm, …), whichever
// library carries them out; what they call inside isn't counted again. A multiply-add is 2 FLOP.
// Bytes are those of the tensors read and written, once each per kernel (a tensor expanded by
// stride 0 counts what is stored).
//
//   convolution              2 · |y| · |w|/C_out   (+ |y| and a kernel for a bias)
//                            with |x| and C_in instead of |y| and C_out if it is transposed
//   convolution_backward     the same for each gradient that is asked for (input, weight), |y| for
//                            a bias; a kernel each
//   addmm (m×k · k×n), mm    2·m·k·n (+ m·n for addmm); the same for each matrix of bmm, baddbmm,
//                            addbmm and _grouped_mm, and for vectors; a sparse operand counts with
//                            the elements that it stores
//   native_batch_norm        7 an element in training (mean 1, variance 3, normalise and scale 3),
//                            3 otherwise; group and layer norm 7
//   their backward           9 an element (x̂ 2, Σdy 1, Σdy·x̂ 2, dx 4)
//   softmax, _log_softmax    5 an element (exp and log count 1), 4 backward
//   var                      4 an element of the operand
//   max_pool2d               1 an element of the operand, 0 backward
//   add, sub                 1 an element of the result, 2 with a factor; other elementwise ones 1
//   addcmul, addcdiv         3 an element
//   sum, mean                1 an element of the operand
//   fills and copies         0
//
// Attention and recurrent layers are one call each, forward and backward (name + "_backward", with
// the same tensors), as on a GPU. Backward, only the gradients in `output_mask` count.
//
//   scaled_dot_product_attention   One kernel, which never writes the L × S scores to memory. It
//       has the FLOP of the unfused products, 2·L·S·(E + E_v) for each head, and twice that
//       backward: masked and recomputed scores make no difference.
//   lstm, gru, rnn_tanh, rnn_relu  For each layer and direction, one product with the inputs of all
//       time steps. Then, in each time step, a product with the state (and with the projection) and
//       a pointwise kernel, 4 FLOP a gate. Backward, the same kernels in reverse, and one product
//       for the gradient of each weight matrix.
//
// Complexity: O(number of tensors).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sim/learning/learner.h"

namespace consim::models {

struct TensorShape {
  std::vector<std::int64_t> sizes;
  std::int64_t elements = 0;  ///< those that are stored, if the tensor is sparse
  std::int64_t bytes = 0;
};

struct OperatorCall {
  std::string name;                      ///< "aten::convolution", without its overload
  std::vector<TensorShape> inputs = {};  ///< the defined tensors among the arguments, in order
  std::vector<TensorShape> outputs = {};
  /// The gradients that a backward operator computes. Convolution: input, weight, bias. Attention:
  /// query, key, value. Recurrent layers: input, initial state, weights.
  std::array<bool, 3> output_mask = {false, false, false};
  bool training = true;     ///< of native_batch_norm
  bool scaled = false;      ///< add and sub: with a factor that isn't 1
  bool transposed = false;  ///< of convolution and convolution_backward
};

/// Whether the operator is canonical: has a cost of its own that covers everything called inside.
bool is_canonical(std::string_view name);

/// Whether the operator is a whole recurrent layer, or a stack of them.
bool is_recurrent(std::string_view name);

/// The cost of a canonical operator, or of an elementwise one (1 FLOP for each element of its
/// results).
sim::OperatorWork operator_work(const OperatorCall& call);

}  // namespace consim::models
