// CONSIM_ASSERT(condition, values...) detects bugs; never use it to validate input. It is enabled
// in every build. It throws LogicError with the condition, the source location and the values
// instead of aborting, so that open files can still be closed.
//
//   CONSIM_ASSERT(i < rows, i, rows);   // "sim/learning/rows.cpp:41: i < rows is false [12, 8]"
#pragma once

#include <source_location>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>

namespace consim::base {

struct LogicError : std::logic_error {
  using std::logic_error::logic_error;
};

[[noreturn]] void fail_check(std::string_view condition, const std::string& values,
                             std::source_location where);

std::string to_text(long long value);
std::string to_text(unsigned long long value);
std::string to_text(double value);

template <class... Values>
std::string format_values(const Values&... values) {
  std::string text;
  [[maybe_unused]] const auto append = [&](const auto& value) {
    using Value = std::remove_cvref_t<decltype(value)>;
    if (!text.empty()) text += ", ";
    if constexpr (std::is_floating_point_v<Value>)
      text += to_text(static_cast<double>(value));
    else if constexpr (std::is_unsigned_v<Value>)
      text += to_text(static_cast<unsigned long long>(value));
    else if constexpr (std::is_integral_v<Value>)
      text += to_text(static_cast<long long>(value));
    else
      text += value;
  };
  (append(values), ...);
  return text;
}

}  // namespace consim::base

#define CONSIM_ASSERT(condition, ...)                                                       \
  (static_cast<bool>(condition)                                                             \
       ? static_cast<void>(0)                                                               \
       : ::consim::base::fail_check(#condition, ::consim::base::format_values(__VA_ARGS__), \
                                    std::source_location::current()))
