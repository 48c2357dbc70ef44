#include "run/notes/fabric_notes.h"

#include <algorithm>
#include <set>
#include <variant>

namespace consim::run {
namespace {

// Returns the entries between regions that hold hosts.
std::vector<std::optional<double>> used_entries(const sim::RegionFabric& fabric,
                                                const std::vector<std::optional<double>>& all) {
  if (fabric.placement.empty() || all.empty()) return all;
  const std::set<std::size_t> regions(fabric.placement.begin(), fabric.placement.end());
  std::vector<std::optional<double>> used;
  for (const std::size_t from : regions)
    for (const std::size_t to : regions)
      used.push_back(all[from * static_cast<std::size_t>(fabric.regions) + to]);
  return used;
}

std::vector<std::string> region_notes(const sim::RegionFabric& fabric,
                                      const scenarios::NetworkConfig& network,
                                      base::Bandwidth limit) {
  std::vector<std::string> notes = fabric.notes;
  const auto has_value = [](const std::optional<double>& value) { return value.has_value(); };
  if (network.latency && fabric.latency &&
      std::ranges::all_of(used_entries(fabric, fabric.nanoseconds), has_value))
    notes.emplace_back("its latencies replace cluster.network.latency");
  const auto is_faster = [&](const std::optional<double>& rate) {
    return rate > limit.bytes_per_second;
  };
  if (std::ranges::any_of(used_entries(fabric, fabric.bytes_per_second), is_faster))
    notes.push_back("some bandwidths exceed that of the hosts' link, " + base::to_string(limit) +
                    ", which limits each message; set cluster.network.bandwidth to raise it");
  return notes;
}

}  // namespace

std::vector<std::string> fabric_notes(const scenarios::NetworkConfig& network,
                                      base::Bandwidth limit) {
  std::vector<std::string> notes;
  if (const auto* file = std::get_if<sim::FabricFile>(&network.fabric)) notes = file->notes;
  if (const auto* regions = std::get_if<sim::RegionFabric>(&network.fabric))
    notes = region_notes(*regions, network, limit);
  if (const auto* direct = std::get_if<sim::DirectFabric>(&network.fabric))
    if (std::string note = topologies::facts(direct->graph).note; note.starts_with("in the file"))
      notes.push_back(std::move(note));
  for (std::string& note : notes) note.insert(0, "cluster.network.fabric: ");
  return notes;
}

}  // namespace consim::run
