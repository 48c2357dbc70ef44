#include "scenarios/loading/sweep.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include "base/description/document.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/renames.h"
#include "scenarios/schema/scenario_schema.h"
#include "scenarios/schema/secrets.h"
#include "scenarios/schema/sweep_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

namespace fs = std::filesystem;

// Source indices for error locations: 0 is the base, axis i is kFirstAxis + i, overrides come last.
constexpr int kSet = 1, kArmSet = 2, kTuning = 3, kFirstAxis = 4;

/// A grid point before its scenario is parsed.
struct Draft {
  const Arm* arm = nullptr;
  std::vector<const Axis*> axes;
  std::vector<std::size_t> at = {};              ///< index of the current value on each axis
  std::size_t first_tuned = 0, after_tuned = 0;  ///< half-open range of the tuned axes
  std::string name = {}, name_without_seed = {};
  std::string tunes = {};                 ///< name without the seed and the tuned values
  std::set<std::string> parts = {};       ///< what `only` may select it by
  std::set<std::string> tuned_keys = {};  ///< short keys, as they appear in names

  bool is_tuned(std::size_t axis) const { return axis >= first_tuned && axis < after_tuned; }

  const Value& value(std::size_t axis) const { return axes[axis]->values[at[axis]]; }
  const Value* value(const std::string& key) const {
    const auto found = std::ranges::find(axes, key, &Axis::key);
    return found == axes.end() ? nullptr : &value(static_cast<std::size_t>(found - axes.begin()));
  }
};

void set_source(Value& value, int source) {
  value.place.source = source;
  if (Table* table = value.get<Table>())
    for (Entry& entry : table->entries) {
      entry.place.source = source;
      set_source(entry.value, source);
    }
  if (Array* array = value.get<Array>())
    for (Value& element : *array) set_source(element, source);
}

Change placed(Change change, int source) {
  change.place.source = source;
  set_source(change.value, source);
  return change;
}

void name_draft(Draft& draft, const std::string& fallback, const StoredNames& stored) {
  std::vector<std::string> keys;
  for (const Axis* axis : draft.axes) keys.push_back(axis->key);
  const std::vector<std::string> shown = short_keys(keys);
  std::vector<std::string> parts, without_seed, without_tuned;
  draft.parts = {draft.arm->name};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Value value = without_secrets(keys[i], draft.value(i));
    parts.push_back(stored.part(draft.arm->name, shown[i], {keys[i], {}, value}));
    if (draft.is_tuned(i))
      draft.tuned_keys.insert({shown[i], parts.back().substr(0, parts.back().find('='))});
    else
      draft.parts.insert({shown[i] + "=" + value_label(value), parts.back()});
    if (keys[i] == "seed") continue;
    without_seed.push_back(parts.back());
    if (!draft.is_tuned(i)) without_tuned.push_back(parts.back());
  }
  draft.name = point_name(draft.arm->name, parts);
  if (draft.name.empty()) draft.name = fallback;
  draft.name_without_seed = point_name(draft.arm->name, without_seed);
  draft.tunes = point_name(draft.arm->name, without_tuned);
}

// Advances to the next grid point, last axis fastest. Returns false after the last point.
bool advance(Draft& draft) {
  for (std::size_t i = draft.axes.size(); i-- > 0;) {
    if (++draft.at[i] < draft.axes[i]->values.size()) return true;
    draft.at[i] = 0;
  }
  return false;
}

// Reads a file or an example, and replaces `file` by the name under which it was found.
Document read_named(fs::path& file) {
  const NamedText found = named_text(file);
  file = found.file;
  return {parse_document(found.text, file.string()), {file.string()}};
}

// Expands a sweep to points. The points keep it alive, because they query it for source locations.
class Expansion : public std::enable_shared_from_this<Expansion> {
 public:
  enum class Of { kPoints, kTrials };

