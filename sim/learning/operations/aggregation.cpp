#include "sim/learning/operations/aggregation.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/check.h"
#include "base/description/tagged.h"

namespace consim::sim {
namespace {

template <class T>
double distance(const T* a, const T* b, std::size_t size) {
  double square = 0;
  for (std::size_t begin = 0; begin < size; begin += kPiece) {
    const std::size_t width = std::min<std::size_t>(kPiece, size - begin);
    square += squared_distance<T>({a + begin, width}, {b + begin, width});
  }
  return std::sqrt(square);
}

// Orders NaN after all other values.
template <class T>
bool is_less(T a, T b) {
  return a < b || (std::isnan(b) && !std::isnan(a));
}

template <class T>
struct Aggregate {
  std::span<const WeightedRow<T>> rows;
  std::span<T> out;

  // Computes the coordinate-wise mean without the `trimmed_count` smallest and largest values.
  void trimmed_mean(std::size_t trimmed_count) const {
    std::vector<T> numbers(rows.size());
    const auto begin = numbers.begin() + static_cast<std::ptrdiff_t>(trimmed_count);
    const auto end = numbers.end() - static_cast<std::ptrdiff_t>(trimmed_count);
    for (std::size_t c = 0; c < out.size(); ++c) {
      for (std::size_t k = 0; k < rows.size(); ++k) numbers[k] = rows[k].row[c];
      std::ranges::sort(numbers, is_less<T>);
      double sum = 0;
      for (auto number = begin; number != end; ++number) sum += static_cast<double>(*number);
      out[c] = static_cast<T>(sum / static_cast<double>(end - begin));
    }
  }
  std::size_t max_trimmed() const { return (rows.size() - 1) / 2; }

  void operator()(const TrimmedMean& mean) const {
    trimmed_mean(std::min(static_cast<std::size_t>(mean.trimmed), max_trimmed()));
  }
  void operator()(const Median&) const { trimmed_mean(max_trimmed()); }
  void operator()(const Clipping& clipping) const {
    const T* own = rows.front().row;
    std::vector<double> distances;
    for (const WeightedRow<T>& one : rows.subspan(1))
      distances.push_back(distance(one.row, own, out.size()));
    std::vector<double> sorted = distances;
    std::ranges::sort(sorted, is_less<double>);
    const double second =
        sorted.empty() ? 0 : sorted[sorted.size() - std::min<std::size_t>(2, sorted.size())];
    const double radius = clipping.radius.value_or(second);
    std::vector<WeightedRow<T>> terms = {{T{1}, own}};
    double rest = 1;
    for (std::size_t k = 0; k < distances.size(); ++k) {
      const double part = distances[k] <= radius ? 1 : radius / distances[k];
      const double weight = static_cast<double>(rows[k + 1].weight) * part;
      terms.push_back({static_cast<T>(weight), rows[k + 1].row});
      rest -= weight;
    }
    terms.front().weight = static_cast<T>(rest);
    combine<T>(out, terms);
  }
};

}  // namespace

description::Format<Aggregation> aggregation_format() {
  using namespace description;
  Tagged<Aggregation> tagged("kind", "robust aggregator for a node's own and received parameters");
  tagged
      .option(
          "trimmed_mean",
          Fields<TrimmedMean>().add(&TrimmedMean::trimmed, integer<int>(0, 1'000'000),
                                    {.name = "trimmed",
                                     .doc = "number of values trimmed from each end per "
                                            "coordinate; reduced if a node has too few neighbors"}),
          "coordinate-wise trimmed mean")
      .option("median", Fields<Median>(), "coordinate-wise median")
      .option("clipping",
              Fields<Clipping>().add(
                  &Clipping::radius,
                  optional(number({.above = 0}), "the second largest distance to a neighbor"),
                  {.name = "radius",
                   .doc = "clipping radius τ, the maximum norm of the difference to a neighbor"}),
              "gossip with the weights of W, with differences to neighbors clipped to a radius");
  return tagged.format({.section = false, .default_tag = "trimmed_mean", .bare = true});
}

template <class T>
void aggregate(const Aggregation& by, std::span<const WeightedRow<T>> rows, std::span<T> out) {
  CONSIM_ASSERT(!rows.empty(), out.size());
  std::visit(Aggregate<T>{rows, out}, by);
}

template void aggregate(const Aggregation&, std::span<const WeightedRow<float>>, std::span<float>);
template void aggregate(const Aggregation&, std::span<const WeightedRow<double>>,
                        std::span<double>);

}  // namespace consim::sim
