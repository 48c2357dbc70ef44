#include "run/compare/search.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <ranges>
#include <tuple>
#include <utility>

#include "analysis/statistics.h"
#include "analysis/verdict.h"
#include "base/errors.h"
#include "run/answers/answer_files.h"

namespace consim::run {
namespace {

using analysis::deviation_of;
using analysis::mean_of;
using Numbers = std::vector<double>;

constexpr std::int64_t kMaxBudgetLength = 100;  // times the scenario's

Numbers gains_over(const Numbers& reference, Numbers values, double sign = 1) {
  for (std::size_t s = 0; s < values.size(); ++s) values[s] = sign * (values[s] - reference[s]);
  return values;
}

struct TunedRate {
  double rate = 0;
  Numbers scores;  ///< with the first seed, or with all
  bool is_at_edge = false;
};

class MethodSearch {
 public:
  MethodSearch(const ComparisonDesign& design, Trials& trials)
      : design_(design), trials_(trials), baseline_(design.methods.front()) {}

  ComparisonAnswer answer() && {
    for (const std::string& note : design_.notes) note_once(note + ".");
    std::vector<const Method*> others;
    for (const Method& method : design_.methods | std::views::drop(1)) others.push_back(&method);
    if (design_.has_budget())
      compare_on_budget(others);
    else
      race_to_target(std::move(others));
    return std::move(answer_);
  }

 private:
  void note_once(const std::string& note) {
    if (std::ranges::count(answer_.notes, note) == 0) answer_.notes.push_back(note);
  }

  // ---- Tuning

  std::size_t first_rate(const Method& method, std::int64_t steps, const Numbers& rates) {
    const scenarios::OptimizerConfig &own = method.scenario.optimizer,
                                     &usual = baseline_.scenario.optimizer;
    const bool is_alike = !method.has_own_optimizer && own.rule.index() == usual.rule.index() &&
                          own.learning_rate.peak == usual.learning_rate.peak;
    double start = is_alike && reference_.rate > 0 ? reference_.rate : own.learning_rate.peak;
    if (!design_.has_budget() && steps > trials_.length().steps)  // that length has come first
      start = climb(method, trials_.length().steps).rate;
    const auto distance = [&](double rate) { return std::abs(std::log(rate / start)); };
    return static_cast<std::size_t>(std::ranges::min_element(rates, {}, distance) - rates.begin());
  }

  // While all runs diverge, the lowest rate counts as the best. Among rates that are all too high,
  // noise makes false peaks, so a peak that misses the target needs two worse rates below it.
  TunedRate climb(const Method& method, std::int64_t steps) {
    const Numbers rates = design_.rates_of(method);
    std::size_t best = first_rate(method, steps, rates);
    std::size_t low = best > 0 ? best - 1 : 0, high = std::min(best + 1, rates.size() - 1);
    while (true) {
      const Numbers tried(rates.begin() + static_cast<std::ptrdiff_t>(low),
                          rates.begin() + static_cast<std::ptrdiff_t>(high) + 1);
      const Numbers scores = trials_.scores(method, steps, tried, {design_.base.seed});
      const auto top = std::ranges::max_element(scores);
      if (*top > scores[best - low] || std::isinf(*top))
        best = low + static_cast<std::size_t>(top - scores.begin());
      const bool is_in_doubt = reference_.rate > 0 && *top < near_miss();
      const bool falls = best <= low + (is_in_doubt ? 1 : 0) && low > 0,
                 rises = best == high && high + 1 < rates.size();
      if (!falls && !rises)
        return {rates[best], {*top}, rates.size() > 1 && (best == 0 || best + 1 == rates.size())};
      low -= falls ? 1 : 0;
      high += rises ? 1 : 0;
    }
  }

