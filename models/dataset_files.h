// Lists the files that a dataset is read from, so that a stored result can be checked against them.
//
//   dataset_files(Arrays{.file = "data"})     // data/x_train.npy, data/y_train.npy, …
//
// A dataset that has place() defines files_of() in its source file. Files that are listed need not
// exist. Errors: InputError if $CONSIM_DATA isn't a folder.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "models/dataset.h"

namespace consim::models {

std::vector<std::string> files_of(const Arrays& set);
std::vector<std::string> files_of(const Cifar& set);
std::vector<std::string> files_of(const FashionMnist& set);
std::vector<std::string> files_of(const Imagenet& set);
std::vector<std::string> files_of(const Mnist& set);
std::vector<std::string> files_of(const Multi30k& set);
inline std::vector<std::string> files_of(const TextFile& set) { return {set.file}; }

/// Returns the files of any dataset; none for generated data.
inline std::vector<std::string> dataset_files(const DatasetConfig& config) {
  return std::visit(
      [](const auto& set) -> std::vector<std::string> {
        if constexpr (requires { set.place(); }) return files_of(set);
        return {};
      },
      config);
}

}  // namespace consim::models
