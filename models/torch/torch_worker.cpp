#include <ATen/core/Reduction.h>
#include <ATen/core/Tensor.h>
#include <ATen/core/grad_mode.h>
#include <ATen/ops/cat.h>
#include <ATen/ops/cross_entropy_loss.h>
#include <ATen/ops/empty.h>
#include <ATen/ops/from_blob.h>
#include <ATen/ops/mse_loss.h>
#include <ATen/ops/zeros.h>
#include <ATen/ops/zeros_like.h>
#include <torch/csrc/autograd/autograd.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "base/random.h"
#include "models/networks/attention.h"
#include "models/torch/lower_precision.h"
#include "models/torch/model.h"
#include "models/torch/recorded_step.h"
#include "models/torch/thread_arguments.h"
#include "models/torch/torch_learner.h"
#include "models/torch/work_counter.h"

namespace consim::models {
namespace {

// The smallest numbers of float16 are 6e-8, and gradients within a network may be smaller. So the
// loss is multiplied by this, and its gradient divided by it. If a gradient gets too large for
// float16, the step is taken again with a smaller factor.
constexpr float kLossScale = 1024;

template <class T>
std::span<T> span_of(const at::Tensor& tensor) {
  return {tensor.data_ptr<T>(), static_cast<std::size_t>(tensor.numel())};
}

at::Tensor tensor_of(const std::vector<std::int64_t>& values, const Shape& shape) {
  const at::Tensor tensor = at::empty(shape, at::kLong);
  std::ranges::copy(values, span_of<std::int64_t>(tensor).begin());
  return tensor;
}

// Inputs and targets of a mini-batch, in memory that is kept; text has new tensors each time, as
// its length changes. Cross-entropy takes classes as whole numbers, the squared error vectors.
struct BatchTensors {
  BatchTensors(std::int64_t samples, const TorchLearner& learner)
      : text(learner.data().shape().text), shape(learner.data().shape().input) {
    shape.insert(shape.begin(), samples);
    if (text) return;
    inputs = at::empty(shape, at::kFloat);
    targets = std::holds_alternative<CrossEntropy>(learner.loss())
                  ? at::empty({samples}, at::kLong)
                  : at::empty({samples, learner.data().outputs}, at::kFloat);
  }

  void fill(const BatchAssembler& assembler, std::span<const std::int64_t> indices) {
    if (text) {
      const TextBatch batch = assembler.texts(indices);
      shape.back() = batch.length;
      inputs = tensor_of(batch.inputs, shape);
      targets = tensor_of(batch.targets, {std::ssize(batch.targets)});
      return;
    }
    assembler.inputs(indices, span_of<float>(inputs));
    if (targets.scalar_type() == at::kLong)
      assembler.targets(indices, span_of<std::int64_t>(targets));
    else
      assembler.targets(indices, span_of<float>(targets));
  }

  // Each token of a text has one.
  std::int64_t targets_of_first(std::int64_t samples) const {
    if (!text) return samples;
    return (texts_of(inputs).narrow(0, 0, samples) != kPadding).sum().item<std::int64_t>();
  }

  bool text;
  Shape shape;  ///< of the inputs
  at::Tensor inputs;
  at::Tensor targets;
};

// The sum over samples or their mean. Each predicted token of a text counts as one.
at::Tensor loss_of(const Loss& loss, const at::Tensor& outputs, const at::Tensor& targets,
                   at::Reduction::Reduction reduction) {
  if (const auto* entropy = std::get_if<CrossEntropy>(&loss))
    return at::cross_entropy_loss(outputs, targets, /*weight=*/{}, reduction,
                                  /*ignore_index=*/-100, entropy->label_smoothing);
  const at::Tensor mean = at::mse_loss(outputs, targets);
  return reduction == at::Reduction::Sum ? mean * targets.size(0) : mean;
}

class TorchWorker final : public sim::LearnerWorker {
 public:
  TorchWorker(const TorchLearner& learner, at::Device device, std::int64_t batch_size)
      : learner_(learner),
        batch_size_(batch_size),
        device_(device),
        model_(make_model(learner.config().network, learner.data().shape(), learner.config().seed)),
        parameters_(model_.parameters, device),
        buffers_(model_.buffers, device),
        indices_(static_cast<std::size_t>(learner.batch_size())),
        batch_(batch_size, learner),
        step_(device) {
    if (device.is_cpu()) return;
    model_.move_to(device);
    gradient_ = at::empty({learner.layout().dimension}, device);
    repeated_loss_ = at::empty({}, device);
    if (learner.config().precision == Precision::kFloat16) loss_scale_ = at::empty({}, device);
    // Texts differ in length, and others' networks may do anything.
    is_repeated_ = step_.can_record() && !batch_.text &&
                   !std::holds_alternative<TorchScript>(learner.config().network);
    if (is_repeated_)
      repeated_ = {at::empty_like(batch_.inputs, device), at::empty_like(batch_.targets, device)};
  }

