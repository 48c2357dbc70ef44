#include "run/compare/search.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <list>
#include <map>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "analysis/statistics.h"
#include "analysis/verdict.h"
#include "base/errors.h"
#include "run/compare/built_in.h"
#include "run/compare/tuner.h"

namespace consim::run {
namespace {

using analysis::deviation_of;
using analysis::Effect;
using analysis::mean_of;
using Numbers = std::vector<double>;

constexpr std::int64_t kMaxBudgetLength = 100;  // times the scenario's
constexpr int kMaxAttempts = 3;
constexpr double kGain = 1.03;  // by which a setting must be faster to be worth a training

// Returns the mean gain with its paired t interval, or NaN if a run has diverged.
Effect effect_over(const Numbers& reference, Numbers values, double sign) {
  for (std::size_t s = 0; s < values.size(); ++s) values[s] = sign * (values[s] - reference[s]);
  return analysis::paired_effect(values);
}

// Returns the first index, not below `earliest`, from which `holds` is true up to the last one.
std::optional<std::size_t> first_from(std::size_t earliest, std::size_t count, const auto& holds) {
  std::size_t first = count;
  while (first > earliest && holds(first - 1)) --first;
  return first < count ? std::optional(first) : std::nullopt;
}

/// A setting that may be a method's fastest.
struct Candidate {
  enum Stage : std::uint8_t { kUntried, kOneSeed, kAllSeeds };
  double seconds;  ///< its estimated time to the target
  Setting setting;
  Stage stage;
  std::size_t stop = 0;

  bool operator<(const Candidate& other) const {
    return std::tie(seconds, setting, stage) < std::tie(other.seconds, other.setting, other.stage);
  }
};

/// A method that one seed has explored.
struct Rival {
  Tuner tuner;
  Setting start;
  double limit = 0;               ///< the time of a whole run up to which it was explored
  std::vector<Setting> way = {};  ///< the best setting for each time that was tried
  double seconds = INFINITY;      ///< the least estimated time to the target
};

class MethodSearch {
 public:
  MethodSearch(const ComparisonDesign& design, Trials& trials, const SearchProgress& progress)
      : design_(design), trials_(trials), progress_(progress), baseline_(design.methods.front()) {}

  ComparisonAnswer answer() && {
    for (const std::string& note : design_.notes) note_once(note + ".");
    if (design_.has_budget())
      compare_on_budget();
    else
      race_to_target();
    return std::move(answer_);
  }

 private:
  void note_once(const std::string& note) {
    if (!std::ranges::contains(answer_.notes, note)) answer_.notes.push_back(note);
  }

  // `share` is that of this method's current stage.
  void report(const Method& method, double share) const {
    if (!progress_) return;
    const auto& rows = answer_.methods;
    std::string state = "tuning " + method.name;
    if (const auto best = std::ranges::min_element(rows, {}, &MethodAnswer::time_to_target);
        best != rows.end() && !design_.has_budget())
      state += fmt::format("; best so far: {}, {} s", best->method().name,
                           cell_text(best->cost.seconds));
    const std::size_t stages = design_.methods.size() * (design_.has_budget() ? 1 : 2);
    progress_((static_cast<double>(rows.size() + explored_) + share) / static_cast<double>(stages),
              state);
  }
  void report(const Method& method, const Tuner& tuner) const {
    report(method, tuner.spent() / (tuner.spent() + kTuningBudget / 2));
  }

  // A method with the baseline's optimizer starts from its best rate.
  Setting start_of(const Method& method) const {
    const scenarios::OptimizerConfig &own = method.scenario().optimizer,
                                     &usual = baseline_.scenario().optimizer;
    const bool is_alike = !method.has_own_optimizer && own.rule.index() == usual.rule.index() &&
                          own.learning_rate.peak == usual.learning_rate.peak;
    const double tuned = answer_.reference.setting.rate;
    const double start = is_alike && tuned > 0 ? tuned : own.learning_rate.peak;
    const auto distance = [&](double rate) { return std::abs(std::log(rate / start)); };
    return {&method, method.first_variant(), trials_.length().steps,
            std::ranges::min(design_.rates_of(method), {}, distance)};
  }

  // ---- Fresh seeds