  Expansion(const SweepRequest& request, Of of)
      : request_(request),
        written_(request.document ? *request.document : read_named(request_.file)),
        directory_(fs::absolute(request.directory).lexically_normal()),
        of_trials_(of == Of::kTrials),
        sweep_(parse_sweep(written_)),
        problems_(source_of({})),
        base_(request_.file.parent_path() / sweep_.base),
        document_(request.base ? *request.base : read_base()) {
    if (request.complete_base) complete(document_.root, request.complete_base(document_.root));
    for (std::size_t i = 1; i <= request.overrides.size(); ++i)
      override_sources_.push_back(fmt::format("--set[{}]", i));
    Report report(override_sources_);
    overrides_ = read_overrides(request.overrides, 0, report);
    reject_overridden_axes(report);
    report.throw_if_any();
  }

  const std::optional<Tuning>& tuning() const { return sweep_.tuning; }
  /// Returns a problem at a place in the sweep.
  base::Problem problem_at(const Place& place, const std::string& key) const {
    return {.file = source_of(place), .line = place.line, .column = place.column, .key = key};
  }
  /// Returns the notes of all points, without duplicates.
  const std::vector<std::string>& notes() const { return notes_; }

  std::vector<SweepPoint> points() {
    enumerate_points();
    std::vector<SweepPoint> points;
    for (const Draft& draft : drafts_) {
      points.push_back({.name = draft.name,
                        .scenario = {},
                        .name_without_seed = draft.name_without_seed,
                        .tunes = draft.tunes,
                        .arm = draft.arm->name});
      for (std::size_t i = draft.first_tuned; i < draft.after_tuned; ++i)
        points.back().tuned.push_back({draft.axes[i]->key, draft.axes[i]->place,
                                       without_secrets(draft.axes[i]->key, draft.value(i))});
      points.back().place_of = [self = shared_from_this(), &draft](const std::string& key) {
        return self->place_of(draft, key);
      };
      try {
        points.back().scenario = scenario(draft);
      } catch (const base::InputError& error) {
        problems_.add(draft.name, error);
      }
    }
    problems_.throw_if_any(drafts_.size());
    return request_.only.empty() ? points : selected(points);
  }

 private:
  // Rejects overrides that an axis would overwrite.
  void reject_overridden_axes(Report& report) const {
    const auto replaces = [](const Change& change) {
      return [&change](const Axis* axis) { return is_above(axis->key, change.key); };
    };
    for (const Change& change : overrides_)
      for (const Arm& arm : sweep_.arms)
        if (std::ranges::any_of(axes_of(sweep_, arm), replaces(change)))
          return report.add(change.place,
                            {.key = change.key,
                             .what = "is an axis of the sweep",
                             .allowed = base::spelled({"use --only to select some of its values",
                                                       "change the values of that axis instead"})});
        else if (std::ranges::any_of(tuned_axes(sweep_, arm), replaces(change)))
          return report.add(change.place, {.key = change.key,
                                           .what = "is tuned by the sweep",
                                           .allowed = "use consim run to try a single value"});
  }

  bool is_selected(const Draft& draft) const {
    // Tuned values and the seeds of trials select nothing: the tuning chooses them.
    const auto has = [&](const std::string& part) {
      const std::string key = part.substr(0, part.find('='));
      return draft.parts.contains(part) || draft.tuned_keys.contains(key) ||
             (of_trials_ && key == "seed");
    };
    return std::ranges::any_of(request_.only, [&](const std::string& asked) {
      return std::ranges::all_of(parts_of(asked, ','), has);
    });
  }

  // Returns the points selected by `request_.only`, plus the reference runs that they depend on.
  std::vector<SweepPoint> selected(const std::vector<SweepPoint>& points) const {
    std::map<std::string, std::size_t> by_output;
    std::vector<std::size_t> open;
    for (std::size_t i = 0; i < points.size(); ++i) {
      by_output[*points[i].scenario.output.path] = i;
      if (is_selected(drafts_[i])) open.push_back(i);
    }
    if (open.empty() && !of_trials_)
      throw base::InputError({.file = "--only",
                              .what = fmt::format("no point of the sweep matches \"{}\"",
                                                  base::joined(request_.only, "\" or \"")),
                              .allowed = "expected parts of a name such as " + points[0].name});
    std::set<std::size_t> all;
    while (!open.empty()) {
      const std::size_t at = open.back();
      open.pop_back();
      if (!all.insert(at).second) continue;
      for (const ControlReference& reference : control_references(points[at].scenario))
        if (const auto other = by_output.find(reference.path); other != by_output.end())
          open.push_back(other->second);
    }
    std::vector<SweepPoint> some;
    for (const std::size_t i : all) some.push_back(points[i]);
    return some;
  }

