#include "sim/cluster/fabrics/link_units.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/quantity.h"
#include "base/time.h"

namespace consim::sim {

std::string usual_unit(std::string_view unit) {
  const auto is_known = [](const std::string& name) {
    return base::parse_duration("1 " + name) || base::parse_bandwidth("1 " + name);
  };
  std::string name = lowercase_name(unit);
  if (name.empty() || name == "h" || is_known(std::string(unit))) return std::string(unit);
  if (std::string_view("mgt").find(name[0]) != std::string_view::npos && name[1] == 'b')
    name[0] = static_cast<char>(name[0] - 'a' + 'A');
  if (name.ends_with("b/s")) name[name.size() - 3] = unit[name.size() - 3];
  return is_known(name) ? name : std::string(unit);
}

std::string_view unit_of_value(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of("0123456789+-.,eE "), text.size()));
  for (const std::string_view space : {"\u00A0", "\u202F"})
    if (text.starts_with(space)) text.remove_prefix(space.size());
  return text;
}

std::string note_on_unit(std::string_view unit) {
  if (unit == "US") return "the unit \"US\" is read as microseconds";
  if (!unit.ends_with("BPS") && !lowercase_name(unit).ends_with("b/s")) return "";
  const std::string usual = usual_unit(unit);
  if (usual == unit) return "";
  return fmt::format("the unit \"{}\" is read as {}, which counts {}", unit, usual,
                     usual.ends_with("B/s") ? "bytes" : "bits");
}

std::string unit_of_title(std::string_view text, const LinkColumn& column) {
  std::string doubtful;
  for (std::size_t open = 0; (open = text.find_first_of("([", open)) != std::string_view::npos;) {
    ++open;
    const std::string_view inside = text.substr(open, text.find_first_of("()[]", open) - open);
    std::string unit = unit_of_title(inside, column);
    if (unit.empty()) continue;
    if (note_on_unit(unit).empty()) return unit;
    doubtful = unit;
  }
  const std::size_t space = text.rfind(' ');
  const bool may_end_in_unit = space == std::string_view::npos ||
                               (' ' + lowercase_name(text.substr(0, space))).ends_with(" in");
  const std::string unit = may_end_in_unit ? column.unit_in(text) : "";
  return unit.empty() ? doubtful : unit;
}

}  // namespace consim::sim
