// Units of latency and bandwidth as tables spell them. Internal to this folder.
//
//   usual_unit("MBIT/S");                                 // "Mbit/s"
//   unit_of_title("Latency (ms) in May", kLatencyColumn); // "ms"
#pragma once

#include <string>
#include <string_view>

#include "sim/cluster/fabrics/fabric_file.h"

namespace consim::sim {

/// Returns a unit in its usual letter case. Other text is returned unchanged.
std::string usual_unit(std::string_view unit);

/// Returns the text after the number of a value such as "5 ms".
std::string_view unit_of_value(std::string_view text);

/// Returns a note if the letter case leaves the unit in doubt, and otherwise "": "MBPS" may count
/// bits or bytes, and "US" may be a place.
std::string note_on_unit(std::string_view unit);

/// Returns a unit that is in brackets, follows "in" or ends a single word, or "". Any last word
/// won't do, because the title "between eu and us" has no unit.
std::string unit_of_title(std::string_view text, const LinkColumn& column);

}  // namespace consim::sim
