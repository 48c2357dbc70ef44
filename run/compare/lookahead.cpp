#include "run/compare/lookahead.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/errors.h"
#include "base/random.h"
#include "run/answers/answer_files.h"
#include "sim/record/checkpoint_file.h"

namespace consim::run {
namespace {

constexpr std::uint64_t kWorlds = 32;
constexpr double kDiscount = 0.9;  // of a world's vote, for each request that comes before
constexpr double kLeastWeight = 0.01;

/// The answers that the real trials have given.
struct Known {
  std::map<TrialRun, Series> scores;
  std::map<Setting, double> seconds;
  std::map<Setting, RunCost> costs;
  std::map<std::pair<Setting, std::size_t>, Measured> measured;  ///< by the number of seeds too
  std::vector<double> reference;  ///< the final values of the first measurement
};

/// What the worlds ask for beyond that, with the weights of their votes.
struct Votes {
  std::map<TrialRun, double> trainings, measured_timings;
  std::map<Setting, double> timings;
};

/// Thrown when a world needs a time that can't be guessed, or its votes no longer count.
struct Unforeseeable {};

double doublings(double from, double to) { return std::log2(to / from); }

void remove_if_failed(const std::filesystem::path& result) {
  base::AllProblems().of([&] {
    if (results::read_summary(result).status != results::Status::kFailed) return;
    remove_file(record::checkpoint_path(result));
    remove_file(result);
  });
}

class World final : public Trials {
 public:
  World(const ComparisonDesign& design, const Trials& real, const Known& known,
        std::uint64_t number, Votes& votes)
      : design_(design),
        real_(real),
        known_(known),
        scores_(known.scores),
        random_(number, base::Purpose::kLookahead),
        votes_(votes) {}

  GivenLength length() const override { return real_.length(); }
  Criterion criterion() const override { return real_.criterion(); }
  bool stays_at_chance(const Setting&) override { return false; }

  // Any other setting of the method gives the time per step.
  double least_seconds(const Setting& setting) override {
    if (known_.seconds.contains(setting)) return known_.seconds.at(setting);
    votes_.timings[setting] = std::max(votes_.timings[setting], weight_);
    auto other = known_.seconds.lower_bound(setting);
    if (other != known_.seconds.begin() &&
        (other == known_.seconds.end() || other->first.method != setting.method))
      --other;
    if (other == known_.seconds.end() || other->first.method != setting.method) return INFINITY;
    return other->second * static_cast<double>(setting.length) /
           static_cast<double>(other->first.length);
  }

  RunCost full_cost(const Setting& setting) override {
    if (!known_.costs.contains(setting)) throw Unforeseeable();
    return known_.costs.at(setting);
  }

  std::vector<Series> scores(const std::vector<Setting>& settings, const Seeds& seeds) override {
    std::vector<Series> all;
    std::vector<TrialRun> asked;
    for (const TrialRun& run : trial_runs(settings, TrialKind::kSearch, seeds)) {
      if (!scores_.contains(run)) scores_.emplace(asked.emplace_back(run), guess(run));
      all.push_back(scores_.at(run));
    }
    vote(asked);
    return all;
  }

  // Fresh seeds mostly confirm the search.
  Measured measure(const Setting& setting, const Seeds& seeds) override {
    if (known_.measured.contains({setting, seeds.size()}))
      return known_.measured.at({setting, seeds.size()});
    if (setting.variant().coupling == Coupling::kNone)
      for (const TrialRun& run : trial_runs({setting}, TrialKind::kTiming, seeds))
        votes_.measured_timings[run] += weight_ / kWorlds;
    vote(trial_runs({setting}, TrialKind::kTest, seeds));
    const double pace = least_seconds(timed_as(setting.with_length(length().steps))) *
                        static_cast<double>(setting.variant().accumulation) /
                        static_cast<double>(length().steps);
    Measured guessed;
    for (const std::int64_t step : evaluation_steps(setting))
      guessed.costs.push_back({pace * static_cast<double>(step)});
    for (std::size_t s = 0; s < seeds.size(); ++s)
      guessed.values.emplace_back(guessed.costs.size(),
                                  s < known_.reference.size() ? known_.reference[s] : 1);
    return guessed;
  }

