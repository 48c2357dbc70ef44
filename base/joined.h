// Joins the elements of a range into a text. Unlike fmt::join, it leaves the formatting to the
// compiled fmt library, which saves seconds for each unit of the build.
//
//   joined(std::vector{4, 8}, " × ")        // "4 × 8"
//   joined(means, ", ", "{:.2f}")           // "0.49, 0.48"
#pragma once

#include <fmt/format.h>

#include <ranges>
#include <string>
#include <string_view>

namespace consim::base {

template <std::ranges::input_range Range>
std::string joined(Range&& range, std::string_view separator,
                   fmt::format_string<const std::ranges::range_value_t<Range>&> format = "{}") {
  std::string text;
  std::string_view before;
  for (const std::ranges::range_value_t<Range>& element : range) {
    text.append(before).append(fmt::format(format, element));
    before = separator;
  }
  return text;
}

}  // namespace consim::base
