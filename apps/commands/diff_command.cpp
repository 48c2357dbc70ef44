#include <fmt/format.h>

#include <memory>
#include <vector>

#include "analysis/aligned_text.h"
#include "analysis/first_difference.h"
#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/printable.h"
#include "run/compare/compared_runs.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/load.h"

namespace consim::apps {
namespace {

/// A name, followed by its value in each of the two runs.
using Cells = std::vector<std::string>;

void print_aligned(std::vector<Cells> lines) {
  for (Cells& line : lines) {
    for (std::string& cell : line) cell = base::printable(cell);
    line.front().insert(0, "  ");
  }
  print_text(aligned(lines, analysis::Side::kLeft));
}

// Between two results, files that have only moved are no difference.
std::vector<scenarios::Difference> differences_of(const std::string& first,
                                                  const std::string& second) {
  if (is_result_file(first) && is_result_file(second)) {
    const auto runs =
        run::read_compared({first, second}, [](const std::string& note) { print_notes({note}); });
    return differences(runs.at(0).scenario, runs.at(1).scenario);
  }
  const auto read = [](const std::string& file) {
    return is_result_file(file) ? described_in(file) : load_any(file, {});
  };
  return differences(read(first), read(second));
}

void compare_scenarios(const std::string& first, const std::string& second) {
  const auto all = differences_of(first, second);
  if (all.empty()) {
    print_line("The scenarios are the same.");
    return;
  }
  print_line("The scenarios differ:");
  std::vector<Cells> lines = {{"key", first, second}};
  for (const scenarios::Difference& one : all) lines.push_back({one.key, one.first, one.second});
  print_aligned(lines);
}

void print_difference(const analysis::FirstDifference& found) {
  if (found.columns.empty()) {
    print_line(fmt::format("{}: {} and {} rows, {} of them in both", found.group, found.first,
                           found.second, found.row));
    return;
  }
  print_line(fmt::format("{}: {} differs in", found.group, found.place));
  std::vector<Cells> lines;
  for (const auto& column : found.columns)
    lines.push_back({column.name, column.first, column.second});
  print_aligned(lines);
}

void compare_results(const std::string& first, const std::string& second) {
  constexpr auto kCompared = results::Contents::kWithoutEvents;
  const results::ResultFile a = results::read_result(first, kCompared);
  const results::ResultFile b = results::read_result(second, kCompared);
  if (const std::string note = run::mixed_numerics({&a.summary, &b.summary}); !note.empty())
    print_note("consim: " + note);
  const auto all = analysis::first_differences(a, b);
  if (all.empty()) {
    const bool same_hash = a.summary.totals.trajectory_hash == b.summary.totals.trajectory_hash;
    print_line(same_hash ? "The results are the same."
                         : "All recorded rows are the same, but the trajectory hashes differ.");
    return;
  }
  for (const analysis::FirstDifference& found : all) print_difference(found);
}

}  // namespace

Command diff_command(CLI::App& program) {
  struct Options {
    std::string first, second;
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app = program.add_subcommand(
      "diff",
      "Show the keys in which two runs differ, and the first step at which their results differ");
  app->add_option("first", options->first, "result file or scenario")->required();
  app->add_option("second", options->second, "result file or scenario")->required();
  app->footer("Example:\n  consim diff results/ring-1.h5 results/ring-2.h5");
  return {app, [options] {
            compare_scenarios(options->first, options->second);
            if (is_result_file(options->first) && is_result_file(options->second))
              compare_results(options->first, options->second);
            return int{kDone};
          }};
}

}  // namespace consim::apps
