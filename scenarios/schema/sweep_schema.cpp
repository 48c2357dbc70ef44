#include "scenarios/schema/sweep_schema.h"

#include <fmt/format.h>

#include <algorithm>
#include <locale>
#include <map>

#include "base/description/document.h"
#include "base/description/fields.h"
#include "base/hash.h"
#include "scenarios/schema/secrets.h"

namespace consim::scenarios {

using namespace description;

namespace {

constexpr std::size_t kLongestValue = 60;
constexpr std::size_t kLongestName = 180;

bool is_plain(char c) { return std::isalnum(c, std::locale::classic()); }

bool is_safe(char c) {
  return is_plain(c) || std::string_view("._+-").find(c) != std::string::npos;
}

std::string cut(const std::string& shown, const std::string& whole, std::size_t longest) {
  constexpr std::size_t kHash = 17;
  if (shown.size() <= longest) return shown;
  base::Hash64 hash;
  hash.add_bytes(whole.data(), whole.size());
  return fmt::format("{}~{:016x}", shown.substr(0, longest - kHash), hash.value());
}

std::string safe(std::string text) {
  std::ranges::replace_if(text, [](char c) { return !is_safe(c); }, '_');
  if (text.empty()) text.push_back('_');
  return text;
}

struct Shown {
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(std::int64_t value) const { return fmt::format("{}", value); }
  std::string operator()(double value) const { return fmt::format("{}", value); }
  std::string operator()(const std::string& value) const { return safe(value); }
  std::string operator()(const Other&) const { return "_"; }
  std::string operator()(const Remark&) const { return "_"; }
  std::string operator()(const Array& values) const {
    std::string text;
    for (const Value& value : values)
      text += (text.empty() ? "" : "+") + std::visit(*this, value.data);
    return text.empty() ? "none" : text;
  }
  std::string operator()(const Table& table) const {
    std::string text;
    for (const Entry& entry : table.entries)
      text += (text.empty() ? "" : "-") + std::visit(*this, entry.value.data);
    return text.empty() ? "none" : text;
  }
};

bool begins_with_index(std::string_view ending) {
  return std::isdigit(ending.front(), std::locale::classic());
}

bool ends_with_parts(std::string_view key, std::string_view ending) {
  return key == ending || (key.ends_with(ending) && key[key.size() - ending.size() - 1] == '.');
}

std::string short_key(const std::string& key, const std::vector<std::string>& keys) {
  for (std::size_t dot = key.rfind('.'); dot != std::string::npos && dot > 0;
       dot = key.rfind('.', dot - 1)) {
    const std::string ending = key.substr(dot + 1);
    const auto sharing = std::ranges::count_if(
        keys, [&](const std::string& other) { return ends_with_parts(other, ending); });
    if (sharing == 1 && !begins_with_index(ending)) return ending;
  }
  return key;
}

}  // namespace

std::vector<std::string> short_keys(const std::vector<std::string>& keys) {
  std::vector<std::string> endings;
  for (const std::string& key : keys) endings.push_back(safe(short_key(key, keys)));
  return endings;
}

std::string value_label(const Value& value) {
  return cut(std::visit(Shown{}, value.data), print_value(value), kLongestValue);
}

std::string point_name(const std::string& arm, const std::vector<std::string>& parts) {
  std::string name = arm;
  for (const std::string& part : parts) name += (name.empty() ? "" : ",") + part;
  return cut(name, name, kLongestName);
}

bool is_arm_name(const std::string& text) {
  return !text.empty() && text.size() <= kLongestValue && is_plain(text.front()) &&
         std::ranges::all_of(text, is_safe);
}

bool is_above(const std::string& outer, const std::string& inner) {
  return outer == inner || inner.starts_with(outer + ".");
}

namespace {

std::string joined(const std::string& prefix, const std::string& key) {
  return prefix.empty() ? key : prefix + "." + key;
}

std::vector<Key> named(const std::vector<std::string>& names) {
  std::vector<Key> keys;
  for (const std::string& name : names) keys.push_back({.name = name, .doc = {}});
  return keys;
}

class Reader {
 public:
  explicit Reader(Reading& reading) : reading_(reading) {}