  void end_early_if(sim::IsStopped is_stopped) override { is_stopped_ = std::move(is_stopped); }

  double loss_and_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                           sim::Row gradient) override {
    return train(place, parameters, buffers, {batch_size_, gradient});
  }

  void half_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                     sim::Row gradient) override {
    train(place, parameters, buffers, {learner_.half_batch_size(), gradient});
  }

  void statistics(std::int64_t part, sim::ConstRow parameters, sim::Row buffers) override {
    const BatchTensors batch = evaluated(sim::Split::kTrain, part);
    place(parameters, buffers, /*training=*/true);
    const OwnRandom random = random_of({0, part});
    const WholeStatistics replace_running_ones;
    const at::NoGradGuard without_gradients;
    forward(there(batch.inputs));
    buffers_.write(buffers);
  }

  sim::Score evaluate(sim::Split split, std::int64_t part, sim::ConstRow parameters,
                      sim::ConstRow buffers) override {
    const BatchTensors batch = evaluated(split, part);
    place(parameters, buffers, /*training=*/false);
    const at::NoGradGuard without_gradients;
    const at::Tensor outputs = forward_in_pieces(batch).cpu().contiguous();
    if (batch.targets.scalar_type() == at::kLong) {
      sim::Score score =
          cross_entropy(span_of<float>(outputs), span_of<std::int64_t>(batch.targets));
      if (split == sim::Split::kTest) score.translations = translations(part, batch);
      return score;
    }
    sim::Score score = squared_error(span_of<float>(outputs), span_of<float>(batch.targets),
                                     learner_.data().outputs);
    if (!learner_.data().has_classes()) score.correct = std::numeric_limits<double>::quiet_NaN();
    return score;
  }

  std::int64_t sample_gradient(std::int64_t part, sim::ConstRow parameters, sim::ConstRow buffers,
                               sim::Row gradient) override {
    const auto samples = learner_.samples().gradient_samples(part);
    const BatchTensors batch = assembled(sim::Split::kTrain, samples);
    place(parameters, buffers, /*training=*/false);
    const at::AutoGradMode with_gradients(true);
    const at::Tensor outputs = forward(there(batch.inputs));
    loss_of(learner_.loss(), outputs, there(batch.targets), at::Reduction::Sum).backward();
    take_gradient(gradient);
    return batch.targets.size(0);
  }

  // H v is the gradient of ∇f·v, for which the first backward pass is recorded too. It has 32 bits:
  // 16 are too few for eigenvalues, and LibTorch 1 can't differentiate 16-bit convolutions twice.
  std::int64_t hessian_product(std::int64_t part, sim::ConstRow parameters, sim::ConstRow buffers,
                               sim::Row vector) override {
    const BatchTensors batch =
        assembled(sim::Split::kTrain, learner_.samples().gradient_samples(part));
    place(parameters, buffers, /*training=*/false);
    const at::AutoGradMode with_gradients(true);
    std::vector<at::Tensor> tensors;
    for (const NamedTensor& parameter : model_.parameters) tensors.push_back(parameter.tensor);
    const at::Tensor outputs = model_.forward(there(batch.inputs)).to(at::kFloat);
    const at::Tensor loss =
        loss_of(learner_.loss(), outputs, there(batch.targets), at::Reduction::Sum);
    const auto gradients =
        torch::autograd::grad({loss}, tensors, {}, /*retain_graph=*/true, /*create_graph=*/true,
                              /*allow_unused=*/true);
    at::Tensor slope = at::zeros({}, device_);
    float* v = vector.as<float>().data();
    for (std::size_t i = 0; i < tensors.size(); v += tensors[i++].numel())
      if (gradients[i].defined())
        slope = slope + (gradients[i] * there(at::from_blob(v, tensors[i].sizes()).clone())).sum();
    if (slope.requires_grad()) slope.backward();
    take_gradient(vector);
    return batch.targets.size(0);
  }

 private:
  /// Of the mean loss of a mini-batch's first samples.
  struct Wanted {
    std::int64_t samples;
    sim::Row gradient;
  };

