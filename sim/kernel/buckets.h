// The buckets in which a node sends a message during its backward pass (Outbox::overlap).
//
// A message of m bytes has k = ⌈m / Cluster::bucket⌉ buckets. As for an all-reduce
// (sim/cluster/ddp.h), the backward pass takes two thirds of the time c of the last
// micro-batch, and produces the buckets at equal intervals. So bucket j is ready (1 − j/k) · 2c/3
// before the gradient is. The first k − 1 buckets only take time. The last one is the algorithm's
// own message, which carries the variables.
//
//   Buckets buckets(cluster, tag, size, work, receivers);
//   while (!buckets.are_sent()) { wait(buckets.work_until_next()); send(++buckets.sent); }
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <span>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/cluster.h"
#include "sim/kernel/event.h"

namespace consim::sim {

/// Maximum number of buckets of a message, since each of them is simulated.
inline constexpr std::int64_t kMaxBucketsPerMessage = 1 << 16;

struct Buckets {
  Tag tag = {};
  std::uint32_t count = 0, sent = 0;
  base::Bytes each = {};  ///< the last bucket has the rest
  base::Duration work = {}, backward = {};
  std::vector<NodeId> receivers = {};

  Buckets() = default;
  /// `compute` is the time of the whole step. Requires gossip_bucket() < size.
  Buckets(const Cluster& cluster, Tag round, base::Bytes size, base::Duration compute,
          std::span<const NodeId> to)
      : tag(round),
        count(static_cast<std::uint32_t>(std::min(
            kMaxBucketsPerMessage, base::divide_up(size.count, cluster.gossip_bucket().count)))),
        each{size.count / count},
        work(compute),
        backward(share(compute, cluster.last_micro_batch * 2 / 3)),
        receivers(to.begin(), to.end()) {}

  bool belong_to(Tag round) const { return count > 0 && round == tag; }
  /// Returns whether only the last bucket remains.
  bool are_sent() const { return sent + 1 >= count; }
  /// Returns the compute time from the last bucket that was sent, or from the start of the step.
  base::Duration work_until_next() const {
    return ready(sent + 1) - (sent == 0 ? base::Duration{} : ready(sent));
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive(tag, count, sent, each, work, backward, receivers);
  }

 private:
  static base::Duration share(base::Duration whole, double part) {
    return base::Duration{std::llround(static_cast<double>(whole.count()) * part)};
  }
  base::Duration ready(std::uint32_t bucket) const {
    return work - share(backward, static_cast<double>(count - bucket) / count);
  }
};

}  // namespace consim::sim
