// Resolves a scenario argument to a file or to a built-in example.
//
//   named_text("ring.toml").text          // contents of the file
//   named_text("quickstart").text         // embedded copy of scenarios/quickstart.toml
//
// The examples are several scenarios and one sweep, named after their files without ".toml". They
// are embedded in the binary. A file `quickstart` or `quickstart.toml` in the directory takes
// precedence, because users create one with `consim init` and edit it.
//
// Paths in an example are relative to that directory, as if the example were a file in it.
#pragma once

#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "base/embedded_text.h"

namespace consim::scenarios {

/// Returns the unmodified texts of the example files, sorted by name.
std::span<const base::EmbeddedText> embedded_examples();
std::vector<std::string> example_names();

struct NamedText {
  /// Used in messages; paths in the text are relative to its directory.
  std::filesystem::path file;
  std::string text;
};

/// Reads the file or example `name`, relative to `folder` (the working directory if empty). Throws
/// InputError if the file can't be read. If it doesn't exist, the error lists the examples.
NamedText named_text(const std::filesystem::path& name, const std::filesystem::path& folder = {});

}  // namespace consim::scenarios