  double train(sim::BatchPlace batch, sim::ConstRow parameters, sim::Row buffers,
               const Wanted& wanted) {
    assemble(batch);
    if (!needs_autograd() && wanted.samples == batch_size_)
      return model_.differentiate(
          {span_of<float>(batch_.inputs), span_of<std::int64_t>(batch_.targets),
           std::get<CrossEntropy>(learner_.loss())},
          parameters.as<float>().data(), wanted.gradient.as<float>().data());
    const double loss = loss_scale_.defined() ? scaled_step(batch, parameters, buffers, wanted)
                                              : step(batch, parameters, buffers, wanted);
    buffers_.write(buffers);
    return loss;
  }

  bool needs_autograd() const {
    return !model_.differentiate || !std::holds_alternative<CrossEntropy>(learner_.loss()) ||
           !device_.is_cpu() || learner_.config().precision != Precision::kFloat32 ||
           is_counting_work();
  }

  // Repeated with smaller factors until the gradient fits into 16 bits.
  double scaled_step(sim::BatchPlace batch, sim::ConstRow parameters, sim::ConstRow buffers,
                     const Wanted& wanted) {
    for (float scale = kLossScale;; scale /= 4) {
      loss_scale_.fill_(scale);
      const double loss = step(batch, parameters, buffers, wanted);
      const std::span<float> gradient = wanted.gradient.as<float>();
      for (float& slope : gradient) slope /= scale;
      const bool fits = std::ranges::all_of(gradient, [](float g) { return std::isfinite(g); });
      if (fits || scale <= 1 || !std::isfinite(loss)) return loss;
    }
  }

  double step(sim::BatchPlace batch, sim::ConstRow parameters, sim::ConstRow buffers,
              const Wanted& wanted) {
    place(parameters, buffers, /*training=*/true);
    const OwnRandom random = random_of(batch);
    at::Tensor loss;
    if (is_repeated_ && wanted.samples == batch_size_) {
      loss = repeat_step();
      hand_over(wanted.gradient);
    } else {
      loss = differentiate({there(batch_.inputs), there(batch_.targets)}, wanted.samples);
      take_gradient(wanted.gradient);
    }
    is_repeated_ = is_repeated_ && !random.was_used();  // it would repeat the same numbers
    return static_cast<double>(loss.item<float>());
  }

  struct Batch {
    at::Tensor inputs, targets;
  };

  // Returns the first samples' mean loss and leaves its gradient in the parameters' tensors. All of
  // the mini-batch goes through the network. A view of all outputs would change the gradient's last
  // bits.
  at::Tensor differentiate(Batch batch, std::int64_t samples) {
    const at::AutoGradMode with_gradients(true);
    at::Tensor outputs = forward(batch.inputs);
    if (samples < batch_size_) {
      const std::int64_t count = batch_.targets_of_first(samples);
      outputs = outputs.narrow(0, 0, count);
      batch.targets = batch.targets.narrow(0, 0, count);
    }
    const at::Tensor loss = loss_of(learner_.loss(), outputs, batch.targets, at::Reduction::Mean);
    (loss_scale_.defined() ? loss * loss_scale_ : loss).backward();
    return loss.detach();
  }

  // Returns the loss and leaves the gradient in `gradient_`.
  at::Tensor repeat_step() {
    repeated_.inputs.copy_(batch_.inputs);
    repeated_.targets.copy_(batch_.targets);
    step_.run([&] {
      repeated_loss_.copy_(differentiate(repeated_, batch_size_));
      collect_gradient();
    });
    return repeated_loss_;
  }

  void place(sim::ConstRow parameters, sim::ConstRow buffers, bool training) {
    parameters_.read(parameters);
    buffers_.read(buffers);
    model_.set_training(training);
  }

  at::Tensor there(const at::Tensor& tensor) const { return tensor.to(device_); }

  at::Tensor forward(const at::Tensor& inputs) {
    const LowerPrecision lower = precision();
    return model_.forward(inputs).to(at::kFloat);
  }

  // In pieces whose activations fit into a processor's cache. Others' networks get all at once:
  // their outputs may depend on the whole batch.
  at::Tensor forward_in_pieces(const BatchTensors& batch) {
    constexpr std::int64_t kNumbers = 50 * 3 * 32 * 32, kFewestSamples = 16;
    if (!device_.is_cpu() || batch.text ||
        std::holds_alternative<TorchScript>(learner_.config().network))
      return forward(there(batch.inputs));
    std::vector<at::Tensor> pieces =
        batch.inputs.split(std::max(kFewestSamples, kNumbers / batch.inputs[0].numel()));
    for (at::Tensor& piece : pieces) piece = forward(piece);
    return at::cat(pieces);
  }

