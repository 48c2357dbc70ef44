// The sentences of report.h.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <set>
#include <utility>

#include "analysis/aligned_text.h"
#include "run/compare/report.h"

namespace consim::run {
namespace {

std::string names_where(const ComparisonAnswer& answer, const auto& applies) {
  Lines names;
  for (const MethodAnswer& row : answer.methods)
    if (applies(row)) names.push_back(row.method().name);
  return listed(names);
}

std::string with_unit(const Criterion& criterion, double value) {
  return value_text(criterion, value) + (is_fraction(criterion.metric) ? " %" : "");
}

std::string gain_text(const Criterion& criterion, const MethodAnswer& row) {
  return difference_text(criterion, row.difference, row.margin) +
         (is_fraction(criterion.metric) ? " points" : "");
}

std::string recommended_text(const MethodAnswer& best) {
  return fmt::format("The {} is {}, with {}{}a learning rate of {:g}.",
                     best.status == MethodStatus::kTie ? "recommendation" : "winner",
                     best.method().name, tuned_text(best.setting),
                     best.method().tuned.empty() ? "" : ", and ", best.setting.rate);
}

Lines to_target(const ComparisonFindings& found) {
  const ComparisonAnswer& answer = found.answer;
  const MethodAnswer &baseline = answer.baseline(), &best = found.best();
  const std::string& name = baseline.method().name;
  const bool accumulates = baseline.setting.variant().accumulation > 1;
  Lines sentences = {fmt::format(
      "Tuned, {} reaches a {} of {} in {} steps. The target is to be worse by at most {}. The "
      "fastest run of {} gets there after {} s{}.",
      name, metric_name(answer), with_unit(answer, answer.reference.value),
      answer.reference.steps(), tolerance_text(answer), name, cell_text(baseline.cost.seconds),
      accumulates ? ", with " + tuned_text(baseline.setting) : "")};
  if (best.status == MethodStatus::kTie)
    sentences.push_back(fmt::format(
        "There is no clear winner: {} reach the target within {:.0f} % of the same time.",
        names_where(answer, is_first), 100 * (kTieFactor - 1)));
  if (&best == &baseline) {
    sentences.push_back(fmt::format(
        "No method was shown to be faster than {}, so it is the recommendation.", name));
    return sentences;
  }
  sentences.push_back(fmt::format("{} It takes {} steps and {} s, a speedup of {:.2f} over {}.",
                                  recommended_text(best), best.steps(),
                                  cell_text(best.cost.seconds), found.speedup(best), name));
  sentences.push_back(fmt::format(
      "{} fresh seeds confirm that it reaches the target ({}){}.", best.measured->values.size(),
      gain_text(answer, best),
      best.attempts > 1 ? fmt::format("; {} of its settings got that test", best.attempts) : ""));
  return sentences;
}

Lines on_budget(const ComparisonFindings& found) {
  const ComparisonAnswer& answer = found.answer;
  const MethodAnswer &baseline = answer.baseline(), &best = found.best();
  const ComparisonOptions& options = found.design.options;
  Lines sentences = {fmt::format(
      "Within {}, {} takes {} steps, and reaches a {} of {}.",
      found.design.time ? options.time + " of simulated time" : options.traffic + " of traffic",
      baseline.method().name, baseline.steps(), metric_name(answer),
      with_unit(answer, baseline.value))};
  if (best.status == MethodStatus::kTie)
    sentences.push_back(
        fmt::format("There is no clear winner: of {}, none was shown to be worse by more than {}.",
                    names_where(answer, is_first), tolerance_text(answer)));
  sentences.push_back(
      &best == &baseline
          ? fmt::format("The search found no method better than {}, so it is the recommendation.",
                        baseline.method().name)
          : fmt::format("{} It reaches {} in {} steps ({}).", recommended_text(best),
                        with_unit(answer, best.value), best.steps(), gain_text(answer, best)));
  return sentences;
}

// A method that was ruled out by its time alone has the notes on that time.
void add_notes_of_runs(const ComparisonFindings& found, Lines& caveats) {
  const auto notes_of = [&](const MethodAnswer& row) {
    return row.measured ? row.measured->notes : found.trials.timing_notes(row.method());
  };
  std::set<std::string> seen;
  for (const MethodAnswer& row : found.answer.methods)
    for (const base::Note& note : notes_of(row)) {
      if (note.kind == base::NoteKind::kUntrained || !seen.insert(note.text).second) continue;
      const auto has_it = [&](const MethodAnswer& one) {
        return std::ranges::contains(notes_of(one), note.text, &base::Note::text);
      };
      if (note.kind == base::NoteKind::kUnusedByMethod &&
          !std::ranges::all_of(found.answer.methods, has_it))
        continue;
      caveats.push_back(fmt::format("{}: {}.", names_where(found.answer, has_it), note.text));
    }
}

bool leads_only_by_length(const ComparisonFindings& found) {
  const auto pace = [](const MethodAnswer& row) {
    return row.cost.seconds / static_cast<double>(row.steps() * row.setting.variant().accumulation);
  };
  const MethodAnswer& baseline = found.answer.baseline();
  return !found.design.has_budget() && !is_first(baseline) &&
         pace(baseline) <= kTieFactor * pace(found.best());
}

void add_effort(const ComparisonFindings& found, Lines& caveats) {
  const ComparisonAnswer& answer = found.answer;
  const auto [runs, lengths] = found.trials.effort();
  const bool is_held_out = measure_of(answer.metric).samples == results::Samples::kTest;
  const std::int64_t held_out = is_held_out ? found.trials.validation_samples() : 0;
  if (held_out > 0 && is_fraction(answer.metric) &&
      static_cast<double>(held_out) * answer.tolerance < 3)
    caveats.emplace_back(
        "Fewer than three validation samples make up the tolerance, so the search is noisy; "
        "workload.validation_samples sets their number.");
  caveats.push_back(
      fmt::format("The settings were chosen with {} seeds{}, and the table has fresh seeds. That "
                  "took {} trainings, which add up to {:.0f} runs of the scenario's length.",
                  found.design.options.seeds,
                  held_out > 0 ? fmt::format(" on {} held-out training samples", held_out) : "",
                  runs, lengths));
}

}  // namespace

// A row's mean time changes in proportion to its first seed's.
Lines with_other_libraries(const ComparisonDesign& design, ComparisonTrials& trials,
                           const ComparisonAnswer& answer) {
  std::vector<const MethodAnswer*> rows;
  for (const MethodAnswer& row : answer.methods)
    if (row.is_confirmed() && row.setting.variant().coupling == Coupling::kNone)
      rows.push_back(&row);
  if (design.has_budget() || rows.size() < 2 || rows.front() != answer.methods.data() ||
      trials.collective() == "server" || trials.collective() == "store")
    return {};
  Lines sentences;
  for (const auto& [library, name] : {std::pair(sim::AllReduce::kGloo, "gloo"),
                                      std::pair(sim::AllReduce::kFastest, "an ideal all-reduce")}) {
    if (library == design.base.cluster.network.collective) continue;
    std::vector<double> seconds;
    for (const MethodAnswer* row : rows)
      if (const auto first = trials.seconds_with(library, row->setting, row->stop))
        seconds.push_back(*first * row->cost.seconds / row->measured->first_seconds[row->stop]);
    const auto fastest = std::ranges::min_element(seconds);
    if (seconds.size() == rows.size() && kTieFactor * *fastest < seconds.front())
      sentences.push_back(
          fmt::format("With {}, the run of {} would win instead, with {} s against {} s.", name,
                      rows[static_cast<std::size_t>(fastest - seconds.begin())]->method().name,
                      cell_text(*fastest), cell_text(seconds.front())));
  }
  return sentences;
}

Lines summary_of(const ComparisonFindings& found) {
  Lines sentences = found.design.has_budget() ? on_budget(found) : to_target(found);
  const sim::AllReduce library =
      found.answer.reference.method().scenario().cluster.network.collective;
  sentences.push_back(
      fmt::format("The times assume {}, and include a final average where the nodes end apart.",
                  collective_text(library, found.trials.collective())));
  sentences.append_range(found.libraries);
  return sentences;
}

Lines caveats_of(const ComparisonFindings& found) {
  const ComparisonDesign& design = found.design;
  Lines caveats;
  const auto add = [&](const auto& applies, fmt::format_string<std::string> text) {
    if (const std::string names = names_where(found.answer, applies); !names.empty())
      caveats.push_back(fmt::format(text, std::string(names)));
  };
  add([&](const MethodAnswer& row) { return is_rate_at_edge(design, row); },
      "The best learning rate is at the edge of the grid for {}; a wider grid of rates may do "
      "better.");
  const std::vector<std::int64_t> lengths = design.lengths(found.trials.length());
  const bool has_lengths = !design.has_budget() && lengths.size() > 1;
  add(
      [&](const MethodAnswer& row) {
        return has_lengths && row.is_confirmed() && row.setting.length == lengths.front();
      },
      "The shortest length that was tried suffices for {}; shorter lengths may do better.");
  add(
      [&](const MethodAnswer& row) {
        return !design.has_budget() && !design.options.complete && !is_first(row) &&
               row.setting.method != found.answer.reference.setting.method;
      },
      "For {}, the search tried only runs that could win. The option \"complete\" looks for each "
      "one's fastest run.");
  if (leads_only_by_length(found))
    caveats.push_back(
        fmt::format("{} leads by its shorter run, not by faster steps. That can be luck near the "
                    "target; more seeds and closer lengths would tell.",
                    found.best().method().name));
  add_notes_of_runs(found, caveats);
  caveats.append_range(found.answer.notes);
  caveats.append_range(found.trials.notes());
  add_effort(found, caveats);
  return caveats;
}

}  // namespace consim::run
