#include "run/timing/nccl_tests.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include "base/c_locale.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/text_table.h"

namespace consim::run {
namespace {

class NcclLog {
 public:
  using Words = std::vector<std::string>;

  NcclLog(std::string path, int nodes) : path_(std::move(path)), scenario_nodes_(nodes) {}

  static Words split(const std::string& line) {
    std::istringstream stream(line);
    return {std::istream_iterator<std::string>(stream), {}};
  }
  static bool is_header(const Words& words) {
    return words.size() > 2 && words[0] == "#" && (words[1] == "size" || words[1] == "bytes") &&
           std::ranges::count(words, "algbw") > 0 && std::ranges::count(words, "busbw") > 0;
  }

  // Other lines, such as those of NCCL_DEBUG, hold no measurements.
  void read(const Words& words) {
    ++line_;
    if (words.empty()) return;
    if (is_header(words)) return start_run(words);
    if (words[0] == "#") return read_comment(words);
    if (!names_.empty() && words[0].find_first_not_of("0123456789") == std::string::npos)
      return read_row(words);
    const auto is_reduction = [](const std::string& word) {
      return word == "sum" || word == "prod" || word == "min" || word == "max" || word == "avg";
    };
    if (!names_.empty() && words.size() >= names_.size() &&
        std::ranges::any_of(words, is_reduction))
      notes_.insert(
          fmt::format("ignored line {}, which seems to hold a row after other text", line_));
  }

  MeasuredSteps result() {
    line_ = 1;
    if (rows_.empty()) refuse("the log has no measurements", "rows below the header");
    const bool sets_nodes =
        std::ranges::any_of(rows_, [&](const Row& row) { return row.nodes != scenario_nodes_; });
    MeasuredSteps steps;
    steps.source = path_;
    steps.are_all_reduces = true;
    for (const Row& row : rows_) {
      MeasuredStep step{.line = row.line, .overrides = {}, .seconds = row.seconds};
      if (sets_nodes) step.overrides.push_back(fmt::format("topology.nodes={}", row.nodes));
      step.overrides.push_back(fmt::format("cluster.message_size={} B", row.bytes));
      steps.rows.push_back(std::move(step));
    }
    if (!notes_.empty()) steps.note = fmt::format("{}: {}", path_, base::joined(notes_, "; "));
    return steps;
  }

 private:
  struct Row {
    int line = 0, nodes = 0;
    std::string bytes;
    double seconds = 0;
  };

  [[noreturn]] void refuse(std::string what, const std::string& allowed) const {
    throw base::InputError(base::Problem{.file = path_,
                                         .line = line_,
                                         .column = 1,
                                         .what = std::move(what),
                                         .allowed = "expected " + allowed});
  }

  void read_comment(const Words& words) {
    if (words.size() < 5) return;
    if (words[1] == "Collective" && words[3] == "starting:" &&
        words[4].find("all_reduce") == std::string::npos)
      refuse("this is the output of " + words[4], "that of all_reduce_perf");
    if (words[1] != "Rank") return;
    if (words[3] == "Group" && words[4] != "0")
      refuse("the run has several groups of ranks", "a run without NCCL_TESTS_SPLIT");
    ranks_.insert(words[2]);
  }

  void start_run(const Words& header) {
    names_.assign(header.begin() + 1, header.end());
    if (place("time") == names_.size())
      refuse("the header has no column called time", "a run that doesn't report CPU times");
    nodes_ = ranks_.empty() ? scenario_nodes_ : static_cast<int>(ranks_.size());
    if (ranks_.empty())
      notes_.insert(fmt::format("no ranks are listed, so the scenario's {} nodes apply", nodes_));
    if (nodes_ < 2) refuse("the run has one rank, which uses no network", "at least two ranks");
    ranks_.clear();
  }

  std::size_t place(const std::string& name) const {
    return static_cast<std::size_t>(std::ranges::find(names_, name) - names_.begin());
  }

  double number(const Words& row, const std::string& name) const {
    const std::string& text = row[place(name)];
    const auto value = base::parse_number<double>(text);
    if (!value || !std::isfinite(*value))
      refuse(fmt::format("found \"{}\" in the column {}", text, name), "a number");
    return *value;
  }

  // Older versions don't name the collective, but an all-reduce has a reduction, no root, and a bus
  // bandwidth of 2(n − 1)/n times the algorithm bandwidth. Both bandwidths are rounded.
  void require_all_reduce(const Words& row) const {
    const std::size_t reduction = std::min(place("redop"), place("op")), root = place("root");
    if (reduction == names_.size() || row[reduction] == "none" ||
        (root < names_.size() && row[root] != "-1"))
      refuse("this row isn't from an all-reduce", "the output of all_reduce_perf");
    const double factor = 2.0 * (nodes_ - 1) / nodes_, bus = number(row, "busbw");
    if (std::abs(bus - factor * number(row, "algbw")) > 0.016 + 0.001 * bus)
      refuse(fmt::format("algbw and busbw don't fit an all-reduce among {} ranks", nodes_),
             "the complete output of all_reduce_perf");
  }

