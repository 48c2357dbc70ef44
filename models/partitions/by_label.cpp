#include "models/partitions/by_label.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "base/description/tagged.h"

namespace consim::models {

namespace {

using Shares = std::vector<std::vector<std::int64_t>>;

// An edge between a node and one of its classes, given as an index into the node's class list.
struct Edge {
  std::size_t node = 0;
  std::size_t place = 0;
};

class Flow {
 public:
  explicit Flow(const ShareProblem& problem)
      : problem_(problem), owners_(problem.sizes.size()), left_(problem.sizes) {
    for (std::size_t i = 0; i < problem.classes.size(); ++i)
      for (std::size_t k = 0; k < problem.classes[i].size(); ++k)
        owners_[class_of({i, k})].push_back({i, k});
    shares_.resize(problem.classes.size());
    for (std::size_t i = 0; i < shares_.size(); ++i)
      for (std::size_t k = 0; k < problem.classes[i].size(); ++k)
        shares_[i].push_back(base({i, k}));
  }

  std::optional<Shares> solve() {
    for (const auto& row : shares_)
      if (std::ranges::any_of(row, [](std::int64_t share) { return share < 1; }))
        return std::nullopt;
    for (std::size_t i = 0; i < shares_.size(); ++i) {
      std::int64_t lacking = problem_.samples;
      for (const std::int64_t share : shares_[i]) lacking -= share;
      while (lacking > 0) {
        const std::int64_t moved = augment(i, lacking);
        if (moved == 0) return std::nullopt;
        lacking -= moved;
      }
    }
    return std::move(shares_);
  }

 private:
  std::size_t class_of(Edge edge) const {
    return static_cast<std::size_t>(problem_.classes[edge.node][edge.place]);
  }

  // Reserves the initial share: an even split of the node's quota or of the class, whichever is
  // smaller.
  std::int64_t base(Edge edge) {
    const std::size_t y = class_of(edge);
    const auto of_node = static_cast<std::int64_t>(problem_.classes[edge.node].size());
    const auto of_class = static_cast<std::int64_t>(owners_[y].size());
    const std::int64_t share = std::min(problem_.samples / of_node, problem_.sizes[y] / of_class);
    left_[y] -= share;
    return share;
  }

  struct Step {
    bool met = false;
    Edge taken = {};        // edge through which the class was reached
    std::size_t from = 0;   // class that the edge's node gives up in exchange
    std::size_t given = 0;  // index of `from` in that node's class list
    bool first = false;     // whether that node is the start of the path
  };

  // Finds a shortest augmenting path from `node` to a class with unassigned samples, by
  // breadth-first search. Returns the number of samples gained, at most `limit`.
  std::int64_t augment(std::size_t node, std::int64_t limit) {
    steps_.assign(left_.size(), {});
    std::deque<std::size_t> open;
    const auto reach = [&](std::size_t i, const Step& by) {
      for (std::size_t k = 0; k < shares_[i].size(); ++k) {
        const std::size_t y = class_of({i, k});
        if (steps_[y].met) continue;
        steps_[y] = {true, {i, k}, by.from, by.given, by.first};
        open.push_back(y);
      }
    };
    reach(node, {.first = true});
    while (!open.empty()) {
      const std::size_t y = open.front();
      open.pop_front();
      if (left_[y] > 0) return move(y, limit);
      for (const Edge& owner : owners_[y])
        if (shares_[owner.node][owner.place] > 1)
          reach(owner.node, {.from = y, .given = owner.place, .first = false});
    }
    return 0;
  }

  // Moves samples along the path that ends at class `last`, and returns how many.
  std::int64_t move(std::size_t last, std::int64_t limit) {
    std::int64_t moved = std::min(limit, left_[last]);
    for (std::size_t y = last; !steps_[y].first; y = steps_[y].from)
      moved = std::min(moved, shares_[steps_[y].taken.node][steps_[y].given] - 1);
    left_[last] -= moved;
    for (std::size_t y = last;; y = steps_[y].from) {
      const Step& step = steps_[y];
      shares_[step.taken.node][step.taken.place] += moved;
      if (step.first) return moved;
      shares_[step.taken.node][step.given] -= moved;
    }
  }

