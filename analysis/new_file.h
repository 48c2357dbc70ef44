// Writes output files atomically, and replaces none unless asked to.
#pragma once

#include <fstream>
#include <iosfwd>
#include <string>

#include "base/files.h"

namespace consim::analysis {

/// Returns `path`. Throws InputError if the file exists, unless `overwrite` is set.
const std::string& require_new_file(const std::string& path, bool overwrite);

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

}  // namespace consim::analysis