  void complete(Value& root, const std::vector<std::string>& changes) const {
    Report report(std::vector<std::string>(changes.size() + 1, document_.sources[0]));
    for (Change& change : read_overrides(changes, 0, report)) {
      set_places(change.value, kNoText);
      apply_change(root, {change.key, kNoText, change.value}, report);
    }
    report.throw_if_any();
  }

  const std::string& source_of(const Place& place) const {
    return written_.sources.at(static_cast<std::size_t>(place.source));
  }

  Document read_base() {
    base::Problem problem = problem_at(sweep_.base_place, "base");
    NamedText found;
    try {
      found = named_text(sweep_.base, request_.file.parent_path());
    } catch (const base::InputError& error) {
      problem.what = error.what();
      throw base::InputError(problem);
    }
    base_ = found.file;
    return {parse_document(found.text, base_.string()), {base_.string()}};
  }

  // Tuned axes follow the other axes, and the seed comes last. Trials use the seeds in [tune].
  Draft first_draft(const Arm& arm, const std::vector<const Axis*>& tuned) const {
    Draft draft{.arm = &arm, .axes = axes_of(sweep_, arm)};
    const Axis* seeds =
        !draft.axes.empty() && draft.axes.back()->key == "seed" ? draft.axes.back() : nullptr;
    if (seeds != nullptr) draft.axes.pop_back();
    if (of_trials_) seeds = &sweep_.tuning->seeds;
    draft.first_tuned = draft.axes.size();
    draft.axes.insert(draft.axes.end(), tuned.begin(), tuned.end());
    draft.after_tuned = draft.axes.size();
    if (seeds != nullptr) draft.axes.push_back(seeds);
    draft.at.resize(draft.axes.size());
    return draft;
  }

  bool is_chosen(const Draft& draft, bool has_trials) const {
    if (has_trials && !request_.choices.empty())
      return request_.choices.contains(draft.name_without_seed);
    return std::ranges::all_of(std::views::iota(draft.first_tuned, draft.after_tuned),
                               [&](std::size_t i) { return draft.at[i] == 0; });
  }

  void enumerate_points() {
    const StoredNames stored(of_trials_ ? directory_.parent_path() : directory_);
    for (const Arm& arm : sweep_.arms) {
      const std::vector<const Axis*> tuned = tuned_axes(sweep_, arm);
      const bool has_trials =
          std::ranges::any_of(tuned, [](const Axis* axis) { return axis->values.size() > 1; });
      if (of_trials_ && !has_trials) continue;
      Draft draft = first_draft(arm, tuned);
      do {
        name_draft(draft, base_.stem().string(), stored);
        if (!of_trials_ && !is_chosen(draft, has_trials)) continue;
        if (drafts_.size() == kMaxSweepPoints)
          throw base::InputError(
              {.file = source_of({}),
               .what = "the sweep has too many points",
               .allowed = fmt::format("expected at most {}; use fewer values, or split the sweep",
                                      kMaxSweepPoints)});
        drafts_.push_back(draft);
      } while (advance(draft));
    }
  }

  std::vector<std::string> sources(const Draft& draft) const {
    std::vector<std::string> sources = {document_.sources[0], source_of({}),
                                        source_of(draft.arm->place), source_of({})};
    for (const Axis* axis : draft.axes) sources.push_back(source_of(axis->place));
    sources.insert(sources.end(), override_sources_.begin(), override_sources_.end());
    return sources;
  }

