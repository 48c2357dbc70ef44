#include "run/timing/what_if.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <optional>

#include "base/errors.h"
#include "run/assembly/network.h"
#include "run/notes/starvation.h"
#include "run/resume/numerics.h"
#include "run/timing/remedies.h"
#include "run/timing/retiming.h"
#include "scenarios/loading/stored.h"
#include "sim/algorithms/round_averages.h"

namespace consim::run {
namespace {

// Returns the time of the first collective on the critical path.
std::int64_t first_collective_ns(const results::ResultFile& file) {
  std::int64_t sum = 0;
  for (const results::TimelineRow& row : file.timing.timeline) {
    if (row.critical == 0) continue;
    if (row.kind == "collective")
      sum += row.end_ns - row.start_ns;
    else if (sum > 0)
      break;
  }
  return sum;
}

// Without the code of a script or a rule, only the recorded steps tell what isn't repeated: the
// collectives count as far as the first step takes longer than the median of the others.
std::int64_t estimated_once_ns(const results::ResultFile& file) {
  const auto first = std::ranges::find_if(file.steps, [](const auto& row) { return row.step > 0; });
  if (file.steps.end() - first < 2) return 0;
  std::vector<double> paces;
  for (auto row = first + 1; row != file.steps.end(); ++row)
    paces.push_back((row->simulated_time - row[-1].simulated_time) /
                    static_cast<double>(std::max<std::int64_t>(1, row->step - row[-1].step)));
  std::ranges::sort(paces);
  const double end = 1e9 * first->simulated_time;
  const double excess = end - 1e9 * paces[paces.size() / 2] * static_cast<double>(first->step);
  double early = 0, all = 0;
  for (const results::TimelineRow& row : file.timing.timeline)
    if (row.critical != 0 && row.kind == "collective" &&
        static_cast<double>(row.start_ns) + 1 < end)
      early += static_cast<double>(row.end_ns - row.start_ns);
  for (const results::PathRow& row : file.timing.critical_path)
    if (row.in_collective != 0) all += static_cast<double>(row.duration_ns);
  // Jitter can make the first step longer too, but not its collectives.
  const bool is_uniform = std::abs(all / early / static_cast<double>(paces.size() + 1) - 1) < 0.01;
  return excess > 1 && !is_uniform ? std::llround(std::min(early, excess)) : 0;
}

std::int64_t once_ns(const scenarios::Scenario& stored, const results::ResultFile& file) {
  if (needs_own_code(stored)) return estimated_once_ns(file);
  for (std::size_t i = 1; i < phases_run(stored); ++i)
    if (has_initial_average(algorithm_of(stored, i)))  // the timeline ends too early
      return Retiming(file).with({}).once.count();
  const auto rule = rule_of(algorithm_of(stored, 0));
  const auto is_free = [](const sim::Exchange& one) {
    return sim::is_opening_average(one) && !one.is_download;
  };
  if (!pays_for_start(file.summary.attributes) &&
      (sim::is_asynchronous(rule->mixing()) ||
       std::ranges::any_of(rule->exchanges({.first = true}), is_free)))
    return 0;
  return has_initial_average(algorithm_of(stored, 0)) ? first_collective_ns(file) : 0;
}

bool runs_asynchronously(const scenarios::Scenario& scenario) {
  return !needs_own_code(scenario) &&
         sim::is_asynchronous(sim::rule_of(algorithm_of(scenario, 0).rule)->mixing());
}

void note_starvation(analysis::Explanation& explanation, const results::ResultFile& file) {
  const Retiming run(file);
  for (const base::Note& note :
       starvation_notes(run.parts(), file.cluster.variable_bytes, file.summary.totals.steps_done))
    explanation.notes.push_back(note.text);
}

void note_baseline(analysis::Explanation& explanation, const results::ResultFile& file,
                   base::Duration before) {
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

void add_what_if(analysis::Explanation& explanation, const results::ResultFile& file) {
  const Retiming run(file);
  const Retimed before = run.with({});
  for (const auto& [change, overrides] : trials_for(run, explanation.parts)) {
    const Retimed after = run.with(overrides);
    analysis::WhatIf& row = explanation.what_if.emplace_back();
    row.change = change;
    row.seconds = base::seconds(after.time);
    row.saved_seconds = base::seconds(before.time - after.time);
    row.saved_once_seconds = base::seconds(before.once - after.once);
    if (runs_asynchronously(run.scenario())) row.exchanges = after.exchanges;
    row.overrides = overrides;
    row.overrides_json = overrides_json(overrides);
  }
  std::ranges::stable_sort(explanation.what_if, std::greater(), &analysis::WhatIf::saved_seconds);
  if (may_fill_window(run.cluster()))
    explanation.notes.emplace_back(
        "cluster.network.window limits a message to one window per round trip, so removing latency "
        "lifts that limit too, while more bandwidth doesn't");
  std::ranges::copy(run.notes(), std::back_inserter(explanation.notes));
  note_baseline(explanation, file, before.time);
}

}  // namespace

analysis::Explanation explain_run(const results::ResultFile& file, bool what_if) {
  analysis::Explanation explanation = analysis::explain(file);
  try {
    const auto stored = scenarios::stored_scenario(file.scenario, file.summary.path.string());
    explanation.once_ns = std::min(once_ns(stored, file), explanation.total_ns);
    if (runs_asynchronously(stored)) note_starvation(explanation, file);
  } catch (const base::InputError& error) {
    explanation.notes.push_back(
        "costs that are paid once and rare asynchronous exchanges may be missing here: " +
        to_string(error.problems().front()));
  }
  if (what_if) add_what_if(explanation, file);
  return explanation;
}

}  // namespace consim::run
