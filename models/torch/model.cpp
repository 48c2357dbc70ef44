#include "models/torch/model.h"

#include <ATen/ops/empty.h>
#include <ATen/ops/from_blob.h>

#include <algorithm>
#include <new>
#include <numeric>

#include "base/check.h"
#include "base/random.h"
#include "models/torch/thread_arguments.h"

namespace consim::models {

void add_tensor(std::vector<NamedTensor>& tensors, const std::string& name,
                const at::Tensor& tensor) {
  const auto is_it = [&](const NamedTensor& one) { return one.tensor.is_same(tensor); };
  if (tensor.is_floating_point() && std::ranges::none_of(tensors, is_it))
    tensors.push_back({name, tensor});
}

Model make_model(const NetworkConfig& config, const DataShape& data, std::uint64_t seed) {
  const GeneratorGuard random(base::RandomStream(seed, base::Purpose::kInitialParameters).bits64());
  try {
    return std::visit([&](const auto& network) { return make_model(network, data); }, config);
  } catch (const c10::Error& error) {
    if (error.msg().find("can't allocate memory") == std::string::npos) throw;
    throw std::bad_alloc();
  }
}

sim::ParameterLayout layout_of(const Model& model) {
  sim::ParameterLayout layout;
  layout.aliases = model.aliases;
  for (const auto& [name, tensor] : model.parameters) {
    layout.blocks.push_back({name, tensor.sizes().vec(), layout.dimension, tensor.numel()});
    layout.dimension += tensor.numel();
  }
  for (const auto& [name, tensor] : model.buffers) {
    layout.buffer_blocks.push_back({name, tensor.sizes().vec(), layout.buffers, tensor.numel()});
    layout.buffers += tensor.numel();
  }
  return layout;
}

std::vector<float> row_of(const std::vector<NamedTensor>& tensors) {
  std::vector<float> row;
  for (const auto& [name, tensor] : tensors) {
    const at::Tensor values = tensor.detach().contiguous();
    row.insert(row.end(), values.data_ptr<float>(), values.data_ptr<float>() + values.numel());
  }
  return row;
}

std::int64_t numbers_after(torch::nn::Sequential& layers, const ImageShape& image) {
  const at::NoGradGuard without_gradients;
  return layers->forward(at::zeros({1, image.channels, image.height, image.width})).numel();
}

namespace {

c10::Storage storage_without_memory(std::int64_t numbers) {
  return {c10::Storage::use_byte_size_t(), static_cast<std::size_t>(numbers) * sizeof(float),
          at::DataPtr(nullptr, at::kCPU), /*allocator=*/nullptr, /*resizable=*/false};
}

}  // namespace

RowViews::RowViews(const std::vector<NamedTensor>& tensors, at::Device device)
    : size_(std::accumulate(
          tensors.begin(), tensors.end(), std::int64_t{0},
          [](std::int64_t sum, const NamedTensor& one) { return sum + one.tensor.numel(); })),
      storage_(storage_without_memory(size_)) {
  if (!device.is_cpu()) {
    copy_ = at::empty({size_}, device);
    storage_ = copy_.storage();
  }
  std::int64_t offset = 0;
  for (const auto& [name, handle] : tensors) {
    at::Tensor tensor = handle;
    const auto strides = c10::TensorType::contiguousStridesOf(tensor.sizes());
    tensor.set_data(at::empty({0}, device).set_(storage_, offset, tensor.sizes(), strides));
    offset += tensor.numel();
  }
}

void RowViews::read(sim::ConstRow row) {
  CONSIM_ASSERT(row.scalar() == sim::Scalar::kFloat && row.size() == size_, row.size(), size_);
  void* data = const_cast<void*>(row.data());
  if (copy_.defined())
    copy_.copy_(tensor_in({row.scalar(), data, row.size()}));
  else
    storage_.unsafeGetStorageImpl()->set_data_ptr_noswap(at::DataPtr(data, at::kCPU));
}

void RowViews::write(sim::Row row) const {
  if (copy_.defined()) tensor_in(row).copy_(copy_);
}

at::Tensor tensor_in(sim::Row row) {
  CONSIM_ASSERT(row.scalar() == sim::Scalar::kFloat);
  return at::from_blob(row.data(), {row.size()}, at::kFloat);
}

}  // namespace consim::models
