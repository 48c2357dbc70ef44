#include "models/partitions/unequal.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "models/draws.h"
#include "models/partitions/dirichlet.h"

namespace consim::models {

description::Part<Unequal> Unequal::part() {
  using namespace description;
  return {
      "unequal",
      "quantity skew: nodes get different numbers of random samples, at least `batch_size` each",
      Fields<Unequal>().add(
          &Unequal::alpha, number({.above = 0, .most = 1e9}),
          {.name = "alpha",
           .doc = "Dirichlet concentration α: large values give nearly equal shard sizes, small "
                  "values give almost all samples to a few nodes",
           .required = true})};
}

std::vector<base::Problem> check(const Unequal& kind, const PartitionInput&) {
  return check_alpha(kind.alpha);
}

SampleAssignment assign_samples(const Unequal& kind, const PartitionInput& input) {
  auto random = input.random(kSizes);
  std::vector<double> shares(static_cast<std::size_t>(input.nodes));
  fill_log_gamma(random, kind.alpha, shares);
  const double largest = std::ranges::max(shares);
  double total = 0;
  for (double& share : shares) total += share = std::exp(share - largest);

  SampleAssignment assignment{
      random_order(input, static_cast<std::int32_t>(input.samples), kSampleOrder), {0}};
  const std::int64_t rest = input.samples - input.nodes * input.least;
  double sum = 0;
  for (std::int64_t node = 1; node < input.nodes; ++node) {
    sum += shares[static_cast<std::size_t>(node) - 1];
    const auto extra = static_cast<std::int64_t>(sum / total * static_cast<double>(rest));
    assignment.first.push_back(node * input.least + std::min(extra, rest));
  }
  assignment.first.push_back(input.samples);
  return assignment;
}

description::Part<Shards> Shards::part() {
  using namespace description;
  return {"shards",
          "non-IID: samples are sorted by label and cut into shards, which are assigned to nodes "
          "at random",
          Fields<Shards>().add(
              &Shards::shards_per_node, integer<int>(1, 100'000'000),
              {.name = "shards_per_node",
               .doc = "number of shards per node; must divide the number of samples per node"})};
}

std::vector<base::Problem> check(const Shards& kind, const PartitionInput& input) {
  const std::int64_t share = input.share();
  if (kind.shards_per_node >= 1 && share % kind.shards_per_node == 0) return {};
  return {partition_problem("shards_per_node",
                            fmt::format("{} doesn't divide a node's {} samples ({})",
                                        kind.shards_per_node, share, input.text()),
                            share == 0
                                ? "expected at least as many samples as nodes"
                                : fmt::format("expected a divisor of {}, such as {}", share,
                                              base::divisors_near(share, kind.shards_per_node)))};
}

SampleAssignment assign_samples(const Shards& kind, const PartitionInput& input) {
  std::vector<std::int32_t> sorted;
  for (const auto& one : by_class(input, input.share() * input.nodes))
    sorted.insert(sorted.end(), one.begin(), one.end());
  const auto pieces = static_cast<std::size_t>(kind.shards_per_node);
  const std::size_t size = static_cast<std::size_t>(input.share()) / pieces;
  const auto order =
      random_order(input, pieces * static_cast<std::size_t>(input.nodes), kPieceOrder);
  std::vector<std::int32_t> samples(sorted.size());
  for (std::size_t k = 0; k < order.size(); ++k)
    std::copy_n(sorted.begin() + static_cast<std::ptrdiff_t>(order[k] * size), size,
                samples.begin() + static_cast<std::ptrdiff_t>(k * size));
  return in_equal_parts(std::move(samples), input.nodes);
}

}  // namespace consim::models
