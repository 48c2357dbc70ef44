// What is trained: loss and gradient of one node at one point, as a pure function of (node, step,
// parameters).
//
// A Learner describes the model and the data; it is immutable and shared by all threads. Each
// worker thread owns one LearnerWorker, which holds what a computation needs (a network, scratch
// memory) but no training state: parameters, momentum and buffers live in the Swarm, and are passed
// in and out as rows.
//
// Shapes: a row of parameters has layout().dimension numbers, a row of buffers layout().buffers
// numbers, both of type layout().scalar. Steps count local steps from 0; a worker's result depends
// on its arguments alone, so it is the same for any thread and any order of calls. The initial
// point is the same for all nodes unless a learner says otherwise.
//
// Errors: files are read when a learner is made (InputError); later calls fail only by
// CONSIM_ASSERT. A loss or a gradient that isn't finite is an outcome and is passed on.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/bleu.h"
#include "base/check.h"
#include "base/node.h"

namespace consim::sim {

// The work of a training step: what a device is charged for (sim/cluster/profiles.h).

inline constexpr const char* kOptimizerLayer = "optimizer";

/// One operator's work in one training step of one node (its whole mini-batch).
struct OperatorWork {
  std::string layer = {};            ///< "layer1.0.conv1" or kOptimizerLayer
  std::string kind = {};             ///< canonical operator, "aten::convolution"
  double flops = 0;                  ///< floating-point operations; a multiply-add counts 2
  double bytes = 0;                  ///< bytes read and written once each: inputs + outputs
  std::int64_t kernels = 0;          ///< device kernels launched
  bool multiplies_matrices = false;  ///< devices may do this faster in a lower precision
  std::int64_t calls = 0;  ///< operator calls summed up in this entry's numbers; 1 unless merged

  void add(const OperatorWork& other) {
    flops += other.flops;
    bytes += other.bytes;
    kernels += other.kernels;
    calls += other.calls;
  }
};

/// The counted work of one training step.
struct StepWork {
  std::vector<OperatorWork> operators;  ///< in order of execution
  std::int64_t samples = 0;             ///< mini-batch size
};

using base::NodeId;

enum class Scalar : std::uint8_t { kFloat, kDouble };

constexpr std::size_t size_of(Scalar scalar) { return scalar == Scalar::kFloat ? 4 : 8; }

/// A row of parameters, gradients or buffers: numbers of one type, owned by somebody else.
class ConstRow {
 public:
  ConstRow() = default;
  ConstRow(Scalar scalar, const void* data, std::int64_t size)
      : scalar_(scalar), data_(data), size_(size) {}
  Scalar scalar() const { return scalar_; }
  std::int64_t size() const { return size_; }
  const void* data() const { return data_; }
  template <class T>
  std::span<const T> as() const {
    CONSIM_ASSERT(sizeof(T) == size_of(scalar_), sizeof(T));
    return {static_cast<const T*>(data_), static_cast<std::size_t>(size_)};
  }

 private:
  Scalar scalar_ = Scalar::kFloat;
  const void* data_ = nullptr;
  std::int64_t size_ = 0;
};

class Row {
 public:
  Row() = default;
  Row(Scalar scalar, void* data, std::int64_t size) : scalar_(scalar), data_(data), size_(size) {}
  operator ConstRow() const { return {scalar_, data_, size_}; }
  Scalar scalar() const { return scalar_; }
  std::int64_t size() const { return size_; }
  void* data() const { return data_; }
  template <class T>
  std::span<T> as() const {
    CONSIM_ASSERT(sizeof(T) == size_of(scalar_), sizeof(T));
    return {static_cast<T*>(data_), static_cast<std::size_t>(size_)};
  }

