#include "run/compare/stored_trials.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <ranges>
#include <utility>
#include <variant>

#include "analysis/training_faults.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/option_names.h"
#include "run/answers/answer_files.h"
#include "run/assembly/assemble.h"
#include "run/inputs/input_files.h"
#include "run/inputs/stored_run.h"
#include "run/result_header.h"
#include "run/timing/retiming.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/sweep_schema.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;
using results::ResultFile;
using scenarios::Scenario;

constexpr std::int64_t kTrainSamplesEvaluated = 2000;
constexpr const char* kStatisticsKey = "run.batch_norm_statistics";
constexpr std::int64_t kMaxValidationSamples = 5000;
constexpr double kBytesPerParameter = 32;  // of each node: its model, optimizer and messages
constexpr double kFlopsPerWorker = 2e7;    // of a gradient; with fewer, workers wait for each other

std::string short_hash(const std::string& text) {
  base::Hash64 hash;
  hash.add_bytes(text.data(), text.size());
  return fmt::format("{:08x}", hash.value() >> 32);
}

// An edited table of latencies makes another cluster.
std::string cluster_hash(const scenarios::ClusterConfig& cluster) {
  Scenario alone;
  alone.cluster = cluster;
  return short_hash(scenarios::value_of(alone, "cluster") + input_fingerprints(alone));
}

// The name of a point with axes isn't one for an arm, and it may be too long.
std::string file_prefix(const std::string& name) {
  constexpr std::size_t kLongest = 20;
  if (name.size() <= kLongest && scenarios::is_arm_name(name)) return name;
  return scenarios::value_label({name, {}}).substr(0, kLongest - 9) + "-" + short_hash(name);
}

// Removes the entries that all documents share, except the name, and returns them.
description::Table take_common(std::vector<description::Table>& documents) {
  description::Table common = documents.front();
  std::erase_if(common.entries, [&](const description::Entry& entry) {
    return entry.key == "name" ||
           std::ranges::any_of(documents, [&](const description::Table& one) {
             const description::Entry* own = one.find(entry.key);
             return own == nullptr || print_value(own->value) != print_value(entry.value);
           });
  });
  for (description::Table& one : documents)
    std::erase_if(one.entries,
                  [&](const auto& entry) { return common.find(entry.key) != nullptr; });
  return common;
}

// It only saves timing-only runs in the search. The answer's times have all fresh seeds.
// A step time is random by its value, not by its key.
bool has_random_times(const Variant& variant) {
  const scenarios::ClusterConfig& cluster = variant.scenario.cluster;
  return variant.coupling != Coupling::kNone || draws_graphs(variant.scenario) ||
         changes_key(cluster, description::Affects::kRandomTime) ||
         (cluster.step_time && !std::holds_alternative<sim::Constant>(cluster.step_time->spread));
}

std::string rate_label(double rate) {
  const std::string whole = fmt::format("{}", rate), rounded = fmt::format("{:.4g}", rate);
  return whole == rounded ? whole : rounded + "-" + short_hash(whole);
}

// The search's runs have validation samples, so the default metric is a score on those.
results::Measure measure_for(const ComparisonDesign& design) {
  const std::string& metric = design.options.metric;
  return measure_of(analysis::parse_quantity(metric.empty() ? "test_loss" : metric));
}

bool scores_local_models(const ComparisonDesign& design) {
  return measure_for(design).samples == results::Samples::kLocalTest;
}

// The generalization gap has no direction, and needs both sets.
bool may_score_training_samples(const ComparisonDesign& design) {
  const results::Measure measure = measure_for(design);
  return measure.samples == results::Samples::kOther || measure.better == results::Better::kNeither;
}

const results::Groups kAnswerGroups = {"cluster", "evaluations", "node_evaluations",
                                       "phases",  "steps",       "work"};

ResultFile read_trial(const fs::path& path, results::Groups groups = kAnswerGroups) {
  const auto refuse = [&](const std::string& what) {
    base::refuse_file(path.string(), what + ", so the methods can't be compared",
                      "remove that method, or the cause, and then repeat the call with " +
                          std::string(base::spelled({"--retry-failed", "retry_failed=True"})));
  };
  if (!fs::exists(path)) refuse("this run couldn't start");
  ResultFile file = results::read_groups(path, std::move(groups));
  const std::string& reason = file.summary.reason;
  if (file.summary.status != results::Status::kDiverged &&
      !(file.summary.is_complete() && reason.empty()))
    refuse(fmt::format("this run has ended early ({})",
                       reason.empty() ? status_text(file.summary) : reason));
  return file;
}