  // Returns the base scenario's document with all of the point's changes applied.
  Value document(const Draft& draft, Report& report) const {
    Value root = document_.root;
    for (const Change& change : sweep_.set) apply_change(root, placed(change, kSet), report);
    const auto apply_arm = [&] {
      for (const Change& one : draft.arm->set) apply_change(root, placed(one, kArmSet), report);
    };
    if (!request_.arms_last) apply_arm();
    const int after_axes = kFirstAxis + static_cast<int>(draft.axes.size());
    for (const Change& change : overrides_)
      apply_change(root, placed(change, after_axes + change.place.source), report);
    if (request_.arms_last) apply_arm();
    for (std::size_t i = 0; i < draft.axes.size(); ++i) {
      if (of_trials_ && i == draft.first_tuned)
        for (const Change& change : sweep_.tuning->set)
          apply_change(root, placed(change, kTuning), report);
      apply_change(root,
                   placed({draft.axes[i]->key, draft.axes[i]->place, draft.value(i)},
                          kFirstAxis + static_cast<int>(i)),
                   report);
    }
    if (request_.complete_point) complete(root, request_.complete_point(draft.arm->name, root));
    put_references(root, draft, report);
    return root;
  }

  Scenario scenario(const Draft& draft) {
    Report report(sources(draft));
    const Value root = document(draft, report);
    Scenario scenario =
        read_scenario(root, {.file = base_.string(), .directory = base_.parent_path()}, report);
    for (const std::string& note : notes_on_document(root))
      if (!std::ranges::contains(notes_, note)) notes_.push_back(note);
    if (!names_itself(draft) && !draft.name_without_seed.empty()) {
      const bool keeps_name = draft.tunes.empty() && find_value(root, "name") != nullptr;
      scenario.name = (keeps_name ? scenario.name + "," : "") + draft.name_without_seed;
    }
    scenario.output.path = output(draft.name);
    return scenario;
  }

  base::Problem place_of(const Draft& draft, const std::string& key) const {
    Report report(sources(draft));
    const Place place = find_place(document(draft, report), key);
    return {.file = sources(draft)[static_cast<std::size_t>(place.source)],
            .line = place.line,
            .column = place.column,
            .key = key};
  }

  bool names_itself(const Draft& draft) const {
    const auto is_name = [](const auto& part) { return part.key == "name"; };
    return std::ranges::any_of(sweep_.set, is_name) ||
           std::ranges::any_of(draft.arm->set, is_name) || draft.value("name") != nullptr;
  }

  std::string output(const std::string& name) const {
    return (directory_ / (name + ".h5")).string();
  }

  // Replaces each "arm:NAME" with the result path of the matching point.
  void put_references(Value& root, const Draft& draft, Report& report) const {
    std::vector<std::string> keys = {"algorithm.control.reference"};
    if (const Value* phases = find_value(root, "phase"))
      if (const Array* list = phases->get<Array>())
        for (std::size_t i = 0; i < list->size(); ++i)
          keys.push_back(fmt::format("phase.{}.algorithm.control.reference", i));
    for (const std::string& key : keys) {
      const Value* value = find_value(root, key);
      const auto* text = value == nullptr ? nullptr : value->get<std::string>();
      if (text == nullptr || !text->starts_with(sim::FractionOfMax::kArm)) continue;
      const Place place = value->place;
      if (sweep_.tuning) {
        report.add(place, {.key = key,
                           .what = "refers to another arm, whose tuned values may differ",
                           .allowed = "expected \"pilot\" or a file in a sweep with [tune]"});
        continue;
      }
      const std::string arm = text->substr(sim::FractionOfMax::kArm.size());
      if (const Draft* other = counterpart(draft, arm, {key, place, {}}, report))
        apply_change(root, {key, place, {output(name_for_any_seed(*other)), place}}, report);
    }
  }