 private:
  Scalar scalar_ = Scalar::kFloat;
  void* data_ = nullptr;
  std::int64_t size_ = 0;
};

/// A named part of the parameter row, such as one layer's weight.
struct ParameterBlock {
  std::string name;
  std::vector<std::int64_t> shape;
  std::int64_t offset = 0;
  std::int64_t size = 0;
};

/// Blocks follow one another without gaps.
struct ParameterLayout {
  Scalar scalar = Scalar::kFloat;
  std::int64_t dimension = 0;  ///< trainable numbers a node (d)
  std::int64_t buffers = 0;    ///< untrained numbers a node (batch-norm statistics)
  std::vector<ParameterBlock> blocks;
  std::vector<ParameterBlock> buffer_blocks = {};  ///< likewise of the row of buffers
  bool has_effects = false;  ///< workers report StepEffects, which requires Scalar::kFloat
};

/// What a training step did besides computing the gradient. The optimizer's next update takes it
/// into account, as torch.optim does (sim/learning/node_effects.h).
struct StepEffects {
  std::vector<std::int32_t> idle = {};  ///< blocks that got no gradient, in ascending order
  /// What the forward pass added to the parameters, as a max-norm layer does: d numbers, or none.
  std::vector<float> change = {};
};

/// What a network takes and returns, for those who use it after the run.
struct ModelInputs {
  std::vector<std::int64_t> shape = {};  ///< of one sample; empty for learners without samples
  std::int64_t outputs = 0;
  bool text = false;
  /// Of each channel: a network sees (byte − mean)/deviation. Empty: numbers as they are.
  std::vector<double> mean = {}, deviation = {};
};

/// kLocalTest: the first samples of the test split, on which nodes' own models are evaluated.
enum class Split : std::uint8_t { kTrain, kTest, kLocalTest };

/// Sums over the samples of an evaluated part of a split. Of text, each predicted token is a
/// sample.
struct Score {
  double loss = 0;     ///< sum of the samples' losses
  double correct = 0;  ///< number classified correctly; NaN for learners without classes
  double among_5 = 0;  ///< whose class is among the five largest outputs; NaN for up to 5 classes
  std::int64_t samples = 0;
  base::BleuCounts translations = {};  ///< by learners that translate, of test samples

  /// Over the samples; NaN without any.
  double mean_loss() const { return loss / static_cast<double>(samples); }
  double accuracy() const { return correct / static_cast<double>(samples); }
  double top5_accuracy() const { return among_5 / static_cast<double>(samples); }

  Score& operator+=(const Score& other) {
    loss += other.loss;
    correct += other.correct;
    among_5 += other.among_5;
    samples += other.samples;
    translations += other.translations;
    return *this;
  }
};

/// The score of the averaged model, whose loss need not be a plain mean over the scored targets.
struct WeightedScore {
  Score score = {};
  double weight = 0;  ///< score.loss / weight is the mean loss; with class weights, their sum
  /// The sum of −log p(target) over a language model's tokens, without smoothing or penalties.
  double log_loss = std::numeric_limits<double>::quiet_NaN();

