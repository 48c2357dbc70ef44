#include "apps/write_file.h"

#include <filesystem>
#include <utility>

#include "analysis/svg_module.h"
#include "base/errors.h"
#include "models/module_file.h"

namespace consim::apps {
namespace {

std::string free_name(std::string path, bool overwrite) {
  if (!overwrite && std::filesystem::exists(path))
    throw base::InputError(base::Problem{
        .file = path, .what = "already exists", .allowed = "another name, or --overwrite"});
  return path;
}

}  // namespace

NewFile::NewFile(std::string path, bool overwrite)
    : path_(std::move(path)),
      part_(free_name(path_, overwrite)),
      stream_(part_.path(), std::ios::binary) {}

void NewFile::finish() {
  if (!stream_.flush())
    throw base::InputError(base::Problem{.file = path_,
                                         .what = "can't be written",
                                         .allowed = "a folder that exists, with space left"});
  part_.commit();
}

void write_file(const std::string& path, const std::string& text, bool overwrite) {
  write_file(path, [&](std::ostream& file) { file << text; }, overwrite);
}

void write_file(const std::string& path, const std::function<void(std::ostream&)>& write,
                bool overwrite) {
  NewFile file(path, overwrite);
  write(file.stream());
  file.finish();
}

namespace {

std::string ending_of(const std::string& path) {
  return std::filesystem::path(path).extension().string();
}

}  // namespace

void require_figure_name(const std::string& option, const std::string& path) {
  const std::string ending = ending_of(path);
  if (ending == ".svg" || ending == ".pdf" || ending == ".png") return;
  throw base::InputError({.key = option,
                          .what = "found \"" + path + "\"",
                          .allowed = "a name that ends in .pdf, .svg or .png"});
}

void write_figure(const std::string& path, const std::string& svg, bool overwrite) {
  const std::string ending = ending_of(path);
  if (ending == ".svg") {
    write_file(path, svg, overwrite);
    return;
  }
  const auto& module = models::open_module<analysis::SvgModule>(
      {.name = "libconsim_svg.so", .table = "consim_svg_module", .what = "librsvg is"});
  write_file(path, ending == ".pdf" ? module.to_pdf(svg) : module.to_png(svg), overwrite);
}

}  // namespace consim::apps