  void read_row(const Words& row) {
    const std::size_t needed = std::min(names_.size(), place("timestamp"));
    const std::size_t read = std::max({place("time"), place("algbw"), place("busbw")});
    if (row.size() < needed || read >= needed || (needed == names_.size() && row.size() > needed))
      refuse(fmt::format("the row has {} value{}", row.size(), row.size() == 1 ? "" : "s"),
             fmt::format("{}, as in the header; NCCL_DEBUG can break up rows", needed));
    if (number(row, names_[0]) == 0) {
      notes_.insert("ignored rows of 0 bytes");
      return;
    }
    require_all_reduce(row);
    const double time = number(row, "time");
    if (!(time > 0)) refuse(fmt::format("found a time of {}", time), "a positive time");
    rows_.push_back({line_, nodes_, row[0], time * (names_[0] == "bytes" ? 1e-3 : 1e-6)});
  }

  std::string path_;
  int scenario_nodes_;
  int line_ = 0;
  int nodes_ = 0;                ///< in the current run
  Words names_;                  ///< columns of the current run
  std::set<std::string> ranks_;  ///< listed since the last header
  std::set<std::string> notes_;
  std::vector<Row> rows_;
};

// Returns the length of the start of `text` that equals `prefix` except for its numbers and spaces,
// or 0. Ranks and timestamps vary in this way.
std::size_t match_log_prefix(std::string_view text, std::string_view prefix) {
  const auto is_digit = [](char c) { return '0' <= c && c <= '9'; };
  std::size_t at = 0;
  for (std::size_t k = 0; (k = prefix.find_first_not_of(" \t", k)) != prefix.npos;) {
    at = text.find_first_not_of(" \t", at);
    if (at == text.npos) return 0;
    if (is_digit(prefix[k]) && is_digit(text[at])) {
      while (k < prefix.size() && is_digit(prefix[k])) ++k;
      while (at < text.size() && is_digit(text[at])) ++at;
    } else if (prefix[k++] != text[at++]) {
      return 0;
    }
  }
  return at;
}

// Splits a line after its prefix of `length` characters. nccl-tests prints a row in parts, and some
// launchers repeat the prefix, or its last word, before each part.
NcclLog::Words words_after_prefix(std::string_view line, std::size_t length) {
  std::string_view prefix = line.substr(0, length);
  prefix.remove_prefix(std::min(prefix.find_first_not_of(" \t"), length));
  const std::string_view last_word = prefix.substr(prefix.find_last_of(" \t") + 1);
  std::string rest;
  for (std::size_t at = length; at < line.size();) {
    std::size_t repeated = 0;
    for (const std::string_view tag : {prefix, last_word}) {
      if (repeated > 0 || !tag.starts_with(line[at])) continue;
      const std::size_t digits = tag.find_first_not_of("0123456789.-");
      // Leading digits must match exactly, because they may follow those of a value.
      if (digits == 0 ||
          (digits != tag.npos && line.substr(at).starts_with(tag.substr(0, digits + 1))))
        repeated = match_log_prefix(line.substr(at), tag);
    }
    rest += repeated > 0 ? ' ' : line[at];
    at += std::max<std::size_t>(repeated, 1);
  }
  return NcclLog::split(rest);
}

// Returns the text that precedes a header, or nullopt if the line has no header.
std::optional<std::string_view> prefix_of_header(std::string_view line) {
  constexpr std::size_t kMaxPrefix = 1000;
  const std::size_t column = line.find("algbw");
  const std::size_t start = column == line.npos ? column : line.rfind('#', column);
  if (start > kMaxPrefix || !NcclLog::is_header(NcclLog::split(std::string(line.substr(start)))))
    return std::nullopt;
  return line.substr(0, start);
}

}  // namespace

std::optional<MeasuredSteps> read_nccl_tests(const std::string& path, const std::string& text,
                                             int nodes) {
  if (!text.contains("busbw")) return std::nullopt;
  std::vector<std::string_view> prefixes;
  for (base::Lines lines(base::without_bom(text)); lines.next();)
    if (const auto prefix = prefix_of_header(lines.line())) prefixes.push_back(*prefix);
  if (prefixes.empty()) return std::nullopt;
  NcclLog log(path, nodes);
  // A line belongs to the run of the previous header, or lists the ranks of the next one.
  std::size_t previous = 0, next = 0;
  for (base::Lines lines(base::without_bom(text)); lines.next();) {
    const std::string_view line = lines.line();
    if (prefix_of_header(line))
      previous = std::exchange(next, std::min(next + 1, prefixes.size() - 1));
    log.read(words_after_prefix(line, std::max(match_log_prefix(line, prefixes[previous]),
                                               match_log_prefix(line, prefixes[next]))));
  }
  return log.result();
}

}  // namespace consim::run