  // One seed favors rates at the edge of stability. The next lower rate therefore gets all seeds
  // too if it was within the tolerance, or if another seed diverges, and the better mean wins.
  TunedRate with_all_seeds(const Method& method, std::int64_t steps, TunedRate tuned) {
    if (std::isinf(tuned.scores.front())) return tuned;
    const Numbers rates = design_.rates_of(method);
    const double close = tuned.scores.front() - answer_.tolerance;
    tuned.scores = trials_.scores(method, steps, {tuned.rate}, design_.search_seeds());
    for (auto rate = std::ranges::find(rates, tuned.rate); rate != rates.begin();) {
      --rate;
      const bool is_stable = std::isfinite(mean_of(tuned.scores));
      if (is_stable && trials_.scores(method, steps, {*rate}, {design_.base.seed}).front() < close)
        break;
      const Numbers scores = trials_.scores(method, steps, {*rate}, design_.search_seeds());
      if (mean_of(scores) > mean_of(tuned.scores)) tuned = {*rate, scores, rate == rates.begin()};
      if (std::isfinite(mean_of(tuned.scores))) break;
    }
    return tuned;
  }

  // ---- Fresh seeds

  // Returns whether they show that the method is no worse than the reference, within the tolerance.
  bool test(MethodAnswer& row, std::int64_t steps, const TunedRate& tuned) {
    row.measured = trials_.measure(*row.method, steps, tuned.rate);
    row.is_rate_at_edge = tuned.is_at_edge;
    row.value = mean_of(row.measured->values);
    ++row.attempts;
    if (!std::isfinite(row.value)) return false;
    const analysis::Effect effect = analysis::paired_effects(
        {gains_over(answer_.reference.measured->values, row.measured->values, answer_.sign())})[0];
    row.difference = answer_.sign() * effect.mean;
    row.margin = effect.margin;
    return effect.mean - effect.margin >= -answer_.tolerance;
  }

  void set_reference(std::int64_t steps) {
    const auto require = [&](bool holds, const std::string& fault) {
      if (!holds)
        throw base::InputError(
            {.file = design_.file,
             .what = fmt::format("the baseline {} {}, so there is nothing to compare with",
                                 baseline_.name, fault),
             .allowed = "check the data and the learning rate, or add a warm-up"});
    };
    const TunedRate climbed = climb(baseline_, steps);
    static_cast<Criterion&>(answer_) = trials_.criterion();
    answer_.set_tolerance(design_.tolerance, climbed.scores.front());  // until the fresh seeds tell
    reference_ = with_all_seeds(baseline_, steps, climbed);
    require(std::isfinite(mean_of(reference_.scores)), "diverges at all rates that were tried");
    require(!trials_.stays_at_chance(baseline_, steps, reference_.rate),
            "stays at chance accuracy");
    for (const Method& method : design_.methods)
      if (method.has_own_loss && measure_of(answer_.metric).score == results::Score::kLoss)
        design_.options.reject("metric",
                               fmt::format("{} has its own loss, so its {} isn't comparable",
                                           method.name, answer_.metric.column),
                               "expected a metric that all methods share, such as one of metrics=");
    MethodAnswer& row = answer_.reference = {&baseline_};
    row.measured = trials_.measure(baseline_, steps, reference_.rate);
    const double value = mean_of(row.measured->values);
    require(std::isfinite(value),
            fmt::format("diverges with a fresh seed at its tuned rate of {}", reference_.rate));
    answer_.set_tolerance(design_.tolerance, value);
    test(row, steps, reference_);
  }

  // ---- The shortest run that reaches the target

  // With one seed, a score this far below the target may still be bad luck.
  double near_miss() const {
    const double slack = std::max(answer_.tolerance, 2 * deviation_of(reference_.scores));
    return reference_.scores.front() - answer_.tolerance - slack;
  }

  std::optional<TunedRate> passes(const Method& method, std::int64_t steps) {
    if (&method == &baseline_ && steps == trials_.length().steps) return reference_;
    TunedRate tuned = climb(method, steps);
    if (tuned.scores.front() < near_miss()) return std::nullopt;
    tuned = with_all_seeds(method, steps, tuned);
    const Numbers gains = gains_over(reference_.scores, tuned.scores);
    const double error = deviation_of(gains) / std::sqrt(static_cast<double>(gains.size()));
    if (mean_of(gains) - error >= -answer_.tolerance) return tuned;
    return std::nullopt;
  }

