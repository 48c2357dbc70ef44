#include "run/results/exports.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <memory>
#include <ostream>

#include "analysis/new_file.h"
#include "analysis/result_table.h"
#include "analysis/svg_module.h"
#include "analysis/timeline.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/numerics_version.h"
#include "base/option_names.h"
#include "models/files/npy_file.h"
#include "models/module_file.h"
#include "run/inputs/scenario_source.h"
#include "run/inputs/shareable.h"
#include "run/inputs/stored_run.h"
#include "run/results/grouping.h"
#include "run/results/pytorch_method.h"
#include "scenarios/loading/load.h"
#include "sim/record/joint_file.h"
#include "sim/record/tensorboard_log.h"
#include "sim/results/metric_columns.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

template <class Value>
Value model_input(const results::StoredModel& model, const char* name) {
  const results::Attribute* found = results::find(model.inputs, name);
  const auto* value = found == nullptr ? nullptr : std::get_if<Value>(&found->value);
  return value == nullptr ? Value{} : *value;
}

// A result has the weights of a TorchScript model, but not its code.
void read_module(const std::string& result, models::TorchScript& module, const Notify& note) {
  constexpr std::size_t kMaxBytes = std::size_t{1} << 34;
  if (!fs::exists(module.file))
    module.file = StoredRun(results::read_description(result)).moved(module.file);
  note(fmt::format("this export runs code: the TorchScript model {}", module.file));
  module.content =
      std::make_shared<const std::string>(base::read_text_file(module.file, kMaxBytes));
}

void export_script(const ExportRequest& request, const results::StoredModel& model,
                   const Notify& note) {
  const std::string& result = request.results.front();
  scenarios::Scenario scenario =
      scenarios::stored_scenario(results::read_description(result).scenario, result);
  auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  if (workload == nullptr)
    throw base::InputError({.file = result,
                            .what = "has no neural network, only a parameter vector",
                            .allowed = "export it as NAME.npz"});
  if (std::holds_alternative<models::GivenNetwork>(workload->model))
    base::refuse_file(result,
                      "has the weights of a model that was passed from Python, but not its code",
                      "export them as NAME.npz, or load them with Result.state_dict()");
  if (auto* module = std::get_if<models::TorchScript>(&workload->model))
    read_module(result, *module, note);
  const auto sizes = model_input<std::vector<double>>(model, "input_shape");
  models::DataShape shape;
  shape.input.assign(sizes.begin(), sizes.end());
  shape.outputs = model_input<std::int64_t>(model, "outputs");
  shape.text = model_input<bool>(model, "text");
  models::save_script(workload->model, shape, model.tensors, request.model);
}

void export_model(const ExportRequest& request, const Notify& note, Exported& done) {
  if (request.results.size() > 1)
    throw base::InputError({.key = base::spelled({"--model", "model"}),
                            .what = fmt::format("found {} results", request.results.size()),
                            .allowed = "expected one, since a file holds one model"});
  const std::string ending = std::filesystem::path(request.model).extension().string();
  if (ending != ".npz" && ending != ".pt")
    throw base::InputError({.key = base::spelled({"--model", "model"}),
                            .what = fmt::format("found \"{}\"", request.model),
                            .allowed = "expected NAME.npz for arrays, or NAME.pt for TorchScript"});
  analysis::require_new_file(request.model, request.overwrite);
  const results::StoredModel model = results::read_model(request.results.front(), request.node);
  if (ending == ".npz")
    models::write_npz(request.model, model.tensors, model.is_double);
  else
    export_script(request, model, note);
  done.step = model.step;
  done.input_mean = model_input<std::vector<double>>(model, "input_mean");
  done.input_deviation = model_input<std::vector<double>>(model, "input_deviation");
}

// A result knows the size of its data, which may be gone or may have come from Python.
std::string method_of(const std::string& file, const Notify& note) {
  std::vector<std::string> notes;
  std::optional<double> steps_per_epoch;
  scenarios::Scenario scenario;
  if (is_result_file(file)) {
    const results::ResultFile result = results::read_groups(file, {"steps"});
    if (!result.steps.empty() && result.steps.back().step > 0)
      steps_per_epoch = static_cast<double>(result.steps.back().step) / result.steps.back().epoch;
    scenario = StoredRun(result).scenario();
    if (result.summary.attributes.numerics_version != base::kNumericsVersion)
      notes.push_back(file + " has another numerics version; the method is the current one");
  } else {
    scenario = load_any(file, {}, notes, note);
  }
  std::string text = pytorch_method(scenario, steps_per_epoch);
  if (std::get<scenarios::NetworkWorkload>(scenario.workload).precision !=
      models::Precision::kFloat32)
    notes.emplace_back(
        "workload.precision belongs to the forward pass, so set it in your own loop");
  std::ranges::for_each(notes, note);
  return text;
}