RunCost cost_of(const ResultFile& file) {
  const analysis::Quantity bytes = analysis::parse_quantity("phases/bytes_sent:sum");
  return {file.summary.totals.simulated_seconds, quantity_of(file, bytes).value_or(results::kNone)};
}

RunCost average_cost(const Scenario& scenario, const ResultFile& file) {
  const sim::Cluster cluster = recorded_cluster(scenario, file), first = in_step(cluster, 0);
  const std::int64_t nanoseconds = average_nanoseconds(cluster);
  if (nanoseconds < 0)
    throw base::InputError(base::Problem{
        .key = "cluster.network",
        .what = "an exact average can't be timed on it, but all methods end with one"});
  const sim::CollectiveCost cost =
      first.server_bandwidth ? server_cost(first, first.message_size)
                             : all_reduce_cost(first, first.all_reduce, first.message_size);
  RunCost average{static_cast<double>(nanoseconds) / 1e9};
  for (base::NodeId node = 0; node < first.nodes; ++node)
    average.bytes += static_cast<double>(cost.with_copies(cost.bytes_of(node)).count);
  return average;
}

// Whether the run's last step is known to leave all nodes with the same model.
bool ends_together(const Scenario& scenario) {
  const scenarios::AlgorithmConfig& algorithm = algorithm_of(scenario, phases_run(scenario) - 1);
  const std::vector<sim::Exchange> last = rule_of(algorithm)->exchanges({.periodic = true});
  return std::holds_alternative<sim::Centralized::Config>(algorithm.rule) ||
         std::ranges::any_of(last, [](const sim::Exchange& one) {
           return one.exact && one.variables.has(sim::kModel) && one.slice.is_whole() &&
                  one.order == sim::Order::kAdaptThenCombine;
         });
}

// Returns the course's value at a step, or NaN.
double value_at(const analysis::Course& course, std::int64_t step) {
  const auto found = std::ranges::find(course.steps, step);
  return found == course.steps.end()
             ? results::kNone
             : course.values[static_cast<std::size_t>(found - course.steps.begin())];
}

// Returns the cost of stopping at each evaluation. `timing` may be the training.
std::vector<RunCost> costs_of(const Setting& setting, const Scenario& timed,
                              const ResultFile& training, const ResultFile& timing) {
  const auto course = [](const ResultFile& file, std::string_view name) {
    return course_of(file, analysis::parse_quantity(name));
  };
  const analysis::Course seconds = course(timing, "steps/simulated_time"),
                         bytes = course(timing, "steps/bytes_sent"),
                         averaged = course(training, analysis::kTimeWithAverage),
                         evaluated = course(training, "evaluations/simulated_time");
  std::optional<RunCost> average;
  std::vector<RunCost> costs;
  for (const std::int64_t step : evaluation_steps(setting)) {
    RunCost& cost = costs.emplace_back(
        step == setting.steps() ? cost_of(timing)
                                : RunCost{value_at(seconds, step), value_at(bytes, step)});
    if (value_at(averaged, step) > value_at(evaluated, step))
      cost.add(average ? *average : average.emplace(average_cost(timed, timing)));
  }
  return costs;
}

// The time of an average is linear in its size, roughly.
Overheads overheads_of(sim::Cluster cluster, double step_seconds, double waiting) {
  const auto steps = [&] {
    return static_cast<double>(average_nanoseconds(cluster)) / 1e9 / step_seconds;
  };
  const double whole = std::max(0.0, steps());
  cluster.message_size.count = std::max<std::int64_t>(1, cluster.message_size.count / 4);
  const double transfer = std::clamp((whole - steps()) * 4 / 3, 0.0, whole);
  return {whole - transfer, transfer, waiting};
}

}  // namespace

std::vector<TrialRun> trial_runs(const std::vector<Setting>& settings, TrialKind kind,
                                 const Seeds& seeds) {
  std::vector<TrialRun> runs;
  for (const Setting& setting : settings)
    for (const std::uint64_t seed : seeds) runs.push_back({setting, kind, seed});
  return runs;
}