  // Tries a longer run than the one for which `rate` is best: with that rate, and then in both
  // directions for as long as the score rises.
  bool is_hopeless(const Method& method, std::int64_t steps, double rate) {
    const Numbers rates = design_.rates_of(method);
    for (const std::ptrdiff_t direction : {-1, 1}) {
      double best = -INFINITY;
      for (auto i = std::ranges::find(rates, rate) - rates.begin(); 0 <= i && i < std::ssize(rates);
           i += direction) {
        const double next = rates[static_cast<std::size_t>(i)];
        const double score = trials_.scores(method, steps, {next}, {design_.base.seed}).front();
        if (score >= near_miss()) return false;
        if (direction < 0 ? score < best : score <= best)
          break;  // lower rates may end a divergence
        best = score;
      }
    }
    return true;
  }

  // Returns the index of the first length that may pass, or the number of lengths. Before it walks
  // up, a run of the greatest length shows whether that is worthwhile.
  std::size_t first_hope(const Method& method, const std::vector<std::int64_t>& lengths) {
    if (lengths.empty()) return 0;
    const auto given = std::ranges::upper_bound(lengths, trials_.length().steps) - lengths.begin();
    std::size_t first = static_cast<std::size_t>(given) - 1;
    if (passes(method, lengths[first])) {
      while (first > 0 && passes(method, lengths[first - 1])) --first;
      return first;
    }
    if (first + 2 >= lengths.size()) return first + 1;
    const double rate = climb(method, lengths[first]).rate;
    return is_hopeless(method, lengths.back(), rate) ? lengths.size() : first + 1;
  }

  // Returns the number of lengths that may end in time. Only those near the limit are timed.
  std::size_t count_in_time(const Method& method, const std::vector<std::int64_t>& lengths,
                            double most_seconds) {
    if (std::isinf(most_seconds)) return lengths.size();
    const double steps = most_seconds / pace_of(method);
    const auto fits = [&](std::size_t i) {
      return trials_.least_seconds(method, lengths[i]) <= most_seconds;
    };
    std::size_t count = 0;
    while (count < lengths.size() && static_cast<double>(lengths[count]) <= steps) ++count;
    while (count < lengths.size() && fits(count)) ++count;
    while (count > 0 && !fits(count - 1)) --count;
    return count;
  }

  double pace_of(const Method& method) {
    return trials_.least_seconds(method, trials_.length().steps) /
           static_cast<double>(trials_.length().steps);
  }

  MethodAnswer shortest_run(const Method& method, double most_seconds) {
    const std::vector<std::int64_t> all = all_lengths();
    std::vector<std::int64_t> lengths = all;
    lengths.resize(count_in_time(method, all, most_seconds));
    MethodAnswer row{&method};
    for (std::size_t i = first_hope(method, lengths); i < lengths.size(); ++i) {
      const std::optional<TunedRate> tuned = passes(method, lengths[i]);
      if (!tuned) continue;
      row.is_shortest_length = i == 0 && all.size() > 1;
      if (test(row, lengths[i], *tuned)) return row;
      if (std::isfinite(row.value) && answer_.sign() * row.difference > -answer_.tolerance)
        undecided_.emplace(method.name, row);
    }
    if (lengths.size() == all.size())
      return {.method = &method, .status = MethodStatus::kMissed, .attempts = row.attempts};
    return {.method = &method,
            .status = MethodStatus::kRuledOut,
            .least_seconds = trials_.least_seconds(method, all[lengths.size()]),
            .attempts = row.attempts};
  }

  std::vector<std::int64_t> all_lengths() const {
    std::vector<std::int64_t> lengths;
    for (const double factor : design_.options.lengths) {
      const std::int64_t steps = std::llround(factor * static_cast<double>(trials_.length().steps));
      if (steps > 0 && (lengths.empty() || steps > lengths.back())) lengths.push_back(steps);
    }
    return lengths;
  }

