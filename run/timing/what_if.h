// Completes the explanation of a result (analysis/explanation.h) with what needs its scenario:
//
// * the time that is paid once, such as for FedAvg's first download;
// * whether a slow network starves an asynchronous algorithm, whose nodes never wait for it;
// * optionally, the time of the run without each of its largest causes (remedies.h).
//
//   explain_run(read_result("ring.h5"), true).what_if.front().saved_seconds;
//
// Every trial is one timing-only run. See retiming.h for errors, which only `what_if` can cause.
#pragma once

#include "analysis/explanation.h"
#include "sim/results/reader.h"

namespace consim::run {

analysis::Explanation explain_run(const results::ResultFile& file, bool what_if);

}  // namespace consim::run