ComparisonTrials::ComparisonTrials(const ComparisonDesign& design, fs::path folder,
                                   ExecuteTrials execute)
    : design_(design),
      folder_(std::move(folder)),
      cluster_folder_(folder_ / ("cluster-" + cluster_hash(design.base.cluster))),
      execute_(std::move(execute)) {
  Method plain = design.methods.front();
  Variant& first = plain.variants[plain.first_variant()];
  if (first.coupling == Coupling::kBoth) {  // its control can't be timed
    first.scenario.algorithm.control = {};
    for (scenarios::Phase& phase : first.scenario.phase)
      if (phase.algorithm) phase.algorithm->control = {};
  }
  const TrialRun whole{{&plain, plain.first_variant()}, TrialKind::kTiming, design.base.seed};
  const ResultFile file = read_trial(run({whole}).front());
  const auto steps = static_cast<double>(file.summary.totals.steps_done);
  length_ = {file.summary.totals.steps_done,
             static_cast<double>(file.steps.back().step) / file.steps.back().epoch};
  step_seconds_ = static_cast<double>(std::ranges::min(file.cluster.step_ns)) / 1e9;
  if (const std::vector<double>& factors = file.cluster.batch_factors.all; !factors.empty())
    step_seconds_ *=
        std::ranges::fold_left(factors, 0.0, std::plus()) / static_cast<double>(factors.size());
  overheads_ = overheads_of(recorded_cluster(first.scenario, file), step_seconds_,
                            file.summary.totals.simulated_seconds / (steps * step_seconds_) - 1);
  collective_ = collective_of(first.scenario, file);
  if (std::exchange(first.scenario.cluster.message_size, std::nullopt))  // it hides the buffers
    first.name += " model";
  has_buffers_ = read_trial(run({whole}).front()).cluster.buffer_bytes > 0;
  if (const auto* workload = std::get_if<scenarios::NetworkWorkload>(&design.base.workload)) {
    const std::int64_t samples =
        std::llround(length_.steps_per_epoch) * workload->batch_size * clients(design.base);
    const double flops = file.work.per_step.flops +
                         file.work.per_sample.flops * static_cast<double>(workload->batch_size);
    cores_per_run_ = static_cast<int>(
        std::clamp<double>(flops / kFlopsPerWorker, 1, nodes(design.base.topology)));
    run_bytes_ += kBytesPerParameter * static_cast<double>(file.work.parameters) *
                  static_cast<double>(clients(design.base));
    validation_samples_ = workload->validation_samples > 0
                              ? workload->validation_samples
                              : std::clamp<std::int64_t>(samples / 5, 1, kMaxValidationSamples);
  }
}

// Only the baseline's model was looked at.
bool ComparisonTrials::may_have_buffers(const Variant& variant) const {
  const auto model_of = [](const Scenario& scenario) {
    const auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
    return workload != nullptr ? std::optional(workload->model) : std::nullopt;
  };
  return has_buffers_ || model_of(variant.scenario) != model_of(design_.methods.front().scenario());
}

Scenario ComparisonTrials::scenario_for(const TrialRun& trial) const {
  const auto& [setting, kind, seed, collective] = trial;
  const Variant& variant = setting.variant();
  Scenario scenario = setting.length == 0 ? variant.scenario : stretched(setting, length_);
  scenario.name = setting.method->name;
  scenarios::RunConfig& run = scenario.run;
  if (kind == TrialKind::kTiming) {
    run.timing_only = true;
    scenario.output = {};
    if (collective) scenario.cluster.network.collective = *collective;
  } else if (variant.coupling == Coupling::kNone) {
    scenario.cluster = any_cluster(scenario.cluster);
  }
  if (setting.length == 0) return scenario;
  auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  if (workload != nullptr)
    workload->validation_samples = kind == TrialKind::kSearch ? validation_samples_ : 0;
  const std::int64_t interval = evaluation_steps(setting).front();
  run.record_every_steps = kind == TrialKind::kTiming ? interval : 1;
  if (kind == TrialKind::kTiming) return scenario;
  run.evaluate_every_epochs = 0;
  run.evaluate_every_steps = interval;
  run.evaluate_local_models =
      scores_local_models(design_) ? sim::LocalModels::kAlways : sim::LocalModels::kNever;
  const bool has_buffers = may_have_buffers(variant);
  const bool needs_training_samples =
      kind == TrialKind::kTest || has_buffers || may_score_training_samples(design_);
  if (workload != nullptr && !scenario.given.contains("run.train_samples_evaluated"))
    run.train_samples_evaluated = needs_training_samples ? kTrainSamplesEvaluated : 0;
  // DiLoCo can't do without new statistics, and they would be an advantage.
  if (has_buffers && run.train_samples_evaluated >= 2 && !scenario.given.contains(kStatisticsKey))
    run.batch_norm_statistics = scenarios::BatchNormStatistics::kRecompute;
  // The search reads no metrics of steps, but a control and estimates do.
  if (kind == TrialKind::kSearch && variant.coupling != Coupling::kBoth && interval > 2 &&
      run.estimates != scenarios::Estimates::kAlways) {
    run.record_every_steps = interval;
    run.measures_all_steps = false;
  }
  return scenario;
}