  // Work is counted in float32: the models of devices know what a lower precision saves.
  LowerPrecision precision() const {
    return {is_counting_work() ? Precision::kFloat32 : learner_.config().precision, device_};
  }

  OwnRandom random_of(sim::BatchPlace batch) const {
    const base::DrawPlace at{static_cast<std::uint64_t>(batch.node),
                             static_cast<std::uint64_t>(batch.step)};
    return OwnRandom(
        base::RandomStream(learner_.config().seed, base::Purpose::kNetwork, at).bits64(), device_);
  }

  base::BleuCounts translations(std::int64_t part, const BatchTensors& batch) {
    const std::int64_t count = learner_.translated(part);
    if (count == 0) return {};
    const LowerPrecision lower = precision();
    const at::Tensor sources = there(batch.inputs.select(1, 0).narrow(0, 0, count));
    const at::Tensor found = model_.translate(sources, is_stopped_).cpu().contiguous();
    return learner_.compare_translations(part, span_of<std::int64_t>(found));
  }

  BatchTensors evaluated(sim::Split split, std::int64_t part) const {
    return assembled(split, learner_.samples().evaluation_samples(split, part));
  }

  BatchTensors assembled(sim::Split split, std::span<const std::int64_t> samples) const {
    BatchTensors batch(std::ssize(samples), learner_);
    batch.fill(learner_.assembler(split), samples);
    return batch;
  }

  void assemble(sim::BatchPlace batch) {
    const NetworkLearnerConfig& config = learner_.config();
    const BatchAssembler& assembler = learner_.assembler(sim::Split::kTrain);
    learner_.samples().batch(batch, indices_);
    batch_.fill(assembler, std::span(indices_).first(static_cast<std::size_t>(batch_size_)));
    if (config.augmentation)
      assembler.augment(*config.augmentation, config.seed, batch, span_of<float>(batch_.inputs));
    if (std::ranges::count(config.flipped_labels, batch.node) > 0)
      for (std::int64_t& label : span_of<std::int64_t>(batch_.targets))
        label = learner_.data().outputs - 1 - label;
  }

  void take_gradient(sim::Row out) {
    CONSIM_ASSERT(out.size() == learner_.layout().dimension, out.size());
    if (!device_.is_cpu()) {
      collect_gradient();
      hand_over(out);
      return;
    }
    float* to = out.as<float>().data();
    for (const NamedTensor& parameter : model_.parameters) {
      const at::Tensor part = taken_gradient(parameter).contiguous();
      to = std::copy_n(part.data_ptr<float>(), part.numel(), to);
    }
  }

  void collect_gradient() {
    std::vector<at::Tensor> parts;
    for (const NamedTensor& parameter : model_.parameters)
      parts.push_back(taken_gradient(parameter).flatten());
    at::cat_out(gradient_, parts);
  }

  void hand_over(sim::Row out) const { tensor_in(out).copy_(gradient_); }

  // The backward pass's own tensor. A parameter without one had no part in the loss.
  static at::Tensor taken_gradient(const NamedTensor& parameter) {
    at::Tensor& slot = const_cast<at::Tensor&>(parameter.tensor).mutable_grad();
    at::Tensor gradient = slot.defined() ? slot : at::zeros_like(parameter.tensor);
    slot.reset();
    return gradient;
  }

  const TorchLearner& learner_;
  std::int64_t batch_size_;
  at::Device device_;
  Model model_;
  RowViews parameters_;
  RowViews buffers_;
  std::vector<std::int64_t> indices_;
  BatchTensors batch_;
  sim::IsStopped is_stopped_ = sim::never_stopped;
  // On a GPU.
  at::Tensor gradient_;
  RecordedStep step_;
  bool is_repeated_ = false;
  Batch repeated_;
  at::Tensor repeated_loss_;
  at::Tensor loss_scale_;  ///< with float16
};

}  // namespace

std::unique_ptr<sim::LearnerWorker> make_torch_worker(const TorchLearner& learner,
                                                      const std::string& device,
                                                      std::int64_t batch_size) {
  return std::make_unique<TorchWorker>(learner, at::Device(device),
                                       batch_size > 0 ? batch_size : learner.batch_size());
}

}  // namespace consim::models
