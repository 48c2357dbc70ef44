// Executes a sweep that a study or a comparison has generated, as one stage of its work.
//
//   const int code = execute_stage({study.sweep(), is_noise}, {.jobs = 2}, notes);
#pragma once

#include <functional>
#include <string>

#include "apps/batch/jobs.h"
#include "run/answers/criterion.h"
#include "run/batch/tuned_batch.h"

namespace consim::apps {

struct Stage {
  const scenarios::SweepRequest& sweep;
  std::function<bool(const base::Note& note)> is_noise;
  bool is_quiet = false;                      ///< neither complete runs nor their notes get a line
  std::function<void()> before_runs = [] {};  ///< is called once the sweep fits its folder
  Headline* headline = nullptr;               ///< as in BatchOptions
};

run::TunedBatch plan_stage(const Stage& stage, const JobOptions& work, NotePrinter& notes);
/// Returns the exit code. Every process waits for all runs, since the next stage follows from them.
int execute_stage(const Stage& stage, const JobOptions& work, NotePrinter& notes);

/// Adds --metric, --goal and --tolerance.
void add_criterion_options(CLI::App& app, run::CriterionOptions& options);

}  // namespace consim::apps
