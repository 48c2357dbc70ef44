#include "sim/learning/optimizers/optimizer.h"

#include <algorithm>

namespace consim::sim {

namespace {

// Returns the number of kernel launches of one foreach operation. The limits are those for adding
// two tensor lists into a third (PyTorch's aten/src/ATen/native/cuda/MultiTensorApply.cuh).
std::int64_t foreach_kernels(const ParameterLayout& layout) {
  constexpr std::int64_t kTensors = 48, kPieces = 320, kPiece = 65536;
  std::int64_t pieces = 0;
  for (const ParameterBlock& block : layout.blocks) pieces += base::divide_up(block.size, kPiece);
  return std::max(base::divide_up(std::ssize(layout.blocks), kTensors),
                  base::divide_up(pieces, kPieces));
}

OperatorWork work_of(const Elementwise& operation, const ParameterLayout& layout,
                     std::int64_t numbers, std::int64_t kernels) {
  const auto elements = static_cast<double>(numbers);
  return {.layer = kOptimizerLayer,
          .kind = operation.kind,
          .flops = operation.flops * elements,
          .bytes = operation.numbers * elements * static_cast<double>(size_of(layout.scalar)),
          .kernels = kernels,
          .calls = 1};
}

// Returns the work of the optimizer's matrix products, one entry per weight matrix.
template <class One>
std::vector<OperatorWork> matrix_work([[maybe_unused]] const One& one,
                                      const ParameterLayout& layout) {
  std::vector<OperatorWork> work;
  if constexpr (requires { One::kByMatrix; })
    for (const ParameterBlock& block : layout.blocks) {
      if (block.shape.size() < 2 || one.leaves_to_adamw(block.name)) continue;
      const auto own = One::matrix_work(block.shape.front(), block.size / block.shape.front());
      work.push_back({.layer = kOptimizerLayer,
                      .kind = "aten::addmm",
                      .flops = own.flops,
                      .bytes = own.numbers * static_cast<double>(size_of(layout.scalar)),
                      .kernels = own.products,
                      .calls = own.products});
    }
  return work;
}

}  // namespace

std::vector<OperatorWork> optimizer_work(const ParameterLayout& layout, const Optimizer& optimizer,
                                         bool foreach) {
  const auto operations = std::visit([](const auto& one) { return one.work(); }, optimizer);
  std::vector<OperatorWork> work =
      std::visit([&](const auto& one) { return matrix_work(one, layout); }, optimizer);
  if (foreach) {
    for (const Elementwise& one : operations)
      work.push_back(work_of(one, layout, layout.dimension, foreach_kernels(layout)));
    return work;
  }
  for (const ParameterBlock& block : layout.blocks)
    for (const Elementwise& one : operations) work.push_back(work_of(one, layout, block.size, 1));
  return work;
}

std::vector<OperatorWork> as_foreach(const std::vector<OperatorWork>& loop,
                                     const ParameterLayout& layout) {
  std::vector<OperatorWork> work;
  for (const OperatorWork& one : loop)
    if (const auto same = std::ranges::find(work, one.kind, &OperatorWork::kind);
        same == work.end())
      work.push_back(one);
    else
      same->add(one);
  for (OperatorWork& one : work) {
    one.calls = base::divide_up(one.calls, std::ssize(layout.blocks));
    one.kernels = one.calls * foreach_kernels(layout);
  }
  return work;
}

OperatorWork as_fused(const std::vector<OperatorWork>& loop, const ParameterLayout& layout,
                      std::int64_t state_bytes) {
  OperatorWork work =
      work_of({"fused optimizer", 0, 3}, layout, layout.dimension, foreach_kernels(layout));
  work.bytes += 2 * static_cast<double>(state_bytes);
  for (const OperatorWork& one : loop) work.flops += one.flops;
  return work;
}

}  // namespace consim::sim
