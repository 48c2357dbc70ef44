// Reads measured training step times from a CSV file or spreadsheet export.
//
//   topology.nodes,cluster.message_size,step_seconds
//   2,1 MB,0.0021
//
//   Nodes;Step time (ms);Comment
//   2;2,1;cold start
//
// Columns are recognized by name:
//
//   a scenario key      a setting that varies between measurements; its last part may suffice
//   step_seconds        the measured times; also "Step time (ms)", "ms per iteration", …
//   anything else       ignored, with a note
//
// base/table.h finds the header and the units.
//
//   const MeasuredSteps steps = read_measured_steps("steps.csv");
//   steps.rows.front().overrides;         // {"topology.nodes=2", "cluster.message_size=1 MB"}
//
// Throws InputError with line and column. O(bytes).
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace consim::run {

struct MeasuredStep {
  int line = 0;
  std::vector<std::string> overrides;  ///< key=value
  double seconds = 0;                  ///< positive
};

struct MeasuredSteps {
  std::string source;              ///< names the table in messages
  std::vector<MeasuredStep> rows;  ///< at least one
  std::string note;                ///< lists ignored columns; empty if there are none
  bool are_all_reduces = false;    ///< whether the times are of all-reduces alone, not of steps
};

/// Also reads the output of nccl-tests (nccl_tests.h), which needs the scenario's number of nodes.
MeasuredSteps read_measured_steps(const std::string& path, int nodes = 1);
/// Reads a table that is passed as text.
MeasuredSteps parse_measured_steps(const std::string& source, std::string_view text);

}  // namespace consim::run
