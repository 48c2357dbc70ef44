#include "models/partitions/dirichlet.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <queue>

#include "base/description/tagged.h"
#include "models/draws.h"

namespace consim::models {

namespace {

using Piles = std::vector<std::vector<std::int32_t>>;

/// Draws one node's samples according to its class proportions, skipping exhausted classes.
class Mix {
 public:
  Mix(base::RandomStream& random, double alpha, const Piles& left)
      : random_(random), log_gamma_(left.size()) {
    fill_log_gamma(random, alpha, log_gamma_);
    weigh(left);
  }

  std::int32_t draw(Piles& left) {
    std::vector<std::int32_t>& chosen = left[choose(random_.uniform() * total_)];
    const std::int32_t sample = take(chosen);
    if (chosen.empty()) weigh(left);
    return sample;
  }

 private:
  // Sets the weights to the gamma variates, scaled so that the largest is 1. Exhausted classes get
  // 0.
  void weigh(const Piles& left) {
    double largest = -std::numeric_limits<double>::infinity();
    for (std::size_t y = 0; y < left.size(); ++y)
      if (!left[y].empty()) largest = std::max(largest, log_gamma_[y]);
    weights_.assign(left.size(), 0);
    for (std::size_t y = 0; y < left.size(); ++y)
      if (!left[y].empty()) weights_[y] = std::exp(log_gamma_[y] - largest);
    total_ = std::accumulate(weights_.begin(), weights_.end(), 0.0);
  }

  // Returns the class whose interval of the cumulative weights contains `number`, or the last
  // available class if rounding puts it beyond the total.
  std::size_t choose(double number) const {
    std::size_t last = 0;
    for (std::size_t y = 0; y < weights_.size(); ++y) {
      if (weights_[y] == 0) continue;
      last = y;
      if (number < weights_[y]) return y;
      number -= weights_[y];
    }
    return last;
  }

