#include "models/torch/torch_learner.h"

#include <fmt/format.h>
#include <sys/wait.h>
#include <torch/version.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <system_error>

#include "base/joined.h"
#include "base/numerics_version.h"
#include "models/installed_gpus.h"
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
    : ModelLearner(checked(config, data)),
      devices_(names_of(compute_devices(config.device))),
      data_(std::move(data)),
      train_assembler_(data_.train, data_.statistics),
      test_assembler_(data_.test, data_.statistics),
      loss_(loss_of(config, data_)) {
  use_fast_convolutions();
  enable_bfloat16_norms();
  if (!config.device.empty()) require_precision(config.precision, at::Device(devices_.front()));
  if (devices_.front() != "cpu") set_up_gpus(config.precision == Precision::kTf32);
  const Model model = make_model(config.network, data_.shape(), config.seed);
  use_dataset(data_, model.translate != nullptr);
  start_at({layout_of(model), row_of(model.parameters), row_of(model.buffers)});
}

const BatchAssembler& TorchLearner::assembler(sim::Split split) const {
  return split == sim::Split::kTrain ? train_assembler_ : test_assembler_;
}

std::vector<sim::OperatorWork> TorchLearner::work_of(sim::BatchPlace place,
                                                     std::int64_t samples) const try {
  std::vector<float> parameters = initial_.parameters, buffers = initial_.buffers;
  std::vector<float> gradient(parameters.size());
  const auto worker = make_torch_worker(*this, "cpu", samples);
  return count_work(
      [&] { worker->loss_and_gradient(place, row(parameters), row(buffers), row(gradient)); },
      {parameters, layout().blocks});
} catch (const c10::Error& error) {
  if (error.msg().find("can't allocate memory") == std::string::npos) throw;
  throw base::InputError(
      {.key = "workload.batch_size",
       .what = fmt::format("there is not enough memory for the model and a step with {} samples",
                           samples),
       .allowed = "set workload.micro_batch_size, use a smaller batch or model, or give this "
                  "process more memory"});
}

// Each operator's work is a + b · samples with integers a and b, so batches of 2 and 3 samples
// determine it exactly. (Some batch norms reject a single sample.) This doesn't hold for text,
// whose lengths vary, for custom models, or for micro-batches.
sim::StepWork TorchLearner::step_work(sim::BatchPlace place, std::int64_t samples) const {
  const bool is_linear = !data_.shape().text && !config().micro_batch_size &&
                         !std::holds_alternative<TorchScript>(config().network);
  if (!is_linear || samples <= 3) return {.operators = work_of(place, samples), .samples = samples};
  sim::StepWork work{.operators = work_of(place, 2), .samples = samples};
  const std::vector<sim::OperatorWork> three = work_of(place, 3);
  CONSIM_ASSERT(three.size() == work.operators.size());
  for (std::size_t i = 0; i < three.size(); ++i) {
    sim::OperatorWork& one = work.operators[i];
    one.flops += static_cast<double>(samples - 2) * (three[i].flops - one.flops);
    one.bytes += static_cast<double>(samples - 2) * (three[i].bytes - one.bytes);
  }
  return work;
}

sim::StepWork TorchLearner::work() const { return step_work({0, 0}, batch_size()); }

TorchLearner::ReadBatch TorchLearner::read_batch(sim::BatchPlace place) const {
  const std::int64_t size = samples().samples_in(place);
  const std::int64_t length = data_.shape().text ? train_assembler_.texts(batch(place)).length : 0;
  return {length * batch_size() + size, [this, place, size] { return step_work(place, size); }};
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

// A fork tries the GPUs, since a context of this process would take their memory, or in exclusive
// mode keep the caller's jobs from using them.
std::vector<std::string> gpu_names() {
  std::array<int, 2> ends{};
  if (pipe(ends.data()) != 0) throw std::system_error(errno, std::generic_category(), "pipe");
  const pid_t child = fork();
  if (child == 0) {
    [&]() noexcept {
      for (const at::Device gpu : compute_devices("auto"))
        if (!gpu.is_cpu() && write(ends[1], &gpu, sizeof gpu) < 0) break;
    }();
    _exit(0);
  }
  close(ends[1]);
  std::vector<at::Device> gpus;
  for (at::Device gpu = at::kCPU; TEMP_FAILURE_RETRY(read(ends[0], &gpu, sizeof gpu)) > 0;)
    gpus.push_back(gpu);
  close(ends[0]);
  if (child > 0) waitpid(child, nullptr, 0);
  return names_of(gpus);
}

std::vector<std::string> TorchLearner::notes() const {
  if (!config().device.starts_with("auto") || devices_.front() != "cpu" || !has_nvidia_gpu())
    return {};
  try {
    compute_devices("cuda");
  } catch (const base::InputError& error) {
    return {note_on_unused_gpu(error.problems().front().what + "; see docs/gpu.md")};
  }
  return {};
}

sim::Library TorchLearner::library() const {
  return {.version = TORCH_VERSION,
          .numerics =
              fmt::format("calculations {}, GCC {}, LibTorch {}, kernels {}",
                          base::kNumericsVersion, __GNUC__, TORCH_VERSION, base::kKernelsVersion)};
}

std::string TorchLearner::device() const { return base::joined(devices_, ", "); }

}  // namespace consim::models
