#include "run/inputs/build_version.h"

#include <fmt/format.h>

namespace consim::run {

std::string program_version() { return CONSIM_VERSION; }

std::string program() {
  const std::string revision = git_revision();
  return revision.empty() ? program_version() : fmt::format("{} ({})", program_version(), revision);
}

}  // namespace consim::run
