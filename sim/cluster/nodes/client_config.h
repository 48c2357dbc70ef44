// The table [cluster.client_speeds]: the step time and the link of each client.
//
// Each property is one value for all clients, a list with one per client, or a distribution that is
// drawn once per client, as a function of (seed, property, client). A table file can give them too:
//
//   client;Step time (s);Latency (ms);Download (Mbit/s);Upload (Mbit/s)
//   0;1,5;40;20;5
//
//   ClientProperties phones{.step_time = {{2s}, LogNormal{0.5}}};   // the median is 2 s
//
// sim/cluster/client_speeds.h says what the values mean.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "base/quantity.h"
#include "base/time.h"
#include "sim/cluster/nodes/distribution.h"

namespace consim::sim {

/// With a distribution, `values` has its median, mean or minimum, or both bounds of a uniform one.
template <class Value>
struct PerClient {
  std::vector<Value> values = {};  ///< empty if the property isn't given
  Distribution spread = Constant{};
  bool operator==(const PerClient&) const = default;

  bool any() const { return !values.empty(); }
};

struct ClientProperties {
  PerClient<base::Duration> step_time = {}, latency = {};
  PerClient<base::Bandwidth> download = {}, upload = {};
  bool operator==(const ClientProperties&) const = default;

  bool has_links() const { return latency.any() || download.any() || upload.any(); }
};

struct ClientSpeedsConfig {
  ClientProperties keys = {};
  std::optional<std::string> table = {};  ///< path of a file
  // The contents of that file. They are missing in a stored scenario, whose files aren't opened.
  ClientProperties columns = {};
  int rows = 0;
  std::vector<std::string> notes = {};
  bool operator==(const ClientSpeedsConfig&) const = default;

  static description::Format<ClientSpeedsConfig> format();
  /// Returns the keys, and the table's columns for those that aren't given.
  ClientProperties merged() const;
  bool has_step_time() const { return keys.step_time.any() || columns.step_time.any(); }
  bool has_links() const { return keys.has_links() || columns.has_links(); }
};

/// Reads the file at `config.table`. Throws InputError.
void read_client_table(ClientSpeedsConfig& config);

}  // namespace consim::sim
