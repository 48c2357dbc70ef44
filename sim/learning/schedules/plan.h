// The steps of a run at which it records and evaluates.
//
// A Plan says which logical steps are recorded and evaluated. Steps count from 0; a row in the
// results is labeled with the number of completed steps, step + 1.
//
//   Plan plan{.steps = 400, .record_every = 10, .evaluate_every = 40};
//   plan.recorded(9);  plan.evaluated(39);  plan.evaluated(399);   // the last step is always both
#pragma once

#include <cstdint>

namespace consim::sim {

/// When the nodes' local models are evaluated, in addition to the averaged model.
enum class LocalModels : std::uint8_t { kNever, kEnd, kAlways };

/// Which gradient statistics are measured. kRecorded: only in recorded steps. kNorms: gradient
/// norms in every step. kSpread: also a GradientSpread every kProbeEvery steps, starting with the
/// first; for this, the nodes take turns computing two extra gradients of their mini-batch.
enum class Gradients : std::uint8_t { kRecorded, kNorms, kSpread };

/// Selects the gradient statistics from step `start` on.
struct WatchedGradients {
  std::int64_t start = 0;
  Gradients gradients = Gradients::kRecorded;
};

struct Plan {
  static constexpr std::int64_t kProbeEvery = 4;

  std::int64_t steps = 1;
  std::int64_t record_every = 1;
  std::int64_t evaluate_every = 0;  ///< 0: only at the end
  LocalModels local_models = LocalModels::kNever;
  bool before_mixing = false;      ///< also evaluate local models before mixing
  bool sharpness = false;          ///< evaluations measure the Hessian
  bool may_stop = false;           ///< early stopping is enabled
  bool measures_all_steps = true;  ///< false: only those that measured() names
  /// If > 0, the models of this many clients take the place of the nodes' local models in the
  /// summary of an evaluation (client_models.h).
  int evaluated_clients = 0;

  bool last(std::int64_t step) const { return step + 1 == steps; }
  bool recorded(std::int64_t step) const {
    return (step + 1) % record_every == 0 || last(step) || (may_stop && evaluated(step));
  }
  bool evaluated(std::int64_t step) const {
    return (evaluate_every > 0 && (step + 1) % evaluate_every == 0) || last(step);
  }
  /// Whether the step's parameters are measured. A recorded step needs the mean of the step before
  /// it for its update norm.
  bool measured(std::int64_t step) const {
    return measures_all_steps || recorded(step) || evaluated(step) || recorded(step + 1);
  }
  bool evaluated_locally(std::int64_t step) const {
    if (local_models == LocalModels::kNever) return false;
    const bool any_evaluation = local_models == LocalModels::kAlways || may_stop;
    return any_evaluation ? evaluated(step) : last(step);
  }
  bool evaluates_clients(std::int64_t step) const {
    return evaluated_clients > 0 && evaluated_locally(step);
  }
};

}  // namespace consim::sim
