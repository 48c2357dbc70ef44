// Configuration for training a neural network: dataset, model, loss, mini-batches and evaluation.
// The learner itself needs LibTorch and is created through models/module_file.h.
//
// models/sample_plan.h describes which samples are used for training and evaluation. For text,
// evaluation batches are no larger than training batches. Translation models are scored by BLEU on
// up to `translations` test samples.
//
// With `recompute_statistics`, the averaged model is evaluated with recomputed batch-norm
// statistics instead of the mean of the nodes' running statistics. As in
// torch.optim.swa_utils.update_bn, they are the averages of the batch means and unbiased batch
// variances. The batches are the full evaluation batches of the evaluated training samples (or the
// single partial one), augmented as in training, since the weights were fitted to the statistics of
// such images. This costs one forward pass over these samples, about as much as evaluating them.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/npy_reader.h"
#include "models/batch_assembly.h"
#include "models/dataset.h"
#include "models/loss.h"
#include "models/network.h"
#include "models/partition.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

// Mixed-precision modes. Parameters, gradients and everything that nodes exchange are float32 in
// all modes.
//
//   float32     full single precision
//   tf32        GPUs round the operands of matrix products and convolutions to 10 mantissa bits
//   bfloat16    as torch.autocast: matrix products and convolutions use 16 bits, losses don't
//   float16     like bfloat16, with more mantissa bits but a maximum of 65,504; for GPUs without
//               bfloat16, such as the V100

enum class Precision : std::uint8_t { kFloat32, kTf32, kBfloat16, kFloat16 };

inline description::Format<Precision> precision_format() {
  return description::choice<Precision>({{"float32", Precision::kFloat32},
                                         {"tf32", Precision::kTf32},
                                         {"bfloat16", Precision::kBfloat16},
                                         {"float16", Precision::kFloat16}});
}

// Warm start: initializes the model from the averaged model of an earlier run.
//
//   start_from = "first.h5"                                             in a scenario
//   start_from = { file = "first.h5", new_layers = ["linear"] }         with a new classifier
//
// The file must have the same parameters and buffers as the model. Only the layers in `new_layers`
// may differ; they are initialized randomly. "hidden.1" matches "hidden.1.weight" and
// "hidden.1.bias".

struct StartFrom {
  std::string file;
  std::vector<std::string> new_layers = {};
  bool operator==(const StartFrom&) const = default;
  static description::Format<StartFrom> format();

  /// Whether `name` is a parameter or a buffer of one of the new layers.
  bool is_new(const std::string& name) const;
};

struct Start {
  StartFrom from = {};
  std::vector<base::NamedArray> tensors = {};  ///< empty: random initialization
};

/// Copies the tensors of `start` into the given blocks of `row`. Adds a problem for each block that
/// is missing from the file or has another shape there.
void start_with(const Start& start, const std::vector<sim::ParameterBlock>& blocks,
                std::vector<float>& row, std::vector<base::Problem>& problems);

/// Returns a problem for each tensor of the file, and each new layer, that the model doesn't have.
std::vector<base::Problem> unused(const Start& start, const sim::ParameterLayout& layout);

/// Batch size for gradients of the averaged model.
inline constexpr std::int64_t kGradientPart = 64;

struct NetworkLearnerConfig {
  std::string device = "cpu";  ///< see models/torch/compute_device.h
  std::uint64_t seed = 1;
  int nodes = 1;
  DatasetConfig dataset = FashionMnist{};
  NetworkConfig network = Resnet{};
  std::optional<Loss> loss = {};  ///< default: squared error for regression, else cross-entropy
  Start start = {};
  std::int64_t batch_size = 32;  ///< per node
  Precision precision = Precision::kFloat32;
  PartitionKind partition = Iid{};
  std::int64_t validation_samples = 0;  ///< held-out samples that replace the test set; 0: none
  std::optional<Augmentation> augmentation = {};
  std::vector<sim::NodeId> flipped_labels = {};  ///< nodes that train with label C − 1 − c for c
  std::int64_t train_samples_evaluated = 10000;  ///< maximum; 0: skip the training split
  std::int64_t test_samples_evaluated = std::numeric_limits<std::int64_t>::max();  ///< maximum
  std::int64_t local_samples = 1000;      ///< maximum; 0: local models aren't evaluated
  std::int64_t gradient_samples = 0;      ///< maximum; 0: no gradient of the averaged model
  std::int64_t translations = 0;          ///< maximum number of test sentences for BLEU
  std::int64_t evaluation_part = 500;     ///< maximum evaluation batch size
  bool recompute_statistics = false;      ///< recompute batch-norm statistics for evaluation
  bool is_evaluation_part_given = false;  ///< set by the user, so it also applies to text
  /// Samples per forward and backward pass, below batch_size. Default: no gradient accumulation.
  std::optional<std::int64_t> micro_batch_size = {};
  int threads_per_gradient = 1;         ///< a request; see sim::Learner::threads_per_gradient()
  bool is_timing_only = false;          ///< only the layout and the work are needed, and no worker
  Passes passes = Passes::kContinuous;  ///< whole passes keep IID shards fixed

  std::int64_t samples_per_pass() const { return micro_batch_size.value_or(batch_size); }
};

/// Returns the partition settings for a training set of `samples` samples.
PartitionConfig partition_config(const NetworkLearnerConfig& config, std::int64_t samples);

/// Describes the training set for partitioning. The result refers to the labels of `data`.
PartitionInput partition_input(const NetworkLearnerConfig& config, const Dataset& data);

/// Loads the dataset and holds out the validation samples. Throws InputError if it can't be read.
Dataset load(const NetworkLearnerConfig& config);

/// Partitions the samples. Requires that `check` passes. Throws InputError if that is infeasible.
Partition make_partition(const NetworkLearnerConfig& config, const PartitionInput& input);

/// Returns all problems of the partition and evaluation settings. Keys are scenario keys without
/// the table name.
std::vector<base::Problem> check(const NetworkLearnerConfig& config, const PartitionInput& input);
/// Returns all problems of the configuration for this dataset. Keys are scenario keys without the
/// table name.
std::vector<base::Problem> check(const NetworkLearnerConfig& config, const Dataset& data);

/// Returns the evaluated training samples: a prefix of a fixed permutation of {0, …, samples − 1}.
std::vector<std::int64_t> evaluated_train_samples(std::int64_t samples, std::int64_t evaluated);
/// Returns the evaluated test samples: such a prefix in ascending order, in which data that are
/// loaded on demand are read fastest.
std::vector<std::int64_t> evaluated_test_samples(std::int64_t samples, std::int64_t evaluated);

/// Returns the configured loss, or else the default for these targets.
Loss loss_of(const NetworkLearnerConfig& config, const Dataset& data);

/// Returns a warning if float targets that look like class labels make the task a regression.
/// Returns "" otherwise, or if the loss is configured explicitly.
std::string note_on(const NetworkLearnerConfig& config, const Dataset& data);

}  // namespace consim::models
