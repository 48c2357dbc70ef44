// Comparison of the names that input files give to nodes and regions.
//
//   folded_name("ZÜRICH") == folded_name("Zu\u0308rich")
//   loose_name("St. Louis") == loose_name("st louis")
//   similar_names_note(names, "nodes")      // "Bern" and "bern" are different nodes, although …
//
// The keys use Unicode's case folding and canonical decomposition, which don't depend on the
// locale. A name that isn't UTF-8 equals only itself.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace consim::base {

/// Returns a key that ignores letter case and Unicode normalization.
std::string folded_name(std::string_view name);

/// Returns a key that also ignores periods, except before a digit.
std::string loose_name(std::string_view name);

/// Returns a sentence that quotes the different names with the same loose_name(), or "" if there
/// are none. `things` is what they name, in the plural. O(total length).
std::string similar_names_note(std::span<const std::string> names, std::string_view things);

}  // namespace consim::base
