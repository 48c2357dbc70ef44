#include "run/compare/comparison.h"

#include <fmt/format.h>

#include <array>
#include <fstream>
#include <nlohmann/json.hpp>

#include "analysis/explanation.h"
#include "analysis/svg.h"
#include "base/c_locale.h"
#include "run/answers/answer_files.h"
#include "run/compare/built_in.h"
#include "run/compare/lookahead.h"
#include "run/compare/report.h"
#include "run/results/pytorch_method.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

constexpr Author kComparison{"compare", "comparison"};
constexpr std::array kAnswerFiles = {"recommended.toml", "comparison.tex", "comparison.svg",
                                     "comparison.json"};

// Versions up to 0.2.0 timed whole runs. No call can repeat such an answer, so it isn't replaced.
// Another process of the same call may move the files first.
void keep_earlier_answer(const fs::path& folder) {
  const base::CLocale locale;
  std::ifstream file(folder / "comparison.json");
  if (!nlohmann::json::parse(file, nullptr, false)
           .contains("/methods/0/least_seconds"_json_pointer))
    return;
  std::error_code ignored;
  fs::create_directory(folder / "earlier-answer", ignored);
  for (const char* name : kAnswerFiles)
    fs::rename(folder / name, folder / "earlier-answer" / name, ignored);
}

Lines tuned_lines(const ComparisonAnswer& answer) {
  Lines lines;
  for (const MethodAnswer& row : answer.methods)
    if (row.measured && !row.method().tuned.empty())
      lines.push_back(fmt::format("{} has {}.", row.method().name, tuned_text(row.setting)));
  return lines;
}

std::string export_line(const std::string& name, const scenarios::Scenario& scenario,
                        const fs::path& file) {
  if (const std::vector<base::Problem> obstacles = obstacles_to_export(scenario);
      !obstacles.empty())
    return fmt::format("consim export doesn't cover this run of {} ({}: {}).\n", name,
                       obstacles.front().key, obstacles.front().what);
  const std::string nearby = fs::proximate(file).string();
  return fmt::format("To train with {} on a real cluster: consim export {} --pytorch method.py\n",
                     name, analysis::shell_word(nearby.starts_with("..") ? file.string() : nearby));
}

}  // namespace

ComparisonReport compare_methods(const ComparisonDesign& given, const fs::path& folder,
                                 const ComparisonHost& host) {
  for (const char* name : kAnswerFiles) require_own(folder / name, kComparison, given.file);
  ComparisonTrials trials(given, folder, host.execute);
  keep_earlier_answer(folder);
  const ComparisonDesign design = with_all_methods(given, trials.length(), trials.overheads());
  const ComparisonAnswer answer = search_with_lookahead(design, trials, host.jobs, host.progress);
  const ComparisonFindings found{design, trials, answer,
                                 with_other_libraries(design, trials, answer)};
  const MethodAnswer& best = found.best();
  const scenarios::Scenario recommended = trials.scenario_of(best.setting, best.stop);
  const fs::path file = folder / "recommended.toml";
  write_own(file, kComparison, recommendation(summary_of(found), recommended));
  write_own(folder / "comparison.tex", kComparison, latex_of(found));
  write_own(folder / "comparison.svg", kComparison, draw(figure_of(found)));
  write_own(folder / "comparison.json", kComparison, json_of(found));
  Lines below = tuned_lines(answer);
  below.append_range(caveats_of(found));
  return {answer_text(summary_of(found), table_of(found), below), json_of(found),
          export_line(best.method().name, recommended, file)};
}

}  // namespace consim::run
