// The metadata of a result file, as plain structs: its origin, topology, work per step and models.
//
//   ResultFile file = read_result("results/ring-32.h5");
//   const Attribute* gap = find(file.topology.attributes, "spectral_gap");
//   if (gap != nullptr) fmt::print("{}\n", std::get<double>(gap->value));
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <numeric>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/numerics_version.h"

namespace consim::results {

/// Attributes of the root that never change while the file is written.
struct RootAttributes {
  std::string consim_version = {}, git_revision = {}, libtorch_version = {};
  std::string created = {};  ///< UTC, "2025-01-31T12:00:00Z"
  std::string host = {};
  std::string data_dir = {};  ///< folder of the data files; empty without files
  std::string device = {};    ///< computes gradients: "cpu", or a GPU such as "cuda:0"
  std::int64_t threads = 1;
  std::uint64_t seed = 0;
  std::int64_t numerics_version = base::kNumericsVersion;
  std::string continued_by = {};  ///< other builds that resumed the run, separated by "; "
  std::string input_files =
      {};  ///< fingerprints of the files that it read (run/inputs/input_files.h)
  std::string script_notes = {};  ///< caveats on the measurements of a script, one per line
  std::string directory = {};     ///< absolute path of the folder in which the file was written
  double majority_share = 0;      ///< of the largest class in the training set; 0 without classes
  bool operator==(const RootAttributes&) const = default;
};

/// The run's progress: attributes of the root that are updated at every flush.
struct Totals {
  std::int64_t steps_done = 0;
  double simulated_seconds = 0;
  double host_seconds = 0;
  std::uint64_t trajectory_hash = 0;  ///< stored as 16 hexadecimal digits
  bool operator==(const Totals&) const = default;
};

/// The step at which consensus control missed its target within the allowed number of rounds.
struct Unreached {
  std::int64_t step = 0;    ///< from 1; 0: none
  std::int64_t rounds = 0;  ///< gossip rounds before giving up
  double distance = 0;      ///< the estimated distance after those rounds
  double target = 0;
  bool operator==(const Unreached&) const = default;
};

/// monostate is "not applicable" (null in JSON, an empty dataspace in the file).
using AttributeValue =
    std::variant<std::monostate, bool, std::int64_t, double, std::string, std::vector<double>>;

struct Attribute {
  std::string name;
  AttributeValue value;
  bool operator==(const Attribute&) const = default;
};

/// Returns the attribute of that name, or nullptr. O(number of attributes).
inline const Attribute* find(const std::vector<Attribute>& attributes, std::string_view name) {
  for (const Attribute& attribute : attributes) {
    if (attribute.name == name) return &attribute;
  }
  return nullptr;
}

/// /topology: the edges, and the mixing matrix as triplets (row, column, weight).
///
/// Requires that `row`, `column` and `weight` have equal length. For a time-varying topology,
/// `round` has that length too, and entry k belongs to the matrix of round `round[k]` of the
/// period; an aperiodic topology stores only round 0. `eigenvalues_imaginary` is empty for a
/// symmetric matrix, and otherwise as long as `eigenvalues`. Attribute names are distinct and not
/// empty.
struct TopologyRecord {
  std::vector<std::array<std::int64_t, 2>> edges = {};
  std::vector<std::int64_t> row = {}, column = {};
  std::vector<double> weight = {};
  std::vector<std::int64_t> round = {};
  std::vector<double> eigenvalues = {};  ///< descending; real parts
  std::vector<double> eigenvalues_imaginary = {};
  std::vector<Attribute> attributes =
      {};  ///< as in `consim topology --json`; read back sorted by name
  bool operator==(const TopologyRecord&) const = default;
};

struct WorkCount {
  double flops = 0;    ///< floating-point operations
  double bytes = 0;    ///< B, moved to and from memory
  double kernels = 0;  ///< launches
  bool operator==(const WorkCount&) const = default;
};

/// /work: what one training step of one node costs, and its share for one sample.
struct WorkRecord {
  WorkCount per_step = {}, per_sample = {};
  std::int64_t parameters = 0;
  std::int64_t message_bytes = 0;  ///< B, one message
  bool operator==(const WorkRecord&) const = default;
};

/// The compute times of mini-batches, relative to the nominal step time. At most one list is used.
struct BatchFactors {
  std::vector<double> all = {};   ///< by step, then by node; later steps repeat the list
  std::vector<double> last = {};  ///< by client, for its last batch of an epoch; others have 1
  bool operator==(const BatchFactors&) const = default;
};

/// /cluster: what the simulation has derived from the scenario. The group is optional.
struct ClusterRecord {
  std::vector<std::int64_t> step_ns =
      {};  ///< nominal step time: one for all nodes, or one per node
  std::vector<std::int64_t> variable_bytes =
      {};                                 ///< on the wire, for each variable of the algorithm
  std::vector<std::string> regions = {};  ///< their names, if they have any
  std::int64_t average_ns = -1;           ///< of one exact average of the models; −1: unknown
  std::vector<std::int64_t> client_batches = {};  ///< per epoch and client, with local epochs
  std::vector<std::string> vertices = {};         ///< their names in the fabric's graph file
  std::vector<std::int64_t> tensor_bytes = {};    ///< of the parameters, if they make the message
  std::int64_t buffer_bytes = 0;                  ///< of the buffers, likewise
  BatchFactors batch_factors = {};
  bool operator==(const ClusterRecord&) const = default;
};

/// /layers: a named part of each node's parameters.
struct LayerRecord {
  std::string name = {};
  std::int64_t offset = 0, size = 0;
  bool operator==(const LayerRecord&) const = default;
};

/// /samples: which training samples each node has.
struct SamplesRecord {
  std::vector<std::int32_t> node = {};      ///< per sample; −1: no node. Empty: no such group
  std::vector<std::int64_t> of_node = {};   ///< number of samples per node
  std::int64_t classes = 0;                 ///< 0 if the data have no classes
  std::vector<std::int64_t> of_class = {};  ///< sample counts by node and class
};

/// /rounds: the sampled clients of each round that the scenario plans.
struct RoundsRecord {
  std::vector<std::int64_t> step = {};    ///< first step of each round. Empty: no such group
  std::vector<std::int32_t> client = {};  ///< by round and node
};

/// A parameter or a buffer of a model.
struct TensorRecord {
  std::string name = {};
  std::vector<std::int64_t> shape = {};
  bool operator==(const TensorRecord&) const = default;

