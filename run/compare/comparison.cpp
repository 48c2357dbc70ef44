#include "run/compare/comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "analysis/aligned_text.h"
#include "analysis/chart.h"
#include "analysis/latex_text.h"
#include "analysis/svg.h"
#include "base/joined.h"
#include "base/quantity.h"
#include "run/answers/answer_files.h"
#include "run/compare/lookahead.h"
#include "run/compare/search.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

constexpr Author kComparison{"compare", "comparison"};
constexpr std::array kStatusNames = {
    "winner", "tie", "behind", "ruled out", "misses the target", "diverges", "exceeds the budget"};

const char* status_name(const MethodAnswer& row) {
  return kStatusNames.at(static_cast<std::size_t>(row.status));
}
bool is_first(const MethodAnswer& row) { return row.status <= MethodStatus::kTie; }

class ComparisonWriter {
 public:
  ComparisonWriter(const ComparisonDesign& design, const ComparisonTrials& trials,
                   const ComparisonAnswer& answer)
      : design_(design), trials_(trials), answer_(answer), best_(answer.methods.front()) {}

  Lines summary() const {
    Lines sentences = design_.has_budget() ? on_budget() : to_target();
    sentences.push_back(
        fmt::format("The times assume {}, and include a final average where the nodes end apart.",
                    collective_text(answer_.reference.method->scenario.cluster.network.collective,
                                    trials_.collective())));
    return sentences;
  }

  Lines caveats() const {
    Lines caveats;
    const auto add = [&](const auto& applies, fmt::format_string<std::string> text) {
      if (const std::string names = names_where(applies); !names.empty())
        caveats.push_back(fmt::format(text, std::string(names)));
    };
    add(&MethodAnswer::is_rate_at_edge,
        "The best learning rate is at the edge of the grid for {}; a wider grid of rates may do "
        "better.");
    add(&MethodAnswer::is_shortest_length,
        "The shortest length that was tried suffices for {}; shorter lengths may do better.");
    add([](const MethodAnswer& row) { return row.status == MethodStatus::kRuledOut; },
        "The search stopped early for {}, since no remaining length could win. The option "
        "\"complete\" continues it.");
    if (leads_only_by_length())
      caveats.push_back(
          fmt::format("{} leads by its shorter run, not by faster steps. That can be luck near the "
                      "target; more seeds and closer lengths would tell.",
                      best_.method->name));
    add_notes_of_runs(caveats);
    caveats.insert(caveats.end(), answer_.notes.begin(), answer_.notes.end());
    const auto [runs, lengths] = trials_.effort();
    const bool is_held_out = measure_of(answer_.metric).samples == results::Samples::kTest;
    const std::int64_t held_out = is_held_out ? trials_.validation_samples() : 0;
    if (held_out > 0 && is_fraction(answer_.metric) &&
        static_cast<double>(held_out) * answer_.tolerance < 3)
      caveats.emplace_back(
          "Fewer than three validation samples make up the tolerance, so the search is noisy; "
          "workload.validation_samples sets their number.");
    caveats.push_back(fmt::format(
        "Rates and lengths were chosen with {} seeds{}, and the table has {} fresh "
        "seeds. That took {} trainings, which add up to {:.0f} runs of the scenario's length.",
        design_.options.seeds,
        held_out > 0 ? fmt::format(" on {} held-out training samples", held_out) : "",
        design_.fresh_seeds().size(), runs, lengths));
    return caveats;
  }

  std::vector<Lines> table() const {
    std::vector<Lines> rows = {{"method", "learning rate", "steps", metric_label(answer_),
                                "difference", "time [s]", "speedup", "traffic", "result"}};
    for (const MethodAnswer& row : answer_.methods) {
      Lines& cells = rows.emplace_back(rows.front().size(), "-");
      cells.front() = row.method->name;
      cells.back() = status_name(row);
      if (std::isfinite(row.least_seconds)) cells[5] = "≥ " + cell_text(row.least_seconds);
      if (!row.measured) continue;
      const Measured& runs = *row.measured;
      const bool is_reference = row.difference == 0 && row.margin == 0;
      cells = {cells.front(),
               fmt::format("{:g}", runs.rate),
               std::to_string(runs.steps),
               value_text(answer_, row.value),
               is_reference ? "-" : difference_text(answer_, row.difference, row.margin),
               cell_text(runs.cost.seconds),
               fmt::format("{:.2f}", speedup(row)),
               base::bytes_text(runs.cost.bytes, 3),
               cells.back()};
    }
    if (design_.has_budget())
      for (Lines& cells : rows) cells.erase(cells.begin() + 6);
    return rows;
  }

