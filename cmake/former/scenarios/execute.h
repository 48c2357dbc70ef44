// Compatibility header: the former location and namespace of run/execute.h. Code that includes it
// links `consim::execution`, which is now an alias of `consim::run`.
#pragma once

#include "run/execute.h"

namespace consim::scenarios {

using run::output_path;
using run::Run;
using run::RunOptions;
using run::RunSummary;

}  // namespace consim::scenarios
