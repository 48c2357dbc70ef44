// Priority queue of pending events, earliest first: a ladder queue with two rungs of buckets.
//
// Future time is divided into coarse buckets, and a new event is appended to its bucket. When time
// reaches a coarse bucket, it is split into fine buckets, each of which is sorted only when time
// reaches it. An event for the current bucket is inserted in order or, if that would move many
// events, pushed onto a separate heap. Events beyond the last coarse bucket go to an unsorted
// overflow list, from which the next ladder is built with a bucket width fitted to the list's
// median. Because events are totally ordered, the result is independent of the buckets and of the
// order of pushes.
//
//   EventQueue queue;  queue.push(event);
//   while (!queue.empty()) handle(queue.pop());
//
// Complexity: push and pop take amortized O(1) if pending times are evenly spread, and O(log n) at
// worst (all in one bucket). Memory: about 2–4 × 40 bytes per pending event. The number of coarse
// buckets is small so that their write positions stay in the CPU cache. Source: tang2005ladder (two
// rungs, sampled width).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/check.h"
#include "sim/kernel/event.h"

namespace consim::sim {

// One rung of the event queue: a time span divided into buckets of equal width. The width in
// nanoseconds is a power of two.
//
// Events are appended to their bucket, and buckets are taken in time order. Their storage is reused
// for the next span.
//
//   BucketRung rung;  rung.cover({.begin = 0, .width_bits = 10, .buckets = 64});   // 65,536 ns
//   rung.bucket(nanoseconds(event)).push_back(event);
//   while (rung.take(bucket)) use(bucket);            // the next bucket that isn't empty

inline std::int64_t nanoseconds(const Event& event) {
  return event.time.time_since_epoch().count();
}

class BucketRung {
 public:
  struct Span {
    std::int64_t begin = 0;
    int width_bits = 0;
    std::size_t buckets = 0;
  };

  /// Starts a new span. Requires that all buckets have been taken.
  void cover(const Span& span) {
    span_ = span;
    end_ = span.begin + (static_cast<std::int64_t>(span.buckets) << span.width_bits);
    next_ = 0;
    if (buckets_.size() < span.buckets) buckets_.resize(span.buckets);
  }
  /// Returns the start time, in ns, of the first bucket that has not been taken.
  std::int64_t reached() const {
    return span_.begin + (static_cast<std::int64_t>(next_) << span_.width_bits);
  }
  std::int64_t end() const { return end_; }
  int width_bits() const { return span_.width_bits; }

  /// Returns the bucket for an event at this time. Requires reached() <= time < end().
  std::vector<Event>& bucket(std::int64_t time) {
    return buckets_[static_cast<std::uint64_t>(time - span_.begin) >> span_.width_bits];
  }
  /// Swaps the next non-empty bucket into `bucket`, which must be empty. Returns false if there is
  /// none.
  bool take(std::vector<Event>& bucket) {
    while (next_ < span_.buckets && buckets_[next_].empty()) ++next_;
    if (next_ == span_.buckets) return false;
    bucket.swap(buckets_[next_++]);
    return true;
  }
  /// Returns the next bucket without taking it, or an empty span if none is left.
  std::span<const Event> next() const {
    return next_ < span_.buckets ? std::span<const Event>(buckets_[next_])
                                 : std::span<const Event>();
  }
  void append_to(std::vector<Event>& events) const {
    for (const auto& bucket : buckets_) events.insert(events.end(), bucket.begin(), bucket.end());
  }

 private:
  Span span_;
  std::int64_t end_ = 0;
  std::size_t next_ = 0;
  std::vector<std::vector<Event>> buckets_;  ///< at least span_.buckets
};

class EventQueue {
 public:
  /// Whether a time is within the clock's range, [kStart, kEndOfTime).
  static bool reaches(base::Time time) {
    return static_cast<std::uint64_t>(time.time_since_epoch().count()) >> kTimeBits == 0;
  }
  /// Adds an event. Requires reaches(event.time).
  void push(const Event& event) {
    const std::int64_t time = nanoseconds(event);
    CONSIM_ASSERT(reaches(event.time), time);
    ++size_;
    if (time < current_end_)
      push_late(event);
    else
      place(time).push_back(event);
  }
  /// Removes and returns the earliest event. Requires !empty().
  Event pop();
  /// Returns the earliest event without removing it. The reference is valid until the queue
  /// changes. Requires !empty().
  const Event& next();
  bool empty() const { return size_ == 0; }
  std::size_t size() const { return size_; }

  /// Returns some upcoming events as a prefetch hint. Call it right after pop(); each event is
  /// returned at most once. The span is empty for short queues, where the nodes' state is in the
  /// cache anyway.
  std::span<const Event> coming() const { return coming_; }

  /// Returns all pending events, earliest first, in O(n log n).
  std::vector<Event> sorted() const;

  template <class Archive>
  void persist(Archive& archive) {
    std::vector<Event> events;
    if constexpr (!Archive::kLoading) events = sorted();
    archive(events);
    if constexpr (Archive::kLoading) {
      *this = EventQueue{};
      for (const Event& event : events) push(event);
    }
  }

 private:
  static constexpr int kTimeBits = 62;
  static_assert(base::kEndOfTime == base::Time{base::Duration{std::int64_t{1} << kTimeBits}});

  std::vector<Event>& place(std::int64_t time) {
    if (time < fine_.end()) return fine_.bucket(time);
    return time < coarse_.end() ? coarse_.bucket(time) : overflow_;
  }
  void push_late(Event event);  // by value, so that `push` can keep its event in registers
  void advance();
  void build_ladder();
  void split_coarse_bucket();

  BucketRung coarse_;
  BucketRung fine_;               ///< covers the coarse bucket taken last
  std::int64_t current_end_ = 0;  ///< ns; earlier events belong to current_ or late_
  std::vector<Event> current_;    ///< the bucket being drained, latest event first
  std::vector<Event> late_;       ///< heap of events pushed after current_ was sorted
  std::vector<Event> overflow_;   ///< events beyond the last coarse bucket
  std::vector<Event> taken_;      ///< scratch: a coarse bucket
  std::span<const Event> coming_;
  std::size_t size_ = 0;
};

}  // namespace consim::sim
