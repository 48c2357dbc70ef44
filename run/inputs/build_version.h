// The version of this consim build.
//
//   program_version()   // "0.1.0"
//   git_revision()      // "3038839a27f1", "3038839a27f1-dirty" with changes, "" outside of git
//   program()           // "0.1.0 (3038839a27f1)"
//
// To find out whether two builds give identical results, compare numerics() instead
// (run/resume/numerics.h).
#pragma once

#include <string>

namespace consim::run {

std::string program_version();
/// Returns the git revision of the source tree at build time.
std::string git_revision();
std::string program();

}  // namespace consim::run