 private:
  void vote(const std::vector<TrialRun>& runs) {
    for (const TrialRun& run : runs) votes_.trainings[run] += weight_;
    if (!runs.empty()) weight_ *= kDiscount;
    if (weight_ < kLeastWeight) throw Unforeseeable();
  }

  // The variance of the difference between two scores, in squared tolerances.
  static double variance(const TrialRun& first, const TrialRun& second) {
    const Setting &a = first.setting, &b = second.setting;
    return 0.5 * (first.seed != second.seed) + 2 * std::abs(doublings(a.rate, b.rate)) +
           3 * std::abs(doublings(static_cast<double>(a.length), static_cast<double>(b.length))) +
           (a.method != b.method ? 4 : 2 * (a.index != b.index));
  }

  // Longer runs tend to be better. Other variants and rates tend to be worse. The curve keeps the
  // shape of the nearest one.
  Series guess(const TrialRun& run) {
    const Setting& own = run.setting;
    Series guessed(evaluation_steps(own).size(), 1);
    if (scores_.empty()) return guessed;
    const auto& [nearest, scores] =
        *std::ranges::min_element(scores_, {}, [&](auto& one) { return variance(one.first, run); });
    const Setting& near = nearest.setting;
    Criterion unit = criterion();
    unit.set_tolerance(design_.tolerance, std::isinf(scores.back()) ? 0 : scores.back());
    const double start = own.variant().scenario.optimizer.learning_rate.peak;
    const double drift =
        2 * doublings(static_cast<double>(near.length), static_cast<double>(own.length)) -
        (std::abs(doublings(start, own.rate)) - std::abs(doublings(start, near.rate))) -
        (near.method != own.method || near.index != own.index);
    const double shift =
        unit.tolerance * (drift + std::sqrt(variance(nearest, run)) * random_.normal());
    for (std::size_t i = 0; i < guessed.size(); ++i)
      guessed[i] = scores[((i + 1) * scores.size() - 1) / guessed.size()] + shift;
    return guessed;
  }

  const ComparisonDesign& design_;
  const Trials& real_;
  const Known& known_;
  std::map<TrialRun, Series> scores_;
  base::RandomStream random_;
  Votes& votes_;
  double weight_ = 1;
};

class Lookahead final : public Trials {
 public:
  Lookahead(const ComparisonDesign& design, ComparisonTrials& real,
            const std::function<int()>& jobs)
      : design_(design), real_(real), jobs_(jobs) {}

  GivenLength length() const override { return real_.length(); }
  Criterion criterion() const override { return real_.criterion(); }
  bool stays_at_chance(const Setting& setting) override { return real_.stays_at_chance(setting); }
  double least_seconds(const Setting& setting) override {
    if (known_.seconds.contains(setting)) return known_.seconds.at(setting);
    run_ahead(real_.timing_runs(setting));
    return known_.seconds[setting] = real_.least_seconds(setting);
  }
  RunCost full_cost(const Setting& setting) override {
    return known_.costs[setting] = real_.full_cost(setting);
  }

  std::vector<Series> scores(const std::vector<Setting>& settings, const Seeds& seeds) override {
    const std::vector<TrialRun> runs = trial_runs(settings, TrialKind::kSearch, seeds);
    const std::vector<TrialRun> ahead = run_ahead(runs);
    const std::vector<Series> all = real_.scores(settings, seeds);
    learn(runs);
    learn(ahead);
    return all;
  }

  Measured measure(const Setting& setting, const Seeds& seeds) override {
    const std::vector<TrialRun> ahead = run_ahead(trial_runs({setting}, TrialKind::kTest, seeds));
    if (setting.variant().coupling == Coupling::kNone)
      run_ahead(trial_runs({setting}, TrialKind::kTiming, seeds));
    const Measured measured = real_.measure(setting, seeds);
    if (known_.reference.empty()) known_.reference = measured.at(measured.costs.size() - 1);
    learn(ahead);
    return known_.measured[{setting, seeds.size()}] = measured;
  }

