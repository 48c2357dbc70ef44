#include "sim/cluster/fabrics/delays.h"

#include <algorithm>
#include <tuple>

#include "sim/cluster/fabrics/network.h"

namespace consim::sim {
namespace {

// Sorts the entries by `key`, and calls add(first, other) for those with equal keys.
template <class Entry>
void merge_equal(std::vector<Entry>& entries, const auto& key, const auto& add) {
  std::ranges::sort(entries, {}, key);
  std::size_t size = 0;
  for (const Entry& entry : entries)
    if (size > 0 && key(entries[size - 1]) == key(entry))
      add(entries[size - 1], entry);
    else
      entries[size++] = entry;
  entries.resize(size);
}

}  // namespace

void merge_delays(std::vector<Delay>& delays) {
  std::erase_if(delays, [](const Delay& one) { return one.duration.count() == 0; });
  merge_equal(
      delays, [](const Delay& one) { return std::tuple(one.cause, one.from, one.to); },
      [](Delay& sum, const Delay& one) {
        sum.duration += std::min(one.duration, base::kEndOfTime - base::kStart - sum.duration);
      });
}

void Breakdown::repeat(std::int64_t count) {
  for (Delay& delay : delays) delay.duration = times(count, delay.duration);
  for (Transfer& transfer : traffic) transfer.size.count *= count;
}

void Breakdown::compact() {
  merge_delays(delays);
  std::erase_if(traffic, [](const Transfer& one) { return one.size.count == 0; });
  merge_equal(
      traffic, [](const Transfer& one) { return std::pair(one.from, one.to); },
      [](Transfer& sum, const Transfer& one) { sum.size.count += one.size.count; });
}

}  // namespace consim::sim
