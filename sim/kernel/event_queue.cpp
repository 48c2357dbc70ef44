#include "sim/kernel/event_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "base/check.h"
#include "sim/kernel/event.h"

namespace consim::sim {

namespace {

constexpr std::size_t kEventsPerBucket = 4;
constexpr std::size_t kSortedAtOnce = 4 * kEventsPerBucket;
constexpr std::size_t kMaxShifted = 16;  // events shifted to insert one into current_
constexpr std::size_t kKeptCapacity = 256;
constexpr std::size_t kMinBuckets = 16;
constexpr std::size_t kMaxBuckets = 1024;
constexpr std::size_t kSamples = 512;

// Equals earlier(). Were ties inlined, the compiler would take an event's bit-fields apart, and
// reassemble them for each move.
[[gnu::noinline]] bool wins_tie(const Event& a, const Event& b) { return earlier(a, b); }
bool precedes(const Event& a, const Event& b) {
  return a.time != b.time ? a.time < b.time : wins_tie(a, b);
}

struct Later {
  bool operator()(const Event& a, const Event& b) const { return precedes(b, a); }
};

// Returns the median time of about kSamples evenly spaced events.
std::int64_t sampled_median(const std::vector<Event>& events) {
  std::vector<std::int64_t> times;
  const std::size_t stride = events.size() / kSamples + 1;
  for (std::size_t i = 0; i < events.size(); i += stride) times.push_back(nanoseconds(events[i]));
  const auto middle = times.begin() + static_cast<std::ptrdiff_t>(times.size() / 2);
  std::nth_element(times.begin(), middle, times.end());
  return *middle;
}

}  // namespace

void EventQueue::push_late(Event event) {
  const std::size_t last = current_.size() - std::min(current_.size(), kMaxShifted);
  if (last == 0 || precedes(event, current_[last])) {
    current_.push_back(event);
    auto place = current_.end() - 1;
    for (; place != current_.begin() && precedes(place[-1], event); --place) *place = place[-1];
    *place = event;
    return;
  }
  late_.push_back(event);
  std::push_heap(late_.begin(), late_.end(), Later{});
}

Event EventQueue::pop() {
  CONSIM_ASSERT(size_ > 0);
  --size_;
  coming_ = {};
  if (current_.empty() && late_.empty()) advance();
  if (current_.empty() || (!late_.empty() && precedes(late_.front(), current_.back()))) {
    std::pop_heap(late_.begin(), late_.end(), Later{});
    const Event event = late_.back();
    late_.pop_back();
    return event;
  }
  const Event event = current_.back();
  current_.pop_back();
  return event;
}

const Event& EventQueue::next() {
  CONSIM_ASSERT(size_ > 0);
  if (current_.empty() && late_.empty()) advance();
  const bool is_late =
      current_.empty() || (!late_.empty() && precedes(late_.front(), current_.back()));
  return is_late ? late_.front() : current_.back();
}

void EventQueue::advance() {
  while (current_.empty() && !fine_.take(current_)) {
    if (coarse_.take(taken_))
      split_coarse_bucket();
    else
      build_ladder();
  }
  std::sort(current_.begin(), current_.end(), Later{});
  current_end_ = fine_.reached();
  coming_ = fine_.next();
}

void EventQueue::split_coarse_bucket() {
  const int bits = coarse_.width_bits();
  const std::int64_t end = coarse_.reached();
  if (taken_.size() <= kSortedAtOnce || bits == 0) {
    current_.swap(taken_);
    fine_.cover({.begin = end});
    return;
  }
  const int cuts = std::min<int>(bits, std::bit_width(taken_.size() / kEventsPerBucket));
  fine_.cover({end - (std::int64_t{1} << bits), bits - cuts, std::size_t{1} << cuts});
  for (const Event& event : taken_) fine_.bucket(nanoseconds(event)).push_back(event);
  taken_.clear();
  if (taken_.capacity() > kKeptCapacity)
    taken_.shrink_to_fit();  // capacity would pile up in buckets
}

// Half of the overflow list lies before its median. Buckets are sized to hold kEventsPerBucket
// there (more if limited by kMaxBuckets), and the ladder extends at least as far beyond the median.
void EventQueue::build_ladder() {
  const auto first = std::min_element(overflow_.begin(), overflow_.end(), earlier);
  const std::int64_t begin = nanoseconds(*first);
  const auto half_span = static_cast<std::uint64_t>(sampled_median(overflow_) - begin);
  const std::size_t wanted =
      std::clamp(overflow_.size() / kEventsPerBucket, kMinBuckets, kMaxBuckets);
  const std::uint64_t width = half_span / (wanted / 2) + 1;
  const int max_bits = kTimeBits - std::bit_width(2 * wanted);
  coarse_.cover({begin, std::min<int>(std::bit_width(width - 1), max_bits), 2 * wanted});
  fine_.cover({.begin = begin});
  current_end_ = begin;
  std::vector<Event> old;
  old.swap(overflow_);
  for (const Event& event : old) place(nanoseconds(event)).push_back(event);
}

std::vector<Event> EventQueue::sorted() const {
  std::vector<Event> events = current_;
  events.insert(events.end(), late_.begin(), late_.end());
  events.insert(events.end(), overflow_.begin(), overflow_.end());
  coarse_.append_to(events);
  fine_.append_to(events);
  std::sort(events.begin(), events.end(), earlier);
  return events;
}

namespace {

std::string what(const Event& event) {
  const auto tagged = [&](const char* kind) {
    return fmt::format("{} step {} round {}", kind, event.tag.step, event.tag.round);
  };
  switch (event.event_class) {
    case EventClass::kPacketArrived:
      return tagged("packet");
    case EventClass::kMessageReceived:
      return tagged("message");
    case EventClass::kCollectiveDone:
      return tagged("collective");
    case EventClass::kWakeUp:
      return "wake-up";
    case EventClass::kSendsDone:
      return "sends done";
    case EventClass::kBucketReady:
      return tagged("bucket");
    case EventClass::kGraceOver:
      return tagged("grace over");
    case EventClass::kComputeDone:
      return fmt::format("compute step {}", event.tag.step);
  }
  return "event of no class";
}

}  // namespace

std::string to_string(const Event& event) {
  return fmt::format("{} node {} from {} #{} {}", base::to_string(event.time), event.target,
                     event.source, event.sequence, what(event));
}

}  // namespace consim::sim
