// Placeholder for in-memory data that the caller provides, such as tensors passed from Python.
//
//   consim.run("ring.toml", model=net, train=(x, y), test=(u, v))     in Python
//   dataset = "given"                                     in the scenario saved with the result
//
// The scenario records only the number of samples. The result can thus be opened anywhere, but only
// the script that has the data can repeat the run. Errors: loading this dataset throws InputError.
#pragma once

#include <cstdint>
#include <optional>

#include "base/description/forward.h"
#include "models/samples.h"

namespace consim::models {

struct GivenData {
  std::optional<std::int64_t> train_samples = {};  ///< default: set by the caller
  bool operator==(const GivenData&) const = default;

  static description::Part<GivenData> part();
  Dataset all_samples(std::uint64_t seed) const;
};

}  // namespace consim::models
