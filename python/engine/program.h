// The program consim inside of Python's package, as the command `consim` that pip installs.
//
//   code = _engine.main([b"consim", b"run", b"ring.toml"], ["python3", "-m", "consim"], parts)
//
// What the program of its own opens as modules comes from Python here: `parts`, which is
// python/consim/program.py, has PyTorch, downloads, subwords, and PDF and PNG.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_program(nanobind::module_& module);

}  // namespace consim::python
