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
// share S with max-min fairness (shared_link.h). Over TCP, each transfer may first stall (tcp.h).
// One average is under way at a time.
//
//   ServerTransfers server(cluster, tcp);
//   for (node …) server.upload(node, step, now, size);
//   server.close(server.closing({.all = n}, end)->due);
//   server.download(node, step + 1).end();
//
// Complexity: O(n log n) per average of n nodes.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <queue>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fabrics/delays.h"
#include "sim/cluster/fabrics/shared_link.h"
#include "sim/cluster/tcp.h"

namespace consim::sim {

/// An upload or a download. Its queueing is the time that it loses to the server's bandwidth.
struct ServerTransfer {
  base::Time begin = base::kEndOfTime;  ///< the default stands for no transfer
  base::Duration latency = {}, transfer = {}, queueing = {};
  base::Duration stall = {};  ///< for TCP's slow start

  bool exists() const { return begin != base::kEndOfTime; }
  base::Time end() const { return begin + latency + stall + transfer + queueing; }
  /// Appends the delays that remain at `now`.
  void add_rest(std::vector<Delay>& delays, base::NodeId node, base::Time now) const;
  template <class Archive>
  void persist(Archive& archive) {
    archive(begin, latency, transfer, queueing);
    archive.since(18, stall);
  }
  void check_loaded() const;
};

class ServerTransfers {
 public:
  static bool is_needed(const Cluster& cluster) {
    return cluster.speeds && cluster.server_bandwidth;
  }
  /// Keeps references to both.
  ServerTransfers(const Cluster& cluster, TcpConnections& tcp);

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
  /// Returns when the average is ready, or an earlier time at which to ask again. Returns nothing
  /// if too few uploads would have arrived by `now` even without queueing.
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
    if constexpr (Archive::kLoading) {
      round_.reset();
      for (base::NodeId node = 0; node < cluster_.nodes; ++node)
        if (uploads_[static_cast<std::size_t>(node)].exists()) enter(node);
    }
  }

 private:
  /// The progress of the uploads, which follows from uploads_.
  struct Round {
    SharedLink link;
    std::priority_queue<base::Time, std::vector<base::Time>, std::greater<>> unqueued_ends = {};
    std::int64_t begun = 0;
    std::vector<base::NodeId> arrived = {};  ///< in order
  };

  SharedLink idle_link() const;
  void start(ServerTransfer& one, const TcpConnections::Id& connection, base::Duration latency,
             base::Bandwidth bandwidth);
  void enter(base::NodeId node);
  void start_downloads(std::int64_t step);

  const Cluster& cluster_;
  TcpConnections& tcp_;
  Members members_;
  std::vector<ServerTransfer> uploads_, downloads_;  ///< by node
  base::Bytes size_ = {};                            ///< of the latest upload or reply
  std::uint32_t step_ = 0;                           ///< of the latest upload
  bool awaits_receivers_ = false;                    ///< whether downloads_ has only their begins
  std::optional<Round> round_;
};

/// Returns the time of an average that all clients of step 0 begin at once, until all have it.
base::Duration server_average_time(const Cluster& cluster, base::Bytes size);

}  // namespace consim::sim
