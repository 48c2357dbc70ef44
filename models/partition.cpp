#include "models/partition.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "base/description/tagged.h"
#include "base/large_variant_members.h"
#include "base/random.h"
#include "models/draws.h"

namespace consim::models {

description::Part<Iid> Iid::part() {
  using namespace description;
  return {"iid", "IID: random shards of equal size",
          Fields<Iid>().add(
              &Iid::reshuffled, flag(),
              {.name = "reshuffled",
               .doc = "repartition the samples in every epoch; if false, or with `cluster.clients` "
                      "or `local_epochs`, each node keeps its shard"})};
}

std::vector<base::Problem> check(const PartitionConfig& config) {
  std::vector<base::Problem> problems;
  base::require_between(problems, "nodes", config.nodes, {1});
  base::require_between(problems, "train_samples", config.samples, {1});
  base::require_between(problems, "batch_size", config.batch_size, {1});
  if (!problems.empty()) return problems;
  const std::int64_t shard = config.samples / config.nodes;
  if (config.batch_size > shard && !config.has_small_shards)
    problems.push_back(
        {.key = "batch_size",
         .what =
             fmt::format("a batch of {} is larger than a node's shard ({} samples over {} nodes)",
                         config.batch_size, config.samples, config.nodes),
         .allowed = fmt::format("expected at most {}", shard)});
  return problems;
}

namespace {

void check_call(const PartitionConfig& config, sim::BatchPlace place,
                std::span<const std::int64_t> indices) {
  CONSIM_ASSERT(place.node >= 0 && place.node < config.nodes, place.node, config.nodes);
  CONSIM_ASSERT(place.step >= 0, place.step);
  CONSIM_ASSERT(static_cast<std::int64_t>(indices.size()) == config.batch_size, indices.size());
}

// Start of a node's mini-batch.
struct EpochPlace {
  std::uint64_t epoch;
  std::uint64_t position;  // index into the shuffled shard of that epoch
};

EpochPlace place_in_epoch(std::int64_t steps, std::int64_t batch_size, std::int64_t step) {
  return {static_cast<std::uint64_t>(step / steps),
          static_cast<std::uint64_t>(step % steps * batch_size)};
}

}  // namespace

IidPartition::IidPartition(const PartitionConfig& config) : config_(config) {
  if (auto problems = check(config); !problems.empty()) throw base::InputError(std::move(problems));
}

void IidPartition::batch(sim::BatchPlace place, std::span<std::int64_t> indices) const {
  check_call(config_, place, indices);
  const auto node = static_cast<std::uint64_t>(place.node);
  const auto shard = static_cast<std::uint64_t>(config_.shard_size());
  auto [epoch, position] = place_in_epoch(steps_per_epoch(), config_.batch_size, place.step);

  const std::uint64_t order_epoch = config_.reshuffled ? epoch : 0;
  const KeyedPermutation order(static_cast<std::uint64_t>(config_.samples),
                               {config_.seed, base::Purpose::kPartition, {0, order_epoch}});
  const KeyedPermutation within(shard, {config_.seed, base::Purpose::kShuffle, {node, epoch}});
  for (std::int64_t& index : indices) {
    const std::uint64_t place_in_shard = config_.reshuffled ? position : within(position);
    index = static_cast<std::int64_t>(order(node * shard + place_in_shard));
    ++position;
  }
}

SampleAssignment IidPartition::shards(std::int64_t epoch) const {
  const auto order_epoch = static_cast<std::uint64_t>(config_.reshuffled ? epoch : 0);
  const auto samples = static_cast<std::uint64_t>(config_.samples);
  const KeyedPermutation order(samples,
                               {config_.seed, base::Purpose::kPartition, {0, order_epoch}});
  std::vector<std::int32_t> all(samples);
  for (std::uint64_t i = 0; i < samples; ++i) all[i] = static_cast<std::int32_t>(order(i));
  return in_equal_parts(std::move(all), config_.nodes);
}

AssignedPartition::AssignedPartition(const PartitionConfig& config, SampleAssignment shards)
    : config_(config), shards_(std::move(shards)) {
  if (auto problems = check(config); !problems.empty()) throw base::InputError(std::move(problems));
  CONSIM_ASSERT(shards_.nodes() == config.nodes, shards_.nodes(), config.nodes);
  const auto size = [&](base::NodeId node) { return std::ssize(shards_.of(node)); };
  const auto smallest = std::ranges::min(std::views::iota(0, config.nodes), {}, size);
  if (size(smallest) < (config.has_small_shards ? 1 : config.batch_size))
    throw base::InputError({.key = "batch_size",
                            .what = fmt::format("a batch of {} is larger than the shard of node {}",
                                                config.batch_size, smallest),
                            .allowed = fmt::format("expected at most {}", size(smallest))});
  steps_per_epoch_ = config.passes == Passes::kContinuous
                         ? config.steps_per_epoch()
                         : batches(std::ranges::max(std::views::iota(0, config.nodes), {}, size));
}

std::int64_t AssignedPartition::batches(sim::NodeId node) const {
  const std::int64_t padding = config_.passes == Passes::kWhole ? config_.batch_size - 1 : 0;
  return std::max<std::int64_t>(1, (std::ssize(shards_.of(node)) + padding) / config_.batch_size);
}

std::int64_t AssignedPartition::batch_size(sim::BatchPlace place) const {
  const std::int64_t batch =
      config_.passes == Passes::kContinuous ? 0 : place.step % steps_per_epoch_;
  if (batch >= batches(place.node)) return 0;
  return std::min(config_.batch_size,
                  std::ssize(shards_.of(place.node)) - batch * config_.batch_size);
}

void AssignedPartition::batch(sim::BatchPlace place, std::span<std::int64_t> indices) const {
  check_call(config_, place, indices);
  const std::span<const std::int32_t> shard = shards_.of(place.node);
  const std::int64_t steps =
      config_.passes == Passes::kContinuous ? batches(place.node) : steps_per_epoch_;
  auto [epoch, position] = place_in_epoch(steps, config_.batch_size, place.step);
  const auto node = static_cast<std::uint64_t>(place.node);
  const KeyedPermutation within(shard.size(),
                                {config_.seed, base::Purpose::kShuffle, {node, epoch}});
  for (std::int64_t& index : indices) index = shard[within(position++ % shard.size())];
}

}  // namespace consim::models

template class consim::base::LargeVariant<consim::models::PartitionKind::Variant>;
