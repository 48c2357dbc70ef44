// The properties of its topology that a result stores, under the names that `consim info --all`
// prints: topology.diameter, topology.rounds_to_0.1, topology.method.
//
// They describe the topology of the first phase. As values, true and false count as 1 and 0.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/quantity.h"

namespace consim::analysis {

/// Returns the names of the properties that any of the results stores, with "topology.".
std::vector<std::string> fact_names(const ResultFiles& files);

/// Returns whether any of the results stores a text under this name.
bool is_text_fact(const ResultFiles& files, std::string_view name);
/// Returns whether any of the results stores a text or a truth value under this name.
bool is_categorical_fact(const ResultFiles& files, std::string_view name);

/// Returns the property as a number, or NaN if the result has no such number.
double fact_number(const results::ResultFile& file, std::string_view name);
/// Returns the property as a label, or nothing if the result has no value for it.
std::optional<std::string> fact_label(const results::ResultFile& file, std::string_view name);

}  // namespace consim::analysis