  // Replaces the seed with "{seed}", so that the reference is the same for all seeds.
  static std::string name_for_any_seed(const Draft& draft) {
    const Value* seed = draft.value("seed");
    const std::string ending = seed == nullptr ? "" : "seed=" + value_label(*seed);
    if (ending.empty() || !draft.name.ends_with(ending)) return draft.name;
    return draft.name.substr(0, draft.name.size() - ending.size()) + "seed={seed}";
  }

  const Draft* counterpart(const Draft& draft, const std::string& arm, const Change& at,
                           Report& report) const {
    std::vector<std::string> arms;
    for (const Arm& one : sweep_.arms) arms.push_back(one.name);
    const Draft* found = nullptr;
    for (const Draft& other : drafts_) {
      if (other.arm->name != arm || arm.empty() || !agree(draft, other)) continue;
      if (found != nullptr) {
        report.add(at.place, {.key = at.key,
                              .what = fmt::format("is ambiguous, since both {} and {} match",
                                                  found->name, other.name),
                              .allowed = "give both arms the axes in which these points differ"});
        return nullptr;
      }
      found = &other;
    }
    if (found != nullptr) return found;
    const bool known = !arm.empty() && std::ranges::contains(arms, arm);
    report.add(
        at.place,
        {.key = at.key,
         .what = known
                     ? fmt::format(
                           "no point of the arm \"{}\" has the same values on the shared axes", arm)
                     : fmt::format("there is no arm \"{}\"", arm),
         .allowed = known ? "add the missing values to that arm's axes"
                          : "expected the name of one of the sweep's [[arms]]",
         .suggestion = known ? "" : base::nearest(arm, arms)});
    return nullptr;
  }

  // Returns whether two points have the same values on all axes that they share.
  static bool agree(const Draft& a, const Draft& b) {
    for (std::size_t i = 0; i < a.axes.size(); ++i)
      if (const Value* other = b.value(a.axes[i]->key); other && !same_value(a.value(i), *other))
        return false;
    return true;
  }

  SweepRequest request_;
  Document written_;
  fs::path directory_;
  bool of_trials_;
  std::vector<Change> overrides_;
  std::vector<std::string> override_sources_;
  SweepText sweep_;
  PointProblems problems_;
  fs::path base_;
  Document document_;
  std::vector<Draft> drafts_;
  std::vector<std::string> notes_;
};

void require_stages(const Trials& trials, base::Problem problem) {
  for (const SweepPoint& point : trials.points) {
    const std::string cause = trials.halving.problem_with(point.scenario.run);
    if (cause.empty()) continue;
    problem.what = fmt::format("{} ({})", cause, point.name);
    problem.allowed =
        fmt::format("expected fewer stages, more {0}, or a smaller run.evaluate_every_{0}",
                    point.scenario.run.evaluate_every_steps ? "steps" : "epochs");
    throw base::InputError(problem);
  }
}

}  // namespace

std::vector<SweepPoint> load_sweep(const SweepRequest& request, std::vector<std::string>* notes) {
  const auto expansion = std::make_shared<Expansion>(request, Expansion::Of::kPoints);
  std::vector<SweepPoint> points = expansion->points();
  if (notes != nullptr) *notes = expansion->notes();
  return points;
}

Trials load_trials(const SweepRequest& request) {
  SweepRequest trial = request;
  trial.directory /= "trials";
  const auto expansion = std::make_shared<Expansion>(trial, Expansion::Of::kTrials);
  const std::optional<Tuning>& tuning = expansion->tuning();
  if (!tuning) return {};
  Trials trials{expansion->points(), trial.directory,
                tuning->value,       tuning->highest,
                tuning->halving,     expansion->problem_at(tuning->seeds.place, "tune")};
  if (tuning->halving.has_stages())
    require_stages(trials, expansion->problem_at(tuning->halving_place, "tune.halving"));
  return trials;
}

base::Problem locate(const base::Problem& problem, const SweepPoint& point) {
  if (!problem.file.empty() || problem.key.empty()) return problem;
  base::Problem located = point.place_of(problem.key);
  located.what = problem.what;
  located.allowed = problem.allowed;
  located.suggestion = problem.suggestion;
  return located;
}

}  // namespace consim::scenarios
