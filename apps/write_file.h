// Atomic writing of text files and figures.
#pragma once

#include "analysis/new_file.h"
#include "run/results/exports.h"

namespace consim::apps {

using analysis::write_file;

using run::require_figure_name;
using run::write_figure;

}  // namespace consim::apps
