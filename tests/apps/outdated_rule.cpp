// Exports what an algorithm library of version 0.1.0 does, as far as consim reads before it rejects
// it.
#include <string>

namespace consim::sim {
// It has default visibility, so a function of this name in the program would replace it.
std::string algorithms_version() { return "0.1.0"; }
}  // namespace consim::sim

extern "C" {
extern std::string (*const consim_algorithm)();
std::string (*const consim_algorithm)() = consim::sim::algorithms_version;
}
