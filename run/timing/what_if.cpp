#include "run/timing/what_if.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <utility>

#include "run/timing/retiming.h"

namespace consim::run {
namespace {

// More bandwidth is also what removes queueing. Loss and waiting have no place.
std::optional<Remedy> remedy_for(const results::PathRow& part) {
  const auto node = static_cast<int>(part.node), link = static_cast<int>(part.link);
  if (part.cause == "compute") return Remedy{Remedy::kStraggling, node};
  if (part.cause == "outage") return Remedy{Remedy::kOutages, node};
  if (link < 0) return std::nullopt;
  return Remedy{part.cause == "latency" ? Remedy::kLatency : Remedy::kBandwidthLimit, link};
}

std::string change_text(Remedy::Kind kind, const std::string& place) {
  if (kind == Remedy::kStraggling) return place + " as fast as the fastest";
  if (kind == Remedy::kOutages) return "no outages on " + place;
  return (kind == Remedy::kLatency ? "no latency on " : "no bandwidth limit on ") + place;
}

constexpr auto kGeneralRemedies = std::to_array<std::pair<Remedy, const char*>>({
    {{Remedy::kCompute}, "no compute time anywhere"},
    {{Remedy::kStraggling}, "all nodes as fast as the fastest"},
    {{Remedy::kJitter}, "no jitter"},
    {{Remedy::kLatency}, "no latency anywhere"},
    {{Remedy::kBandwidthLimit}, "no bandwidth limit anywhere"},
    {{Remedy::kBandwidthLimit, Remedy::kBetweenSwitches}, "no bandwidth limit between switches"},
    {{Remedy::kLoss}, "no message loss"},
    {{Remedy::kOutages}, "no outages anywhere"},
});

}  // namespace

void add_what_if(analysis::Explanation& explanation, const results::ResultFile& file) {
  const Retiming run(file);
  const base::Duration before = run.time(run.cluster());
  std::vector<Remedy> tried;
  const auto attempt = [&](const Remedy& remedy, const std::string& change) {
    if (std::ranges::count(tried, remedy) > 0) return;
    tried.push_back(remedy);
    const std::optional<sim::Cluster> changed = without(run.cluster(), remedy);
    if (!changed) return;
    const base::Duration after = run.time(*changed);
    explanation.what_if.push_back({change, base::seconds(after), base::seconds(before - after)});
  };
  for (const analysis::PathPart& part : explanation.parts)
    if (const auto remedy = remedy_for(part.row);
        remedy && explanation.what_if.size() < kWhatIfParts)
      attempt(*remedy, change_text(remedy->kind, part.place));
  for (const auto& [remedy, change] : kGeneralRemedies) attempt(remedy, change);
  std::ranges::stable_sort(explanation.what_if, std::greater(), &analysis::WhatIf::saved_seconds);
  std::ranges::copy(run.notes(), std::back_inserter(explanation.notes));
  if (file.summary.status != results::Status::kComplete)
    explanation.notes.push_back(
        fmt::format("the savings refer to the {} finished steps, which take {:.6g} s",
                    file.summary.totals.steps_done, base::seconds(before)));
  else if (before.count() != explanation.total_ns)
    explanation.notes.push_back(fmt::format(
        "timed again without any change, the run takes {:.6g} s instead of {:.6g} s, and the "
        "savings refer to that; its timing depends on the training, or its files or consim have "
        "changed",
        base::seconds(before), file.summary.totals.simulated_seconds));
}

}  // namespace consim::run
