// The `consim` command that pip installs, which runs inside the Python package.
//
//   code = _engine.main([b"consim", b"run", b"ring.toml"], ["python3", "-m", "consim"], parts)
//
// The native build loads optional features from shared libraries. Here `parts`, the module
// python/consim/program.py, provides them: PyTorch, downloads, subword tokenizers, and PDF and PNG.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_program(nanobind::module_& module);

}  // namespace consim::python