std::string ComparisonTrials::arm_of(const TrialRun& run) const {
  constexpr std::array kKinds = {"timing", "search", "fresh"};
  const Setting& setting = run.setting;
  const std::string library = run.collective ? fmt::format(" {}", name_of(*run.collective)) : "";
  const std::string prefix = file_prefix(setting.variant().name + library);
  if (setting.length == 0) return prefix + "-whole-timing";
  // Runs that evaluate more than usual can't share a name with those of another metric.
  const char* more = run.kind == TrialKind::kTiming ? ""
                     : scores_local_models(design_) ? "-local"
                     : run.kind == TrialKind::kSearch && !may_have_buffers(setting.variant()) &&
                             may_score_training_samples(design_)
                         ? "-train"
                         : "";
  return fmt::format("{}-{}-lr{}-{}{}", prefix, setting.length, rate_label(setting.rate),
                     kKinds.at(static_cast<std::size_t>(run.kind)), more);
}

fs::path ComparisonTrials::path_of(const TrialRun& run) const {
  const bool is_shared =
      run.kind != TrialKind::kTiming && run.setting.variant().coupling == Coupling::kNone;
  return (is_shared ? folder_ / "trainings" : cluster_folder_) /
         fmt::format("{},seed={}.h5", arm_of(run), run.seed);
}

void ComparisonTrials::execute(const std::vector<TrialRun>& runs, bool is_optional) {
  const fs::path directory = path_of(runs.front()).parent_path();
  TrialSweep next{{.file = directory / "trials.toml", .directory = directory}};
  next.sweep.is_retimed = directory != cluster_folder_;
  next.is_timing = runs.front().kind == TrialKind::kTiming;
  next.is_optional = is_optional;
  std::vector<std::string> names;
  std::vector<description::Table> documents;
  std::map<std::string, std::vector<std::uint64_t>> seeds;
  for (const TrialRun& run : runs) {
    const std::string arm = arm_of(run);
    seeds[arm].push_back(run.seed);
    if (!next.arms.emplace(arm, run.setting.method).second) continue;
    names.push_back(arm);
    documents.push_back(few_keys(scenario_for(run)));
  }
  const std::string source =
      (design_.file.empty() ? "" : design_.file + ": ") + runs.front().setting.method->name;
  next.sweep.base = derived_document(take_common(documents), source);
  description::Array arms;
  for (const std::string& name : names)
    arms.push_back(arm_table(name, documents[arms.size()], seed_axis(seeds[name])));
  next.sweep.document = derived_document(sweep_table("trial.toml", {}, std::move(arms)), source);
  execute_(next);
}

std::vector<fs::path> ComparisonTrials::run(const std::vector<TrialRun>& runs, bool is_optional) {
  std::vector<fs::path> paths;
  std::map<fs::path, std::vector<TrialRun>> missing;  // by folder
  for (const TrialRun& run : runs) {
    const fs::path& path = paths.emplace_back(path_of(run));
    if (!executed_.contains(path)) missing[path.parent_path()].push_back(run);
    if (run.kind != TrialKind::kTiming) trained_steps_.emplace(path, run.setting.length);
  }
  for (const std::vector<TrialRun>& some : missing | std::views::values) execute(some, is_optional);
  executed_.insert(paths.begin(), paths.end());
  return paths;
}

int ComparisonTrials::runs_at_once(int jobs) const {
  const double room = static_cast<double>(base::usable_memory()) / 2 / run_bytes_;
  return std::min(jobs / cores_per_run_, static_cast<int>(room));
}

std::pair<std::size_t, double> ComparisonTrials::effort() const {
  double lengths = 0;
  for (const auto& [path, steps] : trained_steps_)
    lengths += static_cast<double>(steps) / static_cast<double>(length_.steps);
  return {trained_steps_.size(), lengths};
}

