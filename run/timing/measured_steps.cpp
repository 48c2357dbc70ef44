#include "run/timing/measured_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "base/errors.h"
#include "base/joined.h"
#include "base/text_table.h"
#include "run/timing/nccl_tests.h"
#include "scenarios/loading/key_docs.h"

namespace consim::run {
namespace {

using Field = base::TextTable::Field;

constexpr std::size_t kMaxTableBytes = std::size_t{256} << 20;
constexpr int kMaxTitleRows = 10;  // title rows above the header
constexpr std::string_view kTimeColumn = "step_seconds";

std::string to_lowercase(std::string_view text) {
  std::string small(text);
  for (char& letter : small)
    if ('A' <= letter && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  return small;
}

// Splits "Step time (ms)" into step, time and ms. Non-ASCII bytes count as letters, for "µs".
std::vector<std::string> words_of_name(std::string_view name) {
  std::vector<std::string> words = {""};
  for (const char letter : to_lowercase(name))
    if (('a' <= letter && letter <= 'z') || static_cast<unsigned char>(letter) >= 0x80)
      words.back() += letter;
    else if (!words.back().empty())
      words.emplace_back();
  std::erase(words, "");
  return words;
}

struct TimeUnit {
  std::string_view name;
  double seconds;
};
constexpr auto kTimeUnits = std::to_array<TimeUnit>({{"s", 1},
                                                     {"sec", 1},
                                                     {"secs", 1},
                                                     {"second", 1},
                                                     {"seconds", 1},
                                                     {"ms", 1e-3},
                                                     {"msec", 1e-3},
                                                     {"millisecond", 1e-3},
                                                     {"milliseconds", 1e-3},
                                                     {"us", 1e-6},
                                                     {"µs", 1e-6},  // the micro sign
                                                     {"μs", 1e-6},  // a Greek letter
                                                     {"microseconds", 1e-6}});
constexpr auto kTimeWords = std::to_array<std::string_view>(
    {"step", "steps", "time", "per", "iteration", "iter", "it", "mean", "measured"});

// Returns the column's unit in seconds if its name consists of a time unit and words from
// kTimeWords.
std::optional<double> time_unit_of(std::string_view name) {
  std::optional<double> unit;
  for (const std::string& word : words_of_name(name)) {
    const auto known = std::ranges::find(kTimeUnits, word, &TimeUnit::name);
    if (known != kTimeUnits.end())
      unit = known->seconds;
    else if (std::ranges::find(kTimeWords, word) == kTimeWords.end())
      return std::nullopt;
  }
  return unit;
}

// Returns the scenario key that a column spells out, or "". A name with a dot is treated as a key
// even if it is invalid.
std::string whole_key(std::string_view name) {
  const auto is_key = [](const std::string& path) {
    const auto& keys = scenarios::scenario_keys();
    return std::ranges::find(keys, path, &scenarios::ScenarioKey::path) != keys.end();
  };
  for (const std::string& key : {std::string(name), to_lowercase(name)})
    if (is_key(key)) return key;
  return std::string(name.find('.') != std::string_view::npos ? name : "");
}

// The last part of a key suffices, unless another column of the header spells that key out.
std::string key_of_column(std::string_view name, std::span<const Field> header) {
  if (std::string key = whole_key(name); !key.empty()) return key;
  const std::string key = scenarios::intended_key(base::joined(words_of_name(name), "_"));
  const auto spells_it = [&](const Field& field) { return to_lowercase(field.text) == key; };
  return std::ranges::any_of(header, spells_it) ? "" : key;
}

class StepTimesReader {
 public:
  StepTimesReader(std::string path, std::string text)
      : path_(std::move(path)), text_(std::move(text)), table_(text_) {}

  MeasuredSteps read() {
    const base::TextTable::Ambiguity& ambiguity = table_.ambiguity();
    if (ambiguity.is_error)
      refuse(ambiguity.offset, ambiguity.text, "the same decimal sign in all numbers");
    read_names();
    MeasuredSteps steps;
    steps.source = path_;
    while (table_.next()) steps.rows.push_back(measurement(table_.row()));
    if (steps.rows.empty())
      refuse(0, "the table has no measurements", "a header line followed by lines of values");
    if (!left_out_.empty())
      steps.note = fmt::format("{}: ignored columns that aren't scenario keys: {}", path_,
                               base::joined(left_out_, ", "));
    if (!ambiguity.text.empty())
      steps.note += (steps.note.empty() ? path_ + ": " : "; ") + ambiguity.text;
    return steps;
  }

 private:
  struct Column {
    std::string key;
    double seconds = 0;  ///< unit of the time column; 0 for other columns
  };

  [[noreturn]] void refuse(std::size_t offset, std::string what, const std::string& allowed) const {
    const auto [line, column] = base::place_in(text_, offset);
    throw base::InputError(base::Problem{.file = path_,
                                         .line = line,
                                         .column = column,
                                         .what = std::move(what),
                                         .allowed = "expected " + allowed});
  }

  // Returns the index of the time column if the row is a header that has one.
  std::optional<std::size_t> place_of_times(std::span<const Field> row) const {
    const auto is_exact = [](const Field& field) {
      return to_lowercase(field.text) == kTimeColumn;
    };
    const bool has_exact = std::ranges::any_of(row, is_exact);
    std::optional<std::size_t> place;
    for (std::size_t k = 0; k < row.size(); ++k) {
      if (has_exact ? !is_exact(row[k]) : !time_unit_of(row[k].text)) continue;
      if (place)
        refuse(row[k].offset,
               fmt::format("found times in both \"{}\" and \"{}\"", row[*place].text, row[k].text),
               fmt::format("one column of times, or one called {}", kTimeColumn));
      place = k;
    }
    return place;
  }

  void read_names() {
    std::string first;
    std::optional<std::size_t> numbers;  // offset of a line of numbers
    for (int titles = 0; titles <= kMaxTitleRows && table_.next(); ++titles) {
      const std::span<const Field> row = table_.row();
      if (const auto times = place_of_times(row)) {
        if (numbers)
          refuse(*numbers, "found a line of numbers above the header",
                 "measurements below it; start a comment with #");
        return take_names(row, *times);
      }
      if (!numbers && table_.is_line_of_numbers()) numbers = row[0].offset;
      if (titles > 0) continue;
      for (const Field& field : row)
        first += fmt::format("{}{}", first.empty() ? "" : ", ", field.text.substr(0, 40));
    }
    if (!first.empty())
      refuse(0, fmt::format("found no column called {}, only {}", kTimeColumn, first),
             "a column of measured times, such as \"step time (ms)\"");
  }

  void take_names(std::span<const Field> row, std::size_t times) {
    for (std::size_t k = 0; k < row.size(); ++k) {
      const std::string name(row[k].text);
      Column column{.key = name.empty() || k == times ? "" : key_of_column(name, row)};
      if (k == times) column.seconds = *time_unit_of(name);
      if (column.key.empty() && k != times && !name.empty()) left_out_.push_back(name);
      const auto before = std::ranges::find(columns_, column.key, &Column::key);
      if (!column.key.empty() && before != columns_.end())
        refuse(row[k].offset, "found several columns called " + column.key, "each key once");
      columns_.push_back(std::move(column));
    }
  }

  // pandas writes 2.0 for 2 in a column that had gaps.
  std::string value(const Field& field) const {
    if (field.text.starts_with('"') && !field.is_quoted)
      refuse(field.offset, "found an unmatched quotation mark", "a closing one");
    std::string text = table_.with_point(field.text);
    if (table_.number(text) && text.ends_with(".0")) text.resize(text.size() - 2);
    return text;
  }

  // Fields arrive in text order, so lines are counted incrementally.
  int line_of(const Field& field) {
    const std::string_view passed =
        std::string_view(text_).substr(0, field.offset).substr(counted_);
    line_ += static_cast<int>(std::ranges::count(passed, base::line_end(text_)));
    counted_ = field.offset;
    return line_;
  }

  MeasuredStep measurement(std::span<const Field> row) {
    if (row.size() != columns_.size())
      refuse(row.back().offset,
             fmt::format("the row has {} value{}", row.size(), row.size() == 1 ? "" : "s"),
             fmt::format("{}, as in the header{}", columns_.size(),
                         row.size() > columns_.size() && table_.separator() == ','
                             ? "; quote values with a decimal comma"
                             : ""));
    MeasuredStep result{.line = line_of(row[0]), .overrides = {}};
    for (std::size_t k = 0; k < columns_.size(); ++k) {
      if (!columns_[k].key.empty())
        result.overrides.push_back(columns_[k].key + "=" + value(row[k]));
      if (columns_[k].seconds == 0) continue;
      const std::optional<double> time = table_.number(row[k].text);
      if (!time || !(*time > 0))
        refuse(row[k].offset, fmt::format("found \"{}\"", row[k].text),
               time ? "a positive time"
                    : "a positive time as a number; its unit belongs in the header");
      result.seconds = *time * columns_[k].seconds;
    }
    return result;
  }

  std::string path_, text_;
  base::TextTable table_;
  std::vector<Column> columns_;
  std::vector<std::string> left_out_;
  std::size_t counted_ = 0;  // offset up to which line_ has been counted
  int line_ = 1;
};

}  // namespace

MeasuredSteps read_measured_steps(const std::string& path, int nodes) {
  std::string text = base::read_table_file(path, kMaxTableBytes);
  if (auto all_reduces = read_nccl_tests(path, text, nodes)) return std::move(*all_reduces);
  return parse_measured_steps(path, std::move(text));
}

MeasuredSteps parse_measured_steps(std::string source, std::string text) {
  return StepTimesReader(std::move(source), std::move(text)).read();
}

}  // namespace consim::run
