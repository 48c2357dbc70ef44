#include "run/batch/what_if.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "run/retiming.h"

namespace consim::run {
namespace {

using sim::Cause;

// More bandwidth is also what removes queueing.
Remedy remedy_for(const analysis::PathPart& part) {
  const auto cause = static_cast<Cause>(std::ranges::find(results::kCauses, part.row.cause) -
                                        results::kCauses.begin());
  const bool is_node = cause == Cause::kCompute || cause == Cause::kOutage;
  return {cause == Cause::kQueueing ? Cause::kTransfer : cause,
          static_cast<int>(is_node ? part.row.node : part.row.link)};
}

std::string change_text(const Remedy& remedy, const std::string& place) {
  const bool is_all = remedy.place == Remedy::kEverywhere;
  const std::string where = is_all ? "anywhere" : "on " + place;
  if (remedy.cause == Cause::kCompute)
    return is_all ? "no compute time anywhere" : place + " as fast as the fastest";
  if (remedy.cause == Cause::kLatency) return "no latency " + where;
  if (remedy.cause == Cause::kTransfer) return "no bandwidth limit " + where;
  return remedy.cause == Cause::kOutage ? "no outages " + where : "no message loss";
}

}  // namespace

void add_what_if(analysis::Explanation& explanation, const results::ResultFile& file) {
  const Retiming run(file);
  const base::Duration before = run.time(run.cluster());
  std::vector<Remedy> tried;
  const auto attempt = [&](const Remedy& remedy, const std::string& place) {
    if (std::ranges::count(tried, remedy) > 0) return;
    tried.push_back(remedy);
    const std::optional<sim::Cluster> changed = without(run.cluster(), remedy);
    if (!changed) return;
    const base::Duration after = run.time(*changed);
    explanation.what_if.push_back(
        {change_text(remedy, place), base::seconds(after), base::seconds(before - after)});
  };
  for (const analysis::PathPart& part : explanation.parts)
    if (const Remedy remedy = remedy_for(part);
        remedy.place >= 0 && explanation.what_if.size() < kWhatIfParts)
      attempt(remedy, part.place);
  for (const analysis::PathPart& part : explanation.parts) attempt({remedy_for(part).cause}, "");
  std::ranges::stable_sort(explanation.what_if, std::greater(), &analysis::WhatIf::saved_seconds);
  std::ranges::copy(run.notes(), std::back_inserter(explanation.notes));
  if (file.summary.status != results::Status::kComplete)
    explanation.notes.push_back(
        fmt::format("the savings refer to the {} finished steps, which take {:.6g} s",
                    file.summary.totals.steps_done, base::seconds(before)));
  else if (before.count() != explanation.total_ns)
    explanation.notes.push_back(fmt::format(
        "timed again without any change, the run takes {:.6g} s instead of {:.6g} s, and the "
        "savings "
        "refer to that; its timing depends on the training, or its files or consim have changed",
        base::seconds(before), file.summary.totals.simulated_seconds));
}

}  // namespace consim::run
