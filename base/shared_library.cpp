#include "base/shared_library.h"

#include <dlfcn.h>
#include <fmt/format.h>
#include <sys/resource.h>

#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <utility>

#include "base/errors.h"

namespace consim::base {
namespace {

// Names the process's memory limits, if the loader has failed to map or allocate something.
std::string advice_on_limits(const std::string& reason) {
  const auto says = [&](const char* words) { return reason.contains(words); };
  if (!says("failed to map") && !says("cannot map") && !says("allocate")) return "";
  std::string limits;
  for (const auto& [resource, option] : {std::pair{RLIMIT_AS, 'v'}, {RLIMIT_DATA, 'd'}})
    if (rlimit limit{}; getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
      limits += fmt::format("{}`ulimit -{}` limits this process to {:.2f} GB",
                            limits.empty() ? "" : " and ", option,
                            static_cast<double>(limit.rlim_cur) / 1e9);
  return limits.empty() ? ""
                        : limits + "; raise the limit, or limit the memory with a cgroup instead";
}

}  // namespace

const void* exported_table(const std::string& file, const ExportedTable& wanted) {
  void* handle = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  if (handle == nullptr) {
    const std::string reason = dlerror();
    refuse_file(file, "cannot be opened: " + reason, advice_on_limits(reason));
  }
  const void* table = dlsym(handle, wanted.symbol);
  if (table == nullptr)
    refuse_file(file, fmt::format("isn't a consim module: it doesn't export {}", wanted.symbol));
  using Version = std::string (*)();
  if (const std::string version = (*static_cast<const Version*>(table))();
      version != wanted.version)
    refuse_file(file, fmt::format("was built for consim {}", version),
                fmt::format("rebuild it for consim {}", wanted.version));
  return table;
}

// /proc/self/maps lists the address range of each mapped file: "55d0c0e00000-55d0c0e9f000 …
// /usr/bin/consim". This also works if the executable was started through a separate loader.
std::filesystem::path own_file() {
  const auto here = reinterpret_cast<std::uintptr_t>(&own_file);
  std::ifstream places("/proc/self/maps");
  for (std::string line; std::getline(places, line);) {
    std::uintptr_t begin = 0, end = 0;
    if (std::sscanf(line.c_str(), "%" SCNxPTR "-%" SCNxPTR, &begin, &end) != 2) continue;
    const std::size_t name = line.find('/');
    if (begin <= here && here < end && name != std::string::npos) return line.substr(name);
  }
  return {};
}

}  // namespace consim::base
