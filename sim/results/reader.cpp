#include "sim/results/reader.h"

#include <fmt/format.h>
#include <hdf5.h>
#include <hdf5_hl.h>

#include <algorithm>
#include <charconv>
#include <exception>
#include <set>
#include <tuple>

#include "base/errors.h"
#include "base/option_names.h"
#include "sim/results/dataset_reader.h"
#include "sim/results/file_access.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/notes.h"
#include "sim/results/table_reader.h"

namespace consim::results {

namespace {

template <class Value>
void take(Hdf5Id object, const std::string& name, Value& value) {
  AttributeValue found = read_attribute(object, name);
  if (auto* wanted = std::get_if<Value>(&found)) {
    value = std::move(*wanted);
  } else {
    throw UnexpectedForm("the attribute is of another type");
  }
}

// Rejects other HDF5 files in one sentence, instead of listing everything that they lack.
void require_format(Hdf5Id file, const std::string& path) {
  std::string format;
  std::int64_t version = 0;
  try {
    take(file, "format", format);
    take(file, "format_version", version);
  } catch (const Hdf5Error&) {
    format.clear();
  }
  if (format != kFormat) {
    throw base::InputError({.file = path, .what = "is an HDF5 file, but not a consim result"});
  }
  if (version != kFormatVersion) {
    throw base::InputError(
        {.file = path,
         .key = "format_version",
         .what = fmt::format("is {}{}", version,
                             version > kFormatVersion ? ": a newer consim wrote the file" : ""),
         .allowed = fmt::format("this version reads format {}", kFormatVersion)});
  }
}

// HDF5 follows a link into another file as soon as an object is opened. Groups aren't nested.
// Only the `groups` that will be read are opened; null stands for all.
void require_own_objects(Hdf5Id file, const std::filesystem::path& path,
                         const Groups* groups = nullptr) {
  const auto check = [&](const std::string& group) {
    if (const std::string name = link_in(file, group + "/"); !name.empty())
      base::refuse_file(path, fmt::format("{}/{} is a link", group, name),
                        "expected a result that holds all of its data");
  };
  check("");
  for (const std::string& name : names_in(file, "/"))
    if ((groups == nullptr || groups->contains(name)) &&
        Handle(H5Gopen2(file, name.c_str(), H5P_DEFAULT), H5Gclose))
      check("/" + name);
}

// Calls use() if the root has the attribute. Only those marked kAdded may be absent.
template <class Use>
void with_attribute(Inspection& inspection, const std::string& name, Use&& use) {
  inspection.attempt(name, [&] {
    const int found = H5Aexists(inspection.file(), name.c_str());
    require(found, "look for the attribute");
    if (found > 0) return use();
    if (root_attribute(name).presence != Presence::kAdded)
      throw UnexpectedForm("the attribute is missing");
  });
}

void read_status(Inspection& inspection, ResultSummary& summary) {
  with_attribute(inspection, "status", [&] {
    const std::string text = read_text(inspection.file(), "status");
    const std::optional<Status> status = parse_status(text);
    if (!status) throw UnexpectedForm(fmt::format("unknown status \"{}\"", text));
    summary.status = *status;
  });
}

void read_hash(Inspection& inspection, Totals& totals) {
  with_attribute(inspection, "trajectory_hash", [&] {
    const std::string text = read_text(inspection.file(), "trajectory_hash");
    const char* end = text.data() + text.size();
    const auto result = std::from_chars(text.data(), end, totals.trajectory_hash, 16);
    if (result.ec != std::errc() || result.ptr != end) {
      throw Hdf5Error(fmt::format("\"{}\" is not a hexadecimal number", text));
    }
  });
}

// Infers the numerics version of a file that doesn't store it. Version 1 stored no device either.
std::int64_t earlier_numerics_version(Hdf5Id file) { return H5Aexists(file, "device") > 0 ? 2 : 1; }

void read_root(Inspection& inspection, ResultSummary& summary) {
  const Hdf5Id file = inspection.file();
  const auto read = [&](const std::string& name, auto& value) {
    with_attribute(inspection, name, [&] { take(file, name, value); });
  };
  RootAttributes& root = summary.attributes;
  Totals& totals = summary.totals;
  read_status(inspection, summary);
  read("reason", summary.reason);
  read("consim_version", root.consim_version);
  read("git_revision", root.git_revision);
  read("libtorch_version", root.libtorch_version);
  read("created", root.created);
  read("host", root.host);
  read("data_dir", root.data_dir);
  read("device", root.device);
  read("threads", root.threads);
  with_attribute(inspection, "seed", [&] { root.seed = read_unsigned(file, "seed"); });
  root.numerics_version = earlier_numerics_version(file);
  read("numerics_version", root.numerics_version);
  // Up to 0.2.0, that was the last version to have changed the run, and only this is its build's.
  read("program_numerics", root.numerics_version);
  read("continued_by", root.continued_by);
  read("input_files", root.input_files);
  read("directory", root.directory);
  read("script_notes", root.script_notes);
  read("majority_share", root.majority_share);
  read("steps_done", totals.steps_done);
  read("simulated_seconds", totals.simulated_seconds);
  read("host_seconds", totals.host_seconds);
  read_hash(inspection, totals);
  read("unreached_step", summary.unreached.step);
  read("unreached_rounds", summary.unreached.rounds);
  read("unreached_distance", summary.unreached.distance);
  read("unreached_target", summary.unreached.target);
}

// A missing dataset is a problem unless the schema marks it optional.
bool wanted(Inspection& inspection, const DatasetText& dataset, const std::string& name) {
  if (exists(inspection.file(), name)) return true;
  if (!dataset.optional) inspection.add(name, fmt::format("the dataset /{} is missing", name));
  return false;
}

template <class Use>
void with_dataset(Inspection& inspection, const DatasetText& dataset, Use&& use) {
  const std::string name = dataset.group == "/" ? std::string(dataset.name)
                                                : fmt::format("{}/{}", dataset.group, dataset.name);
  if (!wanted(inspection, dataset, name)) return;
  inspection.attempt(name, [&] { use(DatasetReader(inspection.file(), name)); });
}

template <class Value>
void read_list(Inspection& inspection, std::string_view name, std::vector<Value>& values,
               std::string_view group = "topology") {
  with_dataset(inspection, fixed_dataset(group, name), [&](const DatasetReader& reader) {
    if (reader.shape().size() != 1) throw UnexpectedForm("isn't a list");
    reader.read(values, {0, reader.shape().front()});
  });
}

void require_consistent(Inspection& inspection, const TopologyRecord& topology) {
  const std::size_t count = topology.weight.size();
  if (topology.row.size() != count || topology.column.size() != count ||
      (!topology.round.empty() && topology.round.size() != count)) {
    inspection.add("topology", "row, column and weight have different lengths");
  }
  if (!topology.eigenvalues_imaginary.empty() &&
      topology.eigenvalues_imaginary.size() != topology.eigenvalues.size()) {
    inspection.add("topology", "the parts of the eigenvalues have different lengths");
  }
}

void read_topology(Inspection& inspection, TopologyRecord& topology) {
  if (!exists(inspection.file(), "topology")) {
    return inspection.add("topology", "the group /topology is missing");
  }
  with_dataset(inspection, fixed_dataset("topology", "edges"), [&](const DatasetReader& reader) {
    const auto& shape = reader.shape();
    if (shape.size() != 2 || shape[1] != 2) throw UnexpectedForm("isn't a list of pairs");
    const std::vector<std::int64_t> ends = reader.integers();
    for (std::size_t i = 0; i + 1 < ends.size(); i += 2) {
      topology.edges.push_back({ends[i], ends[i + 1]});
    }
  });
  read_list(inspection, "row", topology.row);
  read_list(inspection, "column", topology.column);
  read_list(inspection, "weight", topology.weight);
  read_list(inspection, "round", topology.round);
  read_list(inspection, "eigenvalues", topology.eigenvalues);
  read_list(inspection, "eigenvalues_imaginary", topology.eigenvalues_imaginary);
  require_consistent(inspection, topology);
  inspection.attempt("topology", [&] {
    const Handle group =
        own(H5Gopen2(inspection.file(), "topology", H5P_DEFAULT), H5Gclose, "open the group");
    topology.attributes = read_attributes(group.id());
  });
}

void read_work(Inspection& inspection, WorkRecord& work) {
  if (!exists(inspection.file(), "work"))
    return inspection.add("work", "the group /work is missing");
  const auto read_count = [&](std::string_view name, double WorkCount::* member) {
    with_dataset(inspection, fixed_dataset("work", name), [&](const DatasetReader& reader) {
      std::vector<double> values;
      if (reader.shape() != std::vector<std::uint64_t>{2}) throw UnexpectedForm("isn't a pair");
      reader.read(values, {0, 2});
      work.per_step.*member = values[0];
      work.per_sample.*member = values[1];
    });
  };
  const auto read_integer = [&](std::string_view name, std::int64_t& value) {
    with_dataset(inspection, fixed_dataset("work", name),
                 [&](const DatasetReader& reader) { value = reader.integer(); });
  };
  read_count("flops", &WorkCount::flops);
  read_count("bytes", &WorkCount::bytes);
  read_count("kernels", &WorkCount::kernels);
  read_integer("parameters", work.parameters);
  read_integer("message_bytes", work.message_bytes);
}

void read_cluster(Inspection& inspection, ClusterRecord& cluster) {
  if (!exists(inspection.file(), "cluster")) return;
  read_list(inspection, "step_ns", cluster.step_ns, "cluster");
  read_list(inspection, "variable_bytes", cluster.variable_bytes, "cluster");
  read_list(inspection, "tensor_bytes", cluster.tensor_bytes, "cluster");
  with_dataset(inspection, fixed_dataset("cluster", "buffer_bytes"),
               [&](const DatasetReader& reader) { cluster.buffer_bytes = reader.integer(); });
  read_list(inspection, "client_batches", cluster.client_batches, "cluster");
  read_list(inspection, "batch_factor", cluster.batch_factors.all, "cluster");
  read_list(inspection, "last_batch_factor", cluster.batch_factors.last, "cluster");
  read_list(inspection, "region_name", cluster.regions, "cluster");
  read_list(inspection, "vertex_name", cluster.vertices, "cluster");
  with_dataset(inspection, fixed_dataset("cluster", "average_ns"),
               [&](const DatasetReader& reader) { cluster.average_ns = reader.integer(); });
}

void read_layers(Inspection& inspection, std::vector<LayerRecord>& layers) {
  if (!exists(inspection.file(), "layers")) return;
  const auto read_column = [&]<class Value>(std::string_view name, Value LayerRecord::* member) {
    with_dataset(inspection, fixed_dataset("layers", name), [&](const DatasetReader& reader) {
      std::vector<Value> values;
      if (reader.shape().size() != 1) throw UnexpectedForm("isn't a list");
      reader.read(values, {0, reader.shape().front()});
      if (layers.empty()) layers.resize(values.size());
      if (layers.size() != values.size()) throw UnexpectedForm("has another length than the names");
      for (std::size_t i = 0; i < values.size(); ++i) layers[i].*member = std::move(values[i]);
    });
  };
  read_column("name", &LayerRecord::name);
  read_column("offset", &LayerRecord::offset);
  read_column("size", &LayerRecord::size);
}

// Detects each optional part by its first column.
OptionalParts present_parts(Hdf5Id file) {
  return {.estimates = exists(file, "steps/critical_distance"),
          .trace = exists(file, "events"),
          .timing = exists(file, "critical_path"),
          .step_values = exists(file, "step_values"),
          .evaluation_values = exists(file, "evaluation_values")};
}

void read_scenario(Inspection& inspection, ResultFile& result) {
  with_dataset(inspection, fixed_dataset("/", "scenario"),
               [&](const DatasetReader& reader) { result.scenario = reader.text(); });
  const auto text_in = [&](std::string_view name) {
    std::optional<std::string> text;
    with_dataset(inspection, fixed_dataset("/", name),
                 [&](const DatasetReader& reader) { text = reader.bytes(); });
    return text;
  };
  const std::string earlier = result.summary.attributes.script_notes + '\n';  // before /notes
  result.notes = notes_in(text_in("notes").value_or(earlier), text_in("note_kinds"));
}

bool has(const Groups* groups, std::string_view name) {
  return groups == nullptr || groups->contains(name);
}

void read_fixed(Inspection& inspection, ResultFile& result, const Groups* groups = nullptr) {
  read_scenario(inspection, result);
  if (has(groups, "topology")) read_topology(inspection, result.topology);
  if (has(groups, "work")) read_work(inspection, result.work);
  if (has(groups, "cluster")) read_cluster(inspection, result.cluster);
  if (has(groups, "layers")) read_layers(inspection, result.layers);
  if (exists(inspection.file(), "metrics"))
    read_list(inspection, "name", result.metrics, "metrics");
  result.parts = present_parts(inspection.file());
}

template <class ValueRow>
std::vector<ValueRow> read_values(Inspection& inspection, std::vector<std::string>& names) {
  std::vector<ValueRow> values = read_table<ValueRow>(inspection);
  std::set<std::string_view> known;
  for (const ValueRow& one : values)
    if (known.insert(one.name).second) names.push_back(one.name);
  return values;
}

// A growing file may have values of a step whose row isn't written yet.
template <class ValueRow, class Row>
void add_values(const std::vector<ValueRow>& values, std::vector<Row>& rows) {
  for (Row& row : rows)
    for (const ValueRow& one : std::ranges::equal_range(values, row.step, {}, &ValueRow::step))
      row.values.push_back({one.name, one.value});
}

bool has_rows(Hdf5Id file, const std::string& column) {
  return exists(file, column) &&
         DatasetReader(file, column).shape() != std::vector<std::uint64_t>{0};
}

void read_tables(Inspection& inspection, ResultFile& result, const Groups* groups) {
  read_fixed(inspection, result, groups);
  const auto read_rows = [&]<class Row>(std::vector<Row>& rows) {
    if (has(groups, table_of<Row>().group)) rows = read_table<Row>(inspection);
  };
  for_each_table([&](auto rows) { read_rows(result.*rows); });
  add_values(read_values<StepValueRow>(inspection, result.value_names), result.steps);
  add_values(read_values<EvaluationValueRow>(inspection, result.evaluation_value_names),
             result.evaluations);
  read_rows(result.timing.links);
  read_rows(result.timing.critical_path);
  read_rows(result.timing.timeline);
}

void read_without_events(Inspection& inspection, ResultFile& result) {
  read_tables(inspection, result, nullptr);
}

void read_all(Inspection& inspection, ResultFile& result) {
  read_without_events(inspection, result);
  result.events = read_table<EventRow>(inspection);
}

// Returns advice for an undamaged file with an unexpected form.
std::string advice_about_form(const RootAttributes& root) {
  const std::string writer =
      root.consim_version.empty()
          ? "another program"
          : fmt::format("consim {} ({})", root.consim_version, root.git_revision);
  return fmt::format("the file isn't damaged: {} wrote it like this, or it was changed since",
                     writer);
}

// `read_parts` reads everything other than the attributes of the root, from these `groups`.
template <class ReadParts>
ResultFile read(const std::filesystem::path& path, const ReadParts& read_parts,
                const Groups* groups = nullptr) {
  const QuietErrors quiet;
  ResultFile result;
  // This is checked before opening: a live writer may close the file at any time, but no new writer
  // can appear in it.
  result.summary.path = path;
  result.summary.writer_alive = writer_lives(path);
  const std::string advice = advice_about(path);
  try {
    const OpenFile open = open_for_reading(path);
    result.summary.access = open.access;
    require_format(open.file.id(), path.string());
    require_own_objects(open.file.id(), path, groups);
    Inspection inspection(open.file.id(), path.string(), open.access);
    read_root(inspection, result.summary);
    read_parts(inspection, result);
    inspection.finish({advice, advice_about_form(result.summary.attributes)});
  } catch (const Hdf5Error& error) {
    throw base::InputError({.file = path.string(), .what = error.what(), .allowed = advice});
  }
  return result;
}

}  // namespace

ResultFile read_result(const std::filesystem::path& path, Contents contents) {
  return read(path, contents == Contents::kAll ? read_all : read_without_events);
}

void read_in_pieces(const std::filesystem::path& path,
                    const std::function<void(const ResultFile&)>& visit) {
  read(path, [&](Inspection& inspection, ResultFile& result) {
    read_fixed(inspection, result);
    const auto values = read_values<StepValueRow>(inspection, result.value_names);
    const auto added = read_values<EvaluationValueRow>(inspection, result.evaluation_value_names);
    const auto visit_rows = [&]<class Row>(std::vector<Row> ResultFile::* rows) {
      TableReader<Row> table(inspection);
      while (table.rows_left() > 0) {
        result.*rows = table.next();
        add_values(values, result.steps);
        add_values(added, result.evaluations);
        if (inspection.problems() == 0) visit(result);
      }
      result.*rows = {};
    };
    for_each_table(visit_rows);
    visit_rows(&ResultFile::events);
    const auto visit_timing = [&]<class Row>(std::vector<Row>& rows) {
      rows = read_table<Row>(inspection);
      if (!rows.empty() && inspection.problems() == 0) visit(result);
      rows = {};
    };
    visit_timing(result.timing.links);
    visit_timing(result.timing.critical_path);
    visit_timing(result.timing.timeline);
  });
}

ResultFile read_groups(const std::filesystem::path& path, Groups groups) {
  groups.insert({"metrics", "step_values", "evaluation_values"});
  const auto read_parts = [&](Inspection& inspection, ResultFile& result) {
    for (const auto& [values, table] :
         {std::pair("step_values/step", "steps"), {"evaluation_values/step", "evaluations"}})
      if (has_rows(inspection.file(), values) && groups.insert(table).second)
        require_own_objects(inspection.file(), path, &groups);
    read_tables(inspection, result, &groups);
  };
  return read(path, read_parts, &groups);
}

ResultFile read_description(const std::filesystem::path& path) {
  const Groups none;
  return read(path, read_scenario, &none);
}

ResultSummary read_summary(const std::filesystem::path& path) {
  const Groups none;
  return std::move(read(path, [](Inspection&, ResultFile&) {}, &none).summary);
}

std::optional<std::size_t> find_metric(const std::vector<std::string>& metrics,
                                       const std::string& name) {
  const auto former = [](char c) { return c == '/' || c == '.' || c == ' ' || c == '-' ? '_' : c; };
  const auto matches = [&](const std::string& one) {
    return std::ranges::equal(one, name, {}, former) || std::ranges::equal(name, one, {}, former);
  };
  auto found = std::ranges::find(metrics, name);
  if (found == metrics.end() && std::ranges::count_if(metrics, matches) == 1)
    found = std::ranges::find_if(metrics, matches);
  if (found == metrics.end()) return std::nullopt;
  return static_cast<std::size_t>(found - metrics.begin());
}

namespace {

// Names of the datasets of a group that aren't scales.
std::vector<std::string> tensor_names(Hdf5Id file, const std::string& group) {
  std::vector<std::string> names = names_in(file, group);
  std::erase_if(names, [&](const std::string& name) {
    const Handle dataset =
        own(H5Dopen2(file, fmt::format("{}/{}", group, name).c_str(), H5P_DEFAULT), H5Dclose,
            "open it");
    return H5DSis_scale(dataset.id()) > 0;
  });
  return names;
}

base::NamedArray read_tensor(const DatasetReader& reader, const std::string& name,
                             const std::optional<std::int64_t>& node) {
  base::NamedArray tensor{name, {reader.shape().begin(), reader.shape().end()}, {}};
  if (!node) {
    tensor.values = reader.numbers();
    return tensor;
  }
  if (tensor.shape.empty() || *node < 0 || *node >= tensor.shape.front())
    throw Hdf5Error(fmt::format("there is no node {}", *node));
  tensor.shape.erase(tensor.shape.begin());
  tensor.values = reader.numbers_of_row(static_cast<std::uint64_t>(*node));
  return tensor;
}

void read(Hdf5Id file, const std::optional<std::int64_t>& node, StoredModel& model) {
  const Handle averaged = own(H5Gopen2(file, "model", H5P_DEFAULT), H5Gclose, "open /model");
  for (Attribute& attribute : read_attributes(averaged.id())) {
    const auto* whole = std::get_if<std::int64_t>(&attribute.value);
    if (attribute.name == "step") {
      if (whole == nullptr) throw Hdf5Error("its step isn't an integer");
      model.step = *whole;
    }
    if (attribute.name != "step" && attribute.name != "description")
      model.inputs.push_back(std::move(attribute));
  }
  const std::string group = node ? "node_models" : "model";
  for (const std::string& name : tensor_names(file, group)) {
    const DatasetReader reader(file, fmt::format("{}/{}", group, name));
    model.is_double = reader.width() == 8;
    model.tensors.push_back(read_tensor(reader, name, node));
  }
}

}  // namespace

StoredModel read_model(const std::filesystem::path& path, const std::optional<std::int64_t>& node) {
  const QuietErrors quiet;
  const auto refuse = [&](const std::string& what, const std::string& allowed) {
    throw base::InputError({.file = path.string(), .what = what, .allowed = allowed});
  };
  StoredModel model;
  try {
    const OpenFile open = open_for_reading(path);
    require_own_objects(open.file.id(), path);
    if (!exists(open.file.id(), "model"))
      refuse("has no trained model",
             base::spelled({"run it with --set output.models=averaged",
                            R"(run it with set={"output.models": "averaged"})"}));
    if (node && !exists(open.file.id(), "node_models"))
      refuse("has no models of individual nodes",
             base::spelled({"run it with --set output.models=all",
                            R"(run it with set={"output.models": "all"})"}));
    read(open.file.id(), node, model);
  } catch (const Hdf5Error& error) {
    throw base::InputError({.file = path.string(), .key = "model", .what = error.what()});
  }
  if (model.step == 0)
    refuse("has no trained model", "its run must be complete; consim info shows its status");
  return model;
}

std::string status_text(const ResultSummary& summary) {
  return std::string(summary.killed() && !summary.is_complete() ? "killed"
                                                                : to_string(summary.status));
}

}  // namespace consim::results
