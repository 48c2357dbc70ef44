#include "python/engine/program.h"

#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <string>
#include <utility>
#include <vector>

#include "analysis/svg_module.h"
#include "apps/mpi/mpi_module.h"
#include "apps/program.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/option_names.h"
#include "models/download.h"
#include "models/module_file.h"
#include "models/subwords.h"
#include "python/engine/arrays.h"
#include "python/engine/data.h"
#include "python/engine/values.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/examples.h"

namespace consim::python {
namespace {

std::string consim_version() { return run::program_version(); }

// Requires the GIL.
nb::object function_named(const char* part) {
  return nb::module_::import_("consim.program").attr(part);
}

// Calls a function of python/consim/program.py, from any thread.
template <class Result, class... Arguments>
Result from_python(const char* part, Arguments&&... arguments) {
  const nb::gil_scoped_acquire lock;
  try {
    const nb::object result = function_named(part)(std::forward<Arguments>(arguments)...);
    if constexpr (!std::is_void_v<Result>) return nb::cast<Result>(result);
  } catch (const nb::python_error& error) {
    rethrow_for_caller(error);
  }
}

void write_script(const models::NetworkConfig& network, const models::DataShape& data,
                  const std::vector<base::NamedArray>& tensors, const std::string& file) {
  const nb::gil_scoped_acquire lock;
  nb::dict arrays;
  for (const base::NamedArray& tensor : tensors)
    arrays[tensor.name.c_str()] = array_of(tensor.values, tensor.shape);
  base::PartFile part(file);
  from_python<void>("write_script", to_python(models::network_format().write(network)), data.input,
                    data.outputs, arrays, part.path().string());
  part.commit();
}

const models::TorchModule kTorch = {
    .consim_version = consim_version,
    .torch_version = [] { return from_python<std::string>("torch_version"); },
    .make_network_learner =
        [](const models::NetworkLearnerConfig& config, models::Dataset data) {
          const nb::gil_scoped_acquire lock;
          try {
            return make_built_in(function_named("make_task"), config, std::move(data));
          } catch (const nb::python_error& error) {
            rethrow_for_caller(error);
          }
        },
    .write_script = write_script,
    .usable_gpus = [] { return from_python<std::vector<std::string>>("usable_gpus"); },
};

const models::DownloadModule kDownloads = {
    .consim_version = consim_version,
    .fetch =
        [](const models::Download& what) {
          const nb::gil_scoped_acquire lock;
          const auto found = from_python<nb::object>("fetch", what.address, what.file + ".part",
                                                     nb::cpp_function(what.progress));
          models::DownloadAttempt attempt;
          attempt.error = nb::cast<std::string>(found.attr("error"));
          attempt.is_network_error = nb::cast<bool>(found.attr("is_network_error"));
          attempt.status = nb::cast<int>(found.attr("status"));
          attempt.has_length = nb::cast<bool>(found.attr("has_length"));
          attempt.retry_after = nb::cast<std::string>(found.attr("retry_after"));
          return attempt;
        },
    .md5_of = [](const std::string& file) { return from_python<std::string>("md5_of", file); },
};

const models::SubwordsModule kSubwords = {
    .consim_version = consim_version,
    .method = [] { return from_python<std::string>("subword_method"); },
    .learn =
        [](const std::vector<std::string>& texts, int size) {
          const nb::gil_scoped_acquire lock;
          const auto model = from_python<nb::bytes>("learn_subwords", texts, size);
          return std::string(model.c_str(), model.size());
        },
    .split =
        [](const std::string& model, const std::vector<std::string>& lines) {
          const nb::gil_scoped_acquire lock;
          auto [tokens, pieces] =
              from_python<std::pair<std::vector<models::Tokens>, std::vector<nb::bytes>>>(
                  "split_into_subwords", nb::bytes(model.data(), model.size()), lines);
          models::SubwordTexts texts;
          texts.lines = std::move(tokens);
          for (const nb::bytes& piece : pieces)
            texts.pieces.emplace_back(piece.c_str(), piece.size());
          return texts;
        },
};

// Converts an SVG figure to another format.
std::string converted(const char* part, const std::string& svg) {
  const nb::gil_scoped_acquire lock;
  const auto bytes = from_python<nb::bytes>(part, svg);
  return {bytes.c_str(), bytes.size()};
}

const analysis::SvgModule kSvgModule = {
    .consim_version = consim_version,
    .to_pdf = [](const std::string& svg) { return converted("to_pdf", svg); },
    .to_png = [](const std::string& svg) { return converted("to_png", svg); },
};

// The pip build has no MPI, and installing it wouldn't help.
const apps::MpiModule kWithoutMpi = {
    .consim_version = consim_version,
    .begin = []() -> apps::Rank {
      throw base::InputError(base::Problem{
          .what = "consim run was started as one of several MPI processes, but only the native "
                  "build can distribute one run (docs/install.md)",
          .allowed = "start a single process, or share the runs of a sweep with consim batch"});
    },
    .end = nullptr,
    .send = nullptr,
    .receive = nullptr,
};

int run_program(std::vector<std::string> words, std::vector<std::string> itself) {
  apps::own_program() = {.file = itself[0], .words = std::move(itself), .fork_with_pytorch = [] {
                           return from_python<int>("fork_with_pytorch");
                         }};
  apps::own_program().benchmark = [](const std::string& device, int nodes, int steps) {
    return from_python<bool>("benchmark", device, nodes, steps);
  };
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  const nb::gil_scoped_release others;
  base::g_front_end = base::FrontEnd::kCommand;
  const int code = apps::run_program(static_cast<int>(words.size()), arguments.data());
  base::g_front_end = base::FrontEnd::kPython;
  return code;
}

}  // namespace

void rethrow_for_caller(const nb::python_error& error) {
  if (base::g_front_end == base::FrontEnd::kPython &&
      !error.matches(nb::module_::import_("consim").attr("InputError")))
    throw;
  throw base::InputError(base::Problem{.what = nb::cast<std::string>(nb::str(error.value()))});
}

void bind_program(nb::module_& module) {
  using namespace nb::literals;
  models::provide_module("consim_torch_module", &kTorch);
  models::provide_module("consim_download_module", &kDownloads);
  models::provide_module("consim_subwords_module", &kSubwords);
  models::provide_module("consim_svg_module", &kSvgModule);
  models::provide_module("consim_mpi_module", &kWithoutMpi);
  module.def("example_names", &scenarios::example_names);
  module.def(
      "main",
      [](const std::vector<nb::bytes>& encoded, std::vector<std::string> itself) {
        std::vector<std::string> words;  // file names needn't be UTF-8
        words.reserve(encoded.size());
        for (const nb::bytes& word : encoded) words.emplace_back(word.c_str(), word.size());
        return run_program(std::move(words), std::move(itself));
      },
      "words"_a, "itself"_a);
}

}  // namespace consim::python