  std::int64_t size() const {
    return std::accumulate(shape.begin(), shape.end(), std::int64_t{1}, std::multiplies<>());
  }
};

/// /model, the averaged model, and /node_models, each node's own.
struct ModelRecord {
  std::vector<TensorRecord> tensors = {};  ///< empty if no models are stored
  std::int64_t nodes = 0;                  ///< number of local models that are stored
  bool is_double = false;                  ///< float64 instead of float32
  std::vector<Attribute> inputs = {};      ///< attributes of /model

  std::int64_t size() const {
    std::int64_t numbers = 0;
    for (const TensorRecord& tensor : tensors) numbers += tensor.size();
    return numbers;
  }
};

/// /client_models: the private tensors of sampled clients.
struct ClientModelsRecord {
  std::int64_t clients = 0;                ///< number of all clients; 0: no such group
  std::vector<TensorRecord> tensors = {};  ///< empty if nothing is private
  /// The client of each row, ascending. The first is −1, for all clients that haven't trained.
  std::vector<std::int32_t> owners = {};
};

/// Columns and groups that only some runs have.
struct OptionalParts {
  bool estimates = false;          ///< in /steps
  bool trace = false;              ///< /events
  bool timing = false;             ///< /links, /critical_path and /timeline
  bool step_values = false;        ///< /step_values
  bool evaluation_values = false;  ///< /evaluation_values
  bool operator==(const OptionalParts&) const = default;
};

}  // namespace consim::results