  double mean_loss() const { return score.loss / weight; }
  WeightedScore& operator+=(const WeightedScore& other) {
    score += other.score;
    weight += other.weight;
    log_loss += other.log_loss;
    return *this;
  }
};

/// Which training samples each node has, where that is fixed for the run.
struct SamplesOfNodes {
  std::vector<std::int32_t> node = {};    ///< of each sample; −1: none. Empty: it isn't fixed
  std::vector<std::int32_t> labels = {};  ///< of each sample; empty without classes
  int classes = 0;
};

/// Which mini-batch of which node.
struct BatchPlace {
  NodeId node = 0;
  std::int64_t step = 0;
};

/// Whether the run is to end now. Once that is true, it stays true.
using IsStopped = std::function<bool()>;
inline bool never_stopped() { return false; }

class LearnerWorker {
 public:
  virtual ~LearnerWorker() = default;
  /// Where an evaluation takes more than a second or so, it asks this now and then. Once the run is
  /// to end, it returns at once, with any score.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): workers keep it
  virtual void end_early_if(IsStopped) {}
  /// Writes the gradient of the mini-batch's mean loss and returns that loss; updates `buffers`.
  /// The parameters aren't changed; weight decay is the optimizer's.
  virtual double loss_and_gradient(BatchPlace place, ConstRow parameters, Row buffers,
                                   Row gradient) = 0;
  /// The effects of the last call of loss_and_gradient. Only for layouts with `has_effects`.
  virtual StepEffects effects() { return {}; }
  /// Writes the gradient of the mean loss of the first half of the mini-batch; what is shared by
  /// the samples, such as batch-norm statistics, is that of the whole mini-batch. Only for learners
  /// with Learner::half_batch_share() > 0.
  virtual void half_gradient(BatchPlace place, ConstRow parameters, Row buffers, Row gradient) {
    CONSIM_ASSERT(false, place.node, parameters.size(), buffers.size(), gradient.size());
  }
  /// Writes to `buffers` what part `part` of `statistics_parts()` of the training data makes of
  /// them at these parameters, in place of what training has gathered. Only for learners that have
  /// such parts.
  virtual void statistics(std::int64_t part, ConstRow parameters, Row buffers) {
    CONSIM_ASSERT(false, part, parameters.size(), buffers.size());
  }
  /// Loss and correct answers over part `part` of `evaluation_parts(split)`, in evaluation mode.
  virtual Score evaluate(Split split, std::int64_t part, ConstRow parameters, ConstRow buffers) = 0;
  /// As evaluate(). By default each sample has the weight 1.
  virtual WeightedScore evaluate_weighted(Split split, std::int64_t part, ConstRow parameters,
                                          ConstRow buffers) {
    const Score score = evaluate(split, part, parameters, buffers);
    return {.score = score, .weight = static_cast<double>(score.samples)};
  }
  /// Writes the gradient of the *summed* loss over part `part` of the gradient sample, in
  /// evaluation mode and of samples as they are (no augmentation, no weight decay), and returns how
  /// many samples the part has. Requires part < Learner::gradient_parts().
  virtual std::int64_t sample_gradient(std::int64_t part, ConstRow parameters, ConstRow buffers,
                                       Row gradient);
  /// Replaces `vector` by its product with the Hessian of that summed loss, and returns the same.
  virtual std::int64_t hessian_product(std::int64_t part, ConstRow parameters, ConstRow buffers,
                                       Row vector);
};

/// What computes gradients, where that isn't this program.
struct Library {
  std::string version = {};   ///< "1.13.0"
  std::string numerics = {};  ///< libraries with equal texts compute alike on a machine
};

class Learner {
 public:
  virtual ~Learner() = default;
  virtual const ParameterLayout& layout() const = 0;
  virtual int nodes() const = 0;
  /// Local steps in which a node goes once through its shard (the last partial batch is dropped);
  /// at least 1.
  virtual std::int64_t steps_per_epoch() const = 0;
  virtual std::int64_t batch_size() const = 0;
  /// The share of a mini-batch's samples that are in its first half; 0: it can't be halved.
  virtual double half_batch_share() const { return 0; }
  virtual void initial_point(NodeId node, Row parameters, Row buffers) const = 0;
  /// A split is evaluated in this many independent parts, whose scores are added in order. 0: no
  /// such split.
  virtual std::int64_t evaluation_parts(Split split) const = 0;
  /// Parts of the gradient sample: fixed training samples whose mean loss stands for f where the
  /// norm of its gradient, or its Hessian, is measured. 0: neither is.
  virtual std::int64_t gradient_parts() const { return 0; }
  /// The averaged model is evaluated with the mean, over so many parts, of their `statistics`; 0:
  /// with the mean of the nodes' buffers.
  virtual std::int64_t statistics_parts() const { return 0; }
  /// Whether a sample of an evaluation is a token of a text.
  virtual bool predicts_text() const { return false; }
  virtual SamplesOfNodes samples_of_nodes() const { return {}; }
  virtual ModelInputs inputs() const { return {}; }
  /// Where a node's own loss is least, if that is known; the mean loss then is least in their mean.
  virtual std::span<const double> optimum(NodeId) const { return {}; }
  /// The work of one gradient. The optimizer's work is not included.
  virtual StepWork work() const = 0;
  /// Differs if the data differ, or a file that the learner was made from.
  virtual std::uint64_t fingerprint() const { return 0; }
  virtual Library library() const { return {}; }
  /// Where its workers compute: "cpu", or a GPU such as "cuda:0".
  virtual std::string device() const { return "cpu"; }
  /// Called on the thread that will use the worker.
  virtual std::unique_ptr<LearnerWorker> make_worker() const = 0;
};

inline std::int64_t LearnerWorker::sample_gradient(std::int64_t part, ConstRow, ConstRow, Row) {
  CONSIM_ASSERT(false, part);
  return 0;
}

inline std::int64_t LearnerWorker::hessian_product(std::int64_t part, ConstRow, ConstRow, Row) {
  CONSIM_ASSERT(false, part);
  return 0;
}

}  // namespace consim::sim
