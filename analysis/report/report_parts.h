// The HTML, CSS and JavaScript of the report page, embedded by embed.cmake.
#pragma once

#include <string_view>

namespace consim::analysis {

struct ReportParts {
  std::string_view html, css, script, scales;
};

ReportParts report_parts();

}  // namespace consim::analysis
