// Access to memory by address, for python/consim/_state/.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

/// Defines file_of_row and copy_blocks.
void bind_memory(nanobind::module_& module);

}  // namespace consim::python
