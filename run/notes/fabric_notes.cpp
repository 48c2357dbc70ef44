#include "run/notes/fabric_notes.h"

#include <algorithm>
#include <variant>

namespace consim::run {
namespace {

std::vector<std::string> region_notes(const sim::RegionFabric& fabric,
                                      const scenarios::NetworkConfig& network) {
  std::vector<std::string> notes = fabric.notes;
  const auto has_value = [](const std::optional<double>& value) { return value.has_value(); };
  if (network.latency && fabric.latency &&
      std::ranges::all_of(fabric.used(fabric.nanoseconds), has_value))
    notes.emplace_back("its latencies replace cluster.network.latency");
  return notes;
}

}  // namespace

std::vector<std::string> fabric_notes(const scenarios::NetworkConfig& network) {
  std::vector<std::string> notes;
  if (const auto* file = std::get_if<sim::FabricFile>(&network.fabric)) notes = file->notes;
  if (const auto* regions = std::get_if<sim::RegionFabric>(&network.fabric))
    notes = region_notes(*regions, network);
  if (const auto* direct = std::get_if<sim::DirectFabric>(&network.fabric))
    if (std::string note = topologies::facts(direct->graph).note;
        !note.empty() && !files_of(direct->graph).empty())
      notes.push_back(std::move(note));
  for (std::string& note : notes) note.insert(0, "cluster.network.fabric: ");
  return notes;
}

}  // namespace consim::run
