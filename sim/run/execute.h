// Compatibility header: a former location of run/execute.h.
#pragma once

#include "run/execute.h"
