#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "analysis/svg.h"
#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "apps/terminal/progress.h"
#include "apps/terminal/terminal.h"
#include "base/cores.h"
#include "base/errors.h"
#include "base/printable.h"
#include "base/quantity.h"
#include "base/stop_request.h"
#include "run/batch/halving.h"
#include "run/batch/plan.h"
#include "run/batch/tuning.h"
#include "run/forecast.h"
#include "run/notes/note_sink.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/sweep.h"

namespace consim::apps {
namespace {

// Global, because a signal handler can access nothing else.
std::atomic<bool> g_stop_trial = false;
std::atomic<int> g_trial_signal = 0;

void stop_trial_on_signal(int signal) {
  g_trial_signal = signal;
  g_stop_trial = true;
}

struct EstimateOptions {
  std::vector<std::string> files;
  int threads = base::usable_cores();
  std::string device = "auto";
  bool json = false;
  std::vector<std::string> overrides;
  std::vector<std::string> only;
};

/// Runs that differ only in their seeds.
struct Kind {
  std::string name;
  scenarios::Scenario scenario;
  std::int64_t runs = 1;
  double part = 1;           ///< mean fraction of steps run; halving stops most trials early
  double saved_runs = 0;     ///< number of runs' worth of steps that other runs train for these
  run::Forecast needs = {};  ///< per run
};

// `saved` is run::saved_fractions() of the points.
void add_kinds(std::vector<scenarios::SweepPoint> points, const std::vector<double>& saved,
               std::vector<Kind>& kinds) {
  const std::size_t first = kinds.size();
  for (std::size_t i = 0; i < points.size(); ++i) {
    scenarios::SweepPoint& point = points[i];
    const auto same =
        std::find_if(kinds.begin() + static_cast<std::ptrdiff_t>(first), kinds.end(),
                     [&](const Kind& kind) { return kind.name == point.name_without_seed; });
    Kind& kind =
        same != kinds.end()
            ? *same
            : kinds.emplace_back(Kind{point.name_without_seed, std::move(point.scenario), 0});
    ++kind.runs;
    kind.saved_runs += saved[i];
  }
}

void add_trials(const scenarios::Trials& trials, std::vector<Kind>& kinds) {
  const std::map<std::string, std::size_t> counts = run::values_tried(trials);
  std::map<std::string, double> parts;
  for (const scenarios::SweepPoint& point : trials.points) {
    const std::size_t values = counts.at(point.tunes);
    parts[point.name_without_seed] =
        trials.halving.whole_runs(values) / static_cast<double>(values);
  }
  const std::size_t first = kinds.size();
  add_kinds(trials.points, std::vector<double>(trials.points.size()), kinds);
  for (std::size_t i = first; i < kinds.size(); ++i) kinds[i].part = parts.at(kinds[i].name);
}

std::vector<Kind> kinds_of(const EstimateOptions& options) {
  const std::filesystem::path here = std::filesystem::current_path();  // nothing is written
  std::vector<Kind> kinds;
  for (const std::string& file : options.files) {
    if (scenarios::file_kind(file) != scenarios::FileKind::kSweep) {
      scenarios::Scenario scenario = as_single_run(load_any(file, options.overrides));
      if (!options.only.empty())
        reject_option("--only", file + " is not a sweep", "expected only sweep files");
      kinds.push_back({scenario.name, scenario});
      continue;
    }
    const scenarios::SweepRequest request{
        .file = file, .directory = here, .overrides = options.overrides, .only = options.only};
    const scenarios::Trials trials = scenarios::load_trials(request);
    run::require_number(trials);
    add_trials(trials, kinds);
    std::vector<std::string> notes;
    run::Batch batch = run::plan_batch(scenarios::load_sweep(request, &notes), {.replace = true});
    check_points(batch);  // report errors before measuring anything
    const std::vector<double> saved = saved_fractions(batch);
    add_kinds(std::move(batch.points), saved, kinds);
    print_notes(notes);
  }
  return kinds;
}

std::string core_time_text(double core_seconds) {
  return core_seconds < 3600 ? fmt::format("{:.3g} core minutes", core_seconds / 60)
                             : fmt::format("{:.3g} core hours", core_seconds / 3600);
}

void print_kind(const Kind& kind, std::size_t width) {
  print_line(fmt::format("{:<{}}  {:>4}  {:>9}  {:>8}  {:>8}", base::printable(kind.name), width,
                         kind.runs, clock_text(kind.needs.seconds),
                         base::bytes_text(static_cast<double>(kind.needs.memory)),
                         base::bytes_text(static_cast<double>(kind.needs.disk))));
}

/// Totals over all runs.
struct Total {
  std::int64_t runs = 0;
  double seconds = 0;
  double saved_seconds = 0;  ///< the part of `seconds` that shared phases save
  double disk = 0;
};

Total total_of(const std::vector<Kind>& kinds) {
  Total total;
  for (const Kind& kind : kinds) {
    total.runs += kind.runs;
    total.seconds += static_cast<double>(kind.runs) * kind.needs.seconds;
    total.saved_seconds += kind.saved_runs * kind.needs.seconds;
    total.disk += static_cast<double>(kind.runs * kind.needs.disk);
  }
  return total;
}

void print_total(const Total& total, int threads) {
  print_line(fmt::format("{} {}: {} with {} {}, {}, {} of disk", total.runs,
                         total.runs == 1 ? "run" : "runs", clock_text(total.seconds), threads,
                         threads == 1 ? "thread" : "threads",
                         core_time_text(total.seconds * threads), base::bytes_text(total.disk)));
  if (total.saved_seconds == 0) return;
  const double seconds = total.seconds - total.saved_seconds;
  print_line(fmt::format("consim batch trains shared phases only once: {}, {}", clock_text(seconds),
                         core_time_text(seconds * threads)));
}

Json to_json(const std::vector<Kind>& kinds, int threads) {
  const Total total = total_of(kinds);
  Json object;
  object["threads"] = threads;
  object["runs"] = total.runs;
  object["seconds"] = total.seconds;
  object["saved_seconds"] = total.saved_seconds;
  object["disk"] = total.disk;
  Json list = Json::array();
  for (const Kind& kind : kinds)
    list.push_back({{"name", kind.name},
                    {"runs", kind.runs},
                    {"steps", kind.needs.steps},
                    {"seconds", kind.needs.seconds},
                    {"memory", kind.needs.memory},
                    {"budget", kind.needs.budget},
                    {"disk", kind.needs.disk}});
  object["kinds"] = list;
  return object;
}

int estimate(const EstimateOptions& options) {
  std::vector<Kind> kinds = kinds_of(options);
  for (const int signal : base::kStopSignals)
    base::catch_unless_ignored(signal, stop_trial_on_signal);
  std::size_t width = 4;
  for (const Kind& kind : kinds) width = std::max(width, base::printable(kind.name).size());
  LiveText live;
  run::NoteSink notes(print_one_note);
  for (Kind& kind : kinds) {
    g_stop_trial = g_trial_signal != 0;
    if (isatty(STDERR_FILENO) == 1)
      live.draw({fitted({{"measuring " + kind.name, 0}}, room().columns)});
    kind.needs = run::forecast(kind.scenario, options.threads, options.device, g_stop_trial);
    kind.needs.seconds *= kind.part;
    live.clear();
    if (g_trial_signal != 0) return 128 + g_trial_signal;
    notes.add_all(kind.needs.notes);
    if (!options.json && &kind == &kinds.front())
      print_line(fmt::format("{:<{}}  runs  time each    memory      disk", "", width));
    if (!options.json) print_kind(kind, width);
    if (kind.needs.memory > kind.needs.budget)
      print_notes(
          {fmt::format("{} needs more than its memory budget of {}; see run.memory and run.scratch",
                       kind.name, base::bytes_text(static_cast<double>(kind.needs.budget)))});
    std::fflush(stdout);
  }
  if (options.json) {
    print_json(to_json(kinds, options.threads));
    return kDone;
  }
  print_total(total_of(kinds), options.threads);
  return kDone;
}

}  // namespace

Command estimate_command(CLI::App& program) {
  const auto options = std::make_shared<EstimateOptions>();
  CLI::App* app = program.add_subcommand(
      "estimate", "Estimate the time, memory and disk space of runs by running each briefly");
  app->add_option("files", options->files, "scenario files and sweep files")->required();
  add_sweep_options(*app, options->overrides, options->only);
  app->add_option("--threads", options->threads,
                  "number of threads per run (default: number of cores)")
      ->check(CLI::Range(1, 1024));
  add_device_option(*app, options->device);
  app->add_flag("--json", options->json, "print one JSON object");
  app->footer(
      "Each run is trained for two seconds or a few steps, in a temporary folder. Runs that\n"
      "differ only in their seeds are measured once. If the nodes take over 1 GiB, their memory "
      "is\n"
      "computed instead of allocated, and the time is extrapolated from one gradient.\n\n"
      "Example:\n"
      "  consim estimate quickstart topology-study");
  return {app, [options] { return estimate(*options); }};
}

}  // namespace consim::apps
