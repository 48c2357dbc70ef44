// Compares simulated step times with measured ones, and fits keys of a cluster to them.
//
//   const Calibration found = calibrate(scenario, read_measured_steps("steps.csv"),
//                                       {.keys = {"cluster.network.bandwidth"}});
//   found.keys.front().fitted;             // "16 Gbit/s"
//
// The fit starts from the values in the scenario or its profiles, and minimizes the sum of
// log²(simulated / measured). A step's time is the mean over all steps but the first, which may
// wait for an initial parameter average. No model is trained.
//
// Errors: InputError for a key that can't be fitted, or that the times of nccl-tests or of a server
// don't determine, and for a measurement whose keys are invalid.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "run/assembly/machine.h"
#include "run/timing/measured_steps.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// Loads the user's scenario with these overrides after the user's own.
using ScenarioLoader = std::function<scenarios::Scenario(const std::vector<std::string>&)>;

struct CalibrationOptions {
  std::vector<std::string> keys = {};  ///< keys of [cluster] to fit; empty: only compare
  std::string keys_name = "fit";       ///< names `keys` in messages
  std::string file = "scenario";       ///< names the scenario in messages
  /// Builds the learner whose work is counted. The default is make_task().
  std::function<Task(const scenarios::Scenario&)> make = {};
  /// Gives a measurement's keys the effect of `--set`, so that defaults can follow from them.
  /// Without it, they override the resolved scenario.
  ScenarioLoader load = {};
};

struct FittedKey {
  std::string key, initial, fitted;
  double error = 0;  ///< relative standard error; infinite if it is unknown
};

struct Calibration {
  std::vector<FittedKey> keys;
  std::vector<double> differences;  ///< (simulated − measured) / measured, for each measurement
  std::string scenario;             ///< the scenario with the fitted values, as TOML
  std::vector<std::string> notes;   ///< on keys that the measurements don't determine
};

/// Returns the overrides without which the scenario is invalid: none, or those of the first
/// measurement. `read` is only called in that case.
std::vector<std::string> needed_overrides(const ScenarioLoader& load,
                                          const std::function<MeasuredSteps()>& read);

Calibration calibrate(scenarios::Scenario scenario, const MeasuredSteps& measured,
                      const CalibrationOptions& options);

}  // namespace consim::run
