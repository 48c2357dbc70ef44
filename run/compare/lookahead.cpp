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

using Length = std::pair<const Method*, std::int64_t>;
using Setting = std::tuple<const Method*, std::int64_t, double>;  // with a rate

/// The answers that the real trials have given.
struct Known {
  std::map<TrialRun, double> scores;
  std::map<Length, double> seconds;
  std::map<Setting, RunCost> costs;
  std::map<Setting, Measured> measured;
  std::vector<double> reference;  ///< the values of the first measurement
};

/// What the worlds ask for beyond that, with the weights of their votes.
struct Votes {
  std::map<TrialRun, double> trainings;
  std::map<std::tuple<const Method*, std::int64_t, bool>, double> timings;  ///< as timing_runs()
};

/// Thrown when a world needs a time that can't be guessed.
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
  bool stays_at_chance(const Method&, std::int64_t, double) override { return false; }

  double least_seconds(const Method& method, std::int64_t steps) override {
    if (known_.seconds.contains({&method, steps})) return known_.seconds.at({&method, steps});
    votes_.timings[{&method, steps, false}] += weight_;
    const auto given = known_.seconds.find({&method, length().steps});
    const double seconds = given == known_.seconds.end() ? INFINITY : given->second;
    return seconds * static_cast<double>(steps) / static_cast<double>(length().steps);
  }

  RunCost full_cost(const Method& method, std::int64_t steps, double rate) override {
    if (!known_.costs.contains({&method, steps, rate})) throw Unforeseeable();
    return known_.costs.at({&method, steps, rate});
  }

  std::vector<double> scores(const Method& method, std::int64_t steps,
                             const std::vector<double>& rates,
                             const std::vector<std::uint64_t>& seeds) override {
    std::vector<double> all;
    std::vector<TrialRun> asked;
    for (const TrialRun& run : trial_runs(method, TrialKind::kSearch, steps, rates, seeds)) {
      if (!scores_.contains(run)) scores_.emplace(asked.emplace_back(run), guess(run));
      all.push_back(scores_.at(run));
    }
    vote(asked);
    return all;
  }

  // Fresh seeds mostly confirm the search.
  Measured measure(const Method& method, std::int64_t steps, double rate) override {
    if (known_.measured.contains({&method, steps, rate}))
      return known_.measured.at({&method, steps, rate});
    vote(trial_runs(method, TrialKind::kTest, steps, {rate}, design_.fresh_seeds()));
    votes_.timings[{&method, steps, true}] += weight_ / 2;  // these take more cores
    Measured guessed{steps, rate, known_.reference, {least_seconds(method, steps)}};
    guessed.values.resize(design_.fresh_seeds().size(), 1);
    return guessed;
  }

 private:
  void vote(const std::vector<TrialRun>& runs) {
    for (const TrialRun& run : runs) votes_.trainings[run] += weight_;
    if (!runs.empty()) weight_ *= kDiscount;
  }

  // The variance of the difference between two scores, in squared tolerances.
  static double variance(const TrialRun& a, const TrialRun& b) {
    return 0.5 * (a.seed != b.seed) + 2 * std::abs(doublings(a.rate, b.rate)) +
           3 * std::abs(doublings(static_cast<double>(a.steps), static_cast<double>(b.steps))) +
           4 * (a.method != b.method);
  }

  // Longer runs tend to be better. Other methods and rates tend to be worse.
  double guess(const TrialRun& run) {
    if (scores_.empty()) return 1;
    const auto [near, score] =
        *std::ranges::min_element(scores_, {}, [&](auto& one) { return variance(one.first, run); });
    if (std::isinf(score)) return score;
    Criterion unit = criterion();
    unit.set_tolerance(design_.tolerance, score);
    const double start = run.method->scenario.optimizer.learning_rate.peak;
    const double drift =
        2 * doublings(static_cast<double>(near.steps), static_cast<double>(run.steps)) -
        (std::abs(doublings(start, run.rate)) - std::abs(doublings(start, near.rate))) -
        (near.method != run.method);
    return score + unit.tolerance * (drift + std::sqrt(variance(near, run)) * random_.normal());
  }

  const ComparisonDesign& design_;
  const Trials& real_;
  const Known& known_;
  std::map<TrialRun, double> scores_;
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
  bool stays_at_chance(const Method& method, std::int64_t steps, double rate) override {
    return real_.stays_at_chance(method, steps, rate);
  }
  double least_seconds(const Method& method, std::int64_t steps) override {
    run_ahead(real_.timing_runs(method, steps));
    return known_.seconds[{&method, steps}] = real_.least_seconds(method, steps);
  }
  RunCost full_cost(const Method& method, std::int64_t steps, double rate) override {
    return known_.costs[{&method, steps, rate}] = real_.full_cost(method, steps, rate);
  }

  std::vector<double> scores(const Method& method, std::int64_t steps,
                             const std::vector<double>& rates,
                             const std::vector<std::uint64_t>& seeds) override {
    const std::vector<TrialRun> runs = trial_runs(method, TrialKind::kSearch, steps, rates, seeds);
    const std::vector<TrialRun> ahead = run_ahead(runs);
    const std::vector<double> all = real_.scores(method, steps, rates, seeds);
    learn(runs);
    learn(ahead);
    return all;
  }

  Measured measure(const Method& method, std::int64_t steps, double rate) override {
    const std::vector<TrialRun> ahead =
        run_ahead(trial_runs(method, TrialKind::kTest, steps, {rate}, design_.fresh_seeds()));
    run_ahead(real_.timing_runs(method, steps, /*is_measured=*/true));
    const Measured measured = real_.measure(method, steps, rate);
    if (known_.reference.empty()) known_.reference = measured.values;
    learn(ahead);
    return known_.measured[{&method, steps, rate}] = measured;
  }

 private:
  void learn(const std::vector<TrialRun>& runs) {
    if (criterion().metric.column.empty()) return;  // a run that the search needs has to set it
    base::AllProblems ignored;  // the search reports those of the runs that it needs
    for (const TrialRun& run : runs)
      if (run.kind == TrialKind::kSearch)
        ignored.of([&] { known_.scores.emplace(run, real_.score_of(run)); });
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
    std::map<TrialRun, double> votes;
    if (!is_timing)
      votes = std::move(all.trainings);
    else
      for (const auto& [request, weight] : all.timings) {
        const auto& [method, steps, is_measured] = request;
        for (const TrialRun& run : real_.timing_runs(*method, steps, is_measured))
          votes[run] += weight;
      }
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
    if (!is_timing) least_seconds(design_.methods.front(), length().steps);  // the worlds scale it
    const std::set<TrialRun> asked(needed.begin(), needed.end());
    // A longer run would hold up the search.
    const std::int64_t longest = std::max(needed.front().steps, length().steps);
    const std::filesystem::path folder = real_.path_of(needed.front()).parent_path();
    std::vector<TrialRun> ahead = foreseen(is_timing);
    std::erase_if(ahead, [&](const TrialRun& run) {
      return asked.contains(run) || (run.steps > longest && !is_timing) || is_stored(run) ||
             real_.path_of(run).parent_path() != folder;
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
                                       const std::function<int()>& jobs) {
  Lookahead lookahead(design, trials, jobs);
  return search_methods(design, lookahead);
}

}  // namespace consim::run
