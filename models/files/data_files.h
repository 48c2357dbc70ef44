// Search paths for dataset files, and the options that all file-based datasets share.
//
//   with data_dir    only that folder
//   otherwise        $CONSIM_DATA, then ~/.local/share/consim (where `consim data fetch` saves
//                    files), then /usr/share/datasets
//
// In each location, the dataset's own subfolder is searched too. MNIST and Fashion-MNIST use the
// same file names, so without data_dir only their subfolders are searched.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"

namespace consim::models {

/// Returns $CONSIM_DATA, or nullopt if it isn't set.
std::optional<std::filesystem::path> chosen_data_place();
/// Returns $XDG_DATA_HOME/consim, or else ~/.local/share/consim; nullopt without a home folder.
std::optional<std::filesystem::path> user_data_place();

struct DataFiles {
  static constexpr const char* kSystemPlace = "/usr/share/datasets";

  std::optional<std::string> data_dir = {};        ///< default: the standard search paths
  std::optional<std::int64_t> train_samples = {};  ///< use only the first n; default: all
  bool operator==(const DataFiles&) const = default;

  /// Returns the keys `data_dir` and `train_samples` for a dataset with a member `files`. The
  /// argument is the description of `data_dir`.
  template <class Set>
  static description::Fields<Set> keys(const std::string& data_dir);

  /// Returns the folders to search, including the dataset's subfolder `folder`. Throws InputError
  /// if $CONSIM_DATA is set but isn't a folder.
  std::vector<std::filesystem::path> places(const std::string& folder) const;
  /// Like `places`, for file names that other datasets use too: without data_dir, only the
  /// subfolders are returned.
  std::vector<std::filesystem::path> own_places(const std::string& folder) const;
  /// Returns "looked in A, B" for an error message. If neither $CONSIM_DATA nor `data_dir` is set,
  /// it adds how to search elsewhere and, given a `name` for `consim data fetch`, how to download.
  std::string describe_search(const std::vector<std::filesystem::path>& places,
                              const std::string& name = {}) const;
};

/// Returns the first folder that contains this file, or else the first folder. All files of a
/// dataset must be in the same folder.
std::filesystem::path place_of(const std::vector<std::filesystem::path>& places,
                               const std::string& name);

/// Returns the first file with this name, with or without the suffix ".gz".
std::optional<std::string> find_file(const std::vector<std::filesystem::path>& places,
                                     const std::string& name);

/// Whether the path is a regular file. Returns false if it can't be inspected.
bool is_file(const std::filesystem::path& path);

// Download information for a dataset's official files, used by `consim data`.
//
//   const Published set = Cifar{.classes = 10}.published();
//   set.files[0].name == "cifar-10-binary.tar.gz";

struct PublishedFile {
  std::string name;
  std::int64_t bytes = 0;
  std::string md5;
};

struct Published {
  std::string folder;                      ///< subfolder for the files; may be empty
  std::string address;                     ///< URL prefix of the files, or a web page
  std::vector<PublishedFile> files = {};   ///< empty if they can't be downloaded automatically
  std::string by_hand = {};                ///< why they can't; empty if the data are built in
  std::vector<std::string> unpacked = {};  ///< any of these files shows that data are present
};

}  // namespace consim::models
