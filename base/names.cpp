#include "base/names.h"

#include <fmt/format.h>
#include <utf8proc.h>

#include <cstdlib>
#include <memory>
#include <unordered_map>

namespace consim::base {

std::string folded_name(std::string_view name) {
  utf8proc_uint8_t* folded = nullptr;
  const auto size =
      utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(name.data()), std::ssize(name),
                   &folded, static_cast<utf8proc_option_t>(UTF8PROC_DECOMPOSE | UTF8PROC_CASEFOLD));
  const std::unique_ptr<void, void (*)(void*)> owner(folded, std::free);
  return size < 0 ? std::string(name) : std::string(folded, folded + size);
}

std::string loose_name(std::string_view name) {
  const auto is_digit = [&](std::size_t i) {
    return i < name.size() && '0' <= name[i] && name[i] <= '9';
  };
  std::string kept;
  for (std::size_t i = 0; i < name.size(); ++i)
    if (name[i] != '.' || is_digit(i + 1)) kept += name[i];
  return folded_name(kept);
}

std::string similar_names_note(std::span<const std::string> names, std::string_view things) {
  constexpr int kMaxPairs = 5;
  std::unordered_map<std::string, const std::string*> first(names.size());
  std::string note;
  int pairs = 0;
  for (const std::string& name : names) {
    const std::string& other = *first.try_emplace(loose_name(name), &name).first->second;
    if (other == name || ++pairs > kMaxPairs) continue;
    note += pairs > 1
                ? fmt::format(R"(, as are "{:.60}" and "{:.60}")", other, name)
                : fmt::format(R"("{:.60}" and "{:.60}" are different {})", other, name, things);
  }
  if (pairs > kMaxPairs) note += fmt::format(", and {} more", pairs - kMaxPairs);
  if (pairs > 0)
    note += ", although the names differ only in letter case, Unicode normalization or a period";
  return note;
}

}  // namespace consim::base
