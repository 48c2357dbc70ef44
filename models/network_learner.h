// The configuration of a learner that trains a network: data, network, loss, mini-batches,
// evaluation. The learner itself needs LibTorch and comes from models/module_file.h.
//
// Which samples are trained on and evaluated: models/sample_plan.h. Of text, a part of an
// evaluation has at most as many as a mini-batch. Networks that translate are scored by BLEU on the
// first `translations` test samples.
//
// `recompute_statistics`: the averaged model is evaluated with batch-norm statistics of its own,
// not with the mean of the nodes' running ones. They are the mean over K mini-batches of the
// batch's means and (unbiased) variances, as torch.optim.swa_utils.update_bn computes them; the
// batches are the whole parts of the evaluated training samples (the only part if there is but
// one), as they are, without augmentation. Costs a forward pass over these samples, about as much
// as evaluating them.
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
#include "sim/learning/learner.h"

namespace consim::models {

// The numbers that a network is trained in. Parameters, gradients and all that nodes exchange have
// 32 bits in any case.
//
//   float32     32 bits
//   tf32        GPUs round the factors of matrix products and convolutions to 10 bits
//   bfloat16    layers that gain by it compute in 16 bits, as torch.autocast does: products and
//               convolutions do, losses don't
//   float16     the same with numbers of at most 65,504 and more digits, for GPUs without bfloat16,
//               such as the V100

enum class Precision : std::uint8_t { kFloat32, kTf32, kBfloat16, kFloat16 };

inline description::Format<Precision> precision_format() {
  return description::choice<Precision>({{"float32", Precision::kFloat32},
                                         {"tf32", Precision::kTf32},
                                         {"bfloat16", Precision::kBfloat16},
                                         {"float16", Precision::kFloat16}});
}

// Training that begins with the averaged model of an earlier run, in place of a random one.
//
//   start_from = "first.h5"                                             in a scenario
//   start_from = { file = "first.h5", new_layers = ["linear"] }         for other classes
//
// The file must have the same parameters and buffers as the network. Only the layers in
// `new_layers` may differ, and start at random: "hidden.1" stands for "hidden.1.weight" and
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
  std::vector<base::NamedArray> tensors = {};  ///< none: all parameters are random
};

/// Replaces the numbers of these blocks of a row. Adds a problem for each block that the file
/// doesn't have so.
void start_with(const Start& start, const std::vector<sim::ParameterBlock>& blocks,
                std::vector<float>& row, std::vector<base::Problem>& problems);

/// Problems of what the network doesn't have: parameters of the file, and new layers.
std::vector<base::Problem> unused(const Start& start, const sim::ParameterLayout& layout);

inline constexpr std::int64_t kGradientPart = 64;

struct NetworkLearnerConfig {
  std::string device = "cpu";  ///< that computes: models/torch/compute_device.h
  std::uint64_t seed = 1;
  int nodes = 1;
  DatasetConfig dataset = FashionMnist{};
  NetworkConfig network = Resnet{};
  std::optional<Loss> loss = {};  ///< not given: squared error for numbers, else cross-entropy
  Start start = {};
  std::int64_t batch_size = 32;  ///< of one node
  Precision precision = Precision::kFloat32;
  Dealing partition = Iid{};
  std::int64_t validation_samples = 0;  ///< training samples in place of the test samples; 0: none
  std::optional<Augmentation> augmentation = {};
  std::vector<sim::NodeId> flipped_labels = {};  ///< nodes that train on class C − 1 − c for c
  std::int64_t train_samples_evaluated = 10000;  ///< at most; 0: the training split isn't evaluated
  std::int64_t test_samples_evaluated = std::numeric_limits<std::int64_t>::max();  ///< at most
  std::int64_t local_samples = 1000;      ///< at most; 0: no node's own model is evaluated
  std::int64_t gradient_samples = 0;      ///< at most; 0: no gradient of the averaged model
  std::int64_t translations = 0;          ///< test sentences for BLEU, at most
  std::int64_t evaluation_part = 500;     ///< at most
  bool recompute_statistics = false;      ///< batch norm's, for evaluations of the averaged model
  bool is_evaluation_part_given = false;  ///< by the user: it then holds for text too
};

/// The partition that the configuration asks for, of so many training samples.
PartitionConfig partition_config(const NetworkLearnerConfig& config, std::int64_t samples);

/// What is dealt out to the nodes. Refers to the data.
Deck deck_of(const NetworkLearnerConfig& config, const Dataset& data);

/// What is trained and evaluated on. Throws InputError if it can't be read.
Dataset load(const NetworkLearnerConfig& config);

/// Requires that `check` finds nothing. Throws InputError for samples that can't be dealt out so.
Partition make_partition(const NetworkLearnerConfig& config, const Deck& deck);

/// Everything that is wrong with how the samples are dealt out and evaluated; keys are the
/// scenario's, without the table's name.
std::vector<base::Problem> check(const NetworkLearnerConfig& config, const Deck& deck);
/// Everything that is wrong with the values for this data; keys are the scenario's, without the
/// table's name.
std::vector<base::Problem> check(const NetworkLearnerConfig& config, const Dataset& data);

/// The training samples that are evaluated: the first of a fixed order of {0, …, samples − 1}.
std::vector<std::int64_t> evaluated_train_samples(std::int64_t samples, std::int64_t evaluated);

/// The loss that the configuration or the data ask for.
Loss loss_of(const NetworkLearnerConfig& config, const Dataset& data);

/// What a person may have meant otherwise: targets that look like classes make a regression. Empty
/// if there is nothing, or if the configuration gives the loss.
std::string note_on(const NetworkLearnerConfig& config, const Dataset& data);

}  // namespace consim::models
