// Reads the scenario that a user names: a TOML file, a built-in example, or a result file whose
// scenario is to be run again.
//
//   std::vector<std::string> notes;
//   const Scenario scenario = load_any("ring.h5", {"seed=2"}, notes, print);
//
// Errors: InputError as in scenarios/loading/load.h. For a sweep, it says how to run one.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "scenarios/config/scenario.h"
#include "scenarios/loading/examples.h"

namespace consim::run {

/// Receives a notice for each script or library that a result's scenario executes. It is called
/// before the scenario is parsed, since parsing already loads a library.
using CodeNotice = std::function<void(const std::string&)>;

/// Returns whether the file starts with the HDF5 signature or is named `*.h5` (even if it is
/// missing).
bool is_result_file(const std::string& file);

/// Returns the scenario's text, for a caller that parses it. The file name is absolute.
scenarios::NamedText read_any(const std::string& file, const CodeNotice& announce);

/// Returns notes on the inputs of a result's scenario that have moved or changed since the run.
/// `scenario` was parsed from the result's text; with overrides, changed inputs may be intended.
std::vector<std::string> notes_on_stored_inputs(const std::string& result,
                                                const scenarios::Scenario& scenario,
                                                bool has_overrides);

/// Loads the scenario. `notes` receives those on replaced keys and on a result's inputs.
scenarios::Scenario load_any(const std::string& file, const std::vector<std::string>& overrides,
                             std::vector<std::string>& notes, const CodeNotice& announce);

}  // namespace consim::run
