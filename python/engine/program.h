// The `consim` command that pip installs, which runs inside the Python package.
//
//   code = _engine.main([b"consim", b"run", b"ring.toml"], ["python3", "-m", "consim"])
//
// The native build loads optional features from shared libraries (models/module_file.h). Here
// python/consim/program.py provides them: PyTorch, downloads, subword tokenizers, and PDF and PNG.
// Importing the engine registers them, so the package's functions have them too.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_program(nanobind::module_& module);

}  // namespace consim::python
