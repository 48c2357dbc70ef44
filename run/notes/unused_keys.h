// Notes on keys that a scenario sets but that can't affect its run.
//
//   unused_keys(scenario, assemble(scenario));
//   // {Note("run.translations has no effect, since the model doesn't translate")}
//
// A key counts as set if it differs from its default, because a stored scenario lists all keys.
// A key that every phase replaces also counts as set if an override has given it its default.
// tests/python/test_keys.py requires that every key either changes the result or gets a note.
#pragma once

#include <string>
#include <vector>

#include "base/note.h"
#include "run/assembly/assemble.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// Returns one note per cause, with the names as its key. No key appears in more than one note.
std::vector<base::Note> unused_keys(const scenarios::Scenario& scenario, const Assembly& parts);

}  // namespace consim::run
