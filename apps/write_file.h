// Atomic writing of text files and figures.
#pragma once

#include <fstream>
#include <functional>
#include <iosfwd>
#include <string>

#include "base/files.h"

namespace consim::apps {

// A file that is written incrementally under a temporary name and renamed by finish().
//
//   NewFile file("steps.csv", false);
//   file.stream() << "step,epoch\n";
//   file.finish();                         // otherwise the file is discarded

class NewFile {
 public:
  /// Throws InputError if the file exists (without `overwrite`) or can't be created.
  NewFile(std::string path, bool overwrite);
  std::ostream& stream() { return stream_; }
  /// Throws InputError if a write failed.
  void finish();

 private:
  std::string path_;
  base::PartFile part_;
  std::ofstream stream_;
};

/// Writes a temporary file and renames it to `path`. Throws InputError if the file exists (without
/// `overwrite`) or can't be written.
void write_file(const std::string& path, const std::string& text, bool overwrite);
/// Streaming overload, for contents too large for one string.
void write_file(const std::string& path, const std::function<void(std::ostream&)>& write,
                bool overwrite);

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