  // The names in first place are bold, instead of the column of results. It fits the text of an
  // article.
  std::string latex() const {
    std::vector<Lines> rows = table();
    std::string text = fmt::format(
        "\\begingroup\\footnotesize\\setlength{{\\tabcolsep}}{{2.5pt}}%\n\\begin{{tabular}}{{@{{}}"
        "l{}"
        "@"
        "{{}}}}"
        "\n\\toprule\n",
        std::string(rows.front().size() - 2, 'r'));
    for (std::size_t i = 0; i < rows.size(); ++i) {
      Lines& cells = rows[i];
      std::string result = cells.back();
      if (i > 0 && std::isfinite(answer_.methods[i - 1].least_seconds))
        result =
            fmt::format("needs at least {} s", cell_text(answer_.methods[i - 1].least_seconds));
      cells.pop_back();
      for (std::string& cell : cells) {
        if (i == 0 && cell[0] >= 'a' && cell[0] <= 'z')
          cell[0] = static_cast<char>(cell[0] - 'a' + 'A');
        if (i == 0 && cell.ends_with(']')) cell.replace(cell.rfind('['), 1, "(").back() = ')';
        const bool is_negative = cell.size() > 1 && cell[0] == '-';
        cell = cell == "-"   ? "--"
               : is_negative ? "$-$" + analysis::latex_escaped(cell.substr(1))
                             : analysis::latex_escaped(cell);
        if (const std::size_t space = cell.find(' '); i == 0 && space != std::string::npos)
          cell = fmt::format("\\shortstack[r]{{{}\\\\{}}}", cell.substr(0, space),
                             cell.substr(space + 1));
      }
      if (i > 0 && is_first(answer_.methods[i - 1]))
        cells[0] = fmt::format("\\textbf{{{}}}", cells[0]);
      if (i > 0 && answer_.methods[i - 1].status >= MethodStatus::kRuledOut)
        cells = {cells.front(),
                 fmt::format("\\multicolumn{{{}}}{{c}}{{{}}}", cells.size() - 1, result)};
      text += base::joined(cells, " & ") + (i == 0 ? " \\\\\n\\midrule\n" : " \\\\\n");
    }
    return text + "\\bottomrule\n\\end{tabular}%\n\\endgroup\n";
  }

  analysis::Chart figure() const {
    const double factor = shown_factor(answer_.metric), middle = answer_.reference.value;
    analysis::Chart chart;
    chart.x.label = "simulated time [s]";
    chart.y.push_back({metric_title(answer_)});
    chart.columns.emplace_back();
    chart.curves.emplace_back();
    for (const MethodAnswer& row : answer_.methods) {
      if (!row.measured) continue;
      analysis::Curve& curve = chart.curves[0].emplace_back(
          analysis::Curve{chart.labels.emplace_back(row.method->name)});
      for (std::size_t i = 0; i < row.measured->curve_values.size(); ++i) {
        if (!std::isfinite(row.measured->curve_values[i])) continue;
        curve.x.push_back(row.measured->curve_seconds[i]);
        curve.y.push_back(factor * row.measured->curve_values[i]);
      }
    }
    if (design_.has_budget()) return chart;
    chart.guides = {{.band = {{factor * (middle - answer_.tolerance), factor * middle,
                               factor * (middle + answer_.tolerance)}}}};
    chart.band_label = "baseline ± tolerance";
    return chart;
  }

