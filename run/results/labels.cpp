#include "run/results/labels.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <locale>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "base/errors.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "base/quantity.h"
#include "run/results/grouping.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/load.h"

namespace consim::run {

namespace {

constexpr const char* kStartKey = "workload.start_from.file";

bool has_joined(const std::vector<ComparedRun>& runs) {
  return std::ranges::any_of(runs, [](const ComparedRun& run) { return !run.earlier.empty(); });
}

}  // namespace

std::string with_key(const std::string& key, const std::string& value) {
  if (value == scenarios::kNotGiven) return "";
  const bool is_word = !value.empty() && std::isalpha(value.front(), std::locale::classic()) &&
                       value != "true" && value != "false";
  return is_word ? value : fmt::format("{}={}", key.substr(key.rfind('.') + 1), value);
}

namespace {

// Returns the noun for a key: "jitter" for "cluster.jitter.kind".
std::string subject_of(std::string key) {
  if (key.ends_with(".kind")) key.resize(key.rfind('.'));
  return key.substr(key.rfind('.') + 1);
}

std::string phrase(const std::string& key, const std::string& value) {
  // Without these words, the file name would look like that of the curve's own result.
  if (key == kStartKey && value != scenarios::kNotGiven) return "starting from " + value;
  return value == "none" ? "no " + subject_of(key) : with_key(key, value);
}

}  // namespace

std::string column_title(const std::string& key, const std::string& value) {
  if (value == scenarios::kNotGiven) return "no " + key.substr(key.rfind('.') + 1);
  const auto number = base::split_number_and_unit(value);
  if (number && !number->unit.empty()) return value;  // "1 Gbit/s" needs no key
  return phrase(key, value);
}

namespace {

// Sections that experiments usually vary; labels list them first.
constexpr std::array kFirstKeys = {"algorithm.", "topology.", "optimizer.", "workload."};

std::size_t place_of(const std::string& key) {
  const auto starts = [&](const char* section) { return key.starts_with(section); };
  return static_cast<std::size_t>(std::ranges::find_if(kFirstKeys, starts) - kFirstKeys.begin());
}

// Formats a key's value: with_key or phrase.
using ValueFormatter = std::string (*)(const std::string& key, const std::string& value);

using Texts = std::vector<std::string>;

// One row per run, with one value per candidate feature (a name part, a key or the numerics).
using FeatureTable = std::vector<Texts>;

// Returns a minimal subset of features that distinguishes the runs as well as all of them do. Later
// features are dropped first.
std::vector<std::size_t> distinguishing_features(const FeatureTable& table, const Texts& known) {
  std::vector<std::size_t> features(table.front().size());
  std::iota(features.begin(), features.end(), std::size_t{0});
  const auto kinds = [&](const std::vector<std::size_t>& some) {
    std::set<Texts> different;
    for (std::size_t run = 0; run < table.size(); ++run) {
      Texts values = {known[run]};
      for (const std::size_t feature : some) values.push_back(table[run][feature]);
      different.insert(std::move(values));
    }
    return different.size();
  };
  const std::size_t all = kinds(features);
  for (std::size_t feature = features.size(); feature-- > 0;) {
    std::vector<std::size_t> fewer = features;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(feature));
    if (kinds(fewer) == all) features = std::move(fewer);
  }
  return features;
}

// Splits a name into features: "dsgd,family=ring" gives {"": "dsgd", "family": "ring"}. Any other
// comma, as in "ring, tuned", is part of the text.
std::map<std::string, std::string> parts_of_name(const std::string& name,
                                                 ValueFormatter format_value) {
  std::map<std::string, std::string> parts;
  std::string key;
  for (std::size_t begin = 0, end = 0; begin <= name.size(); begin = end + 1) {
    end = std::min(name.find(',', begin), name.size());
    const std::string part = name.substr(begin, end - begin);
    const std::size_t equals = part.find('=');
    if (equals > 0 && equals < part.find(' ') && !parts.contains(part.substr(0, equals))) {
      key = part.substr(0, equals);
      parts[key] = part.substr(equals + 1);
    } else {
      parts[key] += (begin > 0 ? "," : "") + part;
    }
  }
  for (auto& [its_key, text] : parts)
    if (!its_key.empty()) text = format_value(its_key, text);
  return parts;
}

FeatureTable names_of(const std::vector<ComparedRun>& runs, ValueFormatter format_value) {
  Texts features;
  std::vector<std::map<std::string, std::string>> names;
  for (const ComparedRun& run : runs) {
    names.push_back(parts_of_name(run.scenario.name, format_value));
    for (const auto& [key, text] : names.back())
      if (!std::ranges::contains(features, key)) features.push_back(key);
  }
  FeatureTable table(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i)
    for (const std::string& feature : features) table[i].push_back(names[i][feature]);
  return table;
}

FeatureTable values_of(const std::vector<ComparedRun>& runs, const Texts& keys,
                       ValueFormatter format_value) {
  FeatureTable table(runs.size());
  for (const std::string& key : keys) {
    const Texts values = headings_of(runs, key);
    for (std::size_t i = 0; i < runs.size(); ++i) {
      const std::string& value = values[i];
      const bool is_earlier_part = key == kStartKey && !runs[i].earlier.empty();
      table[i].push_back(is_earlier_part
                             ? "continued after " + std::filesystem::path(value).filename().string()
                             : format_value(key, value));
    }
  }
  return table;
}

// Returns the arm of each run, or empty texts unless arms meet in a group of equal `known` texts.
Texts arms_of(const std::vector<ComparedRun>& runs, const Texts& known) {
  Texts arms;
  std::map<std::string, std::string> first;
  bool meet = false;
  for (std::size_t run = 0; run < runs.size(); ++run) {
    arms.push_back(parts_of_name(runs[run].scenario.name, with_key)[""]);
    if (!arms.back().empty())
      meet |= first.try_emplace(known[run], arms.back()).first->second != arms.back();
  }
  return meet ? arms : Texts(runs.size());
}

// Returns the features that distinguish runs with the same column and x value.
FeatureTable distinguishing_values(const std::vector<ComparedRun>& runs, const LabelKeys& labels,
                                   ValueFormatter format_value) {
  FeatureTable all = names_of(runs, format_value);
  Texts keys = different_keys(runs);
  if (labels.for_figure) std::ranges::stable_sort(keys, {}, place_of);
  if (has_joined(runs))  // the keys of earlier parts say more than their names
    std::ranges::stable_partition(keys, std::not_fn(is_of_start));
  const FeatureTable values = values_of(runs, keys, format_value);
  for (std::size_t run = 0; run < runs.size(); ++run) {
    all[run].insert(all[run].end(), values[run].begin(), values[run].end());
    all[run].push_back(calculations_of(runs[run].file.summary.attributes));
  }
  Texts known = axis_values(runs, labels.axis);
  for (std::size_t run = 0; run < runs.size(); ++run) known[run] += '\n' + runs[run].column;
  FeatureTable table;
  const Texts arms = arms_of(runs, known);
  for (std::size_t run = 0; run < runs.size(); ++run) {
    table.push_back({arms[run]});
    known[run] += '\n' + arms[run];
  }
  for (const std::size_t feature : distinguishing_features(all, known))
    for (std::size_t run = 0; run < runs.size(); ++run) table[run].push_back(all[run][feature]);
  return table;
}

// Returns whether some label omits the key's value. Keys that only some runs have are skipped,
// since other keys imply them: only a torus has rows.
bool is_unlabeled(const std::vector<ComparedRun>& runs, const std::string& key) {
  bool unlabeled = false;
  for (const ComparedRun& run : runs) {
    const std::string value = scenarios::heading_of(run.scenario, key);
    if (value == scenarios::kNotGiven) return false;
    unlabeled |= !run.row.contains(value);
  }
  return unlabeled;
}

// Labels a run that sets none of the keys in the other runs' labels, such as "no control".
std::string label_of_absence(const ComparedRun& run, const Texts& different, bool among_joined) {
  for (const std::string& key : different)
    if (joined_heading(run, key) == scenarios::kNotGiven) {
      if (among_joined && is_of_start(key)) return "not continued";
      if (!key.starts_with("phase.")) return "no " + subject_of(key);
      return run.scenario.phase.empty() ? "no phases" : "fewer phases";
    }
  const std::string own = parts_of_name(run.scenario.name, with_key)[""];
  return own.empty() ? run.scenario.name : own;
}

// Splits OLD=NEW. Both sides may contain "=", so split where the prefix names a row or column.
std::pair<std::string, std::string> split_label(const std::string& name,
                                                const std::vector<ComparedRun>& runs) {
  std::vector<std::string> known;
  for (const ComparedRun& run : runs)
    for (const std::string& label : {run.row, run.column})
      if (!label.empty() && !std::ranges::contains(known, label)) known.push_back(label);
  for (std::size_t at = name.find('='); at != std::string::npos; at = name.find('=', at + 1))
    if (const std::string label = scenarios::matching_label(name.substr(0, at), known);
        std::ranges::contains(known, label))
      return {label, name.substr(at + 1)};
  throw base::InputError(
      {.key = base::spelled({"--label", "labels"}),
       .what = fmt::format("found \"{}\"", name),
       .allowed = known.empty() ? "expected none, since the runs form one curve without a label"
                                : fmt::format("expected OLD=NEW, where OLD is {}",
                                              base::joined(known, " or "))});
}

}  // namespace

