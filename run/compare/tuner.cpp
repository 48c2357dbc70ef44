#include "run/compare/tuner.h"

#include <algorithm>
#include <ranges>

namespace consim::run {
namespace {

std::size_t distance_between(std::size_t a, std::size_t b) { return a > b ? a - b : b - a; }

Setting with_candidate(Setting setting, std::size_t hyperparameter, std::size_t candidate,
                       const Tuner::Fit& fit) {
  setting.index = setting.method->with(setting.index, hyperparameter, candidate);
  return setting.with_length(fit(setting));
}

// Returns the variant nearest to `start` that fits, with its length; or `start` without one.
Setting first_that_fits(const Setting& start, const Tuner::Fit& fit) {
  const Method& method = *start.method;
  auto variants = std::views::iota(0uz, method.variants.size()) | std::ranges::to<std::vector>();
  std::ranges::stable_sort(variants, {}, [&](std::size_t variant) {
    std::size_t sum = 0;
    for (std::size_t h = 0; h < method.tuned.size(); ++h)
      sum += distance_between(method.candidate(variant, h), method.candidate(start.index, h));
    return sum;
  });
  std::set<Setting> tried;
  for (const std::size_t variant : variants) {
    const Setting other{&method, variant, start.length, start.rate};
    if (!tried.insert(timed_as(other)).second) continue;
    if (const std::int64_t length = fit(other)) return other.with_length(length);
  }
  return start.with_length(0);
}

}  // namespace

Setting Tuner::tuned(const Setting& start, const Fit& fit, double enough) {
  Setting best = first_that_fits(start, fit);
  if (best.length == 0 || (std::isfinite(enough) && is_done(best, enough))) return best;
  for (std::set<std::size_t> seen; seen.insert(best.index).second;) {
    best = with_best_rate(best);
    for (std::size_t h = 0; h < best.method->tuned.size(); ++h) best = along(best, h, fit, enough);
    if (is_done(best, enough)) break;
  }
  return best;
}

bool Tuner::is_done(const Setting& best, double enough) {
  return score(best) >= enough || spent_ >= kTuningBudget;
}

// While all runs diverge, the lowest rate counts as the best. Among rates that are all too high,
// noise makes false peaks, so a peak that misses the target needs two worse rates below it.
Setting Tuner::with_best_rate(const Setting& start) {
  const std::vector<double> rates = design_.rates_of(*start.method);
  const auto distance = [&](double rate) { return std::abs(std::log(rate / start.rate)); };
  auto best =
      static_cast<std::size_t>(std::ranges::min_element(rates, {}, distance) - rates.begin());
  std::size_t low = best > 0 ? best - 1 : 0, high = std::min(best + 1, rates.size() - 1);
  while (true) {
    std::vector<Setting> tried;
    for (std::size_t i = low; i <= high; ++i) tried.push_back(start.with_rate(rates[i]));
    const std::vector<double> found = final_scores(tried);
    const auto top = std::ranges::max_element(found);
    if (*top > found[best - low] || std::isinf(*top))
      best = low + static_cast<std::size_t>(top - found.begin());
    const bool is_in_doubt = *top < bar_.near_miss && spent_ < kTuningBudget;
    const bool falls = best <= low + (is_in_doubt ? 1 : 0) && low > 0,
               rises = best == high && high + 1 < rates.size();
    if (!falls && !rises) return start.with_rate(rates[best]);
    low -= falls ? 1 : 0;
    high += rises ? 1 : 0;
  }
}

Setting Tuner::along(Setting best, std::size_t hyperparameter, const Fit& fit, double enough) {
  const Hyperparameter& one = best.method->tuned[hyperparameter];
  while (!is_done(best, enough)) {
    const std::size_t own = best.method->candidate(best.index, hyperparameter);
    std::vector<Setting> tried = {best};
    for (std::size_t other = 0; other < one.candidates.size(); ++other)
      if (other != own && (!one.is_ordered || distance_between(other, own) == 1))
        tried.push_back(with_candidate(best, hyperparameter, other, fit));
    std::erase_if(tried, [](const Setting& setting) { return setting.length == 0; });
    const std::vector<double> found = final_scores(tried);
    const auto top = static_cast<std::size_t>(std::ranges::max_element(found) - found.begin());
    if (top == 0) break;
    best = tried[top];
  }
  return best;
}

// The next lower rate gets all seeds too if it was within the tolerance, or if a seed diverges.
Setting Tuner::steadied(Setting setting) {
  const auto total = [&](const Setting& one) {
    double sum = 0;
    for (const Series& found : scores(one, design_.search_seeds())) sum += found.back();
    return sum;
  };
  const double close = score(setting) - bar_.tolerance;
  if (std::isinf(close)) return setting;
  for (const double rate : design_.rates_of(*setting.method) | std::views::reverse) {
    if (rate >= setting.rate) continue;
    const Setting lower = setting.with_rate(rate);
    if (std::isfinite(total(setting)) && score(lower) < close) break;
    if (total(lower) > total(setting)) setting = lower;
    if (std::isfinite(total(setting))) break;
  }
  return setting;
}

Setting Tuner::slowed(Setting setting, double most_seconds) {
  const Method& method = *setting.method;
  const std::int64_t longest = design_.lengths(trials_.length()).back();
  const auto time_of = [&](std::size_t variant) {
    return seconds({&method, variant, longest, setting.rate});
  };
  for (std::size_t h = 0; h < method.tuned.size(); ++h)
    for (const std::size_t step : {1uz, -1uz})
      for (std::size_t next = method.candidate(setting.index, h) + step;
           method.tuned[h].is_ordered && next < method.tuned[h].candidates.size(); next += step) {
        const std::size_t other = method.with(setting.index, h, next);
        if (time_of(other) <= time_of(setting.index) || time_of(other) > most_seconds) break;
        setting.index = other;
      }
  return setting;
}

Tuner::Fit Tuner::within(double most_seconds, std::int64_t longest) {
  return [=, this](const Setting& setting) {
    std::int64_t found = 0;
    for (const std::int64_t length : design_.lengths(trials_.length()))
      if (const double own = seconds(setting.with_length(length));
          length <= longest && std::isfinite(own) && own <= most_seconds)
        found = length;
    return found;
  };
}

double Tuner::seconds(const Setting& setting) {
  const std::int64_t given = trials_.length().steps;
  const double factor = static_cast<double>(setting.length) / static_cast<double>(given);
  return factor * trials_.least_seconds(timed_as(setting.with_length(given)));
}

void Tuner::count(const std::vector<Setting>& settings, const Seeds& seeds) {
  for (const Setting& setting : settings)
    for (const std::uint64_t seed : seeds)
      if (trained_.emplace(setting, seed).second)
        spent_ += static_cast<double>(setting.length) / static_cast<double>(trials_.length().steps);
}

std::vector<Series> Tuner::scores(const Setting& setting, const Seeds& seeds) {
  count({setting}, seeds);
  return trials_.scores({setting}, seeds);
}

std::vector<double> Tuner::final_scores(const std::vector<Setting>& settings) {
  count(settings, {design_.base.seed});
  std::vector<double> found;
  for (const Series& one : trials_.scores(settings, {design_.base.seed}))
    found.push_back(one.back());
  return found;
}

}  // namespace consim::run
