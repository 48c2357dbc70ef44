#include "models/partitions/dealing.h"

#include <fmt/format.h>

#include "base/check.h"
#include "models/draws.h"

namespace consim::models {

std::string PartitionInput::text() const {
  return fmt::format("{} samples over {} nodes", samples, nodes);
}

SampleAssignment in_equal_parts(std::vector<std::int32_t> samples, int nodes) {
  const std::int64_t share = std::ssize(samples) / nodes;
  samples.resize(static_cast<std::size_t>(share * nodes));
  SampleAssignment assignment{std::move(samples), {}};
  for (std::int64_t node = 0; node <= nodes; ++node) assignment.first.push_back(node * share);
  return assignment;
}

SampleAssignment joined(const std::vector<std::vector<std::int32_t>>& lists) {
  SampleAssignment assignment{{}, {0}};
  for (const std::vector<std::int32_t>& list : lists) {
    assignment.samples.insert(assignment.samples.end(), list.begin(), list.end());
    assignment.first.push_back(std::ssize(assignment.samples));
  }
  return assignment;
}

std::vector<std::vector<std::int32_t>> by_class(const PartitionInput& input, std::int64_t count) {
  CONSIM_ASSERT(std::ssize(input.labels) == input.samples && count <= input.samples, count);
  std::vector<std::vector<std::int32_t>> classes(static_cast<std::size_t>(input.classes));
  const KeyedPermutation order(static_cast<std::uint64_t>(input.samples),
                               input.random(kSampleOrder));
  for (std::int64_t i = 0; i < count; ++i) {
    const std::uint64_t sample = order(static_cast<std::uint64_t>(i));
    const std::int32_t label = input.labels[sample];
    CONSIM_ASSERT(label >= 0 && label < input.classes, label, input.classes);
    classes[static_cast<std::size_t>(label)].push_back(static_cast<std::int32_t>(sample));
  }
  return classes;
}

std::int32_t take(std::vector<std::int32_t>& from) {
  const std::int32_t last = from.back();
  from.pop_back();
  return last;
}

base::Problem partition_problem(const char* key, std::string what, std::string allowed) {
  return {.key = std::string("partition.") + key,
          .what = std::move(what),
          .allowed = std::move(allowed)};
}

}  // namespace consim::models
