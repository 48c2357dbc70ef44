#include "sim/results/repair.h"

#include <fmt/format.h>
#include <hdf5.h>

#include <algorithm>
#include <exception>
#include <string>
#include <system_error>
#include <vector>

#include "base/errors.h"
#include "base/files.h"
#include "sim/results/dataset_reader.h"
#include "sim/results/file_access.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/reader.h"
#include "sim/results/schema.h"
#include "sim/results/superblock.h"

namespace consim::results {

namespace {

// HDF5 allocates the memory for variable-length strings and lists.
void read_attribute_values(Hdf5Id attribute) {
  const Handle type = own(H5Aget_type(attribute), H5Tclose, "read its type");
  const Handle space = own(H5Aget_space(attribute), H5Sclose, "read its extent");
  const auto count = H5Sget_simple_extent_npoints(space.id());
  require(count, "read its extent");
  std::vector<char> values(H5Tget_size(type.id()) * static_cast<std::size_t>(count));
  if (values.empty()) return;
  require(H5Aread(attribute, type.id(), values.data()), "read its values");
  H5Dvlen_reclaim(type.id(), space.id(), H5P_DEFAULT, values.data());
}

void read_attributes_of(Hdf5Id object) {
  const Handle access = own(H5Pcreate(H5P_ATTRIBUTE_ACCESS), H5Pclose, "create properties");
  H5O_info_t info{};
  require(H5Oget_info2(object, &info, H5O_INFO_NUM_ATTRS), "count its attributes");
  for (hsize_t i = 0; i < info.num_attrs; ++i) {
    const Handle attribute =
        own(H5Aopen_by_idx(object, ".", H5_INDEX_NAME, H5_ITER_NATIVE, i, access.id(), H5P_DEFAULT),
            H5Aclose, "open an attribute");
    read_attribute_values(attribute.id());
  }
}

struct Visit {
  Hdf5Id file;
  std::exception_ptr failure = nullptr;
};

// No exception may pass through HDF5.
herr_t read_object(hid_t, const char* name, const H5O_info_t* info, void* data) {
  auto& visit = *static_cast<Visit*>(data);
  try {
    const Handle object = own(H5Oopen(visit.file, name, H5P_DEFAULT), H5Oclose, "open it");
    read_attributes_of(object.id());
    if (info->type == H5O_TYPE_DATASET) DatasetReader(visit.file, name).require_readable();
    return 0;
  } catch (const Hdf5Error& error) {
    visit.failure = std::make_exception_ptr(Hdf5Error(fmt::format("/{}: {}", name, error.what())));
  } catch (...) {
    visit.failure = std::current_exception();
  }
  return -1;
}

}  // namespace

void read_everything(Hdf5Id file) {
  Visit visit{file};
  const herr_t status =
      H5Ovisit2(file, H5_INDEX_NAME, H5_ITER_NATIVE, read_object, &visit, H5O_INFO_BASIC);
  if (visit.failure) std::rethrow_exception(visit.failure);
  require(status, "list what is in it");
}

namespace {

// Uses the property that HDF5's h5clear sets; version 1.10 has no function for it.
Handle open_clearing_the_mark(const std::filesystem::path& path) {
  const Handle properties = file_access_properties(path);
  const hbool_t clear = true;
  require(H5Pset(properties.id(), "clear_status_flags", &clear), "clear the mark of writing");
  return own(H5Fopen(path.c_str(), H5F_ACC_RDWR, properties.id()), H5Fclose, "open the copy");
}

// Lists all columns of a group, including those that a later version has added.
std::vector<std::string> columns_in(Hdf5Id file, const std::string& group) {
  std::vector<std::string> columns;
  if (!exists(file, group)) return columns;
  for (const std::string& name : names_in(file, group)) {
    const std::string path = fmt::format("{}/{}", group, name);
    if (is_column(file, path)) columns.push_back(path);
  }
  return columns;
}

// Truncates all columns to the shortest one. Returns the number of columns that were longer.
template <class Row>
std::int64_t cut(Hdf5Id file, std::vector<Row>& rows) {
  const std::vector<std::string> columns = columns_in(file, std::string(table_of<Row>().group));
  for (const std::string& name : columns)
    rows.resize(std::min<std::size_t>(rows.size(), DatasetReader(file, name).held_rows()));
  std::int64_t longer = 0;
  for (const std::string& name : columns) {
    const std::vector<std::uint64_t> shape = DatasetReader(file, name).shape();
    std::vector<hsize_t> extent(shape.begin(), shape.end());
    if (extent.front() == rows.size()) continue;
    extent.front() = rows.size();
    const Handle dataset =
        own(H5Dopen2(file, name.c_str(), H5P_DEFAULT), H5Dclose, "open a column");
    require(H5Dset_extent(dataset.id(), extent.data()), "cut a column");
    ++longer;
  }
  return longer;
}

// A run that was killed while storing its models may have left one incomplete.
void drop_unfinished_models(Hdf5Id file) {
  if (!exists(file, "model")) return;
  Handle model = own(H5Gopen2(file, "model", H5P_DEFAULT), H5Gclose, "open /model");
  if (read_attribute(model.id(), "step") != AttributeValue(std::int64_t{0})) return;
  model.close("close /model");
  for (const char* group : {"model", "node_models", "client_models"})
    if (exists(file, group)) require(H5Ldelete(file, group, H5P_DEFAULT), "remove a model");
}

void mend(const std::filesystem::path& copy, ResultFile& killed, RepairReport& report) {
  Handle file = open_clearing_the_mark(copy);
  // The end of file that the superblock records may lie before data that was written later.
  require(H5Fincrement_filesize(file.id(), 0), "correct the file's length");
  for_each_table([&](auto rows) { report.cut_columns += cut(file.id(), killed.*rows); });
  report.cut_columns += cut(file.id(), killed.events) + cut(file.id(), killed.timing.links) +
                        cut(file.id(), killed.timing.critical_path) +
                        cut(file.id(), killed.timing.timeline);
  std::vector<StepValueRow> values;
  for (const StepRow& row : killed.steps) values.resize(values.size() + row.values.size());
  std::vector<EvaluationValueRow> added;
  for (const EvaluationRow& row : killed.evaluations)
    added.resize(added.size() + row.values.size());
  report.cut_columns += cut(file.id(), values) + cut(file.id(), added);
  report.steps = std::ssize(killed.steps);
  report.evaluations = std::ssize(killed.evaluations);
  drop_unfinished_models(file.id());
  renew_text(file.id(), "status", to_string(report.after));
  if (report.before != report.after) {
    renew_text(file.id(), "reason", "the run was killed; the file was repaired");
  }
  file.close("close the copy");
}

// Throws Hdf5Error unless the whole file can be read without SWMR.
void require_in_order(const std::filesystem::path& path) {
  const OpenFile open = open_for_reading(path);
  if (open.access != Access::kPlain) throw Hdf5Error("it can't be opened plainly");
  read_everything(open.file.id());
}

void copy_to(const base::PartFile& copy, const std::filesystem::path& original) {
  std::error_code error;
  std::filesystem::copy_file(original, copy.path(),
                             std::filesystem::copy_options::overwrite_existing, error);
  if (error)
    throw base::InputError(
        {.file = original.string(),
         .what = fmt::format("cannot make a copy beside it: {}", error.message())});
}

RepairReport repair_locked(const std::filesystem::path& path) {
  ResultFile killed = read_result(path);
  RepairReport report{.path = path,
                      .cleared_mark = is_marked(path),
                      .before = killed.summary.status,
                      .after = killed.summary.status,
                      .steps = std::ssize(killed.steps),
                      .evaluations = std::ssize(killed.evaluations)};
  if (report.after == Status::kRunning) report.after = Status::kInterrupted;
  report.changed = report.cleared_mark || report.before != report.after;
  if (!report.changed) {
    require_in_order(path);
    return report;
  }
  base::PartFile copy(path);
  copy_to(copy, path);
  mend(copy.path(), killed, report);
  require_in_order(copy.path());
  copy.commit();
  return report;
}

}  // namespace

RepairReport repair(const std::filesystem::path& path) {
  require_hdf5(path);
  const std::optional<LockFile> lock = LockFile::acquire(path);
  if (!lock) {
    throw base::InputError({.file = path.string(), .what = "a run is still writing this file"});
  }
  return repair(path, *lock);
}

RepairReport repair(const std::filesystem::path& path, const LockFile&) {
  const QuietErrors quiet;
  try {
    return repair_locked(path);
  } catch (const Hdf5Error& reason) {
    throw base::InputError({.file = path.string(),
                            .what = fmt::format("is too damaged to be repaired: {}", reason.what()),
                            .allowed = "move it away, and run its scenario again"});
  }
}

std::string to_string(const RepairReport& report) {
  const std::string rows =
      fmt::format("{} step rows, {} evaluations", report.steps, report.evaluations);
  if (!report.changed) {
    return fmt::format("{}: in order ({}, {}), nothing done", report.path.string(),
                       to_string(report.before), rows);
  }
  std::string text = fmt::format("{}:", report.path.string());
  if (report.cleared_mark) text += " cleared the mark of a killed writer;";
  if (report.cut_columns > 0)
    text += fmt::format(" cut {} incomplete columns;", report.cut_columns);
  if (report.before != report.after) {
    text += fmt::format(" status {} is now {};", to_string(report.before), to_string(report.after));
  }
  return text + " it has " + rows;
}

}  // namespace consim::results
