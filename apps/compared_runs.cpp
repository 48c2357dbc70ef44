#include "apps/compared_runs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <functional>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/quantity.h"
#include "run/compare/continued_runs.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/key_docs.h"
#include "scenarios/loading/load.h"

namespace consim::apps {

namespace {

namespace fs = std::filesystem;

// Throws InputError if no result has the selected entry, such as a layer name.
void require_part(const analysis::Quantity& quantity, const std::vector<ComparedRun>& runs) {
  constexpr std::size_t kListed = 20;
  const std::vector<const ComparedRun*> all = all_parts(runs);
  if (std::ranges::any_of(all, [&](const auto* run) { return has_part(run->file, quantity); }))
    return;
  std::vector<std::string> known;
  for (const ComparedRun* run : all)
    for (std::string& part : parts_of_rows(run->file, quantity))
      if (std::ranges::find(known, part) == known.end()) known.push_back(std::move(part));
  const std::string nearest = base::nearest(quantity.which, known);
  const std::size_t more = known.size() - std::min(known.size(), kListed);
  known.resize(known.size() - more);
  reject_option(
      "--value",
      fmt::format("no result has {}/{}[{}]", quantity.group, quantity.column, quantity.which),
      known.empty() ? fmt::format("none of these results has /{}", quantity.group)
                    : fmt::format("available: {}{}, or min, max, mean, sum", fmt::join(known, ", "),
                                  more > 0 ? fmt::format(" and {} more", more) : ""),
      nearest);
}

// Throws InputError if no result has the selected row.
void require_row(const analysis::Quantity& quantity, const std::vector<ComparedRun>& runs) {
  if (quantity.how != analysis::Reduction::kRow || quantity.group.empty()) return;
  std::size_t most = 0;
  for (const ComparedRun* run : all_parts(runs))
    most = std::max(most, rows_of(run->file, quantity));
  if (quantity.row < most) return;
  reject_option(
      "--value",
      fmt::format("no result has row {} of {}/{}", quantity.row, quantity.group, quantity.column),
      most == 0 ? fmt::format("none of these results has rows of /{}", quantity.group)
                : fmt::format("expected a row index from 0 to {}", most - 1));
}

constexpr const char* kStartKey = "workload.start_from.file";

bool is_of_start(const std::string& key) { return key.starts_with("workload.start_from"); }

bool has_joined(const std::vector<ComparedRun>& runs) {
  return std::ranges::any_of(runs, [](const ComparedRun& run) { return !run.earlier.empty(); });
}

// Returns a key's value, or its values in the parts of a joined run: "dsgd then allreduce".
std::string heading_of(const ComparedRun& run, const std::string& key,
                       const scenarios::FormerValues& former) {
  std::vector<std::string> values;
  for (const ComparedRun* part : run.parts()) {
    std::string value = former.respelled(key, scenarios::heading_of(part->scenario, key));
    if (values.empty() || values.back() != value) values.push_back(std::move(value));
  }
  if (values.size() == 1 || is_of_start(key)) return values.back();
  std::ranges::replace(values, std::string(scenarios::kNotGiven), std::string("none"));
  return fmt::format("{}", fmt::join(values, " then "));
}

}  // namespace

std::vector<ComparedRun> read_runs(const std::vector<std::string>& given, const ComparedKeys& keys,
                                   Parts parts) {
  const auto note = [](const std::string& text) { print_note("consim: " + text); };
  std::vector<ComparedRun> runs = run::read_compared(given, note);
  if (parts == Parts::kJoined) print_notes(run::join_continued(runs));
  const scenarios::FormerValues former = former_values(runs);
  for (ComparedRun& run : runs) {
    run.row = heading_of(run, keys.rows, former);
    if (!keys.columns.empty()) run.column = heading_of(run, keys.columns, former);
  }
  print_notes(drop_copies(runs));
  if (const std::string mixed = numerics_note(runs); !mixed.empty()) note(mixed);
  return runs;
}

bool mark_tuned_at_border(std::vector<ComparedRun>& runs) {
  return run::mark_tuned_at_border(runs, [](const std::string& note) { print_notes({note}); });
}

void require_key(const std::string& option, const std::string& key,
                 const std::vector<ComparedRun>& runs) {
  std::vector<std::string> known;
  for (const ComparedRun* run : all_parts(runs))
    if (scenarios::value_of(run->scenario, key) != scenarios::kNotGiven) return;
  for (const ComparedRun* run : all_parts(runs))
    for (std::string one : scenarios::keys_of(run->scenario))
      for (std::size_t end = one.size(); end != std::string::npos; end = one.rfind('.')) {
        one.resize(end);  // tables too, such as workload.partition
        if (std::ranges::find(known, one) == known.end()) known.push_back(one);
      }
  const std::string nearest = base::nearest(key, known);
  reject_option(option, fmt::format("none of the scenarios has the key \"{}\"", key),
                "docs/scenario.md lists all keys, such as topology.family",
                !nearest.empty() ? nearest : scenarios::intended_key(key));
}

// Runs in the same cell should differ only in their seed.
void note_mixed_configs(const std::vector<ComparedRun>& runs, const std::string& key) {
  std::map<std::string, const ComparedRun*> first;
  std::vector<std::string> keys;
  for (const ComparedRun& run : runs) {
    const std::string value = key.empty() ? "" : scenarios::value_of(run.scenario, key);
    const auto [known, added] = first.try_emplace(run.cell() + '\n' + value, &run);
    if (added) continue;
    for (const auto& difference : scenarios::differences(known->second->scenario, run.scenario))
      if (is_config_key(difference.key) && std::ranges::find(keys, difference.key) == keys.end())
        keys.push_back(difference.key);
  }
  if (keys.empty()) return;
  constexpr std::size_t kMaxListedKeys = 6;
  const std::size_t more = keys.size() > kMaxListedKeys + 1 ? keys.size() - kMaxListedKeys : 0;
  keys.resize(keys.size() - more);
  print_note(fmt::format("consim: runs that are averaged also differ in {}{}",
                         fmt::join(keys, ", "),
                         more > 0 ? fmt::format(" and {} more keys", more) : ""));
}

void require_values_exist(const std::vector<analysis::Quantity>& values,
                          const std::vector<ComparedRun>& runs) {
  for (const analysis::Quantity& value : values) {
    require_part(value, runs);
    require_row(value, runs);
  }
}

std::string default_metric(const std::vector<ComparedRun>& runs) {
  for (const char* name : analysis::kScores)
    for (const ComparedRun* run : all_parts(runs))
      if (quantity_of(run->file, analysis::parse_quantity(name))) return name;
  return !runs.empty() && runs.front().scenario.script ? "steps/train_loss" : "test_accuracy";
}

std::string with_key(const std::string& key, const std::string& value) {
  if (value == scenarios::kNotGiven) return "";
  const bool is_word = !value.empty() && std::isalpha(static_cast<unsigned char>(value.front())) &&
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
      if (std::ranges::find(features, key) == features.end()) features.push_back(key);
  }
  FeatureTable table(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i)
    for (const std::string& feature : features) table[i].push_back(names[i][feature]);
  return table;
}