void rename_runs(std::vector<ComparedRun>& runs, const std::vector<std::string>& names) {
  std::vector<std::string> order;
  for (const std::string& name : names) {
    const auto [old, now] = split_label(name, runs);
    for (ComparedRun& run : runs)
      for (std::string* label : {&run.row, &run.column})
        if (*label == old) *label = now;
    order.push_back(now);
  }
  std::ranges::stable_sort(
      runs, {}, [&](const ComparedRun& run) { return std::ranges::find(order, run.row); });
}

void note_unlabeled_differences(const std::vector<ComparedRun>& runs, const Notify& note) {
  const auto has_other_name = [&](const ComparedRun& run) {
    return run.scenario.name != runs.front().scenario.name;
  };
  if (std::ranges::any_of(runs, has_other_name)) return;  // the names already distinguish the runs
  Texts unlabeled;
  for (const std::string& key : different_keys(runs))
    if (is_unlabeled(runs, key)) unlabeled.push_back(key);
  if (!unlabeled.empty())
    note(fmt::format("the runs also differ in {}", base::joined(unlabeled, ", ")));
}

std::vector<std::string> distinguishing_keys(const std::vector<ComparedRun>& runs) {
  const Texts keys = different_keys(runs);
  Texts result;
  for (const std::size_t feature :
       distinguishing_features(values_of(runs, keys, with_key), Texts(runs.size())))
    result.push_back(keys[feature]);
  return result;
}

void label_runs(std::vector<ComparedRun>& runs, const LabelKeys& keys) {
  const ValueFormatter format_value = keys.for_figure ? phrase : with_key;
  const FeatureTable table = keys.by.empty() ? distinguishing_values(runs, keys, format_value)
                                             : values_of(runs, keys.by, format_value);
  for (std::size_t i = 0; i < runs.size(); ++i) {
    Texts values = table[i];
    std::erase(values, "");
    runs[i].row = base::joined(values, ", ");
  }
  const auto has_none = [](const ComparedRun& run) { return run.row.empty(); };
  if (std::ranges::all_of(runs, has_none)) return;
  const Texts different = different_keys(runs);
  const bool among_joined = has_joined(runs);
  for (ComparedRun& run : runs)
    if (has_none(run)) run.row = label_of_absence(run, different, among_joined);
}

void label_table_rows(std::vector<ComparedRun>& runs) {
  label_runs(runs, {});
  for (ComparedRun& run : runs)
    if (run.row.empty()) run.row = run.column.empty() ? run.scenario.name : "all runs";
}

}  // namespace consim::run
