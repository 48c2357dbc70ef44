// Index of a node in the simulated cluster: 0, …, n − 1.
#pragma once

#include <cstdint>

namespace consim::base {

using NodeId = std::int32_t;

}  // namespace consim::base