void export_method(const ExportRequest& request, const Notify& note) {
  const std::string option = base::spelled({"--pytorch", "pytorch"});
  if (request.results.size() > 1)
    throw base::InputError({.key = option,
                            .what = fmt::format("found {} sources", request.results.size()),
                            .allowed = "expected one, since a file holds one method"});
  if (!request.pytorch.ends_with(".py"))
    throw base::InputError({.key = option,
                            .what = fmt::format("found \"{}\"", request.pytorch),
                            .allowed = "expected NAME.py"});
  analysis::write_file(request.pytorch, method_of(request.results.front(), note),
                       request.overwrite);
}

/// A result, and the folder that it is written to.
struct ExportTarget {
  fs::path result, folder;
};

// Assigns each result a subfolder named after it.
std::vector<ExportTarget> export_targets(const std::string& place,
                                         const std::vector<std::string>& given) {
  std::vector<ExportTarget> targets;
  for (const fs::path& result : result_paths(given)) {
    const fs::path folder = fs::path(place) / result.stem();
    const auto same = std::ranges::find(targets, folder, &ExportTarget::folder);
    if (same != targets.end())
      throw base::InputError({.file = result.string(),
                              .what = "has the same name as " + same->result.string(),
                              .allowed = "export them one by one, into different folders"});
    targets.push_back({result, folder});
  }
  return targets;
}

void make_export_folder(const fs::path& folder) {
  std::error_code failure;
  fs::create_directories(folder, failure);
  if (failure)
    base::refuse_file(folder.string(), "can't be created: " + failure.message(),
                      "choose a folder that exists or can be created");
}

// Calls write(target) for each result. Unreadable results found in folders are skipped.
template <class Write>
void export_each(const std::string& place, const std::vector<std::string>& given,
                 const Notify& note, const Write& write) {
  std::vector<base::Problem> left_out;
  bool any = false;
  for (const ExportTarget& target : export_targets(place, given)) {
    const std::string result = target.result.string();
    std::error_code none;
    const bool has_folder = fs::exists(target.folder, none);
    try {
      write(target);
      any = true;
    } catch (const base::InputError& error) {
      const bool is_about_result = error.problems().front().file == result;
      if (!has_folder) fs::remove(target.folder, none);  // if it is empty
      if (!is_about_result || std::ranges::contains(given, result)) throw;
      left_out.insert(left_out.end(), error.problems().begin(), error.problems().end());
    }
  }
  if (!any && !left_out.empty()) throw base::InputError(left_out);
  for (const base::Problem& problem : left_out) note("left out: " + to_string(problem));
}

// The files get their final names only after all of them are written.
void export_csv(const ExportRequest& request, const Notify& note, Exported& done) {
  export_each(request.csv, request.results, note, [&](const ExportTarget& target) {
    std::vector<std::string> names;
    std::deque<analysis::NewFile> files;
    results::read_in_pieces(target.result, [&](const results::ResultFile& piece) {
      make_export_folder(target.folder);
      for (const analysis::CsvTable& table : analysis::csv_tables(piece)) {
        const std::string name = table.name + ".csv";
        if (names.empty() || names.back() != name) {
          names.push_back(name);
          files.emplace_back((target.folder / name).string(), request.overwrite).stream()
              << table.names;
        }
        files.back().stream() << table.rows;
      }
    });
    for (analysis::NewFile& file : files) file.finish();
    done.tables.push_back({target.folder.string(), names});
  });
}

// Writes all runs to one file, with the keys in which they differ.
void export_hdf5(const ExportRequest& request, const Notify& note, Exported& done) {
  std::vector<ComparedRun> runs = read_runs(request.results, {"name", "seed"}, note);
  std::error_code none;
  for (const ComparedRun& run : runs)
    if (fs::equivalent(run.file.summary.path, request.hdf5, none))
      base::refuse_file(request.hdf5, "is one of the results", "expected another file");
  record::JointRuns joint;
  std::vector<std::string> keys = different_keys(runs);
  keys.insert(keys.begin(), {"name", "seed"});
  for (const std::string& key : keys) {
    record::JointKey& added = joint.keys.emplace_back(key);
    for (const ComparedRun& run : runs)
      added.values.push_back(scenarios::value_of(run.scenario, key));
    added.values = with_short_paths(std::move(added.values));
  }
  record::JointKey& calculations = joint.keys.emplace_back("numerics_version");
  for (ComparedRun& run : runs) {
    calculations.values.push_back(std::to_string(run.file.summary.attributes.numerics_version));
    joint.files.push_back(std::move(run.file));
  }
  record::write_joint_file(request.hdf5, joint);
  done.runs = joint.files.size();
  done.keys = keys;
}