  const ShareProblem& problem_;
  std::vector<std::vector<Edge>> owners_;  // nodes of each class
  std::vector<std::int64_t> left_;         // unassigned samples of each class
  Shares shares_;
  std::vector<Step> steps_;  // how each class was reached
};

}  // namespace

std::optional<Shares> share_out(const ShareProblem& problem) { return Flow(problem).solve(); }

namespace {

// Returns the classes of each node, in assignment order. `classes` lists the nonempty classes in
// random order.
std::vector<std::vector<int>> classes_of_nodes(const std::vector<int>& classes, int each,
                                               int nodes) {
  std::vector<std::vector<int>> owned;
  const std::int64_t all = std::ssize(classes);
  for (std::int64_t k = 0; k < nodes; ++k) {
    std::vector<int>& own = owned.emplace_back();
    for (int c = 0; c < each; ++c)
      own.push_back(classes[static_cast<std::size_t>((k * all / nodes + c) % all)]);
  }
  return owned;
}

[[noreturn]] void reject(const ByLabel& kind, const PartitionInput& input, ShareProblem problem,
                         const std::vector<int>& classes) {
  int enough = kind.classes_per_node + 1;
  const auto limit = static_cast<int>(std::min(std::ssize(classes), input.share()));
  for (; enough <= limit; ++enough) {
    problem.classes = classes_of_nodes(classes, enough, input.nodes);
    if (share_out(problem)) break;
  }
  throw base::InputError(partition_problem(
      "classes_per_node",
      fmt::format("{} nodes with {} of {} classes each can't have {} samples each", input.nodes,
                  kind.classes_per_node, classes.size(), input.share()),
      enough <= limit ? fmt::format("expected {}, with this seed", enough)
                      : "expected fewer classes per node, or more samples"));
}

}  // namespace

description::Part<ByLabel> ByLabel::part() {
  using namespace description;
  constexpr int kClasses = 1'000'000;  // more than any dataset has
  return {"by_label", "non-IID: each node has a fixed number of classes",
          Fields<ByLabel>().add(
              &ByLabel::classes_per_node, integer<int>(1, kClasses),
              {.name = "classes_per_node", .doc = "number of classes per node", .required = true})};
}

std::vector<base::Problem> check(const ByLabel& kind, const PartitionInput& input) {
  if (kind.classes_per_node >= 1 && kind.classes_per_node <= input.classes) return {};
  return {partition_problem(
      "classes_per_node",
      fmt::format("found {}, but the data have {} classes", kind.classes_per_node, input.classes),
      fmt::format("expected 1 to {}", input.classes))};
}

SampleAssignment assign_samples(const ByLabel& kind, const PartitionInput& input) {
  auto stacks = by_class(input, input.samples);
  std::vector<int> classes = random_order(input, input.classes, kClassOrder);
  std::erase_if(classes,
                [&](int label) { return stacks[static_cast<std::size_t>(label)].empty(); });
  ShareProblem problem{.samples = input.share(), .sizes = {}, .classes = {}};
  for (const auto& stack : stacks) problem.sizes.push_back(std::ssize(stack));
  problem.classes = classes_of_nodes(classes, kind.classes_per_node, input.nodes);
  const auto shares =
      kind.classes_per_node <= std::ssize(classes) ? share_out(problem) : std::nullopt;
  if (!shares) reject(kind, input, problem, classes);
  const auto order = random_order(input, base::NodeId{input.nodes}, kNodeOrder);
  std::vector<std::vector<std::int32_t>> nodes(order.size());
  for (std::size_t k = 0; k < order.size(); ++k)
    for (std::size_t c = 0; c < problem.classes[k].size(); ++c)
      for (std::int64_t left = (*shares)[k][c]; left > 0; --left)
        nodes[static_cast<std::size_t>(order[k])].push_back(
            take(stacks[static_cast<std::size_t>(problem.classes[k][c])]));
  return joined(nodes);
}

}  // namespace consim::models
