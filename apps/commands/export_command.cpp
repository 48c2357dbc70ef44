#include <fmt/format.h>

#include <memory>
#include <string>
#include <vector>

#include "analysis/aligned_text.h"
#include "apps/command.h"
#include "apps/terminal/print.h"
#include "base/joined.h"
#include "run/results/exports.h"

namespace consim::apps {
namespace {

void print_exported_model(const run::ExportRequest& request, const run::Exported& done) {
  print_line(fmt::format("{}  {}", request.model,
                         request.node ? fmt::format("model of node {}", *request.node)
                                      : fmt::format("averaged model of step {}", done.step)));
  if (done.input_mean.empty()) return;
  print_line("the model's inputs are (byte - mean) / deviation, per channel, with");
  print_line(fmt::format("  mean       {}", base::joined(done.input_mean, ", ", "{:.6g}")));
  print_line(fmt::format("  deviation  {}", base::joined(done.input_deviation, ", ", "{:.6g}")));
}

void print_joint_file(const std::string& file, std::size_t runs, std::vector<std::string> keys) {
  if (constexpr std::size_t kListed = 8; keys.size() > kListed + 1) {
    keys[kListed] = fmt::format("and {} more keys", keys.size() - kListed);
    keys.resize(kListed + 1);
  }
  print_line(
      fmt::format("{}  {}: {}", file, analysis::count_text(runs, "run"), base::joined(keys, ", ")));
}

int print_exports(const run::ExportRequest& request) {
  const run::Exported done = export_results(request, print_one_note);
  if (!request.pytorch.empty())
    print_line(request.pytorch + "  its first lines show how to use it");
  if (!request.model.empty()) print_exported_model(request, done);
  for (const auto& [folder, names] : done.tables)
    print_line(fmt::format("{}  {}", folder, base::joined(names, ", ")));
  if (!request.hdf5.empty()) print_joint_file(request.hdf5, done.runs, done.keys);
  for (const std::string& folder : done.logs) print_line(folder);
  if (!done.logs.empty()) print_line("to view them: tensorboard --logdir " + request.tensorboard);
  return kDone;
}

}  // namespace

Command export_command(CLI::App& program) {
  const auto options = std::make_shared<run::ExportRequest>();
  CLI::App* app = program.add_subcommand(
      "export",
      "Export results as CSV, HDF5 or TensorBoard logs, or export a trained model or a method");
  app->add_option("results", options->results,
                  "result files, or folders of them; with --pytorch, one result or scenario")
      ->required();
  app->add_option("--csv", options->csv,
                  "output folder; each result gets a subfolder with steps.csv and other tables");
  app->add_option("--hdf5", options->hdf5,
                  "output file with the curves of all results in one table, for xarray or h5py");
  app->add_option("--tensorboard", options->tensorboard,
                  "output folder for TensorBoard event files, which other tools can also import");
  app->add_option("--model", options->model,
                  "output file for the trained model: NAME.npz for arrays, "
                  "NAME.pt for TorchScript");
  app->add_option(
      "--pytorch", options->pytorch,
      "output file NAME.py, which trains with the method under torchrun, without consim");
  app->add_option("--node", options->node,
                  "export this node's model instead of the averaged model");
  app->add_flag("--overwrite", options->overwrite, "replace existing files");
  app->footer(
      "Examples:\n"
      "  consim export results/ --tensorboard boards\n"
      "  consim export results/ --hdf5 all.h5\n"
      "  consim export ring.h5 --csv tables\n"
      "  consim run quickstart -o trained.h5\n"
      "  consim export trained.h5 --model trained.npz\n"
      "  consim export quickstart --pytorch method.py");
  return {app, [options] { return print_exports(*options); }};
}

}  // namespace consim::apps
