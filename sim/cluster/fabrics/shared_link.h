// Transfers of one size that share a single link with max-min fairness, each with a limit of its
// own.
//
// Transfers whose limit is below a common level run at that limit, and the others at the level, at
// which the rates add up to the link's capacity. Those at the level advance together, so one
// counter of progress serves them all. The results equal
// those of flows.h on a star, where each change costs O(n).
//
//   SharedLink link(capacity);
//   link.add({.head = kStart, .alone = 80ms, .id = 3});
//   for (const auto& [id, queueing] : link.run_until(kEndOfTime)) …
//
// The results don't depend on the times at which run_until is called. Complexity: O(log n) per
// transfer, and for each time that the level crosses a limit. Equal limits count as one.
#pragma once

#include <functional>
#include <map>
#include <queue>
#include <set>
#include <utility>
#include <vector>

#include "base/node.h"
#include "base/time.h"

namespace consim::sim {

class SharedLink {
 public:
  struct Flow {
    base::Time head = {};       ///< when its first byte arrives
    base::Duration alone = {};  ///< its time at its own limit
    base::NodeId id = 0;
    auto operator<=>(const Flow&) const = default;
  };
  struct Ended {
    base::NodeId id = 0;
    base::Duration queueing = {};  ///< the time that it took beyond Flow::alone
  };

  /// `capacity` is in transfers per second.
  explicit SharedLink(double capacity) : capacity_(capacity / 1e9) {}

  /// Requires that its head isn't before the time of the last call of run_until.
  void add(const Flow& flow) { coming_.push(flow); }
  /// Returns when the next transfer begins or ends, or kEndOfTime.
  base::Time next() const;
  /// Returns the transfers that end by this time, in order.
  std::vector<Ended> run_until(base::Time time);

 private:
  // Times are nanoseconds since origin_, and rates are transfers per nanosecond.

  /// The transfers under way that have one limit. They end in the order in which they began.
  struct Class {
    std::vector<std::pair<double, Flow>> flows;  ///< each with the progress at which it ends
    std::size_t ended = 0;
    bool is_limited = false;
    double offset = 0;  ///< its progress, minus that of its clock: limit · now_, or shared_
    double due = 0;     ///< its entry in limited_ends_ or shared_ends_
    double size() const { return static_cast<double>(flows.size() - ended); }
  };
  using Classes = std::map<double, Class>;  ///< by limit
  using Ends = std::set<std::pair<double, double>>;

  double level() const;
  std::pair<double, double> next_end() const;
  bool ends_before(base::Time head) const;
  double progress(Classes::const_iterator one) const;
  void take_out(Classes::iterator one);
  void put_in(Classes::iterator one, bool is_limited, double progress);
  void advance(double time);
  void begin();
  Ended end();
  void balance();

  double capacity_;
  std::priority_queue<Flow, std::vector<Flow>, std::greater<>> coming_;
  Classes classes_;
  double boundary_ = 0;               ///< the classes up to this limit run at their limits
  Ends limited_ends_, shared_ends_;   ///< the time or the value of shared_, and the class
  base::Time origin_ = base::kStart;  ///< when the link was last idle
  double now_ = 0, shared_ = 0;       ///< the latter is the progress of a transfer at the level
  double limited_rate_ = 0, sharers_ = 0;
};

}  // namespace consim::sim
