// A wide-area network, given by matrices of latency and bandwidth between regions.
//
//   [cluster.network]
//   sharing = "flows"
//   fabric = { kind = "regions", latency = "ping.csv", latency_unit = "ms", round_trip = true }
//
// Entry (i, j) applies to messages from region i to region j, and the diagonal to messages between
// two hosts of one region. On an idle network, m bytes take
//
//   latency(i, j) + m / min(bandwidth(i, j), the limits of the HostLink).
//
// Messages never take a detour through a third region. They share the ports of their hosts and,
// with `shared`, also bandwidth(i, j) for i ≠ j.
//
// A matrix is a file or a list of rows, in a layout of docs/input-files.md. Names of regions
// are matched regardless of order and letter case. Plain numbers take their unit from a key, a
// title or the header. An entry is missing if it is empty, "N/A", −1 or a bandwidth of 0. On the
// diagonal, the HostLink then applies. Elsewhere, the opposite direction applies, with a note, as
// it does for a latency of 0.
//
// Errors: a table of another shape, a number without a unit, and two regions that hold hosts but
// have no value in either direction.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"

namespace consim::sim {

/// A matrix as the scenario gives it: either a file or the text of each entry.
struct RegionMatrix {
  std::string path = {};
  std::vector<std::vector<std::string>> rows = {};
  bool operator==(const RegionMatrix&) const = default;
};

struct RegionFabric {
  std::optional<RegionMatrix> latency = {}, bandwidth = {};
  std::optional<std::string> latency_unit = {}, bandwidth_unit = {};
  bool round_trip = false;                  ///< whether the latencies must be halved
  bool shared = false;                      ///< whether concurrent messages share a bandwidth
  std::vector<int> placement = {};          ///< region of each host; empty: consecutive blocks
  std::vector<std::string> placed_in = {};  ///< the same by name, if it was given so

  int regions = 0;  ///< this and the following are derived from the matrices
  /// Row-major one-way latencies and bandwidths. A missing value means that the HostLink applies.
  std::vector<std::optional<double>> nanoseconds = {}, bytes_per_second = {};
  std::vector<std::string> notes = {};
  std::vector<std::string> names = {};  ///< empty if the regions are only numbered

  /// Returns the entries of a row-major matrix that are between regions with hosts.
  std::vector<std::optional<double>> used(const std::vector<std::optional<double>>& all) const;

  bool operator==(const RegionFabric&) const = default;
  static description::Part<RegionFabric> part();
};

}  // namespace consim::sim