  // Returns the effect at each evaluation, and leaves the runs in the row.
  std::vector<Effect> measure(MethodAnswer& row, std::int64_t multiple) {
    const Seeds seeds = design_.fresh_seeds(multiple);
    if (seeds.size() > reference_values_.size()) {
      const Measured reference = trials_.measure(answer_.reference.setting, seeds);
      reference_values_ = reference.at(reference.costs.size() - 1);
    }
    row.measured = trials_.measure(row.setting, seeds);
    std::vector<Effect> effects;
    for (std::size_t i = 0; i < row.measured->costs.size(); ++i)
      effects.push_back(effect_over(reference_values_, row.measured->at(i), answer_.sign()));
    return effects;
  }

  void end_at(MethodAnswer& row, std::size_t stop, const Effect& effect) const {
    row.stop = stop;
    row.cost = row.measured->costs[stop];
    row.value = mean_of(row.measured->at(stop));
    row.difference = answer_.sign() * effect.mean;
    row.margin = effect.margin;
    if (!std::isfinite(row.value)) row = {row.setting, MethodStatus::kDiverged};
  }

  MethodAnswer whole_run(const Setting& setting) {
    MethodAnswer row{setting};
    const std::vector<Effect> effects = measure(row, 2);
    end_at(row, effects.size() - 1, effects.back());
    row.attempts = 1;
    return row;
  }

  // Returns the run that ends where the fresh seeds confirm the target, or else the whole run. Half
  // of them may already show a miss.
  MethodAnswer confirmed(const Setting& setting, std::optional<std::size_t> earliest,
                         double deadline) {
    const double least = -answer_.tolerance;
    MethodAnswer row{setting};
    for (std::int64_t multiple = earliest ? 2 : 1;; multiple *= 2) {
      const std::vector<Effect> effects = measure(row, multiple);
      const std::size_t last = effects.size() - 1;
      const auto from = [&](double margins) {
        return first_from(earliest.value_or(last), effects.size(), [&](std::size_t i) {
          return effects[i].mean - margins * effects[i].margin >= least;
        });
      };
      const auto seconds = [&](std::optional<std::size_t> stop) {
        return stop ? row.measured->costs[*stop].seconds : INFINITY;
      };
      const bool misses = effects[last].mean + effects[last].margin < least;
      const std::optional<std::size_t> shown = from(1);
      const bool matters = seconds(from(0)) < std::min(deadline, seconds(shown) / kTieFactor);
      if (multiple == 1 ? !misses : multiple == 2 && matters && reference_holds(4)) continue;
      row.status = shown    ? MethodStatus::kBehind
                   : misses ? MethodStatus::kMissed
                            : MethodStatus::kNotShown;
      end_at(row, shown.value_or(last), effects[shown.value_or(last)]);
      return row;
    }
  }

  // Whether the reference converges with this many fresh seeds, so that they can be paired.
  bool reference_holds(std::int64_t multiple) {
    MethodAnswer row{answer_.reference.setting};
    return std::isfinite(measure(row, multiple).back().mean);
  }

  // `best` has the baseline's best score with the first seed.
  void set_reference(Tuner& tuner, const Setting& best) {
    const auto require = [&](bool holds, const std::string& fault) {
      if (!holds)
        throw base::InputError(
            {.file = design_.file,
             .what = fmt::format("the baseline {} {}, so there is nothing to compare with",
                                 baseline_.name, fault),
             .allowed = "check the data and the learning rate, or add a warm-up"});
    };
    static_cast<Criterion&>(answer_) = trials_.criterion();
    answer_.set_tolerance(design_.tolerance, tuner.score(best));  // until the fresh seeds tell
    bar_.tolerance = answer_.tolerance;
    const Setting setting = answer_.reference.setting = tuner.steadied(best);
    for (const Series& one : tuner.scores(setting, design_.search_seeds()))
      reference_scores_.push_back(one.back());
    require(std::isfinite(mean_of(reference_scores_)), "diverges at all rates that were tried");
    require(!trials_.stays_at_chance(setting), "stays at chance accuracy");
    for (const Method& method : design_.methods)
      if (method.has_own_loss && measure_of(answer_.metric).score == results::Score::kLoss)
        design_.options.reject("metric",
                               fmt::format("{} has its own loss, so its {} isn't comparable",
                                           method.name, answer_.metric.column),
                               "expected a metric that all methods share, such as one of metrics=");
    answer_.reference = whole_run(setting);
    require(std::isfinite(answer_.reference.value),
            fmt::format("diverges with a fresh seed at its tuned rate of {}", setting.rate));
    answer_.set_tolerance(design_.tolerance, answer_.reference.value);
    const double target = reference_scores_.front() - answer_.tolerance;
    bar_ = {target, target - std::max(answer_.tolerance, 2 * deviation_of(reference_scores_)),
            answer_.tolerance};
  }

