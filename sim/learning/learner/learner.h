// The interface to the model and the data. A node's loss and gradient are a pure function of (node,
// step, parameters).
//
// A Learner describes the model and the dataset; it is immutable and shared by all threads. Each
// thread owns one LearnerWorker, which holds a model instance and scratch memory but no training
// state. Parameters, optimizer state and buffers live in the Swarm, and are passed in and out as
// rows (flat vectors).
//
// A parameter row has layout().dimension elements and a buffer row has layout().buffers, both of
// type layout().scalar. Steps are local steps, counted from 0. A worker's result depends only on
// its arguments, not on the thread or the order of calls. All nodes start from the same parameters
// unless the learner documents otherwise. A learner with further state implements node_models.h.
//
// Errors: files are read when the learner is constructed, which may throw InputError. Later calls
// fail only through CONSIM_ASSERT. A non-finite loss or gradient is a valid result and is passed
// on.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bleu.h"
#include "base/check.h"
#include "base/node.h"
#include "sim/results/rows.h"

namespace consim::sim {

// The work of a training step, from which device profiles estimate its time
// (sim/cluster/nodes/profiles.h).

inline constexpr const char* kOptimizerLayer = "optimizer";

/// The precision of matrix products on a device, from slowest to fastest.
enum class Precision : std::uint8_t { kFloat32, kTf32, kMixed };

/// The kinds of matrix operators, whose kernels differ in efficiency.
enum class MatrixKernel : std::uint8_t {
  kOther,  ///< convolutions and recurrent layers
  kProduct,
  kAttention
};

/// How the program runs an operator.
struct OperatorMode {
  /// kMixed if its tensors have 16 bits, and kTf32 if PyTorch's settings allow that.
  Precision precision = Precision::kFloat32;
  bool has_autocast = false;  ///< whether the program chooses between 16 and 32 bits itself
  bool is_compiled = false;   ///< by torch.compile
};

/// One operator's work in one training step of one node (its whole mini-batch).
struct OperatorWork {
  std::string layer = {};            ///< "layer1.0.conv1" or kOptimizerLayer
  std::string kind = {};             ///< canonical operator, "aten::convolution"
  double flops = 0;                  ///< floating-point operations; a multiply-add counts 2
  double bytes = 0;                  ///< bytes read and written once each: inputs + outputs
  std::int64_t kernels = 0;          ///< device kernels launched
  bool multiplies_matrices = false;  ///< devices may run it faster in lower precision
  std::int64_t calls = 0;  ///< number of operator calls in this entry; 1 unless entries were merged
  MatrixKernel matrix_kernel = MatrixKernel::kOther;  ///< if it multiplies matrices
  double host_bytes = 0;                              ///< bytes copied to or from the host
  OperatorMode mode = {};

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

/// A read-only, non-owning view of a flat vector of parameters, gradients or buffers.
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

/// The owner of a tensor in the row of buffers, which also holds other state of a custom model.
enum class StateOwner : std::uint8_t {
  kModel,  ///< a buffer: it is averaged on request, and otherwise stays on its node
  kNode,   ///< stays on its node, and is never sent
  kClient  ///< follows its client, and is never sent
};

/// One named tensor within the parameter row, such as a layer's weight.
struct ParameterBlock {
  std::string name;
  std::vector<std::int64_t> shape;
  std::int64_t offset = 0;
  std::int64_t size = 0;
};

/// A later name of a tied tensor. Its block has the first name.
struct TensorAlias {
  std::string name;
  std::string first;
};

/// Describes how tensors are laid out in a row. Blocks are contiguous.
struct ParameterLayout {
  Scalar scalar = Scalar::kFloat;
  std::int64_t dimension = 0;  ///< trainable parameters per node (d)
  std::int64_t buffers = 0;    ///< buffer elements per node (batch-norm statistics)
  std::vector<ParameterBlock> blocks;
  std::vector<ParameterBlock> buffer_blocks = {};  ///< tensors of the buffer row
  bool has_effects = false;  ///< workers report StepEffects, which requires Scalar::kFloat
  std::vector<TensorAlias> aliases = {};
  bool has_round_hooks = false;  ///< the nodes' models implement NodeModels::call_round_hook
  std::vector<StateOwner> buffer_owners = {};  ///< by buffer block; empty: all are kModel

