#include "run/study/clock.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "base/numerics_version.h"
#include "run/timing/retiming.h"

namespace consim::run {
namespace {

// Whatever follows the last step counts as part of the last phase.
PhaseTimes with_total(std::vector<double> phases, double total) {
  phases.back() = total;
  for (std::size_t i = 0; i + 1 < phases.size(); ++i) phases.back() -= phases[i];
  return {total, std::move(phases)};
}

}  // namespace

StudyClock::StudyClock(const StudyDesign& design) {
  for (const StudiedPhase& phase : design.phases)
    if (const auto* given = std::get_if<sim::GivenRule::Config>(&phase.gossip.rule))
      code_ = given->code;
}

PhaseTimes StudyClock::times_of(const results::ResultFile& file) {
  if (file.summary.attributes.numerics_version != base::kNumericsVersion) {
    try {
      PhaseTimes times = retimed(file, {});
      has_retimed_ = true;
      return times;
    } catch (const base::InputError&) {
      has_kept_ = true;
    }
  }
  std::vector<double> phases;
  for (const results::PhaseRow& row : file.phases) phases.push_back(row.simulated_seconds);
  return with_total(std::move(phases), file.summary.totals.simulated_seconds);
}

PhaseTimes StudyClock::times_with(const results::ResultFile& file,
                                  sim::AllReduce collective) const {
  return retimed(file, {fmt::format("cluster.network.collective=\"{}\"", name_of(collective))});
}

PhaseTimes StudyClock::retimed(const results::ResultFile& file,
                               const std::vector<std::string>& keys) const {
  const Retimed run = Retiming(file, code_).with(keys);
  std::vector<double> phases;
  base::Time start = base::kStart;
  for (const results::PhaseRow& row : file.phases) {
    const base::Time end = run.step_ends.at(static_cast<std::size_t>(row.end - 1));
    phases.push_back(base::seconds(end - std::exchange(start, end)));
  }
  return with_total(std::move(phases), base::seconds(run.time));
}

void StudyClock::add_notes(std::vector<std::string>& notes) const {
  const auto add = [&](const char* note) {
    if (std::ranges::count(notes, note) == 0) notes.emplace_back(note);
  };
  if (has_retimed_)
    add("Some runs are of another version of consim. Their communication was timed again with this "
        "version's clock; their compute times, their result files and any metric that is a time "
        "are still of that version.");
  if (has_kept_)
    add("Some runs are of another version of consim, and can't be timed again, so their times are "
        "of that version and may not be comparable. For times of one version, use a new folder.");
}

}  // namespace consim::run
