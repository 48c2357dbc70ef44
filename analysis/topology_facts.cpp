#include "analysis/topology_facts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace consim::analysis {
namespace {

// Returns null unless the result stores a value of this type.
template <class Value>
const Value* stored_fact(const results::ResultFile& file, std::string_view name) {
  if (!name.starts_with(kTopologyPrefix)) return nullptr;
  const results::Attribute* found =
      find(file.topology.attributes, name.substr(kTopologyPrefix.size()));
  return found == nullptr ? nullptr : std::get_if<Value>(&found->value);
}

}  // namespace

std::vector<std::string> fact_names(const ResultFiles& files) {
  std::vector<std::string> names;
  for (const results::ResultFile* file : files)
    for (const results::Attribute& attribute : file->topology.attributes)
      if (const std::string name = std::string(kTopologyPrefix) + attribute.name;
          !std::ranges::contains(names, name))
        names.push_back(name);
  return names;
}

bool is_text_fact(const ResultFiles& files, std::string_view name) {
  return std::ranges::any_of(
      files, [&](const auto* file) { return stored_fact<std::string>(*file, name) != nullptr; });
}

bool is_categorical_fact(const ResultFiles& files, std::string_view name) {
  const auto is_truth = [&](const auto* file) { return stored_fact<bool>(*file, name) != nullptr; };
  return is_text_fact(files, name) || std::ranges::any_of(files, is_truth);
}

double fact_number(const results::ResultFile& file, std::string_view name) {
  if (const auto* real = stored_fact<double>(file, name)) return *real;
  if (const auto* whole = stored_fact<std::int64_t>(file, name)) return static_cast<double>(*whole);
  if (const auto* holds = stored_fact<bool>(file, name)) return *holds ? 1 : 0;
  return results::kNone;
}

std::optional<std::string> fact_label(const results::ResultFile& file, std::string_view name) {
  if (const auto* text = stored_fact<std::string>(file, name))
    return text->empty() ? std::nullopt : std::optional(*text);
  if (const auto* holds = stored_fact<bool>(file, name)) return *holds ? "true" : "false";
  if (const auto* whole = stored_fact<std::int64_t>(file, name)) return std::to_string(*whole);
  const double value = name == "topology.spectral_gap"
                           ? quantity_of(file, {.column = kSpectralGap}).value_or(results::kNone)
                           : fact_number(file, name);
  if (std::isnan(value)) return std::nullopt;
  return fmt::format("{:.6g}", value);
}

}  // namespace consim::analysis
