#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <memory>
#include <optional>
#include <vector>

#include "analysis/aligned_text.h"
#include "analysis/result_table.h"
#include "apps/command.h"
#include "apps/compared_runs.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/write_file.h"
#include "base/errors.h"
#include "base/files.h"
#include "models/files/npy_file.h"
#include "models/module_file.h"
#include "run/inputs/stored_run.h"
#include "scenarios/loading/load.h"
#include "sim/record/joint_file.h"
#include "sim/record/tensorboard_log.h"
#include "sim/results/metric_columns.h"
#include "sim/results/reader.h"

namespace consim::apps {
namespace {

namespace fs = std::filesystem;

struct ExportOptions {
  std::vector<std::string> results;
  std::string model, csv, hdf5, tensorboard;
  bool overwrite = false;
  std::optional<std::int64_t> node;
};

template <class Value>
Value input(const results::StoredModel& model, const char* name) {
  const results::Attribute* found = results::find(model.inputs, name);
  const auto* value = found == nullptr ? nullptr : std::get_if<Value>(&found->value);
  return value == nullptr ? Value{} : *value;
}

// A result has the weights of a TorchScript model, but not its code.
void read_module(const std::string& result, models::TorchScript& module) {
  constexpr std::size_t kMaxBytes = std::size_t{1} << 34;
  if (!fs::exists(module.file))
    module.file = run::StoredRun(results::read_description(result)).moved(module.file);
  print_note(fmt::format("consim: this export runs code: the TorchScript model {}", module.file));
  module.content =
      std::make_shared<const std::string>(base::read_text_file(module.file, kMaxBytes));
}

void write_script(const ExportOptions& options, const results::StoredModel& model) {
  const std::string& result = options.results.front();
  scenarios::Scenario scenario = described_in(result);
  auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  if (workload == nullptr)
    throw base::InputError({.file = result,
                            .what = "has no neural network, only a parameter vector",
                            .allowed = "export it as NAME.npz"});
  if (auto* module = std::get_if<models::TorchScript>(&workload->model))
    read_module(result, *module);
  const auto sizes = input<std::vector<double>>(model, "input_shape");
  models::DataShape shape;
  shape.input.assign(sizes.begin(), sizes.end());
  shape.outputs = input<std::int64_t>(model, "outputs");
  shape.text = input<bool>(model, "text");
  models::save_script(workload->model, shape, model.tensors, options.model);
}

// Prints the input normalization that users of the exported model must apply.
void print_normalization(const results::StoredModel& model) {
  const auto mean = input<std::vector<double>>(model, "input_mean");
  if (mean.empty()) return;
  const auto deviation = input<std::vector<double>>(model, "input_deviation");
  print_line("the model's inputs are (byte - mean) / deviation, per channel, with");
  print_line(fmt::format("  mean       {:.6g}", fmt::join(mean, ", ")));
  print_line(fmt::format("  deviation  {:.6g}", fmt::join(deviation, ", ")));
}

void export_model(const ExportOptions& options) {
  if (options.results.size() > 1)
    reject_option("--model", fmt::format("found {} results", options.results.size()),
                  "expected one, as the option names one file");
  const std::string ending = std::filesystem::path(options.model).extension().string();
  if (ending != ".npz" && ending != ".pt")
    throw base::InputError({.key = "--model",
                            .what = fmt::format("found \"{}\"", options.model),
                            .allowed = "expected NAME.npz for arrays, or NAME.pt for TorchScript"});
  if (!options.overwrite && std::filesystem::exists(options.model))
    base::refuse_file(options.model, "already exists; --overwrite replaces it");
  const results::StoredModel model = results::read_model(options.results.front(), options.node);
  if (ending == ".npz")
    models::write_npz(options.model, model.tensors, model.is_double);
  else
    write_script(options, model);
  print_line(fmt::format("{}  {}", options.model,
                         options.node ? fmt::format("model of node {}", *options.node)
                                      : fmt::format("averaged model of step {}", model.step)));
  print_normalization(model);
}

/// A result, and the folder that it is written to.
struct Target {
  fs::path result, folder;
};

// Assigns each result a subfolder named after it.
std::vector<Target> targets_in(const std::string& place, const std::vector<std::string>& given) {
  std::vector<Target> targets;
  for (const fs::path& result : result_paths(given)) {
    const fs::path folder = fs::path(place) / result.stem();
    const auto same = std::ranges::find(targets, folder, &Target::folder);
    if (same != targets.end())
      throw base::InputError({.file = result.string(),
                              .what = "has the same name as " + same->result.string(),
                              .allowed = "export them one by one, into different folders"});
    targets.push_back({result, folder});
  }
  return targets;
}

void make_folder(const fs::path& folder) {
  std::error_code failure;
  fs::create_directories(folder, failure);
  if (failure)
    base::refuse_file(folder.string(), "can't be created: " + failure.message(),
                      "a folder that exists or can be created");
}

// Calls write(target) for each result. Unreadable results found in folders are skipped.
template <class Write>
void export_each(const std::string& place, const std::vector<std::string>& given,
                 const Write& write) {
  std::vector<base::Problem> left_out;
  bool any = false;
  for (const Target& target : targets_in(place, given)) {
    const std::string result = target.result.string();
    std::error_code none;
    const bool has_folder = fs::exists(target.folder, none);
    try {
      write(target);
      any = true;
    } catch (const base::InputError& error) {
      const bool is_about_result = error.problems().front().file == result;
      if (!has_folder) fs::remove(target.folder, none);  // if it is empty
      if (!is_about_result || std::ranges::find(given, result) != given.end()) throw;
      left_out.insert(left_out.end(), error.problems().begin(), error.problems().end());
    }
  }
  if (!any && !left_out.empty()) throw base::InputError(left_out);
  for (const base::Problem& problem : left_out)
    print_note("consim: left out: " + to_string(problem));
}

// The files get their final names only after all of them are written.
void export_csv(const ExportOptions& options) {
  export_each(options.csv, options.results, [&](const Target& target) {
    std::vector<std::string> names;
    std::deque<NewFile> files;
    results::read_in_pieces(target.result, [&](const results::ResultFile& piece) {
      make_folder(target.folder);
      for (const analysis::CsvTable& table : analysis::csv_tables(piece)) {
        const std::string name = table.name + ".csv";
        if (names.empty() || names.back() != name) {
          names.push_back(name);
          files.emplace_back((target.folder / name).string(), options.overwrite).stream()
              << table.names;
        }
        files.back().stream() << table.rows;
      }
    });
    for (NewFile& file : files) file.finish();
    print_line(fmt::format("{}  {}", target.folder.string(), fmt::join(names, ", ")));
  });
}

// Writes all runs to one file, with the keys in which they differ.
void export_hdf5(const ExportOptions& options) {
  if (!options.overwrite && fs::exists(options.hdf5))
    base::refuse_file(options.hdf5, "already exists; --overwrite replaces it");
  std::vector<ComparedRun> runs = read_runs(options.results, {"name", "seed"});
  std::error_code none;
  for (const ComparedRun& run : runs)
    if (fs::equivalent(run.file.summary.path, options.hdf5, none))
      base::refuse_file(options.hdf5, "is one of the results", "expected another file");
  record::JointRuns joint;
  const scenarios::FormerValues former = former_values(runs);
  std::vector<std::string> keys = different_keys(runs);
  keys.insert(keys.begin(), {"name", "seed"});
  for (const std::string& key : keys) {
    record::JointKey& added = joint.keys.emplace_back(key);
    for (const ComparedRun& run : runs)
      added.values.push_back(former.respelled(key, scenarios::value_of(run.scenario, key)));
  }
  record::JointKey& calculations = joint.keys.emplace_back("numerics_version");
  for (ComparedRun& run : runs) {
    calculations.values.push_back(std::to_string(run.file.summary.attributes.numerics_version));
    joint.files.push_back(std::move(run.file));
  }
  record::write_joint_file(options.hdf5, joint);
  if (constexpr std::size_t kListed = 8; keys.size() > kListed + 1) {
    keys[kListed] = fmt::format("and {} more keys", keys.size() - kListed);
    keys.resize(kListed + 1);
  }
  print_line(fmt::format("{}  {}: {}", options.hdf5,
                         analysis::count_text(joint.files.size(), "run"), fmt::join(keys, ", ")));
}

// TensorBoard would merge a second log in the same folder with the first.
void require_no_log(const fs::path& folder, bool overwrite) {
  std::vector<fs::path> logs;
  for (const fs::directory_entry& entry : fs::directory_iterator(folder))
    if (entry.path().filename().string().find("tfevents") != std::string::npos)
      logs.push_back(entry.path());
  if (!logs.empty() && !overwrite)
    base::refuse_file(logs.front().string(), "already exists",
                      "another folder, or --overwrite, which removes it");
  for (const fs::path& log : logs) fs::remove(log);
}

void export_tensorboard(const ExportOptions& options) {
  export_each(options.tensorboard, options.results, [&](const Target& target) {
    const results::ResultFile file =
        results::read_result(target.result, results::Contents::kWithoutEvents);
    make_folder(target.folder);
    require_no_log(target.folder, options.overwrite);
    record::TensorBoardLog log(target.folder, {.scenario = file.scenario});
    log.name_metrics(file.metrics, results::has_logged_metrics(file));
    log.append(file.steps, file.evaluations, file.metric_rows);
    if (log.failed()) base::refuse_file(target.folder.string(), "can't be written to");
    print_line(target.folder.string());
  });
  print_line("to view them: tensorboard --logdir " + options.tensorboard);
}

int export_results(const ExportOptions& options) {
  if (options.model.empty() && options.csv.empty() && options.hdf5.empty() &&
      options.tensorboard.empty())
    reject_option("export", "nothing to write", "--csv, --hdf5, --tensorboard or --model");
  if (!options.model.empty()) export_model(options);
  if (!options.csv.empty()) export_csv(options);
  if (!options.hdf5.empty()) export_hdf5(options);
  if (!options.tensorboard.empty()) export_tensorboard(options);
  return kDone;
}

}  // namespace

Command export_command(CLI::App& program) {
  const auto options = std::make_shared<ExportOptions>();
  CLI::App* app = program.add_subcommand(
      "export", "Export results as CSV, HDF5 or TensorBoard logs, or export a trained model");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("--csv", options->csv,
                  "output folder; each result gets a subfolder with steps.csv and other tables");
  app->add_option("--hdf5", options->hdf5,
                  "output file with the curves of all results in one table, for xarray or h5py");
  app->add_option("--tensorboard", options->tensorboard,
                  "output folder for TensorBoard event files, which other tools can also import");
  app->add_option(
      "--model", options->model,
      "output file for the trained model of a run with output.models: NAME.npz for arrays, "
      "NAME.pt for TorchScript");
  app->add_option("--node", options->node,
                  "export this node's model instead of the averaged model");
  app->add_flag("--overwrite", options->overwrite, "replace existing files");
  app->footer(
      "Examples:\n"
      "  consim export results/ --tensorboard boards\n"
      "  consim export results/ --hdf5 all.h5\n"
      "  consim export ring.h5 --csv tables\n"
      "  consim run quickstart --set output.models=averaged -o trained.h5\n"
      "  consim export trained.h5 --model trained.npz");
  return {app, [options] { return export_results(*options); }};
}

}  // namespace consim::apps
