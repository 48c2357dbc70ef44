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

/// Throws the exception of a built-in model or a plugin as an InputError, which the command prints
/// without a traceback. A Python caller gets exceptions of other types, such as KeyboardInterrupt,
/// as they are. Call it in a handler, with the GIL.
[[noreturn]] void rethrow_for_caller(const nanobind::python_error& error);

void bind_program(nanobind::module_& module);

}  // namespace consim::python
