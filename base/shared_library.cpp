#include "base/shared_library.h"

#include <dlfcn.h>
#include <fmt/format.h>

#include <cinttypes>
#include <cstdio>
#include <fstream>

#include "base/errors.h"

namespace consim::base {

const void* exported_table(const std::string& file, const ExportedTable& wanted) {
  void* handle = dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  if (handle == nullptr)
    throw InputError({.file = file, .what = fmt::format("cannot be opened: {}", dlerror())});
  const void* table = dlsym(handle, wanted.symbol);
  if (table == nullptr)
    throw InputError(
        {.file = file,
         .what = fmt::format("isn't a consim module: it doesn't export {}", wanted.symbol)});
  using Version = std::string (*)();
  if (const std::string version = (*static_cast<const Version*>(table))();
      version != wanted.version)
    throw InputError({.file = file,
                      .what = fmt::format("was built for consim {}", version),
                      .allowed = fmt::format("rebuild it for consim {}", wanted.version)});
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
