#include "models/files/data_files.h"

#include <fmt/format.h>

#include <cstdlib>

#include "base/errors.h"
#include "base/joined.h"

namespace consim::models {

namespace fs = std::filesystem;

namespace {

std::optional<fs::path> path_in(const char* variable) {
  const char* value = std::getenv(variable);
  if (value == nullptr || *value == '\0') return std::nullopt;
  return value;
}

}  // namespace

std::optional<fs::path> chosen_data_place() { return path_in("CONSIM_DATA"); }

std::optional<fs::path> user_data_place() {
  // The XDG Base Directory Specification says to ignore relative paths.
  if (const auto data = path_in("XDG_DATA_HOME"); data && data->is_absolute())
    return *data / "consim";
  if (const auto home = path_in("HOME")) return *home / ".local/share/consim";
  return std::nullopt;
}

std::vector<fs::path> DataFiles::places(const std::string& folder) const {
  std::vector<fs::path> roots;
  if (data_dir) {
    roots.emplace_back(*data_dir);
  } else {
    if (const auto root = chosen_data_place()) {
      if (!fs::is_directory(*root))
        throw base::InputError({.file = "$CONSIM_DATA",
                                .what = fmt::format("{} is not a folder", root->string()),
                                .allowed = "set it to a folder with datasets, or unset it"});
      roots.push_back(*root);
    }
    if (const auto root = user_data_place()) roots.push_back(*root);
    roots.emplace_back(kSystemPlace);
  }
  std::vector<fs::path> places;
  for (const fs::path& root : roots) {
    places.push_back(root);
    places.push_back(root / folder);
  }
  return places;
}

std::vector<fs::path> DataFiles::own_places(const std::string& folder) const {
  std::vector<fs::path> all = places(folder);
  if (!data_dir)
    std::erase_if(all, [&](const fs::path& place) { return place.filename() != folder; });
  return all;
}

std::string DataFiles::describe_search(const std::vector<fs::path>& places,
                                       const std::string& name) const {
  std::vector<std::string> names;
  for (const fs::path& place : places) names.push_back(place.string());
  std::string searched = fmt::format("looked in {}", base::joined(names, ", "));
  if (data_dir || chosen_data_place()) return searched;
  const std::string elsewhere = "$CONSIM_DATA selects another folder";
  if (name.empty()) return fmt::format("{}; {}", searched, elsewhere);
  return fmt::format("{}; `consim data fetch {}` downloads it, and {}", searched, name, elsewhere);
}

fs::path place_of(const std::vector<fs::path>& places, const std::string& name) {
  for (const fs::path& place : places)
    if (find_file({place}, name)) return place;
  return places.front();
}

std::optional<std::string> find_file(const std::vector<fs::path>& places, const std::string& name) {
  std::error_code ignored;
  for (const fs::path& place : places)
    for (const char* ending : {".gz", ""})
      if (const fs::path file = place / (name + ending); fs::exists(file, ignored))
        return file.string();
  return std::nullopt;
}

bool is_file(const fs::path& path) {
  std::error_code ignored;
  return fs::is_regular_file(path, ignored);
}

}  // namespace consim::models