Series ComparisonTrials::values_of(const ResultFile& file, const Setting& setting) {
  const std::vector<std::int64_t> steps = evaluation_steps(setting);
  if (!file.summary.is_complete()) return Series(steps.size(), results::kNone);
  if (criterion_.metric.column.empty()) {
    const Criterion criterion = criterion_of(design_.options, &file);
    const analysis::Quantity& metric = criterion.metric;
    if ((metric.group != "evaluations" && metric.group != "metrics") || metric.within ||
        metric.how != analysis::Reduction::kLast || measure_of(metric).units != "1")
      design_.options.reject("metric", fmt::format("found \"{}\"", design_.options.metric),
                             "expected the quality of the final model, such as test_accuracy");
    criterion_ = criterion;
  }
  const analysis::Course course = course_of(file, criterion_.metric);
  Series values;
  for (const std::int64_t step : steps) values.push_back(value_at(course, step));
  return values;
}

std::vector<TrialRun> ComparisonTrials::timing_runs(const Setting& setting) const {
  if (setting.variant().coupling == Coupling::kBoth) return {};
  Seeds seeds = design_.fresh_seeds();
  if (!has_random_times(setting.variant())) seeds.resize(1);
  return trial_runs({setting}, TrialKind::kTiming, seeds);
}

// The user hasn't asked for a built-in method's other candidates, so they mustn't end the
// comparison.
double ComparisonTrials::least_seconds(const Setting& setting) {
  if (setting.variant().coupling == Coupling::kBoth)
    return static_cast<double>(setting.length) * step_seconds_;
  if (seconds_.contains(setting)) return seconds_.at(setting);
  const Method& method = *setting.method;
  const bool is_optional = method.is_built_in && setting.index != method.first_variant();
  try {
    const std::vector<fs::path> paths = run(timing_runs(setting), is_optional);
    double sum = 0;
    for (const fs::path& path : paths | std::views::reverse) {
      const ResultFile file = read_trial(path, {});
      sum += file.summary.totals.simulated_seconds;
      timing_notes_[method.name] = file.notes;
    }
    return seconds_[setting] = sum / static_cast<double>(paths.size());
  } catch (const base::InputError&) {
    if (!is_optional) throw;
    note_untried(setting);
    return seconds_[setting] = INFINITY;
  }
}

RunCost ComparisonTrials::full_cost(const Setting& setting) {
  const Scenario& scenario = setting.variant().scenario;
  const std::vector<fs::path> paths = setting.variant().coupling == Coupling::kBoth
                                          ? run({{setting, TrialKind::kSearch, design_.base.seed}})
                                          : run(timing_runs(setting));
  RunCost mean;
  for (const fs::path& path : paths) {
    const ResultFile file = read_trial(path);
    // A run that has diverged stands for a whole one.
    const double share =
        static_cast<double>(setting.steps()) / static_cast<double>(paths.size()) /
        static_cast<double>(std::max<std::int64_t>(1, file.summary.totals.steps_done));
    mean.add(cost_of(file), share);
    if (!ends_together(scenario) && !evaluates_one_node(scenario))
      mean.add(average_cost(scenario, file), 1 / static_cast<double>(paths.size()));
  }
  return mean;
}

std::vector<Series> ComparisonTrials::scores(const std::vector<Setting>& settings,
                                             const Seeds& seeds) {
  const std::vector<TrialRun> runs = trial_runs(settings, TrialKind::kSearch, seeds);
  // Accumulation may leave a phase without steps, or a shard without a batch.
  const auto is_optional = [](const TrialRun& one) {
    return one.setting.variant().accumulation > 1;
  };
  const auto is_open = [&](const TrialRun& one) {
    return is_optional(one) && !executed_.contains(path_of(one));
  };
  run(runs | std::views::filter(std::not_fn(is_optional)) | std::ranges::to<std::vector>());
  base::AllProblems().of(
      [&] { run(runs | std::views::filter(is_open) | std::ranges::to<std::vector>(), true); });
  std::vector<Series> all;
  for (const TrialRun& one : runs) try {
      run({one}, true);
      all.push_back(scores_of(one));
    } catch (const base::InputError&) {
      if (!is_optional(one)) throw;
      note_untried(one.setting);
      executed_.insert(path_of(one));
      all.push_back(scores_[path_of(one)] =
                        Series(evaluation_steps(one.setting).size(), -INFINITY));
    }
  return all;
}

void ComparisonTrials::note_untried(const Setting& setting) {
  const std::string note =
      fmt::format("{} doesn't run with {} and {} steps in this scenario, so that wasn't tried.",
                  setting.method->name, tuned_text(setting), setting.steps());
  if (!std::ranges::contains(notes_, note)) notes_.push_back(note);
}

