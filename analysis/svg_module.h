// The function table that libconsim_svg.so exports as `consim_svg_module`. librsvg pulls in about
// thirty other libraries, so it is loaded only when a figure is converted.
#pragma once

#include <string>

namespace consim::analysis {

/// Both converters return the file's bytes, and throw std::runtime_error for invalid SVG.
struct SvgModule {
  std::string (*consim_version)();
  std::string (*to_pdf)(const std::string& svg);
  std::string (*to_png)(const std::string& svg);  ///< at 300 dpi
};

}  // namespace consim::analysis
