#include "run/results/grouping.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "analysis/topology_facts.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "run/inputs/shareable.h"
#include "run/results/continued_runs.h"
#include "scenarios/loading/key_docs.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

std::optional<base::Problem> missing_entry(const analysis::Quantity& quantity,
                                           const analysis::ResultFiles& files) {
  constexpr std::size_t kListed = 20;
  if (std::ranges::any_of(files, [&](const auto* file) { return has_part(*file, quantity); }))
    return {};
  std::vector<std::string> known;
  for (const results::ResultFile* file : files)
    for (std::string& part : parts_of_rows(*file, quantity))
      if (!std::ranges::contains(known, part)) known.push_back(std::move(part));
  base::Problem problem;
  problem.what =
      fmt::format("no result has {}/{}[{}]", quantity.group, quantity.column, quantity.which);
  problem.suggestion = base::nearest(quantity.which, known);
  const std::size_t more = known.size() - std::min(known.size(), kListed);
  known.resize(known.size() - more);
  problem.allowed = known.empty() ? fmt::format("none of these results has /{}", quantity.group)
                                  : fmt::format("expected one of {}{}, or min, max, mean, sum",
                                                base::joined(known, ", "),
                                                more > 0 ? fmt::format(" and {} more", more) : "");
  return problem;
}

std::optional<base::Problem> missing_row(const analysis::Quantity& quantity,
                                         const analysis::ResultFiles& files) {
  if (quantity.how != analysis::Reduction::kRow || quantity.group.empty()) return {};
  std::size_t most = 0;
  for (const results::ResultFile* file : files) most = std::max(most, rows_of(*file, quantity));
  if (quantity.row < most) return {};
  base::Problem problem;
  problem.what =
      fmt::format("no result has row {} of {}/{}", quantity.row, quantity.group, quantity.column);
  problem.allowed = most == 0 ? fmt::format("none of these results has rows of /{}", quantity.group)
                              : fmt::format("expected a row index from 0 to {}", most - 1);
  return problem;
}

}  // namespace

std::vector<ComparedRun> read_runs(const std::vector<std::string>& given, const ComparedKeys& keys,
                                   const Notify& note, ResultParts parts,
                                   const std::optional<results::Groups>& groups) {
  std::vector<ComparedRun> runs = read_compared(given, note, groups);
  if (parts == ResultParts::kJoined) std::ranges::for_each(join_continued(runs), note);
  const auto assign = [&](const std::string& key, std::string ComparedRun::* label) {
    if (key.empty()) return;
    const std::vector<std::string> headings = headings_of(runs, key);
    for (std::size_t i = 0; i < runs.size(); ++i) runs[i].*label = headings[i];
  };
  assign(keys.rows, &ComparedRun::row);
  assign(keys.columns, &ComparedRun::column);
  std::ranges::for_each(drop_copies(runs), note);
  if (const std::string mixed = numerics_note(runs); !mixed.empty()) note(mixed);
  return runs;
}

analysis::ResultFiles compared_files(const std::vector<ComparedRun>& runs) {
  analysis::ResultFiles files;
  for (const ComparedRun* part : all_parts(runs)) files.push_back(&part->file);
  return files;
}

bool is_scenario_key(const std::string& key, const std::vector<ComparedRun>& runs) {
  return std::ranges::any_of(all_parts(runs), [&](const ComparedRun* run) {
    return scenarios::value_of(run->scenario, key) != scenarios::kNotGiven;
  });
}

std::string joined_heading(const ComparedRun& run, const std::string& key) {
  std::vector<std::string> values;
  for (const ComparedRun* part : run.parts()) {
    std::string value = scenarios::heading_of(part->scenario, key);
    if (values.empty() || values.back() != value) values.push_back(std::move(value));
  }
  if (values.size() == 1 || is_of_start(key)) return values.back();
  std::ranges::replace(values, std::string(scenarios::kNotGiven), std::string("none"));
  return base::joined(values, " then ");
}

std::vector<std::string> headings_of(const std::vector<ComparedRun>& runs, const std::string& key) {
  const bool is_fact = !is_scenario_key(key, runs);
  std::vector<std::string> headings;
  for (const ComparedRun& run : runs)
    headings.push_back(is_fact ? analysis::fact_label(run.file, key).value_or(scenarios::kNotGiven)
                               : joined_heading(run, key));
  return with_short_paths(std::move(headings));
}

std::vector<std::string> axis_values(const std::vector<ComparedRun>& runs, const std::string& key) {
  if (key.empty()) return std::vector<std::string>(runs.size());
  if (!is_scenario_key(key, runs)) return headings_of(runs, key);
  std::vector<std::string> values;
  for (const ComparedRun& run : runs) values.push_back(scenarios::value_of(run.scenario, key));
  return values;
}

