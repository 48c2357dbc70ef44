// Access to memory by address, for python/consim/_state/.
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/vector.h>

#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/memory.h"
#include "python/engine/bindings.h"
#include "sim/learning/tasks/row_owner.h"

namespace consim::python {
namespace {

std::optional<std::pair<int, std::int64_t>> place_in_file(std::uintptr_t address) {
  const auto place = sim::file_of_row(std::bit_cast<const void*>(address));
  return place ? std::optional(std::pair(place->descriptor, place->offset)) : std::nullopt;
}

void copy_blocks(const std::vector<std::uintptr_t>& to, const std::vector<std::uintptr_t>& from,
                 const std::vector<std::size_t>& bytes) {
  CONSIM_ASSERT(to.size() == bytes.size() && from.size() == bytes.size(), bytes.size());
  for (std::size_t i = 0; i < bytes.size(); ++i)
    if (bytes[i] > 0)
      std::memmove(std::bit_cast<void*>(to[i]), std::bit_cast<const void*>(from[i]), bytes[i]);
}

}  // namespace

void bind_memory(nanobind::module_& module) {
  using namespace nanobind::literals;
  module.def("usable_memory", &base::usable_memory);
  module.def("file_of_row", &place_in_file, "address"_a,
             "Returns the descriptor and the offset of the file that holds a row, if one does.");
  module.def(
      "copy_blocks", &copy_blocks, "targets"_a, "sources"_a, "sizes"_a,
      "Copies blocks of these sizes in bytes between addresses that the caller has checked.");
}

}  // namespace consim::python
