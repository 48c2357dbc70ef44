// Defines DataFiles::keys. It is in a separate header so that dataset headers needn't include
// tagged.h.
#pragma once

#include <string>

#include "base/description/tagged.h"
#include "models/files/data_files.h"

namespace consim::models {

template <class Set>
description::Fields<Set> DataFiles::keys(const std::string& data_dir) {
  using namespace description;
  Fields<DataFiles> fields;
  fields
      .add(&DataFiles::data_dir,
           optional(path("a path"),
                    "the dataset's folder in $CONSIM_DATA, ~/.local/share/consim or "
                    "/usr/share/datasets"),
           {.name = "data_dir", .doc = data_dir, .incidental = true})
      .add(&DataFiles::train_samples,
           optional(integer<std::int64_t>(1, 100'000'000), "all of them"),
           {.name = "train_samples", .doc = "use only this many training samples, from the start"});
  return fields.inside<Set>([](auto& set) -> auto& { return set.files; });
}

}  // namespace consim::models
