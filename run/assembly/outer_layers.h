// Finds the layers that Muon and Decoupled DiLoCo leave out, in the counted work of a step.
//
// An embedding is a layer whose weight the step looks up. The output layer is the last one to begin
// multiplying by its weights, so the order in which a model declares its layers doesn't matter.
//
//   const sim::Optimizer optimizer = with_outer_layers(sim::Muon{}, &learner);
//   std::get<sim::Muon>(optimizer).adamw_for;     // {"tokens.weight", "head.weight"}
#pragma once

#include "sim/algorithms/list.h"
#include "sim/learning/learner/learner.h"
#include "sim/learning/optimizers/optimizer.h"

namespace consim::run {

/// Resolves Muon's `adamw_for = "auto"`, if there is a learner. Throws InputError if the output
/// layer has several matrices, or if no matrix is left for Muon.
sim::Optimizer with_outer_layers(sim::Optimizer optimizer, const sim::Learner* learner);
/// Resolves Decoupled DiLoCo's `plain_average_for = "auto"`, if there is a learner.
sim::RuleConfig with_embeddings(sim::RuleConfig rule, const sim::Learner* learner);

}  // namespace consim::run
