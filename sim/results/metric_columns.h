// The names under which the user's metrics are shown. python/consim/_output/metric_names.py has the
// same.
//
//   column of /metrics     metrics={"f1": …}       consim.log(**{"val/loss": …})
//   test                   test_f1                 val/loss
//   local_test_mean        local_test_f1_mean
//   local_test_min         local_test_f1_min       val/loss_min
//   local_test_max         local_test_f1_max       val/loss_max
//   local_test_weighted    local_test_f1_weighted
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "sim/results/reader.h"

namespace consim::results {

/// One curve of one metric.
struct MetricColumn {
  std::string name;    ///< as it is shown
  std::string column;  ///< of /metrics
  std::vector<double> MetricRow::* member = nullptr;
  std::size_t index = 0;  ///< of the metric

  double of(const MetricRow& row) const {
    return index < (row.*member).size() ? (row.*member)[index] : kNone;
  }
};

/// Returns whether a result's metrics come from `consim.log`.
bool has_logged_metrics(const ResultFile& file);

/// Returns the curves in the order of the table above. Of two with the same name, the first is
/// kept.
std::vector<MetricColumn> metric_columns(const std::vector<std::string>& metrics, bool are_logged);
std::vector<MetricColumn> metric_columns(const ResultFile& file);

}  // namespace consim::results
