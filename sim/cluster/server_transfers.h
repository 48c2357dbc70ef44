// Averages through a server, for clients with their own speeds (client_speeds.h).
//
// A client uploads as soon as it has computed, and the average is ready when all uploads have
// arrived, or a quorum of them and those within the grace period. The other uploads are abandoned.
// The clients that act next then download it, each before its first step or message. So with the
// host overhead o, a round of k steps on m bytes takes
//
//   max_j  (o + α_j + m/D_j)  +  k c_j  +  (o + α_j + m/U_j)
//
// as long as the server's bandwidth S suffices. Otherwise, concurrent transfers in one direction
// share S with max-min fairness, as in flows.h. One average is under way at a time.
//
//   ServerTransfers server(cluster);
//   for (node …) server.upload(node, step, now, size);
//   server.close(server.closing({.all = n}, end)->due);
//   server.download(node, step + 1).end();
//
// Complexity: O(nodes) per call, or O(nodes²) if the clients' bandwidths add up to more than S.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fabrics/delays.h"

namespace consim::sim {

/// An upload or a download. Its queueing is the time that it loses to the server's bandwidth.
struct ServerTransfer {
  base::Time begin = base::kEndOfTime;  ///< the default stands for no transfer
  base::Duration latency = {}, transfer = {}, queueing = {};

  bool exists() const { return begin != base::kEndOfTime; }
  base::Time end() const { return begin + latency + transfer + queueing; }
  /// Appends the delays that remain at `now`.
  void add_rest(std::vector<Delay>& delays, base::NodeId node, base::Time now) const;
  void check_loaded() const;
};

class ServerTransfers {
 public:
  static bool is_needed(const Cluster& cluster) {
    return cluster.speeds && cluster.server_bandwidth;
  }
  /// Keeps a reference to the cluster.
  explicit ServerTransfers(const Cluster& cluster);

  /// Begins the node's upload at `earliest`, or after its download. Returns it without queueing.
  const ServerTransfer& upload(base::NodeId node, std::uint32_t step, base::Time earliest,
                               base::Bytes size);

  struct Wanted {
    std::int64_t all = 1, quorum = 0;  ///< numbers of uploads; a quorum of 0 means all
    base::Duration grace = {};
  };
  struct Closing {
    base::Time quorum_met, due;
  };
  /// Returns when the average is ready if no further upload begins. Returns nothing if too few
  /// uploads would have arrived by `now` even without queueing.
  std::optional<Closing> closing(const Wanted& wanted, base::Time now);
  /// Ends the uploads, and returns them by node. Requires a call of `closing` since the last one.
  std::vector<ServerTransfer> close(base::Time now);
  /// Sets the size of the average that has just closed, if it differs from that of an upload.
  void reply_with(base::Bytes size) { size_ = size; }

  /// Returns the node's download of the last average, if any. The first call after `close` decides
  /// who downloads it: the clients of `step`.
  const ServerTransfer& download(base::NodeId node, std::int64_t step);

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(uploads_, downloads_);
    archive(size_, step_, awaits_receivers_);
    base::require_loaded(size_.count >= 0, "invalid size of an average");
    if constexpr (Archive::kLoading) is_shared_ = false;
  }

 private:
  void share(std::vector<ServerTransfer>& transfers) const;

  const Cluster& cluster_;
  Members members_;
  std::vector<ServerTransfer> uploads_, downloads_;  ///< by node
  base::Bytes size_ = {};                            ///< of the latest upload or reply
  std::uint32_t step_ = 0;                           ///< of the latest upload
  bool awaits_receivers_ = false;                    ///< whether downloads_ has only their begins
  bool is_shared_ = false;                           ///< whether uploads_ has its queueing
};

/// Returns the time of an average that all clients of step 0 begin at once, until all have it.
base::Duration server_average_time(const Cluster& cluster, base::Bytes size);

}  // namespace consim::sim