  StateOwner owner_of(std::size_t block) const {
    return buffer_owners.empty() ? StateOwner::kModel : buffer_owners[block];
  }
};

/// Side effects of a training step, besides its gradient. The next optimizer update accounts for
/// them as torch.optim does (sim/learning/learner/node_effects.h).
struct StepEffects {
  std::vector<std::int32_t> idle = {};  ///< blocks that got no gradient, in ascending order
  /// In-place change of the parameters by the forward pass, as in a max-norm layer: d values, or
  /// empty.
  std::vector<float> change = {};
  std::vector<results::StepValue> values = {};  ///< what the step has reported, for the result
};

/// A model's input and output format, for using it after the run.
struct ModelInputs {
  /// Shape of one sample; empty for learners without samples.
  std::vector<std::int64_t> shape = {};
  std::int64_t outputs = 0;
  bool text = false;
  /// Per-channel normalization: the model receives (byte − mean)/deviation. Empty if inputs are not
  /// normalized.
  std::vector<double> mean = {}, deviation = {};
};

/// A dataset split. kLocalTest is the subset of the test split on which local models are evaluated.
enum class Split : std::uint8_t { kTrain, kTest, kLocalTest };

/// Metrics summed over the samples of one part of a split. For text, each predicted token counts as
/// a sample.
struct Score {
  double loss = 0;     ///< sum of the samples' losses
  double correct = 0;  ///< top-1 count; NaN for learners without classes
  double among_5 = 0;  ///< top-5 count; NaN with 5 classes or fewer
  std::int64_t samples = 0;
  base::BleuCounts translations = {};  ///< BLEU counts on test samples, for translation
  /// The values of Learner::metric_names() for the whole split. Only its last part has them.
  std::vector<double> metrics = {};

  /// Means over the samples; NaN if there are none.
  double mean_loss() const { return loss / static_cast<double>(samples); }
  double accuracy() const { return correct / static_cast<double>(samples); }
  double top5_accuracy() const { return among_5 / static_cast<double>(samples); }

  Score& operator+=(const Score& other) {
    loss += other.loss;
    correct += other.correct;
    among_5 += other.among_5;
    samples += other.samples;
    translations += other.translations;
    if (!other.metrics.empty()) metrics = other.metrics;
    return *this;
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive(loss, correct, among_5, samples, translations);
    archive.since(11, metrics);
  }
};

/// The score of a model, whose loss need not be a plain mean over the scored targets.
struct WeightedScore {
  Score score = {};
  double weight = 0;  ///< the mean loss is score.loss / weight; e.g. the sum of class weights
  /// The sum of −log p(target) over a language model's tokens, without smoothing or penalties.
  double log_loss = std::numeric_limits<double>::quiet_NaN();

  double mean_loss() const { return score.loss / weight; }
  WeightedScore& operator+=(const WeightedScore& other) {
    score += other.score;
    weight += other.weight;
    log_loss += other.log_loss;
    return *this;
  }

