// Charges each step the compute time of its own mini-batch, if batches differ in shape.
//
//   Assembly parts = with_batch_times(scenario, assemble(scenario, output, "cpu"));
//   compute_time(parts.machine.cluster, node, step);      // longer for a batch of long texts
//
// The nominal step time t₀ of a device is that of the run's first batch. A batch that takes t on
// that device has the factor t / t₀. All factors are found before the first step, with one counted
// step for each shape, so they depend neither on the training nor on the number of threads. The
// result stores them (results::BatchFactors), so that it can be timed again without its data.
//
// * If samples have one shape, only short batches differ: the last one of a local epoch, or all of
//   a shard that is smaller than the batch size. One batch of each size is read.
// * Otherwise the run's batches are read in order. Reading stops after an epoch if they all have
//   one shape. It also stops after 65,536 batches or 1,024 shapes, and later steps repeat the
//   factors. None of this depends on the length of the run, so a run can be extended.
//
// A cluster.step_time, or a step time of each client, applies to every batch.
#pragma once

#include "run/assembly/assemble.h"

namespace consim::run {

/// Finds Machine::batch_factors, and applies them. Throws InputError if a step takes too long.
Assembly with_batch_times(const scenarios::Scenario& scenario, Assembly parts);

/// Makes the cluster's steps take Machine::batch_factors into account.
void apply_batch_factors(Assembly& parts);

}  // namespace consim::run
