#include "apps/write_file.h"

#include <filesystem>

#include "analysis/svg_module.h"
#include "base/errors.h"
#include "models/module_file.h"

namespace consim::apps {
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
                          .allowed = "expected a name that ends in .pdf, .svg or .png"});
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
