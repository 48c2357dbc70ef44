#include "scenarios/loading/load.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include "base/description/document.h"
#include "base/description/overrides.h"
#include "base/errors.h"
#include "base/joined.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/key_docs.h"
#include "scenarios/schema/contradictions.h"
#include "scenarios/schema/scenario_schema.h"
#include "scenarios/schema/secrets.h"

namespace consim::scenarios {

using namespace description;

namespace {

std::vector<std::string> sources(const std::string& file, std::size_t overrides) {
  std::vector<std::string> names = {file};
  for (std::size_t i = 1; i <= overrides; ++i) names.push_back(fmt::format("--set[{}]", i));
  return names;
}

// Throws the report's problems. If an unknown key resembles no key of its table and belongs to no
// other kind of that table, a key from another table is suggested.
void throw_if_any(const Report& report) {
  std::vector<base::Problem> problems = report.sorted();
  for (base::Problem& problem : problems)
    if (problem.suggestion.empty() && problem.is_stray_key)
      problem.suggestion = intended_key(problem.key);
  if (!problems.empty()) throw base::InputError(std::move(problems));
}

Value read_root(std::string_view text, const std::vector<std::string>& overrides,
                const std::string& file, Report& report) {
  Value root = parse_document(text, file);
  apply_overrides(root, overrides, report);
  return root;
}

}  // namespace

// Notes a link profile whose values are both replaced. Overrides may replace a file's in silence.
std::vector<std::string> notes_on_document(const Value& root) {
  const std::string table = "cluster.network.";
  const Value* link = find_value(root, table + "link");
  if (link == nullptr) return {};
  for (const char* key : {"latency", "bandwidth"}) {
    const Value* own = find_value(root, table + key);
    if (own == nullptr || own->place.source < link->place.source) return {};
    if (link->place.source == 0 && own->place.source > 0) return {};
  }
  return {base::no_effect({table + "link"}, "latency and bandwidth are both given")};
}

Scenario read_scenario(const Value& root, const Origin& origin, Report& report) {
  Scenario scenario;
  const std::string stem = std::filesystem::path(origin.file).stem().string();
  if (is_file_name(stem)) scenario.name = stem;
  Reading reading{report,
                  std::filesystem::absolute(origin.directory.empty() ? "." : origin.directory)};
  scenario_format().read(root, {reading, ""}, scenario);
  resolve_alternatives(scenario, root);
  scenario.given = GivenKeys::in(root);
  // A stored scenario names its models, but can be run again for its timing alone.
  if (scenario.run.timing_only && scenario.given.is_overridden("run.timing_only") &&
      !scenario.given.is_overridden("output.models"))
    scenario.output.models = StoredModels::kNone;
  find_contradictions(scenario, root, report);
  throw_if_any(report);
  resolve_profiles(scenario.cluster);
  return scenario;
}

Scenario parse_scenario(std::string_view text, const Origin& origin,
                        const std::vector<std::string>& overrides,
                        std::vector<std::string>* notes) {
  Report report(sources(origin.file, overrides.size()));
  const Value root = read_root(text, overrides, origin.file, report);
  Scenario scenario = read_scenario(root, origin, report);
  if (notes != nullptr) *notes = notes_on_document(root);
  return scenario;
}

Scenario load_scenario(const std::filesystem::path& file, const std::vector<std::string>& overrides,
                       std::vector<std::string>* notes) {
  const auto [path, text] = named_text(file);
  return parse_scenario(text, {path.string(), path.parent_path()}, overrides, notes);
}

std::vector<base::Problem> locate(const std::vector<base::Problem>& problems,
                                  const std::filesystem::path& file,
                                  const std::vector<std::string>& overrides) {
  const auto [path, text] = named_text(file);
  Report report(sources(path.string(), overrides.size()));
  const Value root = read_root(text, overrides, path.string(), report);
  for (const base::Problem& problem : problems) {
    if (problem.file.empty() && !problem.key.empty())
      report.add(find_place(root, problem.key), problem);
    else
      report.add_elsewhere({problem});
  }
  return report.sorted();
}

FileKind file_kind(const std::filesystem::path& file) {
  std::error_code absent;
  if (std::filesystem::is_other(file, absent)) return FileKind::kUnknown;
  try {
    const auto [path, text] = named_text(file);
    const Value root = parse_document(text, path.string());
    const Table* table = root.get<Table>();
    if (table == nullptr) return FileKind::kUnknown;
    const bool base = table->find("base") != nullptr;
    const bool parts = table->find("topology") != nullptr || table->find("workload") != nullptr;
    if (base == parts) return FileKind::kUnknown;
    return base ? FileKind::kSweep : FileKind::kScenario;
  } catch (const base::InputError&) {
    return FileKind::kUnknown;
  }
}

namespace {

struct Leaf {
  std::string key;
  std::string text;
};

bool is_section(const Value& value) {
  const Table* table = value.get<Table>();
  return table != nullptr && table->section;
}

void flatten(const Value& value, const std::string& key, std::vector<Leaf>& leaves) {
  const auto inside = [&](const std::string& name) {
    return key.empty() ? name : key + "." + name;
  };
  const Array* array = value.get<Array>();
  if (const Table* table = value.get<Table>()) {
    for (const Entry& entry : table->entries)
      if (!entry.incidental) flatten(entry.value, inside(entry.key), leaves);
  } else if (array != nullptr && !array->empty() && is_section(array->front())) {
    for (std::size_t i = 0; i < array->size(); ++i)
      flatten((*array)[i], inside(std::to_string(i)), leaves);
  } else {
    const bool absent = value.get<Remark>() != nullptr;
    leaves.push_back({key, absent ? kNotGiven : print_value(value)});
  }
}

Value shown_keys(const Scenario& scenario) {
  return without_secrets("", scenario_format().write(scenario));
}

std::vector<Leaf> leaves_of(const Scenario& scenario) {
  std::vector<Leaf> leaves;
  flatten(shown_keys(scenario), "", leaves);
  return leaves;
}

// Reduces a reference in the scenario's own output directory, as in a sweep, to its file name.
void shorten_reference(AlgorithmConfig& algorithm, const std::filesystem::path& folder) {
  auto* part = std::get_if<sim::FractionOfMax>(&algorithm.control.by);
  if (part == nullptr) return;
  const std::filesystem::path reference = part->reference;
  if (reference.parent_path() == folder) part->reference = reference.filename().string();
}

Scenario without_locations(Scenario scenario) {
  if (!scenario.output.path) return scenario;
  const std::filesystem::path folder = std::filesystem::path(*scenario.output.path).parent_path();
  shorten_reference(scenario.algorithm, folder);
  for (Phase& phase : scenario.phase)
    if (phase.algorithm) shorten_reference(*phase.algorithm, folder);
  return scenario;
}

std::string text_of(const std::vector<Leaf>& leaves, const std::string& key) {
  const auto found = std::ranges::find(leaves, key, &Leaf::key);
  return found == leaves.end() ? kNotGiven : found->text;
}

// Collects the values at `key`. The index `*` matches every list element that has a value.
void collect(const Value& value, std::string_view key, std::vector<const Value*>& found) {
  const std::size_t star = key.find('*');
  if (star == std::string_view::npos) {
    const Value* one = find_value(value, key);
    if (one != nullptr && one->get<Remark>() == nullptr) found.push_back(one);
    return;
  }
  const bool last = star + 1 == key.size();
  if (star == 0 || key[star - 1] != '.' || (!last && key[star + 1] != '.')) return;
  const Value* list = find_value(value, key.substr(0, star - 1));
  const Array* elements = list == nullptr ? nullptr : list->get<Array>();
  if (elements == nullptr) return;
  for (const Value& element : *elements)
    if (last)
      found.push_back(&element);
    else
      collect(element, key.substr(star + 2), found);
}

std::string text_of(const Value& value) {
  const auto* text = value.get<std::string>();
  return text != nullptr ? *text : print_value(value);
}

}  // namespace

std::string to_toml(const Scenario& scenario) {
  return print_document(*scenario_format().write(scenario).get<Table>());
}

std::string value_of(const Scenario& scenario, const std::string& key) {
  if (key == "seed") return std::to_string(scenario.seed);  // which nearly every table shows
  const Value root = shown_keys(scenario);
  std::vector<const Value*> found;
  collect(root, key, found);
  std::vector<std::string> texts;
  for (const Value* value : found) texts.push_back(text_of(*value));
  return texts.empty() ? kNotGiven : base::joined(texts, ", ");
}

std::string heading_of(const Scenario& scenario, const std::string& key) {
  const Value root = shown_keys(scenario), usual = scenario_format().write(Scenario{});
  const Value* found = find_value(root, key);
  const Table* table = found == nullptr ? nullptr : found->get<Table>();
  if (table == nullptr) return value_of(scenario, key);
  std::vector<std::string> texts;
  for (const auto& entry : table->entries)
    if (const Value* other = find_value(usual, key + "." + entry.key);
        entry.incidental ||
        (!texts.empty() && other != nullptr && print_value(*other) == print_value(entry.value)))
      continue;
    else if (const auto* word = entry.value.get<std::string>())
      texts.push_back(*word);
    else if (entry.value.get<double>() != nullptr || entry.value.get<std::int64_t>() != nullptr)
      texts.push_back(fmt::format("{}={}", entry.key, print_value(entry.value)));
  return base::joined(texts, ", ");
}

std::vector<std::string> keys_of(const Scenario& scenario) {
  std::vector<std::string> keys;
  for (const Leaf& leaf : leaves_of(scenario)) keys.push_back(leaf.key);
  return keys;
}

std::function<std::vector<Difference>(const Scenario&)> differences_from(const Scenario& a) {
  return [first = leaves_of(without_locations(a))](const Scenario& b) {
    const std::vector<Leaf> second = leaves_of(without_locations(b));
    const bool is_aligned = std::ranges::equal(first, second, {}, &Leaf::key, &Leaf::key);
    std::vector<Difference> differences;
    for (std::size_t i = 0; const Leaf& leaf : first)
      if (std::string other = is_aligned ? second[i++].text : text_of(second, leaf.key);
          other != leaf.text)
        differences.push_back({leaf.key, leaf.text, std::move(other)});
    for (const Leaf& leaf : second)
      if (!is_aligned && !std::ranges::contains(first, leaf.key, &Leaf::key) &&
          leaf.text != kNotGiven)
        differences.push_back({leaf.key, kNotGiven, leaf.text});
    return differences;
  };
}

std::vector<Difference> differences(const Scenario& a, const Scenario& b) {
  return differences_from(a)(b);
}

std::string matching_label(const std::string& given, const std::vector<std::string>& labels) {
  if (std::ranges::contains(labels, given)) return given;
  const auto ends_so = [&](const std::string& label) {
    return label.ends_with(", " + given) || label.ends_with("," + given);
  };
  return std::ranges::count_if(labels, ends_so) == 1 ? *std::ranges::find_if(labels, ends_so)
                                                     : given;
}

std::string run_text(const Scenario& scenario) {
  std::string text;
  for (const Leaf& leaf : leaves_of(without_locations(scenario)))
    if (leaf.text != kNotGiven) text += leaf.key + " = " + leaf.text + "\n";
  return text;
}

}  // namespace consim::scenarios
