// Former headers still declare what has since moved to other headers.
#include "run/assemble.h"

using consim::run::Assembly;
using consim::run::needs_learner;
using consim::run::notes_on;

#include "run/method_notes.h"

using consim::run::attacks_in_lock_step;
using consim::run::require_valid_methods;
using consim::run::resolved_attack;

#include "run/unused_keys.h"

using consim::run::no_effect;

#include "run/memory.h"

using consim::run::check_workload_memory;
using consim::run::memory_budget;

#include "run/checkpoints.h"

using consim::run::git_revision;
using consim::run::program_version;
using consim::run::text_of;

#include "released_headers.h"
