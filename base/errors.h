// Errors for invalid input. Each says what is wrong, where, and what is allowed, and all problems
// of an input are reported together.
//
//   std::vector<Problem> problems;
//   problems.push_back({.file = "ring.toml", .line = 4, .column = 1, .key = "topology.famly",
//                       .what = "unknown key", .suggestion = nearest("famly", known)});
//   if (!problems.empty()) throw InputError(problems);
//   // ring.toml:4:1: topology.famly: unknown key; did you mean "family"?
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace consim::base {

/// One problem with an input. Empty or zero fields are omitted from the message. Problems in binary
/// files set `offset` instead of `line`.
struct Problem {
  std::string file = {};
  int line = 0;
  int column = 0;
  std::int64_t offset = -1;
  std::string key = {};
  std::string what = {};
  std::string allowed = {};
  std::string suggestion = {};
  bool is_stray_key = false;  ///< no kind of its table has `key`, so it may belong in another table
  bool operator==(const Problem&) const = default;
};

/// Formats a problem as `file:line:column: key: what; allowed; did you mean "suggestion"?`. The
/// result is always a single line, because control characters are escaped.
std::string to_string(const Problem& problem);

/// Thrown for invalid arguments, scenarios and files. The `consim` command prints one problem per
/// line and exits with status 2.
class InputError : public std::runtime_error {
 public:
  explicit InputError(std::vector<Problem> problems);
  explicit InputError(Problem problem) : InputError(std::vector<Problem>{std::move(problem)}) {}

  const std::vector<Problem>& problems() const { return problems_; }

 private:
  std::vector<Problem> problems_;
};

/// Thrown when user code fails, such as a model written in Python. The message is addressed to the
/// user and doesn't indicate a bug in consim.
class CallerError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// The allowed range of a value.
struct Bounds {
  std::int64_t least = 0;
  std::int64_t most = std::numeric_limits<std::int64_t>::max();
};

/// Throws an InputError about a file as a whole.
[[noreturn]] void refuse_file(std::string file, std::string what, std::string allowed = "");

/// Returns "a has no effect, since `cause`" or "a, b have no effect, since `cause`".
std::string no_effect(const std::vector<std::string>& keys, const std::string& cause);

/// Adds a problem unless bounds.least ≤ value ≤ bounds.most.
void require_between(std::vector<Problem>& problems, const char* key, std::int64_t value,
                     Bounds bounds);

/// Collects the problems of several checks and reports them together.
///
///   AllProblems problems;
///   for (const auto& file : files) problems.of([&] { read(file); });
///   problems.throw_if_any();
class AllProblems {
 public:
  /// Runs `check` and collects the problems of any InputError that it throws.
  template <class Check>
  void of(const Check& check) {
    try {
      check();
    } catch (const InputError& error) {
      for (const Problem& problem : error.problems()) add(problem);
    }
  }
  /// Adds a problem unless it is a duplicate.
  void add(const Problem& problem) {
    if (!std::ranges::contains(all_, problem)) all_.push_back(problem);
  }
  const std::vector<Problem>& all() const { return all_; }
  void throw_if_any() const {
    if (!all_.empty()) throw InputError(all_);
  }

 private:
  std::vector<Problem> all_;
};

/// Returns the best "did you mean" suggestion for `word`, or "" if there is none. In order of
/// preference: the candidate with the smallest edit distance (insertions, deletions, substitutions,
/// adjacent transpositions), if that is at most max(1, |word| / 3); a candidate with the same
/// letters and digits; the first candidate that contains `word`, if `word` has at least three
/// letters. O(|word| · |candidate|) per candidate.
std::string nearest(std::string_view word, std::span<const std::string> candidates);

// The divisors of an integer that are closest to a given value, as suggestions in error messages.
//
//   divisors_near(100, 3)  ->  "2 or 4"
//   divisors_near(101, 2)  ->  "1 or 101"

/// Returns the largest divisor of `number` below `near` and the smallest one above it, where they
/// exist. Requires number >= 1. O(sqrt(number)).
inline std::string divisors_near(std::int64_t number, std::int64_t near) {
  std::int64_t below = 0, above = 0;
  const auto look = [&](std::int64_t divisor) {
    if (divisor < near && divisor > below) below = divisor;
    if (divisor > near && (above == 0 || divisor < above)) above = divisor;
  };
  for (std::int64_t small = 1; small <= number / small; ++small)
    if (number % small == 0) {
      look(small);
      look(number / small);
    }
  if (below == 0 || above == 0) return std::to_string(below + above);
  return std::to_string(below) + " or " + std::to_string(above);
}

}  // namespace consim::base
