#include "sim/record/new_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <hdf5.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <numeric>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/errors.h"
#include "base/option_names.h"
#include "sim/record/checkpoint_file.h"
#include "sim/record/layout.h"
#include "sim/record/row_table.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/notes.h"

namespace consim::record {

namespace {

void make_folder(const std::filesystem::path& path) {
  if (path.filename().empty()) base::refuse_file(path, "is not a file name");
  if (!path.has_parent_path()) return;
  std::error_code error;
  std::filesystem::create_directories(path.parent_path(), error);
  if (error) base::refuse_file(path, fmt::format("its folder can't be made: {}", error.message()));
}

}  // namespace

void require_writable(const std::filesystem::path& path, bool overwrite) {
  std::error_code error;
  const auto status = std::filesystem::symlink_status(path, error);
  const std::filesystem::path checkpoint = checkpoint_path(path);
  const bool resumable = std::filesystem::exists(checkpoint, error);
  if (resumable && !checkpoint_version(checkpoint))
    base::refuse_file(checkpoint,
                      "is not a consim checkpoint; move it away, or choose another output");
  const std::string replace = base::spelled(base::kOverwriteOption) + " replaces it";
  const std::string resume = base::spelled(base::kResumeOption);
  if (!std::filesystem::exists(status)) {
    if (resumable && !overwrite)
      base::refuse_file(checkpoint, "belongs to a run whose result is gone; " + replace);
    return;
  }
  if (std::filesystem::is_symlink(status))
    base::refuse_file(path, "is a symbolic link; name the file itself");
  if (!std::filesystem::is_regular_file(status))
    base::refuse_file(path, "exists and is not a regular file");
  if (overwrite) return;
  if (resumable) base::refuse_file(path, "already exists; " + resume + " continues it, " + replace);
  if (std::filesystem::exists(extension_path(path), error))
    base::refuse_file(path, "already exists; " + resume + " extends it, " + replace);
  base::refuse_file(path, "already exists; " + replace);
}

results::LockFile lock_output(const std::filesystem::path& path, bool overwrite) {
  require_writable(path, overwrite);
  make_folder(path);
  std::optional<results::LockFile> held = results::LockFile::acquire(path);
  if (!held) base::refuse_file(path, "is being written by another run");
  return std::move(*held);
}

void require_rows(const results::ResultFile& old, const ResumePoint& point) {
  const auto require = [&](const auto& rows, std::int64_t wanted, const char* table) {
    CONSIM_ASSERT(wanted >= 0, wanted);
    if (std::ssize(rows) >= wanted) return;
    throw base::InputError(
        {.file = old.summary.path.string(),
         .key = table,
         .what = fmt::format("has {} rows, but the checkpoint needs {}", rows.size(), wanted)});
  };
  require(old.steps, point.steps, "steps");
  require(old.evaluations, point.evaluations, "evaluations");
  require(old.events, point.events, "events");
  require(old.layer_rows, point.layers, "layers");
  require(old.node_evaluations, point.node_evaluations, "node_evaluations");
  if (!old.metrics.empty()) require(old.metric_rows, point.evaluations, "metrics");
}

std::optional<std::string> reserve_space(int descriptor, std::int64_t bytes) {
  struct stat status{};
  if (::fstat(descriptor, &status) != 0) return std::strerror(errno);
  rlimit limit{};
  if (::getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY &&
      static_cast<rlim_t>(status.st_size + bytes) > limit.rlim_cur) {
    return std::strerror(EFBIG);
  }
  int result = 0;
  do {
    result = ::fallocate(descriptor, FALLOC_FL_KEEP_SIZE, status.st_size, bytes);
  } while (result != 0 && errno == EINTR);
  if (result == 0) return std::nullopt;
  const bool no_room = errno == ENOSPC || errno == EFBIG || errno == EDQUOT || errno == EIO;
  return no_room ? std::optional<std::string>(std::strerror(errno)) : std::nullopt;
}

void release_space(int descriptor) {
  struct stat status{};
  if (::fstat(descriptor, &status) != 0) return;
  [[maybe_unused]] const int ignored = ::ftruncate(descriptor, status.st_size);
}

namespace {

std::size_t bytes_of_layers(const std::vector<results::LayerRecord>& layers) {
  std::size_t bytes = 0;
  for (const results::LayerRecord& layer : layers) bytes += layer.name.size() + 60;
  return bytes;
}

// The strings of a dataset may all be padded to the longest.
std::size_t bytes_of_names(const std::vector<std::string>& names) {
  std::size_t longest = 0;
  for (const std::string& name : names) longest = std::max(longest, name.size());
  return names.size() * (longest + 60);
}

}  // namespace

std::int64_t space_of_header(const ResultHeader& header) {
  constexpr std::int64_t kStructures = std::int64_t{1} << 20;
  const results::TopologyRecord& topology = header.topology;
  const std::size_t lists =
      20 * topology.edges.size() + 36 * topology.weight.size() + 20 * topology.eigenvalues.size() +
      header.scenario.size() + results::kNotesBytes +
      4 * static_cast<std::size_t>(header.evaluated_nodes) + bytes_of_layers(header.layers) +
      8 * header.samples.node.size() + 12 * header.samples.of_class.size() +
      12 * (header.cluster.step_ns.size() + header.cluster.client_batches.size()) +
      16 * (header.cluster.batch_factors.all.size() + header.cluster.batch_factors.last.size()) +
      bytes_of_names(header.cluster.regions) + bytes_of_names(header.cluster.vertices) +
      8 * (header.rounds.step.size() + header.rounds.client.size());
  results::ModelRecord models = header.models;
  for (const base::NamedArray& late : header.late_tensors)
    models.tensors.push_back({late.name, late.shape});
  const results::ModelRecord clients{header.client_models.tensors,
                                     std::ssize(header.client_models.owners), models.is_double};
  const std::int64_t chunks = 32 * clients.nodes * std::ssize(clients.tensors);
  return static_cast<std::int64_t>(lists) + space_of_models(models) + space_of_models(clients) +
         chunks + kStructures;
}

std::int64_t space_to_close(const ResultHeader& header) {
  constexpr std::int64_t kStructures = std::int64_t{1} << 18;
  const std::int64_t growing =
      stored_bytes<StepRow>(1) + stored_bytes<EvaluationRow>(1) +
      stored_bytes<LayerRow>(1, std::ssize(header.layers)) +
      stored_bytes<NodeEvaluationRow>(1, header.evaluated_nodes) +
      (header.metrics.empty() ? 0 : stored_bytes<MetricRow>(1, std::ssize(header.metrics))) +
      (header.parts.step_values ? stored_bytes<results::StepValueRow>(1) : 0) +
      (header.parts.evaluation_values ? stored_bytes<results::EvaluationValueRow>(1) : 0) +
      (header.parts.trace ? stored_bytes<EventRow>(1) : 0);
  const std::int64_t closing =
      stored_bytes<PhaseRow>(header.phases) + stored_bytes<NodeRow>(header.nodes) +
      (header.clients > 0
           ? stored_bytes<results::ClientRow>(header.clients, std::ssize(header.metrics))
           : 0);
  // The rows of a fabric with very many links may need more, and close() then relies on free space.
  const std::int64_t rows = std::min<std::int64_t>(24 * header.nodes, 8192);
  const std::int64_t timing = stored_bytes<results::LinkRow>(rows) +
                              stored_bytes<results::PathRow>(rows) +
                              stored_bytes<results::TimelineRow>(rows);
  return growing + closing + (header.parts.timing ? timing : 0) + kStructures;
}

using results::Handle;
using results::Hdf5Id;
using results::own;
using results::require;

namespace {

// Dimensions with the same position and length share a scale. The position keeps the dimension
// names of one dataset distinct.
Handle scale_of_axis(Hdf5Id group, std::size_t axis, std::int64_t length) {
  const std::string name = fmt::format("axis{}_{}", axis, length);
  if (H5Lexists(group, name.c_str(), H5P_DEFAULT) > 0) return open_scale(group, name);
  std::vector<std::int32_t> index(static_cast<std::size_t>(length));
  std::iota(index.begin(), index.end(), 0);
  Handle scale = create_dataset(group, {name, "1", "index along this dimension, from 0"},
                                {file_type(std::int32_t{}), {index.size()}});
  if (!index.empty())
    require(H5Dwrite(scale.id(), H5T_NATIVE_INT32, H5S_ALL, H5S_ALL, H5P_DEFAULT, index.data()),
            "write a scale");
  make_scale(scale.id(), name);
  return scale;
}

Hdf5Id number_type(const results::ModelRecord& models) {
  return models.is_double ? H5T_IEEE_F64LE : H5T_IEEE_F32LE;
}

// Creates the tensors of one model if `nodes` is 0, and otherwise those of each node.
void create_tensors(Hdf5Id group, const results::ModelRecord& models, std::int64_t nodes) {
  for (const results::TensorRecord& tensor : models.tensors) {
    Shape shape{.type = number_type(models), .is_reserved = true};
    if (nodes > 0) shape.extent.push_back(static_cast<hsize_t>(nodes));
    if (nodes > 0) shape.part = 1;
    for (const std::int64_t length : tensor.shape)
      shape.extent.push_back(static_cast<hsize_t>(length));
    const Handle dataset = create_dataset(
        group, {tensor.name, "1", "a parameter or buffer, under its name in the model"}, shape);
    std::size_t axis = 0;
    for (const hsize_t length : shape.extent) {
      attach_scale(dataset.id(), scale_of_axis(group, axis, static_cast<std::int64_t>(length)),
                   static_cast<unsigned>(axis));
      ++axis;
    }
  }
}

// Writes one row of each dataset of the group, or the whole datasets if `row` is −1.
void write_tensors(const Handle& group, const results::ModelRecord& models, std::int64_t row,
                   std::vector<std::span<const double>> parts) {
  std::int64_t numbers = 0;
  for (const std::span<const double> one : parts) numbers += std::ssize(one);
  CONSIM_ASSERT(numbers == models.size(), numbers, models.size());
  auto part = parts.begin();
  for (const results::TensorRecord& tensor : models.tensors) {
    const std::string what = fmt::format("write {}", tensor.name);
    const Handle dataset =
        own(H5Dopen2(group.id(), tensor.name.c_str(), H5P_DEFAULT), H5Dclose, what);
    const Handle space = own(H5Dget_space(dataset.id()), H5Sclose, what);
    std::vector<hsize_t> count(tensor.shape.begin(), tensor.shape.end());
    if (row >= 0) {
      count.insert(count.begin(), 1);
      std::vector<hsize_t> start(count.size());
      start.front() = static_cast<hsize_t>(row);
      require(H5Sselect_hyperslab(space.id(), H5S_SELECT_SET, start.data(), nullptr, count.data(),
                                  nullptr),
              what);
    }
    const auto size = static_cast<hsize_t>(tensor.size());
    // If the shapes in memory and in the file differ, HDF5 looks up a chunk for every element.
    const Handle memory = own(
        H5Screate_simple(static_cast<int>(count.size()), count.data(), nullptr), H5Sclose, what);
    while (part->size() < size) ++part;
    require(H5Dwrite(dataset.id(), H5T_NATIVE_DOUBLE, memory.id(), space.id(), H5P_DEFAULT,
                     part->data()),
            what);
    *part = part->subspan(size);
  }
}

}  // namespace

void create_models(Hdf5Id file, const results::ModelRecord& models) {
  if (models.tensors.empty()) return;
  const Handle group = create_group(file, "model");
  results::create_attribute(
      group.id(), {"description", std::string("the averaged model when the run has ended")});
  results::create_attribute(group.id(), {"step", std::int64_t{0}});
  for (const results::Attribute& attribute : models.inputs)
    results::create_attribute(group.id(), attribute);
  create_tensors(group.id(), models, 0);
  if (models.nodes == 0) return;
  const Handle own_models = create_group(file, "node_models");
  results::create_attribute(
      own_models.id(),
      {"description", std::string("each node's local model when the run has ended")});
  create_tensors(own_models.id(), models, models.nodes);
}

void write_model_parts(Hdf5Id file, const results::ModelRecord& models, std::int64_t node,
                       std::vector<std::span<const double>> parts) {
  write_tensors(open_group(file, node < 0 ? "model" : "node_models"), models, node,
                std::move(parts));
}

void create_client_models(Hdf5Id file, const results::ClientModelsRecord& record, bool is_double) {
  if (record.clients == 0) return;
  const FixedGroup group(file, "client_models");
  results::create_attribute(
      group.id(),
      {"description", std::string("each client's private tensors when the run has ended")});
  results::create_attribute(group.id(), {"clients", record.clients});
  if (record.tensors.empty()) return;
  group.write("(client)", record.owners);
  create_tensors(group.id(), {.tensors = record.tensors, .is_double = is_double},
                 std::ssize(record.owners));
}

void write_client_model(Hdf5Id file, const results::ClientModelsRecord& record, std::int64_t row,
                        std::vector<std::span<const double>> parts) {
  write_tensors(open_group(file, "client_models"), {.tensors = record.tensors}, row,
                std::move(parts));
}

void write_late_tensor(Hdf5Id file, results::ModelRecord models, const base::NamedArray& tensor) {
  models.tensors = {{tensor.name, tensor.shape}};
  CONSIM_ASSERT(std::ssize(tensor.values) == (1 + models.nodes) * models.size(), models.size());
  const Handle group = open_group(file, "model");
  create_tensors(group.id(), models, 0);
  const Handle dataset =
      own(H5Dopen2(group.id(), tensor.name.c_str(), H5P_DEFAULT), H5Dclose, "open a tensor");
  results::create_attribute(dataset.id(), {"late", std::int64_t{1}});
  if (models.nodes > 0) create_tensors(open_group(file, "node_models").id(), models, models.nodes);
  const auto size = static_cast<std::size_t>(models.size());
  std::span<const double> rest = tensor.values;
  for (std::int64_t node = -1; node < models.nodes; ++node, rest = rest.subspan(size))
    write_model_parts(file, models, node, {rest.first(size)});
}

void renew_step_of_models(Hdf5Id file, std::int64_t step) {
  results::renew_integer(open_group(file, "model").id(), "step", step);
}

std::int64_t space_of_models(const results::ModelRecord& models) {
  constexpr std::int64_t kStructures = 2000;  // bytes for a dataset and its scales
  std::int64_t scales = 0;
  for (const results::TensorRecord& tensor : models.tensors)
    for (const std::int64_t length : tensor.shape) scales += 4 * length;
  const std::int64_t numbers = models.size() * (models.is_double ? 8 : 4) * (1 + models.nodes);
  return numbers + 2 * (scales + kStructures * std::ssize(models.tensors));
}

}  // namespace consim::record