// TensorBoard would merge a second log in the same folder with the first.
void require_no_log(const fs::path& folder, bool overwrite) {
  std::vector<fs::path> logs;
  for (const fs::directory_entry& entry : fs::directory_iterator(folder))
    if (entry.path().filename().string().find("tfevents") != std::string::npos)
      logs.push_back(entry.path());
  if (!logs.empty() && !overwrite)
    base::refuse_file(logs.front().string(), "already exists",
                      "choose another folder, or pass " + base::spelled(base::kOverwriteOption) +
                          ", which removes it");
  for (const fs::path& log : logs) fs::remove(log);
}

void export_tensorboard(const ExportRequest& request, const Notify& note, Exported& done) {
  export_each(request.tensorboard, request.results, note, [&](const ExportTarget& target) {
    results::ResultFile file =
        results::read_result(target.result, results::Contents::kWithoutEvents);
    make_shareable(file);
    make_export_folder(target.folder);
    require_no_log(target.folder, request.overwrite);
    record::TensorBoardLog log(target.folder, {.scenario = file.scenario});
    log.name_metrics(file.metrics, results::has_logged_metrics(file));
    log.append(file.steps, file.evaluations, file.metric_rows);
    if (log.failed())
      base::refuse_file(target.folder.string(), "can't be written to",
                        "choose a writable folder that has space left");
    done.logs.push_back(target.folder.string());
  });
}

}  // namespace

Exported export_results(const ExportRequest& request, const Notify& note) {
  if (request.model.empty() && request.csv.empty() && request.hdf5.empty() &&
      request.tensorboard.empty() && request.pytorch.empty())
    throw base::InputError(
        {.key = "export",
         .what = "there is nothing to write",
         .allowed = base::spelled({"pass --csv, --hdf5, --tensorboard, --model or --pytorch",
                                   "pass csv=, hdf5=, tensorboard=, model= or pytorch="})});
  if (request.node && request.model.empty())
    note(base::no_effect({base::spelled({"--node", "node"})}, "no model is exported"));
  if (!request.hdf5.empty()) analysis::require_new_file(request.hdf5, request.overwrite);
  Exported done;
  if (!request.pytorch.empty()) export_method(request, note);
  if (!request.model.empty()) export_model(request, note, done);
  if (!request.csv.empty()) export_csv(request, note, done);
  if (!request.hdf5.empty()) export_hdf5(request, note, done);
  if (!request.tensorboard.empty()) export_tensorboard(request, note, done);
  return done;
}

results::ResultFile read_traced(const std::string& result) {
  results::ResultFile file = results::read_result(result);
  if (file.events.empty())
    base::refuse_file(result, "has no trace",
                      base::spelled({"run it with --set output.trace=true",
                                     R"(run it with set={"output.trace": True})"}));
  return file;
}

std::size_t export_trace(const std::string& result, const std::string& output, bool overwrite) {
  const results::ResultFile file = read_traced(result);
  analysis::NewFile trace(output, overwrite);
  analysis::write_trace(file, trace.stream());
  trace.finish();
  return file.events.size();
}

void require_figure_name(const std::string& option, const std::string& path) {
  const std::string ending = fs::path(path).extension().string();
  if (ending == ".svg" || ending == ".pdf" || ending == ".png") return;
  throw base::InputError({.key = option,
                          .what = "found \"" + path + "\"",
                          .allowed = "expected a name that ends in .pdf, .svg or .png"});
}

void write_figure(const std::string& path, const std::string& svg, bool overwrite) {
  const std::string ending = fs::path(path).extension().string();
  if (ending == ".svg") {
    analysis::write_file(path, svg, overwrite);
    return;
  }
  const auto& module = models::open_module<analysis::SvgModule>(
      {.name = "libconsim_svg.so", .table = "consim_svg_module", .what = "librsvg is"});
  analysis::write_file(path, ending == ".pdf" ? module.to_pdf(svg) : module.to_png(svg), overwrite);
}

}  // namespace consim::run