FeatureTable values_of(const std::vector<ComparedRun>& runs, const Texts& keys,
                       ValueFormatter format_value) {
  const scenarios::FormerValues former = former_values(runs);
  FeatureTable table(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i)
    for (const std::string& key : keys) {
      const std::string value = heading_of(runs[i], key, former);
      const bool is_earlier_part = key == kStartKey && !runs[i].earlier.empty();
      table[i].push_back(is_earlier_part ? "continued after " + fs::path(value).filename().string()
                                         : format_value(key, value));
    }
  return table;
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
    all[run].push_back(run::calculations_of(runs[run].file.summary.attributes));
  }
  Texts known;
  for (const ComparedRun& run : runs)
    known.push_back(run.column + '\n' +
                    (labels.axis.empty() ? "" : scenarios::value_of(run.scenario, labels.axis)));
  FeatureTable table(runs.size());
  for (const std::size_t feature : distinguishing_features(all, known))
    for (std::size_t run = 0; run < runs.size(); ++run) table[run].push_back(all[run][feature]);
  return table;
}

// Returns whether some label omits the key's value. Keys that only some runs have are skipped,
// since other keys imply them: only a torus has rows.
bool is_unlabeled(const std::vector<ComparedRun>& runs, const std::string& key) {
  const scenarios::FormerValues former = former_values(runs);
  bool unlabeled = false;
  for (const ComparedRun& run : runs) {
    const std::string value = former.respelled(key, scenarios::heading_of(run.scenario, key));
    if (value == scenarios::kNotGiven) return false;
    unlabeled |= run.row.find(value) == std::string::npos;
  }
  return unlabeled;
}

// Labels a run that sets none of the keys in the other runs' labels, such as "no control".
std::string label_of_absence(const ComparedRun& run, const Texts& different, bool among_joined) {
  for (const std::string& key : different)
    if (heading_of(run, key, {}) == scenarios::kNotGiven) {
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
      if (!label.empty() && std::ranges::find(known, label) == known.end()) known.push_back(label);
  for (std::size_t at = name.find('='); at != std::string::npos; at = name.find('=', at + 1))
    if (const std::string label = scenarios::matching_label(name.substr(0, at), known);
        std::ranges::find(known, label) != known.end())
      return {label, name.substr(at + 1)};
  reject_option("--label", fmt::format("found \"{}\"", name),
                fmt::format("expected OLD=NEW, where OLD is {}", fmt::join(known, " or ")));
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

void add_label_option(CLI::App& app, std::vector<std::string>& names) {
  app.add_option("--label", names,
                 "rename a row, curve or column: --label 'dsgd=D-SGD'; repeatable, and also sets "
                 "their order")
      ->allow_extra_args(false)
      ->take_all();
}

void note_unlabeled_differences(const std::vector<ComparedRun>& runs) {
  const auto has_other_name = [&](const ComparedRun& run) {
    return run.scenario.name != runs.front().scenario.name;
  };
  if (std::ranges::any_of(runs, has_other_name)) return;  // the names already distinguish the runs
  Texts unlabeled;
  for (const std::string& key : different_keys(runs))
    if (is_unlabeled(runs, key)) unlabeled.push_back(key);
  if (!unlabeled.empty())
    print_note(fmt::format("consim: the runs also differ in {}", fmt::join(unlabeled, ", ")));
}

std::vector<std::string> different_keys(const std::vector<ComparedRun>& runs) {
  Texts keys;
  for (const ComparedRun* run : all_parts(runs))
    for (const auto& [key, a, b] : scenarios::differences(runs.front().scenario, run->scenario))
      if (is_config_key(key) && std::ranges::find(keys, key) == keys.end()) keys.push_back(key);
  return keys;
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
    runs[i].row = fmt::format("{}", fmt::join(values, ", "));
  }
  const auto has_none = [](const ComparedRun& run) { return run.row.empty(); };
  if (std::ranges::all_of(runs, has_none)) return;
  const Texts different = different_keys(runs);
  const bool among_joined = has_joined(runs);
  for (ComparedRun& run : runs)
    if (has_none(run)) run.row = label_of_absence(run, different, among_joined);
}

}  // namespace consim::apps
