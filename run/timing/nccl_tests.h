// Reads the output of all_reduce_perf from NVIDIA/nccl-tests.
//
//   #  Rank  0 Group  0 Pid 4711 on a device 0 [0x07] NVIDIA H100
//   #  Rank  1 Group  0 Pid 4712 on b device 0 [0x07] NVIDIA H100
//   #     size    count   type  redop  root   time  algbw  busbw #wrong   time  algbw  busbw #wrong
//      1048576   262144  float    sum    -1  100.0  10.49  10.49      0  100.0  10.49  10.49      0
//
// Columns are found by name, so the older layouts without `root` work too. Times are in
// microseconds, or in milliseconds in the first layout, whose first column is called `bytes`. We
// use the first time of each row, which is out of place. A file may hold several runs.
//
// Whatever precedes the header in its line is a launcher's prefix, such as a rank, a host or a
// timestamp. It is removed from the other lines too, where its numbers may differ.
//
//   if (const auto measured = read_nccl_tests("nccl.txt", text, 8))
//     measured->rows.front().overrides;  // {"topology.nodes=2", "cluster.message_size=1048576 B"}
//
// Throws InputError for damaged rows and for other collectives. O(bytes).
#pragma once

#include <optional>
#include <string>

#include "run/timing/measured_steps.h"

namespace consim::run {

/// Returns the time of each all-reduce, or nothing if the file has no header of nccl-tests. `nodes`
/// is the scenario's number of nodes, which applies if the file lists no ranks. The rows override
/// topology.nodes only if some run has another number.
std::optional<MeasuredSteps> read_nccl_tests(const std::string& path, const std::string& text,
                                             int nodes);

}  // namespace consim::run
