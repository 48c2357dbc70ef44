// The fields of a numerics() text, as checkpoints and result files store it.
//
//   const NumericsText text("calculations 8, GCC 12, AVX2, networks: PyTorch 2.6 on cpu");
//   text.version()        // 8
//   text.is_from_python   // true
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace consim::run {

struct NumericsText {
  /// Also accepts a list of texts, whose versions it collects.
  explicit NumericsText(std::string_view text);

  /// Returns the engine's version. The texts of revision ddd03a7 have none, and count as 2.
  std::int64_t version() const { return versions.empty() ? 2 : versions.front(); }

  std::vector<std::int64_t> versions;  ///< the library that computes gradients may have its own
  std::string networks;                ///< "networks: " with that library and its device, or empty
  bool is_from_python = false;
};

/// Returns what each numerics version changed, as `consim list numerics` prints it.
std::map<std::int64_t, std::string_view> numerics_changes();

}  // namespace consim::run
