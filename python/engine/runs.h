// Binds runs and estimates. The Python side is python/consim/runs.py.
//
//   resolved = _engine.ResolvedRun(_engine.RunRequest(scenario, file, set))
//   summary = resolved.execute(_engine.RunOptions(output="ring.h5"), _engine.Notes(print))
//
// Any other binding that needs a scenario with the caller's model takes a `const RunRequest&`
// (given.h), which runs.prepared() makes.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_runs(nanobind::module_& module);

}  // namespace consim::python
