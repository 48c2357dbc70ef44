#include "sim/results/schema.h"

#include "base/check.h"

namespace consim::results {

namespace {

constexpr Presence kAdded = Presence::kAdded;

constexpr auto kFixedDatasets = std::to_array<DatasetText>({
    {"/", "scenario", "1", "", "the fully resolved scenario (TOML); consim run FILE.h5 repeats it"},
    {"/", "notes", "1", "notes",
     "caveats on the run, one per line: UTF-8 bytes, padded with zeros to 64 KiB", true},
    {"/", "note_kinds", "1", "note_kinds",
     "lines of a note's number, kind and key, by which sweeps merge notes: bytes, to 2 KiB", true},
    {"topology", "edge", "1", "edge", "number of the edge, from 0"},
    {"topology", "end", "1", "end", "end of an edge: 0 its source, 1 its target"},
    {"topology", "edges", "1", "edge end", "nodes that the edge joins"},
    {"topology", "nonzero", "1", "nonzero", "number of the stored weight, from 0"},
    {"topology", "row", "1", "nonzero", "row of the mixing matrix: the receiving node"},
    {"topology", "column", "1", "nonzero", "column of the mixing matrix: the sending node"},
    {"topology", "weight", "1", "nonzero", "weight of the column's node in the row's average"},
    {"topology", "round", "1", "nonzero",
     "round of the period, if the matrix changes from round to round; only round 0 if rounds never "
     "repeat",
     true},
    {"topology", "eigenvalue", "1", "eigenvalue", "number of the eigenvalue, from 0"},
    {"topology", "eigenvalues", "1", "eigenvalue",
     "eigenvalues of the mixing matrix (real parts), descending; empty where not computed"},
    {"topology", "eigenvalues_imaginary", "1", "eigenvalue",
     "imaginary parts, where the matrix isn't symmetric", true},
    {"work", "per", "1", "per", "unit of the counts: one step of a node, or one sample"},
    {"work", "flops", "1", "per", "floating-point operations of training"},
    {"work", "bytes", "B", "per", "bytes moved to and from memory"},
    {"work", "kernels", "1", "per", "device kernels launched"},
    {"work", "parameters", "1", "", "trainable parameters of the model"},
    {"work", "message_bytes", "B", "", "size of one message"},
    {"cluster", "node", "1", "node", "number of the node; only 0 if all have the same step time",
     true},
    {"cluster", "step_ns", "ns", "node", "compute time of the first mini-batch, without jitter",
     true},
    {"cluster", "batch", "1", "batch", "step × nodes + node, both from 0", true},
    {"cluster", "batch_factor", "1", "batch",
     "time of the mini-batch relative to step_ns, if shapes vary; later steps repeat the list",
     true},
    {"cluster", "variable", "1", "variable", "number of the algorithm's variable; 0 is the model",
     true},
    {"cluster", "variable_bytes", "B", "variable", "size of the variable in a message", true},
    {"cluster", "tensor", "1", "tensor", "number of a parameter tensor, from 0", true},
    {"cluster", "tensor_bytes", "B", "tensor", "size of the tensor, for the buckets of DDP", true},
    {"cluster", "buffer_bytes", "B", "", "size of the buffers that DDP broadcasts", true},
    {"cluster", "region", "1", "region", "number of the region, from 0", true},
    {"cluster", "region_name", "1", "region", "name of the region, if the matrices have names",
     true},
    {"cluster", "vertex", "1", "vertex", "number of a vertex of the fabric's file, from 0", true},
    {"cluster", "vertex_name", "1", "vertex", "name of the vertex in that file", true},
    {"cluster", "average_ns", "ns", "",
     "time of one exact average of the models, in runs that train", true},
    {"cluster", "client", "1", "client", "number of the client, from 0", true},
    {"cluster", "client_batches", "1", "client",
     "mini-batches in one pass of the client over its data, with local epochs", true},
    {"cluster", "last_batch_factor", "1", "client",
     "time of the last mini-batch of that pass relative to step_ns, if only sizes vary", true},
    {"rounds", "step", "1", "step", "logical steps done at the start of the round"},
    {"rounds", "node", "1", "node", "number of the node, from 0"},
    {"rounds", "client", "1", "step node", "client that is sampled for the node in the round"},
    {"layers", "layer", "1", "layer", "number of the layer, from 0"},
    {"layers", "name", "1", "layer", "name of the parameter tensor"},
    {"layers", "offset", "1", "layer", "offset of the layer in a node's flat parameter vector"},
    {"layers", "size", "1", "layer", "number of parameters in the layer"},
    {"node_evaluations", "node", "1", "node", "number of the node, from 0"},
    {"metrics", "metric", "1", "metric", "number of the custom metric, from 0"},
    {"metrics", "name", "1", "metric", "name of the custom metric"},
    {"clients", "metric", "1", "metric", "number of the custom metric, as in /metrics", true},
    {"client_models", "(client)", "1", "(client)",
     "client of each row; -1 for those that have not trained"},
    {"samples", "sample", "1", "sample", "number of the training sample, from 0"},
    {"samples", "node_of_sample", "1", "sample", "node that holds the sample; -1: none"},
    {"samples", "node", "1", "node", "number of the node, from 0"},
    {"samples", "count", "1", "node", "number of the node's training samples"},
    {"samples", "class", "1", "class", "number of the class, from 0", true},
    {"samples", "count_of_class", "1", "node class",
     "number of the node's training samples in this class", true},
});

constexpr auto kRootAttributes = std::to_array<AttributeText>({
    {"format", "text", "\"consim\""},
    {"format_version", "integer", "1"},
    {"status", "text", "running, complete, interrupted, diverged or failed"},
    {"reason", "text", "why the run ended early; empty otherwise (at most 256 bytes)"},
    {"consim_version", "text", "version of consim that started the run"},
    {"git_revision", "text", "Git revision of that version"},
    {"libtorch_version", "text", "version of LibTorch; empty without it"},
    {"created", "text", "when the run was started (UTC)"},
    {"host", "text", "name of the machine that ran it"},
    {"data_dir", "text", "folder that the data were read from; empty without files"},
    {"device", "text",
     "device that computed the gradients: cpu, or a GPU such as cuda:0; empty if none", kAdded},
    {"threads", "integer", "worker threads"},
    {"seed", "integer", "the scenario's `seed` (unsigned, 64 bits)"},
    {"numerics_version", "integer",
     "version of the numerics: results with the same version are comparable", kAdded},
    {"program_numerics", "integer",
     "numerics version of the build that began the run; it overrides numerics_version, which may "
     "be lower in files up to 0.2.0",
     kAdded},
    {"continued_by", "text",
     "other builds that resumed the run and may round differently; empty if none", kAdded},
    {"input_files", "text",
     "fingerprints of the files that the run read, one per line; empty if none", kAdded},
    {"directory", "text", "folder in which the file was written, to find inputs that move with it",
     kAdded},
    {"script_notes", "text",
     "caveats on the measurements of a launched script, one per line; empty if none", kAdded},
    {"majority_share", "number",
     "share of the largest class among the training samples, which is chance accuracy; 0 without "
     "classes",
     kAdded},
    {"steps_done", "integer", "logical steps that all nodes have finished"},
    {"simulated_seconds", "number", "simulated time reached [s]"},
    {"host_seconds", "number", "wall-clock time that the run took [s]"},
    {"trajectory_hash", "text",
     "hash of all variables of the nodes and of the order of events, 16 hexadecimal digits"},
    {"unreached_step", "integer", "step whose target was out of reach and ended the run; 0: none",
     kAdded},
    {"unreached_rounds", "integer", "gossip rounds after which the run gave up", kAdded},
    {"unreached_distance", "number", "estimated consensus distance after those rounds", kAdded},
    {"unreached_target", "number", "target that wasn't reached", kAdded},
});

struct StatusName {
  Status status;
  std::string_view name;
};
constexpr auto kStatusNames = std::to_array<StatusName>({{Status::kRunning, "running"},
                                                         {Status::kComplete, "complete"},
                                                         {Status::kInterrupted, "interrupted"},
                                                         {Status::kDiverged, "diverged"},
                                                         {Status::kFailed, "failed"}});

}  // namespace

std::span<const DatasetText> fixed_datasets() { return kFixedDatasets; }

const DatasetText& fixed_dataset(std::string_view group, std::string_view name) {
  for (const DatasetText& dataset : kFixedDatasets) {
    if (dataset.group == group && dataset.name == name) return dataset;
  }
  base::fail_check("the schema has the dataset", std::string(name),
                   std::source_location::current());
}

std::span<const AttributeText> root_attributes() { return kRootAttributes; }

const AttributeText& root_attribute(std::string_view name) {
  for (const AttributeText& attribute : kRootAttributes) {
    if (attribute.name == name) return attribute;
  }
  base::fail_check("the schema has the attribute", std::string(name),
                   std::source_location::current());
}

std::string_view to_string(Status status) {
  for (const StatusName& entry : kStatusNames) {
    if (entry.status == status) return entry.name;
  }
  base::fail_check("a known status", base::format_values(static_cast<int>(status)),
                   std::source_location::current());
}

std::optional<Status> parse_status(std::string_view text) {
  for (const StatusName& entry : kStatusNames) {
    if (entry.name == text) return entry.status;
  }
  return std::nullopt;
}

}  // namespace consim::results
