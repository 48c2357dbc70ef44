#include "models/torch/torch_learner.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <torch/version.h>

#include <algorithm>
#include <atomic>

#include "base/hash.h"
#include "base/numerics_version.h"
#include "models/torch/compute_device.h"
#include "models/torch/fast_convolution.h"
#include "models/torch/lower_precision.h"
#include "models/torch/model.h"
#include "models/torch/one_thread.h"
#include "models/torch/work_counter.h"

namespace consim::models {
namespace {

NetworkLearnerConfig checked(NetworkLearnerConfig config, const Dataset& data) {
  if (auto problems = check(config, data); !problems.empty())
    throw base::InputError(std::move(problems));
  return config;
}

std::uint64_t fingerprint_of(const NetworkConfig& network, const Dataset& data,
                             const Partition& partition) {
  base::Hash64 hash;
  const auto add = [&](const auto& values) {
    hash.add_bytes(values.data(), std::span(values).size_bytes());
  };
  add_to(hash, data.train);
  add_to(hash, data.test);
  if (const auto* dealt = std::get_if<DealtPartition>(&partition)) {
    add(dealt->shards().samples);
    add(dealt->shards().first);
  }
  if (const auto* script = std::get_if<TorchScript>(&network))
    hash.add_bytes(script->content->data(), script->content->size());
  return hash.value();
}

// For text, no part takes more memory than a mini-batch.
SamplePlan::Sizes sizes_of(const NetworkLearnerConfig& config, const Dataset& data) {
  SamplePlan::Sizes sizes{.test = data.test.size()};
  if (data.train.has_text()) sizes.part = config.batch_size;
  return sizes;
}

std::vector<std::string> names_of(const std::vector<at::Device>& devices) {
  std::vector<std::string> names;
  for (const at::Device& device : devices) names.push_back(device.str());
  return names;
}

template <class T>
sim::Row row(std::vector<T>& values) {
  return {sim::Scalar::kFloat, values.data(), static_cast<std::int64_t>(values.size())};
}

}  // namespace

TorchLearner::TorchLearner(const NetworkLearnerConfig& config, Dataset data)
    : config_(checked(config, data)),
      devices_(names_of(compute_devices(config.device))),
      data_(std::move(data)),
      samples_(config_, deck_of(config_, data_), sizes_of(config_, data_)),
      train_assembler_(data_.train, data_.statistics),
      test_assembler_(data_.test, data_.statistics),
      loss_(loss_of(config_, data_)),
      fingerprint_(fingerprint_of(config_.network, data_, samples_.partition())) {
  use_fast_convolutions();
  let_norms_take_bfloat16();
  if (!config_.device.empty()) require_precision(config_.precision, at::Device(devices_.front()));
  if (devices_.front() != "cpu") set_up_gpus(config_.precision == Precision::kTf32);
  const Model model = make_model(config_.network, data_.shape(), config_.seed);
  layout_ = layout_of(model);
  initial_parameters_ = row_of(model.parameters);
  initial_buffers_ = row_of(model.buffers);
  if (!config_.start.tensors.empty()) begin_with(config_.start);
  translates_ = model.translate && config_.translations > 0;
}

void TorchLearner::begin_with(const Start& start) {
  std::vector<base::Problem> problems = unused(start, layout_);
  start_with(start, layout_.blocks, initial_parameters_, problems);
  start_with(start, layout_.buffer_blocks, initial_buffers_, problems);
  if (!problems.empty()) throw base::InputError(std::move(problems));
  base::Hash64 hash;
  hash.add(fingerprint_);
  hash.add_bytes(initial_parameters_.data(), std::span(initial_parameters_).size_bytes());
  hash.add_bytes(initial_buffers_.data(), std::span(initial_buffers_).size_bytes());
  fingerprint_ = hash.value();
  config_.start.tensors = {};
}

const BatchAssembler& TorchLearner::assembler(sim::Split split) const {
  return split == sim::Split::kTrain ? train_assembler_ : test_assembler_;
}

std::int64_t TorchLearner::statistics_parts() const {
  return config_.recompute_statistics && layout_.buffers > 0 ? samples_.statistics_parts() : 0;
}

std::int64_t TorchLearner::translated(std::int64_t part) const {
  const std::int64_t all = translates_ ? std::min(config_.translations, data_.test.size()) : 0;
  const std::int64_t size = samples_.evaluation_part();
  return std::clamp<std::int64_t>(all - part * size, 0, size);
}

void TorchLearner::initial_point(sim::NodeId node, sim::Row parameters, sim::Row buffers) const {
  CONSIM_ASSERT(node >= 0 && node < config_.nodes, node, config_.nodes);
  CONSIM_ASSERT(parameters.size() == layout_.dimension && buffers.size() == layout_.buffers);
  std::ranges::copy(initial_parameters_, parameters.as<float>().begin());
  std::ranges::copy(initial_buffers_, buffers.as<float>().begin());
}

sim::ModelInputs TorchLearner::inputs() const {
  const DataShape shape = data_.shape();
  sim::ModelInputs result{.shape = shape.input, .outputs = shape.outputs, .text = shape.text};
  if (!std::holds_alternative<Bytes>(data_.train.inputs)) return result;
  for (const ChannelStatistics& channel : data_.statistics) {
    result.mean.push_back(channel.mean);
    result.deviation.push_back(channel.deviation);
  }
  return result;
}

std::vector<sim::OperatorWork> TorchLearner::work_of(std::int64_t samples) const {
  std::vector<float> parameters = initial_parameters_, buffers = initial_buffers_;
  std::vector<float> gradient(parameters.size());
  const auto worker = make_torch_worker(*this, "cpu", samples);
  return count_work(
      [&] { worker->loss_and_gradient({0, 0}, row(parameters), row(buffers), row(gradient)); },
      {parameters, layout_.blocks});
}

// Each operator's work is a + b · samples, so that of 2 and of 3 samples gives that of any number,
// exactly: all are whole numbers. One sample is too few for some batch norms. Texts differ in
// length, and the networks of others may do anything.
sim::StepWork TorchLearner::work() const {
  const std::int64_t samples = config_.batch_size;
  const bool is_linear =
      !data_.shape().text && !std::holds_alternative<TorchScript>(config_.network);
  if (!is_linear || samples <= 3) return {.operators = work_of(samples), .samples = samples};
  sim::StepWork work{.operators = work_of(2), .samples = samples};
  const std::vector<sim::OperatorWork> three = work_of(3);
  CONSIM_ASSERT(three.size() == work.operators.size());
  for (std::size_t i = 0; i < three.size(); ++i) {
    sim::OperatorWork& one = work.operators[i];
    one.flops += static_cast<double>(samples - 2) * (three[i].flops - one.flops);
    one.bytes += static_cast<double>(samples - 2) * (three[i].bytes - one.bytes);
  }
  return work;
}

std::unique_ptr<sim::LearnerWorker> TorchLearner::make_worker() const {
  use_one_thread();
  keep_freed_memory();
  static std::atomic<std::size_t> workers = 0;
  const std::string& device = devices_[workers++ % devices_.size()];
  if (device == "cpu") return make_torch_worker(*this, device);
  use_own_stream(at::Device(device));
  return make_gpu_worker(device, [&] { return make_torch_worker(*this, device); });
}

sim::Library TorchLearner::library() const {
  return {.version = TORCH_VERSION,
          .numerics =
              fmt::format("calculations {}, GCC {}, LibTorch {}, kernels {}",
                          base::kNumericsVersion, __GNUC__, TORCH_VERSION, base::kKernelsVersion)};
}

std::string TorchLearner::device() const { return fmt::format("{}", fmt::join(devices_, ", ")); }

}  // namespace consim::models