  SweepText read(const Value& root) {
    SweepText sweep;
    const At at{reading_, ""};
    const Table& table = *root.get<Table>();
    refuse_unknown(table, named({"base", "set", "axes", "arms", "tune"}), {}, at);
    read_base(root, at.child("base"), sweep);
    sweep.set = changes(table, at.child("set"));
    sweep.axes = axes(table, at.child("axes"));
    if (const Entry* entry = table.find("arms"))
      read_arms(entry->value, at.child("arms"), sweep);
    else
      sweep.arms.emplace_back();
    if (const Entry* entry = table.find("tune")) read_tuning(entry->value, at.child("tune"), sweep);
    if (const auto tunes = [&](const Arm& arm) { return !tuned_axes(sweep, arm).empty(); };
        sweep.tuning && std::ranges::none_of(sweep.arms, tunes))
      at.child("tune").problem(
          sweep.tuning->seeds.place,
          {.what = "has nothing to tune", .allowed = "expected axes with the values to try"});
    for (const Arm& arm : sweep.arms) {
      reject_overwriting(sweep, arm);
      if (!arm.tuned.empty() && !sweep.tuning)
        at.child("tune").problem(arm.tuned.front().place,
                                 {.what = "an arm has tuned axes, but the sweep has no [tune]",
                                  .allowed = "expected [tune] with the seeds of the trial runs"});
    }
    return sweep;
  }

 private:
  static void read_base(const Value& root, const At& at, SweepText& sweep) {
    const Entry* entry = root.get<Table>()->find("base");
    if (entry == nullptr)
      at.problem(root.place, {.what = "is missing", .allowed = "expected the path of a scenario"});
    else if (const auto* text = entry->value.get<std::string>(); text && !text->empty()) {
      sweep.base = *text;
      sweep.base_place = entry->value.place;
    } else
      at.unexpected(entry->value, "the path of a scenario");
  }

  // Visits the keys of a table. Dotted keys and section headers nest; an inline table is one value.
  template <class Use>
  void walk(const Table& table, const std::string& prefix, const At& at, const Use& use) {
    for (const Entry& entry : table.entries) {
      const std::string key = joined(prefix, entry.key);
      const Table* inner = entry.value.get<Table>();
      if (inner != nullptr && inner->section) {
        walk(*inner, key, at, use);
        continue;
      }
      const std::vector<std::string> parts = parts_of(key);
      if (std::ranges::contains(parts, ""))
        at.child(key).problem(
            entry.place, {.what = "a part of the key is empty",
                          .allowed = "expected names joined by single dots, such as run.epochs"});
      else if (parts.size() > static_cast<std::size_t>(kMaxDepth))
        at.problem(entry.place, {.what = "a key has too many parts",
                                 .allowed = fmt::format("expected at most {}", kMaxDepth)});
      else
        use(key, entry, at.child(key));
    }
  }

  const Table* table_in(const Table& table, const At& at) {
    const Entry* entry = table.find(parts_of(at.key).back());
    if (entry == nullptr) return nullptr;
    const Table* found = entry->value.get<Table>();
    if (found == nullptr) at.unexpected(entry->value, "a table of keys of the scenario");
    return found;
  }

  std::vector<Change> changes(const Table& table, const At& at) {
    std::vector<Change> found;
    if (const Table* inner = table_in(table, at))
      walk(*inner, "", at, [&](const std::string& key, const Entry& entry, const At& here) {
        for (const Change& other : found)
          if (is_above(key, other.key) || is_above(other.key, key))
            return here.problem(entry.place, {.what = overlap(key, other.key, other.place),
                                              .allowed = "remove one of the two"});
        found.push_back({key, entry.place, entry.value});
      });
    return found;
  }

