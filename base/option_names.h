// The options that messages recommend, spelled as the user's front end takes them.
//
//   refuse_file(path, "already exists", spelled(kOverwriteOption) + " replaces it");
//   // the command: a.h5: already exists; --overwrite replaces it
//   // Python:      a.h5: already exists; overwrite=True replaces it
//
// A message is therefore final when it is made. No front end edits it, which would also change the
// paths and names in it.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

namespace consim::base {

enum class FrontEnd : std::uint8_t { kCommand, kPython };

/// The front end that this process serves. Only python/engine changes it.
inline std::atomic<FrontEnd> g_front_end = FrontEnd::kCommand;

/// An option, or a piece of advice that names options, in the terms of each front end.
struct OptionName {
  const char* command;
  const char* python;
};

inline constexpr OptionName kOverwriteOption{"--overwrite", "overwrite=True"};
inline constexpr OptionName kResumeOption{"--resume", "resume=True"};
inline constexpr OptionName kKeepOutdatedOption{"--keep-outdated", "keep_outdated=True"};
inline constexpr OptionName kOutputOption{"--output", "output"};
inline constexpr OptionName kOutputDirOption{"--output-dir", "output_dir"};

inline std::string spelled(OptionName name) {
  return g_front_end == FrontEnd::kPython ? name.python : name.command;
}

}  // namespace consim::base
