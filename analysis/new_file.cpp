#include "analysis/new_file.h"

#include <filesystem>
#include <utility>

#include "base/errors.h"
#include "base/option_names.h"

namespace consim::analysis {

const std::string& require_new_file(const std::string& path, bool overwrite) {
  if (std::filesystem::is_directory(path))
    base::refuse_file(path, "is a folder", "expected the name of a file");
  if (!overwrite && std::filesystem::exists(path))
    base::refuse_file(path, "already exists",
                      base::spelled(base::kOverwriteOption) + " replaces it");
  return path;  // NOLINT(bugprone-return-const-ref-from-parameter): for an initializer
}

NewFile::NewFile(std::string path, bool overwrite)
    : path_(std::move(path)),
      part_(require_new_file(path_, overwrite)),
      stream_(part_.path(), std::ios::binary) {}

void NewFile::finish() {
  if (!stream_.flush())
    throw base::InputError(
        base::Problem{.file = path_,
                      .what = "can't be written",
                      .allowed = "choose a folder that exists and has space left"});
  part_.commit();
}

void write_file(const std::string& path, const std::string& text, bool overwrite) {
  NewFile file(path, overwrite);
  file.stream() << text;
  file.finish();
}

}  // namespace consim::analysis
