#include "models/network_learner.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "base/description/fields.h"
#include "base/joined.h"
#include "base/random.h"
#include "models/draws.h"

namespace consim::models {

description::Format<StartFrom> StartFrom::format() {
  using namespace description;
  Fields<StartFrom> fields;
  fields
      .add(&StartFrom::file, path("the path of a file"),
           {.name = "file", .doc = "result file of a run with `output.models`", .required = true})
      .add(&StartFrom::new_layers, list_of(any_text()),
           {.name = "new_layers",
            .doc = "names of layers that are initialized randomly instead of loaded"});
  return table(fields, {.shorthand = "file"});
}

namespace {

constexpr const char* kAllowed = "expected a run of the same model, or the layer in new_layers";

bool belongs_to(const std::string& name, const std::string& layer) {
  return name == layer || name.starts_with(layer + ".") || name.starts_with(layer + "@");
}

// Whether a tensor may exist in only one of the two runs: batch norm's counter, and a custom
// model's plain attributes and loss (python/consim/_output/state_dicts.py).
bool is_optional(const std::string& name) {
  return name.ends_with("num_batches_tracked") || name.starts_with("(loss)") || name.contains('@');
}

}  // namespace

bool StartFrom::is_new(const std::string& name) const {
  return std::ranges::any_of(new_layers,
                             [&](const std::string& layer) { return belongs_to(name, layer); });
}

std::vector<base::Problem> unused(const Start& start, const sim::ParameterLayout& layout) {
  std::vector<std::string> names;
  for (const auto* blocks : {&layout.blocks, &layout.buffer_blocks})
    for (const sim::ParameterBlock& block : *blocks) names.push_back(block.name);
  std::vector<base::Problem> problems;
  for (const std::string& layer : start.from.new_layers)
    if (std::ranges::none_of(names, [&](const auto& name) { return belongs_to(name, layer); }))
      problems.push_back(
          {.key = "start_from.new_layers",
           .what = fmt::format("the model has no {}", layer),
           .allowed = fmt::format("its parameters are {}", base::joined(names, ", "))});
  for (const base::NamedArray& tensor : start.tensors)
    if (!start.from.is_new(tensor.name) && !is_optional(tensor.name) &&
        !std::ranges::contains(names, tensor.name))
      problems.push_back({.key = "start_from",
                          .what = fmt::format("{} has {}, which the model doesn't have",
                                              start.from.file, tensor.name),
                          .allowed = kAllowed});
  return problems;
}

void start_with(const Start& start, const std::vector<sim::ParameterBlock>& blocks,
                std::vector<float>& row, std::vector<base::Problem>& problems) {
  const auto reject = [&](const std::string& what) {
    problems.push_back({.key = "start_from", .what = what, .allowed = kAllowed});
  };
  for (const sim::ParameterBlock& block : blocks) {
    if (start.from.is_new(block.name)) continue;
    const auto found = std::ranges::find(start.tensors, block.name, &base::NamedArray::name);
    if (found == start.tensors.end() && is_optional(block.name)) continue;
    if (found == start.tensors.end())
      reject(fmt::format("{} has no {}", start.from.file, block.name));
    else if (found->shape != block.shape)
      reject(fmt::format("{} has {} with shape {}, but the model expects {}", start.from.file,
                         block.name, base::joined(found->shape, " × "),
                         base::joined(block.shape, " × ")));
    else
      std::ranges::transform(found->values, row.begin() + block.offset,
                             [](double value) { return static_cast<float>(value); });
  }
}

PartitionConfig partition_config(const NetworkLearnerConfig& config, std::int64_t samples) {
  const auto* iid = std::get_if<Iid>(&config.partition);
  return {.seed = config.seed,
          .nodes = config.nodes,
          .samples = samples,
          .batch_size = config.batch_size,
          .reshuffled = iid == nullptr || iid->reshuffled,
          .has_small_shards = std::holds_alternative<GivenPartition>(config.partition) ||
                              std::holds_alternative<PartitionFile>(config.partition),
          .passes = config.passes};
}

PartitionInput partition_input(const NetworkLearnerConfig& config, const Dataset& data) {
  PartitionInput input{.seed = config.seed,
                       .nodes = config.nodes,
                       .samples = data.train.size(),
                       .least = config.batch_size};
  if (!data.has_classes()) return input;
  input.labels = data.train.classes();
  input.classes = static_cast<int>(data.outputs);
  return input;
}

Dataset load(const NetworkLearnerConfig& config) {
  Dataset data = load(config.dataset, config.seed);
  if (config.validation_samples > 0) hold_out(data, config.validation_samples);
  return data;
}

Partition make_partition(const NetworkLearnerConfig& config, const PartitionInput& input) {
  const PartitionConfig partition = partition_config(config, input.samples);
  return std::visit(
      [&]<class Kind>(const Kind& kind) -> Partition {
        if constexpr (!std::is_same_v<Kind, Iid>)
          return AssignedPartition(partition, assign_samples(kind, input));
        else if (config.passes == Passes::kContinuous)
          return IidPartition(partition);
        else
          return AssignedPartition(partition, IidPartition(partition).shards(0));
      },
      config.partition);
}

namespace {

std::vector<base::Problem> partition_problems(const NetworkLearnerConfig& config,
                                              const PartitionInput& input) {
  std::vector<base::Problem> problems = check(partition_config(config, input.samples));
  const auto check_kind = [&]<class Kind>(const Kind& kind) -> std::vector<base::Problem> {
    if constexpr (std::is_same_v<Kind, Iid>) {
      return {};
    } else {
      if (Kind::kNeedsClasses && input.classes == 0)
        return {{.key = "partition.kind",
                 .what = "needs classes, which these data don't have",
                 .allowed = "expected \"iid\", \"unequal\" or \"file\""}};
      return problems.empty() ? check(kind, input) : std::vector<base::Problem>{};
    }
  };
  for (auto& problem : std::visit(check_kind, config.partition))
    problems.push_back(std::move(problem));
  return problems;
}

}  // namespace

std::vector<base::Problem> check(const NetworkLearnerConfig& config, const PartitionInput& input) {
  std::vector<base::Problem> problems = partition_problems(config, input);
  constexpr std::int64_t kMax = std::int64_t{1} << 31;
  base::require_between(problems, "train_samples_evaluated", config.train_samples_evaluated,
                        {0, kMax});
  base::require_between(problems, "local_samples", config.local_samples, {0, kMax});
  base::require_between(problems, "translations", config.translations, {0, kMax});
  base::require_between(problems, "gradient_samples", config.gradient_samples, {0, kMax});
  base::require_between(problems, "evaluation_part", config.evaluation_part, {1, kMax});
  if (config.recompute_statistics) {
    base::require_between(problems, "train_samples_evaluated", config.train_samples_evaluated,
                          {2, kMax});
    base::require_between(problems, "evaluation_part", config.evaluation_part, {2, kMax});
    base::require_between(problems, "train_samples", input.samples, {2, kMax});
  }
  return problems;
}

std::vector<base::Problem> check(const NetworkLearnerConfig& config, const Dataset& data) {
  std::vector<base::Problem> problems = check(config, partition_input(config, data));
  if (config.augmentation)
    base::require_between(problems, "padding", config.augmentation->padding, {0, 1024});
  if (config.augmentation && !data.train.has_images())
    problems.push_back({.key = "augment",
                        .what = "needs images",
                        .allowed = "expected bytes (uint8) of channels × height × width"});
  const bool numbers = !data.has_classes() && !data.train.has_text();
  const bool entropy = std::holds_alternative<CrossEntropy>(loss_of(config, data));
  if (numbers && entropy) {
    const std::string classes = floats_like_classes(data.train);
    problems.push_back({.key = "loss",
                        .what = "needs classes, but the targets are numbers",
                        .allowed = classes.empty() ? "expected \"squared_error\"" : classes});
  }
  if (!config.flipped_labels.empty() && !(data.has_classes() && entropy))
    problems.push_back({.key = "loss",
                        .what = "label-flipping attacks need class labels",
                        .allowed = "expected another kind of cluster.attackers"});
  if (data.train.has_text() && !entropy)
    problems.push_back({.key = "loss",
                        .what = "needs numbers or classes, but the data are text",
                        .allowed = "expected \"cross_entropy\""});
  for (auto& problem : check(config.network, data.shape())) problems.push_back(std::move(problem));
  return problems;
}

std::vector<std::int64_t> evaluated_train_samples(std::int64_t samples, std::int64_t evaluated) {
  const KeyedPermutation order(static_cast<std::uint64_t>(samples), {0, base::Purpose::kShuffle});
  std::vector<std::int64_t> chosen(static_cast<std::size_t>(std::min(samples, evaluated)));
  for (std::size_t i = 0; i < chosen.size(); ++i) chosen[i] = static_cast<std::int64_t>(order(i));
  return chosen;
}

std::vector<std::int64_t> evaluated_test_samples(std::int64_t samples, std::int64_t evaluated) {
  if (evaluated >= samples) {
    std::vector<std::int64_t> all(static_cast<std::size_t>(samples));
    std::iota(all.begin(), all.end(), 0);
    return all;
  }
  std::vector<std::int64_t> chosen = evaluated_train_samples(samples, evaluated);
  std::ranges::sort(chosen);
  return chosen;
}

Loss loss_of(const NetworkLearnerConfig& config, const Dataset& data) {
  if (config.loss) return *config.loss;
  return data.has_classes() || data.train.has_text() ? Loss(CrossEntropy{}) : SquaredError{};
}

std::string note_on(const NetworkLearnerConfig& config, const Dataset& data) {
  const std::string classes = config.loss ? "" : floats_like_classes(data.train);
  return classes.empty() ? "" : "this is a regression: " + classes;
}

}  // namespace consim::models