  std::vector<Axis> axes(const Table& table, const At& at) {
    std::vector<Axis> found;
    if (const Table* inner = table_in(table, at))
      walk(*inner, "", at, [&](const std::string& key, const Entry& entry, const At& here) {
        const Array* values = entry.value.get<Array>();
        if (values == nullptr || values->empty()) {
          here.unexpected(entry.value, "a list of at least one value");
          return;
        }
        if (std::ranges::contains(found, key, &Axis::key))
          return here.problem(
              entry.place, {.what = "is given twice", .allowed = "put all its values in one list"});
        found.push_back({key, entry.place, *values});
        reject_duplicates(found.back(), here);
      });
    return found;
  }

  static void reject_duplicates(const Axis& axis, const At& at) {
    std::map<std::string, const Value*> by_label;
    for (const Value& value : axis.values) {
      const auto [known, added] =
          by_label.try_emplace(value_label(without_secrets(axis.key, value)), &value);
      if (added) continue;
      if (same_value(value, *known->second))
        at.problem(value.place, {.what = found_text(value) + " appears twice",
                                 .allowed = "expected each value once"});
      else
        at.problem(value.place,
                   {.what = fmt::format("two values have the same label \"{}\" in file names",
                                        known->first),
                    .allowed = "define them as [[arms]] with distinct names"});
    }
  }

  void read_arms(const Value& value, const At& at, SweepText& sweep) {
    const Array* array = value.get<Array>();
    if (array == nullptr || array->empty()) {
      at.unexpected(value, "[[arms]], each with a name");
      return;
    }
    for (std::size_t i = 0; i < array->size(); ++i) {
      const Value& element = (*array)[i];
      // An arm that is a source of its own is named by that.
      const At here = element.place.source == 0 ? at.child(std::to_string(i)) : At{reading_, ""};
      if (element.get<Table>() != nullptr)
        read_arm(element, here, sweep.arms);
      else
        here.unexpected(element, "a table with a name");
    }
  }

  void read_arm(const Value& value, const At& at, std::vector<Arm>& arms) {
    const Table& table = *value.get<Table>();
    refuse_unknown(table, named({"name", "set", "axes", "tune"}), {}, at);
    Arm arm{.name = {}, .place = value.place, .set = {}, .axes = {}, .tuned = {}};
    const Entry* name = table.find("name");
    const auto* text = name == nullptr ? nullptr : name->value.get<std::string>();
    if (name == nullptr)
      at.child("name").problem(
          value.place,
          {.what = "is missing", .allowed = "expected a name for the arm's result files"});
    else if (text == nullptr || !is_arm_name(*text))
      at.child("name").unexpected(name->value, kArmNames);
    else if (std::ranges::contains(arms, *text, &Arm::name))
      at.child("name").problem(name->value.place,
                               {.what = fmt::format("\"{}\" appears twice", *text),
                                .allowed = "give each arm its own name"});
    if (text != nullptr) arm.name = *text;
    arm.set = changes(table, at.child("set"));
    arm.axes = axes(table, at.child("axes"));
    arm.tuned = axes(table, at.child("tune"));
    arms.push_back(std::move(arm));
  }

