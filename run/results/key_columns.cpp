#include "run/results/key_columns.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/joined.h"
#include "run/results/labels.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

// Returns false for the keys that only name the run or its files.
bool is_setting(const std::string& key) { return key != "name" && !key.starts_with("output."); }

KeyColumn key_column(const std::string& key, const std::vector<ComparedRun>& runs) {
  KeyColumn column{key};
  for (const ComparedRun& one : runs)
    column.values.push_back(scenarios::value_of(one.scenario, key));
  return column;
}

// Returns the keys in which the scenarios differ, in the order of the manual.
std::vector<std::string> varied_settings(const std::vector<ComparedRun>& runs) {
  std::set<std::string> varied;
  if (runs.empty()) return {};
  const auto differences_to = scenarios::differences_from(runs.front().scenario);
  for (const ComparedRun& one : runs)
    for (const scenarios::Difference& other : differences_to(one.scenario))
      if (is_setting(other.key)) varied.insert(other.key);
  std::vector<std::string> keys;
  for (auto one = runs.begin(); one != runs.end() && !varied.empty(); ++one)
    for (const std::string& key : scenarios::keys_of(one->scenario))
      if (varied.erase(key) > 0) keys.push_back(key);
  return keys;
}

// Returns the keys that a table shows. A key that only some scenarios have often follows from
// others, as a torus's rows do from its family; it is shown if it tells further scenarios apart.
// The names of custom rules and models are always shown, since their kinds are all just "given".
std::vector<KeyColumn> shown_keys(const std::vector<std::string>& keys,
                                  const std::vector<ComparedRun>& runs) {
  std::vector<KeyColumn> shown, partial;
  for (const std::string& key : keys) {
    KeyColumn column = key_column(key, runs);
    const bool is_own = key == "algorithm.name" || key == "workload.model.type";
    const bool is_partial = std::ranges::count(column.values, scenarios::kNotGiven) > 0;
    (is_partial && !is_own ? partial : shown).push_back(std::move(column));
  }
  std::vector<std::string> rows(runs.size());
  const auto add_column = [&](const KeyColumn& column) {  // returns the number of distinct rows
    for (std::size_t i = 0; i < runs.size(); ++i) rows[i] += column.values[i] + '\n';
    return std::set(rows.begin(), rows.end()).size();
  };
  std::size_t distinct = 1;
  for (const KeyColumn& column : shown) distinct = add_column(column);
  for (const KeyColumn& column : partial)
    if (const std::size_t before = std::exchange(distinct, add_column(column)); distinct > before)
      shown.push_back(column);
  return shown;
}

// A reference run's path often contains the seed. It is a setting if it differs for one seed.
bool is_varied_reference(const std::string& key, const std::vector<KeyColumn>& others,
                         const std::vector<ComparedRun>& runs) {
  if (!key.ends_with(".reference")) return false;
  const std::vector<std::string> paths = key_column(key, runs).values;
  std::map<std::vector<std::string>, std::string> first;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    std::vector<std::string> rest = {std::to_string(runs[i].scenario.seed)};
    for (const KeyColumn& column : others) rest.push_back(column.values[i]);
    if (first.try_emplace(rest, paths[i]).first->second != paths[i]) return true;
  }
  return false;
}

}  // namespace

std::vector<KeyColumn> varied_columns(const std::vector<ComparedRun>& runs) {
  return shown_keys(varied_settings(runs), runs);
}

std::vector<KeyColumn> group_columns(const std::vector<ComparedRun>& runs) {
  if (runs.empty()) return {};
  const std::vector<std::string> varied = varied_settings(runs);
  std::vector<std::string> keys = varied;
  std::erase_if(keys, [](auto& key) { return !is_config_key(key) || key.ends_with(".seed"); });
  std::vector<KeyColumn> shown = shown_keys(keys, runs);
  for (const std::string& key : varied)
    if (is_varied_reference(key, shown, runs)) shown.push_back(key_column(key, runs));
  KeyColumn numerics{"numerics"};
  for (const ComparedRun& one : runs)
    numerics.values.push_back(calculations_of(one.file.summary.attributes));
  const bool is_same = std::ranges::count(numerics.values, numerics.values[0]) == std::ssize(runs);
  if (!is_same) shown.push_back(numerics);
  return shown;
}

std::vector<std::size_t> group_by(const std::vector<KeyColumn>& columns,
                                  std::vector<ComparedRun>& runs, const Notify& note) {
  if (runs.empty()) return {};
  label_table_rows(runs);
  std::map<std::vector<std::string>, std::size_t> first;
  std::map<std::size_t, std::set<std::string>> labels;
  std::vector<std::size_t> groups;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    std::vector<std::string> values;
    for (const KeyColumn& column : columns) values.push_back(column.values[i]);
    groups.push_back(first.try_emplace(values, i).first->second);
    labels[groups.back()].insert('"' + runs[i].row + '"');
  }
  std::erase_if(labels, [](const auto& group) { return group.second.size() < 2; });
  if (!labels.empty())
    note(fmt::format(
        "runs that differ only in their names and seeds are averaged in one row, such as {}; the "
        "command `consim table` gives each of these its own row",
        base::joined(labels.begin()->second, " and ")));
  return groups;
}

}  // namespace consim::run