  // ---- The fastest run that reaches the target

  // Returns the evaluation from which the mean over these seeds of the search meets the target.
  std::optional<std::size_t> stop_of(Tuner& tuner, const Setting& setting, const Seeds& seeds) {
    const std::vector<Series> scores = tuner.scores(setting, seeds);
    const std::size_t count = scores.front().size();
    return first_from(0, count, [&](std::size_t i) {
      Numbers gains;
      for (const Series& one : scores) gains.push_back(one[i] - reference_scores_[gains.size()]);
      const bool is_strict = i + 1 == count && seeds.size() > 1;
      const double error =
          is_strict ? deviation_of(gains) / std::sqrt(static_cast<double>(seeds.size())) : 0;
      return mean_of(gains) - error >= -answer_.tolerance;
    });
  }

  static double share_at(const Setting& setting, std::size_t stop) {
    return static_cast<double>(evaluation_steps(setting)[stop]) /
           static_cast<double>(setting.steps());
  }

  Candidate stopped(Tuner& tuner, const Setting& setting, Candidate::Stage stage,
                    std::size_t stop) {
    const double whole = setting.variant().coupling == Coupling::kBoth
                             ? trials_.full_cost(setting).seconds
                             : tuner.seconds(setting);
    return {share_at(setting, stop) * whole, setting, stage, stop};
  }

  // Stage 1. Returns the best setting for each time that was tried; a whole run may take `limit`.
  std::vector<Setting> way_from(Tuner& tuner, const Setting& start, double limit) {
    const auto passes = [&](const Setting& one) { return tuner.score(one) >= bar_.target; };
    std::vector<Setting> way;
    const auto advance = [&](const Tuner::Fit& fit, double enough) {
      const Setting next = tuner.tuned(way.empty() ? start : way.back(), fit, enough);
      if (next.length > 0) way.push_back(next);
      report(*start.method, tuner);
      return next.length > 0;
    };
    if (!advance(tuner.within(std::min(limit, tuner.seconds(start)), start.length), INFINITY))
      return way;
    if (!passes(way.back())) {  // time that no length can use is better spent on communication
      Setting slower = tuner.slowed(
          way.back(), std::min(earliest_share_ * limit, answer_.reference.cost.seconds));
      if (slower != way.back())
        slower =
            tuner.tuned(slower, tuner.within(tuner.seconds(slower), slower.length), bar_.target);
      if (tuner.score(slower) > tuner.score(way.back())) way.push_back(slower);
    }
    const std::int64_t longest = design_.lengths(trials_.length()).back();
    for (double seconds = std::isinf(limit)
                              ? std::max(answer_.reference.cost.seconds, tuner.seconds(start))
                              : limit;
         !passes(way.back()); seconds *= 2) {
      const Setting before = way.back();
      if (!advance(tuner.within(seconds), bar_.target) || seconds >= limit ||
          (way.back() == before && before.length == longest))
        break;
    }
    while (passes(way.back()) &&
           advance(tuner.within(tuner.seconds(way.back()) / kGain), bar_.target)) {
    }
    return way;
  }

  // Explores a method further, for runs that would reach the target before the deadline.
  void explore(Rival& rival, double deadline) {
    rival.limit = deadline / earliest_share_;
    const Setting start = rival.way.empty() ? rival.start : rival.way.back();
    for (const Setting& setting : way_from(rival.tuner, start, rival.limit)) {
      rival.way.push_back(setting);
      const auto stop = stop_of(rival.tuner, setting, {design_.base.seed});
      if (!stop) continue;
      const Candidate found = stopped(rival.tuner, setting, Candidate::kOneSeed, *stop);
      rival.seconds = std::min(rival.seconds, found.seconds);
      earliest_share_ = std::min(earliest_share_, share_at(setting, *stop));
    }
  }