  void race_to_target(std::vector<const Method*> others) {
    std::map<const Method*, double>
        pace;  // timing comes first, since it finds invalid methods soon
    for (const Method* method : others) pace[method] = pace_of(*method);
    std::ranges::stable_sort(others, {}, [&](const Method* method) { return pace[method]; });
    set_reference(trials_.length().steps);
    std::vector<MethodAnswer>& rows = answer_.methods = {shortest_run(baseline_, INFINITY)};
    const auto seconds = [](const MethodAnswer& row) {
      return row.measured ? row.measured->cost.seconds : INFINITY;
    };
    const auto tie_limit = [&] {
      return kTieFactor * seconds(*std::ranges::min_element(rows, {}, seconds));
    };
    for (const Method* method : others)
      rows.push_back(shortest_run(*method, design_.options.complete ? INFINITY : tie_limit()));
    std::ranges::stable_sort(rows, {}, [&](const MethodAnswer& row) {
      return std::tuple(seconds(row), row.status, std::fmax(row.least_seconds, 0));
    });
    award([&](const MethodAnswer& row) { return seconds(row) <= tie_limit(); });
    for (const auto& [name, row] : undecided_)
      if (seconds(row) < seconds(rows.front()))
        note_once(
            fmt::format("With {} steps and {} s, {} was undecided ({}); more seeds might show that "
                        "it reaches the target.",
                        row.measured->steps, cell_text(seconds(row)), name,
                        difference_text(answer_, row.difference, row.margin)));
  }

  void award(const auto& is_first) {
    const bool is_tie = std::ranges::count_if(answer_.methods, is_first) > 1;
    for (MethodAnswer& row : answer_.methods)
      if (is_first(row)) row.status = is_tie ? MethodStatus::kTie : MethodStatus::kWinner;
  }

  // ---- The best run on a budget

  double budget_share(const RunCost& cost) const {
    return design_.time ? cost.seconds / base::seconds(*design_.time)
                        : cost.bytes / static_cast<double>(design_.traffic->count);
  }

  // Returns the most steps that fit, to within 0.5 %; 0 if none do, and nothing if over `most` do.
  // It scales the length by the budget's share a few times, and then bisects.
  std::optional<std::int64_t> steps_that_fit(const Method& method, double rate) {
    const std::int64_t most = kMaxBudgetLength * trials_.length().steps;
    const auto least = static_cast<std::int64_t>(4 * method.scenario.phase.size() + 1);
    std::int64_t fits = least - 1, exceeds = most + 1,
                 steps = std::max(least, trials_.length().steps);
    for (int round = 0; exceeds - fits > std::max<std::int64_t>(1, fits / 200); ++round) {
      const double share = budget_share(trials_.full_cost(method, steps, rate));
      (share <= 1 ? fits : exceeds) = steps;
      const double scaled = static_cast<double>(steps) / share * (share <= 1 ? 1.002 : 0.998);
      const double guess = round < 4 || exceeds > most
                               ? std::min(scaled + (share <= 1 ? round : 0), 1e15)
                               : static_cast<double>(fits + exceeds) / 2;
      steps = std::max(fits + 1, std::min<std::int64_t>(std::llround(guess), exceeds - 1));
    }
    if (exceeds > most) return std::nullopt;
    return fits < least ? 0 : fits;
  }

  // If the cost depends on the training, the length is fitted again at the tuned rate.
  std::optional<std::int64_t> budget_length(const Method& method) {
    auto steps = steps_that_fit(method, method.scenario.optimizer.learning_rate.peak);
    if (method.coupling == Coupling::kBoth && steps > 0)
      steps = steps_that_fit(method, climb(method, *steps).rate);
    if (steps) return steps;
    const std::string cause =
        fmt::format("gives {} over {} times the scenario's length", method.name, kMaxBudgetLength);
    if (!method.is_built_in || &method == &baseline_)
      design_.options.reject(design_.time ? "time" : "traffic", cause,
                             "expected a smaller budget, or a longer scenario if you mean it");
    note_once(fmt::format("The budget {}, so that method wasn't tried.", cause));
    return std::nullopt;
  }