  /// Saves the score of a local model. Earlier formats have no weight, so their mean loss is NaN.
  template <class Archive>
  void persist(Archive& archive) {
    archive(score);
    if constexpr (Archive::kLoading) weight = std::numeric_limits<double>::quiet_NaN();
    archive.since(15, weight);
  }
};

/// The partition of the training samples among the nodes, if it is fixed for the whole run.
struct SamplesOfNodes {
  std::vector<std::int32_t> node = {};    ///< owner of each sample, or −1; empty if not fixed
  std::vector<std::int32_t> labels = {};  ///< label of each sample; empty without classes
  int classes = 0;
};

/// Identifies a mini-batch by node and local step.
struct BatchPlace {
  NodeId node = 0;
  std::int64_t step = 0;
};

/// Selects the model with which a worker computes (node_models.h).
struct ModelChoice {
  NodeId node = -1;                  ///< −1: the averaged model, or that of `client`
  NodeId client = node;              ///< whose data an evaluated local model has just trained on
  std::int64_t steps = 0;            ///< the number of steps before an evaluation
  bool is_own = false;               ///< the node's model itself, instead of a copy
  std::string_view attributes = {};  ///< of the copy; must outlive the calls
};

/// Consecutive parts of a split.
struct PartRange {
  std::int64_t first = 0, count = 0;
};

/// Reports whether a stop has been requested. Once true, it stays true.
using IsStopped = std::function<bool()>;
inline bool never_stopped() { return false; }

class LearnerWorker {
 public:
  virtual ~LearnerWorker() = default;
  /// Sets the callback that evaluations longer than about a second poll periodically. After a stop
  /// request, an evaluation returns immediately with an arbitrary score.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): workers keep it
  virtual void end_early_if(IsStopped) {}
  /// Selects the model for the following calls. The default is a copy of the initial model.
  virtual void choose_model(const ModelChoice&) {}
  /// Sets a function that the next call invokes at most once, when it has read all its samples.
  /// Requires Learner::reads_in_order().
  virtual void after_next_read(const std::function<void()>&) {}
  /// Writes the gradient of the mini-batch's mean loss, updates `buffers`, and returns the loss. It
  /// does not modify the parameters, and leaves weight decay to the optimizer.
  virtual double loss_and_gradient(BatchPlace place, ConstRow parameters, Row buffers,
                                   Row gradient) = 0;
  /// Returns the side effects of the last loss_and_gradient call. Requires a layout with
  /// `has_effects`.
  virtual StepEffects effects() { return {}; }
  /// Writes the gradient of the mean loss over the first half of the mini-batch. Quantities shared
  /// between samples, such as batch-norm statistics, are computed on the whole mini-batch. Requires
  /// Learner::half_batch_share() > 0.
  virtual void half_gradient(BatchPlace place, ConstRow parameters, Row buffers, Row gradient) {
    CONSIM_ASSERT(false, place.node, parameters.size(), buffers.size(), gradient.size());
  }
  /// Recomputes `buffers` at these parameters on one part of the training data, replacing the
  /// running statistics. Requires part < Learner::statistics_parts().
  virtual void statistics(std::int64_t part, ConstRow parameters, Row buffers) {
    CONSIM_ASSERT(false, part, parameters.size(), buffers.size());
  }
  /// Returns the metrics on one part of a split, in evaluation mode. Requires part <
  /// Learner::evaluation_parts(split).
  virtual Score evaluate(Split split, std::int64_t part, ConstRow parameters, ConstRow buffers) = 0;
  /// Like evaluate(), with the total weight of the samples. By default each sample has weight 1.
  virtual WeightedScore evaluate_weighted(Split split, std::int64_t part, ConstRow parameters,
                                          ConstRow buffers) {
    const Score score = evaluate(split, part, parameters, buffers);
    return {.score = score, .weight = static_cast<double>(score.samples)};
  }
  /// Returns the score on all training samples that a node has in a step, in evaluation mode.
  virtual WeightedScore evaluate_shard(BatchPlace place, ConstRow parameters, ConstRow buffers) {
    CONSIM_ASSERT(false, place.node, parameters.size(), buffers.size());
    return {};
  }
  /// Writes the gradient of the *summed* loss over one part of the gradient sample, and returns the
  /// number of samples in that part. Uses evaluation mode, without augmentation or weight decay.
  /// Requires part < Learner::gradient_parts().
  virtual std::int64_t sample_gradient(std::int64_t part, ConstRow parameters, ConstRow buffers,
                                       Row gradient) {
    CONSIM_ASSERT(false, part, parameters.size(), buffers.size(), gradient.size());
    return 0;
  }
  /// Multiplies `vector` in place by the Hessian of that summed loss, and returns the number of
  /// samples.
  virtual std::int64_t hessian_product(std::int64_t part, ConstRow parameters, ConstRow buffers,
                                       Row vector) {
    CONSIM_ASSERT(false, part, parameters.size(), buffers.size(), vector.size());
    return 0;
  }
};

/// Identifies the external library that computes the gradients, if there is one.
struct Library {
  std::string version = {};   ///< "1.13.0"
  std::string numerics = {};  ///< equal strings imply equal results on the same machine
};

class Backend;
class CustomOptimizer;
class NodeModels;
class Rounds;
class Store;
struct BackendOptions;

class Learner {
 public:
  virtual ~Learner() = default;
  virtual const ParameterLayout& layout() const = 0;
  virtual int nodes() const = 0;
  /// Returns the number of local steps in an epoch, at least 1.
  virtual std::int64_t steps_per_epoch() const = 0;
  /// Returns for each node the number of steps at the start of an epoch in which it has a
  /// mini-batch. If it is empty, all nodes have one in every step.
  virtual std::vector<std::int64_t> batches_per_epoch() const { return {}; }
  virtual std::int64_t batch_size() const = 0;
  /// Returns the fraction of a mini-batch that half_gradient uses, or 0 if a batch cannot be split.
  virtual double half_batch_share() const { return 0; }
  virtual void initial_point(NodeId node, Row parameters, Row buffers) const = 0;
  /// Tells a learner with one node per client the rounds of its run (rounds.h), before training.
  /// Throws InputError if the model can't train in them.
  virtual void use_rounds(const std::shared_ptr<const Rounds>&) {}
  /// Returns the number of independent parts in which a split is evaluated, or 0 if there is no
  /// such split. Their scores are summed in order.
  virtual std::int64_t evaluation_parts(Split split) const = 0;
  /// Returns the parts of Split::kLocalTest on which a node's local model is evaluated.
  virtual PartRange local_parts(BatchPlace) const {
    return {0, evaluation_parts(Split::kLocalTest)};
  }
  /// Like local_parts, for a client on whichever node (models/clients.h).
  virtual PartRange client_parts(NodeId client) const { return local_parts({client, 0}); }
  /// Returns the names of the caller's own metrics. They need not be sums over samples, so if there
  /// are any, one worker evaluates all test parts of a model, in order and with nothing in between.
  virtual std::vector<std::string> metric_names() const { return {}; }
  /// Returns the caveats that training has revealed so far, which the result stores.
  virtual std::vector<std::string> notes() const { return {}; }
  /// Returns the optimizer that the caller supplies (custom_optimizer.h), or null.
  virtual const CustomOptimizer* custom_optimizer() const { return nullptr; }
  /// Returns new models for a run's nodes, or null if the rows hold all of their state.
  virtual std::shared_ptr<NodeModels> start_models(int /*nodes*/) const { return {}; }
  /// Returns the memory that the models of this many nodes take besides their rows, in bytes.
  virtual std::int64_t model_bytes(int /*nodes*/) const { return 0; }
  /// Returns the number of parts of the gradient sample: a fixed subset of the training data whose
  /// mean loss approximates f when measuring its gradient norm or Hessian. 0 disables both
  /// measurements.
  virtual std::int64_t gradient_parts() const { return 0; }
  /// Returns the number of parts on which the averaged model's buffers are recomputed
  /// (LearnerWorker::statistics) and then averaged. With 0, the mean of the nodes' buffers is used.
  virtual std::int64_t statistics_parts() const { return 0; }
  /// Whether evaluation samples are tokens of a text.
  virtual bool predicts_text() const { return false; }
  virtual SamplesOfNodes samples_of_nodes() const { return {}; }
  virtual ModelInputs inputs() const { return {}; }
  /// Returns the minimizer of a node's local loss, or an empty span if it is unknown. The mean of
  /// these minimizers minimizes the mean loss.
  virtual std::span<const double> optimum(NodeId) const { return {}; }
  /// Returns the number of threads that a worker uses for one gradient.
  virtual int threads_per_gradient() const { return 1; }
  /// Returns the number of workers for a run with this many threads. Workers beyond one per node
  /// only speed up evaluations, which isn't worth a copy of a model with 2^23 parameters or more.
  int workers_for(int threads) const {
    const int workers = std::clamp(threads / threads_per_gradient(), 1, most_workers());
    const bool is_costly = layout().dimension >= (1 << 23) && worker_rows(2) > 0;
    return is_costly ? std::min(workers, nodes()) : workers;
  }
  /// Returns the number of model-sized buffers that this many workers allocate, besides the rows
  /// that they are given.
  virtual std::int64_t worker_rows(int /*workers*/) const { return 0; }
  /// Returns the work of one gradient computation, excluding the optimizer.
  virtual StepWork work() const = 0;
  /// Returns a hash of the data and of the files that the learner was built from.
  virtual std::uint64_t fingerprint() const { return 0; }
  /// Adds batch norm's counters to a built-in model's buffers. Call it before allocating rows.
  virtual void keep_counters() {}
  virtual Library library() const { return {}; }
  /// Returns the device on which the workers compute: "cpu", or a GPU such as "cuda:0".
  virtual std::string device() const { return "cpu"; }
  /// Called on the thread that will use the worker.
  virtual std::unique_ptr<LearnerWorker> make_worker() const = 0;
  /// Returns a backend for the store's rows (backend.h), or null to run each task on the host.
  virtual std::shared_ptr<Backend> make_backend(Store&, const BackendOptions&) const { return {}; }
  /// Returns the most workers that the model allows or can keep busy. A single one runs on the
  /// thread that executes the run, as a model whose steps have side effects needs.
  virtual int most_workers() const { return std::numeric_limits<int>::max(); }
  /// Whether tasks have to read their samples one after another, in issue order. A dataset that
  /// remembers what was read needs this, such as one whose vocabulary grows.
  virtual bool reads_in_order() const { return false; }
};

}  // namespace consim::sim