  base::RandomStream& random_;
  std::vector<double> log_gamma_, weights_;
  double total_ = 0;
};

}  // namespace

description::Part<Dirichlet> Dirichlet::part() {
  using namespace description;
  return {"dirichlet", "non-IID: each node's class proportions are drawn from Dir(α·1)",
          Fields<Dirichlet>().add(&Dirichlet::alpha, number({.above = 0, .most = 1e9}),
                                  {.name = "alpha",
                                   .doc = "Dirichlet concentration α: large values give nearly IID "
                                          "data, small values mostly a single class per node",
                                   .required = true})};
}

std::vector<base::Problem> check_alpha(double alpha) {
  if (alpha > 0 && std::isfinite(alpha)) return {};
  return {partition_problem("alpha", fmt::format("{} is out of range", alpha),
                            "expected a number above 0")};
}

std::vector<base::Problem> check(const Dirichlet& kind, const PartitionInput&) {
  return check_alpha(kind.alpha);
}

SampleAssignment assign_samples(const Dirichlet& kind, const PartitionInput& input) {
  Piles left = by_class(input, input.samples);
  const auto share = static_cast<std::size_t>(input.share());
  std::vector<std::int32_t> samples(share * static_cast<std::size_t>(input.nodes));
  for (const base::NodeId node : random_order(input, base::NodeId{input.nodes}, kNodeOrder)) {
    auto random = input.random({static_cast<std::uint64_t>(node) + 1});
    Mix mix(random, kind.alpha, left);
    for (std::int32_t& sample :
         std::span(samples).subspan(static_cast<std::size_t>(node) * share, share))
      sample = mix.draw(left);
  }
  return in_equal_parts(std::move(samples), input.nodes);
}

namespace {

using Lists = std::vector<std::vector<std::int32_t>>;

constexpr std::uint64_t kMaxDraws = 1000;

// Draws proportions over the nodes whose shard is smaller than `mean`, or over all if there is
// none.
std::vector<double> proportions(base::RandomStream& random, double alpha, const Lists& nodes,
                                double mean) {
  std::vector<double> log_gamma(nodes.size()), shares(nodes.size());
  fill_log_gamma(random, alpha, log_gamma);
  const auto is_short = [&](const auto& node) { return static_cast<double>(node.size()) < mean; };
  const bool any = std::ranges::any_of(nodes, is_short);
  double largest = -INFINITY, total = 0;
  for (std::size_t i = 0; i < nodes.size(); ++i)
    if (!any || is_short(nodes[i])) largest = std::max(largest, log_gamma[i]);
  for (std::size_t i = 0; i < nodes.size(); ++i)
    if (!any || is_short(nodes[i])) total += shares[i] = std::exp(log_gamma[i] - largest);
  for (double& share : shares) share /= total;
  return shares;
}

// Draws one partition of a group's samples, given by class. Returns no lists if the draw is
// rejected.
Lists divide(const Lists& classes, std::size_t nodes, const DirichletByClass& kind,
             base::RandomStream random) {
  std::size_t all = 0;
  for (const auto& one : classes) all += one.size();
  const double mean = static_cast<double>(all) / static_cast<double>(nodes);
  Lists divided(nodes);
  for (const auto& one : classes) {
    const std::vector<double> shares =
        proportions(random, kind.alpha, divided, kind.balanced ? mean : INFINITY);
    double end = 0;
    auto next = one.begin();
    for (std::size_t i = 0; i < nodes; ++i) {
      end += shares[i] * static_cast<double>(one.size());
      const auto last = i + 1 == nodes ? one.end()
                                       : one.begin() + std::min(std::ssize(one),
                                                                static_cast<std::ptrdiff_t>(end));
      divided[i].insert(divided[i].end(), next, last);
      next = last;
    }
  }
  if (!kind.balanced) return divided;
  const auto size = [](const auto& list) { return list.size(); };
  const std::size_t smallest = std::ranges::min(divided, {}, size).size();
  return 2 * static_cast<double>(smallest) >= mean && smallest > 0 ? divided : Lists{};
}

// Tops up shards to `least` samples from the largest shards, as long as those can spare any.
void fill_up(Lists& nodes, std::int64_t least) {
  std::priority_queue<std::pair<std::int64_t, std::size_t>> largest;  // size and node
  for (std::size_t i = 0; i < nodes.size(); ++i) largest.emplace(std::ssize(nodes[i]), i);
  for (auto& node : nodes)
    while (std::ssize(node) < least && largest.top().first > least) {
      const auto [size, giver] = largest.top();
      largest.pop();
      largest.emplace(size - 1, giver);
      node.push_back(nodes[giver].back());
      nodes[giver].pop_back();
    }
}

struct Group {
  std::int64_t first, end;  ///< range of node indices
};

// Returns the first draw in which every node of the group has enough samples.
Lists drawn(const DirichletByClass& kind, const PartitionInput& input, Group group,
            const Lists& classes) {
  for (std::uint64_t draw = 1; draw <= kMaxDraws; ++draw) {
    const base::DrawPlace place{static_cast<std::uint64_t>(group.first) + 1, draw};
    Lists lists = divide(classes, static_cast<std::size_t>(group.end - group.first), kind,
                         input.random(place));
    if (!lists.empty()) return lists;
  }
  throw base::InputError(partition_problem(
      "alpha",
      fmt::format("in {} draws, some node always had less than half the mean ({})", kMaxDraws,
                  input.text()),
      "expected a larger alpha, smaller groups, or balanced = false"));
}

}  // namespace

description::Part<DirichletByClass> DirichletByClass::part() {
  using namespace description;
  return {
      "dirichlet_by_class",
      "non-IID: each class is split over the nodes in proportions drawn from Dir(α·1); if "
      "`balanced`, this is redrawn until every shard has at least half the mean size",
      Fields<DirichletByClass>()
          .add(&DirichletByClass::alpha, number({.above = 0, .most = 1e9}),
               {.name = "alpha",
                .doc = "Dirichlet concentration α: large values give nearly IID data, small values "
                       "mostly a single class per node",
                .required = true})
          .add(&DirichletByClass::group, optional(integer<int>(1, 1'000'000), "all nodes"),
               {.name = "group",
                .doc = "partition separately within groups of this many nodes; each group gets a "
                       "proportional part of the samples"})
          .add(&DirichletByClass::equal, flag(),
               {.name = "equal",
                .doc = "make all shards equally large by moving samples to adjacent nodes"})
          .add(&DirichletByClass::balanced, flag(),
               {.name = "balanced",
                .doc = "if false, use the first draw, however unequal the shards are; a node with "
                       "fewer than `batch_size` samples is topped up from the largest shard"})};
}

std::vector<base::Problem> check(const DirichletByClass& kind, const PartitionInput&) {
  return check_alpha(kind.alpha);
}

SampleAssignment assign_samples(const DirichletByClass& kind, const PartitionInput& input) {
  const auto order = random_order(input, static_cast<std::int32_t>(input.samples), kSampleOrder);
  const int group = std::min(input.nodes, kind.group.value_or(input.nodes));
  Lists nodes;
  for (std::int64_t first = 0; first < input.nodes; first += group) {
    const std::int64_t end = std::min<std::int64_t>(input.nodes, first + group);
    Lists classes(static_cast<std::size_t>(input.classes));
    const std::int64_t last = input.samples * end / input.nodes;
    for (std::int64_t i = input.samples * first / input.nodes; i < last; ++i) {
      const std::int32_t sample = order[static_cast<std::size_t>(i)];
      const std::int32_t label = input.labels[static_cast<std::size_t>(sample)];
      classes[static_cast<std::size_t>(label)].push_back(sample);
    }
    for (auto& list : drawn(kind, input, {first, end}, classes)) nodes.push_back(std::move(list));
  }
  if (!kind.balanced) fill_up(nodes, std::min(input.least, input.share()));
  SampleAssignment assignment = joined(nodes);
  return kind.equal ? in_equal_parts(std::move(assignment.samples), input.nodes) : assignment;
}

}  // namespace consim::models