  // Stages 2 and 3: a best-first search. `row` has the best attempt so far, if any.
  void select(Tuner& tuner, const std::vector<Setting>& way, double deadline, MethodAnswer& row) {
    std::set<Candidate> queue;
    std::set<std::pair<Setting, Candidate::Stage>> seen;
    const auto extend = [&](const Setting& setting) {
      const std::vector<std::int64_t> lengths = design_.lengths(trials_.length());
      if (const auto next = std::ranges::upper_bound(lengths, setting.length);
          next != lengths.end())
        queue.insert({earliest_share_ * tuner.seconds(setting.with_length(*next)),
                      setting.with_length(*next), Candidate::kUntried});
    };
    const auto add = [&](const Setting& setting) {
      if (tuner.score(setting) < bar_.near_miss) return false;
      const std::size_t last = evaluation_steps(setting).size() - 1;
      queue.insert(stopped(tuner, setting, Candidate::kOneSeed,
                           stop_of(tuner, setting, {design_.base.seed}).value_or(last)));
      return true;
    };
    for (const Setting& setting : way)
      if (!add(setting) && setting == way.back() && !queue.empty()) extend(setting);
    while (!queue.empty() && row.attempts < kMaxAttempts &&
           queue.begin()->seconds < std::min(deadline, row.time_to_target() / kGain)) {
      const Candidate next = queue.extract(queue.begin()).value();
      if (!seen.emplace(next.setting, next.stage).second) continue;
      if (next.stage == Candidate::kAllSeeds) {
        keep_better(row,
                    confirmed(next.setting, next.stop, std::min(deadline, row.time_to_target())),
                    deadline);
      } else if (next.stage == Candidate::kOneSeed) {
        const Setting steady = tuner.steadied(next.setting);
        if (const auto stop = stop_of(tuner, steady, design_.search_seeds()))
          queue.insert(stopped(tuner, steady, Candidate::kAllSeeds, *stop));
        extend(steady);
      } else if (!add(next.setting)) {
        extend(next.setting);
      }
      report(row.method(), tuner);
    }
  }

  void keep_better(MethodAnswer& row, MethodAnswer attempt, double deadline) {
    const auto rank = [&](const MethodAnswer& one) {
      return std::pair(one.time_to_target(),
                       one.measured ? -answer_.sign() * one.difference : INFINITY);
    };
    if (attempt.status == MethodStatus::kNotShown && attempt.cost.seconds < deadline)
      undecided_.push_back(attempt);
    attempt.attempts = ++row.attempts;
    if (!row.measured || rank(attempt) < rank(row)) row = std::move(attempt);
  }

  // Returns the shortest run of the method's quickest variant.
  MethodAnswer ruled_out(Tuner& tuner, Setting setting) {
    setting.length = design_.lengths(trials_.length()).front();
    setting.index = std::ranges::min(
        std::views::iota(0uz, setting.method->variants.size()), {}, [&](std::size_t index) {
          return tuner.seconds({setting.method, index, setting.length, setting.rate});
        });
    MethodAnswer row{setting, MethodStatus::kRuledOut};
    row.cost.seconds = trials_.least_seconds(timed_as(setting));
    return row;
  }

  // Returns the method's fastest confirmed run, or else its best attempt. It gives up on settings
  // that would reach the target after the deadline.
  MethodAnswer fastest_run(Rival& rival, MethodAnswer row, double deadline) {
    const double slack = rival.way.empty() ? 1 : kTieFactor;
    if (std::isinf(rival.seconds) && deadline / earliest_share_ > slack * rival.limit)
      explore(rival, deadline);
    Tuner& tuner = rival.tuner;
    const std::vector<Setting>& way = rival.way;
    if (way.empty() && !row.measured) return ruled_out(tuner, row.setting);
    select(tuner, way, deadline, row);
    if (row.measured || row.attempts > 0) return row;
    // Of the settings that are likely to be confirmed, the last is the fastest.
    const Setting best = std::ranges::max(way | std::views::reverse, {}, [&](const Setting& one) {
      return std::min(tuner.score(one), bar_.target + answer_.tolerance / 2);
    });
    if (std::isinf(tuner.score(best))) return {best, MethodStatus::kDiverged};
    keep_better(row, confirmed(best, stop_of(tuner, best, {design_.base.seed}), deadline),
                deadline);
    return row;
  }

  void add_row(MethodAnswer row) {
    if (row.is_confirmed())
      earliest_share_ = std::min(earliest_share_, share_at(row.setting, row.stop));
    answer_.methods.push_back(std::move(row));
  }

