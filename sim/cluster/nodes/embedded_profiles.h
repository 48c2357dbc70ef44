// The contents of the files in profiles/, embedded at build time.
#pragma once

#include <span>

#include "base/embedded_text.h"

namespace consim::sim {

/// Both lists are sorted by name.
std::span<const base::EmbeddedText> embedded_devices();
std::span<const base::EmbeddedText> embedded_links();

}  // namespace consim::sim
