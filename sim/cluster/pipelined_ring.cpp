#include "sim/cluster/pipelined_ring.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "base/check.h"

namespace consim::sim {
namespace {

constexpr std::int64_t kMinSliceBytes = 32 << 10, kMaxSliceBytes = 1 << 20;
constexpr base::Duration kSimpleStart{50'000}, kLowLatencyStart{7'000};

struct RingPipeline {
  std::int64_t chunks = 0;  ///< per node
  std::int64_t slices = 1;  ///< per chunk

  double slice_time(const RingHop& hop) const {
    return static_cast<double>(hop.sending.count()) / static_cast<double>(slices);
  }
  double crossing_time(const RingHop& hop) const {
    return static_cast<double>(hop.latency.count()) + slice_time(hop);
  }
  // Returns the number of slices that a chain across `crossed` hops waits for.
  double queued(std::int64_t crossed) const {
    return static_cast<double>((chunks - crossed + 1) * slices - 1);
  }

  struct Longest {
    double nanoseconds = 0;
    std::size_t first = 0;
    std::int64_t crossed = 1;
  };
  Longest longest_chain(const RingHop& hop) const {
    const auto across = [&](std::int64_t crossed) {
      return static_cast<double>(crossed) * crossing_time(hop) + queued(crossed) * slice_time(hop);
    };
    return across(1) > across(chunks) ? Longest{across(1), 0, 1}
                                      : Longest{across(chunks), 0, chunks};
  }
  Longest longest_chain(const std::vector<RingHop>& hops, bool are_equal) const {
    if (are_equal) return longest_chain(hops[0]);
    Longest longest;
    for (std::size_t first = 0; first < hops.size(); ++first) {
      double crossing = 0, slowest = 0;
      std::size_t place = first;
      for (std::int64_t crossed = 1; crossed <= chunks; ++crossed) {
        crossing += crossing_time(hops[place]);
        slowest = std::max(slowest, slice_time(hops[place]));
        if (const double time = crossing + queued(crossed) * slowest; time > longest.nanoseconds)
          longest = {time, first, crossed};
        if (++place == hops.size()) place = 0;
      }
    }
    return longest;
  }
  // Describes the chain across these hops that waits for `waited` more slices.
  RingChain chain(const std::vector<RingHop>& hops, const Longest& across, double waited) const {
    RingChain found{across.first, across.first, across.crossed};
    for (std::int64_t k = 0; k < across.crossed; ++k) {
      const std::size_t place = (across.first + static_cast<std::size_t>(k)) % hops.size();
      found.sending += slice_time(hops[place]);
      if (hops[place].sending > hops[found.slowest].sending) found.slowest = place;
    }
    found.sending += waited * slice_time(hops[found.slowest]);
    return found;
  }
};

bool are_all_equal(const std::vector<RingHop>& hops) {
  return std::ranges::adjacent_find(hops, std::not_equal_to{}) == hops.end();
}

std::int64_t slices_of(base::Bytes chunk) {
  if (chunk.count <= kMinSliceBytes) return 1;
  return std::max<std::int64_t>(2, base::divide_up(chunk.count, kMaxSliceBytes));
}

// `time` returns the nanoseconds for given hops, of which the data cross `crossed`.
template <class Time>
base::Duration with_protocols(std::int64_t crossed, std::vector<RingHop> hops, const Time& time) {
  double latency = 0;
  for (const RingHop& hop : hops) latency += static_cast<double>(hop.latency.count());
  latency *= static_cast<double>(crossed) / static_cast<double>(hops.size());
  const base::Duration once{std::llround(time(hops))};
  if (latency >= static_cast<double>(kSimpleStart.count())) return once;
  for (RingHop& hop : hops) hop.latency = {};
  // LL hides no latency. The bound changes no result, and keeps the number within the clock's
  // range.
  const double twice =
      std::min(latency + 2 * time(hops), static_cast<double>((once + kSimpleStart).count()));
  return faster_protocol(base::Duration{std::llround(latency)}, once,
                         base::Duration{std::llround(twice)});
}

}  // namespace

base::Duration faster_protocol(base::Duration latency, base::Duration once, base::Duration twice) {
  return std::min(once + std::max(kSimpleStart - latency, base::Duration{}),
                  twice + std::max(kLowLatencyStart - latency, base::Duration{}));
}

base::Duration ring_pass(std::int64_t chunks, base::Bytes chunk, const std::vector<RingHop>& hops) {
  const RingPipeline pipeline{chunks, slices_of(chunk)};
  const bool are_equal = are_all_equal(hops);
  return with_protocols(chunks, hops, [&](const std::vector<RingHop>& used) {
    return pipeline.longest_chain(used, are_equal).nanoseconds;
  });
}

RingChain chain_of_ring(std::int64_t chunks, base::Bytes chunk, const std::vector<RingHop>& hops) {
  const RingPipeline pipeline{chunks, slices_of(chunk)};
  const RingPipeline::Longest longest = pipeline.longest_chain(hops, are_all_equal(hops));
  return pipeline.chain(hops, longest, pipeline.queued(longest.crossed));
}

RingChain chain_of_message(base::Bytes message, const std::vector<RingHop>& hops) {
  const RingPipeline pipeline{1, slices_of(message)};
  return pipeline.chain(hops, {.crossed = std::ssize(hops)}, pipeline.queued(1));
}

base::Duration chain_pass(base::Bytes message, const std::vector<RingHop>& hops) {
  const RingPipeline pipeline{1, slices_of(message)};
  return with_protocols(std::ssize(hops), hops, [&](const std::vector<RingHop>& used) {
    double crossing = 0, slowest = 0;
    for (const RingHop& hop : used) {
      crossing += pipeline.crossing_time(hop);
      slowest = std::max(slowest, pipeline.slice_time(hop));
    }
    return crossing + pipeline.queued(1) * slowest;
  });
}

base::Duration switch_all_reduce(CollectiveSize size, base::Bandwidth rate) {
  return kSimpleStart + base::transfer_time({size.bytes.count + ring_chunk(size).count}, rate);
}

base::Bytes ring_chunk(CollectiveSize size) {
  return {base::divide_up(size.bytes.count, size.nodes)};
}

CollectiveCost pipelined_ring_cost(CollectiveSize size, const std::vector<RingHop>& hops,
                                   base::Bandwidth reduction) {
  CollectiveCost cost{};
  if (size.nodes == 1) return cost;
  CONSIM_ASSERT(hops.size() == 1 || std::ssize(hops) == size.nodes, hops.size(), size.nodes);
  const base::Bytes chunk = ring_chunk(size);
  const std::int64_t chunks = 2 * (std::int64_t{size.nodes} - 1);
  cost.duration =
      ring_pass(chunks, chunk, hops) + (size.nodes - 1) * base::transfer_time(chunk, reduction);
  cost.bytes_sent.count = chunks * chunk.count;
  return cost;
}

}  // namespace consim::sim