std::vector<std::string> different_keys(const std::vector<ComparedRun>& runs) {
  std::vector<std::string> keys;
  for (const ComparedRun* run : all_parts(runs))
    for (const auto& [key, a, b] : scenarios::differences(runs.front().scenario, run->scenario))
      if (is_config_key(key) && !std::ranges::contains(keys, key)) keys.push_back(key);
  return keys;
}

void note_mixed_configs(const std::vector<ComparedRun>& runs, const std::string& key,
                        const Notify& note) {
  const std::vector<std::string> values = axis_values(runs, key);
  std::map<std::string, const ComparedRun*> first;
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const auto [known, added] = first.try_emplace(runs[i].cell() + '\n' + values[i], &runs[i]);
    if (added) continue;
    for (const auto& difference : scenarios::differences(known->second->scenario, runs[i].scenario))
      if (is_config_key(difference.key) && !std::ranges::contains(keys, difference.key))
        keys.push_back(difference.key);
  }
  if (keys.empty()) return;
  constexpr std::size_t kMaxListedKeys = 6;
  const std::size_t more = keys.size() > kMaxListedKeys + 1 ? keys.size() - kMaxListedKeys : 0;
  keys.resize(keys.size() - more);
  note(fmt::format("runs that are averaged also differ in {}{}", base::joined(keys, ", "),
                   more > 0 ? fmt::format(" and {} more keys", more) : ""));
}

std::string option_name(std::string option) {
  if (base::g_front_end == base::FrontEnd::kCommand) return option;
  if (option == "--value" || option == "--label") option += 's';
  std::ranges::replace(option, '-', '_');
  return option.substr(option.find_first_not_of('_'));
}

void reject_argument(const std::string& option, std::string what, std::string allowed,
                     std::string suggestion) {
  throw base::InputError({.key = option_name(option),
                          .what = std::move(what),
                          .allowed = std::move(allowed),
                          .suggestion = std::move(suggestion)});
}

bool is_key_value(const std::string& value, const std::vector<ComparedRun>& runs) try {
  analysis::parse_quantity(value, compared_files(runs));
  return false;
} catch (const base::InputError&) {
  const std::string table = value.substr(0, value.find('.'));
  if (table.empty()) return false;
  if (table != "topology" && is_scenario_key(table, runs)) require_key("--value", value, runs);
  return is_scenario_key(value, runs);
}

std::vector<std::string> key_values(const std::vector<ComparedRun>& runs, const std::string& key) {
  return headings_of(runs, is_scenario_key(key + ".peak", runs) ? key + ".peak" : key);
}

void require_key(const std::string& option, const std::string& key,
                 const std::vector<ComparedRun>& runs) {
  const std::vector<std::string> facts = analysis::fact_names(compared_files(runs));
  if (is_scenario_key(key, runs) || std::ranges::count(facts, key) > 0) return;
  std::vector<std::string> known;
  for (const ComparedRun* run : all_parts(runs))
    for (std::string one : scenarios::keys_of(run->scenario))
      for (std::size_t end = one.size(); end != std::string::npos; end = one.rfind('.')) {
        one.resize(end);  // tables too, such as workload.partition
        if (!std::ranges::contains(known, one)) known.push_back(one);
      }
  std::string nearest = base::nearest(key, known);
  if (nearest.empty()) nearest = scenarios::intended_key(key);
  if (nearest.empty()) nearest = base::nearest(key, facts);
  reject_argument(option, fmt::format("none of the scenarios has the key \"{}\"", key),
                  "use a key that docs/scenario.md lists, such as topology.family", nearest);
}

std::vector<base::Problem> missing_values(const std::vector<analysis::Quantity>& values,
                                          const std::vector<ComparedRun>& runs) {
  const analysis::ResultFiles files = compared_files(runs);
  std::vector<base::Problem> problems;
  for (const analysis::Quantity& value : values) {
    std::optional<base::Problem> problem = missing_entry(value, files);
    if (!problem) problem = missing_row(value, files);
    if (problem) problems.push_back(*problem);
  }
  return problems;
}

void require_values_exist(const std::vector<analysis::Quantity>& values,
                          const std::vector<ComparedRun>& runs) {
  std::vector<base::Problem> problems = missing_values(values, runs);
  if (problems.empty()) return;
  problems.front().key = option_name("--value");
  throw base::InputError(problems.front());
}

std::string default_metric(const std::vector<ComparedRun>& runs) {
  for (const char* name : analysis::kScores)
    for (const ComparedRun* run : all_parts(runs))
      if (quantity_of(run->file, analysis::parse_quantity(name))) return name;
  return !runs.empty() && runs.front().scenario.script ? "steps/train_loss" : "test_accuracy";
}

}  // namespace consim::run