  // The built-in DDP sets the target with the scenario's batch size.
  void race_baseline() {
    Tuner tuner(design_, trials_, bar_);
    const Setting start = start_of(baseline_);
    set_reference(tuner, tuner.tuned(start, [&](const Setting& one) {
      return baseline_.is_built_in && one.index != start.index ? 0 : start.length;
    }));
    const Setting reference = answer_.reference.setting;
    const MethodAnswer own =
        confirmed(reference, stop_of(tuner, reference, design_.search_seeds()), 0);
    earliest_share_ = share_at(reference, own.stop);
    Rival rival{tuner, reference};
    explore(rival, INFINITY);
    ++explored_;
    add_row(fastest_run(rival, own, INFINITY));
  }

  void race_to_target() {
    report(baseline_, 0);
    std::vector<std::pair<double, const Method*>> others;  // timing finds invalid methods soon
    for (const Method& method : design_.methods | std::views::drop(1))
      others.emplace_back(trials_.least_seconds(timed_as(start_of(method))), &method);
    std::ranges::sort(others);
    race_baseline();
    std::vector<MethodAnswer>& rows = answer_.methods;
    const auto tie_limit = [&] {
      return kTieFactor *
             std::ranges::min_element(rows, {}, &MethodAnswer::time_to_target)->cost.seconds;
    };
    const auto deadline = [&](double hoped) {
      return design_.options.complete ? INFINITY : std::min(tie_limit(), kTieFactor * hoped);
    };
    std::list<Rival> rivals;
    for (double hoped = INFINITY; const auto& [seconds, method] : others) {
      report(*method, 0);
      Rival& rival = rivals.emplace_back(Tuner(design_, trials_, bar_), start_of(*method));
      explore(rival, deadline(hoped));
      ++explored_;
      hoped = std::min(hoped, rival.seconds);
    }
    rivals.sort([](const Rival& a, const Rival& b) { return a.seconds < b.seconds; });
    for (Rival& rival : rivals)
      add_row(fastest_run(rival, {rival.start, MethodStatus::kNotShown}, deadline(INFINITY)));
    std::ranges::stable_sort(rows, {}, [&](const MethodAnswer& row) {
      return std::tuple(row.time_to_target(), row.status,
                        row.measured ? -answer_.sign() * row.difference : 0);
    });
    award([&](const MethodAnswer& row) { return row.time_to_target() <= tie_limit(); });
    for (const MethodAnswer& row : undecided_)
      if (kTieFactor * row.cost.seconds < rows.front().cost.seconds)
        note_once(fmt::format(
            "A run of {} with {} steps takes only {} s, but {} fresh seeds didn't show whether it "
            "reaches the target ({}).",
            row.method().name, row.steps(), cell_text(row.cost.seconds),
            row.measured->values.size(), difference_text(answer_, row.difference, row.margin)));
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

  // Returns the greatest length that fits, to within 0.5 %; 0 if none does, and nothing if over
  // `most` does. It scales the length by the budget's share a few times, and then bisects.
  std::optional<std::int64_t> length_that_fits(const Setting& setting) {
    if (std::isinf(trials_.least_seconds(timed_as(setting.with_length(trials_.length().steps)))))
      return 0;
    const std::int64_t most = kMaxBudgetLength * trials_.length().steps;
    const auto least =
        setting.variant().accumulation * (4 * std::ssize(setting.variant().scenario.phase) + 1);
    std::int64_t fits = least - 1, exceeds = most + 1,
                 steps = std::max(least, trials_.length().steps);
    for (int round = 0; exceeds - fits > std::max<std::int64_t>(1, fits / 200); ++round) {
      const double share = budget_share(trials_.full_cost(timed_as(setting.with_length(steps))));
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

  // A built-in method doesn't get a length beyond the limit.
  std::int64_t budget_length(const Setting& setting) {
    if (const auto length = length_that_fits(setting)) return *length;
    const Method& method = *setting.method;
    if (method.is_built_in && (&method != &baseline_ || setting.index > 0)) return 0;
    design_.options.reject(
        design_.time ? "time" : "traffic",
        fmt::format("gives {} over {} times the scenario's length", method.name, kMaxBudgetLength),
        "expected a smaller budget, or a longer scenario if you mean it");
  }

  // If the cost depends on the rate, the length is fitted again at the tuned one.
  Setting best_on_budget(Tuner& tuner, const Method& method) {
    const Tuner::Fit fit = [&](const Setting& setting) { return budget_length(setting); };
    report(method, 0);
    const Setting best = tuner.tuned(start_of(method), fit);
    return best.length == 0 || fit(best) == best.length ? best : tuner.tuned(best, fit);
  }

  void compare_on_budget() {
    for (const Method& method : design_.methods) budget_length(start_of(method));  // it may reject
    std::map<std::string, double> score;
    for (const Method& method : design_.methods) {
      Tuner tuner(design_, trials_, bar_);
      Setting best = best_on_budget(tuner, method);
      if (&method == &baseline_ && best.length == 0)
        design_.options.reject(design_.time ? "time" : "traffic",
                               "is too small for any run of the baseline " + baseline_.name,
                               "expected a larger budget, or another baseline");
      if (&method == &baseline_) set_reference(tuner, best);
      if (best.length == 0 && !length_that_fits(best)) {
        note_once(fmt::format(
            "The budget gives {} over {} times the scenario's length, so that method wasn't tried.",
            method.name, kMaxBudgetLength));
        continue;
      }
      MethodAnswer row{best, best.length == 0 ? MethodStatus::kTooCostly : MethodStatus::kDiverged};
      double total = -INFINITY;
      if (best.length > 0) {
        best = &method == &baseline_ ? answer_.reference.setting : tuner.steadied(best);
        total = 0;
        for (const Series& one : tuner.scores(best, design_.search_seeds())) total += one.back();
      }
      if (std::isfinite(total)) row = whole_run(best);
      if (const double share = budget_share(row.cost); share > 1.02)
        note_once(fmt::format(
            "The cost of {} depends on its training, and came to {:.2f} times the budget.",
            method.name, share));
      score[method.name] = row.measured ? total : -INFINITY;
      answer_.methods.push_back(std::move(row));
    }
    award_by_accuracy(*std::ranges::max_element(
        answer_.methods, {}, [&](const MethodAnswer& row) { return score[row.method().name]; }));
  }

  // A method is behind if it is harmful against the leader, or against one that has proved better.
  void award_by_accuracy(const MethodAnswer leader) {
    std::vector<MethodAnswer>& rows = answer_.methods;
    const auto merit = [&](const MethodAnswer& row) {
      return row.measured ? answer_.sign() * row.value : -INFINITY;
    };
    std::ranges::stable_sort(rows, std::greater(), merit);
    const auto loses_to = [&](const MethodAnswer& row, const MethodAnswer& other) {
      const Effect effect =
          effect_over(other.measured->at(other.stop), row.measured->at(row.stop), answer_.sign());
      return verdict_of(effect, answer_.tolerance) == analysis::Verdict::kHarmful;
    };
    award([&](const MethodAnswer& row) {
      return row.measured && !loses_to(row, leader) && !loses_to(row, rows.front());
    });
    // Among ties, the search's leader comes first, since choosing by the fresh seeds would bias
    // them.
    std::ranges::stable_sort(rows, {}, [&](const MethodAnswer& row) {
      return std::pair(row.status,
                       row.status == MethodStatus::kTie && row.setting != leader.setting);
    });
  }

  const ComparisonDesign& design_;
  Trials& trials_;
  const SearchProgress& progress_;
  const Method& baseline_;
  Numbers reference_scores_, reference_values_;  ///< final, by seed of the search and by fresh seed
  Bar bar_;
  std::size_t explored_ = 0;   ///< methods
  double earliest_share_ = 1;  ///< of its steps, after which a run has reached the target
  std::vector<MethodAnswer> undecided_;
  ComparisonAnswer answer_;
};

}  // namespace

const MethodAnswer& ComparisonAnswer::baseline() const {
  return *std::ranges::find(methods, reference.setting.method,
                            [](const MethodAnswer& row) { return row.setting.method; });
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
  const auto is_tuned = [](const Method& one) {
    return one.is_built_in || one.variants.size() > 1;
  };
  const auto tuned = static_cast<double>(std::ranges::count_if(design.methods, is_tuned) +
                                         (design.options.defaults ? 5 : 0));
  return {methods, least, least * static_cast<double>(methods) + kTuningBudget * tuned};
}

ComparisonAnswer search_methods(const ComparisonDesign& design, Trials& trials,
                                const SearchProgress& progress) {
  return MethodSearch(design, trials, progress).answer();
}

}  // namespace consim::run
