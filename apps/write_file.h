// Atomic writing of text files and figures.
#pragma once

#include <string>

#include "analysis/new_file.h"

namespace consim::apps {

using analysis::write_file;

// Figures are written in the format of the file extension: .svg directly, .pdf and .png via
// librsvg.
//
//   require_figure_name("-o", "figure.pdf");
//   write_figure("figure.pdf", draw(chart), false);

/// Throws InputError for any other extension.
void require_figure_name(const std::string& option, const std::string& path);

/// Throws InputError as write_file does.
void write_figure(const std::string& path, const std::string& svg, bool overwrite);

}  // namespace consim::apps
