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

/// Thrown when a world needs a time that can't be guessed.
struct Unforeseeable {};

double doublings(double from, double to) { return std::log2(to / from); }

class World final : public Trials {
 public:
  World(const ComparisonDesign& design, const Trials& real, const Known& known,
        std::uint64_t number, std::map<TrialRun, double>& votes)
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
    Measured guessed{steps, rate, known_.reference, {least_seconds(method, steps)}};
    guessed.values.resize(design_.fresh_seeds().size(), 1);
    return guessed;
  }

 private:
  void vote(const std::vector<TrialRun>& runs) {
    for (const TrialRun& run : runs) votes_[run] += weight_;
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
  std::map<TrialRun, double>& votes_;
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
    if (known_.seconds.contains({&method, steps})) return known_.seconds.at({&method, steps});
    return known_.seconds[{&method, steps}] = real_.least_seconds(method, steps);
  }
  RunCost full_cost(const Method& method, std::int64_t steps, double rate) override {
    return known_.costs[{&method, steps, rate}] = real_.full_cost(method, steps, rate);
  }

  std::vector<double> scores(const Method& method, std::int64_t steps,
                             const std::vector<double>& rates,
                             const std::vector<std::uint64_t>& seeds) override {
    const std::vector<TrialRun> runs = trial_runs(method, TrialKind::kSearch, steps, rates, seeds);
    const std::vector<TrialRun> ahead = train_ahead(runs);
    const std::vector<double> all = real_.scores(method, steps, rates, seeds);
    learn(runs);
    learn(ahead);
    return all;
  }

  Measured measure(const Method& method, std::int64_t steps, double rate) override {
    const std::vector<TrialRun> ahead =
        train_ahead(trial_runs(method, TrialKind::kTest, steps, {rate}, design_.fresh_seeds()));
    const Measured measured = real_.measure(method, steps, rate);
    if (known_.reference.empty()) known_.reference = measured.values;
    learn(ahead);
    return known_.measured[{&method, steps, rate}] = measured;
  }

 private:
  void learn(const std::vector<TrialRun>& runs) {
    base::AllProblems ignored;  // the search reports those of the runs that it needs
    for (const TrialRun& run : runs)
      if (run.kind == TrialKind::kSearch)
        ignored.of([&] { known_.scores.emplace(run, real_.score_of(run)); });
  }

  /// Returns the runs that the search may still ask for, from the likeliest.
  std::vector<TrialRun> foreseen() const {
    std::map<TrialRun, double> votes;
    for (std::uint64_t number = 0; number < kWorlds; ++number) try {
        World world(design_, real_, known_, number, votes);
        search_methods(design_, world);
      } catch (const Unforeseeable&) {
      } catch (const base::InputError&) {  // such as a baseline that diverges
      }
    auto runs = votes | std::views::keys | std::ranges::to<std::vector>();
    std::ranges::stable_sort(runs, std::greater(), [&](const auto& run) { return votes.at(run); });
    return runs;
  }

  /// Executes the needed runs together with others, if cores would be idle. Returns the others.
  std::vector<TrialRun> train_ahead(std::vector<TrialRun> needed) {
    const auto is_stored = [&](const TrialRun& run) { return exists(real_.path_of(run)); };
    std::erase_if(needed, is_stored);
    if (needed.empty() || has_failed_) return {};
    const std::ptrdiff_t spare = jobs_() / real_.cores_per_run() - std::ssize(needed);
    if (spare <= 0) return {};
    least_seconds(design_.methods.front(), length().steps);  // which the worlds scale
    const std::set<TrialRun> asked(needed.begin(), needed.end());
    // A longer run would hold up the search.
    const std::int64_t longest = std::max(needed.front().steps, length().steps);
    const std::filesystem::path folder = real_.path_of(needed.front()).parent_path();
    std::vector<TrialRun> ahead = foreseen();
    std::erase_if(ahead, [&](const TrialRun& run) {
      return asked.contains(run) || run.steps > longest || is_stored(run) ||
             real_.path_of(run).parent_path() != folder;
    });
    ahead.resize(static_cast<std::size_t>(std::min(spare, std::ssize(ahead))));
    needed.append_range(ahead);
    try {
      real_.execute(needed, /*is_optional=*/true);
      return ahead;
    } catch (const base::InputError&) {  // it comes again if the needed runs are its cause
      has_failed_ = true;
      return {};
    }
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
