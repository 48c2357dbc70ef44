// JSON helpers. Missing and non-finite values are written as null.
#pragma once

#include <cmath>
#include <nlohmann/json.hpp>

namespace consim::apps {

using Json = nlohmann::ordered_json;

inline Json number(double value) { return std::isfinite(value) ? Json(value) : Json(nullptr); }

}  // namespace consim::apps