  std::string json() const {
    using Object = nlohmann::ordered_json;
    Object methods = Object::array();
    for (const MethodAnswer& row : answer_.methods) methods.push_back(method_json(row));
    const Object all = {
        {"summary", summary()},
        {"caveats", caveats()},
        {"metric", metric_name(answer_)},
        {"goal", answer_.is_highest_best ? "highest" : "lowest"},
        {"tolerance", answer_.tolerance},
        {"baseline", answer_.reference.method->name},
        {"reference", answer_.reference.value},
        {"winner", best_.status == MethodStatus::kWinner ? Object(best_.method->name) : Object()},
        {"recommended", best_.method->name},
        {"seconds", best_.measured->first_seconds},
        {"all_reduce", trials_.collective()},
        {"seeds", design_.search_seeds()},
        {"fresh_seeds", design_.fresh_seeds()},
        {"trainings", trials_.effort().first},
        {"full_runs", trials_.effort().second},
        {"methods", methods},
        {"table", table()}};
    return all.dump(2, ' ', true, Object::error_handler_t::replace) + "\n";
  }

 private:
  // A method that was ruled out by its time alone has the notes on that time.
  void add_notes_of_runs(Lines& caveats) const {
    const auto notes_of = [&](const MethodAnswer& row) {
      return row.measured ? row.measured->notes : trials_.timing_notes(*row.method);
    };
    std::set<std::string> seen;
    for (const MethodAnswer& row : answer_.methods)
      for (const base::Note& note : notes_of(row)) {
        if (note.kind == base::NoteKind::kUntrained || !seen.insert(note.text).second) continue;
        const auto lacks_it = [&](const MethodAnswer& one) {
          return std::ranges::count(notes_of(one), note.text, &base::Note::text) == 0;
        };
        if (note.kind == base::NoteKind::kUnusedByMethod &&
            std::ranges::any_of(answer_.methods, lacks_it))
          continue;
        caveats.push_back(fmt::format("{}: {}.", names_where(std::not_fn(lacks_it)), note.text));
      }
  }

  bool leads_only_by_length() const {
    const auto pace = [](const Measured& runs) {
      return runs.cost.seconds / static_cast<double>(runs.steps);
    };
    return !design_.has_budget() && !is_first(answer_.baseline()) &&
           pace(*answer_.baseline().measured) <= kTieFactor * pace(*best_.measured);
  }

  // NaN becomes null when it is written.
  nlohmann::ordered_json method_json(const MethodAnswer& row) const {
    const Measured runs = row.measured.value_or(
        Measured{.rate = results::kNone, .cost = {results::kNone, results::kNone}});
    return {{"name", row.method->name},
            {"result", status_name(row)},
            {"learning_rate", runs.rate},
            {"rate_at_edge", row.is_rate_at_edge},
            {"steps", row.measured ? nlohmann::ordered_json(runs.steps) : nlohmann::ordered_json()},
            {"value", row.value},
            {"values", runs.values},
            {"difference", row.difference},
            {"low", row.difference - row.margin},
            {"high", row.difference + row.margin},
            {"seconds", runs.cost.seconds},
            {"least_seconds", row.least_seconds},
            {"speedup", row.measured && !design_.has_budget() ? speedup(row) : results::kNone},
            {"bytes_sent", runs.cost.bytes},
            {"attempts", row.attempts}};
  }

  double speedup(const MethodAnswer& row) const {
    return answer_.baseline().measured->cost.seconds / row.measured->cost.seconds;
  }

  std::string names_where(const auto& applies) const {
    Lines names;
    for (const MethodAnswer& row : answer_.methods)
      if (std::invoke(applies, row)) names.push_back(row.method->name);
    return listed(names);
  }

  std::string with_unit(double value) const {
    return value_text(answer_, value) + (is_fraction(answer_.metric) ? " %" : "");
  }

  std::string gain_text(const MethodAnswer& row) const {
    return difference_text(answer_, row.difference, row.margin) +
           (is_fraction(answer_.metric) ? " points" : "");
  }

