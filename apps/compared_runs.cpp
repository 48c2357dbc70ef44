#include "apps/compared_runs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "apps/command.h"
#include "apps/print.h"
#include "base/errors.h"
#include "base/quantity.h"
#include "run/batch/tuning.h"
#include "run/numerics.h"
#include "scenarios/control_references.h"
#include "scenarios/key_docs.h"
#include "scenarios/load.h"
#include "sim/results/schema.h"

namespace consim::apps {

namespace {

namespace fs = std::filesystem;

constexpr const char* kTrials = "trials";  // the folder of a batch's trial runs

// Everything that decides what a run does.
std::string identity(const ComparedRun& run) {
  scenarios::Scenario scenario = run.scenario;
  scenario.name = "run";
  scenario.output = {};
  return run.cell() + '\n' + run::calculations_of(run.file.summary.attributes) + '\n' +
         scenarios::run_text(scenario);
}

bool has_ended(const ComparedRun& run) { return results::has_ended(run.file.summary.status); }

bool gets_farther(const ComparedRun& a, const ComparedRun& b) {
  if (has_ended(a) != has_ended(b)) return has_ended(a);
  return a.file.summary.totals.steps_done > b.file.summary.totals.steps_done;
}

bool same_results(const ComparedRun& a, const ComparedRun& b) {
  const results::ResultSummary& first = a.file.summary;
  const results::ResultSummary& second = b.file.summary;
  return first.status == second.status && first.totals.steps_done == second.totals.steps_done &&
         first.totals.trajectory_hash == second.totals.trajectory_hash;
}

base::Problem contradiction(const ComparedRun& kept, const ComparedRun& other) {
  return {.file = other.file.summary.path.string(),
          .what = fmt::format("the same run as {}, with other results (trajectory hash {:016x} in "
                              "place of {:016x})",
                              kept.file.summary.path.string(),
                              other.file.summary.totals.trajectory_hash,
                              kept.file.summary.totals.trajectory_hash),
          .allowed = "give only one of them; other builds and machines may round differently"};
}

std::string note(const ComparedRun& kept, const ComparedRun& other) {
  const fs::path& first = kept.file.summary.path;
  const fs::path& second = other.file.summary.path;
  std::error_code ignored;
  if (fs::equivalent(first, second, ignored))
    return fmt::format("{} is given twice: counted once", second.string());
  if (!has_ended(other) && !same_results(kept, other))
    return fmt::format("{} is the same run as {}, but {}: left out", second.string(),
                       first.string(), analysis::outcome_of(other.file.summary));
  return fmt::format("{} and {} are the same run: counted once", first.string(), second.string());
}

bool is_among(const fs::path& file, const std::vector<fs::path>& paths) {
  return std::ranges::any_of(paths, [&](const fs::path& path) {
    std::error_code absent;
    return fs::equivalent(file, path, absent);
  });
}

struct ResultFiles {
  std::vector<fs::path> paths;
  std::set<fs::path> in_folders = {};          ///< those that weren't named themselves
  std::vector<fs::path> further_folders = {};  ///< with results, in those that were given
  std::size_t pilots = 0;                      ///< in the folders, and not named themselves
  std::vector<std::string> without_run;        ///< those of them whose run has no result
};

bool has_results(const fs::path& folder) {
  std::error_code closed;
  return std::ranges::any_of(fs::directory_iterator(folder, closed),
                             [](const auto& entry) { return entry.path().extension() == ".h5"; });
}

// A folder stands for the result files in it, by name, but for pilots, which are of other runs.
ResultFiles result_files(const std::vector<std::string>& given) {
  ResultFiles files;
  std::vector<fs::path> pilots;
  for (const std::string& one : given) {
    if (!fs::is_directory(one)) {
      files.paths.emplace_back(one);
      continue;
    }
    std::vector<fs::path> inside;
    const std::size_t pilots_before = pilots.size();
    for (const fs::directory_entry& entry : fs::directory_iterator(one)) {
      const fs::path& path = entry.path();
      if (entry.is_directory()) {
        if (path.filename() != kTrials && has_results(path)) files.further_folders.push_back(path);
      } else if (path.extension() == ".h5") {
        (scenarios::is_pilot_path(path) ? pilots : inside).push_back(path);
      }
    }
    if (inside.empty())
      throw base::InputError({.file = one,
                              .what = pilots.size() > pilots_before
                                          ? "has no result file (*.h5) except those of pilots"
                                          : "has no result file (*.h5)"});
    std::ranges::sort(inside);
    files.in_folders.insert(inside.begin(), inside.end());
    files.paths.insert(files.paths.end(), inside.begin(), inside.end());
  }
  std::ranges::sort(pilots);
  for (const fs::path& pilot : pilots) {
    if (is_among(pilot, files.paths)) continue;
    ++files.pilots;
    if (!scenarios::has_run(pilot)) files.without_run.push_back(pilot.filename().string());
  }
  return files;
}

std::string note_of_pilots(const ResultFiles& files) {
  const std::size_t count = files.pilots, lost = files.without_run.size();
  std::string text =
      fmt::format("{} (*.pilot-K.h5) {} left out; to count pilots, name their files",
                  count == 1 ? "1 pilot's file" : fmt::format("{} pilots' files", count),
                  count == 1 ? "is" : "are");
  if (lost > 0)
    text += fmt::format("; {} without a result of {} run, such as {}",
                        lost == 1 ? "one is" : fmt::format("{} are", lost),
                        lost == 1 ? "its" : "their", files.without_run.front());
  return text;
}

// Keeps each run once. Returns what was left out and why, by the files' names. O(runs · log(runs)).
std::vector<std::string> drop_copies(std::vector<ComparedRun>& runs) {
  std::map<std::string, std::vector<std::size_t>> copies;
  for (std::size_t i = 0; i < runs.size(); ++i) copies[identity(runs[i])].push_back(i);
  std::vector<std::size_t> kept_for(runs.size());
  for (auto& [text, group] : copies) {
    const std::size_t kept = *std::ranges::min_element(
        group, [&](std::size_t a, std::size_t b) { return gets_farther(runs[a], runs[b]); });
    for (const std::size_t i : group) kept_for[i] = kept;
  }
  std::vector<std::string> notes;
  std::vector<base::Problem> problems;
  std::vector<ComparedRun> kept;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const ComparedRun& first = runs[kept_for[i]];
    if (kept_for[i] == i) continue;
    if (has_ended(runs[i]) && !same_results(first, runs[i]))
      problems.push_back(contradiction(first, runs[i]));
    notes.push_back(note(first, runs[i]));
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
  for (std::size_t i = 0; i < runs.size(); ++i)
    if (kept_for[i] == i) kept.push_back(std::move(runs[i]));
  runs = std::move(kept);
  return notes;
}

// Names of a part of rows that none of the results has, such as a layer's.
void require_part(const analysis::Quantity& quantity, const std::vector<ComparedRun>& runs) {
  constexpr std::size_t kListed = 20;
  if (std::ranges::any_of(runs, [&](const auto& run) { return has_part(run.file, quantity); }))
    return;
  std::vector<std::string> known;
  for (const ComparedRun& run : runs)
    for (std::string& part : parts_of_rows(run.file, quantity))
      if (std::ranges::find(known, part) == known.end()) known.push_back(std::move(part));
  const std::string nearest = base::nearest(quantity.which, known);
  const std::size_t more = known.size() - std::min(known.size(), kListed);
  known.resize(known.size() - more);
  refuse_option(
      "--value",
      fmt::format("no result has {}/{}[{}]", quantity.group, quantity.column, quantity.which),
      known.empty() ? fmt::format("none of these results has /{}", quantity.group)
                    : fmt::format("there are {}{}, and min, max, mean, sum", fmt::join(known, ", "),
                                  more > 0 ? fmt::format(" and {} more", more) : ""),
      nearest);
}

// Numbers of rows that none of the results has.
void require_row(const analysis::Quantity& quantity, const std::vector<ComparedRun>& runs) {
  if (quantity.how != analysis::Reduction::kRow || quantity.group.empty()) return;
  std::size_t most = 0;
  for (const ComparedRun& run : runs) most = std::max(most, rows_of(run.file, quantity));
  if (quantity.row < most) return;
  refuse_option(
      "--value",
      fmt::format("no result has row {} of {}/{}", quantity.row, quantity.group, quantity.column),
      most == 0 ? fmt::format("none of these results has rows of /{}", quantity.group)
                : fmt::format("expected a row's number from 0 to {}", most - 1));
}

// A table can do without them.
std::vector<std::string> tuned_values_at_border(const fs::path& folder) {
  try {
    return run::tuned_at_border(folder);
  } catch (const base::InputError& error) {
    print_note("consim: left out: " + to_string(error.problems().front()));
    return {};
  }
}

}  // namespace

std::vector<fs::path> result_paths(const std::vector<std::string>& given) {
  return result_files(given).paths;
}

bool is_telling(const std::string& key) {
  return key != "seed" && key != "name" && !key.ends_with(".reference") &&
         !key.starts_with("output.");
}

std::vector<ComparedRun> read_runs(const std::vector<std::string>& given,
                                   const ComparedKeys& keys) {
  ResultFiles files = result_files(given);
  std::vector<ComparedRun> runs;
  std::vector<base::Problem> problems, left_out;
  for (const fs::path& file : files.paths) {
    try {
      results::ResultFile result = results::read_result(file, results::Contents::kWithoutEvents);
      scenarios::Scenario scenario =
          scenarios::parse_scenario(result.scenario, {.file = file.string(), .directory = {}});
      std::string row = scenarios::heading_of(scenario, keys.rows);
      std::string column =
          keys.columns.empty() ? "" : scenarios::heading_of(scenario, keys.columns);
      runs.push_back({std::move(result), std::move(scenario), std::move(row), std::move(column)});
    } catch (const base::InputError& error) {
      std::vector<base::Problem>& all = files.in_folders.contains(file) ? left_out : problems;
      all.insert(all.end(), error.problems().begin(), error.problems().end());
    }
  }
  if (runs.empty()) problems.insert(problems.end(), left_out.begin(), left_out.end());
  if (!problems.empty()) throw base::InputError(std::move(problems));
  for (const base::Problem& problem : left_out)
    print_note("consim: left out: " + to_string(problem));
  std::erase_if(files.further_folders, [&](const fs::path& folder) {
    return std::ranges::any_of(given, [&](const auto& one) { return is_among(folder, {one}); });
  });
  if (!files.further_folders.empty())
    print_note(
        fmt::format("consim: results in subfolders are left out, such as {}; to count them, name "
                    "the folders",
                    files.further_folders.front().string()));
  if (files.pilots > 0) print_note("consim: " + note_of_pilots(files));
  for (const std::string& note : drop_copies(runs)) print_note("consim: " + note);
  std::vector<const results::ResultSummary*> summaries;
  for (const ComparedRun& run : runs) summaries.push_back(&run.file.summary);
  if (const std::string note = run::mixed_numerics(summaries); !note.empty())
    print_note("consim: " + note);
  return runs;
}

bool mark_tuned_at_border(std::vector<ComparedRun>& runs) {
  std::map<fs::path, std::vector<std::string>> known;
  bool any = false;
  for (ComparedRun& run : runs) {
    const fs::path& path = run.file.summary.path;
    const auto [found, added] = known.try_emplace(path.parent_path());
    if (added) found->second = tuned_values_at_border(path.parent_path());
    const std::string name = path.stem().string();
    run.at_border = std::ranges::any_of(found->second, [&](const std::string& point) {
      return name == point || name.starts_with(point + ",seed=");
    });
    any |= run.at_border;
  }
  return any;
}

void require_key(const std::string& option, const std::string& key,
                 const std::vector<ComparedRun>& runs) {
  std::vector<std::string> known;
  for (const ComparedRun& run : runs)
    if (scenarios::value_of(run.scenario, key) != scenarios::kNotGiven) return;
  for (const ComparedRun& run : runs)
    for (std::string one : scenarios::keys_of(run.scenario))
      for (std::size_t end = one.size(); end != std::string::npos; end = one.rfind('.')) {
        one.resize(end);  // tables too, such as workload.partition
        if (std::ranges::find(known, one) == known.end()) known.push_back(one);
      }
  const std::string nearest = base::nearest(key, known);
  refuse_option(option, fmt::format("none of the scenarios has the key \"{}\"", key),
                "docs/scenario.md lists all keys, such as topology.family",
                !nearest.empty() ? nearest : scenarios::intended_key(key));
}

// What shares a cell should differ in its seed alone.
void note_mixtures(const std::vector<ComparedRun>& runs, const std::string& key) {
  std::map<std::string, const ComparedRun*> first;
  std::vector<std::string> keys;
  for (const ComparedRun& run : runs) {
    const std::string value = key.empty() ? "" : scenarios::value_of(run.scenario, key);
    const auto [known, added] = first.try_emplace(run.cell() + '\n' + value, &run);
    if (added) continue;
    for (const auto& difference : scenarios::differences(known->second->scenario, run.scenario))
      if (is_telling(difference.key) && std::ranges::find(keys, difference.key) == keys.end())
        keys.push_back(difference.key);
  }
  if (keys.empty()) return;
  constexpr std::size_t kTold = 6;
  const std::size_t more = keys.size() > kTold + 1 ? keys.size() - kTold : 0;
  keys.resize(keys.size() - more);
  print_note(fmt::format("consim: runs that are averaged also differ in {}{}",
                         fmt::join(keys, ", "),
                         more > 0 ? fmt::format(" and {} more keys", more) : ""));
}

void require_there(const std::vector<analysis::Quantity>& values,
                   const std::vector<ComparedRun>& runs) {
  for (const analysis::Quantity& value : values) {
    require_part(value, runs);
    require_row(value, runs);
  }
}

std::string usual_value(const std::vector<ComparedRun>& runs) {
  for (const char* name : analysis::kScores)
    for (const ComparedRun& run : runs)
      if (quantity_of(run.file, analysis::parse_quantity(name))) return name;
  return "test_accuracy";
}

std::string with_key(const std::string& key, const std::string& value) {
  if (value == scenarios::kNotGiven) return "";
  const bool is_word = !value.empty() && std::isalpha(static_cast<unsigned char>(value.front())) &&
                       value != "true" && value != "false";
  return is_word ? value : fmt::format("{}={}", key.substr(key.rfind('.') + 1), value);
}

namespace {

// "cluster.jitter.kind" is about jitter.
std::string subject_of(std::string key) {
  if (key.ends_with(".kind")) key.resize(key.rfind('.'));
  return key.substr(key.rfind('.') + 1);
}

std::string phrase(const std::string& key, const std::string& value) {
  return value == "none" ? "no " + subject_of(key) : with_key(key, value);
}

}  // namespace

std::string column_title(const std::string& key, const std::string& value) {
  if (value == scenarios::kNotGiven) return "no " + key.substr(key.rfind('.') + 1);
  const auto number = base::split_number_and_unit(value);
  if (number && !number->unit.empty()) return value;  // "1 Gbit/s" says enough
  return phrase(key, value);
}

namespace {

// In which runs mostly differ on purpose.
constexpr std::array kFirstKeys = {"algorithm.", "topology.", "optimizer.", "workload."};

std::size_t place_of(const std::string& key) {
  const auto starts = [&](const char* section) { return key.starts_with(section); };
  return static_cast<std::size_t>(std::ranges::find_if(kFirstKeys, starts) - kFirstKeys.begin());
}

// How a value of a key is written: with_key or phrase.
using Say = std::string (*)(const std::string& key, const std::string& value);

using Texts = std::vector<std::string>;

// What each run answers to some questions.
using Answers = std::vector<Texts>;

// As few questions as tell apart what all of them do; the later ones go first.
std::vector<std::size_t> telling_questions(const Answers& answers, const Texts& known) {
  std::vector<std::size_t> questions(answers.front().size());
  std::iota(questions.begin(), questions.end(), std::size_t{0});
  const auto kinds = [&](const std::vector<std::size_t>& some) {
    std::set<Texts> different;
    for (std::size_t run = 0; run < answers.size(); ++run) {
      Texts said = {known[run]};
      for (const std::size_t question : some) said.push_back(answers[run][question]);
      different.insert(std::move(said));
    }
    return different.size();
  };
  const std::size_t all = kinds(questions);
  for (std::size_t question = questions.size(); question-- > 0;) {
    std::vector<std::size_t> fewer = questions;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(question));
    if (kinds(fewer) == all) questions = std::move(fewer);
  }
  return questions;
}

// "dsgd,family=ring" answers "dsgd" to the question "" and "ring" to "family".
std::map<std::string, std::string> parts_of_name(const std::string& name, Say say) {
  std::map<std::string, std::string> parts;
  std::size_t begin = 0;
  while (begin < name.size()) {
    const std::size_t end = std::min(name.find(',', begin), name.size());
    const std::string part = name.substr(begin, end - begin);
    const std::size_t equals = part.find('=');
    const std::string key = part.substr(0, equals == std::string::npos ? 0 : equals);
    parts[key] = key.empty() ? part : say(key, part.substr(equals + 1));
    begin = end + 1;
  }
  return parts;
}

Answers names_of(const std::vector<ComparedRun>& runs, Say say) {
  Texts questions;
  std::vector<std::map<std::string, std::string>> names;
  for (const ComparedRun& run : runs) {
    names.push_back(parts_of_name(run.scenario.name, say));
    for (const auto& [key, text] : names.back())
      if (std::ranges::find(questions, key) == questions.end()) questions.push_back(key);
  }
  Answers answers(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i)
    for (const std::string& question : questions) answers[i].push_back(names[i][question]);
  return answers;
}

Answers values_of(const std::vector<ComparedRun>& runs, const Texts& keys, Say say) {
  Answers answers(runs.size());
  for (std::size_t i = 0; i < runs.size(); ++i)
    for (const std::string& key : keys)
      answers[i].push_back(say(key, scenarios::heading_of(runs[i].scenario, key)));
  return answers;
}

// Beside names, seeds and the results that targets are read from, which have a seed too.
Texts different_keys(const std::vector<ComparedRun>& runs) {
  Texts keys;
  for (const ComparedRun& run : runs)
    for (const auto& [key, a, b] : scenarios::differences(runs.front().scenario, run.scenario))
      if (is_telling(key) && std::ranges::find(keys, key) == keys.end()) keys.push_back(key);
  return keys;
}

// What tells the runs of each column and of each place on the axis apart.
Answers telling_answers(const std::vector<ComparedRun>& runs, const LabelKeys& labels, Say say) {
  Answers all = names_of(runs, say);
  Texts keys = different_keys(runs);
  if (labels.in_picture) std::ranges::stable_sort(keys, {}, place_of);
  const Answers values = values_of(runs, keys, say);
  for (std::size_t run = 0; run < runs.size(); ++run) {
    all[run].insert(all[run].end(), values[run].begin(), values[run].end());
    all[run].push_back(run::calculations_of(runs[run].file.summary.attributes));
  }
  Texts known;
  for (const ComparedRun& run : runs)
    known.push_back(run.column + '\n' +
                    (labels.axis.empty() ? "" : scenarios::value_of(run.scenario, labels.axis)));
  Answers answers(runs.size());
  for (const std::size_t question : telling_questions(all, known))
    for (std::size_t run = 0; run < runs.size(); ++run) answers[run].push_back(all[run][question]);
  return answers;
}

// Keys that only some runs have follow from others, such as a torus's rows from its family.
bool is_untold(const std::vector<ComparedRun>& runs, const std::string& key) {
  bool untold = false;
  for (const ComparedRun& run : runs) {
    const std::string value = scenarios::heading_of(run.scenario, key);
    if (value == scenarios::kNotGiven) return false;
    untold |= run.row.find(value) == std::string::npos;
  }
  return untold;
}

// Names a run that has none of the values by which the others are called: "no control".
std::string what_it_lacks(const ComparedRun& run, const Texts& different_keys) {
  for (const std::string& key : different_keys)
    if (scenarios::heading_of(run.scenario, key) == scenarios::kNotGiven) {
      if (!key.starts_with("phase.")) return "no " + subject_of(key);
      return run.scenario.phase.empty() ? "no phases" : "fewer phases";
    }
  return run.scenario.name.substr(0, run.scenario.name.find(','));
}

// Both may have a "=": what stands before one of them must be the name of a row or column.
std::pair<std::string, std::string> split_label(const std::string& name,
                                                const std::vector<ComparedRun>& runs) {
  std::vector<std::string> known;
  for (const ComparedRun& run : runs)
    for (const std::string& label : {run.row, run.column})
      if (!label.empty() && std::ranges::find(known, label) == known.end()) known.push_back(label);
  for (std::size_t at = name.find('='); at != std::string::npos; at = name.find('=', at + 1))
    if (std::ranges::find(known, name.substr(0, at)) != known.end())
      return {name.substr(0, at), name.substr(at + 1)};
  refuse_option("--label", fmt::format("found \"{}\"", name),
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
                 "another name for a row, curve or column: --label 'dsgd=D-SGD'; may be given "
                 "again, and the first name comes first")
      ->allow_extra_args(false)
      ->take_all();
}

void note_untold(const std::vector<ComparedRun>& runs) {
  const auto has_other_name = [&](const ComparedRun& run) {
    return run.scenario.name != runs.front().scenario.name;
  };
  if (std::ranges::any_of(runs, has_other_name)) return;  // names say what the runs are
  Texts untold;
  for (const std::string& key : different_keys(runs))
    if (is_untold(runs, key)) untold.push_back(key);
  if (!untold.empty())
    print_note(fmt::format("consim: the runs also differ in {}", fmt::join(untold, ", ")));
}

std::vector<std::string> telling_keys(const std::vector<ComparedRun>& runs) {
  const Texts keys = different_keys(runs);
  Texts telling;
  for (const std::size_t question :
       telling_questions(values_of(runs, keys, with_key), Texts(runs.size())))
    telling.push_back(keys[question]);
  return telling;
}

void label_runs(std::vector<ComparedRun>& runs, const LabelKeys& keys) {
  const Say say = keys.in_picture ? phrase : with_key;
  const Answers answers =
      keys.by.empty() ? telling_answers(runs, keys, say) : values_of(runs, keys.by, say);
  for (std::size_t i = 0; i < runs.size(); ++i) {
    Texts said = answers[i];
    std::erase(said, "");
    runs[i].row = fmt::format("{}", fmt::join(said, ", "));
  }
  const auto has_none = [](const ComparedRun& run) { return run.row.empty(); };
  if (std::ranges::all_of(runs, has_none)) return;
  const Texts different = different_keys(runs);
  for (ComparedRun& run : runs)
    if (has_none(run)) run.row = what_it_lacks(run, different);
}

}  // namespace consim::apps
