#include "base/errors.h"

#include <fmt/format.h>

#include <algorithm>
#include <locale>
#include <ranges>

#include "base/joined.h"
#include "base/printable.h"

namespace consim::base {

namespace {

// Minimum length of a word that matches a candidate as a substring.
constexpr std::size_t kPartLength = 3;

// Optimal string alignment distance.
std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::vector<std::size_t>> cost(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) cost[i][0] = i;
  for (std::size_t j = 0; j <= b.size(); ++j) cost[0][j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i)
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t replace = cost[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      cost[i][j] = std::min({cost[i - 1][j] + 1, cost[i][j - 1] + 1, replace});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
    }
  return cost[a.size()][b.size()];
}

// Normalizes a name, so that "FashionMNIST" and "fashion_mnist" compare equal.
std::string bare(std::string_view word) {
  std::string letters;
  for (const char c : word)
    if (std::isalnum(c, std::locale::classic())) letters += std::tolower(c, std::locale::classic());
  return letters;
}

}  // namespace

std::string to_string(const Problem& problem) {
  std::string text = problem.file;
  if (problem.line > 0) text += fmt::format(":{}:{}", problem.line, problem.column);
  if (problem.offset >= 0) text += fmt::format(" (byte {})", problem.offset);
  if (!text.empty()) text += ": ";
  if (!problem.key.empty()) text += problem.key + ": ";
  text += problem.what;
  if (!problem.allowed.empty()) text += "; " + problem.allowed;
  if (!problem.suggestion.empty())
    text += fmt::format("; did you mean \"{}\"?", problem.suggestion);
  return printable(text);
}

InputError::InputError(std::vector<Problem> problems)
    : std::runtime_error(joined(
          problems | std::views::transform([](const Problem& one) { return to_string(one); }),
          "\n")),
      problems_(std::move(problems)) {}

void require_between(std::vector<Problem>& problems, const char* key, std::int64_t value,
                     Bounds bounds) {
  if (value >= bounds.least && value <= bounds.most) return;
  problems.push_back(
      {.key = key,
       .what = fmt::format("{} is out of range", value),
       .allowed = bounds.most == Bounds().most
                      ? fmt::format("expected at least {}", bounds.least)
                      : fmt::format("expected {} to {}", bounds.least, bounds.most)});
}

void refuse_file(std::string file, std::string what, std::string allowed) {
  throw InputError(
      {.file = std::move(file), .what = std::move(what), .allowed = std::move(allowed)});
}

std::string nearest(std::string_view word, std::span<const std::string> candidates) {
  std::string best;
  std::size_t best_distance = std::max<std::size_t>(1, word.size() / 3) + 1;
  if (word.size() > 100) return best;
  for (const std::string& candidate : candidates) {
    const std::size_t distance = edit_distance(word, candidate);
    if (distance < best_distance) {
      best_distance = distance;
      best = candidate;
    }
  }
  for (const std::string& candidate : candidates)
    if (best.empty() && bare(candidate) == bare(word)) best = candidate;
  if (!best.empty() || word.size() < kPartLength) return best;
  const auto whole =
      std::ranges::find_if(candidates, [word](const std::string& c) { return c.contains(word); });
  return whole == candidates.end() ? best : *whole;
}

std::string no_effect(const std::vector<std::string>& keys, const std::string& cause) {
  return fmt::format("{} {} no effect, since {}", joined(keys, ", "),
                     keys.size() == 1 ? "has" : "have", cause);
}

}  // namespace consim::base
