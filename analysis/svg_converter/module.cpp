// Implements svg_module.h as libconsim_svg.so, by rendering with librsvg onto cairo surfaces.
#include <cairo-pdf.h>
#include <librsvg/rsvg.h>

#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <stdexcept>

#include "analysis/svg_module.h"
#include "base/shared_library.h"

namespace consim::analysis {
namespace {

using Handle = std::unique_ptr<RsvgHandle, decltype(&g_object_unref)>;
using Surface = std::unique_ptr<cairo_surface_t, decltype(&cairo_surface_destroy)>;
using Context = std::unique_ptr<cairo_t, decltype(&cairo_destroy)>;

constexpr double kPixelsPerInch = 300, kPointsPerInch = 72, kUnitsPerInch = 96;

std::string consim_version() { return CONSIM_VERSION; }

cairo_status_t append(void* text, const unsigned char* bytes, unsigned count) {
  static_cast<std::string*>(text)->append(reinterpret_cast<const char*>(bytes), count);
  return CAIRO_STATUS_SUCCESS;
}

struct Size {
  double width = 0, height = 0;  ///< inches
};

// Uses the font that packages bundle for systems without fonts.
void find_fonts() {
  const std::filesystem::path file =
      base::own_file().parent_path() / "../../share/consim/fonts.conf";
  if (std::filesystem::exists(file)) setenv("FONTCONFIG_FILE", file.c_str(), 0);
}

Handle parse(const std::string& svg) {
  find_fonts();
  GError* error = nullptr;
  Handle handle(
      rsvg_handle_new_from_data(reinterpret_cast<const guint8*>(svg.data()), svg.size(), &error),
      g_object_unref);
  if (handle) {
    rsvg_handle_set_dpi(handle.get(), kUnitsPerInch);
    return handle;
  }
  const std::string what = error->message;
  g_error_free(error);
  throw std::runtime_error("librsvg: " + what);
}

Size size_of(RsvgHandle* handle) {
  Size size;
  if (rsvg_handle_get_intrinsic_size_in_pixels(handle, &size.width, &size.height) == FALSE)
    throw std::runtime_error("librsvg: the SVG has no size");
  return {size.width / kUnitsPerInch, size.height / kUnitsPerInch};
}

void render(RsvgHandle* handle, cairo_surface_t* surface, const Size& size) {
  const Context context(cairo_create(surface), cairo_destroy);
  const RsvgRectangle whole{0, 0, size.width, size.height};
  GError* error = nullptr;
  if (rsvg_handle_render_document(handle, context.get(), &whole, &error) != FALSE) return;
  const std::string what = error->message;
  g_error_free(error);
  throw std::runtime_error("librsvg: " + what);
}

// Sets a fixed creation date, so that the output is reproducible.
std::string to_pdf(const std::string& svg) {
  const Handle handle = parse(svg);
  const auto [width, height] = size_of(handle.get());
  const Size points{width * kPointsPerInch, height * kPointsPerInch};
  std::string bytes;
  const Surface surface(
      cairo_pdf_surface_create_for_stream(append, &bytes, points.width, points.height),
      cairo_surface_destroy);
  cairo_pdf_surface_set_metadata(surface.get(), CAIRO_PDF_METADATA_CREATE_DATE,
                                 "2000-01-01T00:00:00Z");
  render(handle.get(), surface.get(), points);
  cairo_surface_finish(surface.get());
  return bytes;
}

std::string to_png(const std::string& svg) {
  const Handle handle = parse(svg);
  const auto [width, height] = size_of(handle.get());
  const Size pixels{width * kPixelsPerInch, height * kPixelsPerInch};
  const Surface surface(
      cairo_image_surface_create(CAIRO_FORMAT_ARGB32, static_cast<int>(std::lround(pixels.width)),
                                 static_cast<int>(std::lround(pixels.height))),
      cairo_surface_destroy);
  render(handle.get(), surface.get(), pixels);
  std::string bytes;
  cairo_surface_write_to_png_stream(surface.get(), append, &bytes);
  return bytes;
}

}  // namespace
}  // namespace consim::analysis

extern "C" {
__attribute__((visibility("default"))) extern const consim::analysis::SvgModule consim_svg_module;
const consim::analysis::SvgModule consim_svg_module = {
    .consim_version = consim::analysis::consim_version,
    .to_pdf = consim::analysis::to_pdf,
    .to_png = consim::analysis::to_png,
};
}