  void read_tuning(const Value& value, const At& at, SweepText& sweep) {
    const Table* table = value.get<Table>();
    if (table == nullptr) {
      at.unexpected(value, "a table with axes and seeds");
      return;
    }
    refuse_unknown(*table, named({"set", "axes", "seeds", "highest", "lowest", "halving"}), {}, at);
    Tuning tuning{.set = changes(*table, at.child("set")),
                  .axes = axes(*table, at.child("axes")),
                  .seeds = {"seed", value.place, {}},
                  .value = "test_accuracy"};
    const Entry* seeds = table->find("seeds");
    const Array* values = seeds == nullptr ? nullptr : seeds->value.get<Array>();
    if (values == nullptr || values->empty())
      at.child("seeds").problem(seeds == nullptr ? value.place : seeds->value.place,
                                {.what = seeds == nullptr ? "is missing" : "isn't a non-empty list",
                                 .allowed = "expected the seeds of the trial runs, such as [101]"});
    else
      tuning.seeds.values = *values, reject_duplicates(tuning.seeds, at.child("seeds"));
    const Entry *highest = table->find("highest"), *lowest = table->find("lowest");
    const Entry* decides = highest != nullptr ? highest : lowest;
    const auto* value_name = decides == nullptr ? nullptr : decides->value.get<std::string>();
    if (highest != nullptr && lowest != nullptr)
      at.child("lowest").problem(lowest->place, {.what = "can't be combined with tune.highest",
                                                 .allowed = "remove one of the two"});
    else if (value_name != nullptr)
      tuning.value = *value_name;
    else if (decides != nullptr)
      at.child(decides->key)
          .unexpected(decides->value, "the name of a metric, such as \"test_loss\"");
    tuning.highest = lowest == nullptr;
    if (const Entry* halving = table->find("halving")) {
      Halving::format().read(halving->value, at.child("halving"), tuning.halving);
      tuning.halving_place = halving->place;
    }
    sweep.tuning = std::move(tuning);
  }

  static std::string in_line(const Place& place) {
    return place.line == 0 ? "elsewhere" : fmt::format("in line {}", place.line);
  }

  static std::string overlap(const std::string& key, const std::string& other, const Place& place) {
    return key == other ? "is given twice"
                        : fmt::format("overlaps with {} {}", other, in_line(place));
  }

  // Rejects an axis that would overwrite a key set by the arm or by an earlier axis.
  void reject_overwriting(const SweepText& sweep, const Arm& arm) {
    std::vector<std::pair<std::string, Place>> earlier;
    for (const Change& change : arm.set) earlier.emplace_back(change.key, change.place);
    std::vector<const Axis*> axes = axes_of(sweep, arm);
    for (const Axis* axis : tuned_axes(sweep, arm)) axes.push_back(axis);
    for (const Axis* axis : axes) {
      for (const auto& [key, place] : earlier)
        if (is_above(axis->key, key)) {
          const At at{reading_, axis->key};
          at.problem(axis->place,
                     {.what = fmt::format("replaces {}, set {}", key, in_line(place)),
                      .allowed = "give that arm its own axis for this key; an axis that "
                                 "changes a part of another axis's value must come after it"});
        }
      earlier.emplace_back(axis->key, axis->place);
    }
  }

  Reading& reading_;
};

}  // namespace

bool same_value(const Value& a, const Value& b) {
  if (as_number(a) && as_number(b)) return as_number(a) == as_number(b);
  return a.data.index() == b.data.index() && print_value(a) == print_value(b);
}

std::vector<const Axis*> axes_of(const SweepText& sweep, const Arm& arm) {
  std::vector<const Axis*> axes;
  for (const Axis& axis : arm.axes) axes.push_back(&axis);
  for (const Axis& axis : sweep.axes)
    if (!std::ranges::contains(arm.axes, axis.key, &Axis::key)) axes.push_back(&axis);
  std::ranges::stable_partition(axes, [](const Axis* axis) { return axis->key != "seed"; });
  return axes;
}

std::vector<const Axis*> tuned_axes(const SweepText& sweep, const Arm& arm) {
  std::vector<const Axis*> axes;
  if (!sweep.tuning) return axes;
  for (const Axis& axis : arm.tuned) axes.push_back(&axis);
  for (const Axis& axis : sweep.tuning->axes) {
    const auto overlaps = [&](const auto& own) {
      return is_above(own.key, axis.key) || is_above(axis.key, own.key);
    };
    if (std::ranges::none_of(arm.tuned, overlaps) && std::ranges::none_of(arm.set, overlaps) &&
        std::ranges::none_of(arm.axes, overlaps))
      axes.push_back(&axis);
  }
  return axes;
}

SweepText parse_sweep(const Document& document) {
  Report report(document.sources);
  Reading reading{report, {}};
  SweepText sweep = Reader(reading).read(document.root);
  report.throw_if_any();
  return sweep;
}

}  // namespace consim::scenarios
