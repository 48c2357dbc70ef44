// Python bindings for result files: column order, run status, comparisons, exports and evaluations.
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/stl/string.h>

#include <functional>
#include <string>

namespace consim::python {

namespace nb = nanobind;

/// Also calls the two functions below.
void bind_results(nb::module_& module);
/// Binds `plot`, `report`, `diff`, `export` and `trace`.
void bind_exports(nb::module_& module);
void bind_evaluation(nb::module_& module);

/// Returns a receiver of notes that calls a Python function, which must outlive it. It may be
/// called without the GIL.
inline std::function<void(const std::string&)> notes_to(nb::handle warn) {
  return [warn](const std::string& note) {
    const nb::gil_scoped_acquire lock;
    warn(note);
  };
}

}  // namespace consim::python