 private:
  void learn(const std::vector<TrialRun>& runs) {
    if (criterion().metric.column.empty()) return;  // a run that the search needs has to set it
    base::AllProblems ignored;  // the search reports those of the runs that it needs
    for (const TrialRun& run : runs)
      if (run.kind == TrialKind::kSearch)
        ignored.of([&] { known_.scores.emplace(run, real_.scores_of(run)); });
  }

  /// Returns the timing-only runs or the trainings that the search may ask for, from the likeliest.
  std::vector<TrialRun> foreseen(bool is_timing) const {
    Votes all;
    for (std::uint64_t number = 0; number < kWorlds; ++number) try {
        World world(design_, real_, known_, number, all);
        search_methods(design_, world);
      } catch (const Unforeseeable&) {
      } catch (const base::InputError&) {  // such as a baseline that diverges
      }
    std::map<TrialRun, double>& votes = is_timing ? all.measured_timings : all.trainings;
    if (is_timing)
      for (const auto& [setting, weight] : all.timings)
        for (const TrialRun& run : real_.timing_runs(setting)) votes[run] += weight;
    auto runs = votes | std::views::keys | std::ranges::to<std::vector>();
    std::ranges::stable_sort(runs, std::greater(), [&](const auto& run) { return votes.at(run); });
    return runs;
  }

  /// Executes the needed runs together with others, if cores would be idle. Returns the others.
  std::vector<TrialRun> run_ahead(std::vector<TrialRun> needed) {
    const auto is_stored = [&](const TrialRun& run) { return exists(real_.path_of(run)); };
    std::erase_if(needed, is_stored);
    if (needed.empty() || has_failed_) return {};
    const std::ptrdiff_t spare = real_.runs_at_once(jobs_()) - std::ssize(needed);
    if (spare < 2) return {};  // a single guess rarely saves a sweep
    const bool is_timing = needed.front().kind == TrialKind::kTiming;
    const std::set<TrialRun> asked(needed.begin(), needed.end());
    // A longer run would hold up the search.
    const std::int64_t longest = std::max(needed.front().setting.length, length().steps);
    const std::filesystem::path folder = real_.path_of(needed.front()).parent_path();
    const auto is_elsewhere = [&](const TrialRun& run) {
      return real_.path_of(run).parent_path() != folder;
    };
    std::erase_if(needed, is_elsewhere);
    std::vector<TrialRun> ahead = foreseen(is_timing);
    std::erase_if(ahead, [&](const TrialRun& run) {
      // Only timing tells whether a variant can run.
      const bool is_untimed =
          !is_timing && run.setting.index != run.setting.method->first_variant() &&
          !known_.seconds.contains(timed_as(run.setting.with_length(length().steps)));
      return is_untimed || asked.contains(run) || (run.setting.length > longest && !is_timing) ||
             is_stored(run) || is_elsewhere(run);
    });
    ahead.resize(static_cast<std::size_t>(std::min(spare, std::ssize(ahead))));
    needed.append_range(ahead);
    // If the search needs a run that fails here, it executes it again, and reports that.
    try {
      real_.execute(needed, /*is_optional=*/true);
    } catch (const base::InputError&) {
      has_failed_ = true;
    }
    for (const TrialRun& run : needed) remove_if_failed(real_.path_of(run));
    return ahead;
  }

  const ComparisonDesign& design_;
  ComparisonTrials& real_;
  const std::function<int()>& jobs_;
  Known known_;
  bool has_failed_ = false;
};

}  // namespace

ComparisonAnswer search_with_lookahead(const ComparisonDesign& design, ComparisonTrials& trials,
                                       const std::function<int()>& jobs,
                                       const SearchProgress& progress) {
  Lookahead lookahead(design, trials, jobs);
  return search_methods(design, lookahead, progress);
}

}  // namespace consim::run