  void compare_on_budget(const std::vector<const Method*>& others) {
    std::vector<std::pair<const Method*, std::int64_t>> lengths = {
        {&baseline_, budget_length(baseline_).value_or(0)}};
    if (lengths.front().second == 0)
      design_.options.reject(design_.time ? "time" : "traffic",
                             "is too small for any run of the baseline " + baseline_.name,
                             "expected a larger budget, or another baseline");
    for (const Method* method : others)
      if (const auto steps = budget_length(*method)) lengths.emplace_back(method, *steps);
    set_reference(lengths.front().second);
    std::map<std::string, double> score;
    for (const auto& [method, steps] : lengths) {
      MethodAnswer& row = answer_.methods.emplace_back(MethodAnswer{method});
      const TunedRate tuned = steps == 0 ? TunedRate{0, {-INFINITY}}
                              : method == &baseline_
                                  ? reference_
                                  : with_all_seeds(*method, steps, climb(*method, steps));
      if (std::isfinite(mean_of(tuned.scores))) test(row, steps, tuned);
      if (!std::isfinite(row.value))
        row = {method, steps == 0 ? MethodStatus::kTooCostly : MethodStatus::kDiverged};
      else if (const double share = budget_share(row.measured->cost); share > 1.02)
        note_once(fmt::format(
            "The cost of {} depends on its training, and came to {:.2f} times the budget.",
            method->name, share));
      score[method->name] = row.measured ? mean_of(tuned.scores) : -INFINITY;
    }
    award_by_accuracy(*std::ranges::max_element(
        answer_.methods, {}, [&](const MethodAnswer& row) { return score[row.method->name]; }));
  }

  // A method is behind if it is harmful against the leader, or against one that has proved better.
  void award_by_accuracy(const MethodAnswer leader) {
    std::vector<MethodAnswer>& rows = answer_.methods;
    const auto merit = [&](const MethodAnswer& row) {
      return row.measured ? answer_.sign() * row.value : -INFINITY;
    };
    std::ranges::stable_sort(rows, std::greater(), merit);
    const auto loses_to = [&](const MethodAnswer& row, const MethodAnswer& other) {
      const auto effects = analysis::paired_effects(
          {gains_over(other.measured->values, row.measured->values, answer_.sign())});
      return verdict_of(effects.front(), answer_.tolerance) == analysis::Verdict::kHarmful;
    };
    award([&](const MethodAnswer& row) {
      return row.measured && !loses_to(row, leader) && !loses_to(row, rows.front());
    });
    // Among ties, the search's leader comes first, since choosing by the fresh seeds would bias
    // them.
    std::ranges::stable_sort(rows, {}, [&](const MethodAnswer& row) {
      return std::pair(row.status, row.status == MethodStatus::kTie && row.method != leader.method);
    });
  }

  const ComparisonDesign& design_;
  Trials& trials_;
  const Method& baseline_;
  TunedRate reference_;
  std::map<std::string, MethodAnswer> undecided_;  ///< each method's first such attempt
  ComparisonAnswer answer_;
};

}  // namespace

const MethodAnswer& ComparisonAnswer::baseline() const {
  return *std::ranges::find(methods, reference.method, &MethodAnswer::method);
}

SearchEffort usual_effort(const ComparisonDesign& design) {
  const std::size_t methods =
      design.methods.size() + (design.options.defaults ? kMaxDefaultMethods : 0);
  const auto rates =
      static_cast<double>(std::min<std::size_t>(3, design.rates_of(design.methods.front()).size()));
  const Numbers& lengths = design.options.lengths;
  const auto given = std::ranges::find(lengths, 1.0);
  const double shorter = design.has_budget() || given == lengths.begin() ? 0 : *(given - 1);
  const double least = rates * (1 + shorter) + static_cast<double>(3 * design.options.seeds - 1);
  return {methods, least, least * static_cast<double>(methods)};
}

ComparisonAnswer search_methods(const ComparisonDesign& design, Trials& trials) {
  return MethodSearch(design, trials).answer();
}

}  // namespace consim::run
