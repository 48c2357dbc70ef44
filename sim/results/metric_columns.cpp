#include "sim/results/metric_columns.h"

#include <set>

namespace consim::results {

bool has_logged_metrics(const ResultFile& file) { return file.scenario.contains("\n[script]\n"); }

std::vector<MetricColumn> metric_columns(const std::vector<std::string>& metrics, bool are_logged) {
  std::vector<MetricColumn> columns;
  std::set<std::string> taken;
  const auto add = [&](const std::string& prefix, const std::string& suffix, auto member) {
    for (std::size_t k = 0; k < metrics.size(); ++k) {
      const std::string name = (are_logged ? "" : prefix + "_").append(metrics[k]).append(suffix);
      if (taken.insert(name).second) columns.push_back({name, prefix + suffix, member, k});
    }
  };
  add("test", "", &MetricRow::test);
  if (!are_logged) add("local_test", "_mean", &MetricRow::local_test_mean);
  add("local_test", "_min", &MetricRow::local_test_min);
  add("local_test", "_max", &MetricRow::local_test_max);
  if (!are_logged) add("local_test", "_weighted", &MetricRow::local_test_weighted);
  return columns;
}

std::vector<MetricColumn> metric_columns(const ResultFile& file) {
  return metric_columns(file.metrics, has_logged_metrics(file));
}

}  // namespace consim::results