const Series& ComparisonTrials::scores_of(const TrialRun& run) {
  const fs::path path = path_of(run);
  if (scores_.contains(path)) return scores_.at(path);
  results::Groups groups =
      analysis::groups_of({design_.options.metric}).value_or(results::Groups());
  groups.insert("evaluations");
  Series values = values_of(read_trial(path, groups), run.setting);
  for (double& value : values) value = std::isfinite(value) ? criterion_.sign() * value : -INFINITY;
  return scores_[path] = std::move(values);
}

bool ComparisonTrials::stays_at_chance(const Setting& setting) {
  return analysis::stays_at_chance(
      read_trial(path_of({setting, TrialKind::kSearch, design_.base.seed})));
}

Measured ComparisonTrials::measure(const Setting& setting, const Seeds& seeds) {
  const Variant& variant = setting.variant();
  const bool is_shared = variant.coupling == Coupling::kNone;
  const std::vector<fs::path> trained = run(trial_runs({setting}, TrialKind::kTest, seeds));
  const std::vector<fs::path> timed =
      is_shared ? run(trial_runs({setting}, TrialKind::kTiming, seeds)) : trained;
  Measured measured{.costs = std::vector<RunCost>(evaluation_steps(setting).size())};
  for (std::size_t s = 0; s < seeds.size(); ++s) {
    results::Groups groups = kAnswerGroups;
    groups.merge(analysis::groups_of({design_.options.metric}).value_or(results::Groups()));
    const ResultFile training = read_trial(trained[s], groups), timing = read_trial(timed[s]);
    if (!std::isfinite(measured.values.emplace_back(values_of(training, setting)).back())) continue;
    const std::vector<RunCost> costs = costs_of(setting, variant.scenario, training, timing);
    for (std::size_t i = 0; i < costs.size(); ++i)
      measured.costs[i].add(costs[i], 1 / static_cast<double>(seeds.size()));
    if (s > 0) continue;
    for (const RunCost& cost : costs) measured.first_seconds.push_back(cost.seconds);
    measured.notes = training.notes;
    if (!variant.scenario.given.contains(kStatisticsKey))  // the buffers may be others
      std::erase_if(measured.notes, [](auto& note) { return note.key == kStatisticsKey; });
    if (!is_shared) continue;
    // This training ran on another cluster.
    std::erase_if(measured.notes, [](auto& note) { return note.kind == base::NoteKind::kTimes; });
    measured.notes.append_range(timing.notes);
  }
  return measured;
}

std::optional<double> ComparisonTrials::seconds_with(sim::AllReduce collective,
                                                     const Setting& setting, std::size_t stop) try {
  const TrialRun timing{setting, TrialKind::kTiming, design_.fresh_seeds().front(), collective};
  const ResultFile training = read_trial(path_of({setting, TrialKind::kTest, timing.seed}));
  return costs_of(setting, scenario_for(timing), training,
                  read_trial(run({timing}, true).front()))[stop]
      .seconds;
} catch (const base::InputError&) {
  return std::nullopt;
}

Scenario ComparisonTrials::scenario_of(const Setting& setting, std::size_t stop) const {
  Scenario scenario = scenario_for({setting, TrialKind::kTest, 0});
  scenario.cluster = setting.variant().scenario.cluster;
  scenario.seed = design_.fresh_seeds().front();
  // Only the run knows the caller's optimizer and data, and whether its buffers are statistics.
  const ResultFile file = read_trial(path_of({setting, TrialKind::kTest, scenario.seed}), {});
  const Scenario stored = StoredRun(file).scenario();
  scenario.optimizer = stored.optimizer;
  if (auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
      workload != nullptr && std::holds_alternative<models::GivenData>(workload->dataset))
    workload->dataset = std::get<scenarios::NetworkWorkload>(stored.workload).dataset;
  if (std::ranges::contains(file.notes, kStatisticsKey, &base::Note::key))
    scenario.run.batch_norm_statistics = scenarios::BatchNormStatistics::kAverage;
  if (const std::int64_t steps = evaluation_steps(setting)[stop]; steps < setting.steps())
    scenario.run.stop_when.steps = steps;
  return scenario;
}

std::vector<base::Note> ComparisonTrials::timing_notes(const Method& method) const {
  return timing_notes_.contains(method.name) ? timing_notes_.at(method.name)
                                             : std::vector<base::Note>();
}

}  // namespace consim::run