  Lines to_target() const {
    const MethodAnswer &reference = answer_.reference, &baseline = answer_.baseline();
    const std::string& name = baseline.method->name;
    Lines sentences = {
        fmt::format("Tuned, {} reaches a {} of {} in {} steps. The target is to be worse by at "
                    "most {}. Its own shortest run that meets it has {} steps, and takes {} s.",
                    name, metric_name(answer_), with_unit(reference.value),
                    reference.measured->steps, tolerance_text(answer_), baseline.measured->steps,
                    cell_text(baseline.measured->cost.seconds))};
    if (best_.status == MethodStatus::kTie)
      sentences.push_back(fmt::format(
          "There is no clear winner: {} reach the target within {:.0f} % of the same time.",
          names_where(is_first), 100 * (kTieFactor - 1)));
    if (&best_ == &baseline) {
      sentences.push_back(fmt::format(
          "No method was shown to be faster than {}, so it is the recommendation.", name));
      return sentences;
    }
    sentences.push_back(
        fmt::format("The {} is {}, with {} steps at a learning rate of {:g}. It takes {} s, a "
                    "speedup of {:.2f} over {}.",
                    best_.status == MethodStatus::kTie ? "recommendation" : "winner",
                    best_.method->name, best_.measured->steps, best_.measured->rate,
                    cell_text(best_.measured->cost.seconds), speedup(best_), name));
    sentences.push_back(fmt::format(
        "{} fresh seeds confirm that it reaches the target ({}){}.", best_.measured->values.size(),
        gain_text(best_),
        best_.attempts > 1 ? fmt::format(", after {} had failed that test",
                                         analysis::count_text(best_.attempts - 1, "shorter run"))
                           : ""));
    return sentences;
  }

  Lines on_budget() const {
    const MethodAnswer& baseline = answer_.baseline();
    Lines sentences = {fmt::format("Within {}, {} takes {} steps, and reaches a {} of {}.",
                                   design_.time ? design_.options.time + " of simulated time"
                                                : design_.options.traffic + " of traffic",
                                   baseline.method->name, baseline.measured->steps,
                                   metric_name(answer_), with_unit(baseline.value))};
    if (best_.status == MethodStatus::kTie)
      sentences.push_back(fmt::format(
          "There is no clear winner: of {}, none was shown to be worse by more than {}.",
          names_where(is_first), tolerance_text(answer_)));
    if (&best_ == &baseline)
      sentences.push_back(
          fmt::format("The search found no method better than {}, so it is the recommendation.",
                      baseline.method->name));
    else
      sentences.push_back(fmt::format(
          "The {} is {}, with {} steps at a learning rate of {:g}. It reaches {} ({}).",
          best_.status == MethodStatus::kTie ? "recommendation" : "winner", best_.method->name,
          best_.measured->steps, best_.measured->rate, with_unit(best_.value), gain_text(best_)));
    return sentences;
  }

  const ComparisonDesign& design_;
  const ComparisonTrials& trials_;
  const ComparisonAnswer& answer_;
  const MethodAnswer& best_;
};

}  // namespace

ComparisonReport compare_methods(const ComparisonDesign& given, const fs::path& folder,
                                 const ExecuteTrials& execute, const std::function<int()>& jobs) {
  for (const char* name :
       {"comparison.json", "recommended.toml", "comparison.tex", "comparison.svg"})
    require_own(folder / name, kComparison, given.file);
  ComparisonTrials trials(given, folder, execute);
  const ComparisonDesign design =
      with_all_methods(given, trials.length(), trials.communication_ratio());
  const ComparisonAnswer answer = search_with_lookahead(design, trials, jobs);
  const ComparisonWriter writer(design, trials, answer);
  const MethodAnswer& best = answer.methods.front();
  write_own(folder / "recommended.toml", kComparison,
            recommendation(writer.summary(), trials.scenario_of(*best.method, *best.measured)));
  write_own(folder / "comparison.tex", kComparison, writer.latex());
  write_own(folder / "comparison.svg", kComparison, draw(writer.figure()));
  write_own(folder / "comparison.json", kComparison, writer.json());
  return {answer_text(writer.summary(), writer.table(), writer.caveats()), writer.json()};
}

}  // namespace consim::run
