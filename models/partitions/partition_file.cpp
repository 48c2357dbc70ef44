#include "models/partitions/partition_file.h"

#include <fmt/format.h>

#include <filesystem>

#include "base/description/tagged.h"
#include "models/files/npy_file.h"

namespace consim::models {

description::Part<PartitionFile> PartitionFile::part() {
  using namespace description;
  return {"file", "a custom partition, read from a file",
          Fields<PartitionFile>().add(&PartitionFile::file, path("the path of a file"),
                                      {.name = "file",
                                       .doc = "NumPy array (.npy) with the zero-based node index "
                                              "of each training sample; -1 marks an unused sample",
                                       .required = true})};
}

std::vector<base::Problem> check(const PartitionFile& kind, const PartitionInput&) {
  if (std::filesystem::path(kind.file).extension() == ".npy") return {};
  return {partition_problem("file", fmt::format("found \"{}\"", kind.file),
                            "expected a file written by numpy.save, NAME.npy")};
}

SampleAssignment assign_samples(const PartitionFile& kind, const PartitionInput& input) {
  const std::filesystem::path path = kind.file;
  const auto reject = [&](const std::string& what, const std::string& allowed) {
    throw base::InputError(partition_problem("file", kind.file + " " + what, allowed));
  };
  NpyArray array(path.parent_path().string(), path.stem().string());
  if (array.shape().empty() && array.has_texts())
    reject("is a pickled Python object, such as a dict from clients to samples",
           "expected the node of each sample: start with nodes = numpy.full(samples, -1), and set "
           "nodes[indices] = node for each client");
  if (array.has_floats()) reject("has floats", "expected integers, such as int32");
  if (array.shape() != Shape{input.samples})
    reject(fmt::format("has the shape {}", NpyArray::text(array.shape())),
           fmt::format("expected a node for each of the {} training samples", input.samples));
  std::vector<std::vector<std::int32_t>> nodes(static_cast<std::size_t>(input.nodes));
  std::int32_t sample = 0;
  for (const std::int64_t node : array.integers()) {
    if (node < -1 || node >= input.nodes)
      reject(fmt::format("assigns sample {} to node {}", sample, node),
             fmt::format("expected -1 to {}", input.nodes - 1));
    if (node >= 0) nodes[static_cast<std::size_t>(node)].push_back(sample);
    ++sample;
  }
  for (std::size_t node = 0; node < nodes.size(); ++node)
    if (nodes[node].empty())
      reject(fmt::format("gives node {} no samples", node),
             "expected at least one sample per node");
  return joined(nodes);
}

}  // namespace consim::models
