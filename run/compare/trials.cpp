#include "run/compare/trials.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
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

constexpr std::int64_t kCurvePoints = 10;
constexpr std::int64_t kMaxValidationSamples = 5000;
constexpr double kBytesPerParameter = 32;  // of each node: its model, optimizer and messages
constexpr double kFlopsPerWorker = 2e7;    // of a gradient; with fewer, workers wait for each other

std::string short_hash(const std::string& text) {
  base::Hash64 hash;
  hash.add_bytes(text.data(), text.size());
  return fmt::format("{:08x}", hash.value() >> 32);
}

// The name of a point with axes isn't one for an arm, and it may be too long.
std::string file_prefix(const std::string& name) {
  constexpr std::size_t kLongest = 22;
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
bool has_random_times(const Method& method) {
  const scenarios::ClusterConfig& cluster = method.scenario.cluster;
  return method.coupling != Coupling::kNone || draws_graphs(method.scenario) ||
         changes_key(cluster, description::Affects::kRandomTime) ||
         (cluster.step_time && !std::holds_alternative<sim::Constant>(cluster.step_time->spread));
}

std::string rate_label(double rate) {
  const std::string whole = fmt::format("{}", rate), rounded = fmt::format("{:.4g}", rate);
  return whole == rounded ? whole : rounded + "-" + short_hash(whole);
}

// By default, it reads all that the answer needs.
ResultFile read_trial(const fs::path& path,
                      results::Groups groups = {"cluster", "evaluations", "node_evaluations",
                                                "phases", "steps", "work"}) {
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

// Whether the folder has this training, with any seed, as a run that recorded every step.
bool has_all_steps(const fs::path& path) {
  const std::string name = path.filename(), arm = name.substr(0, name.rfind('=') + 1);
  std::error_code absent;
  for (const fs::path& other : fs::directory_iterator(path.parent_path(), absent))
    if (other.extension() == ".h5" && other.filename().string().starts_with(arm))
      return StoredRun(results::read_description(other)).scenario().run.record_every_steps == 1;
  return false;
}

std::vector<TrialRun> timed_with(const Method& method, std::int64_t steps,
                                 const std::vector<std::uint64_t>& seeds) {
  const double rate = method.scenario.optimizer.learning_rate.peak;
  return trial_runs(method, TrialKind::kTiming, steps, {rate}, seeds);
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

bool ends_apart(const ResultFile& training) {
  return quantity_of(training, analysis::parse_quantity(analysis::kTimeWithAverage)) >
         quantity_of(training, analysis::parse_quantity("evaluations/simulated_time"));
}

// Adds one seed's share of the curve, without the untrained model. `timing` may be the training.
void add_to_curve(Measured& measured, const analysis::Course& course, const ResultFile& timing,
                  double last_seconds, double share) {
  const std::size_t first = !course.steps.empty() && course.steps.front() == 0 ? 1 : 0;
  const std::size_t points = course.steps.size() - first;
  measured.curve_seconds.resize(points);
  measured.curve_values.resize(points);
  for (std::size_t i = 0; i < points; ++i) {
    const auto row = std::ranges::lower_bound(timing.steps, course.steps[first + i], {},
                                              &results::StepRow::step);
    const bool is_last = i + 1 == points || row == timing.steps.end();
    measured.curve_seconds[i] += share * (is_last ? last_seconds : row->simulated_time);
    measured.curve_values[i] += share * course.values[first + i];
  }
}

}  // namespace

std::vector<TrialRun> trial_runs(const Method& method, TrialKind kind, std::int64_t steps,
                                 const std::vector<double>& rates,
                                 const std::vector<std::uint64_t>& seeds) {
  std::vector<TrialRun> runs;
  for (const double rate : rates)
    for (const std::uint64_t seed : seeds) runs.push_back({&method, kind, steps, rate, seed});
  return runs;
}

ComparisonTrials::ComparisonTrials(const ComparisonDesign& design, fs::path folder,
                                   ExecuteTrials execute)
    : design_(design),
      folder_(std::move(folder)),
      cluster_folder_(folder_ /
                      ("cluster-" + short_hash(scenarios::value_of(design.base, "cluster")))),
      execute_(std::move(execute)) {
  Method plain = design.methods.front();
  if (plain.coupling == Coupling::kBoth) {  // its control can't be timed
    plain.scenario.algorithm.control = {};
    for (scenarios::Phase& phase : plain.scenario.phase)
      if (phase.algorithm) phase.algorithm->control = {};
  }
  const ResultFile file = read_trial(run(timed_with(plain, 0, {design.base.seed})).front());
  const auto steps = static_cast<double>(file.summary.totals.steps_done);
  length_ = {file.summary.totals.steps_done,
             static_cast<double>(file.steps.back().step) / file.steps.back().epoch};
  step_seconds_ = static_cast<double>(std::ranges::min(file.cluster.step_ns)) / 1e9;
  if (const std::vector<double>& factors = file.cluster.batch_factors.all; !factors.empty())
    step_seconds_ *=
        std::ranges::fold_left(factors, 0.0, std::plus()) / static_cast<double>(factors.size());
  ratio_ = file.summary.totals.simulated_seconds / (steps * step_seconds_) - 1;
  collective_ = collective_of(plain.scenario, file);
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

Scenario ComparisonTrials::scenario_for(const TrialRun& trial) const {
  const auto& [method, kind, steps, rate, seed] = trial;
  Scenario scenario = steps == 0 ? method->scenario : stretched(*method, length_, steps, rate);
  scenario.name = method->name;
  scenarios::RunConfig& run = scenario.run;
  if (kind == TrialKind::kTiming) {
    run.timing_only = true;
    scenario.output = {};
  } else if (method->coupling == Coupling::kNone) {
    scenario.cluster = any_cluster(scenario.cluster);
  }
  if (steps == 0) return scenario;
  if (auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload))
    workload->validation_samples = kind == TrialKind::kSearch ? validation_samples_ : 0;
  const std::int64_t interval = (steps + kCurvePoints - 1) / kCurvePoints;
  run.record_every_steps = kind == TrialKind::kTiming ? interval : 1;
  if (kind == TrialKind::kTiming) return scenario;
  run.evaluate_every_epochs = 0;
  run.evaluate_every_steps = kind == TrialKind::kTest ? interval : steps;
  if (const std::string& metric = design_.options.metric;
      metric.empty() ||
      measure_of(analysis::parse_quantity(metric)).samples != results::Samples::kLocalTest)
    run.evaluate_local_models = sim::LocalModels::kNever;
  // The search reads no metrics of steps, but a control and estimates do.
  if (kind == TrialKind::kSearch && method->coupling != Coupling::kBoth && interval > 2 &&
      run.estimates != scenarios::Estimates::kAlways && !has_all_steps(path_of(trial))) {
    run.record_every_steps = interval;
    run.measures_all_steps = false;
  }
  return scenario;
}

std::string ComparisonTrials::arm_of(const TrialRun& run) const {
  const std::string end = run.kind == TrialKind::kTiming
                              ? "timing"
                              : fmt::format("lr{}{}", rate_label(run.rate),
                                            run.kind == TrialKind::kTest ? "-test" : "");
  return fmt::format("{}-{}-{}", file_prefix(run.method->name),
                     run.steps == 0 ? "whole" : std::to_string(run.steps), end);
}

fs::path ComparisonTrials::path_of(const TrialRun& run) const {
  const bool is_shared = run.kind != TrialKind::kTiming && run.method->coupling == Coupling::kNone;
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
    if (!next.arms.emplace(arm, run.method).second) continue;
    names.push_back(arm);
    documents.push_back(few_keys(scenario_for(run)));
  }
  const std::string source =
      (design_.file.empty() ? "" : design_.file + ": ") + runs.front().method->name;
  next.sweep.base = derived_document(take_common(documents), source);
  description::Array arms;
  for (const std::string& name : names)
    arms.push_back(arm_table(name, documents[arms.size()], seed_axis(seeds[name])));
  next.sweep.document = derived_document(sweep_table("trial.toml", {}, std::move(arms)), source);
  execute_(next);
}

std::vector<fs::path> ComparisonTrials::run(const std::vector<TrialRun>& runs) {
  std::vector<fs::path> paths;
  std::vector<TrialRun> missing;
  for (const TrialRun& run : runs) {
    const fs::path& path = paths.emplace_back(path_of(run));
    if (!executed_.contains(path)) missing.push_back(run);
    if (run.kind != TrialKind::kTiming) trained_steps_.emplace(path, run.steps);
  }
  if (!missing.empty()) execute(missing);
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

double ComparisonTrials::value_of(const ResultFile& file) {
  if (!file.summary.is_complete()) return results::kNone;
  if (criterion_.metric.column.empty()) {
    const Criterion criterion = criterion_of(design_.options, &file);
    const analysis::Quantity& metric = criterion.metric;
    if ((metric.group != "evaluations" && metric.group != "metrics") || metric.within ||
        metric.how != analysis::Reduction::kLast || measure_of(metric).units != "1")
      design_.options.reject("metric", fmt::format("found \"{}\"", design_.options.metric),
                             "expected the quality of the final model, such as test_accuracy");
    criterion_ = criterion;
  }
  return quantity_of(file, criterion_.metric).value_or(results::kNone);
}

std::vector<TrialRun> ComparisonTrials::timing_runs(const Method& method, std::int64_t steps,
                                                    bool is_measured) const {
  if (is_measured ? method.coupling != Coupling::kNone : method.coupling == Coupling::kBoth)
    return {};
  std::vector<std::uint64_t> seeds = design_.fresh_seeds();
  if (!is_measured && !has_random_times(method)) seeds.resize(1);
  return timed_with(method, steps, seeds);
}

std::vector<fs::path> ComparisonTrials::timings(const Method& method, std::int64_t steps) {
  const auto paths = run(timing_runs(method, steps));
  timing_notes_[method.name] = read_trial(paths.front(), {}).notes;
  return paths;
}

double ComparisonTrials::least_seconds(const Method& method, std::int64_t steps) {
  if (method.coupling == Coupling::kBoth) return static_cast<double>(steps) * step_seconds_;
  const std::vector<fs::path> paths = timings(method, steps);
  double sum = 0;
  for (const fs::path& path : paths) sum += read_trial(path, {}).summary.totals.simulated_seconds;
  return sum / static_cast<double>(paths.size());
}

RunCost ComparisonTrials::full_cost(const Method& method, std::int64_t steps, double rate) {
  const std::vector<fs::path> paths =
      method.coupling == Coupling::kBoth
          ? run({{&method, TrialKind::kSearch, steps, rate, design_.base.seed}})
          : timings(method, steps);
  RunCost mean;
  for (const fs::path& path : paths) {
    const ResultFile file = read_trial(path);
    // A run that has diverged stands for a whole one.
    const double share =
        static_cast<double>(steps) / static_cast<double>(paths.size()) /
        static_cast<double>(std::max<std::int64_t>(1, file.summary.totals.steps_done));
    mean.add(cost_of(file), share);
    if (!ends_together(method.scenario) && !evaluates_one_node(method.scenario))
      mean.add(average_cost(method.scenario, file), 1 / static_cast<double>(paths.size()));
  }
  return mean;
}

std::vector<double> ComparisonTrials::scores(const Method& method, std::int64_t steps,
                                             const std::vector<double>& rates,
                                             const std::vector<std::uint64_t>& seeds) {
  const std::vector<TrialRun> runs = trial_runs(method, TrialKind::kSearch, steps, rates, seeds);
  run(runs);
  std::vector<double> all;
  for (const TrialRun& one : runs) all.push_back(score_of(one));
  return all;
}

double ComparisonTrials::score_of(const TrialRun& run) {
  const fs::path path = path_of(run);
  if (scores_.contains(path)) return scores_.at(path);
  results::Groups groups =
      analysis::groups_of({design_.options.metric}).value_or(results::Groups());
  groups.insert("evaluations");
  const double value = value_of(read_trial(path, groups));
  return scores_[path] = std::isfinite(value) ? criterion_.sign() * value : -INFINITY;
}

bool ComparisonTrials::stays_at_chance(const Method& method, std::int64_t steps, double rate) {
  return analysis::stays_at_chance(
      read_trial(path_of({&method, TrialKind::kSearch, steps, rate, design_.base.seed})));
}

Measured ComparisonTrials::measure(const Method& method, std::int64_t steps, double rate) {
  const std::vector<std::uint64_t> seeds = design_.fresh_seeds();
  const std::vector<fs::path> trained =
      run(trial_runs(method, TrialKind::kTest, steps, {rate}, seeds));
  const std::vector<fs::path> timed =
      method.coupling != Coupling::kNone ? trained : run(timing_runs(method, steps, true));
  const double share = 1 / static_cast<double>(seeds.size());
  Measured measured{steps, rate};
  for (std::size_t s = 0; s < seeds.size(); ++s) {
    const ResultFile training = read_trial(trained[s]), timing = read_trial(timed[s]);
    measured.values.push_back(value_of(training));
    if (!std::isfinite(measured.values.back())) continue;
    RunCost own = cost_of(timing);
    if (ends_apart(training)) own.add(average_cost(method.scenario, timing));
    measured.cost.add(own, share);
    add_to_curve(measured, course_of(training, criterion_.metric), timing, own.seconds, share);
    if (s > 0) continue;
    measured.first_seconds = own.seconds;
    measured.notes = training.notes;
    if (method.coupling != Coupling::kNone) continue;
    // This training ran on another cluster.
    std::erase_if(measured.notes, [](auto& note) { return note.kind == base::NoteKind::kTimes; });
    measured.notes.insert(measured.notes.end(), timing.notes.begin(), timing.notes.end());
  }
  return measured;
}

Scenario ComparisonTrials::scenario_of(const Method& method, const Measured& measured) const {
  Scenario scenario = scenario_for({&method, TrialKind::kTest, measured.steps, measured.rate, 0});
  scenario.cluster = method.scenario.cluster;
  scenario.seed = design_.fresh_seeds().front();
  return scenario;
}

std::vector<base::Note> ComparisonTrials::timing_notes(const Method& method) const {
  return timing_notes_.contains(method.name) ? timing_notes_.at(method.name)
                                             : std::vector<base::Note>();
}

}  // namespace consim::run
